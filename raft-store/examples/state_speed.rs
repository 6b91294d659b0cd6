//! Benchmark of the replicated state alone: no log, no disk, no network.
//!
//! `cargo run --release -p twinrail-raft-store --example state_speed`

#[path = "../tests/raft-store/state_support/mod.rs"]
#[expect(dead_code, reason = "only its language for commands is used")]
mod state_support;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use twinrail_proto::domain::{HomeMove, MacAddress, Name, Revision};
use twinrail_raft_store::packed;
use twinrail_raft_store::state::{Applied, Command, Operation, State};

use state_support::Cluster;

const PROFILES: usize = 1_000;
const VNICS_PER_PROFILE: usize = 4;

fn name(text: impl Into<String>) -> Name {
    Name::new(text).expect("a name")
}

/// Parses a line of the tests' language. The line must not depend on the state.
fn operation(line: &str) -> Operation {
    Cluster::default().command(line).operation
}

/// A state, and the revision of its next command.
#[derive(Default)]
struct Bench {
    state: State,
    revision: u64,
}

impl Bench {
    fn apply(&mut self, operation: Operation) -> Applied {
        self.revision += 1;
        let command = Command {
            request_id: None,
            at: self.revision,
            actor: "bench".to_owned(),
            intent: 0,
            rules: 0,
            operation,
            premise: None,
        };
        self.state.apply(Revision(self.revision), &command).expect("accepted")
    }

    fn timed(&mut self, what: &str, operations: Vec<Operation>) {
        let (count, start) = (operations.len(), Instant::now());
        let effects: usize = operations.into_iter().map(|operation| self.apply(operation).effects.len()).sum();
        report(what, count, start.elapsed());
        assert!(effects > 0, "{what} changed nothing");
    }
}

fn report(what: &str, count: usize, took: Duration) {
    let rate = count as f64 / took.as_secs_f64();
    println!("{what:<52} {count:>6} in {took:>10.1?}  {rate:>10.0}/s");
}

fn main() {
    let mut bench = Bench::default();
    found(&mut bench);
    let profiles = (0..PROFILES).map(|number| operation(&format!("profile p{number} template=web")));
    bench.timed("profiles of 4 vNICs from a template", profiles.collect());
    let vnic = |number: usize| operation(&format!("vnic p{}/own{} prod,macs", number / 16, number % 16));
    bench.timed("single vNICs, 16 to a profile", (0..PROFILES * VNICS_PER_PROFILE).map(vnic).collect());
    bench.timed("bindings", bindings(&bench.state));
    failover(&mut bench);
    bench.timed("an updating template that reaches 1,000 profiles", vec![template("update-template", 9000)]);
    reads(&bench.state);
}

fn found(bench: &mut Bench) {
    for id in 1..=3 {
        bench.apply(operation(&format!("director d{id} id={id} api=d{id}:7400")));
    }
    bench.apply(operation("lan prod d1=lan0 d2=lan0 d3=lan0"));
    bench.apply(operation("pool macs mac=02:00:00:00:00:00-02:00:00:01:ff:ff quarantine=3600"));
    bench.apply(template("template", 1500));
    for number in 0..PROFILES {
        bench.apply(operation(&format!("server s{number} max=64")));
    }
}

fn template(verb: &str, mtu: u16) -> Operation {
    let vnics: String = (0..VNICS_PER_PROFILE).map(|number| format!(" vnic:eth{number}=prod,macs,mtu={mtu}")).collect();
    operation(&format!("{verb} web updating{vnics}"))
}

/// Each adapter with a home; a third of them on each director.
fn bindings(state: &State) -> Vec<Operation> {
    let directors = [name("d1"), name("d2"), name("d3")];
    let bind = |number: usize| {
        let profile = name(format!("p{number}"));
        let adapters = state.profiles()[&profile].value.adapters();
        let homes = adapters.map(|adapter| {
            let home = adapter.id.0 as usize % 3;
            HomeMove {
                adapter: adapter.id,
                expected: adapter.home.epoch,
                to: Some(directors[home].clone()),
                successors: vec![directors[(home + 1) % 3].clone(), directors[(home + 2) % 3].clone()],
                fallbacks: Vec::new(),
            }
        });
        let homes = homes.collect();
        Operation::BindProfile { server: name(format!("s{number}")), homes, if_match: None, profile }
    };
    (0..PROFILES).map(bind).collect()
}

/// One director is lost: each of its adapters moves to the first successor, in one command.
fn failover(bench: &mut Bench) {
    let lost = name("d1");
    let profiles = bench.state.profiles().values().map(|versioned| &versioned.value);
    let at_home = profiles.flat_map(|profile| profile.adapters()).filter(|it| it.home.director.as_ref() == Some(&lost));
    let moves: Vec<HomeMove> = at_home
        .map(|adapter| HomeMove {
            adapter: adapter.id,
            expected: adapter.home.epoch,
            to: adapter.home.successors.first().cloned(),
            successors: adapter.home.successors[1..].to_vec(),
            fallbacks: Vec::new(),
        })
        .collect();
    let count = moves.len();
    let start = Instant::now();
    bench.apply(Operation::ChangeHomes { cause_note: "d1 lost".to_owned(), moves, receipt: None });
    report("adapters of a lost director, in one command", count, start.elapsed());
}

fn reads(state: &State) {
    let servers: Vec<Name> = state.servers().keys().cloned().collect();
    let start = Instant::now();
    let found: usize = servers.iter().map(|server| state.profiles_on(server).count()).sum();
    report("profiles looked up by server", found, start.elapsed());

    let start = Instant::now();
    state.validate().expect("the invariants hold");
    report("all invariants", 1, start.elapsed());

    let start = Instant::now();
    let hash = state.hash();
    report("hash", 1, start.elapsed());

    let start = Instant::now();
    let snapshot = packed::encode(state).expect("encodes");
    report(&format!("snapshot of {} KiB encoded", snapshot.len() / 1024), 1, start.elapsed());

    let start = Instant::now();
    let read: State = packed::decode(&snapshot).expect("decodes");
    report("snapshot decoded", 1, start.elapsed());
    assert_eq!(read.hash(), hash);

    let vnics = state.profiles().values().flat_map(|profile| profile.value.vnics.values());
    let macs: BTreeSet<MacAddress> = vnics.map(|vnic| vnic.mac).collect();
    assert_eq!(macs.len(), 2 * PROFILES * VNICS_PER_PROFILE, "every MAC is unique");
}
