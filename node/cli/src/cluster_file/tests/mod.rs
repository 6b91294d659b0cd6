//! Tests of the file's text, of its error messages, and of applying it to a cluster.

mod applications;
mod arbitrary;
mod fake;

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::ClusterFile;
use super::check::check;
use super::entries::Secrets;
use super::export::file_of;
use super::format::{parse, write};
use super::plan::plan;
use super::report::lines;
use super::step::{Change, Step};
use fake::Fake;

/// A file that uses every resource type and field.
const WHOLE: &str = include_str!("whole.toml");

fn read(text: &str) -> ClusterFile {
    parse(text.as_bytes(), "cluster.toml").unwrap_or_else(|problem| panic!("{problem}"))
}

fn planned(file: &ClusterFile, fake: &Fake) -> Vec<Step> {
    let described = fake.present.describe().expect("the fake's own messages");
    assert_eq!(check(file, &fake.present, &described), Vec::<String>::new());
    let known = Secrets { common: "a secret of theirs".to_owned(), ..Secrets::default() };
    let secrets = file.san.keys().map(|name| (name.clone(), known.clone())).collect();
    plan(file, &fake.present, &described, &secrets).unwrap_or_else(|problems| panic!("{problems:?}"))
}

fn changes(steps: &[Step]) -> Vec<(Change, &str)> {
    steps.iter().filter(|it| it.change != Change::Unchanged).map(|it| (it.change, it.resource.as_str())).collect()
}

fn exported(fake: &Fake, identities: bool) -> String {
    write(&file_of(fake.present.describe().expect("the fake's own messages"), identities))
}

#[test]
fn a_file_is_written_as_it_is_read() {
    assert_eq!(write(&read(WHOLE)), WHOLE);
}

#[test]
fn a_new_cluster_becomes_what_the_file_says_and_stays_so() {
    let (file, mut fake) = (read(WHOLE), Fake::new(&["d1", "d2"]));
    let steps = planned(&file, &fake);
    assert!(steps.iter().all(|step| step.change == Change::Created));
    fake.run(&steps);
    assert_eq!(exported(&fake, true), WHOLE);
    assert_eq!(changes(&planned(&file, &fake)), []);
    insta::assert_snapshot!(exported(&fake, false));
}

#[test]
fn adapters_get_the_only_network_and_pool_and_then_keep_them() {
    let text = r#"
        lan.prod = {}
        san.array = {}
        pool.macs.mac_range = ["025457000000-0254570000ff"]
        pool.wwns.wwn_range = ["5001438000000000-50014380000000ff"]
        template.db = { mode = "updating", vnic.eth0 = {}, vhba.hba0 = {} }
        profile.db = { template = "db", vnic.eth0.mac = "02:00:00:00:00:01" }
        profile.web = { vnic.eth0 = {}, vnic.eth1.mac = "02:00:00:00:00:02", vhba.hba0 = {} }
    "#;
    let completed = |text: &str, fake: &Fake| {
        let mut file = read(text);
        let problems = super::defaults::complete(&mut file, &fake.present.describe().unwrap());
        if problems.is_empty() { Ok(file) } else { Err(problems) }
    };
    let mut fake = Fake::new(&["d1"]);
    let file = completed(text, &fake).unwrap();
    let written = write(&file);
    let counts = ["lan = ", "mac_pool = ", "san = ", "wwn_pool = "].map(|key| written.matches(key).count());
    assert_eq!(counts, [3, 2, 2, 2], "{written}");
    fake.run(&planned(&file, &fake));
    fake.run(&planned(&read("lan.other = {}\npool.more.mac_range = ['025458000000-0254580000ff']"), &fake));
    assert_eq!(changes(&planned(&completed(text, &fake).unwrap(), &fake)), []);
    let expected = "profile new: vnic.eth0.lan: this key is required, because there are several: other, prod";
    assert_eq!(completed("profile.new.vnic.eth0 = {}", &fake).unwrap_err(), [expected]);
}

#[test]
fn descriptions_are_created_changed_and_removed() {
    let with_description = |text: &str| -> String {
        let line = |line: &str| match line.starts_with('[') {
            true => format!("{line}\ndescription = {text:?}\n"),
            false => format!("{line}\n"),
        };
        WHOLE.lines().map(line).collect()
    };
    let mut fake = Fake::new(&["d1", "d2"]);
    for text in [with_description("rack 7"), WHOLE.to_owned(), with_description("Büro")] {
        fake.run(&planned(&read(&text), &fake));
        assert_eq!(exported(&fake, true), text);
    }
    assert_eq!(changes(&planned(&read(&with_description(" Büro ")), &fake)), []);
    assert!(parse(with_description("a\nb").as_bytes(), "x").unwrap_err().contains("must be one line"));
}

