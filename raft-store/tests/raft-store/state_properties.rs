//! Random sequences of valid and invalid commands, checked by an independent model that compares the state before and
//! after each command. (`state_support` checks after every line that invariants hold, rejections change nothing and
//! previews are true. `PROPTEST_CASES` sets the number of sequences: 64 in `make test`, 2,000 in `make test-long`.)

use std::collections::BTreeMap;

use proptest::prelude::*;
use twinrail_proto::domain::{AdapterId, BindingPhase, Epoch, Home, MacSource, Name, Profile, UnixMillis, WwnSource};
use twinrail_raft_store::packed;
use twinrail_raft_store::state::State;
use twinrail_raft_store::state::limits::FIXED_QUARANTINE_SECONDS;

use super::state_support::{CLUSTER, Cluster, random};

const BACK: &str = " back";

/// What an adapter is, as far as the model cares.
#[derive(Clone, PartialEq)]
struct Seen {
    home: Home,
    server: Option<Name>,
    /// As text, MACs and WWNs alike, each with its pool.
    identities: BTreeMap<String, Option<Name>>,
    wwnn: Option<String>,
    place: Place,
}

/// An adapter's profile, whether it is a vHBA, and its name.
type Place = (Name, bool, Name);

impl Seen {
    /// What the adapter of this name had, and by its name also what another one of the profile had.
    fn may_take_back(&self, identity: &str, (profile, vhba, name): &Place) -> bool {
        let asked_by_name = self.identities[identity].is_none();
        (profile, vhba) == (&self.place.0, &self.place.1) && (asked_by_name || *name == self.place.2)
    }
}

/// Everything that must never happen, remembered over a whole run.
#[derive(Default)]
struct Model {
    before: BTreeMap<AdapterId, Seen>,
    /// With the last epoch of each.
    gone: BTreeMap<AdapterId, Epoch>,
    /// When a released identity may be used again, at the earliest, and whose it was.
    resting: BTreeMap<String, Vec<(UnixMillis, Place)>>,
}

fn look(state: &State) -> BTreeMap<AdapterId, Seen> {
    let profiles = state.profiles().values().map(|versioned| &versioned.value);
    profiles.flat_map(look_at).collect()
}

fn look_at(profile: &Profile) -> Vec<(AdapterId, Seen)> {
    let server = profile.binding.as_ref().map(|binding| binding.server.clone());
    let vnics = profile.vnics.values().map(|vnic| {
        let pool = match &vnic.mac_source {
            MacSource::Pool(pool) => Some(pool.clone()),
            MacSource::Fixed(_) => None,
        };
        let place = (profile.name.clone(), false, vnic.name.clone());
        (vnic.id, vnic.home.clone(), BTreeMap::from([(vnic.mac.to_string(), pool)]), None, place)
    });
    let vhbas = profile.vhbas.values().map(|vhba| {
        let pool = match &vhba.wwn_source {
            WwnSource::Pool(pool) => Some(pool.clone()),
            WwnSource::Fixed { .. } => None,
        };
        let names = [vhba.wwpn, vhba.wwnn].map(|wwn| (wwn.to_string(), pool.clone()));
        let place = (profile.name.clone(), true, vhba.name.clone());
        (vhba.id, vhba.home.clone(), BTreeMap::from(names), Some(vhba.wwnn.to_string()), place)
    });
    let all = vnics.chain(vhbas);
    all.map(|(id, home, identities, wwnn, place)| (id, Seen { home, server: server.clone(), identities, wwnn, place }))
        .collect()
}

fn holders(seen: &BTreeMap<AdapterId, Seen>) -> BTreeMap<&String, Vec<AdapterId>> {
    let mut holders = BTreeMap::<_, Vec<_>>::new();
    for (id, seen) in seen {
        seen.identities.keys().for_each(|identity| holders.entry(identity).or_default().push(*id));
    }
    holders
}

/// Only the vHBAs of one profile share an identity, and only as their WWNN.
fn check_unique(seen: &BTreeMap<AdapterId, Seen>, line: &str) {
    for (identity, holders) in holders(seen).into_iter().filter(|(_, holders)| holders.len() > 1) {
        let profile = &seen[&holders[0]].place.0;
        let shares = |id| seen[id].wwnn.as_ref() == Some(identity) && seen[id].place.0 == *profile;
        assert!(holders.iter().all(shares), "{line}: {identity} is held twice");
    }
}

