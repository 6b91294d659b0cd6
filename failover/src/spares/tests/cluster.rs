//! Clusters are written as `NAME OPTION…`, separated by commas. Servers s1 to s3 always exist. Names that begin with
//! `x` are dedicated spares, and those with `y` shared ones; all others are profiles, with their server as the first option.

use std::collections::BTreeSet;
use std::time::Duration;

use twinrail_proto::domain::{
    AdapterId, Application, Binding, BindingPhase, CopiedAddresses, Digests, MacAddress, MacSource, MoveState, Name,
    OnServerLoss, PendingRelease, Prepared, Priority, Profile, ProfileMove, Server, ServiceState, Vnic, VnicSettings,
};

use crate::spares::{Agents, Decision, Defined, FILES_DIFFER, Fleet, Loss, NO_SPARE, Policies, Report, Verdict};
use crate::testing::name;

#[derive(Default)]
pub struct Cluster {
    pub servers: Vec<Server>,
    pub profiles: Vec<Profile>,
    pub agents: Agents,
}

impl Cluster {
    pub fn parse(text: &str) -> Self {
        let mut cluster = Self::default();
        for item in ["s1", "s2", "s3"].into_iter().chain(text.split(", ")) {
            match item.split(' ').collect::<Vec<_>>()[..] {
                [server, ref options @ ..] if server.starts_with(['s', 'x', 'y']) => {
                    cluster.add_server(server, options)
                }
                [called, server, ref options @ ..] => cluster.profiles.push(profile(called, server, options)),
                _ => panic!("{item}"),
            }
        }
        cluster
    }

    fn add_server(&mut self, called: &str, options: &[&str]) {
        let (machine_id, rails, forgotten_machines, renamed_from, key, labels) = Default::default();
        let (name_, spare, max_adapters) = (name(called), called.starts_with('x'), 8);
        let mut server = Server {
            name: name_,
            machine_id,
            rails,
            spare,
            max_adapters,
            forgotten_machines,
            renamed_from,
            key,
            labels,
            rail_mbps: None,
            shared_spare: called.starts_with('y'),
            evacuated: options.contains(&"evacuated"),
            maintenance: options.contains(&"maintenance"),
            description: Default::default(),
        };
        let offer = self.agents.entry(name(called)).or_default();
        for (key, value) in options.iter().filter_map(|it| it.split_once('=')) {
            match key {
                "mbps" => server.rail_mbps = value.parse().ok(),
                "gib" => offer.memory = Some(value.parse::<u64>().unwrap() << 30),
                "room" => server.max_adapters = value.parse().unwrap(),
                "app" | "exclusive" => {
                    offer
                        .applications
                        .insert(name(value), Defined { is_exclusive: key == "exclusive", ..Defined::default() });
                }
                "diskless" => _ = offer.applications.insert(name(value), Defined { boots: true, ..Defined::default() }),
                "uid" => offer.applications.values_mut().for_each(|defined| defined.uid = value.parse().ok()),
                "defect" => offer.applications.values_mut().for_each(|defined| defined.defect = Some(value.into())),
                "conf" => offer.applications.values_mut().for_each(|defined| defined.digests = digests(value)),
                "agent" => offer.lacks_own_networks = value == "old",
                "ipv6" => offer.lacks_ipv6 = value == "off",
                "device" => _ = offer.own_devices.insert(name(value)),
                _ => _ = server.labels.insert(key.to_owned(), value.to_owned()),
            }
        }
        self.agents.retain(|it, _| *it != server.name || !options.contains(&"off"));
        self.servers.push(server);
    }

    pub fn fleet(&self) -> Fleet<'_> {
        let guarantees = self.profiles.iter().flat_map(Profile::adapters).filter_map(|it| Some((it.qos?, 50)));
        let lans = self.profiles.iter().flat_map(Profile::adapters).map(|adapter| adapter.network);
        let restricted_lans = lans.filter(|lan| lan.as_str() == "guarded").collect();
        let policies = Policies {
            guarantees: guarantees.collect(),
            restricted_lans,
            allows_preemption: true,
            copies: CopiedAddresses::among(self.profiles.iter()),
        };
        let reservable = |of: &Name| self.servers.iter().find(|it| it.name == *of)?.rail_mbps.map(u64::from);
        Fleet::new(self.servers.iter(), self.profiles.iter(), &self.agents, policies, reservable)
    }
}

