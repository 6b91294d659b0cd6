//! Tests of the checks that `join` makes before it sends the token. Each command runs in a network namespace without
//! interfaces, so one that passes all checks fails with [`SENT`].

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;
use twinrail_proto::domain::{Name, RailAddresses};
use twinrail_security::{Authority, Credentials, Kind, LIFETIME, Principal, PrivateKey, Token, now};

const SENT: &str = "cannot reach any director listed in the token";
const JOIN_DIRECTOR: &str = "$TWINRAIL director join --token-file d1.token --config d1.toml";
const JOIN_SERVER: &str = "$TWINRAIL server join --token-file s1.token --config s1.toml";

fn principal(kind: Kind, name: &str) -> Principal {
    Principal { cluster: "dc1".to_owned(), kind, name: Name::new(name).unwrap() }
}

/// A directory with the sample configurations of d1 and s1, and a token of this CA for each.
fn machine(authority: &Authority) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let rails = RailAddresses { a: [127, 0, 0, 1].into(), b: [127, 0, 0, 2].into() };
    for (kind, name, data) in
        [(Kind::Director, "d1", "/var/lib/twinrail"), (Kind::Server, "s1", "/var/lib/twinrail-server")]
    {
        let token = Token {
            principal: principal(kind, name),
            id: 1,
            ends: now() + 60,
            authority: authority.fingerprint(),
            verbs: [false; 2],
            rdma_disks: [false; 2],
            protects_frames: false,
            aes_gcm: false,
            directors: vec![(Name::new("d2").unwrap(), rails)],
        };
        let (path, sample) = (directory.path().join(name), fs::read_to_string(format!("samples/{}.toml", kind.word())));
        fs::create_dir_all(path.join("security")).unwrap();
        fs::write(path.with_extension("token"), token.sign(authority, b"")).unwrap();
        fs::write(path.with_extension("toml"), sample.unwrap().replacen(data, path.to_str().unwrap(), 1)).unwrap();
    }
    directory
}

#[track_caller]
fn assert_fails(directory: &Path, script: &str, expected: &str) {
    let mut command = Command::new("unshare");
    command.args(["--net", "--mount", "sh", "-ec", script]).env("TWINRAIL", env!("CARGO_BIN_EXE_twinrail"));
    let output = command.current_dir(directory).output().expect("unshare starts");
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.code() == Some(1) && printed.contains(expected), "{script}: {printed}");
}

#[test]
fn the_token_is_not_sent_if_a_file_cannot_be_written() {
    let machine = machine(&Authority::generate("dc1").unwrap());
    // This configuration needs a `[security]` section appended.
    let open = format!("sed -i '/^.security/d' s1.toml; mount --bind -o ro s1.toml s1.toml; {JOIN_SERVER}");
    for script in [
        format!("mount --bind -o ro d1/security d1/security; {JOIN_DIRECTOR}"),
        format!("mount --bind -o ro s1/security s1/security; {JOIN_SERVER}"),
        format!("mount -t tmpfs -o size=4k full d1/security; echo > d1/security/filler; {JOIN_DIRECTOR}"),
        open,
    ] {
        assert_fails(machine.path(), &script, "cannot write");
    }
    [JOIN_DIRECTOR, JOIN_SERVER].into_iter().for_each(|script| assert_fails(machine.path(), script, SENT));
    assert_eq!(machine.path().join("s1/security").read_dir().unwrap().count(), 0, "the check leaves no file");
}

#[test]
fn a_token_with_line_breaks_is_read_at_the_prompt() {
    let machine = machine(&Authority::generate("dc1").unwrap());
    let at_terminal = "script -qec \"$TWINRAIL director join --config d1.toml\" /dev/null";
    for (input, expected) in [
        ("fold -w 40 d1.token; echo", SENT),
        ("fold -w 40 d1.token | sed 's/$/\\r/'; echo", SENT),
        ("head -c 60 d1.token; echo; echo; echo", "the token is incomplete"),
    ] {
        assert_fails(machine.path(), &format!("({input}) | {at_terminal}"), expected);
    }
}

#[test]
fn a_server_that_belongs_to_a_cluster_refuses_another_ca() {
    let (ours, other) = (Authority::generate("dc1").unwrap(), Authority::generate("dc1").unwrap());
    for (issuer, is_member, expected) in [(&other, true, "another CA"), (&other, false, SENT), (&ours, true, SENT)] {
        let (machine, key) = (machine(issuer), PrivateKey::generate().unwrap());
        let certificate = ours.issue(&principal(Kind::Server, "s1"), &key.public(), &[], now(), LIFETIME).unwrap();
        let state_dir = machine.path().join("s1");
        Credentials::create(&state_dir.join("security"), &ours.certificate_pem(), key, &certificate.pem()).unwrap();
        if is_member {
            fs::write(state_dir.join("epochs.json"), r#"{"founded":1,"revision":7,"epochs":{}}"#).unwrap();
        }
        assert_fails(machine.path(), JOIN_SERVER, expected);
    }
}

#[test]
fn a_state_dir_with_a_tilde_is_refused() {
    let machine = machine(&Authority::generate("dc1").unwrap());
    let join = "$TWINRAIL server join --token-file s1.token --config new.toml '--state-dir=~/x'";
    assert_fails(machine.path(), join, "`~` is not expanded");
}
