//! The steps of a CA rotation, and whom each step waits for.

use twinrail_proto::domain::{CaMember, CaStep, DirectorId, KeyId};
use twinrail_raft_store::state::{CaChange, Command, Operation};

use super::state_support::Cluster;

const DIRECTORS: [CaMember; 2] = [CaMember::Director(DirectorId(1)), CaMember::Director(DirectorId(2))];

fn server(key: u128) -> CaMember {
    CaMember::Key(KeyId(key.to_be_bytes()))
}

struct Rotation(Cluster);

impl Rotation {
    fn begin(force: bool) -> Self {
        let machines = "director d1 id=1\ndirector d2 id=2\nattach s1 m1 10.1.1.1 10.2.1.1 key=1\nattach s2 m2 10.1.1.2 10.2.1.2 key=2";
        let mut rotation = Self(Cluster::new(&format!("found demo\n{machines}")));
        assert!(rotation.accepts(CaChange::Begin { fingerprint: "new".into(), force }));
        rotation
    }

    fn accepts(&mut self, change: CaChange) -> bool {
        let command = Command { operation: Operation::ChangeCa(change), ..self.0.command("recall") };
        self.0.apply(&command).is_ok()
    }

    /// Reports these members, and returns whether the step could then end.
    fn completes(&mut self, step: CaStep, members: &[CaMember]) -> bool {
        let completed = members.iter().map(|member| (*member, step)).collect();
        assert!(self.accepts(CaChange::Report { fingerprint: "new".into(), completed }));
        self.accepts(CaChange::Advance { fingerprint: "new".into(), step })
    }

    fn awaited(&self) -> Vec<String> {
        self.0.state.awaited_by_ca_rotation().iter().map(|(key, _)| key.to_string()).collect()
    }
}

#[test]
fn each_step_waits_for_all_of_its_members() {
    let mut rotation = Rotation::begin(false);
    assert_eq!(rotation.awaited(), ["directors/d1", "directors/d2"]);
    assert!(!rotation.completes(CaStep::Trust, &DIRECTORS[..1]));
    assert!(rotation.completes(CaStep::Trust, &DIRECTORS[1..]));
    for step in [CaStep::Reissue, CaStep::Switch, CaStep::Retire] {
        assert!(!rotation.completes(step, &[DIRECTORS[0], DIRECTORS[1], server(1)]));
        assert_eq!(rotation.awaited(), ["servers/s2"]);
        assert!(rotation.completes(step, &[server(2)]));
        assert!(!rotation.completes(step, &[]), "a repeated command must not end the next step");
    }
    assert!(rotation.0.state.ca_rotation().is_none() && rotation.0.state.locked_out_by_ca_rotation().is_empty());
}

#[test]
fn a_forced_rotation_waits_only_for_directors_and_lists_who_is_locked_out() {
    let mut rotation = Rotation::begin(true);
    for step in CaStep::ALL {
        assert!(!rotation.completes(step, &[DIRECTORS[0], server(1)]));
        assert!(rotation.completes(step, &[DIRECTORS[1]]));
    }
    let locked_out = rotation.0.state.locked_out_by_ca_rotation();
    assert_eq!(locked_out.iter().map(ToString::to_string).collect::<Vec<_>>(), ["servers/s2"]);
    rotation.0.run("forget-machine s2");
    assert!(rotation.0.state.locked_out_by_ca_rotation().is_empty());
}

#[test]
fn a_rotation_can_be_resumed_but_only_cancelled_in_its_first_step() {
    let mut rotation = Rotation::begin(false);
    assert!(!rotation.accepts(CaChange::Begin { fingerprint: "other".into(), force: false }));
    assert!(rotation.accepts(CaChange::Cancel) && rotation.0.state.ca_rotation().is_none());

    let mut rotation = Rotation::begin(false);
    assert!(rotation.completes(CaStep::Trust, &DIRECTORS));
    assert!(!rotation.accepts(CaChange::Cancel));
    assert!(rotation.accepts(CaChange::Begin { fingerprint: "new".into(), force: true }));
    assert!(rotation.completes(CaStep::Reissue, &DIRECTORS));
}

#[test]
fn a_director_that_is_removed_during_a_rotation_is_listed_until_the_next() {
    let mut rotation = Rotation::begin(true);
    rotation.0.run("delete-director d2");
    for step in CaStep::ALL {
        assert!(rotation.completes(step, &DIRECTORS[..1]));
    }
    let removed = |rotation: &Rotation| rotation.0.state.last_ca_rotation().unwrap().removed_directors.len();
    assert_eq!(removed(&rotation), 1);
    assert!(rotation.accepts(CaChange::Begin { fingerprint: "next".into(), force: false }));
    assert_eq!(removed(&rotation), 0);
}
