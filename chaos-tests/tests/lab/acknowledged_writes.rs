//! An acknowledged write survives any later failure; a write repeated with its request id takes effect once.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tonic::transport::Channel;
use twinrail_chaos_tests::lab::api::Api;
use twinrail_chaos_tests::lab::cluster::ELECTS_WITHIN;
use twinrail_chaos_tests::lab::remnants;
use twinrail_chaos_tests::lab::scenario::{Scenario, eventually};
use twinrail_chaos_tests::lab::{Lab, Layout};
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::server_service_client::ServerServiceClient;

/// Well below the most servers that a cluster takes.
const MOST_WRITES: usize = 700;
/// So many are acknowledged before a director loses its power, and as many after it.
const ENOUGH_WRITES: usize = 30;
const WRITERS: usize = 8;
const PAUSES: usize = 8;
/// Longer than until another one leads.
const PAUSE: Duration = Duration::from_millis(350);
const BETWEEN_PAUSES: Duration = Duration::from_millis(700);

#[test]
fn acknowledged_writes_survive_a_minority_and_then_everybody() -> Result<()> {
    let _place = remnants::place()?;
    let mut lab = Lab::build(Layout::default())?;
    lab.start_cluster()?;
    Scenario::new(lab).check(|scenario| {
        let acknowledged = Mutex::new(BTreeSet::new());
        for round in 0..3 {
            // A director that lives through the round takes the writes: each time another one is lost, the leader first.
            let leader = scenario.cli()?.leader()?;
            let names = scenario.lab.layout.director_names();
            let writer = names.iter().find(|name| **name != leader).context("only one director")?;
            write_through_a_loss(scenario, writer, &leader, round, &acknowledged)?;
            scenario.return_director(&leader)?;
        }
        let acknowledged = acknowledged.into_inner()?;
        let missing = missing(scenario, &acknowledged)?;
        ensure!(missing.is_empty(), "acknowledged, and gone after a minority was lost: {missing:?}");

        let names = scenario.lab.layout.director_names();
        names.iter().try_for_each(|name| scenario.lab.power_cut(name).map(drop))?;
        names.iter().try_for_each(|name| scenario.lab.power_on(name))?;
        scenario.cli()?.wait_for_cluster(ELECTS_WITHIN, |cluster| names.iter().all(|name| cluster.is_alive(name)))?;
        let missing = self::missing(scenario, &acknowledged)?;
        ensure!(missing.is_empty(), "acknowledged, and gone after all power was lost: {missing:?}");
        println!("{} acknowledged writes, all there", acknowledged.len());
        Ok(())
    })
}

/// Writes one server after another through one director, while another loses its power in the middle.
fn write_through_a_loss(
    scenario: &mut Scenario,
    writer: &str,
    lost: &str,
    round: usize,
    acknowledged: &Mutex<BTreeSet<String>>,
) -> Result<()> {
    let api = scenario.lab.api(writer)?;
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let writing = scope.spawn(|| write_until(&api, round, &stop, acknowledged));
        let before = wait_for_writes(acknowledged);
        let cut = scenario.lab.power_cut(lost);
        let after = wait_for_writes(acknowledged);
        stop.store(true, Ordering::Relaxed);
        before.and(cut).and(after)?;
        writing.join().map_err(|_| anyhow::anyhow!("the writer panicked"))?
    })
}

fn wait_for_writes(acknowledged: &Mutex<BTreeSet<String>>) -> Result<()> {
    let count = || anyhow::Ok(acknowledged.lock().map_err(|_| anyhow::anyhow!("poisoned"))?.len());
    let before = count()?;
    eventually(
        ELECTS_WITHIN,
        "more changes are acknowledged",
        || Ok((count()? >= before + ENOUGH_WRITES).then_some(())),
    )
}

