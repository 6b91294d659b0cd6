//! This director's copy of the profiles' history: 30 days of samples and events in `data_dir/history`, outside Raft.
//!
//! ```text
//!   sample    what one profile has done in one interval
//!   archive   the files of samples, at three resolutions
//!   journal   the files of moves, problems and changes
//! ```

pub mod archive;
pub mod journal;
pub mod sample;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use twinrail_proto::domain::{Name, UnixMillis};
use twinrail_proto::grpc::internal::v1::ApplicationUsage;

use archive::{Archive, Interval, Series};
use journal::{Event, Journal};

/// Its time of modification is when this director last had a quorum.
const QUORUM_MARK: &str = "last-quorum";
/// A query can read hundreds of megabytes from the store's disk.
const MOST_READERS: usize = 2;

pub struct Timeline {
    directory: PathBuf,
    /// The minute that is being measured, with its index.
    pub unwritten: Mutex<(u32, Interval)>,
    /// The latest report on each application, with its server.
    pub usages: Mutex<BTreeMap<Name, (Name, ApplicationUsage)>>,
    pub readers: Arc<Semaphore>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Query {
    pub profile: Name,
    /// An index of [`archive::TIERS`].
    pub tier: usize,
    pub since: UnixMillis,
    pub until: UnixMillis,
    /// The resources whose events concern the profile. Its servers are added.
    pub resources: BTreeSet<String>,
}

#[derive(Default, Serialize, Deserialize)]
pub struct Answer {
    pub series: Series,
    pub events: Vec<Event>,
}

/// All methods but `new` block.
impl Timeline {
    pub fn new(data_dir: &Path) -> Self {
        let (unwritten, usages) = Default::default();
        Self { directory: data_dir.join("history"), unwritten, usages, readers: Semaphore::new(MOST_READERS).into() }
    }

    pub fn archive(&self) -> Archive<'_> {
        Archive(&self.directory)
    }

    pub fn journal(&self) -> Journal {
        Journal(self.directory.join("events"))
    }

    pub fn answer(&self, mut query: Query) -> Answer {
        let mut series = self.archive().read(&query);
        let (minute, interval) = self.unwritten.lock().clone();
        series.add_minute(&query, minute, &interval);
        query.resources.extend(series.servers().map(|server| format!("servers/{server}")));
        Answer { events: self.journal().read(&query), series }
    }

    pub fn last_quorum(&self) -> Option<UnixMillis> {
        let time = self.directory.join(QUORUM_MARK).metadata().ok()?.modified().ok()?;
        Some(time.duration_since(SystemTime::UNIX_EPOCH).ok()?.as_millis() as u64)
    }

    pub fn mark_quorum(&self, now: UnixMillis) -> io::Result<()> {
        create_directory(&self.directory)?;
        let mark = File::options().create(true).append(true).open(self.directory.join(QUORUM_MARK))?;
        mark.set_modified(SystemTime::UNIX_EPOCH + Duration::from_millis(now))
    }
}

/// The events name users and their changes, so only the director's own user may read them.
fn create_directory(path: &Path) -> io::Result<()> {
    std::os::unix::fs::DirBuilderExt::mode(&mut std::fs::DirBuilder::new(), 0o700).recursive(true).create(path)
}

/// The files whose names are numbers.
fn numbered_files(directory: &Path) -> BTreeSet<u32> {
    let entries = directory.read_dir().into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

/// Files are counted, and not judged by their age, so that a wrong clock cannot erase the history.
fn keep_newest(directory: &Path, count: usize) -> io::Result<()> {
    let old = numbered_files(directory).into_iter().rev().skip(count);
    old.map(|number| directory.join(number.to_string())).try_for_each(std::fs::remove_file)
}

/// A missing or damaged file, or line, is a gap in the history.
fn read_text(directory: &Path, number: u32) -> String {
    let bytes = std::fs::read(directory.join(number.to_string())).unwrap_or_default();
    String::from_utf8_lossy_owned(bytes)
}
