//! The script that runs a group of OCF agents, against a fake agent.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

const WRAPPER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/samples/twinrail-ocf");
const AGENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/node/ocf-agent.sh");

struct Run {
    status: i32,
    /// What the agents have printed: see `ocf-agent.sh`.
    calls: String,
    errors: String,
}

/// The action `kill` is a `stop` with `TWINRAIL_KILL`.
fn run(group: &str, action: &str) -> Run {
    let root = tempfile::tempdir().unwrap();
    for provider in ["heartbeat", "local"] {
        let directory = root.path().join("resource.d").join(provider);
        fs::create_dir_all(&directory).unwrap();
        symlink(AGENT, directory.join("Fake")).unwrap();
    }
    fs::write(root.path().join("group"), group).unwrap();
    let mut command = Command::new(WRAPPER);
    command.arg("group").current_dir(root.path()).env("OCF_ROOT", root.path()).env("TWINRAIL_PROFILE", "shop");
    command.env("TWINRAIL_TIMEOUT_S", "300");
    match action {
        "kill" => command.arg("stop").env("TWINRAIL_KILL", "1"),
        _ => command.arg(action),
    };
    let output = command.output().unwrap();
    Run {
        status: output.status.code().unwrap(),
        calls: String::from_utf8(output.stdout).unwrap().trim_end().to_owned(),
        errors: String::from_utf8(output.stderr).unwrap(),
    }
}

#[test]
fn the_statuses_of_the_agents_decide_the_order_and_the_result() {
    for (action, [a, b, c], calls, status) in [
        ("start", [0, 0, 0], "a b c", 0),
        ("start", [0, 1, 0], "a b", 1),
        ("start", [0, 6, 0], "a b", 126),
        ("stop", [0, 0, 0], "c b a", 0),
        ("stop", [0, 5, 7], "c b a", 0),
        ("stop", [0, 1, 0], "c b", 1),
        ("stop", [0, 6, 0], "c b", 1),
        ("kill", [0, 0, 0], "c b a", 0),
        ("kill", [0, 1, 0], "c b a", 1),
        ("monitor", [0, 190, 0], "a b c", 0),
        ("monitor", [0, 1, 0], "a b", 1),
        ("monitor", [0, 7, 0], "a b", 1),
        ("monitor", [0, 8, 0], "a b", 1),
        ("monitor", [2, 3, 4], "a b c", 126),
        ("monitor", [5, 6, 0], "a b c", 126),
        ("monitor", [127, 0, 0], "a b c", 126),
        ("monitor", [5, 7, 6], "a b", 1),
    ] {
        let group = format!("primitive a Fake status={a}\nprimitive b Fake status={b}\nprimitive c Fake status={c}\n");
        let run = run(&group, action);
        assert_eq!((run.calls.as_str(), run.status), (calls, status), "{action} of\n{group}{}", run.errors);
    }
}

#[test]
fn an_agent_gets_the_action_and_only_its_own_parameters() {
    let group = "primitive a ocf:local:Fake params verbose=1 \\\n  text=\"$TWINRAIL_PROFILE  *='x'\"\n\
                 primitive b Fake verbose=1 # a comment\n";
    assert_eq!(run(group, "start").calls, "a(start local 0 shop  *='x') b(start heartbeat 0 )");
    assert_eq!(run(group, "kill").calls, "b(stop heartbeat 0 ) a(stop local 0 shop  *='x')");
    assert!(run(group, "monitor").calls.ends_with("b(monitor heartbeat 10000 )"));
}

#[test]
fn each_agent_gets_the_rest_of_the_applications_timeout() {
    let calls = run("primitive a Fake sleep=0\nprimitive b Fake sleep=1\n", "stop").calls;
    let seconds: Vec<u32> = calls.split(' ').map(|call| call[2..].parse().unwrap()).collect();
    assert!(matches!(seconds[..], [first @ 200..=300, second] if second < first), "{calls}");
}

#[test]
fn a_missing_agent_cannot_start_or_check_but_does_not_block_a_stop() {
    for (action, status) in [("start", 126), ("monitor", 126), ("stop", 0)] {
        let run = run("primitive a Fake\nprimitive b Absent\n", action);
        assert_eq!((run.calls.as_str(), run.status), ("a", status), "{action}");
        assert_eq!(run.errors.contains("heartbeat/Absent returned 5 (not installed)"), status != 0, "{}", run.errors);
    }
}

#[test]
fn an_invalid_group_runs_no_agent() {
    for (line, words) in [
        ("primitive b", "needs a name and an agent"),
        ("primitive b systemd:nginx", "not an OCF agent"),
        ("primitive b Fake op monitor interval=10s", "'op' is not a parameter"),
        ("primitive b Fake target-role=Started", "is not a parameter"),
        ("primitive b Fake text=$UNSET", "UNSET"),
        ("primitive b Fake text='", "not a valid group"),
        ("primitive a Fake", "two resources have the name a"),
        ("primitive b Fake\r", "Windows line endings"),
        ("primitiv b Fake", "not a valid group"),
    ] {
        let run = run(&format!("primitive a Fake\n{line}\nprimitive c Fake\n"), "start");
        assert_eq!((run.calls.as_str(), run.status), ("", 126), "{line}");
        assert!(run.errors.contains(words), "{line}: {}", run.errors);
    }
    assert_eq!(run("# empty\n", "monitor").status, 126);
    assert_eq!(run("primitive a Fake\n", "promote").status, 126);
}
