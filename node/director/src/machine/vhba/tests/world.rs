//! A test world: directors with their workers, an agent that reaches them over loopback, and a misbehaving array. The
//! test controls time; only the disk's thread and the sockets run in real time.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tempfile::TempDir;
use twinrail_datapath::{Clock, Grant, Nanos, Waiter};
use twinrail_failover::takeover::FencedBy;
use twinrail_proto::domain::{AdapterId, DirectorId, Epoch, Name, RailAddresses, Wwn};
use twinrail_proto::rail::command::{COMMAND_PORT, CommandNumber, RefusalCause};
use twinrail_proto::rail::{ClusterTag, Incarnation};
use twinrail_storage::commands::Initiator;
use twinrail_storage::commands::initiator::{self, InitiatorConfig, Timeouts};
use twinrail_storage::commands::rdma::DataPorts;
use twinrail_storage::commands::target::TargetConfig;
use twinrail_storage::commands::tcp::{AgentAddresses, Listening, TcpInitiator, TcpTargets};
use twinrail_storage::san::chaos::{ChaosSan, SanFaults};
use twinrail_storage::san::file::{DiskConfig, FileSan, FileSanConfig};
use twinrail_storage::scsi::{Cdb, Command, Lun, Response};

use crate::machine::vhba::home::{Facts, Place};
use crate::machine::vhba::shared_status::SharedStatus;
use crate::machine::vhba::table::{HomedVhba, Port, VhbaTable};
use crate::machine::vhba::thread::Worker;

pub const ADAPTER: AdapterId = AdapterId(5);
pub const MS: Nanos = 1_000_000;
pub const LEASE: Nanos = 1500 * MS;
/// Steps of the clock: shorter than what a thread takes for a stall.
const STEP: Nanos = 10 * MS;
const BLOCK: usize = 512;
/// Real time for whatever has to happen.
const PATIENCE: Duration = Duration::from_secs(60);

pub struct World {
    test: u8,
    now: Arc<AtomicU64>,
    pub san: ChaosSan,
    pub directors: BTreeMap<u64, Director>,
    agent: TcpInitiator,
    pub completed: BTreeMap<u64, Response>,
    pub refusals: Vec<RefusalCause>,
    folder: TempDir,
}

pub struct Director {
    /// The vHBA is on the second thread, so each connection is handed over.
    workers: Vec<Worker>,
    shared: Arc<SharedStatus>,
    tables: u64,
    /// It gets a grant for each step.
    pub granted: bool,
    /// It does not run.
    pub stopped: bool,
    pub generation: u64,
}

fn addresses(test: u8, machine: u8) -> RailAddresses {
    let [_, _, high, low] = std::process::id().to_be_bytes();
    assert!(test < 32, "the address has five bits for the test");
    let second = 128 | (test & 0x10) << 2 | high & 0x3f;
    let on = |rail: u8| IpAddr::V4(Ipv4Addr::new(127, second, low, test << 4 | rail << 3 | machine));
    RailAddresses { a: on(0), b: on(1) }
}

fn name(name: &str) -> Name {
    Name::new(name).expect("a name")
}

fn wwpn() -> Wwn {
    Wwn::new(0x5001_4380_0000_0001).expect("a WWPN")
}

pub fn writing(lba: u64, byte: u8) -> Command {
    Command::sending(Lun::ZERO, Cdb::write_16(lba, 1, false), vec![byte; BLOCK])
}

impl Director {
    fn start(test: u8, director: u64, clock: Clock, skip_fence: bool) -> Self {
        let agent = addresses(test, 7);
        let servers = [(agent.a, name("s1")), (agent.b, name("s1"))].into();
        let (addresses, data) = (addresses(test, director as u8), DataPorts::default());
        let listening = Listening { addresses, port: COMMAND_PORT, data, servers, keyring: <_>::default() };
        let targets = TcpTargets::listen(listening).and_then(|it| it.split(2)).expect("listening");
        let shared = Arc::new(SharedStatus::new(
            targets.iter().map(|it| Waiter::new(&it.fd()).expect("a waiter").bell()).collect(),
        ));
        let place = |targets| Place {
            targets,
            clock: clock.clone(),
            director: name(&format!("d{director}")),
            cluster: ClusterTag::of("lab"),
            longest_pause: 60_000_000,
            skip_fence,
        };
        let workers =
            targets.into_iter().enumerate().map(|(thread, it)| Worker::new(thread, place(it), shared.clone()));
        Self { workers: workers.collect(), shared, tables: 0, granted: true, stopped: false, generation: 1 }
    }

    pub fn facts(&self) -> Facts {
        self.shared.facts().remove(&ADAPTER).unwrap_or_default()
    }

    pub fn admits(&self) -> bool {
        self.shared.admitted().contains_key(&ADAPTER)
    }

    pub fn adopted(&self) -> bool {
        *self.shared.adopted().borrow() == self.tables
    }

    pub fn grant(&self, asked_at: Nanos) {
        self.shared.grant(Grant { asked_at, until: asked_at + LEASE });
    }
}

impl World {
    pub fn new(test: u8) -> Self {
        Self::with(test, false)
    }

