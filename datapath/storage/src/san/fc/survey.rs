//! Finds out which disks each target port presents and in which access state, and ranks the ports. No I/O and no clock.

use std::collections::{BTreeMap, BTreeSet};

use sha2::{Digest, Sha256};
use twinrail_proto::domain::Wwn;

use crate::san::port_groups::{Access, Cost, Membership, ROOM, States, is_blocked, parse_group, parse_states};
use crate::scsi::designators::{IDENTIFICATION, designators};
use crate::scsi::{Cdb, Command, Lun, Response, SenseKey};

/// How often a command is sent while it meets unit attentions.
const ATTEMPTS: usize = 5;

/// Sends commands to different LUNs of one port, and returns the responses that arrive in time.
pub type Ask<'a> = &'a mut dyn FnMut(Vec<Command>) -> BTreeMap<Lun, Response>;

/// What one target port reports.
#[derive(Debug, Default)]
pub struct PortView {
    /// The designators of each disk. Controllers, enclosures and unconnected LUNs are omitted.
    disks: BTreeMap<Lun, Vec<u8>>,
    groups: Membership,
    states: States,
    /// The LUNs that refuse commands here. This also covers active/standby arrays without ALUA.
    blocked: BTreeSet<Lun>,
    /// Set for the port in use, unless it has no disks. Its LUNs may be too busy to answer, so only a refusal or an
    /// access state counts against them.
    is_working: bool,
}

impl PortView {
    /// The view of a port that the session does not use.
    pub fn of_idle(luns: &BTreeSet<Lun>, ask: Ask<'_>) -> Self {
        let (mut view, _) = Self::identify(luns, ask);
        let tests = view.disks.keys().map(|lun| Command::without_data(*lun, Cdb::test_unit_ready()));
        let tested = ask_past_attentions(tests.collect(), ask);
        view.blocked = tested.iter().filter(|(_, response)| is_blocked(response)).map(|(lun, _)| *lun).collect();
        let report = |lun: &Lun| Command::reading(*lun, Cdb::report_target_port_groups(ROOM.into()), ROOM.into());
        let reports = ask_past_attentions(view.groups.keys().map(report).collect(), ask);
        view.states = reports.into_iter().map(|(lun, response)| (lun, parse_states(&response.data_in))).collect();
        view
    }

    /// The view of the session's port, where `blocked` have refused its commands. Only INQUIRY is sent, because other
    /// commands would take the session's unit attentions. The other ports report the states of this port's groups.
    pub fn of_used(luns: &BTreeSet<Lun>, blocked: BTreeSet<Lun>, ask: Ask<'_>) -> Self {
        let (view, all_answered) = Self::identify(luns, ask);
        Self { is_working: !view.disks.is_empty() || !all_answered, blocked, ..view }
    }

    /// Also returns whether all LUNs have answered.
    fn identify(luns: &BTreeSet<Lun>, ask: Ask<'_>) -> (Self, bool) {
        let inquiry = |lun: &Lun| Command::reading(*lun, Cdb::inquiry_page(IDENTIFICATION, ROOM), ROOM.into());
        let pages = ask(luns.iter().map(inquiry).collect());
        let mut view = Self::default();
        // The first byte is 0 for a disk that is connected.
        for (lun, page) in pages.iter().filter(|(_, page)| page.data_in.first() == Some(&0)) {
            let names = designators(&page.data_in).filter(|designator| designator.of_the_unit);
            view.disks.insert(*lun, names.flat_map(|designator| designator.bytes).copied().collect());
            view.groups.extend(parse_group(&page.data_in).map(|group| (*lun, group)));
        }
        (view, pages.len() == luns.len())
    }

    fn shares_a_disk_with(&self, other: &Self) -> bool {
        self.disks.iter().any(|(lun, names)| other.disks.get(lun) == Some(names))
    }

    fn access(&self, lun: Lun, array: &[(&Wwn, &Self)]) -> Access {
        let state_of = |group| array.iter().find_map(|(_, port)| port.states.get(&lun)?.get(group).copied());
        match self.groups.get(&lun).and_then(state_of) {
            // The state is newer than the session's last refusal.
            Some(state) if self.is_working => state,
            _ if self.blocked.contains(&lun) => Access::Blocked,
            _ if !self.is_working && !self.disks.contains_key(&lun) => Access::Blocked,
            state => state.unwrap_or(Access::Optimized),
        }
    }
}

