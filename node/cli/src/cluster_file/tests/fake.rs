//! A fake cluster of maps that executes calls as a director would. Adapters of templates draw the lowest free address.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{MacAddress, Name, Wwn};
use twinrail_proto::grpc::convert::{vhba_like, vnic_like};
use twinrail_proto::grpc::v1;

use crate::cluster_file::calls::Call;
use crate::cluster_file::present::Present;
use crate::cluster_file::step::Step;
use crate::text::short;

pub struct Fake {
    pub present: Present,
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
        Self { present: Present { directors: directors.iter().map(director).collect(), ..Default::default() } }
    }

    pub fn run(&mut self, steps: &[Step]) {
        steps.iter().flat_map(|step| &step.calls).for_each(|call| self.call(call.clone()));
    }

    fn call(&mut self, call: Call) {
        let Present { lans, sans, pools, qos_policies, templates, .. } = &mut self.present;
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
            Call::CreateTemplate(id, it) => {
                created(templates, &id, v1::Template { name: format!("templates/{id}"), ..it });
            }
            Call::UpdateTemplate(it) => updated(templates, &it.name.clone(), it),
            Call::CreateProfile(request) => self.create_profile(*request),
            Call::CreateVnic(parent, id, it) => {
                let it = self.with_mac(it, None);
                created_in(&mut self.profile(&parent).vnics, id, it);
            }
            Call::UpdateVnic(it) => {
                let (parent, id) = adapter(&it.name);
                let before = self.profile(&parent).vnics.remove(&id).expect("the vNIC is there");
                let it = self.with_mac(it, Some(&before));
                self.profile(&parent).vnics.insert(id, it);
            }
            Call::CreateVhba(parent, id, it) => {
                let it = self.with_wwns(it, None);
                created_in(&mut self.profile(&parent).vhbas, id, it);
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
        let v1::Profile { template, vnics, vhbas, .. } = profile.expect("a profile");
        let full = format!("profiles/{id}");
        created(
            &mut self.present.profiles,
            id,
            v1::Profile { name: full.clone(), template: template.clone(), ..Default::default() },
        );
        if !template.is_empty() && !listed_only {
            let v1::Template { vnics, vhbas, .. } = self.present.templates[&name(&template)].clone();
            for (id, it) in vnics {
                let source = Some(v1::vnic::MacSource::MacPool(it.mac_pool.clone()));
                let vnic = vnic_like(it, source);
                match template_macs.get(&id).cloned() {
                    Some(mac) => {
                        assert!(!self.taken().contains(&mac), "{mac} is taken");
                        created_in(&mut self.profile(&full).vnics, id, v1::Vnic { mac, ..vnic });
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
        let free = |it: &String| !taken.contains(it);
        match self.present.pools[&name(pool)].ranges.as_ref().expect("ranges") {
            v1::pool::Ranges::Mac(it) => {
                let first = it.ranges[0].first.parse::<MacAddress>().unwrap().to_u64();
                (first..).map(|it| MacAddress::from_u64(it).unwrap().to_string()).find(free).unwrap()
            }
            v1::pool::Ranges::Wwn(it) => {
                let first = it.ranges[0].first.parse::<Wwn>().unwrap().to_u64();
                (first..).map(|it| Wwn::new(it).unwrap().to_string()).find(free).unwrap()
            }
        }
    }
}

fn created_in<T>(adapters: &mut BTreeMap<String, T>, id: String, adapter: T) {
    assert!(adapters.insert(id.clone(), adapter).is_none(), "{id} is there already");
}

/// `profiles/web-1/vnics/eth0`
fn adapter(full: &str) -> (String, String) {
    let parts: Vec<&str> = full.split('/').collect();
    (parts[..2].join("/"), parts[3].to_owned())
}
