//! When other stores have continued or return beside a recovered store, one cluster results and loses no change. If
//! each side has changes that the other lacks, an operator chooses.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use twinrail_lab::cluster::ELECTS_WITHIN;
use twinrail_lab::scenario::{Scenario, eventually};
use twinrail_lab::{Cli, Lab, Layout, setting};

use crate::harness::with_traffic;
use crate::steps::{all_vote, copy_store, replace, says, set_back};

const NAMES: [&str; 3] = ["d1", "d2", "d3"];
/// Longer than two clusters need to notice each other.
const BOTH_SIDES_WOULD_LEAD: Duration = Duration::from_secs(12);

/// Longer than the timeout of a starting director's probe.
const ANSWERS_LATE: Duration = Duration::from_secs(2);

/// Long enough for two directors to start, probe their peers and hold an election.
const TIME_TO_ELECT: Duration = Duration::from_secs(6);

/// With a server whose traffic is watched.
fn watched(test: impl FnOnce(&mut Scenario) -> Result<()>) -> Result<()> {
    with_traffic(Layout::with_servers(1).short_timeouts(), &["s1"], test)
}

fn recover(lab: &Lab, director: &str) -> Result<()> {
    let config = lab.run_dir().join(format!("{director}.toml"));
    lab.cli(director)?.run(&format!("cluster recover --config {} --yes", config.display())).map(drop)
}

fn leads(lab: &Lab, director: &str) -> Result<Cli> {
    let cli = lab.cli(director)?;
    cli.wait_for_cluster(ELECTS_WITHIN, |cluster| cluster.leader() == director)?;
    Ok(cli)
}

/// Recovers and starts a director while all are off, and waits until it leads.
fn recover_alone(lab: &mut Lab, director: &str) -> Result<Cli> {
    recover(lab, director)?;
    lab.start(director)?;
    leads(lab, director)
}

/// Starts two directors with their own stores, and waits until the first one knows a leader.
fn go_on(lab: &mut Lab, [first, second]: [&str; 2]) -> Result<Cli> {
    lab.start(first)?;
    lab.start(second)?;
    let cli = lab.cli(first)?;
    cli.wait_for_cluster(ELECTS_WITHIN, |cluster| !cluster.leader().is_empty())?;
    Ok(cli)
}

/// The recovered director stops before any other joins it, and the others continue with their own stores.
#[test]
#[ignore = "a variant of a recovery procedure: `make test-long` runs it"]
fn a_recovered_director_joins_those_who_went_on() -> Result<()> {
    watched(|scenario| {
        let lab = &mut scenario.lab;
        NAMES.iter().try_for_each(|name| lab.kill(name))?;
        recover_alone(lab, "d1")?;
        lab.kill("d1")?;
        let cli = go_on(lab, ["d2", "d3"])?;
        cli.run("lan create acknowledged --port lan0")?;

        lab.start("d1")?;
        let own = lab.cli("d1")?;
        all_vote(&own)?;
        own.run("lan show acknowledged")?;
        scenario.wait_for_answers()
    })
}

/// Servers follow each side in turn. They end up with the running cluster, although the other had higher epochs.
#[test]
fn where_both_have_changes_the_living_cluster_stays_and_an_operator_chooses() -> Result<()> {
    watched(|scenario| {
        let lab = &mut scenario.lab;
        NAMES.iter().try_for_each(|name| lab.kill(name))?;
        recover_alone(lab, "d1")?.run("lan create alone --port lan0")?;
        scenario.wait_for_answers()?;
        let lab = &mut scenario.lab;
        lab.kill("d1")?;
        let cli = go_on(lab, ["d2", "d3"])?;
        cli.run("lan create together --port lan0")?;
        scenario.wait_for_answers()?;

        let lab = &mut scenario.lab;
        lab.start("d1")?;
        says(lab, "d1", "The changes on one side must be discarded")?;
        // Nor does it win when all power is lost, and it is the first one that is back.
        NAMES.iter().try_for_each(|name| lab.kill(name))?;
        lab.start("d1")?;
        leads(lab, "d1")?;
        // Alone it is not a majority, so d1 stays the leader.
        lab.start("d2")?;
        says(lab, "d2", "it lacks changes that are in this store")?;
        lab.start("d3")?;
        eventually(ELECTS_WITHIN, "the others' cluster", || Ok(cli.run("lan show together").ok()))?;
        scenario.wait_for_answers()
    })
}

