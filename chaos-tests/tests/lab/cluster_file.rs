//! A configuration exported from a used cluster and applied to a new cluster is complete there, with every MAC and WWN.

use anyhow::{Context, Result, ensure};
use twinrail_lab::{Cli, Lab, Layout, remnants};

use crate::harness::in_lab;

/// Identities are drawn one after the other, and these lives leave gaps and a disorder in them: a template that is extended draws for all
/// its profiles at once.
const LIFE: &[&str] = &[
    "lan create prod --port lan0",
    "lan create backup --uplink d1=lan0 --port-speed 2.5G",
    "san create array --port iscsi://192.0.2.7:3260/iqn.2026-11.net.example:array",
    "pool create macs --mac-range 02:54:57:00:00:00-02:54:57:00:ff:ff",
    "pool create wwns --wwn-range 50:01:43:80:00:00:00:00-50:01:43:80:00:00:ff:ff --quarantine 1h",
    "qos create gold --max-mbps 1000 --priority 5",
    "template create web --vnic eth0,lan=prod,mac-pool=macs --vnic eth1,lan=prod,mac-pool=macs,qos=gold",
    "template create db --mode updating --vnic eth0,lan=prod,mac-pool=macs --vhba hba0,san=array,wwn-pool=wwns",
    "profile create db-1 --template db",
    "profile create web-1 --template web",
    "profile create web-2 --template web",
    "profile create db-2 --template db --vnic eth7,lan=backup,mac=02:00:5e:00:00:07",
    "profile create db-3 --template db",
    "template update db --vnic eth1,lan=backup,mac-pool=macs,vlan=10 --vhba hba1,san=array,wwn-pool=wwns",
    "vnic update web-1/eth0 --trunk 10,20 --mtu 9000",
    "vnic delete web-1/eth1",
    // With the WWNN of hba0.
    "vhba create db-1/fc --san array --wwpn 50:01:43:80:00:01:00:00 --wwnn 50:01:43:80:00:00:00:01",
    "profile create web-3 --template web",
];

#[test]
fn a_cluster_founded_anew_gets_all_that_was_exported() -> Result<()> {
    let _place = remnants::place()?;
    let (exported, profiles) = Lab::with(Layout::one_director(0), |lab| {
        let cli = lab.start_cluster()?;
        cli.run_all(LIFE)?;
        let (exported, profiles) = (cli.run("export")?, identities(&cli)?);
        // The first run records the file's resources.
        apply(lab, &cli, &exported, "")?;
        unchanged(lab, &cli, &exported)?;
        a_lost_profile_is_back_with_its_identities(lab, &cli, &exported)?;
        commands_can_be_repeated(&cli)?;
        Ok((exported, profiles))
    })?;
    println!("{exported}");
    Lab::with(Layout::one_director(0), |lab| {
        let cli = lab.start_cluster()?;
        let planned = apply(lab, &cli, &exported, "--dry-run")?;
        ensure!(planned.contains("created    profile web-1") && planned.contains("dry run"), "{planned}");
        ensure!(cli.run("lan list")?.trim() == "none", "a dry run created something");
        println!("{}", apply(lab, &cli, &exported, "")?);
        let again = cli.run("export")?;
        ensure!(again == exported, "another file:\n{again}");
        ensure!(identities(&cli)? == profiles, "other identities");
        unchanged(lab, &cli, &exported)?;

        cli.run("profile update web-1 --after web-3")?;
        apply(lab, &cli, "[profile.web-2]\ntemplate = \"web\"", "--prune")?;
        let left = cli.run("export")?;
        let sections: Vec<&str> = left.lines().filter(|line| line.starts_with('[')).collect();
        ensure!(sections == ["[lan.prod]", "[pool.macs]", "[qos.gold]", "[template.web]", "[profile.web-2]"], "{left}");
        Ok(())
    })
}

/// Each kind of resource is created again, and deleted when it is missing.
fn commands_can_be_repeated(cli: &Cli) -> Result<()> {
    let others = ["server create s9", "user create anna --role viewer", "access-list create open"];
    cli.run_all(others)?;
    let before = cli.last_change_of_people()?;
    let creations = LIFE.iter().copied().filter(|line| line.contains(" create ")).chain(others);
    let nouns = ["lan", "san", "pool", "qos", "access-list", "template", "profile", "server", "user"];
    let deletions = nouns.map(|noun| format!("{noun} delete missing"));
    let rest = ["vnic delete web-1/eth1", "vhba delete missing/hba0", "director remove d9", "profile undeploy web-1"];
    for line in creations.chain(deletions.iter().map(String::as_str)).chain(rest) {
        ensure!(cli.run(line).is_err(), "`{line}` succeeds without the option");
        ensure!(cli.json(&format!("{line} --if-needed"))?["unchanged"] == true, "{line}");
    }
    cli.must_fail("profile create new --template missing --if-needed", "no template")?;
    cli.must_fail("profile create new --vnic eth0,lan=prod,mac=02:00:5e:00:00:07 --if-needed", "02:00:5e:00:00:07")?;
    cli.must_fail("profile deploy missing --server s9 --if-needed", "no profile")?;
    ensure!(cli.last_change_of_people()? == before, "a repeated command changed something");
    Ok(())
}

