//! Two threads: a client on the LAN host that commits numbered rows, and an observer of PostgreSQL's processes.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Result, anyhow};
use twinrail_lab::layout::LAN_HOST_NAME;
use twinrail_lab::measure::clock;
use twinrail_lab::postgresql::{ADDRESS, Connection, ProcessFinder};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::{Lab, Namespace};

use super::seen::{Commit, DatabaseSeen, Instance, Table};
use crate::nemesis::world::OBEYS_WITHIN;

const CREATE_TABLE: &str = "CREATE TABLE IF NOT EXISTS numbers (number bigint PRIMARY KEY)";
const COMMIT_INTERVAL: Duration = Duration::from_millis(200);
const SCAN_INTERVAL: Duration = Duration::from_millis(100);

pub struct Recorder {
    lan_host: Namespace,
    shared: Arc<Shared>,
    threads: [JoinHandle<Result<()>>; 2],
}

#[derive(Default)]
struct Shared {
    stop: AtomicBool,
    seen: Mutex<DatabaseSeen>,
}

impl Recorder {
    pub fn start(lab: &Lab) -> Result<Self> {
        let lan_host = lab.namespace(LAN_HOST_NAME)?.clone();
        let create_table = || Connection::open(ADDRESS)?.query(CREATE_TABLE);
        wait_until(OBEYS_WITHIN, "PostgreSQL to create the table", || Ok(lan_host.run(create_table).is_ok()))?;
        let finder = ProcessFinder::new(lab)?;
        let shared = Arc::new(Shared::default());
        let for_client = shared.clone();
        let client = lan_host.run(|| Ok(thread::spawn(move || for_client.commit_rows())))?;
        let for_observer = shared.clone();
        let observer = thread::spawn(move || for_observer.watch_instances(&finder));
        Ok(Self { lan_host, shared, threads: [client, observer] })
    }

    pub fn seen(&self) -> MutexGuard<'_, DatabaseSeen> {
        self.shared.seen()
    }

    pub fn read_table(&self) -> Result<()> {
        let requested = clock::now();
        let rows = self.lan_host.run(|| Connection::open(ADDRESS)?.query("SELECT number FROM numbers"))?;
        let rows = rows.iter().map(|row| row.parse()).collect::<Result<_, _>>()?;
        self.seen().table = Table { requested, rows };
        Ok(())
    }

    pub fn finish(self) -> Result<DatabaseSeen> {
        self.shared.stop.store(true, Ordering::Relaxed);
        for thread in self.threads {
            thread.join().map_err(|_| anyhow!("the database's client or observer panicked"))??;
        }
        Ok(std::mem::take(&mut *self.shared.seen()))
    }
}

impl Shared {
    fn seen(&self) -> MutexGuard<'_, DatabaseSeen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn commit_rows(&self) -> Result<()> {
        let mut connection = None;
        for row in (1..).take_while(|_| !self.stop.load(Ordering::Relaxed)) {
            // After an error, the row may or may not exist.
            connection = self.commit(connection, row).ok();
            thread::sleep(COMMIT_INTERVAL);
        }
        Ok(())
    }

    fn commit(&self, connection: Option<Connection>, row: u64) -> Result<Connection> {
        let mut connection = connection.map_or_else(|| Connection::open(ADDRESS), Ok)?;
        let sent = clock::now();
        connection.query(&format!("INSERT INTO numbers VALUES ({row})"))?;
        self.seen().commits.push(Commit { row, sent, acknowledged: clock::now() });
        Ok(connection)
    }

    /// A scan is not atomic, so an instance counts from the end of its first scan to the start of its last.
    fn watch_instances(&self, finder: &ProcessFinder) -> Result<()> {
        let mut indexes = BTreeMap::new();
        while !self.stop.load(Ordering::Relaxed) {
            thread::sleep(SCAN_INTERVAL);
            let started = clock::now();
            let found: Vec<_> = finder.find()?.iter().map(|process| (process.server, process.instance)).collect();
            let ended = clock::now();
            indexes.retain(|key, _| found.contains(key));
            let instances = &mut self.seen().instances;
            for key @ (server, _) in found {
                let index = *indexes.entry(key).or_insert_with(|| {
                    instances.push(Instance { server, from: ended, to: ended });
                    instances.len() - 1
                });
                instances[index].to = started.max(instances[index].from);
            }
        }
        Ok(())
    }
}
