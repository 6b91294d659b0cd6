//! A server's vHBAs as a [`San`]: each session is an agent's command stream to the vHBA's home. The real agent must not run.

use std::collections::BTreeMap;
use std::os::fd::BorrowedFd;

use anyhow::{Context, Result};
use twinrail_datapath::Nanos;
use twinrail_datapath::auth::{Keyring, RailKey};
use twinrail_lab::Lab;
use twinrail_lab::config::CLUSTER;
use twinrail_lab::layout::MachineKind;
use twinrail_lab::storage::Vhba;
use twinrail_proto::domain::{AdapterId, DirectorId, Epoch, Name, Rail, RailAddresses, Wwn};
use twinrail_proto::rail::command::COMMAND_PORT;
use twinrail_proto::rail::{ClusterTag, Incarnation};
use twinrail_storage::commands::Initiator;
use twinrail_storage::commands::initiator::{Effect, Home, InitiatorConfig, Timeouts};
use twinrail_storage::commands::rdma::DataPorts;
use twinrail_storage::commands::tcp::{AgentAddresses, TcpInitiator};
use twinrail_storage::san::{Character, Identity, NotTaken, Refused, Report, San, Session, SessionEnd, Tag};
use twinrail_storage::scsi::{Command, TaskFunction, TaskManagement};

/// Its sessions must be opened in the server's namespace.
pub struct Vhbas {
    server: Name,
    addresses: AgentAddresses,
    homes: BTreeMap<Wwn, (AdapterId, Home)>,
}

struct Stream {
    initiator: TcpInitiator,
    /// The tags of commands and of functions, by their numbers in the stream.
    commands: BTreeMap<u64, Tag>,
    functions: BTreeMap<u64, Tag>,
    logged_in: bool,
}

impl Vhbas {
    pub fn new(lab: &Lab, server: &str, vhbas: &[Vhba]) -> Result<Self> {
        let rails = |machine: &str| {
            let kind = lab.machine(machine)?.kind;
            let [a, b] = Rail::ALL.map(|it| lab.layout.rail_address(kind, it));
            a.zip(b).map(|(a, b)| RailAddresses { a, b }).context("the machine has no rail address")
        };
        let (mut directors, mut homes) = (BTreeMap::new(), BTreeMap::new());
        for vhba in vhbas {
            let MachineKind::Director { id, .. } = lab.machine(vhba.home())?.kind else { continue };
            let home = Home { director: DirectorId(id.into()), epoch: Epoch(vhba.epoch()?) };
            directors.insert(home.director, rails(vhba.home())?);
            homes.insert(vhba.wwpn.parse()?, (AdapterId(vhba.adapter_id), home));
        }
        let keyring = Keyring::default();
        if lab.layout.secure {
            let key =
                std::fs::read(lab.run_dir().join(server).join("security").join(twinrail_security::files::RAIL_KEY))?;
            let key = RailKey(key[..].try_into().context("the server's rail key is corrupt")?);
            keyring.set(rails(server)?, directors.values().map(|it| (*it, key)));
        }
        let addresses =
            AgentAddresses { own: rails(server)?, directors, port: COMMAND_PORT, data: DataPorts::default(), keyring };
        Ok(Self { server: Name::new(server)?, addresses, homes })
    }
}

impl San for Vhbas {
    fn character(&self) -> Character {
        Character {
            shared_between_machines: true,
            login_fences: true,
            description: format!("vHBAs of {}", self.server),
        }
    }

    fn log_in(&self, identity: Identity, _since: Nanos, now: Nanos) -> Result<Box<dyn Session>, SessionEnd> {
        let &(adapter, home) = self.homes.get(&identity.wwpn).ok_or(SessionEnd::Denied("no such vHBA".into()))?;
        let mut initiator = Initiator::new(InitiatorConfig {
            cluster: ClusterTag::of(CLUSTER),
            server: self.server.clone(),
            adapter,
            incarnation: Incarnation::from_random(rand::random()),
            timeouts: Timeouts::BRIEF,
        });
        initiator.set_home(Some(home), now);
        let initiator = TcpInitiator::new(initiator, self.addresses.clone());
        let initiator = initiator.map_err(|error| SessionEnd::Unavailable(error.to_string()))?;
        Ok(Box::new(Stream { initiator, commands: BTreeMap::new(), functions: BTreeMap::new(), logged_in: false }))
    }

    fn array(&self, _wwpn: Wwn) -> u32 {
        1
    }
}

impl Stream {
    fn report(&mut self, effect: Effect) -> Option<Report> {
        match effect {
            Effect::Completed { number, response } => {
                Some(Report::Completed { tag: self.commands.remove(&number.0)?, response })
            }
            Effect::Managed { number, answer, ended } => {
                ended.iter().for_each(|it| _ = self.commands.remove(&it.0));
                Some(Report::Managed { tag: self.functions.remove(&number)?, answer })
            }
            _ => None,
        }
    }
}

impl Session for Stream {
    fn submit(&mut self, tag: Tag, command: Command, now: Nanos) -> Result<(), Refused> {
        let number = self.initiator.initiator().submit(command.clone(), now);
        self.commands.insert(number.map_err(|_| Refused { command, why: NotTaken::Full })?.0, tag);
        Ok(())
    }

    fn manage(&mut self, tag: Tag, mut request: TaskManagement, now: Nanos) -> Result<(), NotTaken> {
        if let TaskFunction::AbortTask { tag } = &mut request.function {
            *tag = self.commands.iter().find(|it| it.1.0 == *tag).map_or(0, |it| *it.0);
        }
        self.functions.insert(self.initiator.initiator().manage(request, now).map_err(|_| NotTaken::Full)?, tag);
        Ok(())
    }

    fn poll(&mut self, now: Nanos, into: &mut Vec<Report>) {
        let mut effects = Vec::new();
        if let Err(error) = self.initiator.turn(now, &mut effects) {
            return into.push(Report::Ended(SessionEnd::Unavailable(error.to_string())));
        }
        if self.initiator.initiator().attachment().is_some() && !std::mem::replace(&mut self.logged_in, true) {
            into.push(Report::LoggedIn);
        }
        into.extend(effects.into_iter().filter_map(|it| self.report(it)));
    }

    /// An agent has no logout: the home's session at the array goes on.
    fn log_out(&mut self, _now: Nanos) {}

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        Some(self.initiator.fd())
    }

    fn next_deadline(&self) -> Option<Nanos> {
        self.initiator.next_deadline()
    }
}