fn a_portal_may_be_a_host_name(lab: &Lab, cli: &Cli) -> Result<()> {
    let port = "iscsi://localhost/iqn.2026-11.net.example:array";
    cli.run(&format!("san create array --port {port}"))?;
    ensure!(cli.run("san show array")?.contains("iscsi://127.0.0.1:3260"), "the address is not kept");
    let told = apply(lab, cli, &format!("[san.array]\nport = \"{port}\""), "")?;
    ensure!(told.contains("nothing changed"), "{told}");
    cli.must_fail("san discover localhost", "127.0.0.1:3260")?;
    cli.must_fail("san update array --port iscsi://array.invalid/iqn.a", "name").map(drop)
}

/// The client refuses the first file, and the directors refuse the second.
#[test]
fn a_file_that_is_wrong_changes_nothing() -> Result<()> {
    in_lab(Layout::one_director(0), |lab| {
        let cli = lab.start_cluster()?;
        let file = |vnic: &str| {
            format!(
                "[lan.prod]\nport = \"lan0\"\n[pool.names]\nwwn_range = [\"5001438000000000-50014380000000ff\"]\n\
                 [pool.macs]\nmac_range = [\"025457000000-0254570000ff\"]\n[template.web]\nvnic.eth0 = {{ lan = \"prod\", {vnic} }}\n"
            )
        };
        let told = apply(lab, &cli, &file("mac_pool = \"mcas\""), "").err().context("there is no such pool")?;
        ensure!(format!("{told:#}").contains("did you mean 'macs'?"), "{told:#}");
        ensure!(cli.run("lan list")?.trim() == "none", "a file that is wrong created something");

        let told = apply(lab, &cli, &file("mac_pool = \"names\""), "").err().context("that pool has no MACs")?;
        ensure!(format!("{told:#}").contains("nothing was changed"), "{told:#}");
        ensure!(cli.run("lan list")?.trim() == "none", "a part of the file was applied");
        let done = apply(lab, &cli, &file("mac_pool = \"macs\""), "")?;
        ensure!(done.contains("created    lan prod") && done.contains("created    template web"), "{done}");
        let other_team = "name = 'other'\n[lan.prod]\nport = 'lan1'";
        let planned = apply(lab, &cli, other_team, "--prune --dry-run")?;
        ensure!(planned.contains("may undo this change") && planned.contains("kept       pool macs"), "{planned}");
        a_portal_may_be_a_host_name(lab, &cli)
    })
}

pub fn apply(lab: &Lab, cli: &Cli, text: &str, options: &str) -> Result<String> {
    let file = lab.run_dir().join("cluster.toml");
    std::fs::write(&file, text).context("could not write the file")?;
    cli.run(&format!("apply -f {} {options}", file.display()))
}

fn unchanged(lab: &Lab, cli: &Cli, exported: &str) -> Result<()> {
    let before = cli.last_change_of_people()?;
    let told = apply(lab, cli, exported, "")?;
    ensure!(told.contains("nothing changed"), "{told}");
    ensure!(cli.last_change_of_people()? == before, "it says that nothing changed, and something did");
    Ok(())
}

/// They rest, and nobody else gets them meanwhile.
fn a_lost_profile_is_back_with_its_identities(lab: &Lab, cli: &Cli, exported: &str) -> Result<()> {
    let before = identities(cli)?;
    for profile in ["web-2", "db-1"] {
        cli.run(&format!("profile delete {profile}"))?;
    }
    println!("{}", apply(lab, cli, exported, "")?);
    ensure!(identities(cli)? == before, "other identities: {:?}", identities(cli)?);
    Ok(())
}

/// Each adapter with its addresses.
fn identities(cli: &Cli) -> Result<Vec<String>> {
    let mut all = Vec::new();
    for (line, fields) in [("vnic list", &["mac"][..]), ("vhba list", &["wwpn", "wwnn"])] {
        let adapters = cli.json(line)?;
        let text = |it: &serde_json::Value| {
            format!("{} {:?}", it["name"], fields.iter().map(|field| &it[*field]).collect::<Vec<_>>())
        };
        all.extend(adapters.as_array().context("no list")?.iter().map(text));
    }
    Ok(all)
}
