//! An agent and directors with a SAN of files, in one process: their command streams go over loopback.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use tempfile::TempDir;
use twinrail_datapath::auth::{Keyring, Policy, RailKey};
use twinrail_datapath::monotonic_ns;
use twinrail_proto::domain::{DirectorId, Epoch, Rail};
use twinrail_proto::rail::command::{COMMAND_PORT, RefusalCause};
use twinrail_storage::commands::initiator::{Effect, Home};
use twinrail_storage::commands::rdma::DataPorts;
use twinrail_storage::commands::tcp::{AgentAddresses, Listening, TcpInitiator, TcpTargets};
use twinrail_storage::commands::{Initiator, Target};
use twinrail_storage::san::file::{DiskConfig, FileSan};
use twinrail_storage::scsi::{Cdb, Command, Lun, Response};

pub use super::session::addresses;
use super::session::fenced_session;
pub use crate::support::BLOCK;
use crate::support::{ADAPTER, agent_config, disk, san_of, server, target_config};

pub const BLOCKS: usize = 2048;

pub struct World {
    test: u8,
    /// Of the agent, and of the directors.
    data: [DataPorts; 2],
    /// Of the directors. None: they have no keys.
    policy: Option<Policy>,
    san: FileSan,
    pub agent: TcpInitiator,
    pub directors: BTreeMap<u64, TcpTargets>,
    epoch: u64,
    pub completed: BTreeMap<u64, Response>,
    pub refused: Vec<RefusalCause>,
    _folder: TempDir,
}

/// Where the agent of this test and its two directors are.
pub fn agent_addresses(test: u8, data: DataPorts) -> AgentAddresses {
    let directors = [1, 2].map(|it| (DirectorId(it), addresses(test, it as u8))).into();
    AgentAddresses { own: addresses(test, 9), directors, port: COMMAND_PORT, data, keyring: <_>::default() }
}

/// That of one machine of this test, with one key for all others.
pub fn keyring(test: u8, machine: u8, policy: Policy) -> Keyring {
    let keyring = Keyring::new(policy);
    keyring.set(addresses(test, machine), [1, 2, 9].map(|it| (addresses(test, it), RailKey([7; 32]))));
    keyring
}

impl World {
    /// `data`: by which the agent's and the directors' data go.
    pub fn new(test: u8, data: [DataPorts; 2]) -> Self {
        Self::build(test, data, None)
    }

    fn build(test: u8, data: [DataPorts; 2], policies: Option<[Policy; 2]>) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let san = san_of(DiskConfig { bytes: (BLOCKS * BLOCK) as u64, ..disk(folder.path(), "disk") }, &[1]);
        let keyring = policies.map(|it| keyring(test, 9, it[0])).unwrap_or_default();
        let addresses = AgentAddresses { keyring, ..agent_addresses(test, data[0].clone()) };
        let agent = TcpInitiator::new(Initiator::new(agent_config(7)), addresses).expect("an agent");
        let (directors, completed, refused) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
        Self {
            test,
            data,
            policy: policies.map(|it| it[1]),
            san,
            agent,
            directors,
            epoch: 0,
            completed,
            refused,
            _folder: folder,
        }
    }

    /// The same, and the first director is the home.
    pub fn with_home(test: u8, data: [DataPorts; 2]) -> Self {
        Self::new(test, data).at_home()
    }

    /// The same with authentication tags, by the agent's policy and the directors'.
    pub fn authenticated(test: u8, data: [DataPorts; 2], policies: [Policy; 2]) -> Self {
        Self::build(test, data, Some(policies)).at_home()
    }

    fn at_home(mut self) -> Self {
        self.start_director(1);
        self.move_home(1);
        self
    }

    pub fn start_director(&mut self, director: u64) {
        let addresses = addresses(self.test, director as u8);
        let agent = self::addresses(self.test, 9);
        let servers = [(agent.a, server("s1")), (agent.b, server("s1"))].into();
        let data = self.data[1].clone();
        let keyring = self.policy.map(|it| keyring(self.test, director as u8, it)).unwrap_or_default();
        let listening = Listening { addresses, port: COMMAND_PORT, data, servers, keyring };
        self.directors.insert(director, TcpTargets::listen(listening).expect("listening"));
    }

    /// The director is home with the next epoch.
    pub fn move_home(&mut self, director: u64) {
        self.epoch += 1;
        let mut target = Target::new(target_config(self.epoch), fenced_session(&self.san));
        target.admit(&[Lun::ZERO].into(), monotonic_ns());
        self.directors.get_mut(&director).expect("a director").insert(ADAPTER, target).expect("in its place");
        let home = Home { director: DirectorId(director), epoch: Epoch(self.epoch) };
        self.agent.initiator().set_home(Some(home), monotonic_ns());
    }

    pub fn submit(&mut self, command: Command) -> u64 {
        self.agent.initiator().submit(command, monotonic_ns()).expect("taken").0
    }

    pub fn run(&mut self, command: Command) -> Response {
        let number = self.submit(command);
        self.until(|world| world.completed.contains_key(&number));
        self.completed.remove(&number).expect("completed")
    }

    pub fn write(&mut self, blocks: usize, byte: u8) {
        let command = Command::sending(Lun::ZERO, Cdb::write_16(0, blocks as u32, false), vec![byte; blocks * BLOCK]);
        let response = self.run(command);
        assert!(response.is_good(), "{response:?}");
    }

    pub fn holds(&mut self, blocks: usize, byte: u8) {
        let length = (blocks * BLOCK) as u32;
        let response = self.run(Command::reading(Lun::ZERO, Cdb::read_16(0, blocks as u32), length));
        assert!(response.is_good() && response.data_in.len() == length as usize, "{response:?}");
        assert!(response.data_in.iter().all(|&it| it == byte));
    }

    pub fn turn(&mut self) {
        let now = monotonic_ns();
        let (mut effects, mut news) = (Vec::new(), Vec::new());
        self.agent.turn(now, &mut effects).expect("a turn");
        for director in self.directors.values_mut() {
            director.turn(now, &mut news).expect("a turn");
        }
        for effect in effects {
            match effect {
                Effect::Completed { number, response } => {
                    assert!(self.completed.insert(number.0, response).is_none(), "answered twice");
                }
                Effect::Refused(refused) => self.refused.push(refused.cause),
                other => panic!("{other:?}"),
            }
        }
    }

    pub fn until(&mut self, mut done: impl FnMut(&mut Self) -> bool) {
        let deadline = Instant::now() + Duration::from_secs(20);
        while !done(self) {
            assert!(Instant::now() < deadline, "it takes too long");
            self.turn();
            std::thread::sleep(Duration::from_micros(100));
        }
    }

    pub fn attached_by(&mut self) -> Option<Rail> {
        self.agent.initiator().attachment().map(|it| it.rail)
    }
}