#[test]
#[ignore = "a variant of a recovery procedure: `make test-long` runs it"]
fn old_stores_that_come_back_with_a_recovered_one_acknowledge_nothing_beside_it() -> Result<()> {
    start_at_once(&["d1"])
}

#[test]
#[ignore = "a variant of a recovery procedure: `make test-long` runs it"]
fn directors_that_were_all_recovered_acknowledge_nothing_beside_each_other() -> Result<()> {
    start_at_once(&NAMES)
}

/// Starts all directors together, while clients write to each.
fn start_at_once(recovered: &[&str]) -> Result<()> {
    watched(|scenario| {
        let lab = &mut scenario.lab;
        NAMES.iter().try_for_each(|name| lab.kill(name))?;
        recovered.iter().try_for_each(|name| recover(lab, name))?;
        // The recovered one last: the others have looked for it already.
        NAMES.iter().rev().try_for_each(|name| lab.start(name))?;
        let acknowledged = work_on_each(lab, &NAMES)?;
        ensure!(!acknowledged.is_empty(), "nothing could be changed");
        for name in NAMES {
            all_vote(&lab.cli(name)?)?;
        }
        let there = lab.cli("d1")?.run("lan list")?;
        let lost: Vec<&String> =
            acknowledged.iter().map(|it| &it.0).filter(|it| !there.contains(it.as_str())).collect();
        ensure!(lost.is_empty(), "acknowledged and lost: {lost:?} of {acknowledged:?}");
        scenario.wait_for_answers()
    })
}

/// Two directors had new disks in the recovered cluster and get their old disks back. Their votes do not count, so they
/// cannot continue as a majority.
#[test]
#[ignore = "a variant of a recovery procedure: `make test-long` runs it"]
fn a_store_can_be_recovered_beside_disks_that_came_back() -> Result<()> {
    watched(|scenario| {
        let lab = &mut scenario.lab;
        NAMES.iter().try_for_each(|name| lab.kill(name))?;
        let copies = [copy_store(lab, "d2")?, copy_store(lab, "d3")?];
        ["d2", "d3"].into_iter().try_for_each(|name| std::fs::remove_dir_all(lab.run_dir().join(name)))?;
        recover_alone(lab, "d1")?;
        ["d2", "d3"].into_iter().try_for_each(|name| lab.start(name))?;
        all_vote(&lab.cli("d1")?)?;
        NAMES.iter().try_for_each(|name| lab.kill(name))?;
        ["d2", "d3"].into_iter().zip(&copies).try_for_each(|(name, copy)| set_back(lab, name, copy))?;
        lab.start("d1")?;
        // They would go on together if they did not hear of it.
        lab.cli("d1")?.wait_until("cluster show", ELECTS_WITHIN, |_| true)?;
        ["d2", "d3"].into_iter().try_for_each(|name| lab.start(name))?;
        ["d2", "d3"].into_iter().try_for_each(|name| says(lab, name, "replaced the local state"))?;

        lab.kill("d1")?;
        recover(lab, "d1")?;
        lab.start("d1")?;
        all_vote(&lab.cli("d1")?)?;
        scenario.wait_for_answers()
    })
}

/// The recovered store lacks changes that the others have, and two cables are cut: d3 does not hear of it.
#[test]
#[ignore = "a variant of a recovery procedure: `make test-long` runs it"]
fn a_recovered_director_gives_way_before_a_majority_of_which_it_hears_one() -> Result<()> {
    watched(|scenario| {
        let lab = &mut scenario.lab;
        NAMES.iter().try_for_each(|name| lab.kill(name))?;
        let copy = copy_store(lab, "d1")?;
        NAMES.iter().try_for_each(|name| lab.start(name))?;
        let cli = lab.cli("d1")?;
        all_vote(&cli)?;
        cli.run("lan create lacking --port lan0")?;
        NAMES.iter().try_for_each(|name| lab.kill(name))?;
        set_back(lab, "d1", &copy)?;
        recover_alone(lab, "d1")?;

        lab.partition(&["d1"], &["d3"])?;
        lab.start("d2")?;
        lab.start("d3")?;
        let acknowledged = work_on_each(lab, &["d2", "d3"])?;
        let by_d1 = |it: &&(String, Instant)| it.0.starts_with("d1-");
        let last = acknowledged.iter().filter(by_d1).map(|it| it.1).max();
        let first = acknowledged.iter().filter(|it| !by_d1(it)).map(|it| it.1).min();
        ensure!(first.is_some(), "the others do not go on: {acknowledged:?}");
        ensure!(last < first, "two clusters acknowledged changes beside each other: {acknowledged:?}");
        scenario.wait_for_answers()
    })
}

