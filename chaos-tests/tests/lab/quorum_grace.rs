//! With a quorum grace, traffic continues without a quorum, and a move from a silent server waits for a confirmation.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::consistency::running::RunningLoad;
use twinrail_lab::layout::LAN_HOST_NAME;
use twinrail_lab::measure::clock::{self, milliseconds};
use twinrail_lab::postgresql::{self, Connection};
use twinrail_lab::scenario::{RETURNS_WITHIN, Scenario, flowed_on, wait_until};
use twinrail_lab::setting::lease;
use twinrail_lab::storage::{PROFILE, VHBA, Vhba, add_array};
use twinrail_lab::web::Site;
use twinrail_lab::{Cli, Lab, Layout, remnants, sick};
use twinrail_proto::domain::DirectorRole::Active;

use crate::harness::{for_sites, for_sites_in, in_lab, with_cards};
use crate::recovery::signal;

const WITHIN: Duration = Duration::from_secs(20);

#[test]
fn one_director_of_three_keeps_all_traffic() -> Result<()> {
    under_load(
        Layout::with_servers(1).short_timeouts(),
        |_| Ok(()),
        |scenario, load, ()| {
            let home = scenario.cli()?.vhba(VHBA)?.home().to_owned();
            let lost = [scenario.lab.layout.another_director(&home)?, home];
            continues(scenario, load, "two directors lose power", |lab| {
                lost.iter().try_for_each(|director| lab.power_cut(director).map(drop))
            })?;
            the_status_shows_the_grace(&scenario.cli()?)?;
            let on_server = scenario.lab.cli("s1")?.run("server wait --timeout 20s")?;
            ensure!(on_server.contains("(served by "), "no stand-in is named: {on_server}");
            continues(scenario, load, "the agent restarts", |lab| lab.kill("s1").and_then(|()| lab.start("s1")))?;
            continues(scenario, load, "the quorum returns", |lab| {
                lost.iter().try_for_each(|director| lab.power_on(director))?;
                lab.wait_for_grace(2)
            })?;
            scenario.cli()?.wait_for_vhba(VHBA, RETURNS_WITHIN, is_at_home).map(drop)
        },
    )
}

#[test]
fn either_director_of_a_pair_keeps_all_traffic_in_user_space() -> Result<()> {
    let pair = Layout::of(&[("d1", Active), ("d2", Active)], 1).in_user_space().short_timeouts();
    under_load(
        pair,
        |_| Ok(()),
        |scenario, load, ()| {
            for director in ["d1", "d2"] {
                continues(scenario, load, &format!("{director} loses power"), |lab| lab.power_cut(director).map(drop))?;
                scenario.lab.return_director(director)?;
                scenario.lab.wait_for_grace(2)?;
            }
            Ok(())
        },
    )
}

#[test]
fn traffic_continues_when_two_stores_fail() -> Result<()> {
    let prepare = |lab: &mut Lab| {
        let library = sick::compile(lab.run_dir())?;
        ["d1", "d2"].map(|director| lab.make_mortal(director, &library)).into_iter().collect::<Result<Vec<_>>>()
    };
    under_load(Layout::with_servers(1).short_timeouts(), prepare, |scenario, load, machines| {
        continues(scenario, load, "two stores fail", |lab| {
            machines.iter().try_for_each(|machine| machine.break_disk())?;
            let cli = lab.cli("d3")?;
            let write = cli.run("pool create unwritable --mac-range 02:54:58:00:00:00-02:54:58:00:00:ff --timeout 2s");
            ensure!(write.is_err(), "a change was committed without a majority of disks");
            cli.wait_until("cluster show", WITHIN, has_lost_quorum).map(drop)
        })
    })
}

#[test]
fn without_a_grace_the_server_reports_the_lost_quorum() -> Result<()> {
    with_cards(Layout::of(&[("d1", Active), ("d2", Active)], 1).short_timeouts(), &["s1"], |lab, _| {
        let on_server = lab.cli("s1")?;
        lab.partition(&["d1"], &["d2"])?;
        on_server.wait_until("server status", WITHIN, |status| {
            status["ready"] == false && status.to_string().contains("REASON_NO_QUORUM")
        })?;
        lab.heal()?;
        on_server.run("server wait --timeout 60s").map(drop)
    })
}