/// Editors and shells differ in encodings and line endings.
#[test]
fn files_of_all_editors_are_read() {
    let file = read(WHOLE);
    let windows = WHOLE.replace('\n', "\r\n");
    let wide = |order: fn(u16) -> [u8; 2]| -> Vec<u8> {
        format!("\u{feff}{windows}").encode_utf16().flat_map(order).collect()
    };
    for bytes in [
        windows.clone().into_bytes(),
        format!("\u{feff}{WHOLE}").into_bytes(),
        wide(u16::to_le_bytes),
        wide(u16::to_be_bytes),
    ] {
        assert_eq!(parse(&bytes, "cluster.toml").as_ref(), Ok(&file));
    }
    assert!(parse(b"[lan.prod]\nport = \"l\xe4n0\"", "x").unwrap_err().contains("line 2"));
    assert!(parse(b"\xff\xfea", "x").unwrap_err().contains("UTF-16"));
}

#[test]
fn what_cannot_be_read_is_told_with_its_line() {
    let wrong = [
        "\n",
        "[template.web]\nvnic.eth0 = { lan = \"prod\", mac-pool = \"macs\" }",
        "[lans.prod]\nport = \"lan0\"",
        "[lan.Prod]",
        "[pool.macs]\nmac_range = [\"02:00:5e:00:00:00\"]",
        "[pool.macs]\nmac_range = [\"03:00:5e:00:00:00-03:00:5e:00:00:ff\"]",
        "[pool.macs]\nquarantine = \"soon\"",
        "[template.web]\nmode = \"once\"",
        "[template.web]\nvnic.eth0 = { mtu = 900 }",
        "[san.array]\nfence = \"wait\"",
        "[san.files]\ndisk.root = { size = \"10GB\" }",
        "[qos.gold]\npriority = high",
        "[lan.prod]\n[lan.prod]",
    ];
    let told = wrong.map(|text| parse(text.as_bytes(), "cluster.toml").expect_err(text));
    insta::assert_snapshot!(told.join("\n\n"));
}

#[test]
fn what_cannot_be_done_is_told_all_at_once() {
    let mut fake = Fake::new(&["d1", "d2"]);
    fake.run(&planned(&read(WHOLE), &fake));
    let file = read(include_str!("wrong.toml"));
    let described = fake.present.describe().unwrap();
    let mut problems = check(&file, &fake.present, &described);
    problems.extend(plan(&file, &fake.present, &described, &BTreeMap::new()).unwrap_err());
    insta::assert_snapshot!(problems.join("\n"));
}

/// Named entries that the file omits are kept. All other fields follow the file.
#[test]
fn a_change_names_its_fields_and_nothing_is_taken_away() {
    let mut fake = Fake::new(&["d1", "d2"]);
    fake.run(&planned(&read(WHOLE), &fake));
    let file = read(include_str!("change.toml"));
    let steps = planned(&file, &fake);
    let told = steps.iter().map(lines);
    insta::assert_snapshot!(told.collect::<Vec<_>>().join("\n"));
    let before = fake.present.profiles.len();
    fake.run(&steps);
    assert_eq!(changes(&planned(&file, &fake)), []);
    assert_eq!(fake.present.profiles.len(), before);
}

/// An accidentally deleted profile is recreated with its original identities.
#[test]
fn a_lost_profile_comes_back_beside_its_template() {
    let (file, mut fake) = (read(WHOLE), Fake::new(&["d1", "d2"]));
    fake.run(&planned(&file, &fake));
    fake.present.profiles.remove(&"web-1".parse().unwrap());
    let steps = planned(&file, &fake);
    assert_eq!(changes(&steps), [(Change::Created, "profile web-1")]);
    fake.run(&steps);
    assert_eq!(exported(&fake, true), WHOLE);
}

proptest! {
    #[test]
    fn every_file_is_read_as_it_was_written(file in arbitrary::file()) {
        let text = write(&file);
        let read = parse(text.as_bytes(), "x");
        prop_assert_eq!(read, Ok(file), "{}", text);
    }

    /// Whatever adapters and identities the profiles have, and whatever their templates would give them.
    #[test]
    fn every_cluster_comes_back_from_its_file(file in prop_oneof![arbitrary::cluster(), arbitrary::applications()]) {
        let mut fake = Fake::new(&["d1"]);
        fake.run(&planned(&file, &fake));
        let text = exported(&fake, true);
        let mut stated = super::omitted::complete(&file, &ClusterFile::default());
        super::omitted::state_in_export(&mut stated);
        prop_assert_eq!(&text, &write(&stated));
        prop_assert!(changes(&planned(&read(&text), &fake)).is_empty());
        let mut rebuilt = Fake::new(&["d1"]);
        rebuilt.run(&planned(&read(&text), &rebuilt));
        prop_assert_eq!(exported(&rebuilt, true), text);
    }
}