/// The ports of one array with their costs, the best first. The array is that of the port in use, or else that of the
/// lowest WWPN with a disk. Empty if no port has a disk. Only the `served` disks count, if there are any.
///
/// Among equal ports, the order depends on the vHBA. This spreads the vHBAs, while homes usually choose the same port for
/// one vHBA, because reservations belong to a pair of ports.
pub fn rank(vhba: Wwn, ports: &BTreeMap<Wwn, PortView>, used: Option<Wwn>, served: &BTreeSet<Lun>) -> Vec<(Cost, Wwn)> {
    let mut views = used.and_then(|wwpn| ports.get(&wwpn)).into_iter().chain(ports.values());
    let Some(first) = views.find(|view| !view.disks.is_empty()) else { return Vec::new() };
    let is_member = |(wwpn, view): &(&Wwn, &PortView)| Some(**wwpn) == used || view.shares_a_disk_with(first);
    let array: Vec<(&Wwn, &PortView)> = ports.iter().filter(is_member).collect();
    let disks: BTreeSet<Lun> = array.iter().flat_map(|(_, view)| view.disks.keys().copied()).collect();
    let luns = if disks.is_disjoint(served) { disks } else { &disks & served };
    let cost = |view: &PortView| luns.iter().map(|lun| view.access(*lun, &array)).collect();
    let mut ranked: Vec<(Cost, Wwn)> = array.iter().map(|(wwpn, view)| (cost(view), **wwpn)).collect();
    let hash = |port: Wwn| Sha256::digest([vhba, port].map(|wwpn| wwpn.to_u64().to_be_bytes()).as_flattened());
    ranked.sort_by_cached_key(|(cost, port)| (*cost, hash(*port)));
    ranked
}