/// Creates LANs on each director until its cluster has lived for a while, and one of the `awaited` has acknowledged one. Answers those that were
/// acknowledged, and when.
fn work_on_each(lab: &Lab, awaited: &[&str]) -> Result<Vec<(String, Instant)>> {
    let clis = NAMES.iter().map(|name| Ok((*name, lab.cli(name)?))).collect::<Result<Vec<_>>>()?;
    let (start, served) = (Instant::now(), AtomicBool::new(false));
    let lasts =
        || if served.load(Ordering::Relaxed) { BOTH_SIDES_WOULD_LEAD } else { setting::patience(ELECTS_WITHIN) };
    let work = |name: &str, cli: &Cli| {
        let lans = (0..).map(|number| format!("{name}-{number}-end")).take_while(|_| start.elapsed() < lasts());
        let done = |lan: String| {
            cli.run(&format!("lan create {lan} --port lan0")).ok()?;
            served.fetch_or(awaited.contains(&name), Ordering::Relaxed);
            Some((lan, Instant::now()))
        };
        lans.filter_map(done).collect::<Vec<_>>()
    };
    let work = &work;
    Ok(std::thread::scope(|scope| {
        let each: Vec<_> = clis.iter().map(|(name, cli)| scope.spawn(move || work(name, cli))).collect();
        each.into_iter().flat_map(|it| it.join().expect("it does not panic")).collect()
    }))
}

/// A director briefly leads from a copy made when it was the only voter. The others lose nothing, and its own new
/// changes are not discarded without an operator.
#[test]
#[ignore = "a variant of a recovery procedure: `make test-long` runs it"]
fn a_copy_from_when_one_voted_alone_takes_nothing_back() -> Result<()> {
    watched(|scenario| {
        let lab = &mut scenario.lab;
        NAMES.iter().try_for_each(|name| lab.kill(name))?;
        recover_alone(lab, "d1")?;
        lab.kill("d1")?;
        let copy = copy_store(lab, "d1")?;
        lab.start("d1")?;
        leads(lab, "d1")?;
        let others = go_on(lab, ["d2", "d3"])?;
        all_vote(&others)?;
        others.run("lan create together --port lan0")?;

        NAMES.iter().try_for_each(|name| lab.kill(name))?;
        set_back(lab, "d1", &copy)?;
        lab.start("d1")?;
        let alone = leads(lab, "d1")?;
        // More than the others have made since the copy.
        (0..40).try_for_each(|number| alone.run(&format!("lan create alone-{number} --port lan0")).map(drop))?;
        go_on(lab, ["d2", "d3"])?;
        says(lab, "d1", "The changes on one side must be discarded")?;
        for name in ["d2", "d3"] {
            lab.cli(name)?.run("lan show together")?;
        }
        scenario.wait_for_answers()
    })
}

/// Identities assigned after the snapshots are quarantined.
#[test]
fn directors_that_were_all_set_back_together_give_nothing_twice() -> Result<()> {
    watched(|scenario| {
        let lab = &mut scenario.lab;
        NAMES.iter().try_for_each(|name| lab.kill(name))?;
        let copies = NAMES.iter().map(|name| copy_store(lab, name)).collect::<Result<Vec<_>>>()?;
        NAMES.iter().try_for_each(|name| lab.start(name))?;
        let cli = lab.cli("d1")?;
        all_vote(&cli)?;
        cli.run("profile create later --template web")?;
        let later = cli.vnic("later", "eth0")?.mac;

        NAMES.iter().try_for_each(|name| lab.kill(name))?;
        NAMES.iter().zip(&copies).try_for_each(|(name, copy)| set_back(lab, name, copy))?;
        recover_alone(lab, "d1")?;
        ["d2", "d3"].into_iter().try_for_each(|name| lab.start(name))?;
        all_vote(&cli)?;
        cli.run("profile create next --template web")?;
        let next = cli.vnic("next", "eth0")?.mac;
        ensure!(next != later, "{later} is given twice");
        scenario.wait_for_answers()
    })
}

