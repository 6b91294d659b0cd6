//! Repeated opening and closing of paths, which must leak nothing.

use std::process::Command;
use std::time::Instant;

use super::machine::{Machine, address, devices, message, until};

const CYCLES: usize = 20;
const PEERS: u8 = 50;

/// What the kernel counts of this machine's RDMA objects, and the descriptors of this process.
#[derive(Debug, PartialEq, Eq)]
struct Held {
    resources: String,
    descriptors: usize,
}

fn held() -> Held {
    let output = Command::new("rdma").args(["resource", "show"]).output().expect("the program rdma");
    assert!(output.status.success(), "{output:?}");
    let descriptors = std::fs::read_dir("/proc/self/fd").unwrap().count();
    Held { resources: String::from_utf8_lossy(&output.stdout).into_owned(), descriptors }
}

/// So many servers come, get a message each, and go.
fn visit(director: &mut Machine, device: &str, peers: u8) {
    let mut servers: Vec<Machine> = (0..peers).map(|it| Machine::with_slots(10 + it, device, 64, 8)).collect();
    let addresses: Vec<_> = servers.iter().map(|it| it.address).collect();
    let mut heard = vec![false; servers.len()];
    until("a path to each server", || {
        director.greet(&addresses);
        for (server, heard) in servers.iter_mut().zip(&mut heard) {
            server.greet(&[director.address]);
            if !*heard {
                director.send(0, server.address, &message(1, 200), 0);
            }
            *heard |= !server.receive().is_empty();
        }
        director.receive();
        heard.iter().all(|it| *it)
    });
}

/// The director learns from the peers' kernel that they are gone when it says hello, and lets go.
fn forget(director: &mut Machine, peers: u8, until_held: &Held) {
    let addresses: Vec<_> = (0..peers).map(|it| address(10 + it)).collect();
    until(&format!("{until_held:?}"), || {
        let start = Instant::now();
        while start.elapsed().as_millis() < 50 {
            director.greet(&addresses);
            director.receive();
            director.flush(1);
        }
        held() == *until_held
    });
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn twenty_cycles_of_fifty_peers_leak_nothing() {
    let [first, second] = devices();
    let before = held();
    let mut director = Machine::new(1, &first, 1024);
    // Its memory is registered with the first message, for good.
    visit(&mut director, &second, 1);
    let start = Instant::now();
    while start.elapsed().as_secs() < 3 {
        director.greet(&[address(10)]);
        director.receive();
        director.flush(1);
    }
    let idle = held();
    for cycle in 0..CYCLES {
        let start = Instant::now();
        visit(&mut director, &second, PEERS);
        forget(&mut director, PEERS, &idle);
        println!("cycle {cycle}: {:?}", start.elapsed());
    }
    drop(director);
    assert_eq!(held(), before);
}
