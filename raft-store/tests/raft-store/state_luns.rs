//! The writers and volumes of LUNs.

use twinrail_proto::domain::{Name, Profile, is_same_volume};

use super::state_support::{CLUSTER, Cluster};

/// `twin` is another name for the target of `fast`.
const SITE: &str = "
    pool more wwn=50:00:00:00:00:00:01:00-50:00:00:00:00:00:01:ff
    san twin d1=fc0
    san other d1=fc1
    profile a vhba:hba0=fast,more vhba:hba1=other,more mount=data:hba0:1
    profile b vhba:hba0=fast,more vhba:twin=twin,more vhba:other=other,more
    bind a s1 *=d1
    bind b s1 *=d1
";

/// Runs the lines, and returns whether the last one is accepted.
fn run(lines: &str) -> (Cluster, bool) {
    let mut cluster = Cluster::new(&format!("{CLUSTER}{SITE}"));
    let (before, last) = lines.rsplit_once("; ").unwrap_or(("", lines));
    cluster.run(&before.replace("; ", "\n"));
    let is_accepted = cluster.tell(last).is_ok();
    (cluster, is_accepted)
}

fn profile_a(cluster: &Cluster) -> &Profile {
    &cluster.state.profiles()[&Name::new("a").unwrap()].value
}

#[test]
fn a_disk_has_one_writer_unless_all_share_it() {
    let share = "update-vhba a/hba0 fast,more,shared=1; update-vhba b/hba0 fast,more,shared=1";
    for (lines, expected) in [
        ("write a/hba0 1 naa.61; write b/hba0 1 naa.61", false),
        ("write a/hba0 1 naa.61; write b/other 7 naa.61", false),
        ("write a/hba0 1 naa.61; write b/hba0 1 naa.62", true),
        ("write a/hba0 1 naa.61; write a/hba1 1 naa.61", true),
        ("write a/hba0 1 naa.31//f; write b/hba0 2 naa.31//f", false),
        ("write a/hba0 1 naa.31//f; write b/twin 1 naa.31//f", false),
        ("write a/hba0 1 naa.31//f; write b/other 1 naa.31//f", true),
        ("write a/hba0 1 naa.31//f; write b/hba0 1 naa.31//g", true),
        ("write a/hba0 1 //f; write b/hba0 1 //f", false),
        ("write a/hba0 1 //f; write b/hba0 2 //f", true),
        ("write a/hba0 1 naa.61; rename profiles/a c; write b/hba0 1 naa.61", false),
        ("write a/hba0 1 naa.61; release a; write b/hba0 1 naa.61", false),
        ("write a/hba0 1 naa.61; release a s2; complete a . *=d1; write b/hba0 1 naa.61", false),
        ("write a/hba0 1 naa.61; release a; complete a .; write b/hba0 1 naa.61", true),
        ("write a/hba0 2 naa.61; update-vhba a/hba0 fast,more,luns=1; write b/hba0 2 naa.61", false),
        ("write a/hba0 1 naa.61; accept-lun a/hba0 1; write b/hba0 1 naa.61", true),
        ("write a/hba0 1 naa.61 key; write b/hba0 1 naa.61", false),
        ("write a/hba0 1 naa.61; write b/hba0 1 naa.61 key", false),
        ("write a/hba0 1 naa.61; write a/hba0 1 naa.61 key; write b/hba0 1 naa.61 key", true),
        ("write a/hba0 1 naa.61; update-vhba b/hba0 fast,more,shared=1; write b/hba0 1 naa.61", false),
        (&format!("{share}; write a/hba0 1 naa.61; write b/hba0 1 naa.61"), true),
        (&format!("{share}; write a/hba0 2 naa.61; write b/hba0 2 naa.61"), false),
        (&format!("{share}; write a/hba0 1 naa.61; update-vhba a/hba0 fast,more"), true),
        (&format!("{share}; write a/hba0 1 naa.61; write b/hba0 1 naa.61; update-vhba a/hba0 fast,more"), false),
    ] {
        assert_eq!(run(lines).1, expected, "{lines}");
    }
}

#[test]
fn a_lun_keeps_its_volume_until_another_is_accepted() {
    let redeploy = "release a; complete a .; bind a s1 *=d1";
    for (lines, expected) in [
        ("write a/hba0 2 naa.61; write a/hba0 2 naa.62", false),
        (&format!("write a/hba0 2 naa.61; {redeploy}; write a/hba0 2 naa.62"), false),
        (&format!("write a/hba0 2 naa.61; {redeploy}; write a/hba0 2 naa.61"), true),
        ("write a/hba0 2 naa.61; accept-lun a/hba0 2; write a/hba0 2 naa.62", true),
        ("write a/hba0 2 naa.61; accept-lun a/hba0 3; write a/hba0 2 naa.62", false),
        ("write a/hba0 1 naa.61; accept-volume a data; write a/hba0 1 naa.62", true),
        ("write a/hba0 2 naa.61; update-vhba a/hba0 other,more; write a/hba0 2 naa.62", false),
        ("write a/hba0 2 naa.61; update-vhba a/hba0 other,more; write a/hba0 2 naa.61", true),
        ("write a/hba0 2 naa.31//f; update-vhba a/hba0 other,more; write a/hba0 2 naa.31//f", false),
        ("write a/hba0 2 naa.31//f; update-vhba a/hba0 twin,more; write a/hba0 2 naa.31//f", true),
        ("write a/hba0 2 naa.31//f; update-san fast d1=new d2=new; write a/hba0 2 naa.31//f", false),
        ("write a/hba0 2 naa.31//f; update-san fast d1=fc0 d2=added; write a/hba0 2 naa.31//f", true),
    ] {
        assert_eq!(run(lines).1, expected, "{lines}");
    }
}

/// A mount with a record formats nothing.
#[test]
fn a_mount_takes_its_volume_to_another_source() {
    for (volume, edits, is_still_found) in [
        ("naa.61", "update-profile a mount=data:hba0:2", true),
        ("naa.61", "update-profile a mount=data:hba1:1", true),
        ("naa.61", "update-vhba a/hba0 other,more", true),
        ("naa.31/u/f", "update-profile a mount=data:hba0:2", true),
        ("naa.31/u/f", "update-vhba a/hba0 twin,more", true),
        // A copy on another software target has the same name.
        ("naa.31/u/f", "update-profile a mount=data:hba1:1", false),
        ("naa.31/u/f", "update-vhba a/hba0 other,more", false),
        ("naa.31/u/f", "update-vhba a/hba0 other,more; update-vhba a/hba0 fast,more", true),
    ] {
        let (cluster, is_accepted) = run(&format!("claim a volume={volume}; {edits}"));
        let profile = profile_a(&cluster);
        let [expected] = &cluster.state.expected_mount_volumes(profile)[..] else { panic!("{edits}: no record") };
        assert!(is_accepted && expected.source == profile.mount_sources()[0].1, "{edits}");
        assert_eq!(is_same_volume(expected.name.as_deref().unwrap(), volume), is_still_found, "{volume}: {edits}");
    }
    let (cluster, _) = run("claim a volume=naa.61; accept-volume a data; update-profile a mount=data:hba0:2");
    assert_eq!(profile_a(&cluster).volumes.len(), 1, "an accepted mount would be formatted again");
}
