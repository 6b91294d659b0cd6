//! A director's disk: the store's in-memory twin, with latency. A write is visible at once, but durable only when the
//! disk has settled, some milliseconds later. A power cut keeps any prefix of the unsettled writes.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use twinrail_raft_store::store::disk::{Change, ChaosDisk, Disk, Record};
use twinrail_raft_store::store::{Settle, StoreError};

use super::bugs::Bug;
use super::clock::{self, MILLI, Nanos};

/// How long a disk takes to settle, in µs.
const SETTLES: std::ops::Range<u64> = 200..4_000;
const SETTLES_STALLED: std::ops::Range<u64> = 20_000..120_000;
/// How late a disk with [`Bug::AckBeforeFlush`] really settles.
const LIES_FOR: Nanos = 300 * MILLI;
/// The store's key of whose it is.
const IDENTITY: &[u8] = b"i";

/// Clones are the same disk.
#[derive(Clone)]
pub struct SimDisk(Arc<Mutex<Inner>>);

struct Inner {
    disk: ChaosDisk,
    /// Bytes of the disk's journal that have settled.
    settled: usize,
    /// What a lying disk said had settled, and when it said so.
    claimed: Vec<(Nanos, usize)>,
    random: SmallRng,
    stalled: bool,
    /// When a write failed first since the director was started.
    refused: Option<Nanos>,
    /// An older copy of what is on it.
    copy: Option<ChaosDisk>,
    bug: Option<Bug>,
}

impl SimDisk {
    pub fn new(seed: u64, bug: Option<Bug>) -> Self {
        let random = SmallRng::seed_from_u64(seed);
        let disk = ChaosDisk::new();
        let (settled, claimed) = (0, Vec::new());
        Self(Arc::new(Mutex::new(Inner {
            disk,
            settled,
            claimed,
            random,
            stalled: false,
            refused: None,
            copy: None,
            bug,
        })))
    }

    /// Is over when what was written so far is durable.
    pub fn settle(&self) -> Settle {
        let disk = self.clone();
        Arc::new(move || {
            let disk = disk.clone();
            let (reached, takes) = disk.0.lock().begin_to_settle();
            Box::pin(async move {
                if let Some(takes) = takes {
                    tokio::time::sleep(takes).await;
                    let mut inner = disk.0.lock();
                    inner.settled = inner.settled.max(reached);
                }
            })
        })
    }

    /// The power goes, and comes back: the disk as it is found then.
    pub fn cut_power(&self) {
        let mut inner = self.0.lock();
        let written = inner.disk.written();
        let settled = inner.certain().min(written);
        let cut = inner.random.random_range(settled..=written);
        inner.disk = match inner.bug {
            Some(Bug::Amnesia) => only_identity(&inner.disk),
            _ => inner.disk.cut(cut),
        };
        inner.settled = inner.disk.written();
        inner.claimed.clear();
    }

    /// Keeps a copy of the current contents, unless the disk is empty: a setback to an empty disk is a reinstall.
    pub fn copy(&self) {
        let mut inner = self.0.lock();
        let written = inner.disk.written();
        inner.copy = (written > 0).then(|| inner.disk.cut(written));
    }

    /// What is on it is the copy from now on, if there is one.
    pub fn set_back(&self) {
        let mut inner = self.0.lock();
        if let Some(copy) = inner.copy.take() {
            (inner.settled, inner.disk) = (copy.written(), copy);
            inner.claimed.clear();
        }
    }

    /// What was written so far is durable.
    pub fn sync(&self) {
        let mut inner = self.0.lock();
        inner.settled = inner.disk.written();
    }

    /// Every write fails from now on, until the power is cut.
    pub fn fail(&self) {
        self.0.lock().disk.fail_after(0);
    }

    /// When a write failed first since the director was started.
    pub fn refused(&self) -> Option<Nanos> {
        self.0.lock().refused
    }

    /// A director starts on it.
    pub fn started(&self) {
        self.0.lock().refused = None;
    }

    pub fn stall(&self, stalled: bool) {
        self.0.lock().stalled = stalled;
    }

    /// As if it was bought new.
    pub fn wipe(&self) {
        let mut inner = self.0.lock();
        (inner.disk, inner.copy) = (ChaosDisk::new(), None);
        inner.settled = 0;
        inner.claimed.clear();
    }

    fn disk(&self) -> ChaosDisk {
        self.0.lock().disk.clone()
    }

    fn note<T>(&self, done: Result<T, StoreError>) -> Result<T, StoreError> {
        done.inspect_err(|_| _ = self.0.lock().refused.get_or_insert_with(clock::now))
    }
}

impl Inner {
    /// Up to where it settles, and how long that takes. None: it says that it has settled at once.
    fn begin_to_settle(&mut self) -> (usize, Option<Duration>) {
        let reached = self.disk.written();
        if self.bug == Some(Bug::AckBeforeFlush) {
            self.claimed.push((clock::now(), reached));
            return (reached, None);
        }
        let takes = self.random.random_range(if self.stalled { SETTLES_STALLED } else { SETTLES });
        (reached, Some(Duration::from_micros(takes)))
    }

