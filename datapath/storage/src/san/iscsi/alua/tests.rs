use std::collections::BTreeMap;
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use proptest::prelude::*;

use super::*;
use crate::san::SessionId;
use crate::san::iscsi::Portals;
use crate::san::port_groups::{parse_group, parse_states};
use crate::scsi::{Cdb, Sense, TaskAnswer, TaskFunction};

const OPTIMIZED: u8 = 0;
const NON_OPTIMIZED: u8 = 1;
const STANDBY: u8 = 2;
const OFFLINE: u8 = 0x0e;

const VHBA: SessionId = SessionId([1; 6]);

/// An array whose portal N is in the group N.
#[derive(Default)]
struct Array {
    /// Of each LUN the state of each group. A LUN without any has no ALUA.
    states: BTreeMap<u16, Vec<u8>>,
    /// What the next question meets.
    attention: Option<SenseCode>,
    questions: usize,
}

struct Connected {
    array: Arc<Mutex<Array>>,
    group: u8,
    reports: Vec<Report>,
}

impl Array {
    fn answer(&mut self, group: u8, command: &Command) -> Response {
        let (states, opcode) = (&self.states[&command.lun.number().unwrap()], command.cdb.opcode());
        self.questions += usize::from(opcode != Opcode::READ_16);
        let data = |bytes: Vec<u8>| Response::data(bytes.into(), command);
        match opcode {
            _ if states.get(usize::from(group)) == Some(&OFFLINE) => {
                Response::check_condition(Sense::new(SenseKey::NotReady, SenseCode::OFFLINE))
            }
            Opcode::INQUIRY if states.is_empty() => data(vec![0, 0x83, 0, 0]),
            Opcode::INQUIRY => data(vec![0, 0x83, 0, 8, 0x51, 0x95, 0, 4, 0, 0, 0, group]),
            Opcode::MAINTENANCE_IN if self.attention.is_some() => {
                Response::check_condition(Sense::unit_attention(self.attention.take().unwrap()))
            }
            Opcode::MAINTENANCE_IN => {
                let groups = (0..).zip(states).flat_map(|(id, state)| [*state, 0x8f, 0, id, 0, 0, 0, 1, 0, 0, 0, id]);
                data([0, 0, 0, 12 * states.len() as u8].into_iter().chain(groups).collect())
            }
            _ if states.get(usize::from(group)) == Some(&STANDBY) => {
                Response::check_condition(Sense::new(SenseKey::NotReady, SenseCode::PORT_ON_STANDBY))
            }
            _ => Response::good(),
        }
    }
}

impl Session for Connected {
    fn submit(&mut self, tag: Tag, command: Command, _now: Nanos) -> Result<(), Refused> {
        let response = self.array.lock().unwrap().answer(self.group, &command);
        self.reports.push(Report::Completed { tag, response });
        Ok(())
    }

    fn manage(&mut self, tag: Tag, _request: TaskManagement, _now: Nanos) -> Result<(), NotTaken> {
        self.reports.push(Report::Managed { tag, answer: TaskAnswer::Rejected });
        Ok(())
    }

    fn poll(&mut self, _now: Nanos, into: &mut Vec<Report>) {
        into.append(&mut self.reports);
    }

    fn log_out(&mut self, _now: Nanos) {}

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    fn next_deadline(&self) -> Option<Nanos> {
        None
    }
}

/// A home with one vHBA, which logs in again when its session ends.
struct World {
    array: Arc<Mutex<Array>>,
    listeners: Vec<TcpListener>,
    addresses: Vec<SocketAddr>,
    portals: Portals,
    session: Option<AluaSession>,
    now: Nanos,
    rescans: usize,
}

impl World {
    fn new(portals: usize, luns: &[&[u8]]) -> Self {
        let listeners: Vec<_> = (0..portals).map(|_| TcpListener::bind("127.0.0.1:0").unwrap()).collect();
        let addresses = listeners.iter().map(|it| it.local_addr().unwrap()).collect();
        let (array, portals) = Default::default();
        let world = Self { array, listeners, addresses, portals, session: None, now: 1, rescans: 0 };
        world.set(luns);
        world
    }

    fn set(&self, luns: &[&[u8]]) {
        self.array.lock().unwrap().states = (0..).zip(luns.iter().map(|it| it.to_vec())).collect();
    }

    /// Reads each LUN ten times a second, one after the other, beginning with another one at each portal. Returns the portals at which it logged in meanwhile.
    fn read_for(&mut self, seconds: u64) -> Vec<u8> {
        let (mut logins, luns) = (Vec::new(), self.array.lock().unwrap().states.len() as u16);
        for _ in 0..10 * seconds {
            self.now += 100 * MILLISECOND;
            let mut session = self.session.take().unwrap_or_else(|| self.log_in(&mut logins));
            let mut reports = Vec::new();
            let first = self.addresses.iter().position(|it| *it == session.place.portal).unwrap() as u16;
            for lun in (0..luns).map(|it| (first + it) % luns) {
                let read = Command::reading(Lun::new(lun).unwrap(), Cdb::read_16(0, 1), 512);
                let taken = session.submit(Tag(lun.into()), read, self.now).is_ok();
                let before = reports.len();
                (0..4 * luns).for_each(|_| session.poll(self.now, &mut reports));
                let answers = reports[before..].iter().filter(|it| matches!(it, Report::Completed { .. }));
                assert_eq!(answers.count(), usize::from(taken));
            }
            self.rescans += reports.iter().filter(|it| matches!(it, Report::Attention(..))).count();
            self.session = (!matches!(reports.last(), Some(Report::Ended(_)))).then_some(session);
        }
        logins
    }

