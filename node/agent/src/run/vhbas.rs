//! The agent's orders to the device daemon, and the releases that wait for it.

use twinrail_datapath::Machine;
use twinrail_failover::agent::Route;
use twinrail_proto::domain::{AdapterId, Name, Rail, Revision};
use twinrail_storage::commands::initiator::Home;

use super::Runner;
use crate::device_daemon::{Order, Wanted};
use crate::vhba::Assigned;

impl Runner {
    /// Gives vHBAs their homes and paths, ends those that this server has no longer.
    pub(super) fn follow_vhbas(&mut self) {
        let Some(assigned) = &self.assigned_vhbas else { return };
        let director = |(&id, name): (_, &Name)| Some((id, (name.clone(), *self.directors.get(name)?)));
        let vhba = |(id, route)| Some((id, self.wanted(id, assigned.get(&id)?.clone(), route)));
        let directors = self.director_ids.iter().filter_map(director).collect();
        self.daemon.order(Order {
            directors,
            rail_keys: self.keys.rail_keys,
            policy: self.keys.keyring.policy(),
            polls: self.daemon.polls,
            vhbas: self.agent.newest_routes().filter_map(vhba).collect(),
        });
    }

    fn wanted(&self, id: AdapterId, assigned: Assigned, route: &Route) -> Wanted {
        let chosen = self.consents.stand_in(id, route).or(route.home.as_ref());
        let director = self.director_ids.iter().find(|(_, it)| Some(*it) == chosen);
        let home = director.map(|(&director, _)| Home { director, epoch: route.epoch });
        let path = |rail| chosen.cloned().map(|it| (it, rail)).filter(|it| self.met.contains(it));
        let is_usable = |it: (Name, Rail)| {
            self.up.contains(&it) && !self.path_table.borrow().is_avoided(&Machine::Director(it.0), it.1)
        };
        let up = Rail::ALL.map(|rail| path(rail).map(is_usable));
        let mounted = self.applications.mounted_luns(id, &assigned);
        let timeouts = Some(self.applications.disk_timeouts(assigned.mounted));
        Wanted {
            assigned,
            home,
            up,
            class: self.datapath.qos_class(id),
            source_luns: self.arrivals.source_luns(id),
            timeouts,
            mounted,
        }
    }

    /// Handles a change in a vHBA or an application, and acknowledges the releases that were waiting for it.
    pub(super) fn look_at_vhbas(&mut self) {
        let gone = self
            .releasing
            .extract_if(.., |profile, _| !self.daemon.may_have(profile) && !self.applications.delays_release(profile));
        gone.for_each(|(profile, revision)| self.memory_writer.acknowledge(profile, revision));
        self.say();
    }

    /// A release is acknowledged when nothing of the profile is left: its vNICs went with the last table.
    pub(super) fn acknowledge_release(&mut self, profile: Name, revision: Revision) {
        if self.daemon.may_have(&profile) || self.applications.delays_release(&profile) {
            self.releasing.insert(profile, revision);
        } else {
            self.memory_writer.acknowledge(profile, revision);
        }
    }
}
