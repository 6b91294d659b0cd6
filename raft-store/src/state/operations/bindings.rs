//! Bindings of profiles to servers. Room and device names on the servers are checked when the draft is finished.

use twinrail_proto::domain::{
    Binding, BindingPhase, HomeMove, Name, PendingRelease, Profile, Renamed, Revision, Server,
};

use super::homes::{arrive, leave};
use super::{displacements, move_records, repair};
use crate::state::draft::{Draft, adapter_path};
use crate::state::{Rejection, rules};

pub(super) fn bind(
    draft: &mut Draft<'_>,
    profile: &Name,
    server: &Name,
    homes: &[HomeMove],
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    draft.check_etag::<Profile>(profile, if_match)?;
    if let Some(binding) = &draft.require::<Profile>(profile)?.binding {
        return Err(Rejection::AlreadyBound { profile: profile.clone(), server: binding.server.clone() });
    }
    if draft.refer::<Server>(server, || "server".to_owned())?.spare {
        return Err(Rejection::ServerIsSpare { profile: profile.clone(), server: server.clone() });
    }
    displacements::on_chosen(draft, server)?;
    draft.edit::<Profile>(profile)?.last_move.take_if(|record| record.is_preemption());
    begin(draft, profile, server.clone(), homes)
}

fn begin(draft: &mut Draft<'_>, profile: &Name, server: Name, homes: &[HomeMove]) -> Result<(), Rejection> {
    let prepared = draft.require::<Profile>(profile)?.prepared().map(|it| it.since);
    let since = prepared.or((draft.rules >= rules::BINDING_REVISION).then_some(draft.revision));
    let binding = &mut draft.edit::<Profile>(profile)?.binding;
    // The claims move with the profile. Otherwise a waiting writer could take a disk during the move.
    let kept = binding.take().map(|previous| (previous.claims, previous.displaced_from));
    let (claims, displaced_from) = kept.unwrap_or_default();
    *binding = Some(Binding { claims, displaced_from, ..Binding::active(server, since) });
    arrive(draft, profile, homes)
}

/// Begins a release. Room on the target is reserved from now on, so that the move can always complete. The target may
/// be a spare.
pub(super) fn release(
    draft: &mut Draft<'_>,
    profile: &Name,
    to: Option<&Name>,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    let binding = releasable(draft, profile, to, if_match)?;
    (binding.phase, binding.pending) = (BindingPhase::Releasing { to: to.cloned() }, None);
    let released = draft.require::<Profile>(profile)?;
    if released.application.needs_stop() || released.unfinished_move().is_some() {
        move_records::begin(draft, profile, to)?;
    }
    Ok(())
}

pub(super) fn defer(
    draft: &mut Draft<'_>,
    profile: &Name,
    release: &PendingRelease,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    let binding = releasable(draft, profile, release.to.as_ref(), if_match)?;
    if binding.phase != BindingPhase::Active {
        return self::release(draft, profile, release.to.as_ref(), if_match);
    }
    binding.pending = Some(PendingRelease { stopping_since: None, ..release.clone() });
    move_records::supersede(draft, profile, "another move was requested")
}

/// Checks that the profile may be released to `to`, and returns its binding.
pub(super) fn releasable<'d>(
    draft: &'d mut Draft<'_>,
    profile: &Name,
    to: Option<&Name>,
    if_match: Option<Revision>,
) -> Result<&'d mut Binding, Rejection> {
    draft.check_etag::<Profile>(profile, if_match)?;
    if let Some(to) = to {
        draft.refer::<Server>(to, || "server".to_owned())?;
    }
    let Some(binding) = &mut draft.edit::<Profile>(profile)?.binding else {
        return Err(Rejection::NotBound { profile: profile.clone() });
    };
    if let Some(prepared) = &binding.prepared {
        return Err(Rejection::LiveMovePrepared { profile: profile.clone(), target: prepared.server.clone() });
    }
    if to == Some(&binding.server) {
        return Err(Rejection::SameServer { profile: profile.clone(), server: binding.server.clone() });
    }
    Ok(binding)
}

