//! The name by which servers know a renamed profile.

use super::state_support::{CLUSTER, Cluster};

#[test]
fn a_profile_with_an_application_keeps_the_name_that_its_data_has() {
    let moved = "release b s3; complete b . *=d1";
    for (application, lines, expected) in [
        ("mount=data:hba0:1", format!("bind a s1 *=d1; rename profiles/a b; {moved}"), "a"),
        ("service=web", format!("bind a s1 *=d1; rename profiles/a b; {moved}"), "a"),
        ("service=web", format!("bind a s1 *=d1; rename profiles/a c; rename profiles/c b; {moved}"), "a"),
        ("service=web", format!("bind a s1 *=d1; rename profiles/a b; {moved}; rename profiles/b c"), "a"),
        ("service=web", format!("bind a s1 *=d1; rename profiles/a b old-rules; finalize 16 old-rules; {moved}"), "a"),
        ("", format!("bind a s1 *=d1; rename profiles/a b; update-profile b service=web; {moved}"), "a"),
        (
            "service=web",
            "bind a s1 *=d1; write a/hba0 1 naa.61; release a; complete a .; rename profiles/a b".into(),
            "a",
        ),
        ("service=web", "rename profiles/a b".into(), "b"),
        ("", format!("bind a s1 *=d1; rename profiles/a b; {moved}"), "b"),
    ] {
        let lines = format!("profile a vhba:hba0=fast,wwns {application}; {lines}");
        let cluster = Cluster::new(&format!("{CLUSTER}{}", lines.replace("; ", "\n")));
        let profile = &cluster.state.profiles().values().next().unwrap().value;
        assert_eq!(profile.name_there().as_str(), expected, "{lines}");
    }
}
