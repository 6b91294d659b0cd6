//! The situations in which a profile may not work, each with its verdict and what follows for a deployment.

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_proto::grpc::internal::v1::{Lun, VhbaPath};
use twinrail_proto::grpc::v1::{ApplicationState, ApplicationStatus, ProfileState, Reason};

use super::*;
use crate::luns::VhbaReport;
use crate::observed::Cause;
use crate::tasks::{Progress, of_profile};
use crate::verdict::{self, AdapterFacts, Device};

struct Situation {
    profile: Profile,
    vnic: AdapterFacts,
    vhba: AdapterFacts,
    application: ApplicationState,
}

impl Situation {
    fn healthy(state: &State) -> Self {
        let up = AdapterFacts { device: Device::Up, is_served: true, ..AdapterFacts::default() };
        let path = VhbaPath { director: "d1".to_owned(), ..VhbaPath::default() };
        let controller = lun(0, 0, Reason::LunUnusable);
        let luns = vec![controller, lun(1, 9, Reason::Unspecified)];
        let vhba = AdapterFacts { vhba: Some(VhbaReport { luns, path }), ..up.clone() };
        Self {
            profile: state.profiles()[&name("a")].value.clone(),
            vnic: up,
            vhba,
            application: ApplicationState::Running,
        }
    }

    fn luns(&mut self) -> &mut Vec<Lun> {
        &mut self.vhba.vhba.as_mut().unwrap().luns
    }

    fn report(&self, state: &State) -> ProfileReport {
        let facts = |adapter: Adapter<'_>| match adapter.kind {
            AdapterKind::Vnic => (adapter.id, self.vnic.clone()),
            AdapterKind::Vhba => (adapter.id, self.vhba.clone()),
        };
        let adapters: BTreeMap<AdapterId, AdapterFacts> = self.profile.adapters().map(facts).collect();
        let application = ApplicationStatus { state: self.application.into(), ..ApplicationStatus::default() };
        verdict::report(state, (&self.profile, Revision(1)), &adapters, Some(&application))
    }
}

fn lun(lun: u32, octets: u64, reason: Reason) -> Lun {
    let problem = if reason == Reason::Unspecified { "" } else { "a problem" }.to_owned();
    Lun { lun, octets, problem, reason: reason.into(), ..Lun::default() }
}

fn failed(reason: Reason) -> Device {
    Device::Failed(Cause::new(reason, "a problem"))
}

#[test]
fn each_situation_has_one_verdict() {
    use ProfileState::{Down, Failed, Ready, Stopped, Waiting};
    let mask = |it: &mut Situation| {
        it.profile.vhbas.values_mut().for_each(|vhba| vhba.luns.mask = [LunNumber::new(3).unwrap()].into());
    };
    let stopped = |it: &mut Situation| {
        it.profile.service_state.stopped = true;
        it.application = ApplicationState::Stopped;
    };
    type Damage = fn(&mut Situation);
    let situations: [(Damage, ProfileState, &str, &str); 17] = [
        (|_| {}, Ready, "running", "succeeds"),
        (|it| it.luns().push(lun(2, 9, Reason::LunUnusable)), Ready, "running", "succeeds"),
        (stopped, Stopped, "stopped", "succeeds"),
        (|it| it.profile.service_state.stopped = true, Waiting, "stopping", "waits"),
        (|it| it.application = ApplicationState::Stopped, Waiting, "starting", "waits"),
        (|it| it.application = ApplicationState::Unspecified, Waiting, "pending", "waits"),
        (|it| it.vnic.device = Device::Unreported, Waiting, "a pending", "waits"),
        (|it| it.vhba.vhba.as_mut().unwrap().path.director.clear(), Waiting, "hba0 pending", "waits"),
        (|it| it.vhba.vhba.as_mut().unwrap().path.awaits_luns = true, Waiting, "hba0 pending", "waits"),
        (|it| it.vnic.is_served = false, Down, "a no home", "waits"),
        (|it| it.vnic.device = failed(Reason::LinkDown), Down, "a link down", "waits"),
        (|it| it.vnic.device = failed(Reason::DeviceNameTaken), Down, "a device name taken", "fails"),
        (mask, Down, "hba0 LUN missing", "waits"),
        (|it| it.luns().push(lun(2, 0, Reason::LunMissing)), Down, "hba0 LUN missing", "waits"),
        (|it| it.luns()[1] = lun(1, 9, Reason::LunUnusable), Down, "hba0 LUN unusable", "waits"),
        (|it| it.luns().push(lun(2, 0, Reason::VolumeChanged)), Failed, "hba0 volume changed", "fails"),
        (|it| it.application = ApplicationState::Failed, Failed, "failed", "fails"),
    ];
    let state = cluster();
    let goal = Goal::Deploy { profile: name("a"), server: name("s1") };
    for (number, (damage, expected, summary, task)) in situations.into_iter().enumerate() {
        let mut situation = Situation::healthy(&state);
        damage(&mut situation);
        let report = situation.report(&state);
        let status = verdict::status(&situation.profile, Some(&report));
        let result = match of_profile(&goal, &situation.profile, Some(&report), Duration::ZERO) {
            Progress::Succeeded => "succeeds",
            Progress::Unfinished(..) => "waits",
            Progress::Failed(_) => "fails",
        };
        assert_eq!((status.state, status.summary.as_str(), result), (expected, summary, task), "situation {number}");
    }
}

#[test]
fn a_silent_server_is_down_only_if_it_is_offline() {
    let profile = &cluster().profiles()[&name("a")].value.clone();
    let state = |reason| verdict::status_or(profile, Err(Cause::new(reason, ""))).state;
    let states = [Reason::ServerOffline, Reason::AgentNotAttached, Reason::NoQuorum].map(state);
    assert_eq!(states, [ProfileState::Down, ProfileState::Waiting, ProfileState::Waiting]);
}

#[test]
fn a_lun_that_the_san_does_not_present_is_named_with_the_remedy() {
    let state = cluster();
    let mut situation = Situation::healthy(&state);
    let mask = [1, 3, 9].map(|number| LunNumber::new(number).unwrap());
    situation.profile.vhbas.values_mut().for_each(|vhba| vhba.luns.mask = mask.into());
    let text = verdict::status(&situation.profile, Some(&situation.report(&state))).cause.unwrap().text;
    assert!(text.contains("sees no LUN 3, 9") && text.contains("rescan a/hba0"), "{text}");
}
