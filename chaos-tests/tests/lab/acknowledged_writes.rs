//! An acknowledged write survives any later failure; a write repeated with its request id takes effect once.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::api::Api;
use twinrail_lab::cluster::ELECTS_WITHIN;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::{Lab, Layout, setting};
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::server_service_client::ServerServiceClient;

use crate::harness::in_lab;
use crate::steps::new_server;

/// Well below the most servers that a cluster takes.
const MOST_WRITES: usize = 700;
/// So many are acknowledged before a director loses its power, and as many after it.
const ENOUGH_WRITES: usize = 30;
const WRITERS: usize = 8;
const PAUSES: usize = 8;
const BETWEEN_PAUSES: Duration = Duration::from_millis(700);

#[test]
fn acknowledged_writes_survive_a_minority_and_then_everybody() -> Result<()> {
    in_lab(Layout::with_servers(0).short_timeouts(), |lab| {
        lab.start_cluster()?;
        let acknowledged = Mutex::new(BTreeSet::new());
        for round in 0..3 {
            // A director that lives through the round takes the writes: each time another one is lost, the leader first.
            let leader = lab.any_cli()?.leader()?;
            let writer = lab.layout.another_director(&leader)?;
            write_through_a_loss(lab, &writer, &leader, round, &acknowledged)?;
            lab.return_director(&leader)?;
        }
        let acknowledged = acknowledged.into_inner()?;
        let missing = missing(lab, &acknowledged)?;
        ensure!(missing.is_empty(), "acknowledged, and gone after a minority was lost: {missing:?}");

        let names = lab.layout.director_names();
        names.iter().try_for_each(|name| lab.power_cut(name).map(drop))?;
        names.iter().try_for_each(|name| lab.power_on(name))?;
        lab.any_cli()?.wait_for_cluster(ELECTS_WITHIN, |cluster| names.iter().all(|name| cluster.is_alive(name)))?;
        let missing = self::missing(lab, &acknowledged)?;
        ensure!(missing.is_empty(), "acknowledged, and gone after all power was lost: {missing:?}");
        println!("{} acknowledged writes, all there", acknowledged.len());
        Ok(())
    })
}

/// Writes one server after another through one director, while another loses its power in the middle.
fn write_through_a_loss(
    lab: &mut Lab,
    writer: &str,
    lost: &str,
    round: usize,
    acknowledged: &Mutex<BTreeSet<String>>,
) -> Result<()> {
    let api = lab.api(writer)?;
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let writing = scope.spawn(|| write_until(&api, round, &stop, acknowledged));
        let before = wait_for_writes(acknowledged);
        let cut = lab.power_cut(lost);
        let after = wait_for_writes(acknowledged);
        stop.store(true, Ordering::Relaxed);
        before.and(cut).and(after)?;
        writing.join().map_err(|_| anyhow::anyhow!("the writer panicked"))?
    })
}

fn wait_for_writes(acknowledged: &Mutex<BTreeSet<String>>) -> Result<()> {
    let count = || anyhow::Ok(acknowledged.lock().map_err(|_| anyhow::anyhow!("poisoned"))?.len());
    let before = count()?;
    wait_until(ELECTS_WITHIN, "more changes are acknowledged", || Ok(count()? >= before + ENOUGH_WRITES))
}