#[test]
fn a_crashed_service_is_restarted_without_a_quorum() -> Result<()> {
    let pair = Layout { control_groups: true, ..Layout::of(&[("d1", Active), ("d2", Active)], 1).short_timeouts() };
    for_sites_in(pair, |lab, cli, array| {
        let site = Site::create(cli, array, "shop")?.format()?;
        // Without a spare, it needs no permit, so no director confirms regularly that it may run.
        cli.run("profile update shop --on-failure restart --on-server-loss stay --quorum-grace 1h")?;
        cli.run("profile deploy shop --server s1")?;
        lab.wait_for_grace(1)?;
        lab.power_cut("d2")?;
        lab.cli("d1")?.wait_until("cluster show", WITHIN, has_lost_quorum)?;
        // By then, the agent would have reported an outage.
        std::thread::sleep(Duration::from_secs(10));
        let on_server = lab.cli("s1")?;
        on_server.wait_until("server status", WITHIN, |status| {
            status["applications"][0]["state"] == "APPLICATION_STATE_RUNNING"
        })?;
        signal(lab, "s1", "KILL")?;
        site.wait_for_starts(lab, &["s1", "s1"])
    })
}

/// Runs a test while a vNIC profile and a disk profile on s1 are under load, and then checks connections and blocks.
fn under_load<T>(
    layout: Layout,
    prepare: impl FnOnce(&mut Lab) -> Result<T>,
    test: impl FnOnce(&mut Scenario, &RunningLoad, T) -> Result<()>,
) -> Result<()> {
    let _place = remnants::place()?;
    let mut lab = Lab::build(Layout { san: true, ..layout })?;
    let prepared = prepare(&mut lab)?;
    let cards = Scenario::deploy_in(&mut lab, &["s1"])?;
    Scenario::new(lab).check(|scenario| {
        let cli = scenario.cli()?;
        let _array = add_array(&scenario.lab, &cli, None, &[(1, 16)])?;
        cli.run(&format!("profile deploy {PROFILE} --server s1"))?;
        let load = RunningLoad::start_paced(&scenario.lab.export(&cli, 1)?, 1, Duration::from_millis(10))?;
        scenario.watch(cards)?;
        let shown = cli.run("cluster show")?;
        ensure!(shown.contains("2 profiles would stop"), "without a grace: {shown}");
        cli.run("cluster update --quorum-grace 7d")?;
        scenario.lab.wait_for_grace(2)?;
        test(scenario, &load, prepared)?;
        scenario.finish_unbroken()?;
        let (end, tally) = (clock::now(), load.finish()?);
        ensure!(tally.errors == 0 && tally.violations.is_empty(), "{} errors, {:?}", tally.errors, tally.violations);
        let gaps = tally.gaps.all().iter().filter(|(_, to)| *to < end);
        let pauses = gaps.map(|(from, to)| milliseconds(to - from)).filter(|ms| *ms >= 100.0);
        println!("disk pauses, ms: {:?}", Vec::from_iter(pauses));
        Ok(())
    })
}

/// Frames and commands must pass when every quorum lease from before the fault has ended.
fn continues(
    scenario: &mut Scenario,
    load: &RunningLoad,
    what: &str,
    fault: impl FnOnce(&mut Lab) -> Result<()>,
) -> Result<()> {
    let from = clock::now();
    fault(&mut scenario.lab)?;
    std::thread::sleep(lease() * 5 / 4);
    scenario.wait_for_answers().with_context(|| what.to_owned())?;
    let then = load.progress()?;
    wait_until(WITHIN, &format!("the disk to respond after {what}"), || Ok(load.progress()? != then))?;
    flowed_on(what, &scenario.windows(from)?)
}

fn the_status_shows_the_grace(cli: &Cli) -> Result<()> {
    let shown = cli.run("cluster show")?;
    ensure!(shown.contains("NO QUORUM") && shown.contains("serves 2 profiles for at least 6d"), "{shown}");
    cli.clone()
        .stale()
        .wait_for_vhba(VHBA, WITHIN, |vhba| vhba.is_admitted() && vhba.director_in_use() != vhba.home())?;
    let text = "Profiles that continue: 2, for at least 6 days 23 hours";
    cli.wait_until("problem list", WITHIN, |problems| problems.to_string().contains(text)).map(drop)
}

fn is_at_home(vhba: &Vhba) -> bool {
    vhba.is_admitted() && vhba.director_in_use() == vhba.home()
}

fn has_lost_quorum(cluster: &Value) -> bool {
    cluster["graceStatus"]["quorumLost"] == true
}