fn ask_past_attentions(mut commands: Vec<Command>, ask: Ask<'_>) -> BTreeMap<Lun, Response> {
    let mut responses = BTreeMap::new();
    for _ in 0..ATTEMPTS {
        let round = ask(commands.clone());
        let sense = |command: &Command| round.get(&command.lun)?.sense;
        commands.retain(|command| sense(command).is_some_and(|sense| sense.key == SenseKey::UnitAttention));
        responses.extend(round);
    }
    responses
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scsi::{Opcode, Sense, SenseCode};

    const OPTIMIZED: u8 = 0;
    const NON_OPTIMIZED: u8 = 1;
    const STANDBY: u8 = 2;
    const DISK: u8 = 0;
    const CONTROLLER: u8 = 0x0c;

    /// An array with one LUN. Port N is in group N, and has the Nth state.
    #[derive(Clone, Copy)]
    struct Array<'a> {
        name: u8,
        device_type: u8,
        has_alua: bool,
        states: &'a [u8],
    }

    const ALUA: Array<'_> = Array { name: 1, device_type: DISK, has_alua: true, states: &[OPTIMIZED] };

    impl Array<'_> {
        fn answer(&self, port: u8, command: &Command) -> Response {
            let data = |bytes: Vec<u8>| Response::data(bytes.into(), command);
            match command.cdb.opcode() {
                Opcode::INQUIRY => {
                    let group = if self.has_alua { vec![1, 0x15, 0, 4, 0, 0, 0, port] } else { Vec::new() };
                    data([vec![self.device_type, 0x83, 0, 0, 1, 3, 0, 1, self.name], group].concat())
                }
                Opcode::MAINTENANCE_IN => {
                    let groups = (0..).zip(self.states).flat_map(|(id, state)| [*state, 0x8f, 0, id, 0, 0, 0, 0]);
                    data([0, 0, 0, 8 * self.states.len() as u8].into_iter().chain(groups).collect())
                }
                _ if self.states[usize::from(port)] == STANDBY => {
                    Response::check_condition(Sense::new(SenseKey::NotReady, SenseCode::PORT_ON_STANDBY))
                }
                _ => Response::good(),
            }
        }

        /// Each port begins with a unit attention.
        fn idle(&self, port: u8) -> PortView {
            let mut attention = Some(Response::check_condition(Sense::unit_attention(SenseCode::POWER_ON)));
            let mut answer = |command: Command| {
                let attention = attention.take_if(|_| command.cdb.opcode() != Opcode::INQUIRY);
                (command.lun, attention.unwrap_or_else(|| self.answer(port, &command)))
            };
            PortView::of_idle(&[Lun::ZERO].into(), &mut |commands| commands.into_iter().map(&mut answer).collect())
        }

        fn used(&self, port: u8, is_blocked: bool) -> PortView {
            let answer = |command: Command| {
                assert_eq!(command.cdb.opcode(), Opcode::INQUIRY, "it would take a unit attention");
                (command.lun, self.answer(port, &command))
            };
            let blocked = is_blocked.then_some(Lun::ZERO).into_iter().collect();
            PortView::of_used(&[Lun::ZERO].into(), blocked, &mut |commands| commands.into_iter().map(answer).collect())
        }
    }

    fn wwpn(number: u64) -> Wwn {
        Wwn::new(0x5001_4380_0000_0000 + number).unwrap()
    }

    /// The numbers of the ports that share the lowest cost, in the order of the vHBA's preference.
    fn best(vhba: u64, views: Vec<PortView>, used: Option<u64>) -> Vec<u64> {
        let ranked = rank(wwpn(vhba), &(0..).map(wwpn).zip(views).collect(), used.map(wwpn), &BTreeSet::new());
        ranked.iter().filter(|(cost, _)| *cost == ranked[0].0).map(|(_, port)| port.to_u64() & 0xff).collect()
    }

    #[test]
    fn a_login_chooses_the_active_port() {
        let states = &[STANDBY, NON_OPTIMIZED, OPTIMIZED];
        let array = Array { states, ..ALUA };
        assert_eq!(best(9, vec![array.idle(0), array.idle(1), array.idle(2)], None), [2]);
        assert_eq!(best(9, vec![array.idle(0), array.idle(1)], None), [1]);
        let array = Array { states, has_alua: false, ..ALUA };
        assert_eq!(best(9, vec![array.idle(0), array.idle(1)], None), [1]);
    }

    #[test]
    fn controllers_and_other_arrays_are_not_chosen() {
        let controller = Array { device_type: CONTROLLER, ..ALUA };
        let (own, other) = (Array { states: &[STANDBY], ..ALUA }, Array { name: 2, ..ALUA });
        assert_eq!(best(9, vec![controller.idle(0), own.idle(0), other.idle(0)], None), [1]);
        assert_eq!(best(9, vec![other.idle(0), own.used(0, true)], Some(1)), [1]);
        assert_eq!(best(9, vec![controller.used(0, false), other.idle(0)], Some(0)), [1]);
        assert_eq!(best(9, vec![controller.idle(0)], None), [0; 0]);
    }

    #[test]
    fn a_session_follows_a_controller_failover() {
        for state in [STANDBY, NON_OPTIMIZED] {
            let array = Array { states: &[state, OPTIMIZED], ..ALUA };
            assert_eq!(best(9, vec![array.used(0, false), array.idle(1)], Some(0)), [1]);
        }
        let array = Array { states: &[STANDBY, OPTIMIZED], has_alua: false, ..ALUA };
        assert_eq!(best(9, vec![array.used(0, true), array.idle(1)], Some(0)), [1]);
    }

    #[test]
    fn a_past_refusal_and_a_hidden_lun_do_not_count() {
        let array = Array { states: &[OPTIMIZED, NON_OPTIMIZED], ..ALUA };
        assert_eq!(best(9, vec![array.used(0, true), array.idle(1)], Some(0)), [0]);

        let [served, hidden, also_hidden] = [0, 1, 2].map(|number| Lun::new(number).unwrap());
        let view = |blocked: &[Lun]| PortView {
            disks: [served, hidden, also_hidden].map(|lun| (lun, vec![1])).into(),
            blocked: blocked.iter().copied().collect(),
            ..PortView::default()
        };
        let ports = [(wwpn(0), view(&[served])), (wwpn(1), view(&[hidden, also_hidden]))].into();
        assert_eq!(rank(wwpn(9), &ports, None, &BTreeSet::new())[0].1, wwpn(0));
        assert_eq!(rank(wwpn(9), &ports, None, &[served].into())[0].1, wwpn(1));
    }

    #[test]
    fn a_busy_port_is_not_left() {
        let array = Array { states: &[OPTIMIZED, OPTIMIZED], ..ALUA };
        let busy = PortView::of_used(&[Lun::ZERO].into(), BTreeSet::new(), &mut |_| BTreeMap::new());
        assert!(best(9, vec![busy, array.idle(1)], Some(0)).contains(&0));
    }

    #[test]
    fn vhbas_are_spread_over_equal_ports() {
        let array = Array { states: &[OPTIMIZED; 4], ..ALUA };
        let mut loads = [0; 4];
        for vhba in 100..300 {
            loads[best(vhba, (0..4).map(|port| array.idle(port)).collect(), None)[0] as usize] += 1;
        }
        assert!(loads.iter().all(|load| (30..70).contains(load)), "{loads:?}");
    }
}
