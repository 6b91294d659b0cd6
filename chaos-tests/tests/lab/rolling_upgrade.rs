//! `cluster upgrade`, and an upgrade from the previous release with a rollback, under TCP traffic, disk I/O and API writes.

use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use serde_json::Value;
use twinrail_lab::consistency::running::RunningLoad;
use twinrail_lab::measure::clock;
use twinrail_lab::programs::{build_release, copy_as_other_build, version_of};
use twinrail_lab::scenario::{RETURNS_WITHIN, Scenario, flowed_on, longest_gap_ms, wait_until};
use twinrail_lab::storage::{PROFILE, add_array};
use twinrail_lab::{Cli, Lab, Layout, remnants, setting};

const DIRECTORS: [&str; 3] = ["d1", "d2", "d3"];
const STEP_WITHIN: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(100);

#[test]
fn an_upgrade_outlives_its_client_and_the_leader_and_stops_at_a_surprise() -> Result<()> {
    let _place = remnants::place()?;
    let mut lab = Lab::build(layout())?;
    let (current, next) = (lab.programs.twinrail()?.to_owned(), lab.run_dir().join("next"));
    let version = copy_as_other_build(&current, &next)?;
    for director in DIRECTORS {
        lab.launch(director)?.program = Some(install(&lab, director, &current)?);
    }
    under_load(lab, |scenario| {
        let cli = scenario.cli()?;
        scenario.lab.stop("s1")?;
        wait_until(RETURNS_WITHIN, "the refusal without an agent", || {
            Ok(cli.must_fail("cluster upgrade --restart-all --dry-run", "s1 cannot follow").is_ok())
        })?;
        scenario.lab.start("s1")?;
        let lab = &scenario.lab;
        lab.wait_for_kernel("web-1")?;
        ensure!(cli.json("cluster show")?["upgradeUnfinalized"].is_null(), "a new cluster is not finalised");
        install(lab, "d2", &next)?;
        cli.must_fail("cluster upgrade", "install the same version")?;
        DIRECTORS.iter().try_for_each(|it| install(lab, it, &next).map(drop))?;
        let leader = cli.leader()?;
        let planned = cli.json("cluster upgrade --dry-run")?;
        ensure!(planned["restarted"][2] == leader || cli.leader()? != leader, "{leader} is not last: {planned}");
        ensure!(!cli.run("director list")?.contains(&version), "the dry run restarted a director");
        upgrade_with_a_killed_client(lab)?;
        cli.wait_until("director list", RETURNS_WITHIN, |it| {
            [version.as_str(), "ADMIN_STATE_ENABLED"].iter().all(|word| it.to_string().matches(word).count() == 3)
        })?;
        ensure!(cli.run("cluster upgrade")?.contains("already run"), "a second run restarted a director");
        cancel_an_upgrade(lab)?;

        // This version passes the checks, and fails to start.
        let broken = lab.run_dir().join("broken");
        std::fs::write(&broken, format!("#!/bin/sh\n[ $1 = check-config ] && exec '{}' \"$@\"\n", current.display()))?;
        std::fs::set_permissions(&broken, PermissionsExt::from_mode(0o755))?;
        DIRECTORS.iter().try_for_each(|it| install(lab, it, &broken).map(drop))?;
        cli.must_fail("cluster upgrade --timeout 10s", "after 0 of 3 directors: it did not answer after its restart")?;
        let cli = workstation(lab)?;
        let failed = wait_for_upgrade(&cli, "TASK_STATE_FAILED")?;
        cli.must_fail(&format!("task wait {failed}"), "twinrail director resume")?;
        cli.must_fail("cluster upgrade", "nothing was changed").map(drop)
    })
}

fn upgrade_with_a_killed_client(lab: &Lab) -> Result<()> {
    let cli = workstation(lab)?;
    let task = start_and_kill_client(lab, &["cluster", "upgrade"])?;
    wait_for_upgrade(&cli, "(2 of 3)")?;
    // The last director is the leader, so another one must take the task over.
    let remarks = cli.remarks("cluster upgrade")?;
    ensure!(remarks.contains("already running"), "the command did not follow the task: {remarks}");
    cli.run(&format!("task wait {task}")).map(drop)
}

