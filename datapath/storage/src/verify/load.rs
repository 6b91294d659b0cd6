//! Writes to the beginning of an NBD export from several threads, and verifies each block before it is written again.

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use rand::seq::IndexedRandom;

use super::block::{BLOCK, Found, examine};
use super::model::{Kind, Model, Outcome};
use crate::lock;
use crate::nbd::Client;

/// Few blocks, so that each is soon overwritten, and a late write is then noticed.
const BLOCKS: usize = 256;
pub const USED_BYTES: u64 = (BLOCKS * BLOCK) as u64;
/// An export takes 16 clients.
const THREADS: usize = 12;
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    pub writes: u64,
    pub reads: u64,
    /// Requests that the disk has failed.
    pub errors: u64,
    pub stale: u64,
    pub lost: u64,
    pub torn: u64,
    /// Why a thread ended early.
    pub failure: Option<String>,
}

/// Dropping it stops the threads.
pub struct Load {
    state: Arc<Mutex<State>>,
    threads: Vec<JoinHandle<()>>,
}

struct State {
    model: Model,
    tally: Tally,
    last_success: Instant,
    longest_pause: Duration,
    is_stopping: bool,
}

/// Whether the part of the disk that a [`Load`] overwrites holds anything but zeros and the blocks of an earlier load.
pub fn has_other_data(socket: &Path, timeout: Duration) -> io::Result<bool> {
    let data =
        Client::connect(socket, timeout)?.read(0, BLOCKS * BLOCK)?.ok_or_else(|| io::Error::other("I/O error"))?;
    Ok(data.chunks(BLOCK).any(|block| matches!(examine(block), Found::Torn(_))))
}

impl Load {
    /// Overwrites the first [`USED_BYTES`] of the export. A thread ends if a request takes longer than `timeout`.
    pub fn start(socket: &Path, timeout: Duration) -> io::Result<Self> {
        let state = State {
            model: Model::new(BLOCKS),
            tally: Tally::default(),
            last_success: Instant::now(),
            longest_pause: Duration::ZERO,
            is_stopping: false,
        };
        let mut load = Self { state: Arc::new(Mutex::new(state)), threads: Vec::new() };
        for first in 0..THREADS {
            let mut writer = Writer { client: Client::connect(socket, timeout)?, state: Arc::clone(&load.state) };
            load.threads.push(std::thread::Builder::new().spawn(move || {
                if let Err(error) = writer.run(&Vec::from_iter((first..BLOCKS).step_by(THREADS))) {
                    lock(&writer.state).tally.failure = Some(error.to_string());
                }
            })?);
        }
        Ok(load)
    }

    pub fn tally(&self) -> Tally {
        lock(&self.state).tally.clone()
    }

    /// The longest time without a successful request since the last call.
    pub fn take_longest_pause(&self) -> Duration {
        let mut state = lock(&self.state);
        std::mem::take(&mut state.longest_pause).max(state.last_success.elapsed())
    }

    /// Stops writing, and verifies all blocks once more. This call blocks.
    pub fn finish(mut self) -> Tally {
        lock(&self.state).is_stopping = true;
        for thread in std::mem::take(&mut self.threads) {
            thread.join().expect("a writer has panicked");
        }
        self.tally()
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        lock(&self.state).is_stopping = true;
    }
}

struct Writer {
    client: Client,
    state: Arc<Mutex<State>>,
}

impl Writer {
    /// No other writer uses these blocks.
    fn run(&mut self, blocks: &[usize]) -> io::Result<()> {
        for block in blocks {
            // The model does not know what the block held before.
            if !self.write(*block)? {
                return Err(io::Error::other("the first write to a block failed"));
            }
        }
        while !lock(&self.state).is_stopping {
            let block = *blocks.choose(&mut rand::rng()).expect("each writer has blocks");
            if !(self.verify(block)? && self.write(block)?) {
                std::thread::sleep(PAUSE_AFTER_ERROR);
            }
        }
        blocks.iter().try_for_each(|block| self.verify(*block).map(drop))
    }

    /// Returns whether the request has succeeded.
    fn write(&mut self, block: usize) -> io::Result<bool> {
        let stamp = lock(&self.state).model.begin_write(block, 0);
        let is_done = self.client.write((block * BLOCK) as u64, &stamp.image())?;
        let mut state = lock(&self.state);
        state.model.end_write(block, if is_done { Outcome::Acknowledged } else { Outcome::Unknown });
        state.tally.writes += u64::from(is_done);
        state.count(is_done);
        Ok(is_done)
    }

    /// Returns whether the request has succeeded.
    fn verify(&mut self, block: usize) -> io::Result<bool> {
        lock(&self.state).model.begin_read(block);
        let image = self.client.read((block * BLOCK) as u64, BLOCK)?;
        let mut state = lock(&self.state);
        match state.model.end_read(block, image.as_deref()).map(|violation| violation.kind) {
            Some(Kind::Stale) => state.tally.stale += 1,
            Some(Kind::Lost) => state.tally.lost += 1,
            Some(Kind::Torn) => state.tally.torn += 1,
            None => {}
        }
        state.tally.reads += u64::from(image.is_some());
        state.count(image.is_some());
        Ok(image.is_some())
    }
}

impl State {
    fn count(&mut self, has_succeeded: bool) {
        if has_succeeded {
            self.longest_pause = self.longest_pause.max(self.last_success.elapsed());
            self.last_success = Instant::now();
        } else {
            self.tally.errors += 1;
        }
    }
}
