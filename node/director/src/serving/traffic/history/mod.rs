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
use tonic::Status;
use twinrail_common::clock::unix_millis;
use twinrail_proto::domain::{Name, ResourceKind};
use twinrail_proto::grpc::convert::{duration, resource_name};
use twinrail_proto::grpc::internal::v1::Payload;
use twinrail_proto::grpc::internal::v1::monitor_service_client::MonitorServiceClient;
use twinrail_proto::grpc::v1;

use super::sample::until_next;
use crate::cluster::calls::cluster::Cluster;
use crate::cluster::core::{Core, SharedCore};
use crate::raft::{MAX_MESSAGE, decode, encode};
use crate::reports::history::{Answer, Query};
use crate::reports::history_table::{Span, fullest};

pub use self::recorder::{Reading, Recorder};
pub use crate::reports::history_table::Subject;

/// The time after the end of a step by which all directors usually have its batch.
const FETCH_DELAY: Duration = Duration::from_millis(500);
/// A director answers from memory.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Answers another director.
pub fn read_own(core: &Core, request: &Payload) -> Result<Payload, Status> {
    let query = decode("a history query", request)?;
    Ok(encode("history", &core.reports.rates.history.answer(&query))?)
}

/// Adds each batch of each director to this director's table, once.
pub(crate) async fn collect(core: SharedCore) {
    let mut next_steps = BTreeMap::new();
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
        next_steps = join_all(fetches).await.into_iter().collect();
    }
}

/// Returns the first step that remains to be fetched.
async fn fetch(core: &Core, director: &Name, steps: Range<u32>) -> u32 {
    let mut next = steps.start;
    for batch in ask(core, director, &Query::Batches(steps)).await.unwrap_or_default().batches {
        next = batch.index + 1;
        core.reports.rates.history.table.lock().add(batch);
    }
    next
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

async fn ask(core: &Core, director: &Name, query: &Query) -> Result<Answer, String> {
    if *director == core.own {
        return Ok(core.reports.rates.history.answer(query));
    }
    let call = |channel| async move {
        let mut client = MonitorServiceClient::new(channel).max_decoding_message_size(MAX_MESSAGE);
        let answer = client.read_history(core.identity.request(encode("a history query", query)?)).await?;
        Ok(decode("history", answer.get_ref())?)
    };
    core.links.call(director, TIMEOUT, call).await.map_err(|error| error.to_string())
}