/// A protected profile with one vNIC, which is named like the profile.
fn profile(called: &str, server: &str, options: &[&str]) -> Profile {
    let (mac, settings) = (MacAddress::from_u64(2 << 40).unwrap(), VnicSettings::on(name("prod")));
    let (home, addresses, device_name, renamed, since, pending, mut last_move) = Default::default();
    let (id, mac_source) = (AdapterId(1), MacSource::Fixed(mac));
    let mut vnic = Vnic { name: name(called), id, mac, mac_source, settings, home, addresses, device_name };
    let mut binding = Binding {
        server: name(server),
        phase: BindingPhase::Active,
        renamed,
        since,
        pending,
        prepared: None,
        claims: Default::default(),
        former_machine: None,
        displaced_from: Vec::new(),
    };
    let mut service_state = ServiceState::default();
    let mut application = Application { on_server_loss: OnServerLoss::Spare, ..Application::default() };
    for (key, value) in options.iter().map(|it| it.split_once('=').unwrap_or((it, ""))) {
        let to = value.parse().ok();
        match key {
            "unprotected" => application.on_server_loss = OnServerLoss::Stay,
            "app" => application.service = to,
            "uid" => binding.claims.uid = value.parse().ok(),
            "conf" => binding.claims.digests = digests(value),
            "own" => application.settings.own_network = true,
            "after" => application.settings.after.extend(to),
            "apart" => application.settings.apart = to,
            "gib" => application.settings.memory = format!("{value}GiB").parse().unwrap(),
            "high" => application.settings.priority = Priority::High,
            "low" => application.settings.priority = Priority::Low,
            "vm" => application.vm = true,
            "restricted" => vnic.settings.restrictions.enforce_addresses = true,
            "guarded" => vnic.settings.lan = name(key),
            "maintenance" => application.settings.maintenance = true,
            "failed" => service_state.failed_on.extend(to),
            "min50" => vnic.settings.qos = Some(name(key)),
            "address" => vnic.addresses.push(value.parse().unwrap()),
            "device" => vnic.device_name = to,
            "prepared" => binding.prepared = to.map(|server| Prepared { server, since: Default::default() }),
            "releasing" => binding.phase = BindingPhase::Releasing { to },
            "pending" => binding.pending = Some(PendingRelease { to, force: false, stopping_since: None }),
            "from" => {
                let (from, to, state) = (name(value), Some(name(server)), MoveState::Done);
                let (server_lost, began, steps, problem) = Default::default();
                last_move = Some(Box::new(ProfileMove {
                    from,
                    to,
                    state,
                    server_lost,
                    live: false,
                    began,
                    steps,
                    problem,
                    failure: None,
                }));
            }
            _ => _ = application.spare_labels.insert(key.to_owned(), value.to_owned()),
        }
    }
    let (vnics, binding) = ([(name(called), vnic)].into(), Some(binding));
    Profile {
        name: name(called),
        template: None,
        vnics,
        vhbas: [].into(),
        binding,
        application,
        last_move,
        service_state,
        volumes: Vec::new(),
        lun_records: Vec::new(),
        local_name: None,
        description: Default::default(),
        storage: Default::default(),
    }
}

fn digests(version: &str) -> Digests {
    [("/etc/db.conf".to_owned(), version.parse().unwrap())].into()
}

pub fn lost(servers: &str, verdict: Verdict) -> Report {
    servers.split(' ').map(|it| (name(it), Loss { verdict, silent: Duration::ZERO, was_heard: true })).collect()
}

pub fn show(mut decisions: Vec<Decision<'_>>) -> String {
    decisions.sort_by_key(|it| &it.profile.name);
    let line = |Decision { profile, target, preempts }: Decision<'_>| match target {
        Ok(target) if !preempts.is_empty() => {
            let victims: BTreeSet<&str> = preempts.iter().map(|victim| victim.name.as_str()).collect();
            format!("{} {target} without {}", profile.name, Vec::from_iter(victims).join(" "))
        }
        Ok(target) => format!("{} {target}", profile.name),
        Err(problem) => {
            assert_eq!(problem.reason, if problem.text.contains("differs") { FILES_DIFFER } else { NO_SPARE });
            format!("{}: {}", profile.name, problem.text.trim_start_matches("no spare server fits: "))
        }
    };
    decisions.into_iter().map(line).collect::<Vec<_>>().join(", ")
}
