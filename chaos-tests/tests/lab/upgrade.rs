//! A rolling upgrade from the first release under traffic, as the manual describes it.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use twinrail_lab::measure::clock;
use twinrail_lab::programs::build_release;
use twinrail_lab::scenario::{RETURNS_WITHIN, Scenario, flowed_on, longest_gap_ms};
use twinrail_lab::{Lab, Layout, remnants};

#[test]
#[ignore = "it builds the first release: `make test-long` runs it"]
fn traffic_goes_on_while_directors_and_then_servers_are_upgraded() -> Result<()> {
    let _turn = remnants::turn()?;
    let first_release = build_release("f83b268")?;
    let mut lab = Lab::build(Layout { secure: false, ..Layout::with_servers(2).calm() })?;
    for machine in lab.layout.directors_and_servers() {
        lab.launch(&machine)?.program = Some(first_release.clone());
    }
    let cards = Scenario::deploy_in(&mut lab, &["s1", "s2"])?;
    Scenario::new(lab).check(|scenario| {
        scenario.watch(cards.clone())?;
        let limit = ["qos create old --min-mbps 100 --max-mbps 1000", "vnic update web-2/eth0 --qos old"];
        scenario.cli()?.run_all(limit)?;
        let at = clock::now();
        for director in ["d1", "d2", "d3"] {
            replace_director(scenario, director, None)?;
            if director == "d1" {
                let further = "vnic update web-1/eth0 --allow-macs any";
                let cli = scenario.lab.cli("d1")?;
                // If the restart was slow enough to count as a failure, a 0.1 leader shows d1 as alive at once, but
                // refuses it as a successor during the hold-down. Its status does not show the hold-down.
                cli.run_past_refusal("director transfer-leadership d1", "is not reached on any rail", RETURNS_WITHIN)?;
                cli.must_fail(further, "upgrade")?;
                cli.must_fail("qos enforce", "upgrade")?;
            }
        }
        let windows = scenario.windows(at)?;
        println!("directors: the longest gap was {} ms", longest_gap_ms(&windows));
        flowed_on("the directors' upgrade", &windows)?;
        scenario.finish_unbroken()?;
        enforce_with_old_agents(&scenario.lab)?;

        // An agent of the first release takes its devices with it. The other server's traffic goes on.
        scenario.watch(cards[2..].to_vec())?;
        replace(&mut scenario.lab, "s1", None)?;
        scenario.lab.wait_for_kernel("web-1")?;
        scenario.watch(scenario.lab.address_cards("web-1", "s1")?)?;
        let (home, at) = (scenario.first_home()?, clock::now());
        scenario.lose_director(&home)?;
        scenario.lab.return_director(&home)?;
        flowed_on("a power cut with servers of both releases", &scenario.windows(at)?)?;
        scenario.finish_unbroken()?;
        replace(&mut scenario.lab, "s2", None)?;
        scenario.lab.wait_for_kernel("web-2")?;
        scenario.watch(scenario.lab.address_cards("web-2", "s2")?)?;
        ensure!(scenario.cli()?.run("cluster show")?.contains("kernel"), "the directors do not carry in the kernel");
        scenario.check_traffic()
    })
}

fn enforce_with_old_agents(lab: &Lab) -> Result<()> {
    let (cli, show) = (lab.any_cli()?, "vnic show web-2/eth0");
    let before = cli.wait_until(show, RETURNS_WITHIN, |it| it["device"]["traffic"].is_object())?;
    ensure!(before["device"]["traffic"]["maxMbps"].is_null(), "an old policy acts before `qos enforce`: {before}");
    cli.run_past_refusal("cluster finalize", "does not support", RETURNS_WITHIN)?;
    cli.run("qos enforce")?;
    cli.wait_until(show, RETURNS_WITHIN, |it| {
        it["device"]["traffic"]["maxMbps"] == 1000 && it["device"]["traffic"]["notEnforced"].is_array()
    })?;
    Ok(())
}

pub fn replace_director(scenario: &mut Scenario, director: &str, program: Option<PathBuf>) -> Result<()> {
    let cli = scenario.lab.cli(&scenario.lab.layout.another_director(director)?)?;
    scenario.plan(&format!("director drain {director}"), |homes, _| Ok(!homes.iter().any(|it| it == director)))?;
    replace(&mut scenario.lab, director, program)?;
    cli.wait_for_cluster(RETURNS_WITHIN, |cluster| cluster.is_alive(director))?;
    cli.run_all([format!("director resume {director}"), "cluster rebalance".to_owned()])?;
    scenario.wait_for_answers()
}

/// Restarts a machine with this program, or else the current build.
pub fn replace(lab: &mut Lab, machine: &str, program: Option<PathBuf>) -> Result<()> {
    lab.stop(machine)?;
    lab.launch(machine)?.program = program;
    lab.start(machine)
}