    fn certain(&self) -> usize {
        let true_by_now = clock::now().checked_sub(LIES_FOR);
        let claimed =
            self.claimed.iter().rfind(|(at, _)| true_by_now.is_some_and(|it| *at <= it)).map(|(_, reached)| *reached);
        self.settled.max(claimed.unwrap_or(0))
    }
}

fn only_identity(disk: &ChaosDisk) -> ChaosDisk {
    let found = ChaosDisk::new();
    if let Ok(Some(value)) = disk.get(IDENTITY) {
        let kept = found.commit(vec![Change::Put { key: IDENTITY.to_vec(), value }]);
        kept.expect("a disk in memory takes a record");
    }
    found
}

/// A sealed snapshot whose state has forgotten the answered requests: version, length, checksum, and MessagePack in which the
/// field goes by another name.
fn without_answers(sealed: &[u8]) -> Vec<u8> {
    let (field, mut sealed) = (b"\xa7answers", sealed.to_vec());
    if let Some(at) = sealed.windows(field.len()).position(|it| it == field) {
        sealed[at + field.len() - 1] = b'z';
    }
    let mut checksum = crc32fast::Hasher::new();
    for part in [&sealed[..1], &sealed[1..5], b"snapshot", &sealed[9..]] {
        checksum.update(part);
    }
    let checksum = checksum.finalize().to_le_bytes();
    sealed[5..9].copy_from_slice(&checksum);
    sealed
}

impl Disk for SimDisk {
    fn location(&self) -> &Path {
        Path::new("the simulated disk")
    }

    fn commit(&self, changes: Vec<Change>) -> Result<(), StoreError> {
        self.note(self.disk().commit(changes))
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.disk().get(key)
    }

    fn range(&self, from: &[u8], to: &[u8], limit: usize) -> Result<Vec<Record>, StoreError> {
        self.disk().range(from, to, limit)
    }

    fn put_file(&self, name: &str, bytes: &[u8]) -> Result<(), StoreError> {
        let forgets = self.0.lock().bug == Some(Bug::SnapshotForgetsAnswers);
        self.note(match forgets {
            true => self.disk().put_file(name, &without_answers(bytes)),
            false => self.disk().put_file(name, bytes),
        })
    }

    fn get_file(&self, name: &str) -> Result<Option<Vec<u8>>, StoreError> {
        self.disk().get_file(name)
    }

    fn file_names(&self) -> Result<Vec<String>, StoreError> {
        self.disk().file_names()
    }

    fn remove_file(&self, name: &str) -> Result<(), StoreError> {
        self.note(self.disk().remove_file(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(disk: &SimDisk, key: &str) {
        disk.commit(vec![Change::Put { key: key.into(), value: b"value".to_vec() }]).unwrap();
    }

    fn there(disk: &SimDisk, key: &str) -> bool {
        disk.get(key.as_bytes()).unwrap().is_some()
    }

    #[tokio::test(start_paused = true)]
    async fn what_has_settled_survives_a_power_cut_and_the_rest_may() {
        let mut survived = 0;
        for seed in 0..40 {
            let disk = SimDisk::new(seed, None);
            put(&disk, "settled");
            disk.settle()().await;
            put(&disk, "written");
            disk.cut_power();
            assert!(there(&disk, "settled"));
            survived += u32::from(there(&disk, "written"));
        }
        assert!((1..40).contains(&survived), "{survived} of 40");
    }

    #[tokio::test(start_paused = true)]
    async fn a_disk_that_lies_loses_what_it_said_had_settled() {
        let lost = (0..40).any(|seed| {
            let disk = SimDisk::new(seed, Some(Bug::AckBeforeFlush));
            put(&disk, "settled");
            assert_eq!(disk.0.lock().begin_to_settle().1, None);
            disk.cut_power();
            !there(&disk, "settled")
        });
        assert!(lost);
    }

    #[test]
    fn a_full_disk_says_so_until_the_power_was_cut() {
        let disk = SimDisk::new(1, None);
        disk.fail();
        assert_eq!(disk.refused(), None);
        assert!(disk.put_file("name", b"bytes").is_err() && disk.refused().is_some());
        disk.started();
        assert!(disk.refused().is_none() && disk.put_file("name", b"bytes").is_err(), "it is full still");
        disk.cut_power();
        assert!(disk.put_file("name", b"bytes").is_ok());
    }

    #[test]
    fn a_disk_is_set_back_to_its_copy() {
        let disk = SimDisk::new(1, None);
        put(&disk, "before");
        disk.copy();
        put(&disk, "after");
        disk.set_back();
        assert!(there(&disk, "before") && !there(&disk, "after"));
        disk.set_back();
        put(&disk, "again");
        disk.cut_power();
        assert!(there(&disk, "before"), "it was on the disk before");
    }
}