#[test]
fn a_move_waits_until_a_cut_off_server_is_confirmed_off() -> Result<()> {
    for_sites(2, |lab, cli, array| {
        let site = Site::create(cli, array, "shop")?.format()?;
        cli.run_all(["profile update shop --quorum-grace 1h", "profile deploy shop --server s1"])?;
        site.wait_for_starts(lab, &["s1"])?;
        lab.wait_for_grace(1)?;
        cli.must_fail("server confirm-off s1", "it answers on a rail")?;
        lab.partition(&["s1", "d3"], &["s2", "d1", "d2"])?;
        cli.wait_for_cluster(WITHIN, |cluster| !cluster.is_alive("d3") && ["d1", "d2"].contains(&cluster.leader()))?;

        cli.must_fail("profile move shop --server s2 --force --timeout 12s", "confirm-off")?;
        cli.wait_until("problem list", WITHIN, |problems| problems.to_string().contains("REASON_WAITING_FOR_GRACE"))?;
        cli.must_fail("director remove d3", "confirm-off")?;
        site.wait_for_starts(lab, &["s1"]).context("the service must keep its permit, and answer through d3")?;

        lab.script("s1", &format!("sync --file-system {}", site.directory(lab, "s1")))?;
        lab.power_cut("s1")?;
        ensure!(cli.remarks("server confirm-off s1")?.contains("only cut off"), "the confirmation has no warning");
        site.wait_for_starts(lab, &["s1", "s2"])?;
        the_old_server_gets_no_grace_after_its_boot(lab, &site)?;

        lab.heal()?;
        cli.wait_until("server show s1", WITHIN, |server| server["confirmedOff"] != true).map(drop)
    })
}

/// d3 still believes that the profile is on s1, and tells s1 so.
fn the_old_server_gets_no_grace_after_its_boot(lab: &mut Lab, site: &Site) -> Result<()> {
    lab.power_on("s1")?;
    lab.cli("s1")?
        .wait_until("server status", WITHIN, |status| status["assigned"] == true && status["ready"] == false)?;
    std::thread::sleep(lease());
    let shown = lab.cli("d3")?.run("cluster show")?;
    ensure!(shown.contains("d3 cannot serve 1 profile: shop"), "{shown}");
    site.wait_for_starts(lab, &["s1", "s2"])
}

#[test]
#[ignore = "takes ten minutes: `make test-long` runs it"]
fn postgresql_keeps_its_connection_for_ten_minutes_without_a_quorum() -> Result<()> {
    const OUTAGE: Duration = Duration::from_secs(600);
    let layout =
        Layout { san: true, applications: true, control_groups: true, ..Layout::with_servers(3).short_timeouts() };
    in_lab(layout, |lab| {
        let _array = postgresql::deploy(lab)?;
        let cli = lab.any_cli()?;
        cli.run(&format!("profile update {PROFILE} --quorum-grace 1h --wait"))?;
        lab.wait_for_grace(1)?;
        let mut connection = lab.namespace(LAN_HOST_NAME)?.run(|| Connection::open(postgresql::ADDRESS))?;
        connection.query("create table numbers (number serial)")?;
        let home = cli.vhba(VHBA)?.home().to_owned();
        let lost = [lab.layout.another_director(&home)?, home];
        lost.iter().try_for_each(|director| lab.power_cut(director).map(drop))?;
        let during = insert_rows(&mut connection, OUTAGE)?;
        ensure!(has_lost_quorum(&lab.any_cli()?.json("cluster show")?), "the survivor has a quorum");
        lost.iter().try_for_each(|director| lab.power_on(director))?;
        let after = insert_rows(&mut connection, RETURNS_WITHIN)?;
        lab.wait_for_grace(1)?;
        ensure!(connection.query("select count(*) from numbers")? == [(during + after).to_string()], "rows were lost");
        // Processes with a mounted disk cannot end once the array is gone.
        lab.any_cli()?.run(&format!("profile undeploy {PROFILE} --timeout 60s")).map(drop)
    })
}

/// Returns the number of rows.
fn insert_rows(connection: &mut Connection, time: Duration) -> Result<usize> {
    let (start, mut commits) = (Instant::now(), Vec::new());
    while start.elapsed() < time {
        let began = Instant::now();
        connection.query("insert into numbers default values")?;
        commits.push(began.elapsed());
        std::thread::sleep(Duration::from_millis(50));
    }
    println!("{} commits in {time:?}; the longest took {:?}", commits.len(), commits.iter().max());
    Ok(commits.len())
}
