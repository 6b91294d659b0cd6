//! Every export applies to an empty cluster, whatever the history of the exported one was.
//!
//! Each seed is a random history with its own LAN, pools, templates and profiles, so that all seeds share two clusters.

use anyhow::{Result, ensure};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use twinrail_lab::{Lab, Layout, remnants};

const SEEDS: u8 = 12;
const CHANGES: usize = 25;
/// A history that once failed: the router has the whole pool, and sorts after its client.
const FOUND: [&str; 3] = [
    "pool update i99 --ip-range 10.0.99.1-10.0.99.1/24",
    "profile create router --template updating99",
    "profile create app --vnic e0,lan=l99,mac-pool=m99,address=10.0.99.9/24,route=default@10.0.99.1",
];

#[test]
fn every_export_applies_to_an_empty_cluster() -> Result<()> {
    let _place = remnants::place()?;
    let exported = Lab::with(Layout::one_director(0), |lab| {
        let cli = lab.start_cluster()?;
        let mut accepted = 0;
        cli.run_all(beginning(99))?;
        cli.run_all(FOUND)?;
        for seed in 0..SEEDS {
            cli.run_all(beginning(seed))?;
            let mut random = SmallRng::seed_from_u64(seed.into());
            // The cluster refuses those that make no sense.
            accepted += (0..CHANGES).filter(|_| cli.run(&change(seed, &mut random)).is_ok()).count();
        }
        ensure!(accepted > usize::from(SEEDS) * CHANGES / 3, "only {accepted} changes were accepted");
        cli.run("export")
    })?;
    Lab::with(Layout::one_director(0), |lab| {
        let cli = lab.start_cluster()?;
        let file = lab.run_dir().join("exported.toml");
        std::fs::write(&file, &exported)?;
        cli.run(&format!("apply -f {}", file.display())).inspect_err(|_| println!("{exported}"))?;
        let again = cli.run("export")?;
        let difference = exported.split("\n\n").zip(again.split("\n\n")).find(|(before, after)| before != after);
        ensure!(again == exported, "the new cluster differs: {difference:#?}");
        Ok(())
    })
}

/// The pools are small, so that histories exhaust them.
fn beginning(seed: u8) -> [String; 5] {
    [
        format!("lan create l{seed} --port lan{seed}"),
        format!("pool create m{seed} --mac-range 02:54:57:00:{seed:02x}:01-02:54:57:00:{seed:02x}:08"),
        format!("pool create i{seed} --ip-range 10.0.{seed}.1-10.0.{seed}.3/24"),
        format!("template create initial{seed} --vnic e0,lan=l{seed},mac-pool=m{seed},ip-pool=i{seed}"),
        format!(
            "template create updating{seed} --mode updating --vnic e0,lan=l{seed},mac-pool=m{seed},ip-pool=i{seed}"
        ),
    ]
}

fn change(seed: u8, random: &mut SmallRng) -> String {
    let mut any = |values: &[&str]| values.choose(random).expect("a value").replace('#', &seed.to_string());
    let [profile, other] = [(); 2].map(|()| any(&["a#", "b#", "c#", "d#"]));
    let [address, gateway] = [(); 2].map(|()| any(&["10.0.#.1", "10.0.#.2", "10.0.#.3", "10.0.#.9"]));
    let template = any(&["initial#", "updating#"]);
    let vnic = any(&["e0", "e0", "e1"]);
    let network = any(&["lan=l#,mac-pool=m#", "lan=l#,mac-pool=m#,vlan=7"]);
    let limit = any(&["--allowed-prefixes 10.0.#.0/29", "--allowed-mac-pools m#", "--enforce-addresses"]);
    match random.random_range(0..13) {
        0..3 => format!("profile create {profile} --template {template}"),
        3 => format!("profile create {profile} --vnic {vnic},{network},address={address}/24"),
        4 | 5 => format!("vnic update {profile}/{vnic} --route default@{gateway}"),
        6 => format!("vnic update {profile}/{vnic} --address {address}/24"),
        7 => format!("template update {template} --vnic {vnic},{network},ip-pool=i{seed},route=default@{gateway}"),
        8 => format!("template update {template} --vnic {vnic},{network}"),
        9 => format!("profile rename {profile} {other}"),
        10 => format!("vnic delete {profile}/{vnic}"),
        11 => format!("lan update l{seed} {limit}"),
        _ => format!("profile delete {profile}"),
    }
}
