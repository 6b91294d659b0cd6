//! The rates and disk latencies of the last hour and day, in memory.
//!
//! ```text
//!   counters ──▶ recorder ──▶ a batch per step ── fetched by every director ──▶ table ──▶ best of all tables ──▶ API
//! ```
//!
//! Each director's table has the sum of all directors' batches, so a director's measurements outlast it. A table lacks
//! the time before its director started or while it was isolated, so a query takes each point from the fullest table.

mod marks;
mod recorder;

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use futures::future::join_all;
use tokio::task::spawn_blocking;
use tonic::Status;
use twinrail_common::clock::unix_millis;
use twinrail_proto::domain::{AdapterId, Name, ResourceKind};
use twinrail_proto::grpc::convert::{duration, resource_name};
use twinrail_proto::grpc::internal::v1::Payload;
use twinrail_proto::grpc::internal::v1::monitor_service_client::MonitorServiceClient;
use twinrail_proto::grpc::v1;

use super::sample::until_next;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::{Core, SharedCore};
use crate::raft::{MAX_MESSAGE, decode, encode};
use crate::reports::history::{Answer, Query};
use crate::reports::history_table::{Batch, Span, Totals, fullest};
use crate::reports::timeline::archive::TIERS;
use crate::serving::timeline::recorder::Recorder as ProfileRecorder;

pub use self::recorder::{Reading, Recorder};
pub use crate::reports::history_table::Subject;

/// The time after the end of a step by which all directors usually have its batch.
const FETCH_DELAY: Duration = Duration::from_millis(500);
/// A director answers from memory.
const TIMEOUT: Duration = Duration::from_secs(2);
const TIMEOUT_FROM_DISK: Duration = Duration::from_secs(5);

/// Answers another director.
pub async fn read_own(core: &Core, request: &Payload) -> Result<Payload, Status> {
    let query = decode("a history query", request)?;
    Ok(encode("history", &answer(core, &query).await.map_err(Status::unavailable)?)?)
}

async fn answer(core: &Core, query: &Query) -> Result<Answer, String> {
    let history = &core.reports.rates.history;
    match query {
        Query::Batches(steps) => Ok(Answer { batches: history.batches(steps), ..Answer::default() }),
        Query::Points(subject, span) => {
            Ok(Answer { points: history.table.lock().points(subject, *span), ..Answer::default() })
        }
        Query::Profile(query) if query.tier >= TIERS.len() => Err("it has no such resolution".to_owned()),
        Query::Profile(query) => {
            let (reports, query) = (core.reports.clone(), query.clone());
            let read = async {
                let turn = reports.timeline.readers.clone().acquire_owned().await;
                spawn_blocking(move || (reports.timeline.answer(query), drop(turn)).0).await.ok()
            };
            let profile = tokio::time::timeout(TIMEOUT_FROM_DISK, read).await.ok().flatten();
            Ok(Answer { profile: profile.ok_or("its disk does not answer")?, ..Answer::default() })
        }
    }
}

/// Adds each batch of each director to this director's table, and to the profiles' history, once.
pub(crate) async fn collect(core: SharedCore) {
    let mut next_steps = BTreeMap::new();
    let mut profiles = ProfileRecorder::new(&core);
    loop {
        tokio::time::sleep(until_next(Span::Hour.step()) + FETCH_DELAY).await;
        let now = unix_millis();
        core.reports.rates.history.table.lock().expire(now);
        let current = Span::Hour.index(now);
        let directors: Vec<_> = core.state.read().directors().values().map(|director| director.value.clone()).collect();
        let fetches = directors.iter().map(async |director| {
            let next = next_steps.get(&director.id).map_or(0, |next| current.min(*next));
            (director.id, fetch(&core, &director.name, next..current).await)
        });
        let fetched = join_all(fetches).await;
        // The first round also fetches steps for which this director has measured no profile.
        let first_measured = if next_steps.is_empty() { current - 1 } else { 0 };
        let mut traffic = BTreeMap::new();
        next_steps.clear();
        for (director, (next, batches)) in fetched {
            next_steps.insert(director, next);
            for batch in batches {
                if batch.index >= first_measured {
                    add_adapters(&batch, &mut traffic);
                }
                core.reports.rates.history.table.lock().add(batch);
            }
        }
        profiles.record(&core, current - 1, &traffic).await;
    }
}

/// Also returns the first step that remains to be fetched.
async fn fetch(core: &Core, director: &Name, steps: Range<u32>) -> (u32, Vec<Batch>) {
    let first = steps.start;
    let batches = ask(core, director, &Query::Batches(steps)).await.unwrap_or_default().batches;
    (batches.last().map_or(first, |batch| batch.index + 1), batches)
}

fn add_adapters(batch: &Batch, sums: &mut BTreeMap<AdapterId, Totals>) {
    for (subject, totals) in &batch.totals {
        if let Subject::Adapter(adapter) = subject {
            *sums.entry(*adapter).or_default() += *totals;
        }
    }
}

pub(crate) async fn cluster_history(cluster: &Cluster, subject: Subject, span: Span) -> Result<v1::History, Status> {
    let core = cluster.core();
    let directors: Vec<_> = core.state.read().directors().keys().cloned().collect();
    let query = Query::Points(subject.clone(), span);
    let answers = join_all(directors.iter().map(|director| ask(core, director, &query))).await;
    let mut points = Vec::new();
    let mut missing_directors = Vec::new();
    for (director, answer) in directors.iter().zip(answers) {
        let director = resource_name(ResourceKind::Director, director);
        match answer {
            Ok(answer) => points.extend(answer.points),
            Err(problem) => missing_directors.push(v1::MissingDirector { director, problem }),
        }
    }
    if points.is_empty() && !core.reports.rates.history.table.lock().has_room_for(&subject) {
        return Err(Status::resource_exhausted("the history is full and omits this resource; use the metrics"));
    }
    let now = unix_millis();
    points.retain(|point| span.window(now).contains(&point.index));
    Ok(v1::History {
        step: Some(duration(span.step())),
        points: fullest(points).iter().map(|point| point.write(span)).collect(),
        marks: marks::find(&core.state.read(), &subject, span.start(*span.window(now).start())),
        missing_directors,
    })
}

pub(crate) async fn ask(core: &Core, director: &Name, query: &Query) -> Result<Answer, String> {
    if *director == core.own {
        return answer(core, query).await;
    }
    let call = |channel| async move {
        let mut client = MonitorServiceClient::new(channel).max_decoding_message_size(MAX_MESSAGE);
        let answer = client.read_history(core.identity.request(encode("a history query", query)?)).await?;
        Ok(decode("history", answer.get_ref())?)
    };
    let timeout = if matches!(query, Query::Profile(_)) { TIMEOUT_FROM_DISK } else { TIMEOUT };
    core.links.call(director, timeout, call).await.map_err(|error| error.to_string())
}
