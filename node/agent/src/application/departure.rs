//! The stops that the agent decides itself: for this server's shutdown, or for that of its last directors.

use twinrail_common::clock;
use twinrail_failover::application::State;
use twinrail_failover::shutdown::awaits_handover;
use twinrail_proto::grpc::internal::v1::Activity;

use super::Applications;
use super::shutdown::Phase;
use crate::status::Status;

/// In place of the revision at which the directors decide a stop.
const OWN_STOP: u64 = u64::MAX;
const DEPARTED: [State; 2] = [State::Stopped, State::Failed];

impl Applications {
    pub fn has_shut_down(&self) -> bool {
        *self.shared.shutdown.phase.borrow() == Phase::Complete
    }

    pub fn activity(&self) -> Activity {
        let remaining = self.plans.iter().filter(|(profile, assigned)| {
            assigned.plan.stopping_since == 0 || !DEPARTED.contains(&self.reported(profile, assigned).state())
        });
        if !matches!(*self.shared.shutdown.phase.borrow(), Phase::NotRequested | Phase::Complete) {
            Activity::ShuttingDown
        } else if remaining.clone().any(|(profile, _)| self.notices.farewell.profiles().contains(profile)) {
            Activity::Halting
        } else if remaining.clone().all(|(_, assigned)| assigned.plan.mounts.is_empty()) {
            Activity::Halted
        } else {
            Activity::Unspecified
        }
    }

    pub(super) fn is_shutting_down(&self) -> bool {
        !matches!(*self.shared.shutdown.phase.borrow(), Phase::NotRequested | Phase::Announced(_))
    }

    pub(super) fn begin_departure(&mut self, status: &Status) {
        let before = self.notices.farewell.profiles().clone();
        self.notices.update(status);
        let (is_shutting_down, doomed) = (self.is_shutting_down(), self.notices.farewell.profiles());
        for profile in doomed.difference(&before) {
            tracing::warn!(%profile, "its last directors are shutting down; stopping the application until they are back");
        }
        for (profile, assigned) in
            self.plans.iter_mut().filter(|(_, it)| matches!(it.plan.stopping_since, 0 | OWN_STOP))
        {
            assigned.plan.stopping_since = if is_shutting_down || doomed.contains(profile) { OWN_STOP } else { 0 };
        }
    }

    pub(super) fn follow_departure(&mut self, status: &Status) {
        let is_suspected = self.notices.sees_shutdown || !self.are_all(&[State::Running, State::Stopped]);
        self.shared.shutdown.is_suspected.send_if_modified(|was| std::mem::replace(was, is_suspected) != is_suspected);
        let Phase::Requested(announced) = *self.shared.shutdown.phase.borrow() else { return };
        // Without an assignment no disk can fail over, so `server leave` may as well do the work.
        if status.assigned {
            if !self.are_all(&DEPARTED) {
                return;
            }
            let now = clock::now();
            if awaits_handover(self.notices.handover, announced, *self.departed_at.get_or_insert(now), now) {
                return;
            }
        }
        let luns = status.adapters.iter().flat_map(|adapter| &adapter.luns).filter(|lun| !lun.device.is_empty());
        let devices = luns.map(|lun| lun.device.clone().into()).collect();
        let has_stopped_all = status.assigned && self.are_all(&[State::Stopped]);
        self.shared.shutdown.phase.send_replace(Phase::Departed { devices, has_stopped_all });
    }

    fn are_all(&self, states: &[State]) -> bool {
        self.supervised.keys().all(|profile| {
            let state = self.plans.get(profile).map(|assigned| self.reported(profile, assigned).state());
            state.is_some_and(|state| states.contains(&state))
        })
    }
}
