use twinrail_proto::domain::{
    Application, Claims, LunChoice, LunNumber, Mount, RailAddresses, SanSpec, Wwn, WwnSource,
};
use twinrail_raft_store::state::{Operation, ProfileSpec, VhbaSpec};

use super::*;
use crate::tests::{apply, founded, name};

const VOLUME: &str = "naa.31//f";

/// The deployed profiles a, b and c, each with a vHBA on one SAN. Those in `mounting` have LUN 1 mounted.
fn site(mounting: &str) -> State {
    let mut state = founded(1);
    let rails = RailAddresses { a: [10, 1, 0, 1].into(), b: [10, 2, 0, 1].into() };
    apply(&mut state, Operation::AttachServer { name: name("s1"), machine_id: "1".to_owned(), rails, key: None });
    let port = "iscsi://192.0.2.7/iqn.array".parse().unwrap();
    apply(&mut state, Operation::CreateSan(SanSpec::plain(name("array"), [(name("d1"), port)].into())));
    for profile in ["a", "b", "c"] {
        let spec = ProfileSpec { vhbas: [(name("hba0"), vhba(profile, &[]))].into(), ..ProfileSpec::default() };
        apply(&mut state, Operation::CreateProfile { name: name(profile), spec });
        let homes = Vec::new();
        apply(&mut state, Operation::BindProfile { profile: name(profile), server: name("s1"), homes, if_match: None });
        if mounting.contains(profile) {
            set_mount(&mut state, profile, true);
            commit(&mut state, profile, [format!("naa.31/{profile}")].into(), LunClaims::default());
        }
    }
    state
}

fn vhba(profile: &str, mask: &[u32]) -> VhbaSpec {
    let wwn = |last: u8| format!("50:00:00:00:00:00:0{profile}:0{last}").parse::<Wwn>().unwrap();
    let luns = LunChoice { mask: mask.iter().flat_map(|lun| LunNumber::new(*lun)).collect(), ..LunChoice::default() };
    VhbaSpec { san: name("array"), qos: None, wwn: WwnSource::Fixed { wwpn: wwn(1), wwnn: wwn(2) }, luns }
}

fn set_mount(state: &mut State, profile: &str, has_mount: bool) {
    let mount = Mount {
        vhba: name("hba0"),
        lun: LunNumber::new(1).unwrap(),
        partition: None,
        read_only: false,
        options: BTreeSet::new(),
        raw: false,
        format: None,
        size: None,
    };
    let mounts = has_mount.then(|| (name("data"), mount)).into_iter().collect();
    let application = Application { mounts, ..Application::default() };
    let description = Default::default();
    apply(state, Operation::UpdateProfile { name: name(profile), application, if_match: None, description });
}

fn commit(state: &mut State, profile: &str, disks: BTreeSet<String>, luns: LunClaims) {
    let claims = Claims { disks, ..Claims::default() };
    let if_match = state.profiles()[&name(profile)].modified;
    apply(state, Operation::Claim { profile: name(profile), claims, if_match, volumes: Vec::new(), luns });
}

/// What the server reports of LUN 1 of these profiles. Without a word in `flags`, it is merely there.
fn seen(state: &State, profiles: &str, flags: &str) -> SeenLuns {
    let lun = SeenLun {
        volume: VOLUME.to_owned(),
        is_absent: flags.contains("absent"),
        awaits_claim: flags.contains("write"),
        has_key: flags.contains("key"),
    };
    let luns = if flags.contains("closed") { BTreeMap::new() } else { [(1, lun)].into() };
    let adapter = |profile| state.profiles()[&name(profile)].value.vhbas[&name("hba0")].id;
    profiles.split(' ').map(|profile| (adapter(profile), luns.clone())).collect()
}

/// Decides on a report, commits the result, and describes it.
fn report(state: &mut State, profile: &str, flags: &str) -> &'static str {
    let mounted: BTreeSet<_> = flags.contains("mounted").then(|| format!("naa.31/{profile}")).into_iter().collect();
    let found = &state.profiles()[&name(profile)].value;
    let Decision { claims, refused } = decide(state, found, &seen(state, profile, flags), &mounted);
    let results = [("claim", claims.claimed.len()), ("release", claims.released.len()), ("refuse", refused.len())];
    commit(state, profile, mounted, claims);
    results.into_iter().find(|(_, count)| *count > 0).map_or("nothing", |(result, _)| result)
}

#[test]
fn a_write_claims_a_lun_and_seeing_it_does_not() {
    let mut state = site("");
    for (profile, flags, expected) in [
        ("a", "", "nothing"),
        ("b", "write absent", "nothing"),
        ("b", "write", "claim"),
        ("b", "write", "nothing"),
        ("a", "", "nothing"),
        ("a", "write", "refuse"),
        ("b", "closed", "nothing"),
        ("a", "write key", "refuse"),
        ("b", "key", "claim"),
        ("a", "key", "claim"),
        ("c", "write", "refuse"),
    ] {
        assert_eq!(report(&mut state, profile, flags), expected, "{profile}: {flags}");
    }
}

#[test]
fn a_claim_ends_only_when_the_server_has_given_the_lun_up() {
    let mut state = site("a");
    assert_eq!(report(&mut state, "a", "mounted"), "claim");
    set_mount(&mut state, "a", false);
    assert_eq!(report(&mut state, "a", "mounted"), "nothing");
    assert_eq!(report(&mut state, "b", "write"), "refuse");
    assert_eq!(report(&mut state, "a", ""), "release");

    assert_eq!(report(&mut state, "b", "write"), "claim");
    let hide = Operation::UpdateVhba { profile: name("b"), name: name("hba0"), spec: vhba("b", &[2]), if_match: None };
    apply(&mut state, hide);
    assert_eq!(report(&mut state, "b", ""), "nothing");
    assert_eq!(report(&mut state, "b", "closed"), "release");
    assert_eq!(report(&mut state, "c", "write"), "claim");
}

#[test]
fn the_upgrade_keeps_what_profiles_share() {
    for (mounting, seeing, writers) in
        [("", "a", "a"), ("", "a b", "ab"), ("", "b c", "bc"), ("b", "a b c", "b"), ("a b", "a b c", "ab")]
    {
        let mut state = site(mounting);
        let luns = at_upgrade(&state, &seen(&state, seeing, ""));
        apply(&mut state, Operation::Finalize { level: 16, luns, quorum_grace: None });
        let can_write = |profile: &&str| report(&mut state, profile, "write mounted") != "refuse";
        assert_eq!(["a", "b", "c"].into_iter().filter(can_write).collect::<String>(), writers, "{mounting}; {seeing}");
    }
}
