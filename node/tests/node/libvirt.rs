//! The libvirt service script and hook, against a fake `virsh`.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use tempfile::TempDir;

const SERVICE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/samples/twinrail-libvirt");
const HOOK: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/samples/twinrail-libvirt-hook");
const VIRSH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/node/virsh.sh");
const BOOTED: &str = "running (booted)";
const DESTROYED: &str = "shut off (destroyed)";
const SAVED: &str = "shut off (saved)";

/// The domain vm1. See `virsh.sh` for its files.
struct Domain(TempDir);

impl Domain {
    fn new(state: &str, flags: &[&str]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        symlink(VIRSH, directory.path().join("virsh")).unwrap();
        symlink("/bin/true", directory.path().join("sleep")).unwrap();
        fs::write(directory.path().join("state"), state).unwrap();
        flags.iter().for_each(|flag| fs::write(directory.path().join(flag), "").unwrap());
        Self(directory)
    }

    /// Returns whether the script succeeded.
    fn run(&self, verb: &str) -> bool {
        let mut script = Command::new(SERVICE);
        if verb == "kill" {
            script.arg("stop").env("TWINRAIL_KILL", "1");
        } else {
            script.arg(verb);
        }
        script.current_dir(self.0.path()).env("TWINRAIL_PROFILE", "vm1");
        script.env("PATH", format!("{}:/usr/bin:/bin", self.0.path().display()));
        script.output().unwrap().status.success()
    }

    fn state(&self) -> String {
        fs::read_to_string(self.0.path().join("state")).unwrap().trim().to_owned()
    }

    fn has(&self, flag: &str) -> bool {
        self.0.path().join(flag).exists()
    }
}

#[test]
fn start_boots_the_guest_instead_of_resuming_saved_memory() {
    for domain in [Domain::new(SAVED, &["image", "autostart"]), Domain::new("running (restored)", &["autostart"])] {
        assert!(domain.run("start"));
        assert_eq!(domain.state(), BOOTED);
        assert!(!domain.has("image") && !domain.has("autostart"));
    }
}

#[test]
fn start_accepts_a_migrated_guest_and_resumes_no_suspended_guest() {
    for (state, succeeds) in [("running (migrated)", true), ("paused (user)", false), ("pmsuspended (unknown)", false)]
    {
        let domain = Domain::new(state, &["transient"]);
        assert_eq!(domain.run("start"), succeeds, "{state}");
        assert_eq!(domain.state(), state);
    }
}

#[test]
fn stop_and_kill_leave_no_guest_and_no_saved_memory() {
    for (verb, before, after) in [
        ("stop", BOOTED, "shut off (shutdown)"),
        ("stop", "paused (user)", DESTROYED),
        ("stop", "paused (migrating)", "paused (migrating)"),
        ("kill", BOOTED, DESTROYED),
        ("kill", "paused (migrating)", DESTROYED),
    ] {
        let domain = Domain::new(before, &[]);
        assert!(domain.run(verb), "{verb} {before}");
        assert_eq!(domain.state(), after, "{verb} {before}");
    }
    for verb in ["stop", "kill"] {
        let domain = Domain::new(SAVED, &["image"]);
        assert!(domain.run(verb) && !domain.has("image"), "{verb}");
        assert!(Domain::new("", &["undefined"]).run(verb), "{verb}");
    }
}

#[test]
fn failures_are_not_reported_as_success() {
    for verb in ["start", "stop", "kill"] {
        assert!(!Domain::new(BOOTED, &["unreachable"]).run(verb), "{verb}");
    }
    assert!(!Domain::new(BOOTED, &["unkillable"]).run("kill"));
    assert!(!Domain::new(BOOTED, &[]).run("reload"));
}

#[test]
fn a_stop_succeeds_without_libvirt_while_the_host_shuts_down() {
    let domain = Domain::new(DESTROYED, &["unreachable"]);
    // The script calls `systemctl is-system-running`, which then runs this file.
    symlink("/bin/sh", domain.0.path().join("systemctl")).unwrap();
    fs::write(domain.0.path().join("is-system-running"), "echo stopping; exit 1").unwrap();
    assert!(domain.run("stop") && domain.run("kill") && !domain.run("start"));
}

#[test]
fn the_hook_refuses_to_restore_only_guests_with_twinrail_disks() {
    let twinrail = "<host transport='unix' socket='/run/twinrail/vm1/hba0/lun1.sock'/>";
    let other = "<source file='/var/lib/libvirt/images/vm1.qcow2'/>";
    for (operation, xml, succeeds) in [
        ("restore", twinrail, false),
        ("restore", other, true),
        ("prepare", twinrail, true),
        ("migrate", twinrail, true),
    ] {
        let script = r#"echo "$2" | "$0" vm1 "$1" begin -"#;
        let output = Command::new("sh").args(["-c", script, HOOK, operation, xml]).output().unwrap();
        assert_eq!(output.status.success(), succeeds, "{operation} {xml}");
        assert!(output.stdout.is_empty(), "libvirt would take the output for the domain's XML");
    }
}