/// Two of three directors are rolled back and continue. The third, with newer changes, is refused and logs what to do.
/// The operator keeps its changes.
#[test]
fn a_majority_that_was_set_back_does_not_mix_with_who_has_more() -> Result<()> {
    two_set_back((1, 8), |lab, _, third| {
        NAMES.iter().try_for_each(|name| lab.kill(name))?;
        ["d1", "d2"].into_iter().try_for_each(|name| std::fs::remove_dir_all(lab.run_dir().join(name)))?;
        recover_alone(lab, "d3")?;
        ["d1", "d2"].into_iter().try_for_each(|name| lab.start(name))?;
        all_vote(third)?;
        third.run("lan show late-0").map(drop)
    })
}

/// The new leader's log is still shorter than the third director's. The operator discards the third's changes.
#[test]
#[ignore = "a variant of a recovery procedure: `make test-long` runs it"]
fn a_majority_that_was_set_back_does_not_mix_with_who_has_much_more() -> Result<()> {
    two_set_back((30, 1), |lab, cli, third| {
        lab.kill("d3")?;
        replace(lab, cli, "d3", 4)?;
        all_vote(cli)?;
        third.run("lan show other-0").map(drop)
    })
}

/// `late`: the number of changes that only d3 has. `others`: the number that d1 and d2 make after their rollback.
fn two_set_back((late, others): (usize, usize), choose: impl FnOnce(&mut Lab, &Cli, &Cli) -> Result<()>) -> Result<()> {
    watched(|scenario| {
        let lab = &mut scenario.lab;
        NAMES.iter().try_for_each(|name| lab.kill(name))?;
        let copies = [copy_store(lab, "d1")?, copy_store(lab, "d2")?];
        let cli = go_on(lab, ["d1", "d2"])?;
        lab.start("d3")?;
        all_vote(&cli)?;
        (0..late).try_for_each(|number| cli.run(&format!("lan create late-{number} --port lan0")).map(drop))?;
        // That an entry is committed reaches its disk with a later entry.
        for number in 0..2 {
            cli.run(&format!("qos create later-{number} --max-mbps 1"))?;
            lab.cli("d3")?.wait_until(&format!("qos show later-{number} --stale"), ELECTS_WITHIN, |_| true)?;
        }
        NAMES.iter().try_for_each(|name| lab.kill(name))?;

        ["d1", "d2"].into_iter().zip(&copies).try_for_each(|(name, copy)| set_back(lab, name, copy))?;
        let cli = go_on(lab, ["d1", "d2"])?;
        (0..others).try_for_each(|number| cli.run(&format!("lan create other-{number} --port lan0")).map(drop))?;
        lab.start("d3")?;
        says(lab, "d3", "lack changes that this store has")?;
        cli.wait_until("cluster show", ELECTS_WITHIN, |cluster| {
            cluster["directors"].as_array().is_some_and(|it| it.iter().any(|it| it["vote"] == "VOTE_REFUSED"))
        })?;
        let third = lab.cli("d3")?;
        third.run("lan show late-0 --stale")?;
        ensure!(third.run("lan show other-0 --stale").is_err(), "the two histories were mixed");
        choose(lab, &cli, &third)?;
        scenario.wait_for_answers()
    })
}

/// Its store is an older copy, from before the recovery.
#[test]
#[ignore = "a variant of a recovery procedure: `make test-long` runs it"]
fn a_recovered_director_that_was_set_back_gets_the_clusters_state() -> Result<()> {
    watched(|scenario| {
        let lab = &mut scenario.lab;
        NAMES.iter().try_for_each(|name| lab.kill(name))?;
        let copy = copy_store(lab, "d1")?;
        recover_alone(lab, "d1")?;
        lab.start("d2")?;
        lab.start("d3")?;
        let cli = lab.cli("d2")?;
        all_vote(&cli)?;
        cli.run("lan create acknowledged --port lan0")?;

        lab.kill("d1")?;
        set_back(lab, "d1", &copy)?;
        lab.start("d1")?;
        let own = lab.cli("d1")?;
        all_vote(&own)?;
        own.run("lan show acknowledged")?;
        scenario.check_traffic()
    })
}

