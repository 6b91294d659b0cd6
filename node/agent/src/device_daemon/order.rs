//! The agent's order to the device daemon, and its wire format.

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_datapath::auth::{Cipher, Demands, Policy, RailKey, RailKeys};
use twinrail_datapath::{AdapterQos, QosClass};
use twinrail_proto::domain::{AdapterId, DirectorId, Epoch, Name, RailAddresses};
use twinrail_proto::grpc::convert::{read_lun_rules, write_lun_rules};
use twinrail_proto::grpc::internal::v1::{DirectorPeer, HolderOrder, holder_order};
use twinrail_storage::commands::initiator::{Home, Timeouts};

use crate::message::{MessageError, director, mask, read_rail_keys};
use crate::vhba::{Assigned, MountedLuns, Way};

/// The vHBAs that this server has, and no others.
#[derive(Debug, Default)]
pub struct Order {
    pub directors: BTreeMap<DirectorId, (Name, RailAddresses)>,
    pub rail_keys: Option<RailKeys>,
    pub policy: Policy,
    pub polls: bool,
    pub vhbas: BTreeMap<AdapterId, Wanted>,
}

#[derive(Debug)]
pub struct Wanted {
    pub assigned: Assigned,
    pub home: Option<Home>,
    /// Whether each path to the home is up. None: it has not been up since this agent started.
    pub up: [Option<bool>; 2],
    pub class: QosClass,
    /// See [`Way::source_luns`].
    pub source_luns: Option<BTreeMap<u32, String>>,
    /// See [`Way::timeouts`].
    pub timeouts: Option<Timeouts>,
    pub mounted: MountedLuns,
}

impl Order {
    pub(super) fn write(self, number: u64, own: RailAddresses) -> HolderOrder {
        let directors = self.directors.into_iter().map(|(id, (name, rails))| DirectorPeer {
            name: name.to_string(),
            rail_a: rails.a.to_string(),
            rail_b: rails.b.to_string(),
            id: id.0,
        });
        let vhbas = self.vhbas.into_iter().map(
            |(adapter, Wanted { assigned, home, up, class, source_luns, timeouts, mounted })| holder_order::Vhba {
                adapter: adapter.0,
                profile: assigned.profile.to_string(),
                name: assigned.name.to_string(),
                lun_mask: assigned.mask.into_iter().map(u32::from).collect(),
                home: home.map(|it| it.director.0),
                epoch: home.map_or(0, |it| it.epoch.0),
                rail_a_up: up[0],
                rail_b_up: up[1],
                bound_since: assigned.bound_since,
                mounted: assigned.mounted,
                socket_priority: class.priority,
                max_mbps: class.policy.max_mbps,
                burst_kib: class.policy.burst_kib,
                vm_user: assigned.vm_user,
                prepared: source_luns.is_some(),
                source_luns: source_luns.unwrap_or_default(),
                timeout_s: timeouts.map(|timeouts| Duration::from_nanos(timeouts.array).as_secs()),
                director_timeout_s: timeouts.map(|timeouts| Duration::from_nanos(timeouts.director).as_secs()),
                kept_luns: mounted.kept.into_iter().map(u32::from).collect(),
                expendable_luns: mounted.expendable.into_iter().map(u32::from).collect(),
                lun_rules: assigned.lun_rules.map(write_lun_rules),
            },
        );
        let bytes = |key: Option<RailKey>| key.map(|key| key.0.to_vec()).unwrap_or_default();
        HolderOrder {
            number,
            directors: directors.collect(),
            vhbas: vhbas.collect(),
            stop: false,
            rail_key: bytes(self.rail_keys.map(|keys| keys.signing)),
            other_rail_key: bytes(self.rail_keys.and_then(|keys| keys.other)),
            protects_frames: self.policy.demands == Demands::Frames,
            aes_gcm: self.policy.cipher == Cipher::AesGcm,
            polls: self.polls,
            rail_a: own.a.to_string(),
            rail_b: own.b.to_string(),
        }
    }

