//! A fake cluster of maps that executes calls as a director would. Adapters of templates draw the lowest free address.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{Application, HostAddress, MacAddress, Name, Wwn};
use twinrail_proto::grpc::convert::{HasApplication, Problems, vhba_like, vnic_like, write_application};
use twinrail_proto::grpc::update::Scope;
use twinrail_proto::grpc::v1;

use crate::cluster_file::calls::Call;
use crate::cluster_file::entries::{Pool, Profile, Template};
use crate::cluster_file::present::Present;
use crate::cluster_file::step::Step;
use crate::text::short;

pub struct Fake {
    pub present: Present,
    /// The calls of the current run as text, so that no pool allocates an address that one of them names.
    requested: String,
}

fn name(text: &str) -> Name {
    short(text).parse().expect("a name")
}

fn created<T>(table: &mut BTreeMap<Name, T>, id: &str, value: T) {
    assert!(table.insert(name(id), value).is_none(), "{id} is there already");
}

fn updated<T>(table: &mut BTreeMap<Name, T>, id: &str, value: T) {
    assert!(table.insert(name(id), value).is_some(), "there is no {id}");
}

impl Fake {
    pub fn new(directors: &[&str]) -> Self {
        let director = |id: &&str| (name(id), v1::Director { name: format!("directors/{id}"), ..Default::default() });
        let present = Present { directors: directors.iter().map(director).collect(), ..Default::default() };
        Self { present, requested: String::new() }
    }

    pub fn run(&mut self, steps: &[Step]) {
        let calls: Vec<&Call> = steps.iter().flat_map(|step| &step.calls).collect();
        let of_profiles = calls.iter().filter(|call| !matches!(call, Call::CreatePool(..) | Call::UpdatePool(_)));
        self.requested = format!("{:?}", Vec::from_iter(of_profiles));
        calls.into_iter().for_each(|call| self.call(call.clone()));
    }

    fn call(&mut self, call: Call) {
        let Present { lans, sans, pools, qos_policies, access_lists, templates, .. } = &mut self.present;
        match call {
            Call::CreateLan(id, it) => created(lans, &id, v1::Lan { name: format!("lans/{id}"), ..it }),
            Call::UpdateLan(it) => updated(lans, &it.name.clone(), it),
            Call::CreateSan(id, it) => created(sans, &id, v1::San { name: format!("sans/{id}"), ..it }),
            Call::UpdateSan(it) => updated(sans, &it.name.clone(), it),
            Call::CreatePool(id, it) => created(pools, &id, v1::Pool { name: format!("pools/{id}"), ..it }),
            Call::UpdatePool(it) => updated(pools, &it.name.clone(), it),
            Call::CreateQosPolicy(id, it) => {
                created(qos_policies, &id, v1::QosPolicy { name: format!("qosPolicies/{id}"), ..it });
            }
            Call::UpdateQosPolicy(it) => updated(qos_policies, &it.name.clone(), it),
            Call::CreateAccessList(id, it) => {
                created(access_lists, &id, v1::AccessList { name: format!("accessLists/{id}"), ..it });
            }
            Call::UpdateAccessList(it) => updated(access_lists, &it.name.clone(), it),
            Call::CreateTemplate(id, it) => {
                created(templates, &id, v1::Template { name: format!("templates/{id}"), ..it });
            }
            Call::UpdateTemplate(it) => self.update_template(it),
            Call::CreateProfile(request) => self.create_profile(*request),
            Call::UpdateProfile(it) => {
                self.set_application(&it.name, &application(&it));
                self.profile(&it.name).description.clone_from(&it.description);
            }
            Call::UpdateVnicFields(it, mask) => {
                let (parent, id) = adapter(&it.name);
                let scope = Scope::read::<v1::Vnic>(Some(&mask), &mut Problems::default()).expect("a valid mask");
                let before = self.profile(&parent).vnics.remove(&id).expect("the vNIC is there");
                let it = self.with_addresses(&parent, scope.merge(&before, &it), Some(&before));
                self.profile(&parent).vnics.insert(id, it);
            }
            Call::CreateVnic(parent, id, it) => {
                let it = self.with_addresses(&parent, self.with_mac(it, None), None);
                created_in(&mut self.profile(&parent).vnics, id, it);
            }
            Call::UpdateVnic(it) => {
                let (parent, id) = adapter(&it.name);
                let before = self.profile(&parent).vnics.remove(&id).expect("the vNIC is there");
                let it = self.with_addresses(&parent, self.with_mac(it, Some(&before)), Some(&before));
                self.profile(&parent).vnics.insert(id, it);
            }
            Call::CreateVhba(parent, id, it) => {
                let it = self.with_wwns(it, None);
                created_in(&mut self.profile(&parent).vhbas, id, it);
            }
            Call::UpdateServer(_) | Call::Deploy { .. } => {
                unreachable!("only lab tests send these")
            }
            Call::UpdateVhba(it) => {
                let (parent, id) = adapter(&it.name);
                let before = self.profile(&parent).vhbas.remove(&id).expect("the vHBA is there");
                let it = self.with_wwns(it, Some(&before));
                self.profile(&parent).vhbas.insert(id, it);
            }
        }
    }

