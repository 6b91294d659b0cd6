//! Addresses, mounts, services and spare settings in cluster files.

use super::*;

const FILE: &str = include_str!("applications.toml");

fn cluster(text: &str) -> Fake {
    let mut fake = Fake::new(&["d1"]);
    fake.run(&planned(&read(text), &fake));
    fake
}

#[test]
fn a_cluster_matches_its_file_and_both_exports_and_can_be_rebuilt() {
    let fake = cluster(FILE);
    let (export, portable) = (exported(&fake, true), exported(&fake, false));
    for text in [FILE, &export, &portable] {
        assert_eq!(changes(&planned(&read(text), &fake)), [], "{text}");
    }
    assert!(!portable.contains("address"), "{portable}");
    assert_eq!(exported(&cluster(&export), true), export);
    insta::assert_snapshot!(export);
}

#[test]
fn a_change_is_made_once_and_a_mount_follows_its_vhba() {
    let mut fake = cluster(FILE);
    let file = read(
        r#"[template.db]
        mode = "updating"
        service = "mariadb"
        [profile.app-1]
        vnic.eth0 = { mac = "02:00:00:00:00:01", lan = "prod" }
        vhba.hba0 = { wwn_pool = "wwns", san = "array" }
        mount.data = { vhba = "hba0", lun = 0 }
        [profile.db-1]
        vnic.eth0 = { address = ["10.0.0.7/24"] }
        [profile.db-2]
        vnic.eth0 = { address = [], device_name = "eth0" }"#,
    );
    let steps = planned(&file, &fake);
    let told = steps.iter().map(|it| format!("{:?} {}{}", it.change, it.resource, fields(&it.differences)));
    insta::assert_snapshot!(told.collect::<Vec<_>>().join("\n"));
    fake.run(&steps);
    assert_eq!(changes(&planned(&file, &fake)), []);
}

#[test]
fn errors_name_the_key_and_the_cause() {
    let fake = cluster(FILE);
    let file = read(
        r#"pool.slow = { ip_range = ["10.1.0.1-10.1.0.9/24"], quarantine = "1h" }
        pool.two.ip_range = ["10.2.0.1-10.2.0.9/24", "10.3.0.1-10.3.0.9/24"]
        template.new.vnic.eth0 = { mac_pool = "macs", lan = "prod", address = ["10.0.0.9/24"], ip_pool = ["ipz"] }
        [profile.app-1]
        vnic.eth0 = { mac = "02:00:00:00:00:01", lan = "prod", address = ["10.0.0.9/24", "10.0.0.104/24"] }
        mount.data = { vhba = "hba0", lun = 0 }
        [profile.db-1]
        vnic.eth0 = { address = ["10.0.0.9/24"], route = ["default@10.0.0.2"] }
        on_failure = "nothing"
        service = "mariadb""#,
    );
    let described = fake.present.describe().unwrap();
    let mut problems = check(&file, &fake.present, &described);
    problems.extend(plan(&file, &fake.present, &described, &BTreeMap::new()).unwrap_err());
    let unreadable = [
        "profile.p.vnic.eth0.address = [\"10.0.0.5\"]",
        "profile.p.mount.data = { vhba = \"hba0\" }",
        "profile.p.on_server_loss = \"move\"",
        "profile.p.max_restarts = 101",
        "profile.p.mount.data = { vhba = \"hba0\", lun = 0, options = [\"suid\"] }",
    ];
    problems.extend(unreadable.map(|text| parse(text.as_bytes(), "cluster.toml").expect_err(text)));
    insta::assert_snapshot!(problems.join("\n"));
}

#[test]
fn a_stopped_profile_still_matches_its_file() {
    let mut fake = cluster(FILE);
    let before = exported(&fake, true);
    fake.present.profiles.values_mut().for_each(|profile| profile.stopped = true);
    assert_eq!(exported(&fake, true), before);
    assert_eq!(changes(&planned(&read(FILE), &fake)), []);
}

#[test]
fn a_dependency_is_created_or_changed_first() {
    let mut fake = cluster(FILE);
    for (text, expected) in [
        (
            "template.site.after = ['c']\nprofile.a.after = ['b']\nprofile.b.template = 'site'\nprofile.c = {}",
            "site c b a",
        ),
        ("profile.a = {}\nprofile.b = {}\nprofile.c.after = ['a']", "a b c"),
    ] {
        let steps = planned(&read(text), &fake);
        let names: Vec<&str> = steps.iter().filter_map(|step| step.resource.split(' ').nth(1)).collect();
        assert_eq!(names.join(" "), expected);
        fake.run(&steps);
    }
    let described = fake.present.describe().unwrap();
    let file = read("profile.a.after = ['b', 'dv-1']\nprofile.b.after = ['c']\nprofile.c.after = ['b']");
    assert_eq!(
        check(&file, &fake.present, &described),
        [
            "profile a: after: there is no profile 'dv-1' in the file or in the cluster; did you mean 'db-1'?",
            "profile b: after: these profiles would wait for each other: b after c after b"
        ]
    );
}
