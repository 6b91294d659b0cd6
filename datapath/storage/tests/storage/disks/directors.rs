//! Two directors on a thread of their own, and a SAN of files, over real TCP on loopback.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use twinrail_datapath::monotonic_ns;
use twinrail_proto::domain::{AdapterId, DirectorId, Epoch, Name};
use twinrail_proto::rail::ClusterTag;
use twinrail_proto::rail::command::{COMMAND_PORT, RefusalCause};
use twinrail_storage::commands::Target;
use twinrail_storage::commands::initiator::Home;
use twinrail_storage::commands::rdma::DataPorts;
use twinrail_storage::commands::target::TargetConfig;
use twinrail_storage::commands::tcp::{Listening, TcpTargets};
use twinrail_storage::san::San;
use twinrail_storage::san::file::{DiskConfig, FileSan, FileSanConfig, FileSanError};
use twinrail_storage::scsi::Lun;

use super::session::{addresses, fenced_session, identity};

pub const ADAPTER: AdapterId = AdapterId(5);

pub fn name(name: &str) -> Name {
    Name::new(name).expect("a name")
}

/// A SAN of files that shows these disks under these LUNs.
pub fn san(folder: &Path, luns: &[(u16, &str, u64)]) -> FileSan {
    until("the files are free", || open_san(folder, luns).ok())
}

fn open_san(folder: &Path, luns: &[(u16, &str, u64)]) -> Result<FileSan, FileSanError> {
    let disk = |&(_, name, bytes): &(u16, &str, u64)| DiskConfig {
        name: name.into(),
        path: folder.join(name),
        bytes,
        block_length: 512,
    };
    let disks = luns.iter().map(disk).collect();
    let masks = [(identity().wwpn, luns.iter().map(|it| (it.0, it.1.to_owned())).collect())].into();
    FileSan::open(&FileSanConfig { disks, masks })
}

enum Word {
    /// This director is home with this epoch, at this SAN, and reports this array.
    Home(u64, u64, Arc<FileSan>, u32),
    /// Nobody is, without a word to anybody.
    Nobody,
}

/// Both directors. The thread ends with it.
pub struct Directors {
    epoch: u64,
    /// Replaces [`San::array`], which for an iSCSI target stays the same whatever its volumes are.
    pub array: Option<u32>,
    words: Option<Sender<Word>>,
    thread: Option<JoinHandle<()>>,
}

impl Directors {
    pub fn start(test: u8) -> Self {
        let agent = addresses(test, 9);
        let servers: BTreeMap<IpAddr, Name> = [(agent.a, name("s1")), (agent.b, name("s1"))].into();
        let listen = |director: u8| {
            let (addresses, data) = (addresses(test, director), DataPorts::default());
            let listening =
                Listening { addresses, port: COMMAND_PORT, data, servers: servers.clone(), keyring: <_>::default() };
            TcpTargets::listen(listening).expect("listening")
        };
        let directors = [listen(1), listen(2)];
        let (words, hears) = channel();
        let thread = std::thread::spawn(move || run(directors, &hears));
        Self { epoch: 0, array: None, words: Some(words), thread: Some(thread) }
    }

    /// The director is home with the next epoch.
    pub fn move_home(&mut self, director: u64, san: &Arc<FileSan>) -> Home {
        self.epoch += 1;
        self.say(Word::Home(director, self.epoch, Arc::clone(san), self.array.unwrap_or(san.array(identity().wwpn))));
        Home { director: DirectorId(director), epoch: Epoch(self.epoch) }
    }

    pub fn lose_home(&self) {
        self.say(Word::Nobody);
    }

    fn say(&self, word: Word) {
        self.words.as_ref().and_then(|it| it.send(word).ok()).expect("the directors run");
    }
}

impl Drop for Directors {
    fn drop(&mut self) {
        self.words = None;
        let ended = self.thread.take().map(JoinHandle::join);
        assert!(std::thread::panicking() || matches!(ended, Some(Ok(()))), "the directors failed");
    }
}

fn run(mut directors: [TcpTargets; 2], hears: &Receiver<Word>) {
    loop {
        match hears.try_recv() {
            Ok(Word::Home(director, epoch, san, array)) => {
                let config = TargetConfig {
                    cluster: ClusterTag::of("lab"),
                    adapter: ADAPTER,
                    epoch: Epoch(epoch),
                    instance: epoch,
                    array,
                    server: name("s1"),
                    credits: TargetConfig::DEFAULT_CREDITS,
                    mask: BTreeSet::new(),
                    skip_fence: false,
                };
                let mut target = Target::new(config, fenced_session(&*san));
                target.admit(&shown(), monotonic_ns());
                directors[director as usize - 1].insert(ADAPTER, target).expect("in its place");
            }
            Ok(Word::Nobody) => directors.iter_mut().for_each(|it| it.remove(ADAPTER, RefusalCause::NotHome)),
            Err(TryRecvError::Empty) => {}
            Err(TryRecvError::Disconnected) => return,
        }
        for director in &mut directors {
            director.turn(monotonic_ns(), &mut Vec::new()).expect("a turn");
        }
        std::thread::sleep(Duration::from_micros(50));
    }
}

/// More than any of these tests shows.
fn shown() -> BTreeSet<Lun> {
    (0..512).map(|number| Lun::new(number).expect("a LUN")).collect()
}

/// The value, as soon as there is one.
#[track_caller]
pub fn until<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + Duration::from_secs(20);
    loop {
        if let Some(it) = look() {
            return it;
        }
        assert!(Instant::now() < deadline, "it takes too long: {what}");
        std::thread::sleep(Duration::from_millis(1));
    }
}