/// One was set back and another one was off: the third one has all, and leads. It is in reach before the two are a majority, as
/// the promise demands, and cannot stand for election until they have had time to elect each other.
#[test]
#[ignore = "a variant of a recovery procedure: `make test-long` runs it"]
fn what_only_one_director_has_is_not_lost_when_all_start_anew() -> Result<()> {
    watched(|scenario| {
        let lab = &mut scenario.lab;
        lab.kill("d3")?;
        let copy = copy_store(lab, "d3")?;
        lab.start("d3")?;
        let cli = lab.cli("d1")?;
        all_vote(&cli)?;
        lab.kill("d2")?;
        // With the second change the disk learns that the first is committed.
        cli.run_all(["lan create acknowledged --port lan0", "lan create later --port lan0"])?;
        lab.kill("d3")?;
        set_back(lab, "d3", &copy)?;
        lab.kill("d1")?;
        ["d2", "d3"].into_iter().try_for_each(|other| lab.drop_connections_to("d1", other))?;
        lab.start("d1")?;
        cli.wait_until("lan show acknowledged --stale", ELECTS_WITHIN, |_| true)?;
        ["d3", "d2"].into_iter().try_for_each(|name| lab.start(name))?;
        std::thread::sleep(TIME_TO_ELECT);
        lab.admit_connections("d1")?;
        for name in NAMES {
            let cli = lab.cli(name)?;
            all_vote(&cli)?;
            cli.run("lan show acknowledged")?;
        }
        scenario.wait_for_answers()
    })
}

/// Two of them get the stores back that they had before the recovery, and those have a change that it lacks: nothing of either side is lost
/// before an operator has chosen, though the third one takes seconds to answer.
#[test]
#[ignore = "a variant of a recovery procedure: `make test-long` runs it"]
fn old_stores_wait_beside_a_cluster_that_others_had_joined() -> Result<()> {
    watched(|scenario| {
        let lab = &mut scenario.lab;
        let others = ["d2", "d3"];
        lab.kill("d1")?;
        let cli = lab.cli("d2")?;
        cli.wait_until("lan create late --port lan0 --request-id late", ELECTS_WITHIN, |_| true)?;
        others.iter().try_for_each(|name| lab.kill(name))?;
        let keep = |lab: &Lab, name: &str, from: &str, to: &str| {
            let folder = |which: &str| lab.run_dir().join(format!("{name}{which}"));
            std::fs::rename(folder(from), folder(to))
        };
        others.iter().try_for_each(|name| keep(lab, name, "", "-old"))?;
        recover(lab, "d1")?;
        NAMES.iter().try_for_each(|name| lab.start(name))?;
        let recovered = lab.cli("d1")?;
        all_vote(&recovered)?;
        recovered.run("lan create acknowledged --port lan0")?;

        for name in others {
            lab.kill(name)?;
            keep(lab, name, "", "-joined")?;
            keep(lab, name, "-old", "")?;
        }
        lab.drop_connections("d1", &["input"])?;
        others.iter().try_for_each(|name| lab.start(name))?;
        std::thread::sleep(ANSWERS_LATE);
        lab.admit_connections("d1")?;
        says(lab, "d2", "does not vote until the conflict is resolved")?;
        for cli in [&cli, &recovered] {
            cli.wait_for_cluster(ELECTS_WITHIN, |cluster| cluster.leader.is_empty())?;
        }
        std::thread::sleep(BOTH_SIDES_WOULD_LEAD);
        ensure!(cli.run("lan create another --port lan0").is_err(), "the old stores went on");

        for name in others {
            lab.kill(name)?;
            keep(lab, name, "", "-old")?;
            keep(lab, name, "-joined", "")?;
            lab.start(name)?;
        }
        all_vote(&recovered)?;
        recovered.run("lan show acknowledged")?;
        scenario.wait_for_answers()
    })
}