pub(super) fn cancel(draft: &mut Draft<'_>, profile: &Name, if_match: Option<Revision>) -> Result<(), Rejection> {
    draft.check_etag::<Profile>(profile, if_match)?;
    let binding = draft.edit::<Profile>(profile)?.binding.as_mut().filter(|it| it.phase == BindingPhase::Active);
    if binding.is_none_or(|it| it.pending.take().is_none() && it.prepared.take().is_none()) {
        return Err(Rejection::NothingPending { profile: profile.clone() });
    }
    move_records::supersede(draft, profile, "the move was cancelled")
}

/// Restores a binding that a server reported after a restore or recovery. It keeps the revision and the names that the
/// server knows, so that the server closes no disk and no NIC.
pub(super) fn keep(
    draft: &mut Draft<'_>,
    profile: &Name,
    server: &Name,
    since: Revision,
    renamed: &Renamed,
) -> Result<(), Rejection> {
    draft.refer::<Server>(server, || "server".to_owned())?;
    let kept = draft.require::<Profile>(profile)?;
    // Once no report is awaited, servers get assignments, so another server may have written to the disks.
    if draft.base.awaited_servers().is_empty() || !draft.base.has_lost_binding(kept, since) {
        return Ok(());
    }
    // An older profile with a clashing device name must have left this server before the reported profile arrived.
    let is_older = |it: &Profile| it.binding.as_ref().is_some_and(|it| it.since < Some(since));
    let is_kept = |device: Name| kept.devices().any(|it| it == device);
    let clashes = |it: &Profile| it.name != *profile && it.devices().any(is_kept);
    let displaced = draft.base.profiles_on(server).filter(|it| is_older(it) && clashes(it));
    for name in displaced.map(|it| it.name.clone()).collect::<Vec<_>>() {
        let displaced = draft.edit::<Profile>(&name)?;
        displaced.binding = None;
        leave(displaced);
    }
    draft.records_running_profile = true;
    let binding = Binding { renamed: renamed.clone(), ..Binding::active(server.clone(), Some(since)) };
    draft.edit::<Profile>(profile)?.binding = Some(binding);
    arrive(draft, profile, &[])
}

/// Ends a release, after the old server has released the profile or has been fenced.
pub(super) fn complete_release(
    draft: &mut Draft<'_>,
    profile: &Name,
    from: &Name,
    homes: &[HomeMove],
    revision: Revision,
) -> Result<(), Rejection> {
    let target = check_release(draft, profile, from, revision)?;
    repair::on_left(draft, profile, from)?;
    let Some(server) = target else {
        check_no_homes(draft, profile, homes)?;
        let released = draft.edit::<Profile>(profile)?;
        released.binding = None;
        leave(released);
        return move_records::on_released(draft, profile);
    };
    displacements::on_moved(draft, profile, from, &server)?;
    begin(draft, profile, server, homes)?;
    move_records::on_released(draft, profile)
}

/// Checks that the profile is still in the release that the proposer saw, and returns the release's target.
fn check_release(
    draft: &Draft<'_>,
    profile: &Name,
    from: &Name,
    revision: Revision,
) -> Result<Option<Name>, Rejection> {
    let stale = |problem: String| {
        let (profile, from) = (profile.clone(), from.clone());
        Err(Rejection::StaleRelease { profile, from, problem })
    };
    let binding = &draft.require::<Profile>(profile)?.binding;
    let modified = draft.record().profiles.get(profile).map_or(revision, |versioned| versioned.modified);
    match binding {
        Some(Binding { server, phase: BindingPhase::Releasing { .. }, .. }) if server != from => {
            stale(format!("it is now being released by server '{server}'"))
        }
        Some(Binding { phase: BindingPhase::Releasing { to }, .. }) if modified == revision => Ok(to.clone()),
        Some(Binding { phase: BindingPhase::Releasing { .. }, .. }) => {
            stale(format!("the profile changed at revision {modified}, after {revision}"))
        }
        Some(Binding { server, phase: BindingPhase::Active, .. }) => {
            stale(format!("it is active on server '{server}'"))
        }
        None => stale("it is not deployed".to_owned()),
    }
}