    fn log_in(&self, logins: &mut Vec<u8>) -> AluaSession {
        let portal = self.portals.next_of(VHBA, &self.addresses, self.now).unwrap();
        let group = self.addresses.iter().position(|it| *it == portal).unwrap() as u8;
        logins.push(group);
        let others = self.addresses.iter().copied().filter(|it| *it != portal).collect();
        let connected = Connected { array: self.array.clone(), group, reports: Vec::new() };
        let place = Place { vhba: VHBA, portal, others, portals: self.portals.clone() };
        AluaSession::new(Box::new(connected), place, self.now)
    }
}

#[test]
fn a_vhba_follows_the_optimised_group() {
    let mut world = World::new(3, &[&[STANDBY, NON_OPTIMIZED, OPTIMIZED]]);
    assert_eq!(world.read_for(30), [0, 1, 2], "each portal is visited once, to learn its group");
    world.set(&[&[NON_OPTIMIZED, STANDBY, STANDBY]]);
    assert_eq!(world.read_for(1), [0]);
    world.set(&[&[NON_OPTIMIZED, STANDBY, OPTIMIZED]]);
    assert_eq!(world.read_for(21), [2], "also where the array does not tell of the change");
    world.session = None;
    assert_eq!(world.read_for(1), [2], "after a loss it begins where it was");
}

#[test]
fn a_good_portal_is_asked_once_and_so_is_an_array_without_alua() {
    for (states, questions) in [(&[OPTIMIZED, OPTIMIZED][..], 2), (&[], 1)] {
        let mut world = World::new(2, &[states]);
        assert_eq!(world.read_for(30), [0]);
        assert_eq!(world.array.lock().unwrap().questions, questions);
    }
}

#[test]
fn luns_of_two_controllers_settle_where_none_is_blocked() {
    let (first, second) = ([OPTIMIZED, NON_OPTIMIZED], [NON_OPTIMIZED, OPTIMIZED]);
    assert_eq!(World::new(2, &[&first, &second]).read_for(30), [0]);
    assert_eq!(World::new(2, &[&first, &second, &second]).read_for(30), [0, 1]);
    assert_eq!(World::new(2, &[&first, &first, &[STANDBY, NON_OPTIMIZED]]).read_for(30), [0, 1]);
    assert_eq!(World::new(2, &[&second, &first, &first]).read_for(30), [0], "it waits for all its LUNs");
    assert_eq!(World::new(2, &[&[STANDBY, OPTIMIZED], &[OPTIMIZED, STANDBY]]).read_for(30).len(), 2);
}

#[test]
fn an_offline_portal_is_left_and_a_lun_that_is_offline_everywhere_costs_a_session_a_minute() {
    assert_eq!(World::new(2, &[&[OFFLINE, NON_OPTIMIZED]]).read_for(30), [0, 1]);
    assert_eq!(World::new(2, &[&[OPTIMIZED; 2], &[OFFLINE; 2]]).read_for(50), [0, 1]);
}

#[test]
fn a_portal_on_standby_that_rejects_the_fence_is_left() {
    let world = World::new(2, &[&[STANDBY, OPTIMIZED]]);
    let (mut session, mut reports) = (world.log_in(&mut Vec::new()), Vec::new());
    session.submit(Tag(1), Command::without_data(Lun::ZERO, Cdb::test_unit_ready()), 1).unwrap();
    session.manage(Tag(2), TaskManagement { lun: Lun::ZERO, function: TaskFunction::LunReset }, 1).unwrap();
    (0..5).for_each(|_| session.poll(1, &mut reports));
    assert!(matches!(reports.last(), Some(Report::Ended(_))), "{reports:?}");
}

#[test]
fn a_better_portal_that_is_not_reached_or_has_failed_costs_no_session() {
    let mut world = World::new(2, &[&[NON_OPTIMIZED, OPTIMIZED]]);
    // Nobody listens on port 1 of a loopback address.
    world.addresses[1] = "127.0.0.1:1".parse().unwrap();
    assert_eq!(world.read_for(30), [0]);
    world.addresses[1] = world.listeners[1].local_addr().unwrap();
    world.portals.fail(world.addresses[1], world.now);
    world.session = None;
    assert_eq!(world.read_for(590), [0]);
    assert_eq!(world.read_for(30), [1]);
}

#[test]
fn a_unit_attention_that_a_question_meets_is_not_lost() {
    for (code, rescans) in [(SenseCode::CAPACITY_CHANGED, 1), (SenseCode::ACCESS_STATE_CHANGED, 0)] {
        let mut world = World::new(2, &[&[STANDBY, OPTIMIZED]]);
        world.array.lock().unwrap().attention = Some(code);
        assert_eq!((world.read_for(1), world.rescans), (vec![0, 1], rescans));
    }
}

proptest! {
    #[test]
    fn any_answer_is_read_without_a_panic(data in proptest::collection::vec(any::<u8>(), 0..64)) {
        parse_group(&[&[0, 0x83][..], &data].concat());
        prop_assert!(parse_states(&data).len() <= data.len() / 8);
    }
}