    fn profile(&mut self, full: &str) -> &mut v1::Profile {
        self.present.profiles.get_mut(&name(full)).expect("the profile is there")
    }

    fn create_profile(&mut self, request: v1::CreateProfileRequest) {
        let v1::CreateProfileRequest { profile_id, profile, listed_only, template_macs, template_wwns, .. } = request;
        let id = profile_id.as_str();
        let profile = profile.expect("a profile");
        let mut settings = application(&profile);
        let v1::Profile { template, vnics, vhbas, description, .. } = profile;
        let full = format!("profiles/{id}");
        created(
            &mut self.present.profiles,
            id,
            v1::Profile { name: full.clone(), template: template.clone(), description, ..Default::default() },
        );
        if !template.is_empty() && !listed_only {
            settings =
                Template::describe(&self.present.templates[&name(&template)]).unwrap().application().with(&settings);
            let v1::Template { vnics, vhbas, .. } = self.present.templates[&name(&template)].clone();
            for (id, it) in vnics {
                let source = Some(v1::vnic::MacSource::MacPool(it.mac_pool.clone()));
                let vnic = vnic_like(it, source);
                match template_macs.get(&id).cloned() {
                    Some(mac) => {
                        assert!(!self.taken().contains(&mac), "{mac} is taken");
                        let vnic = self.with_addresses(&full, v1::Vnic { mac, ..vnic }, None);
                        created_in(&mut self.profile(&full).vnics, id, vnic);
                    }
                    None => self.call(Call::CreateVnic(full.clone(), id, vnic)),
                }
            }
            for (id, it) in vhbas {
                let source = Some(v1::vhba::WwnSource::WwnPool(it.wwn_pool.clone()));
                let vhba = vhba_like(it, source);
                match template_wwns.get(&id).cloned() {
                    Some(v1::FixedWwns { wwpn, wwnn }) => {
                        assert!(!self.taken().contains(&wwpn), "{wwpn} is taken");
                        created_in(&mut self.profile(&full).vhbas, id, v1::Vhba { wwpn, wwnn, ..vhba });
                    }
                    None => self.call(Call::CreateVhba(full.clone(), id, vhba)),
                }
            }
        }
        vnics.into_iter().for_each(|(id, it)| self.call(Call::CreateVnic(full.clone(), id, it)));
        vhbas.into_iter().for_each(|(id, it)| self.call(Call::CreateVhba(full.clone(), id, it)));
        self.set_application(&full, &settings);
    }

    /// Only the application of an updating template reaches its profiles.
    fn update_template(&mut self, template: v1::Template) {
        let old = Template::describe(&self.present.templates[&name(&template.name)]).unwrap().application();
        let new = Template::describe(&template).unwrap().application();
        updated(&mut self.present.templates, &template.name, template.clone());
        for it in self.present.profiles.clone().into_values() {
            if it.template == template.name && template.mode() == v1::TemplateMode::Updating {
                self.set_application(&it.name, &application(&it).without(&old).with(&new));
            }
        }
    }

    fn set_application(&mut self, full: &str, application: &Application) {
        let profile = self.profile(full).clone();
        assert!(application.mounts.values().all(|it| profile.vhbas.contains_key(it.vhba.as_str())), "no vHBA");
        let template = self.present.templates.values().find(|it| it.name == profile.template);
        if let Some(template) = template.filter(|it| it.mode() == v1::TemplateMode::Updating) {
            let template = Template::describe(template).unwrap().application();
            assert_eq!(application.clone().with(&template), *application, "set by the template");
        }
        *self.profile(full) = profile.with_application(write_application(application));
    }

