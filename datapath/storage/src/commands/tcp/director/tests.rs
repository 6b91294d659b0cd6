use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use twinrail_datapath_sys::EventFd;
use twinrail_proto::rail::ClusterTag;

use super::*;
use crate::commands::target::TargetConfig;
use crate::san::{NotTaken, Refused, Report, Session, Tag};
use crate::scsi::{Command, TaskManagement};

/// Counts how often it is asked.
struct Resting {
    polls: AtomicUsize,
    deadline: AtomicU64,
    event: EventFd,
}

impl Session for Arc<Resting> {
    fn submit(&mut self, _: Tag, command: Command, _: Nanos) -> Result<(), Refused> {
        Err(Refused { command, why: NotTaken::NotOpen })
    }

    fn manage(&mut self, _: Tag, _: TaskManagement, _: Nanos) -> Result<(), NotTaken> {
        Err(NotTaken::NotOpen)
    }

    fn poll(&mut self, _: Nanos, _: &mut Vec<Report>) {
        self.event.clear();
        self.polls.fetch_add(1, Ordering::Relaxed);
    }

    fn log_out(&mut self, _: Nanos) {}

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        Some(self.event.as_fd())
    }

    fn next_deadline(&self) -> Option<Nanos> {
        Some(self.deadline.load(Ordering::Relaxed)).filter(|it| *it > 0)
    }
}

#[test]
fn only_those_are_asked_to_whom_something_happened() {
    let addresses = RailAddresses { a: [127, 0, 77, 1].into(), b: [127, 0, 77, 2].into() };
    let (data, servers) = (DataPorts::default(), BTreeMap::new());
    let mut targets =
        TcpTargets::listen(Listening { addresses, port: 7404, data, servers, keyring: <_>::default() }).unwrap();
    let sessions: Vec<Arc<Resting>> = (0..3)
        .map(|number| {
            let session = Arc::new(Resting {
                polls: AtomicUsize::new(0),
                deadline: AtomicU64::new(0),
                event: EventFd::new().unwrap(),
            });
            let config = TargetConfig {
                cluster: ClusterTag::of("lab"),
                adapter: AdapterId(number),
                epoch: Epoch(1),
                server: "s1".parse().unwrap(),
                instance: 1,
                array: 1,
                credits: TargetConfig::DEFAULT_CREDITS,
                mask: BTreeSet::new(),
                skip_fence: false,
            };
            targets.insert(AdapterId(number), Target::new(config, Box::new(Arc::clone(&session)))).unwrap();
            session
        })
        .collect();
    let polled_at = |targets: &mut TcpTargets, now| {
        targets.turn(now, &mut Vec::new()).unwrap();
        sessions.iter().map(|it| it.polls.swap(0, Ordering::Relaxed)).collect::<Vec<_>>()
    };
    assert_eq!((polled_at(&mut targets, 1), polled_at(&mut targets, 2)), (vec![1, 1, 1], vec![0, 0, 0]));
    sessions[0].event.wake();
    sessions[1].deadline.store(10, Ordering::Relaxed);
    assert_eq!(polled_at(&mut targets, 3), [1, 0, 0]);
    targets.target(AdapterId(1)).unwrap();
    assert_eq!(targets.next_deadline(), Some(0), "what follows is done at once");
    assert_eq!(polled_at(&mut targets, 4), [0, 1, 0]);
    assert_eq!((targets.next_deadline(), polled_at(&mut targets, 9)), (Some(10), vec![0, 0, 0]));
    assert_eq!(polled_at(&mut targets, 10), [0, 1, 0]);
}