impl Model {
    /// What rests of a profile goes with its name, and a renamed server is the same one.
    fn rename(&mut self, line: &str) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let ["rename", from, to, ..] = words[..] else { return };
        for server in self.before.values_mut().filter_map(|it| it.server.as_mut()) {
            if from == format!("servers/{server}") {
                *server = to.parse().unwrap();
            }
        }
        for (_, (profile, _, _)) in
            self.resting.values_mut().flatten().filter(|(_, (name, _, _))| from == format!("profiles/{name}"))
        {
            *profile = to.parse().unwrap();
        }
    }

    fn observe(&mut self, state: &State, line: &str) {
        let after = look(state);
        check_unique(&after, line);
        self.check_identities(state, &after, line);
        for (id, seen) in &after {
            match (self.before.get(id), self.gone.remove(id)) {
                (Some(before), _) => check_epoch(*id, before, seen, line),
                (None, Some(epoch)) => {
                    assert!(line.ends_with(BACK), "{line}: the adapter id {id} is back");
                    assert!(seen.home.epoch > epoch, "{line}: {id} is back with epoch {}", seen.home.epoch);
                }
                (None, None) => assert!(seen.home.epoch.0 == 0, "{line}: {id} is born with an epoch"),
            }
        }
        let gone = self.before.iter().filter(|(id, _)| !after.contains_key(id));
        self.gone.extend(gone.map(|(id, seen)| (*id, seen.home.epoch)));
        self.before = after;
    }

    fn check_identities(&mut self, state: &State, after: &BTreeMap<AdapterId, Seen>, line: &str) {
        let (had, has) = (holders(&self.before), holders(after));
        for (identity, holders) in &has {
            let kept = had.get(*identity).is_some_and(|had| holders.iter().any(|holder| had.contains(holder)));
            let takes_back = |former| holders.iter().any(|holder| after[holder].may_take_back(identity, former));
            let rested = self.resting.get(*identity).is_none_or(|formers| {
                formers
                    .iter()
                    .any(|(until, former)| *until <= state.last_at() || (line.ends_with(BACK) && takes_back(former)))
            });
            assert!(kept || rested, "{line}: {identity} came back before its time");
            assert!(
                kept || !had.contains_key(*identity),
                "{line}: {identity} went from one adapter to another at once"
            );
        }
        self.resting.retain(|identity, _| !has.contains_key(identity));
        let pools = self.before.values().flat_map(|seen| seen.identities.iter().map(move |it| (&seen.place, it)));
        for (place, (identity, pool)) in pools.filter(|(_, (identity, _))| !has.contains_key(identity)) {
            let pool = pool.as_ref().and_then(|pool| state.pools().get(pool));
            let seconds = pool.map_or(FIXED_QUARANTINE_SECONDS, |pool| pool.value.quarantine_seconds);
            self.resting.entry(identity.clone()).or_default().push((state.last_at() + seconds * 1_000, place.clone()));
        }
    }
}

/// Exactly one more for each change of home or server, whatever the command was.
fn check_epoch(id: AdapterId, before: &Seen, after: &Seen, line: &str) {
    let moved = before.home.director != after.home.director || before.server != after.server;
    let expected = before.home.epoch.0 + u64::from(moved);
    assert_eq!(after.home.epoch.0, expected, "{line}: the epoch of adapter {id}");
}

fn releasing(state: &State) -> usize {
    let bindings = state.profiles().values().filter_map(|profile| profile.value.binding.as_ref());
    bindings.filter(|binding| matches!(binding.phase, BindingPhase::Releasing { .. })).count()
}

/// Also as leaders propose it: a former owner may take back a quarantined identity.
fn proposed() -> impl Strategy<Value = String> {
    (random::line(), any::<bool>()).prop_map(|(line, back)| if back { line + BACK } else { line })
}

fn at_work() -> Cluster {
    let mut cluster = Cluster::new(CLUSTER);
    cluster.run(random::AT_WORK);
    cluster
}

