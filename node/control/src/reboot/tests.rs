//! Profile `a` is on s1 and `b` on s2. All four servers are shared spares at first.

use twinrail_proto::domain::Server;
use twinrail_raft_store::state::Operation;

use super::*;
use crate::tests::{apply, name};
use crate::what_if::tests::{agents, cluster, deploy};

/// The machines in their order, each with its profiles' fates.
fn story(state: &State, agents: &Agents, servers: &str) -> String {
    let mut remaining: Vec<_> =
        servers.split(' ').map(|it| RollMachine::Server { server: name(it), director: None }).collect();
    sort(state, &mut remaining, None);
    let evacuations = forecast(state, agents, &remaining, Reboot::default());
    let describe = |(profile, fate): (&Name, &Fate)| match fate {
        Fate::Moves { to, returns } => format!(" {profile}>{to}{}", if *returns { "<" } else { "" }),
        Fate::Stays => format!(" {profile} stays"),
        Fate::Stuck(_) => format!(" {profile} stuck"),
    };
    let visits = remaining.iter().zip(&evacuations);
    let lines =
        visits.map(|(machine, fates)| format!("{}{}", machine.key().1, fates.iter().map(describe).collect::<String>()));
    lines.collect::<Vec<_>>().join(", ")
}

fn set_role(state: &mut State, server: &str, spare: bool) {
    let server = Server { spare, shared_spare: false, ..state.servers()[&name(server)].value.clone() };
    apply(state, Operation::UpdateServer { server, if_match: None });
}

#[test]
fn with_an_empty_shared_spare_each_profile_moves_once() {
    let state = cluster("");
    assert_eq!(story(&state, &agents(&state), "s1 s2 s3 s4"), "s3, s4, s1 a>s3, s2 b>s1");
    assert_eq!(story(&state, &agents(&state), "s1 s2"), "s1 a>s3, s2 b>s1");
}

#[test]
fn without_one_only_the_profiles_of_the_emptiest_server_move_twice() {
    let mut state = cluster("");
    deploy(&mut state, "c", 3, "");
    let mut agents = agents(&state);
    agents.remove(&name("s4"));
    let story = story(&state, &agents, "s1 s2 s3");
    assert_eq!(["a>", "b>", "c>"].map(|moves| story.matches(moves).count()), [2, 1, 1], "{story}");
}

#[test]
fn a_dedicated_spare_is_emptied_again_and_without_a_spare_nothing_moves() {
    let mut state = cluster("");
    ["s1", "s2", "s3", "s4"].into_iter().for_each(|server| set_role(&mut state, server, false));
    assert_eq!(story(&state, &agents(&state), "s1"), "s1 a stuck");
    set_role(&mut state, "s4", true);
    assert_eq!(story(&state, &agents(&state), "s1 s2 s4"), "s4, s1 a>s4<, s2 b>s4<");
}

#[test]
fn a_reboot_that_continues_counts_on_the_spare_that_its_first_machine_will_free() {
    let mut state = cluster("");
    ["s1", "s3", "s4"].into_iter().for_each(|server| set_role(&mut state, server, false));
    set_role(&mut state, "s2", true);
    let remaining = ["s3", "s1"].map(|server| RollMachine::Server { server: name(server), director: None });
    let fate_of_a = |so_far| forecast(&state, &agents(&state), &remaining, so_far)[1][&name("a")].clone();
    assert!(matches!(fate_of_a(Reboot::default()), Fate::Stuck(_)));
    let so_far = Reboot { returning: [name("b")].into(), ..Reboot::default() };
    assert_eq!(fate_of_a(so_far), Fate::Moves { to: name("s2"), returns: true });
}