fn write_until(api: &Api, round: usize, stop: &AtomicBool, acknowledged: &Mutex<BTreeSet<String>>) -> Result<()> {
    api.run(async |channel| {
        let mut client = ServerServiceClient::new(channel);
        for number in 0..MOST_WRITES / 3 {
            if stop.load(Ordering::Relaxed) {
                break;
            }
            let server_id = format!("w{round}-{number}");
            let request = v1::CreateServerRequest { request_id: server_id.clone(), ..new_server(&server_id) };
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
fn missing(lab: &Lab, acknowledged: &BTreeSet<String>) -> Result<Vec<String>> {
    let servers = lab.any_cli()?.json("server list")?;
    let servers = servers.as_array().context("`server list` prints no list")?;
    let there: BTreeSet<&str> =
        servers.iter().filter_map(|server| server["name"].as_str()?.strip_prefix("servers/")).collect();
    Ok(acknowledged.iter().filter(|name| !there.contains(name.as_str())).cloned().collect())
}

/// A leader that hangs for longer than an election takes is deposed while it makes changes. Whoever asked for them hears nothing of that.
#[test]
fn a_leader_that_is_deposed_in_the_middle_of_a_call_is_no_error() -> Result<()> {
    in_lab(Layout::with_servers(0).short_timeouts(), |lab| {
        lab.start_cluster()?;
        let stop = AtomicBool::new(false);
        let names = lab.layout.director_names();
        let write = |writer: usize| write_without_rest(lab, &names[writer % names.len()], writer, &stop);
        let write = &write;
        let (leaders, answers) = std::thread::scope(|scope| {
            let writing: Vec<_> = (0..WRITERS).map(|writer| scope.spawn(move || write(writer))).collect();
            let paused = pause_leaders(lab);
            stop.store(true, Ordering::Relaxed);
            let answers: Result<Vec<_>> =
                writing.into_iter().map(|it| it.join().map_err(|_| anyhow::anyhow!("a writer panicked"))?).collect();
            anyhow::Ok((paused?.len(), answers?))
        })?;
        let (made, refused): (Vec<_>, Vec<_>) = answers.into_iter().flatten().partition(|it| it.is_none());
        println!("{} changes over the pauses of {leaders} leaders", made.len());
        ensure!(refused.is_empty(), "{} of {} failed: {:?}", refused.len(), made.len() + refused.len(), refused[0]);
        ensure!(leaders > 1 && made.len() > 50, "{leaders} leaders, {} changes: too few to say anything", made.len());
        Ok(())
    })
}

/// What each call was answered with, if not by what it asked for.
fn write_without_rest(lab: &Lab, director: &str, writer: usize, stop: &AtomicBool) -> Result<Vec<Option<String>>> {
    lab.api(director)?.run(async |channel| {
        let mut client = ServerServiceClient::new(channel);
        let mut answers = Vec::new();
        while !stop.load(Ordering::Relaxed) && answers.len() < MOST_WRITES / WRITERS {
            let answer = client.create_server(new_server(&format!("p{writer}-{}", answers.len()))).await;
            answers.push(answer.err().map(|status| format!("{:?}: {}", status.code(), status.message())));
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        Ok(answers)
    })
}

/// Returns the directors that led.
fn pause_leaders(lab: &Lab) -> Result<BTreeSet<String>> {
    let mut leaders = BTreeSet::new();
    for _ in 0..PAUSES {
        let leader = lab.any_cli()?.leader()?;
        lab.pause(&leader)?;
        // Long enough for another director to be elected.
        std::thread::sleep(4 * setting::longest_pause());
        lab.resume(&leader)?;
        std::thread::sleep(BETWEEN_PAUSES);
        leaders.insert(leader);
    }
    Ok(leaders)
}

#[test]
fn a_repeated_call_acts_once_whoever_answers_it() -> Result<()> {
    in_lab(Layout::with_servers(0).short_timeouts(), |lab| {
        lab.start_cluster()?;
        let first = create(&lab.api("d1")?)?;
        ensure!(!first.replayed, "the first call was taken for a repetition");
        let leader = lab.any_cli()?.leader()?;
        lab.power_cut(&leader)?;
        for director in &lab.layout.other_directors(&leader) {
            let again = create(&lab.api(director)?)?;
            ensure!(again.replayed, "{director} did not know that the call was a repetition");
            ensure!(again.revision == first.revision, "{director} answers with revision {}", again.revision);
        }
        Ok(())
    })
}

fn create(api: &Api) -> Result<v1::Outcome> {
    api.run(async |channel| {
        let request = v1::CreateServerRequest { request_id: "9d0b9f6e-once".to_owned(), ..new_server("once") };
        let answer = ServerServiceClient::new(channel).create_server(request).await.context("the call was refused")?;
        answer.into_inner().outcome.context("an answer without its outcome")
    })
}