    /// Releases and allocates IP addresses, and expands the device name. All vNICs count as being in one LAN.
    fn with_addresses(&self, profile: &str, vnic: v1::Vnic, before: Option<&v1::Vnic>) -> v1::Vnic {
        let addresses =
            |it: &v1::Vnic| Vec::from_iter(it.addresses.iter().map(|it| it.parse::<HostAddress>().unwrap()));
        let range = |pool: &String| Pool::describe(&self.present.pools[&name(pool)]).unwrap().ip_range[0];
        let used: Vec<_> =
            self.present.profiles.values().flat_map(|it| it.vnics.values()).flat_map(addresses).collect();
        let (mut all, old) = (addresses(&vnic), before.map(addresses).unwrap_or_default());
        for pool in before.iter().flat_map(|it| &it.ip_pools).filter(|it| !vnic.ip_pools.contains(it)) {
            all.retain(|it| !(range(pool).contains(*it) && old.contains(it)));
        }
        for range in vnic.ip_pools.iter().map(range) {
            let free = (1..255).map(|it| format!("10.0.0.{it}/24")).filter(|it| !self.requested.contains(it));
            let free = free.map(|it| it.parse().unwrap()).filter(|it| !used.contains(it));
            if !all.iter().any(|it| range.contains(*it)) {
                all.extend(old.iter().copied().chain(free).find(|it| range.contains(*it)));
            }
        }
        assert!(!all.iter().any(|it| used.contains(it)), "one of {all:?} is taken");
        let device_name = vnic.device_name.replace("{profile}", &short(profile));
        v1::Vnic { addresses: all.iter().map(ToString::to_string).collect(), device_name, ..vnic }
    }

    fn with_mac(&self, vnic: v1::Vnic, before: Option<&v1::Vnic>) -> v1::Vnic {
        let mac = match vnic.mac_source.clone().expect("a source") {
            _ if before.is_some_and(|it| it.mac_source == vnic.mac_source) => before.unwrap().mac.clone(),
            v1::vnic::MacSource::FixedMac(mac) => mac,
            v1::vnic::MacSource::MacPool(pool) => self.draw(&pool),
        };
        assert!(!self.taken().contains(&mac), "{mac} is taken");
        v1::Vnic { mac, ..vnic }
    }

    fn with_wwns(&self, vhba: v1::Vhba, before: Option<&v1::Vhba>) -> v1::Vhba {
        let (wwpn, wwnn) = match vhba.wwn_source.clone().expect("a source") {
            _ if before.is_some_and(|it| it.wwn_source == vhba.wwn_source) => {
                before.map(|it| (it.wwpn.clone(), it.wwnn.clone())).unwrap()
            }
            v1::vhba::WwnSource::FixedWwns(v1::FixedWwns { wwpn, wwnn }) => (wwpn, wwnn),
            v1::vhba::WwnSource::WwnPool(pool) => {
                let first = self.draw(&pool);
                let next = Wwn::new(first.parse::<Wwn>().unwrap().to_u64() + 1).unwrap().to_string();
                (first, next)
            }
        };
        assert!(!self.taken().contains(&wwpn) && !self.taken().contains(&wwnn), "{wwpn} or {wwnn} is taken");
        v1::Vhba { wwpn, wwnn, ..vhba }
    }

    fn taken(&self) -> BTreeSet<String> {
        let of_profile = |it: &v1::Profile| -> Vec<String> {
            let wwns = it.vhbas.values().flat_map(|it| [it.wwpn.clone(), it.wwnn.clone()]);
            it.vnics.values().map(|it| it.mac.clone()).chain(wwns).collect()
        };
        self.present.profiles.values().flat_map(of_profile).collect()
    }

    fn draw(&self, pool: &str) -> String {
        let taken = self.taken();
        let free = |it: &String| !taken.contains(it) && !self.requested.contains(it);
        match self.present.pools[&name(pool)].ranges.as_ref().expect("ranges") {
            v1::pool::Ranges::Mac(it) => {
                let first = it.ranges[0].first.parse::<MacAddress>().unwrap().to_u64();
                (first..).map(|it| MacAddress::from_u64(it).unwrap().to_string()).find(free).unwrap()
            }
            v1::pool::Ranges::Ip(_) => panic!("{pool} is an IP pool"),
            v1::pool::Ranges::Wwn(it) => {
                let first = it.ranges[0].first.parse::<Wwn>().unwrap().to_u64();
                (first..).map(|it| Wwn::new(it).unwrap().to_string()).find(free).unwrap()
            }
        }
    }
}

fn application(profile: &v1::Profile) -> Application {
    let without_adapters = v1::Profile::default().with_application(profile.application_fields());
    Profile::describe(&without_adapters, &BTreeMap::new()).unwrap().application()
}

fn created_in<T>(adapters: &mut BTreeMap<String, T>, id: String, adapter: T) {
    assert!(adapters.insert(id.clone(), adapter).is_none(), "{id} is there already");
}

/// `profiles/web-1/vnics/eth0`
fn adapter(full: &str) -> (String, String) {
    let parts: Vec<&str> = full.split('/').collect();
    (parts[..2].join("/"), parts[3].to_owned())
}