    /// Also returns the server's addresses, unless the agent is too old to send them.
    pub(super) fn read(message: HolderOrder) -> Result<(Self, Option<RailAddresses>), MessageError> {
        let HolderOrder {
            number: _,
            directors,
            vhbas,
            stop: _,
            rail_key,
            other_rail_key,
            protects_frames,
            aes_gcm,
            polls,
            rail_a,
            rail_b,
        } = message;
        let own = rail_a.parse().ok().zip(rail_b.parse().ok()).map(|(a, b)| RailAddresses { a, b });
        let policy = Policy {
            demands: if protects_frames { Demands::Frames } else { Demands::Nothing },
            cipher: if aes_gcm { Cipher::AesGcm } else { Cipher::Aegis },
        };
        let mut order =
            Self { rail_keys: read_rail_keys(&rail_key, &other_rail_key), policy, polls, ..Self::default() };
        for peer in directors {
            let (id, name, rails) = director(peer)?;
            order.directors.insert(id, (name, rails));
        }
        for vhba in vhbas {
            let holder_order::Vhba {
                adapter,
                profile,
                name,
                lun_mask,
                home,
                epoch,
                rail_a_up,
                rail_b_up,
                bound_since,
                mounted,
                socket_priority,
                max_mbps,
                burst_kib,
                vm_user,
                prepared,
                source_luns,
                timeout_s,
                kept_luns,
                director_timeout_s,
                expendable_luns,
                lun_rules,
            } = vhba;
            let assigned = Assigned {
                profile: Name::new(profile)?,
                name: Name::new(name)?,
                mask: mask(lun_mask)?,
                bound_since,
                mounted,
                vm_user,
                lun_rules: lun_rules.map(read_lun_rules),
            };
            let home = home.map(|it| Home { director: DirectorId(it), epoch: Epoch(epoch) });
            let policy = AdapterQos { max_mbps, burst_kib, ..AdapterQos::default() };
            let class = QosClass { priority: socket_priority, policy };
            order.vhbas.insert(
                AdapterId(adapter),
                Wanted {
                    assigned,
                    home,
                    up: [rail_a_up, rail_b_up],
                    class,
                    source_luns: prepared.then_some(source_luns),
                    timeouts: timeout_s.map(|array| Timeouts::from_seconds(director_timeout_s.unwrap_or(array), array)),
                    mounted: MountedLuns { kept: mask(kept_luns)?, expendable: mask(expendable_luns)? },
                },
            );
        }
        Ok((order, own))
    }
}

impl Wanted {
    /// A new agent has heard no hello yet, and that must not end a connection that works.
    pub(super) fn way(&self, before: Option<Way>) -> Way {
        let known = before.filter(|it| it.home == self.home).unwrap_or_default().up;
        Way {
            home: self.home,
            up: [0, 1].map(|rail| self.up[rail].unwrap_or(known[rail])),
            class: self.class,
            source_luns: self.source_luns.clone(),
            timeouts: self.timeouts,
            mounted: self.mounted.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_that_the_agent_does_not_know_stays_as_it_was_while_the_home_does() {
        let home = |director| Some(Home { director: DirectorId(director), epoch: Epoch(1) });
        let name = || Name::new("x").unwrap();
        let assigned = Assigned {
            profile: name(),
            name: name(),
            mask: [].into(),
            bound_since: 1,
            mounted: true,
            vm_user: None,
            lun_rules: None,
        };
        let wanted = Wanted {
            assigned,
            home: home(1),
            up: [None, Some(false)],
            class: QosClass::default(),
            source_luns: None,
            timeouts: None,
            mounted: MountedLuns::default(),
        };
        assert_eq!(wanted.way(Some(Way { home: home(1), up: [true; 2], ..Way::default() })).up, [true, false]);
        assert_eq!(wanted.way(Some(Way { home: home(2), up: [true; 2], ..Way::default() })).up, [false; 2]);
        assert_eq!(wanted.way(None).up, [false; 2]);
    }
}
