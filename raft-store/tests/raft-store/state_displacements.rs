//! What a refill brings back, and how long an evacuation lasts.

use twinrail_proto::domain::Name;

use super::state_support::{CLUSTER, Cluster};

const SITE: &str = "
    server s4 shared
    profile a vnic:eth0=prod,macs service=web spare
    bind a s1 *=d1
";

/// `s2` is a move by an operator, `!s2` a takeover, and any other step a line for the cluster.
fn after(steps: &[&str]) -> Cluster {
    let mut cluster = Cluster::new(&format!("{CLUSTER}{SITE}"));
    for step in steps {
        cluster.run(&match step.strip_prefix('!') {
            Some(spare) => format!("move a replace {spare}\ncomplete a . *=d1\nmove a finish"),
            None if !step.contains(' ') => format!("release a {step}\ncomplete a . *=d1"),
            None => (*step).to_owned(),
        });
    }
    cluster
}

#[test]
fn a_profile_belongs_to_the_servers_that_it_did_not_leave_by_choice() {
    let cases: [(&[&str], &str); 9] = [
        (&["s2"], ""),
        (&["!s2"], "s1"),
        (&["evacuate s1", "s2"], "s1"),
        (&["!s2", "!s4"], "s1 s2"),
        (&["!s2", "!s4", "s2"], "s1"),
        (&["!s2", "!s4", "s1"], ""),
        (&["!s2", "s4"], ""),
        (&["!s2", "rename servers/s1 first"], "first"),
        (&["!s2", "release a", "complete a .", "bind a s2 *=d1"], ""),
    ];
    for (steps, expected) in cases {
        let cluster = after(steps);
        let binding = cluster.state.profiles().values().find_map(|profile| profile.value.binding.as_ref()).unwrap();
        assert_eq!(binding.origins().map(Name::as_str).collect::<Vec<_>>().join(" "), expected, "{steps:?}");
    }
}

#[test]
fn only_an_operator_ends_an_evacuation() {
    let cases: [(&[&str], bool); 5] = [
        (&["evacuate s4"], true),
        (&["evacuate s4", "update-server s4 shared max=9"], true),
        (&["evacuate s4", "!s4"], true),
        (&["evacuate s4", "s4"], false),
        (&["evacuate s4", "refill s4"], false),
    ];
    for (steps, expected) in cases {
        assert_eq!(after(steps).state.servers()[&Name::new("s4").unwrap()].value.evacuated, expected, "{steps:?}");
    }
}

#[test]
fn the_roles_of_a_machine_do_not_conflict() {
    let mut cluster = after(&["update-director d1 id=1 beside=s1"]);
    for (line, words) in [
        ("update-director d2 id=2 beside=s1", "already runs beside director d1"),
        ("server s5 spare shared", "both a dedicated and a shared spare"),
    ] {
        let rejection = cluster.tell(line).expect_err(line).to_string();
        assert!(rejection.contains(words), "{line}: {rejection}");
    }
}
