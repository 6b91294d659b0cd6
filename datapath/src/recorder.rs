//! The flight recorder. It records which frames of which epoch went where, with the first and the last time. It is a
//! file in shared memory, so it survives any signal that kills the process.
//!
//! ```text
//!   word 0 magic   1 capacity   2 records in use   3.. 7 the numbers of the kernel's maps
//!   record: word 0 adapter | what << 32   1 epoch   2 first ns   3 last ns   4 frames   5.. 7 reserved
//! ```
//!
//! The kernel's programs outlive the process, and record in a map of their own. The file names that map, readers add
//! what it holds, and whoever removes the programs copies it into the file first.
//!
//! Times come from the monotonic clock, which all processes of a machine share. It is read just before the system call
//! that sends: a process that is stopped within that call has already sent.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use twinrail_datapath_sys::MappedWords;
use twinrail_proto::domain::{AdapterId, Epoch};

use crate::error::StartError;
use crate::fast_map::FastMap;
use crate::kernel::{KernelFlight, kernel_flights};
use crate::rail::Nanos;

/// Most records of one file: 4 MiB. Later ones are not recorded, and the log says so once.
pub const RECORDS: usize = 65_536;

const MAGIC: u64 = 0x7477_7261_696c_0001;
const HEADER_WORDS: usize = 8;
const RECORD_WORDS: usize = 8;
const USED: usize = 2;
const MAPS: Range<usize> = 3..8;

/// What is recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Recorded {
    /// A director sent frames of the adapter's server to the LAN.
    ToLan = 1,
    /// A director announced the adapter on the LAN.
    Announced = 2,
    /// A server delivered frames to the adapter's device.
    ToDevice = 3,
}

/// One adapter, epoch and direction may have several: one of each process, and of the kernel's programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FlightRecord {
    pub adapter: AdapterId,
    pub epoch: Epoch,
    pub what: Recorded,
    pub first_ns: Nanos,
    pub last_ns: Nanos,
    pub frames: u64,
}

pub(crate) struct Recorder {
    file: MappedWords,
}

/// One thread's records of one direction.
pub(crate) struct Pen {
    recorder: Arc<Recorder>,
    what: Recorded,
    /// The place of each in the file; None: the file was full.
    places: FastMap<(AdapterId, Epoch), Option<usize>>,
}

/// Reads a file, also while it is written, and after its writer died.
pub fn read_flight_records(path: &Path) -> Result<Vec<FlightRecord>, StartError> {
    let recorder = Recorder::open(path)?;
    let used = recorder.file.words()[USED].load(Ordering::Acquire).min(RECORDS as u64) as usize;
    let in_file = (0..used).map(|place| recorder.read(place));
    let maps = recorder.file.words()[MAPS].iter().filter_map(|it| kernel_flights(it.load(Ordering::Relaxed) as u32));
    Ok(in_file.chain(maps.flatten()).filter_map(record).collect())
}

/// Copies what the kernel's programs recorded into the file. Call it before they are removed.
pub fn keep_flight_records(path: &Path) -> Result<(), StartError> {
    Recorder::open(path).map(|it| it.keep_kernel_flights(None))
}

impl Pen {
    pub fn new(recorder: Arc<Recorder>, what: Recorded) -> Self {
        Self { recorder, what, places: FastMap::default() }
    }

    /// A frame is about to go out.
    pub fn note(&mut self, adapter: AdapterId, epoch: Epoch, now: Nanos) {
        let key = [u64::from(adapter.0) | (self.what as u64) << 32, epoch.0];
        let place = self.places.entry((adapter, epoch)).or_insert_with(|| self.recorder.add((key, [now, now, 0])));
        if let Some(words) = place.map(|it| self.recorder.words(it)) {
            words[3].store(now, Ordering::Relaxed);
            words[4].fetch_add(1, Ordering::Relaxed);
        }
    }
}

impl Recorder {
    /// Opens the file, or makes it. Records of earlier runs stay.
    pub fn open(path: &Path) -> Result<Self, StartError> {
        let failed = |source| StartError::Recorder { path: path.into(), source };
        let file = MappedWords::open(path, HEADER_WORDS + RECORDS * RECORD_WORDS).map_err(failed)?;
        let words = file.words();
        if words[0].load(Ordering::Relaxed) == 0 {
            words[1].store(RECORDS as u64, Ordering::Relaxed);
            words[0].store(MAGIC, Ordering::Release);
        }
        if words[0].load(Ordering::Acquire) != MAGIC || words[1].load(Ordering::Relaxed) != RECORDS as u64 {
            return Err(StartError::ForeignRecorder { path: path.into() });
        }
        Ok(Self { file })
    }