/// Rejects a plan that assigns a home to an adapter of a profile that is being undeployed.
fn check_no_homes(draft: &Draft<'_>, profile: &Name, homes: &[HomeMove]) -> Result<(), Rejection> {
    let Some(step) = homes.iter().find(|step| step.to.is_some()) else { return Ok(()) };
    let adapter = draft.require::<Profile>(profile)?.adapters().find(|adapter| adapter.id == step.adapter);
    Err(match adapter {
        Some(adapter) => Rejection::HomeWithoutServer { adapter: adapter_path(profile, adapter.kind, adapter.name) },
        None => Rejection::AdapterGone { adapter: step.adapter },
    })
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::{Lan, MacAddress, MacSource, RailAddresses, VnicSettings};

    use super::*;
    use crate::state::{Command, Operation, ProfileSpec, State, VnicSpec};

    fn name(text: &str) -> Name {
        Name::new(text).unwrap()
    }

    fn apply(state: &mut State, operation: Operation) {
        let (actor, rules) = ("test".to_owned(), Command::NEWEST_RULES);
        let command = Command { request_id: None, at: 1, actor, intent: 0, rules, operation, premise: None };
        state.apply(Revision(state.revision().0 + 1), &command).unwrap();
        assert_eq!(state.validate(), Ok(()));
    }

    /// Restored from revision 9: `a` on s1 with a pending move to s3, and `b` on s2. Both have an eth0.
    fn restored() -> State {
        let mut state = State::default();
        apply(
            &mut state,
            Operation::CreateLan(Lan {
                name: name("prod"),
                uplinks: Default::default(),
                port_mbps: None,
                limits: Default::default(),
                description: Default::default(),
            }),
        );
        for it in 1..=3 {
            let rails = RailAddresses { a: [10, 1, 0, it].into(), b: [10, 2, 0, it].into() };
            let (name, machine_id) = (name(&format!("s{it}")), it.to_string());
            apply(&mut state, Operation::AttachServer { name, machine_id, rails, key: None });
        }
        for (number, profile, server) in [(1, name("a"), name("s1")), (2, name("b"), name("s2"))] {
            let mac = MacSource::Fixed(MacAddress::from_u64(0x0200_0000_0000 + number).unwrap());
            let vnics = [(name("eth0"), VnicSpec::new(VnicSettings::on(name("prod")), mac))].into();
            let spec = ProfileSpec { vnics, ..Default::default() };
            apply(&mut state, Operation::CreateProfile { name: profile.clone(), spec });
            apply(&mut state, Operation::BindProfile { profile, server, homes: Vec::new(), if_match: None });
        }
        let release = PendingRelease { to: Some(name("s3")), force: false, stopping_since: None };
        apply(&mut state, Operation::DeferRelease { profile: name("a"), release, if_match: None });
        state.branch_off(&name("d1"), "store", 1, 0);
        state
    }

    /// The servers of `a` and `b` after these reports.
    fn after(mut state: State, reports: &[(&str, &str, u64)]) -> String {
        for &(profile, server, since) in reports {
            let (profile, server, since) = (name(profile), name(server), Revision(since));
            apply(&mut state, Operation::KeepBinding { profile, server, since, renamed: Renamed::default() });
        }
        let bindings = state.profiles().iter().map(|(_, it)| it.value.binding.as_ref());
        assert!(bindings.clone().flatten().all(|it| it.pending.is_none()));
        bindings.map(|it| it.map_or("-", |it| it.server.as_str())).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn after_a_restore_the_newest_reported_binding_wins() {
        assert_eq!(after(restored(), &[("a", "s3", 9)]), "s1 s2", "older than the backup");
        assert_eq!(after(restored(), &[("a", "s1", 20), ("a", "s3", 30)]), "s3 s2");
        assert_eq!(after(restored(), &[("a", "s3", 30), ("a", "s1", 20)]), "s3 s2");
        assert_eq!(after(restored(), &[("a", "s2", 20)]), "s2 -", "b has left s2");
        assert_eq!(after(restored(), &[("a", "s2", 20), ("b", "s1", 30)]), "s2 s1", "exchanged");
        let mut settled = restored();
        apply(&mut settled, Operation::StopAwaiting { server: None });
        assert_eq!(after(settled, &[("a", "s3", 30)]), "s1 s2", "too late");
    }
}