fn write_until(api: &Api, round: usize, stop: &AtomicBool, acknowledged: &Mutex<BTreeSet<String>>) -> Result<()> {
    api.run(async |channel| {
        let mut client = ServerServiceClient::new(channel);
        for number in 0..MOST_WRITES / 3 {
            if stop.load(Ordering::Relaxed) {
                break;
            }
            let server_id = format!("w{round}-{number}");
            let request = v1::CreateServerRequest {
                server_id: server_id.clone(),
                server: Some(v1::Server::default()),
                request_id: server_id.clone(),
                ..Default::default()
            };
            // Refused or unknown is not acknowledged: it may be there, or not.
            if client.create_server(request).await.is_ok() {
                acknowledged.lock().map_err(|_| anyhow::anyhow!("poisoned"))?.insert(server_id);
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(())
    })
}

/// What of these is not there.
fn missing(scenario: &Scenario, acknowledged: &BTreeSet<String>) -> Result<Vec<String>> {
    let servers = scenario.cli()?.json("server list")?;
    let servers = servers.as_array().context("`server list` prints no list")?;
    let there: BTreeSet<&str> =
        servers.iter().filter_map(|server| server["name"].as_str()?.strip_prefix("servers/")).collect();
    Ok(acknowledged.iter().filter(|name| !there.contains(name.as_str())).cloned().collect())
}

/// A leader that hangs for longer than an election takes is deposed while it makes changes. Whoever asked for them hears nothing of that.
#[test]
fn a_leader_that_is_deposed_in_the_middle_of_a_call_is_no_error() -> Result<()> {
    let _place = remnants::place()?;
    let mut lab = Lab::build(Layout::default())?;
    lab.start_cluster()?;
    Scenario::new(lab).check(|scenario| {
        let stop = AtomicBool::new(false);
        let terms = Mutex::new(BTreeSet::new());
        let (lab, names) = (&scenario.lab, scenario.lab.layout.director_names());
        let write = |writer: usize| write_without_rest(lab, &names[writer % names.len()], writer, &stop);
        let write = &write;
        let answers = std::thread::scope(|scope| {
            let writing: Vec<_> = (0..WRITERS).map(|writer| scope.spawn(move || write(writer))).collect();
            let paused = pause_leaders(scenario, &terms);
            stop.store(true, Ordering::Relaxed);
            let answers: Result<Vec<_>> =
                writing.into_iter().map(|it| it.join().map_err(|_| anyhow::anyhow!("a writer panicked"))?).collect();
            paused.and(answers)
        })?;
        let (made, refused): (Vec<_>, Vec<_>) = answers.into_iter().flatten().partition(|it| it.is_none());
        let terms = terms.into_inner()?.len();
        println!("{} changes over {terms} leaders' pauses", made.len());
        ensure!(refused.is_empty(), "{} of {} failed: {:?}", refused.len(), made.len() + refused.len(), refused[0]);
        ensure!(terms > 1 && made.len() > 50, "{terms} leaders, {} changes: too few to say anything", made.len());
        Ok(())
    })
}

/// What each call was answered with, if not by what it asked for.
fn write_without_rest(lab: &Lab, director: &str, writer: usize, stop: &AtomicBool) -> Result<Vec<Option<String>>> {
    lab.api(director)?.run(async |channel| {
        let mut client = ServerServiceClient::new(channel);
        let mut answers = Vec::new();
        while !stop.load(Ordering::Relaxed) && answers.len() < MOST_WRITES / WRITERS {
            let server_id = format!("p{writer}-{}", answers.len());
            let server = Some(v1::Server::default());
            let request = v1::CreateServerRequest { server_id, server, ..Default::default() };
            let answer = client.create_server(request).await;
            answers.push(answer.err().map(|status| format!("{:?}: {}", status.code(), status.message())));
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        Ok(answers)
    })
}

fn pause_leaders(scenario: &Scenario, leaders: &Mutex<BTreeSet<(usize, String)>>) -> Result<()> {
    for round in 0..PAUSES {
        let leader = scenario.cli()?.leader()?;
        scenario.lab.pause(&leader)?;
        std::thread::sleep(PAUSE);
        scenario.lab.resume(&leader)?;
        std::thread::sleep(BETWEEN_PAUSES);
        leaders.lock().map_err(|_| anyhow::anyhow!("poisoned"))?.insert((round, leader));
    }
    Ok(())
}

#[test]
fn a_repeated_call_acts_once_whoever_answers_it() -> Result<()> {
    let _place = remnants::place()?;
    let mut lab = Lab::build(Layout::default())?;
    lab.start_cluster()?;
    Scenario::new(lab).check(|scenario| {
        let first = create(&scenario.lab.api("d1")?)?;
        ensure!(!first.replayed, "the first call was taken for a repetition");
        let leader = scenario.cli()?.leader()?;
        scenario.lab.power_cut(&leader)?;
        for director in scenario.lab.layout.director_names().iter().filter(|name| **name != leader) {
            let again = create(&scenario.lab.api(director)?)?;
            ensure!(again.replayed, "{director} did not know that the call was a repetition");
            ensure!(again.revision == first.revision, "{director} answers with revision {}", again.revision);
        }
        Ok(())
    })
}

fn create(api: &Api) -> Result<v1::Outcome> {
    api.run(async |channel: Channel| {
        let request = v1::CreateServerRequest {
            server_id: "once".to_owned(),
            server: Some(v1::Server::default()),
            request_id: "9d0b9f6e-once".to_owned(),
            ..Default::default()
        };
        let answer = ServerServiceClient::new(channel).create_server(request).await.context("the call was refused")?;
        answer.into_inner().outcome.context("an answer without its outcome")
    })
}