    pub fn with(test: u8, skip_fence: bool) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("disk");
        let disk = DiskConfig { name: "disk".into(), path, bytes: 64 * BLOCK as u64, block_length: BLOCK as u32 };
        let masks = [(wwpn(), [(0, "disk".to_owned())].into())].into();
        let files = FileSan::open(&FileSanConfig { disks: vec![disk], masks }).expect("a SAN");
        let now = Arc::new(AtomicU64::new(1000 * MS));
        let clock = Clock::Virtual(now.clone());
        let directors =
            [1, 2].map(|it| (it, Director::start(test, it, clock.clone(), skip_fence))).into_iter().collect();
        let config = InitiatorConfig {
            cluster: ClusterTag::of("lab"),
            server: name("s1"),
            adapter: ADAPTER,
            incarnation: Incarnation::from_random(7),
            timeouts: Timeouts::BRIEF,
        };
        let known = [1, 2].map(|it| (DirectorId(it), addresses(test, it as u8))).into();
        let (own, data) = (addresses(test, 7), DataPorts::default());
        let known = AgentAddresses { own, directors: known, port: COMMAND_PORT, data, keyring: <_>::default() };
        Self {
            test,
            now,
            san: ChaosSan::new(Arc::new(files), 7, SanFaults::default()),
            directors,
            agent: TcpInitiator::new(Initiator::new(config), known).expect("an agent"),
            completed: BTreeMap::new(),
            refusals: Vec::new(),
            folder,
        }
    }

    pub fn now(&self) -> Nanos {
        self.now.load(Ordering::Relaxed)
    }

    pub fn director(&mut self, director: u64) -> &mut Director {
        self.directors.get_mut(&director).expect("a director")
    }

    /// The same director, started again.
    pub fn restart(&mut self, director: u64) {
        self.directors.remove(&director);
        let clock = Clock::Virtual(self.now.clone());
        self.directors.insert(director, Director::start(self.test, director, clock, false));
    }

    pub fn homed(&self, director: u64, epoch: u64) -> HomedVhba {
        let generation = self.directors[&director].generation;
        HomedVhba {
            epoch: Epoch(epoch),
            server: name("s1"),
            wwpn: wwpn(),
            port: Port::Usable { generation, san: Arc::new(self.san.clone()) },
            fenced_by: FencedBy::LunReset,
            credits: TargetConfig::DEFAULT_CREDITS,
            letting_go: false,
            follows_server: false,
            is_stand_in: false,
            mask: BTreeSet::new(),
        }
    }

    /// The director applies a state with this vHBA, or without a vHBA.
    pub fn apply(&mut self, director: u64, homed: Option<HomedVhba>) {
        self.apply_all(director, homed.into_iter().map(|it| (ADAPTER, it)).collect());
    }

    /// The same with several vHBAs, which share a thread with [`ADAPTER`].
    pub fn apply_all(&mut self, director: u64, vhbas: BTreeMap<AdapterId, HomedVhba>) {
        let agent = addresses(self.test, 7);
        let servers = [(agent.a, name("s1")), (agent.b, name("s1"))].into();
        let threads = vhbas.keys().chain([&ADAPTER]).map(|adapter| (*adapter, 1)).collect();
        let director = self.director(director);
        director.tables += 1;
        director.shared.publish(director.tables, VhbaTable { vhbas, servers, threads, ..VhbaTable::default() });
    }

    /// The director is home, and the agent hears of it.
    pub fn move_home(&mut self, director: u64, epoch: u64) {
        let homed = self.homed(director, epoch);
        self.apply(director, Some(homed));
        self.tell_agent(director, epoch);
    }

    pub fn tell_agent(&mut self, director: u64, epoch: u64) {
        let home = initiator::Home { director: DirectorId(director), epoch: Epoch(epoch) };
        let now = self.now();
        self.agent.initiator().set_home(Some(home), now);
    }

    pub fn write(&mut self, lba: u64, byte: u8) -> u64 {
        self.submit(writing(lba, byte))
    }

    pub fn submit(&mut self, command: Command) -> u64 {
        let now = self.now();
        let CommandNumber(number) = self.agent.initiator().submit(command, now).expect("taken");
        number
    }

    /// What is on the disk at this block.
    pub fn block(&self, lba: usize) -> u8 {
        std::fs::read(self.folder.path().join("disk")).expect("the disk's file")[lba * BLOCK]
    }

    /// Everybody has a turn, and the disk and the sockets have a moment.
    pub fn turn(&mut self) {
        let now = self.now();
        for director in self.directors.values_mut().filter(|it| !it.stopped) {
            if director.granted {
                director.grant(now);
            }
            director.workers.iter_mut().try_for_each(Worker::turn).expect("a turn");
        }
        self.san.drive(now);
        let mut effects = Vec::new();
        self.agent.turn(now, &mut effects).expect("a turn");
        for effect in effects {
            match effect {
                initiator::Effect::Completed { number, response } => {
                    assert!(self.completed.insert(number.0, response).is_none(), "answered twice");
                }
                initiator::Effect::Refused(refused) => self.refusals.push(refused.cause),
                _ => {}
            }
        }
        std::thread::sleep(Duration::from_micros(500));
    }

    /// So much time passes, with a few turns in each step.
    pub fn pass(&mut self, time: Nanos) {
        let until = self.now() + time;
        while self.now() < until {
            self.now.fetch_add(STEP, Ordering::Relaxed);
            for _ in 0..3 {
                self.turn();
            }
        }
    }

    /// Time passes until this holds.
    pub fn until(&mut self, what: &str, holds: impl Fn(&Self) -> bool) {
        let deadline = Instant::now() + PATIENCE;
        while !holds(self) {
            assert!(Instant::now() < deadline, "never {what}: {:?}", self.directors[&1].facts());
            self.pass(STEP);
        }
    }

    pub fn answered(&mut self, number: u64) -> Response {
        self.until("answered", |world| world.completed.contains_key(&number));
        self.completed[&number].clone()
    }
}