    /// Names the map of this process's programs, in the place of one that is gone.
    pub fn watch_kernel_flights(&self, map: u32) {
        let is_free = |it: &&AtomicU64| kernel_flights(it.load(Ordering::Relaxed) as u32).is_none();
        match self.file.words()[MAPS].iter().find(is_free) {
            Some(word) => word.store(map.into(), Ordering::Relaxed),
            None => {
                tracing::warn!("the flight recorder has no free slot; frames in the kernel datapath are not recorded")
            }
        }
    }

    /// Copies the maps into the file, and forgets them: all but this one.
    pub fn keep_kernel_flights(&self, but: Option<u32>) {
        for word in &self.file.words()[MAPS] {
            let map = word.load(Ordering::Relaxed) as u32;
            if Some(map) != but {
                kernel_flights(map).into_iter().flatten().for_each(|it| _ = self.add(it));
                word.store(0, Ordering::Relaxed);
            }
        }
    }

    /// A new record; None: the file is full. Its first word comes last: until then readers pass it over.
    fn add(&self, ([name, epoch], times_and_frames): KernelFlight) -> Option<usize> {
        let place = self.file.words()[USED].fetch_add(1, Ordering::Relaxed) as usize;
        if place == RECORDS {
            tracing::warn!("the flight recorder is full; further epochs are not recorded");
        }
        let words = (place < RECORDS).then(|| self.words(place))?;
        let rest = [epoch].into_iter().chain(times_and_frames);
        words[1..].iter().zip(rest).for_each(|(word, value)| word.store(value, Ordering::Relaxed));
        words[0].store(name, Ordering::Release);
        Some(place)
    }

    fn read(&self, place: usize) -> KernelFlight {
        let word = |at: usize| self.words(place)[at].load(Ordering::Acquire);
        ([word(0), word(1)], [word(2), word(3), word(4)])
    }

    fn words(&self, place: usize) -> &[AtomicU64] {
        let at = HEADER_WORDS + place * RECORD_WORDS;
        &self.file.words()[at..at + RECORD_WORDS]
    }
}

/// None: it has seen no frame.
fn record(([name, epoch], [first_ns, last_ns, frames]): KernelFlight) -> Option<FlightRecord> {
    let what =
        [Recorded::ToLan, Recorded::Announced, Recorded::ToDevice].into_iter().find(|it| *it as u64 == name >> 32)?;
    let (adapter, epoch) = (AdapterId(name as u32), Epoch(epoch));
    (frames > 0).then_some(FlightRecord { adapter, epoch, what, first_ns, last_ns, frames })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pen(path: &Path) -> Pen {
        Pen::new(Arc::new(Recorder::open(path).unwrap()), Recorded::ToLan)
    }

    #[test]
    fn records_outlive_the_one_who_wrote_them() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("flight");
        let (adapter, epoch, what) = (AdapterId(7), Epoch(3), Recorded::ToLan);
        let mut first = pen(&path);
        first.note(adapter, epoch, 100);
        first.note(adapter, epoch, 200);
        drop(first);
        pen(&path).note(adapter, epoch, 300);
        let record = |first_ns, last_ns, frames| FlightRecord { adapter, epoch, what, first_ns, last_ns, frames };
        assert_eq!(read_flight_records(&path).unwrap(), [record(100, 200, 2), record(300, 300, 1)]);
    }

    #[test]
    fn a_full_file_takes_no_more_and_a_foreign_one_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("flight");
        let mut pen = pen(&path);
        (0..RECORDS as u32 + 2).for_each(|id| pen.note(AdapterId(id), Epoch(1), 100));
        assert_eq!(read_flight_records(&path).unwrap().len(), RECORDS);
        let foreign = folder.path().join("foreign");
        std::fs::write(&foreign, b"something else").unwrap();
        assert!(matches!(read_flight_records(&foreign), Err(StartError::ForeignRecorder { .. })));
    }
}
