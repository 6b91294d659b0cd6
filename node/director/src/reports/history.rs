//! One director's copy of the history, and the queries that it answers.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{AdapterId, UnixMillis};

use super::history_table::{Batch, Point, Span, Subject, Table};
use super::timeline;

/// A batch can be fetched for a minute, which bridges failed calls and differences between clocks.
const KEPT_BATCHES: usize = 6;
/// Ten minutes: longer than a burst.
const RECENT_STEPS: u32 = 60;

#[derive(Default)]
pub struct History {
    /// This director's own measurements, oldest first.
    batches: Mutex<VecDeque<Batch>>,
    pub(crate) table: Mutex<Table>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Query {
    Batches(Range<u32>),
    Points(Subject, Span),
    Profile(timeline::Query),
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Answer {
    pub(crate) batches: Vec<Batch>,
    pub(crate) points: Vec<Point>,
    #[serde(default)]
    pub(crate) profile: timeline::Answer,
}

impl History {
    pub fn publish(&self, batch: Batch) {
        let mut batches = self.batches.lock();
        // The clock may have been set back.
        batches.retain(|kept| kept.index < batch.index);
        if batches.len() == KEPT_BATCHES {
            batches.pop_front();
        }
        batches.push_back(batch);
    }

    /// Each adapter's mean rate in bits per second, in both directions.
    pub fn recent_rates(&self, now: UnixMillis) -> BTreeMap<AdapterId, u64> {
        self.table.lock().adapter_rates(Span::Hour.index(now).saturating_sub(RECENT_STEPS))
    }

    pub(crate) fn batches(&self, steps: &Range<u32>) -> Vec<Batch> {
        self.batches.lock().iter().filter(|batch| steps.contains(&batch.index)).cloned().collect()
    }
}