fn cancel_an_upgrade(lab: &Lab) -> Result<()> {
    let cli = workstation(lab)?;
    let task = start_and_kill_client(lab, &["cluster", "upgrade", "--restart-all"])?;
    wait_for_upgrade(&cli, "checking")?;
    cli.run("cluster upgrade --cancel")?;
    cli.must_fail(&format!("task wait {task}"), "did not complete")?;
    cli.must_fail("cluster upgrade --cancel", "no upgrade is running")?;
    cli.run_all(DIRECTORS.map(|director| format!("director resume {director}")))?;
    wait_until(STEP_WITHIN, "healthy directors", || Ok(cli.run("cluster upgrade --dry-run").is_ok()))
}

/// Returns the name of the task.
fn start_and_kill_client(lab: &Lab, arguments: &[&str]) -> Result<String> {
    let _killed_when_dropped = lab.spawn("d1", "upgrade", lab.programs.twinrail()?, arguments)?;
    wait_for_upgrade(&workstation(lab)?, "(1 of 3)")
}

/// Waits for an open upgrade whose JSON has these words, and returns its name.
fn wait_for_upgrade(cli: &Cli, words: &str) -> Result<String> {
    let find = |tasks: &Value| {
        let upgrade = tasks.as_array()?.iter().find(|task| task["kind"] == "TASK_KIND_UPGRADE")?;
        upgrade["name"].as_str().filter(|_| upgrade.to_string().contains(words)).map(str::to_owned)
    };
    find(&cli.wait_until("task list --open", STEP_WITHIN, |tasks| find(tasks).is_some())?).context("no upgrade")
}

/// Upgrades a cluster with `cluster upgrade`, rolls it back, upgrades it again and finalises it.
#[test]
#[ignore = "it builds 0.5: `make test-long` runs it"]
fn from_0_5_and_back() -> Result<()> {
    // The build would starve other labs.
    let _turn = remnants::turn()?;
    setting::share();
    let old = build_release("272c419")?;
    let mut lab = Lab::build(Layout { default_grace: true, ..layout() })?;
    let new = lab.programs.twinrail()?.to_owned();
    for director in DIRECTORS {
        lab.launch(director)?.program = Some(install(&lab, director, &old)?);
    }
    lab.launch("s1")?.program = Some(old.clone());
    under_load(lab, |scenario| {
        let lab = &mut scenario.lab;
        restart_directors_into(lab, &new)?;
        restart_agent_into(lab, &new)?;

        restart_agent_into(lab, &old)?;
        restart_directors_into(lab, &old)?;

        restart_directors_into(lab, &new)?;
        restart_agent_into(lab, &new)?;
        let cli = lab.any_cli()?;
        cli.run_past_refusal("cluster finalize", "does not support", RETURNS_WITHIN)?;
        cli.wait_until("cluster show", RETURNS_WITHIN, |cluster| cluster["upgradeUnfinalized"].is_null())?;
        ensure!(cli.json("cluster show")?["quorumGrace"] == "604800s", "the cluster did not get the default grace");
        cli.run("profile update web-1 --description upgraded")?;

        restart_agent_into(lab, &old)?;
        cli.run("profile create copy --own-network")?;
        for change in ["profile deploy copy --server s1", "profile update web-1 --own-network --force"] {
            cli.must_fail(change, "s1 needs a newer agent")?;
        }
        restart_agent_into(lab, &new)
    })
}

fn restart_directors_into(lab: &Lab, program: &Path) -> Result<()> {
    for director in DIRECTORS {
        install(lab, director, program)?;
    }
    let cli = workstation(lab)?;
    wait_until(STEP_WITHIN, "healthy directors", || Ok(cli.run("cluster upgrade --dry-run").is_ok()))?;
    cli.run("cluster upgrade")?;
    let version = version_of(program)?;
    cli.wait_until("director list", RETURNS_WITHIN, |list| list.to_string().matches(&version).count() == 3)?;
    same_state(lab)
}

