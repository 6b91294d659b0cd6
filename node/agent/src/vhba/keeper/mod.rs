//! The keeper (`twinrail-keeper`): a process that holds the device daemon's descriptors, so that block devices outlive
//! the daemon. Their I/O waits until the next daemon has taken the descriptors back.
//!
//! The keeper knows nothing about what it holds, and so never needs an upgrade. It may be killed too: the daemon then
//! starts another. Disks fail only if both are gone at once.

mod packet;
mod process;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rustix::process::{Pid, Signal, kill_process};
use twinrail_common::process::systemd::lasting_name;

use packet::Item;
pub use process::run_keeper;

/// The limit for the keeper's start, and for each packet.
const ANSWERS_WITHIN: Duration = Duration::from_secs(2);
const CONNECT_AGAIN: Duration = Duration::from_millis(2);

/// The daemon's end. The default has no process, and keeps nothing.
#[derive(Clone, Default)]
pub struct Keeper(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    home: Option<Home>,
    connection: Option<UnixStream>,
    child: Option<Child>,
    items: BTreeMap<u64, Item>,
    has_warned: bool,
}

/// Where a keeper belongs.
#[derive(Clone)]
pub struct Home {
    /// Its abstract socket.
    pub socket: String,
    pub state_dir: PathBuf,
}

/// Something that the keeper holds until this is dropped.
pub struct Kept {
    keeper: Keeper,
    key: u64,
    item: Item,
}

impl Keeper {
    /// No other daemon may be running.
    pub fn open(home: Home) -> io::Result<Self> {
        let mut items = BTreeMap::new();
        let connection = match connect(&home.socket) {
            Err(error) if error.kind() == ErrorKind::PermissionDenied => None,
            connection => connection?,
        };
        if let Some(connection) = &connection {
            // Disks must not wait for a suspended keeper.
            _ = pid_of(connection).map(|pid| kill_process(pid, Signal::CONT));
            match receive_all(connection) {
                Ok(all) => items = all,
                Err(error) if packet::is_end(&error) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(Self(Arc::new(Mutex::new(State { home: Some(home), connection, items, ..State::default() }))))
    }

    /// What a previous daemon left. Call it once, before [`Self::keep`].
    pub fn inherit(&self) -> Vec<Kept> {
        let items = self.0.lock().items.clone();
        items.into_iter().map(|(key, item)| Kept { keeper: self.clone(), key, item }).collect()
    }

    /// `description` must not be empty.
    pub fn keep(&self, description: Vec<u8>, files: Arc<[File]>) -> Kept {
        let kept = Kept { keeper: self.clone(), key: rand::random(), item: Item { description, files } };
        kept.store();
        kept
    }

    /// Starts a keeper if one is needed and none runs.
    pub fn restore(&self) {
        self.0.lock().restore();
    }

    /// Whether everything would outlive this process now.
    pub fn holds_all(&self) -> bool {
        let state = self.0.lock();
        state.home.is_some() && (state.items.is_empty() || state.is_connected())
    }
}

impl State {
    fn is_connected(&self) -> bool {
        self.connection.as_ref().is_some_and(packet::has_peer)
    }

    fn restore(&mut self) {
        self.child.take_if(|child| !matches!(child.try_wait(), Ok(None)));
        let Some(home) = self.home.clone().filter(|_| !self.items.is_empty() && !self.is_connected()) else { return };
        self.connection = None;
        match self.reconnect(&home) {
            Ok(connection) => (self.connection, self.has_warned) = (Some(connection), false),
            Err(_) if std::mem::replace(&mut self.has_warned, true) => {}
            Err(error) => tracing::warn!(%error, "cannot start `twinrail-keeper`; disks would not survive a crash"),
        }
    }

    /// Leaves the keeper with exactly the current items.
    fn reconnect(&mut self, home: &Home) -> io::Result<UnixStream> {
        let deadline = Instant::now() + ANSWERS_WITHIN;
        let connection = loop {
            match connect(&home.socket)? {
                Some(connection) => break connection,
                None if Instant::now() > deadline => return Err(ErrorKind::TimedOut.into()),
                None if self.child.is_none() => self.child = Some(start(home)?),
                None => std::thread::sleep(CONNECT_AGAIN),
            }
        };
        for key in receive_all(&connection)?.into_keys().filter(|key| !self.items.contains_key(key)) {
            packet::send(&connection, key, None)?;
        }
        for (key, item) in &self.items {
            packet::send(&connection, *key, Some(item))?;
        }
        Ok(connection)
    }

    fn send_change(&mut self, key: u64) {
        let item = self.items.get(&key);
        if self.connection.as_ref().is_none_or(|connection| packet::send(connection, key, item).is_err()) {
            self.connection = None;
            self.restore();
        }
    }
}

impl Kept {
    pub fn description(&self) -> &[u8] {
        &self.item.description
    }

    pub fn files(&self) -> &Arc<[File]> {
        &self.item.files
    }

    pub fn update(&mut self, description: Vec<u8>, files: &Arc<[File]>) {
        if self.item.description != description || !Arc::ptr_eq(&self.item.files, files) {
            self.item = Item { description, files: Arc::clone(files) };
            self.store();
        }
    }

    fn store(&self) {
        let mut state = self.keeper.0.lock();
        state.items.insert(self.key, self.item.clone());
        state.send_change(self.key);
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        let mut state = self.keeper.0.lock();
        state.items.remove(&self.key);
        state.send_change(self.key);
    }
}

pub fn keeper_runs(socket: &str) -> bool {
    matches!(connect(socket), Ok(Some(_)))
}

/// Kills a keeper whose daemon will not return. The I/O of its disks fails.
pub fn end_keeper(socket: &str) {
    let pid = connect(socket).ok().flatten().and_then(|connection| pid_of(&connection));
    if pid.is_some_and(|pid| kill_process(pid, Signal::KILL).is_ok()) {
        tracing::debug!("ended a keeper that has no device daemon");
    }
}

fn start(home: &Home) -> io::Result<Child> {
    let mut command = Command::new("/proc/self/exe");
    command.arg0(lasting_name("twinrail")).args(["server", "keep-descriptors", &home.socket]);
    command.arg(std::path::absolute(&home.state_dir)?).current_dir("/");
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()
}

/// None: no keeper runs.
fn connect(socket: &str) -> io::Result<Option<UnixStream>> {
    match packet::connect(socket, ANSWERS_WITHIN) {
        Err(error) if error.kind() == ErrorKind::ConnectionRefused => Ok(None),
        connection => connection.map(Some),
    }
}

fn pid_of(connection: &UnixStream) -> Option<Pid> {
    rustix::net::sockopt::socket_peercred(connection).ok().map(|peer| peer.pid)
}

fn receive_all(connection: &UnixStream) -> io::Result<BTreeMap<u64, Item>> {
    let mut items = BTreeMap::new();
    while let (key, Some(item)) = packet::receive(connection)? {
        items.insert(key, item);
    }
    Ok(items)
}
