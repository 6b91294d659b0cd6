//! The choice of a target port, at the login and while the session lasts. It runs on the worker thread.
//!
//! A vHBA uses one port. When a better one is found, the session ends, and the next login goes there with a new fence.
//! The array alone changes access states: nothing here sends SET TARGET PORT GROUPS.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use twinrail_datapath_sys::{Interest, wait_ready};
use twinrail_proto::domain::Wwn;

use super::observed::Usage;
use super::problem::Problem;
use super::survey::{PortView, rank};
use super::target_port::TargetPort;
use super::unit::{Device, response, submit};
use crate::san::Tag;
use crate::san::port_groups::Cost;
use crate::scsi::{Cdb, Command, Lun, Response};

const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// Each LUN that does not answer delays the login.
const MAX_TESTED_LUNS: usize = 4;
/// The interval between surveys while a LUN is blocked, and the shortest one after a sign of a change.
const SOON: Duration = Duration::from_millis(500);
const WHILE_NON_OPTIMIZED: Duration = Duration::from_secs(10);
/// A device handler may hide the unit attention that announces a change.
const WHILE_OPTIMIZED: Duration = Duration::from_secs(60);
/// How long a vHBA does not return to a port that it has left. Otherwise, two ports that each refuse some LUNs
/// unexpectedly would end one session after the other.
const AVOIDED_FOR: Duration = Duration::from_secs(60);
const AVOIDED_WHILE_BLOCKED: Duration = Duration::from_secs(10);

/// A session ended in order to change the port.
#[derive(Clone)]
pub struct Departure {
    from: Wwn,
    at: Instant,
    /// The next login must judge the ports by the same LUNs.
    served: BTreeSet<Lun>,
}

pub struct Choice {
    vhba: Wwn,
    pub departure: Option<Departure>,
    /// The devices with an unanswered command. They get no further ones, which would pile up in the kernel.
    unanswered: BTreeMap<(Wwn, Lun), Device>,
    scanned: BTreeSet<(Wwn, Lun)>,
    surveyed_at: Instant,
    interval: Duration,
}

impl Choice {
    pub fn new(vhba: Wwn, departure: Option<Departure>) -> Self {
        Self {
            vhba,
            departure,
            unanswered: BTreeMap::new(),
            scanned: BTreeSet::new(),
            surveyed_at: Instant::now(),
            interval: WHILE_NON_OPTIMIZED,
        }
    }

    /// The port for a new session. Without any disks, it is the first port that has a LUN.
    pub fn choose(&mut self, targets: &[TargetPort]) -> Option<TargetPort> {
        let views = if targets.len() > 1 { self.survey(targets, None, &BTreeSet::new()) } else { BTreeMap::new() };
        let served = self.departure.as_ref().map(|departure| departure.served.clone()).unwrap_or_default();
        let ranked = rank(self.vhba, &views, None, &served);
        let best = ranked.iter().min_by_key(|(cost, port)| (*cost, self.has_left(*port, AVOIDED_FOR)));
        let is_chosen = |target: &&TargetPort| best.map_or(!target.luns().is_empty(), |(_, port)| *port == target.wwpn);
        targets.iter().find(is_chosen).cloned()
    }

    /// The LUN to which REPORT LUNS is sent. It should not be a busy one, which would hold up all others.
    pub fn responsive_lun(&mut self, target: &TargetPort) -> Option<Lun> {
        let luns = target.luns();
        let answers =
            |lun: &Lun| !self.ask(target, vec![Command::without_data(*lun, Cdb::test_unit_ready())]).is_empty();
        luns.iter().copied().take(MAX_TESTED_LUNS).find(answers).or(luns.last().copied())
    }

    pub fn is_due(&self) -> bool {
        self.surveyed_at.elapsed() >= self.interval
    }

    /// A response has suggested that the access states have changed.
    pub fn hurry(&mut self) {
        self.interval = SOON;
    }

    /// Fails if the session should move to another port.
    pub fn reconsider(&mut self, targets: &[TargetPort], used: &TargetPort, usage: Usage) -> Result<(), Problem> {
        // The kernel knows a LUN that was mapped after the login only at the port in use.
        for lun in used.luns() {
            for target in targets {
                if self.scanned.insert((target.wwpn, lun)) || usage.blocked.contains(&lun) {
                    target.scan(lun).ok();
                }
            }
        }
        let used = used.wwpn;
        let views = self.survey(targets, Some(used), &usage.blocked);
        let ranked = rank(self.vhba, &views, Some(used), &usage.served);
        let own = ranked.iter().find(|(_, port)| *port == used).map_or_else(Cost::default, |(cost, _)| *cost);
        let (state, avoided_for, interval) = match own {
            Cost { blocked: 1.., .. } => ("not active", AVOIDED_WHILE_BLOCKED, SOON),
            Cost { non_optimized: 1.., .. } => ("not optimised", AVOIDED_FOR, WHILE_NON_OPTIMIZED),
            _ => ("active", AVOIDED_FOR, WHILE_OPTIMIZED),
        };
        self.interval = interval;
        let better = ranked.iter().find(|(cost, port)| *cost < own && !self.has_left(*port, avoided_for));
        let Some(&(_, to)) = better else { return Ok(()) };
        self.departure = Some(Departure { from: used, at: Instant::now(), served: usage.served });
        Err(Problem::BetterTarget { from: used, to, state })
    }

    fn has_left(&self, port: Wwn, within: Duration) -> bool {
        self.departure.as_ref().is_some_and(|departure| departure.from == port && departure.at.elapsed() < within)
    }

    fn survey(
        &mut self,
        targets: &[TargetPort],
        used: Option<Wwn>,
        blocked: &BTreeSet<Lun>,
    ) -> BTreeMap<Wwn, PortView> {
        let mut views = BTreeMap::new();
        for target in targets {
            let mut ask = |commands| self.ask(target, commands);
            let view = if used == Some(target.wwpn) {
                PortView::of_used(&target.luns(), blocked.clone(), &mut ask)
            } else {
                PortView::of_idle(&target.luns(), &mut ask)
            };
            views.insert(target.wwpn, view);
        }
        self.surveyed_at = Instant::now();
        views
    }

    fn ask(&mut self, target: &TargetPort, commands: Vec<Command>) -> BTreeMap<Lun, Response> {
        self.unanswered.retain(|_, device| matches!(device.complete(), Ok(None)));
        let send = |command: &Command| {
            let mut device = target.open(command.lun).ok()??;
            matches!(submit(&mut device, Tag(0), command), Ok(None)).then_some((command.lun, device))
        };
        let commands = commands.iter().filter(|command| !self.unanswered.contains_key(&(target.wwpn, command.lun)));
        let sent: Vec<(Lun, Device)> = commands.filter_map(send).collect();
        let deadline = Instant::now() + ANSWER_WITHIN;
        let mut responses = BTreeMap::new();
        for (lun, mut device) in sent {
            wait_ready([(&device, Interest::READ)], Some(deadline.saturating_duration_since(Instant::now()))).ok();
            match device.complete() {
                Ok(Some(done)) => responses.extend(response(done).ok().map(|response| (lun, response))),
                Ok(None) => _ = self.unanswered.insert((target.wwpn, lun), device),
                Err(_) => {}
            }
        }
        responses
    }
}