fn run_beside_the_model(lines: &[impl AsRef<str>]) -> Cluster {
    let mut cluster = at_work();
    let mut model = Model { before: look(&cluster.state), ..Model::default() };
    for line in lines.iter().map(AsRef::as_ref) {
        if cluster.tell(line).is_ok_and(|applied| !applied.replayed) {
            model.rename(line);
        }
        model.observe(&cluster.state, line);
    }
    cluster
}

/// Chance seldom gets there.
#[test]
fn the_model_knows_that_the_vhbas_of_a_profile_may_share_a_wwnn() {
    let cluster = run_beside_the_model(&[
        "profile p1",
        "release p2",
        "complete p2 .",
        "rename-vhba p2/hba0 hba1",
        "vhba p2/hba0 fast,50:00:00:00:00:00:00:03+50:00:00:00:00:00:00:02",
    ]);
    assert!(holders(&look(&cluster.state)).values().any(|holders| holders.len() == 2));
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn nothing_that_must_not_happen_happens(lines in proptest::collection::vec(proposed(), 1..80)) {
        run_beside_the_model(&lines);
    }

    /// The same commands give the same state, also where a director was restarted from a snapshot in between.
    #[test]
    fn directors_agree(lines in proptest::collection::vec(proposed(), 1..60), restart in 0usize..60) {
        let (mut one, mut other) = (at_work(), at_work());
        for (position, line) in lines.iter().enumerate() {
            if position == restart {
                let snapshot = packed::encode(&other.state).unwrap();
                other.state = packed::decode(&snapshot).unwrap();
                prop_assert_eq!(&one.state, &other.state);
            }
            prop_assert_eq!(one.tell(line), other.tell(line));
        }
        prop_assert_eq!(one.state.hash(), other.state.hash());
    }

    /// A command that was answered acts once, whenever it comes again.
    #[test]
    fn retries_act_once(lines in proptest::collection::vec(random::line(), 1..40), line in random::line(), later in 0usize..40) {
        let mut cluster = at_work();
        lines[..later.min(lines.len())].iter().for_each(|line| drop(cluster.tell(line)));
        let mut command = cluster.command(&line);
        command.request_id = Some(twinrail_raft_store::state::RequestId("once".to_owned()));
        let revision = twinrail_proto::domain::Revision(1_000);
        if let Ok(applied) = cluster.state.apply(revision, &command) {
            cluster.skip_revisions(1_001);
            lines[later.min(lines.len())..].iter().for_each(|line| drop(cluster.tell(line)));
            let hash = cluster.state.hash();
            let again = cluster.state.apply(twinrail_proto::domain::Revision(9_000), &command).unwrap();
            prop_assert_eq!((again.revision, again.replayed), (applied.revision, true));
            let touched = |applied: &twinrail_raft_store::state::Applied| -> Vec<_> {
                applied.events.iter().map(|event| (event.key.clone(), event.change)).collect()
            };
            prop_assert_eq!(touched(&again), touched(&applied));
            prop_assert_eq!(cluster.state.hash(), hash);
        }
    }
}

/// The random lines are worth something only if they get far: they must be accepted often, and reach moves and homes.
#[test]
fn random_lines_get_far() {
    use proptest::strategy::ValueTree;
    use proptest::test_runner::TestRunner;
    let mut runner = TestRunner::deterministic();
    let (mut accepted, mut homes, mut moves, mut reasons) = (0, 0, 0, BTreeMap::<&str, usize>::new());
    for _ in 0..40 {
        let lines = proptest::collection::vec(random::line(), 80).new_tree(&mut runner).unwrap().current();
        let mut cluster = at_work();
        for line in lines {
            match cluster.tell(&line) {
                Ok(applied) => accepted += usize::from(!applied.events.is_empty()),
                Err(rejection) => *reasons.entry(rejection.reason()).or_default() += 1,
            }
            moves += releasing(&cluster.state);
        }
        homes += look(&cluster.state).values().filter(|seen| seen.home.director.is_some()).count();
    }
    println!(
        "{accepted} of 3200 accepted, {homes} homes, {moves} moves under way, {} kinds of refusals",
        reasons.len()
    );
    assert!(accepted > 600 && homes > 40 && moves > 800 && reasons.len() > 30, "{reasons:?}");
}
