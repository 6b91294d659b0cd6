//! The background writer of the agent's memory: a stalled or full disk must not delay a switch. The acknowledgement of
//! a release needs durable memory, so it comes back after the write.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};
use twinrail_failover::agent::Memory;
use twinrail_proto::domain::{Name, Revision};

use super::directory::StateError;
use super::memory::{self, Learnt};

/// Results that wait to be taken; each is followed by a write, so there is never more than one.
const RESULTS: usize = 4;
/// A disk may get room again.
const AGAIN: Duration = Duration::from_secs(1);

/// Released profiles whose acknowledgement may go out now.
pub type Durable = BTreeMap<Name, Revision>;

/// What is to be written, and what waits for it. Newer memory replaces older that was not written yet.
#[derive(Default)]
struct Pending {
    memory: Option<(Memory, Learnt)>,
    acknowledge: Durable,
}

impl Pending {
    /// What came meanwhile is newer.
    fn put_back(&mut self, memory: Option<(Memory, Learnt)>, acknowledge: Durable) {
        self.memory = self.memory.take().or(memory);
        let newer = std::mem::replace(&mut self.acknowledge, acknowledge);
        self.acknowledge.extend(newer);
    }
}

#[derive(Clone, Default)]
pub struct MemoryWriter {
    pending: Arc<Mutex<Pending>>,
    wake: Arc<Notify>,
}

impl MemoryWriter {
    /// Starts the writer, which ends with the receiver. After an error it tries again.
    pub fn start(folder: PathBuf) -> (Self, mpsc::Receiver<Result<Durable, StateError>>) {
        let memory_writer = Self::default();
        let (sender, results) = mpsc::channel(RESULTS);
        tokio::spawn(memory_writer.clone().write(folder, sender));
        (memory_writer, results)
    }

    pub fn persist(&self, memory: &Memory, learnt: &Learnt) {
        self.pending.lock().memory = Some((memory.clone(), learnt.clone()));
        self.wake.notify_one();
    }

    /// Gives this back after all that was to be persisted before is on disk.
    pub fn acknowledge(&self, profile: Name, revision: Revision) {
        self.pending.lock().acknowledge.insert(profile, revision);
        self.wake.notify_one();
    }

    async fn write(self, folder: PathBuf, results: mpsc::Sender<Result<Durable, StateError>>) {
        loop {
            self.wake.notified().await;
            let Pending { memory, acknowledge } = std::mem::take(&mut *self.pending.lock());
            let written = match memory.clone() {
                Some(memory) => {
                    let folder = folder.clone();
                    let write = tokio::task::spawn_blocking(move || memory::write(&folder, memory));
                    write.await.expect("writing a file does not panic")
                }
                None => Ok(()),
            };
            let failed = written.is_err();
            if failed {
                self.pending.lock().put_back(memory, acknowledge.clone());
            }
            if results.send(written.map(|()| acknowledge)).await.is_err() {
                return;
            }
            if failed {
                tokio::time::sleep(AGAIN).await;
                self.wake.notify_one();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_acknowledgement_comes_after_what_was_persisted_before_it() {
        let folder = tempfile::tempdir().unwrap();
        let (memory_writer, mut results) = MemoryWriter::start(folder.path().to_owned());
        let memory = Memory { revision: Revision(9), ..Memory::default() };
        let profile: Name = "web".parse().unwrap();
        memory_writer.persist(&memory, &Learnt::default());
        memory_writer.acknowledge(profile.clone(), Revision(8));
        let durable = results.recv().await.unwrap().unwrap();
        assert_eq!(durable, Durable::from([(profile, Revision(8))]));
        assert_eq!(memory::read(folder.path()).unwrap().0, memory);
    }

    #[tokio::test]
    async fn a_disk_that_fails_is_told_and_tried_again() {
        let folder = tempfile::tempdir().unwrap();
        let missing = folder.path().join("later");
        let (memory_writer, mut results) = MemoryWriter::start(missing.clone());
        let profile: Name = "web".parse().unwrap();
        memory_writer.persist(&Memory { revision: Revision(9), ..Memory::default() }, &Learnt::default());
        memory_writer.acknowledge(profile.clone(), Revision(8));
        assert!(results.recv().await.unwrap().is_err());
        std::fs::create_dir(&missing).unwrap();
        let durable = loop {
            if let Ok(durable) = results.recv().await.unwrap() {
                break durable;
            }
        };
        assert_eq!(durable, Durable::from([(profile, Revision(8))]));
        assert_eq!(memory::read(&missing).unwrap().0.revision, Revision(9));
    }
}