fn restart_agent_into(lab: &mut Lab, program: &Path) -> Result<()> {
    lab.stop("s1")?;
    lab.launch("s1")?.program = Some(program.to_owned());
    lab.start("s1")?;
    let version = version_of(program)?;
    lab.any_cli()?.wait_until("server show s1", RETURNS_WITHIN, |server| server.to_string().contains(&version))?;
    lab.wait_for_kernel("web-1")
}

fn layout() -> Layout {
    Layout { san: true, ..Layout::with_servers(1).short_timeouts() }
}

fn install(lab: &Lab, director: &str, program: &Path) -> Result<PathBuf> {
    let link = lab.run_dir().join(format!("twinrail-{director}"));
    _ = std::fs::remove_file(&link);
    symlink(program, &link)?;
    Ok(link)
}

fn workstation(lab: &Lab) -> Result<Cli> {
    let endpoints: Result<Vec<String>> = DIRECTORS.iter().map(|it| lab.endpoint(it)).collect();
    Ok(lab.cli("s1")?.with_endpoint(&endpoints?.join(",")))
}

fn same_state(lab: &Lab) -> Result<()> {
    wait_until(RETURNS_WITHIN, "d1 and d3 to be at the same revision", || {
        let [first, last] = ["d1", "d3"].map(|it| lab.cli(it)?.json("cluster show --state-hash"));
        let (first, last) = (first?, last?);
        let is_comparable = first["stateRevision"] == last["stateRevision"];
        ensure!(!is_comparable || first["stateHash"] == last["stateHash"], "the releases have different states");
        Ok(is_comparable)
    })
}

/// Fails if `work` breaks a TCP connection, fails or corrupts disk I/O, or loses an acknowledged change.
fn under_load(mut lab: Lab, work: impl FnOnce(&mut Scenario) -> Result<()>) -> Result<()> {
    let cards = Scenario::deploy_in(&mut lab, &["s1"])?;
    Scenario::new(lab).check(|scenario| {
        let (cli, done) = (workstation(&scenario.lab)?, AtomicBool::new(false));
        let _array = add_array(&scenario.lab, &cli, None, &[(1, 16)])?;
        cli.run(&format!("profile deploy {PROFILE} --server s1"))?;
        let disk = RunningLoad::start_paced(&scenario.lab.export(&cli, 1)?, 1, PAUSE)?;
        scenario.watch(cards)?;
        let start = clock::now();
        let written = std::thread::scope(|scope| {
            let writer = scope.spawn(|| {
                let names = (0..).map(|it| format!("written-{it}")).take_while(|_| !done.load(Ordering::Relaxed));
                let names = names.inspect(|_| std::thread::sleep(3 * PAUSE));
                names.filter(|it| cli.run(&format!("profile create {it}")).is_ok()).collect::<Vec<_>>()
            });
            let result = work(scenario);
            done.store(true, Ordering::Relaxed);
            result.and(writer.join().map_err(|_| anyhow!("the writer panicked")))
        })?;
        let (windows, tally, stored) = (scenario.windows(start)?, disk.finish()?, cli.run("profile list")?);
        println!(
            "{} changes, {} disk writes; longest gap {} ms",
            written.len(),
            tally.writes,
            longest_gap_ms(&windows)
        );
        let is_stored = |name: &String| stored.split_whitespace().any(|it| it == name);
        ensure!(!written.is_empty() && written.iter().all(is_stored), "an acknowledged change is lost");
        ensure!(
            tally.errors == 0 && tally.violations.is_empty(),
            "{} I/O errors, {:?}",
            tally.errors,
            tally.violations
        );
        flowed_on("the upgrade", &windows)?;
        scenario.finish_unbroken().map(drop)
    })
}
