//! The agent's reaction to an assignment from a director.

use std::sync::atomic::Ordering;

use twinrail_common::clock;
use twinrail_common::config::VmUser;
use twinrail_failover::agent::{Assignment, Effect, Refusal};
use twinrail_proto::domain::{AdapterId, Name};
use twinrail_proto::grpc::internal::v1::DirectorMessage;

use super::{Runner, diskless};
use crate::directors::assignment;

impl Runner {
    pub(super) fn hear(&mut self, message: DirectorMessage, vm_user: VmUser) {
        let (has, new_key) = (assignment::held(&message), self.keys.hear(&message));
        let has_quorum_lease = !message.lacks_quorum_lease;
        self.applications.on_observations(&message);
        self.without_lan.insert(message.director.clone(), message.vnics_without_lan.clone());
        let booting = self.applications.shared.system.clone().map(|system| (system, message.profiles.clone()));
        let mut heard = match assignment::read(message, vm_user, &self.applications.shared.records) {
            Ok(heard) => heard,
            Err(error) => {
                tracing::error!(%error, "cannot decode an assignment from a director");
                return;
            }
        };
        let (waiting, successors): (Vec<AdapterId>, _) = (self.agent.waiting().collect(), self.successors());
        let effects = self.agent.on_assignment(&heard.assignment, clock::now());
        self.attacher.bound_to.store(self.agent.memory().bound_to(), Ordering::Relaxed);
        self.attacher.remembers.store(self.agent.memory().founded, Ordering::Relaxed);
        let mut changed = new_key || !self.agent.waiting().eq(waiting) || successors != self.successors();
        let refused =
            |it: &Effect| matches!(it, Effect::Refuse(Refusal::OldRevision { .. } | Refusal::OtherCluster { .. }));
        let Assignment { from, revision, .. } = &heard.assignment;
        self.attacher.followed.hear(self.agent.memory(), from, *revision, clock::now());
        self.consents.on_quorum_lease(from, has_quorum_lease, clock::now());
        if !effects.iter().any(refused) {
            if let Some((system, profiles)) = booting {
                diskless::follow(&system, &profiles, &mut heard.vhbas, &mut heard.plans);
            }
            self.consents.on_assignment(&heard.assignment, |adapter| heard.vhbas.contains_key(&adapter));
            changed |=
                self.assigned_vhbas.is_none() || self.devices != heard.devices || self.directors != heard.directors;
            if self.devices != heard.devices {
                self.disabled.clear();
            }
            self.devices = heard.devices;
            changed |= self.qos.as_ref() != Some(&heard.qos);
            self.qos = Some(heard.qos);
            self.attacher.has.lock().clone_from(&has);
            self.assigned_vhbas = Some(heard.vhbas);
            self.arrivals.assign(heard.prepared);
            self.director_ids = heard.director_ids;
            if let Some(timing) = heard.timing {
                self.timing.follow(timing, &self.datapath);
            }
            if !heard.directors.is_empty() {
                self.directors = heard.directors;
            }
            let rails = self.directors.values().chain([&self.own_rails]).flat_map(|it| [it.a, it.b]);
            self.applications.assign(heard.plans, rails.collect());
            if (&self.learnt.directors, &self.learnt.has) != (&self.directors, &has) {
                (self.learnt.directors, self.learnt.has) = (self.directors.clone(), has);
                self.memory_writer.persist(self.agent.memory(), &self.learnt);
            }
        }
        tracing::debug!(%from, revision = revision.0, ?effects, "assignment received");
        if changed {
            self.publish();
        }
        self.follow_vhbas();
        self.act(effects);
        if self.arrivals.is_watching() {
            self.say();
        }
    }

    fn successors(&self) -> Vec<Vec<Name>> {
        self.devices.keys().map(|&it| self.agent.successors(it).to_vec()).collect()
    }
}
