//! Fixtures that several groups of tests share.

use std::collections::BTreeSet;
use std::io::{ErrorKind, Read};
use std::net::TcpStream;
use std::path::Path;
use std::time::{Duration, Instant};

use twinrail_datapath::Nanos;
use twinrail_proto::domain::{AdapterId, Epoch, Name, Wwn};
use twinrail_proto::rail::{ClusterTag, Incarnation};
use twinrail_storage::commands::initiator::{InitiatorConfig, Timeouts};
use twinrail_storage::commands::target::TargetConfig;
use twinrail_storage::san::file::{DiskConfig, FileSan, FileSanConfig};
use twinrail_storage::san::{Identity, Report, Session, SessionId, Tag};
use twinrail_storage::scsi::{Cdb, Command, Lun, Response, TaskAnswer, TaskFunction, TaskManagement};

pub const MS: Nanos = 1_000_000;
pub const SECOND: Nanos = 1000 * MS;
pub const ADAPTER: AdapterId = AdapterId(5);
pub const BLOCK: usize = 512;
pub const BLOCKS: usize = 64;

/// Initiators by number.
pub fn initiator(number: u64) -> Identity {
    let wwpn = Wwn::new(0x5001_4380_0000_0000 | number).expect("a WWPN");
    Identity { wwpn, session: SessionId([0x80, 0, 0, 0, 0, 1]) }
}

pub fn disk(folder: &Path, name: &str) -> DiskConfig {
    DiskConfig {
        name: name.into(),
        path: folder.join(name),
        bytes: (BLOCK * BLOCKS) as u64,
        block_length: BLOCK as u32,
    }
}

/// A CDB in hex.
pub fn cdb(hex: &str) -> Cdb {
    let bytes: Vec<u8> = hex.split(' ').map(|it| u8::from_str_radix(it, 16).expect("hex")).collect();
    Cdb::new(&bytes).unwrap_or_else(|error| panic!("{hex}: {error}"))
}

pub fn lun(number: u16) -> Lun {
    Lun::new(number).expect("a LUN")
}

/// A SAN of files that shows this disk to these initiators as LUN 0.
pub fn san_of(disk: DiskConfig, initiators: &[u64]) -> FileSan {
    let masks = initiators.iter().map(|&it| (initiator(it).wwpn, [(0, disk.name.clone())].into())).collect();
    FileSan::open(&FileSanConfig { disks: vec![disk], masks }).expect("a SAN")
}

pub fn server(name: &str) -> Name {
    Name::new(name).expect("a name")
}

pub fn agent_config(incarnation: u64) -> InitiatorConfig {
    InitiatorConfig {
        cluster: ClusterTag::of("lab"),
        server: server("s1"),
        adapter: ADAPTER,
        incarnation: Incarnation::from_random(incarnation),
        timeouts: Timeouts::BRIEF,
    }
}

pub fn target_config(epoch: u64) -> TargetConfig {
    TargetConfig {
        cluster: ClusterTag::of("lab"),
        adapter: ADAPTER,
        epoch: Epoch(epoch),
        server: server("s1"),
        instance: epoch,
        array: 1,
        credits: TargetConfig::DEFAULT_CREDITS,
        mask: BTreeSet::new(),
        skip_fence: false,
    }
}

/// Whether the peer has ended the connection. What it has sent is thrown away.
pub fn is_closed(mut stream: &TcpStream) -> bool {
    stream.set_nonblocking(true).expect("set");
    match stream.read(&mut [0; 100]) {
        Ok(count) => count == 0,
        Err(error) => error.kind() != ErrorKind::WouldBlock,
    }
}

/// One vHBA and its thread.
pub struct Host {
    pub session: Box<dyn Session>,
    /// The time that the session is told.
    pub now: Nanos,
    reports: Vec<Report>,
    tag: u64,
}

impl Host {
    pub fn new(session: Box<dyn Session>) -> Self {
        Self { session, now: 0, reports: Vec::new(), tag: 0 }
    }

    /// Waits until it is logged in and has taken its unit attentions, at LUN 0 and at LUN 7.
    pub fn ready(session: Box<dyn Session>) -> Self {
        let mut host = Self::new(session);
        host.wait_for(|it| *it == Report::LoggedIn);
        for number in [0, 7] {
            host.run(Command::without_data(lun(number), Cdb::test_unit_ready()));
        }
        host
    }

    pub fn submit(&mut self, command: Command) -> Tag {
        self.tag += 1;
        self.session.submit(Tag(self.tag), command, self.now).expect("taken");
        Tag(self.tag)
    }

    pub fn run(&mut self, command: Command) -> Response {
        let sent = self.submit(command);
        self.answer(sent)
    }

    pub fn answer(&mut self, sent: Tag) -> Response {
        match self.wait_for(|it| matches!(it, Report::Completed { tag, .. } if *tag == sent)) {
            Report::Completed { response, .. } => response,
            other => panic!("{other:?}"),
        }
    }

    pub fn manage(&mut self, lun: Lun, function: TaskFunction) -> TaskAnswer {
        self.tag += 1;
        let asked = Tag(self.tag);
        self.session.manage(asked, TaskManagement { lun, function }, self.now).expect("taken");
        match self.wait_for(|it| matches!(it, Report::Managed { tag, .. } if *tag == asked)) {
            Report::Managed { answer, .. } => answer,
            other => panic!("{other:?}"),
        }
    }

    pub fn write(&mut self, number: u16, lba: u64, byte: u8) -> Response {
        self.run(write(number, lba, byte))
    }

    pub fn read(&mut self, number: u16, lba: u64) -> Response {
        self.run(Command::reading(lun(number), Cdb::read_16(lba, 1), BLOCK as u32))
    }

    pub fn poll(&mut self) -> &mut Vec<Report> {
        self.session.poll(self.now, &mut self.reports);
        &mut self.reports
    }

    /// Takes the first such report out; the others stay.
    pub fn wait_for(&mut self, which: impl Fn(&Report) -> bool) -> Report {
        let deadline = Instant::now() + Duration::from_secs(20);
        while Instant::now() < deadline {
            let reports = self.poll();
            if let Some(index) = reports.iter().position(&which) {
                return reports.remove(index);
            }
            std::thread::sleep(Duration::from_micros(200));
        }
        panic!("it was not reported; but {:?} was", self.reports);
    }
}

/// One block full of this byte.
pub fn write(number: u16, lba: u64, byte: u8) -> Command {
    Command::sending(lun(number), Cdb::write_16(lba, 1, false), vec![byte; BLOCK])
}
