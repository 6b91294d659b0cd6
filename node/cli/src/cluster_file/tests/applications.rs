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
    let told = steps.iter().map(lines);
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
        vnic.eth0 = { mac = "02:00:00:00:00:01", lan = "prod", address = ["10.0.0.9/24", "10.0.0.100/24"] }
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
fn a_misspelt_dependency_gets_a_suggestion() {
    let fake = cluster(FILE);
    let problems = check(&read("profile.a.after = ['dv-1']"), &fake.present, &fake.present.describe().unwrap());
    let expected = "profile a: after: there is no profile 'dv-1' in the file or in the cluster; did you mean 'db-1'?";
    assert_eq!(problems, [expected]);
}

#[test]
fn only_a_file_that_states_it_ends_a_maintenance() {
    let file = |template: &str, profile: &str| {
        format!("[template.t]\nmode = 'updating'\n{template}\n[profile.member]\ntemplate = 't'\n[profile.p]\n{profile}")
    };
    let mut fake = cluster(&file("maintenance = true", "maintenance = true"));
    assert_eq!(changes(&planned(&read(&file("", "")), &fake)), []);
    fake.run(&planned(&read(&file("maintenance = false", "maintenance = false")), &fake));
    assert!(!exported(&fake, true).contains("maintenance"));
}

#[test]
fn what_only_the_cluster_has_is_drift() {
    let drift = |text: &str, fake: &Fake| -> Vec<String> {
        planned(&read(text), fake).into_iter().flat_map(|step| step.drift).collect()
    };
    for file in [FILE, WHOLE] {
        let mut fake = Fake::new(&["d1", "d2"]);
        fake.run(&planned(&read(file), &fake));
        for text in [file, &exported(&fake, true), &exported(&fake, false)] {
            assert_eq!(drift(text, &fake), [""; 0], "{text}");
        }
    }
    let mut fake = cluster(FILE);
    let before = exported(&fake, true);
    let more = "profile.db-1.vnic.eth7 = { mac_pool = 'macs', lan = 'prod', vlan = 99 }\n\
                profile.db-1.mount.more = { vhba = 'hba0', lun = 7 }";
    fake.run(&planned(&read(more), &fake));
    for text in [FILE, &before] {
        assert_eq!(drift(text, &fake), ["vnic.eth7: only in the cluster", "mount.more: only in the cluster"]);
    }
}

#[test]
fn only_a_profile_that_was_never_deployed_is_deployed() {
    let mut fake = cluster(FILE);
    let file = read("profile.db-1.deploy_to = 's1'");
    let outcome = |fake: &Fake| {
        let step = crate::cluster_file::placement::steps(&file, &fake.present).remove(0);
        (step.calls.len(), step.drift.len())
    };
    assert_eq!(outcome(&fake), (1, 0));
    let profile = fake.present.profiles.get_mut(&"db-1".parse().unwrap()).unwrap();
    profile.vnics.values_mut().for_each(|vnic| vnic.home.get_or_insert_default().epoch = 2);
    assert_eq!(outcome(&fake), (0, 1));
}
