//! VLAN probes: whether each director's LAN port passes the VLANs and frame sizes that vNICs use.
//!
//! ```text
//!   LAN:   numbered probes ──────────▶ reception ──▶ this director's Report ─┐
//!                                          ▲ how many were sent              ├─▶ verdict ──▶ Findings
//!   rails: the other directors' Reports ───┴─────────────────────────────────┘
//! ```
//!
//! Guarantees:
//! * A probe counts as lost only if its sender reports having sent it. A director that is dead, frozen, starting or too
//!   old, whose port is down, or that does not know a VLAN yet, therefore gives no evidence.
//! * A director is at fault only if it fails with all others, and two of those reach each other.
//! * A fault lasts until the director exchanges probes again. All directors judge, and one that starts adopts the
//!   faults that the others know.

mod reception;
#[cfg(test)]
mod tests;
mod verdict;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use twinrail_proto::domain::{DirectorId, Name, VlanMode, VnicSettings};

use reception::Reception;
use verdict::{Evidence, Verdict};

/// The interval between rounds. All thresholds count rounds or probes, so a slow machine only decides later.
pub const ROUND: Duration = Duration::from_millis(500);
/// An older report is no evidence. This is shorter than the time in which a reception changes between steady and lost,
/// so that a VLAN that fails or returns everywhere at once is not blamed on one director.
pub const MAX_REPORT_AGE: Duration = Duration::from_secs(2);
/// The most frames that a director sends in a round. Further probes take turns, and faults take longer to detect.
pub const MAX_PROBES_PER_ROUND: usize = 128;
/// Bounds the size of a report. Further combinations of LAN, VLAN and size are not probed.
pub const MAX_PROBES: usize = 16_384;

/// A kind of frame that a LAN must pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Probe {
    /// 0 is the native VLAN.
    pub vlan: u16,
    /// The payload size in bytes.
    pub size: u16,
}

/// What a director tells the others, by LAN.
pub type Report = BTreeMap<Name, LanReport>;

#[derive(Clone, Debug, Default)]
pub struct LanReport {
    /// The random number in the director's probes. `None` while it has no working port.
    pub token: Option<u64>,
    pub probes: BTreeMap<Probe, ProbeReport>,
}

#[derive(Clone, Debug, Default)]
pub struct ProbeReport {
    /// The sequence number of the last probe that the director sent.
    pub sent: u64,
    /// The directors whose probes arrive steadily.
    pub received: Vec<DirectorId>,
    /// The directors whose probes do not arrive.
    pub lost: Vec<DirectorId>,
    pub at_fault: Vec<DirectorId>,
}

/// A working port of this director, with all probes that arrived since the last round.
#[derive(Clone, Debug, Default)]
pub struct PortInput {
    pub token: u64,
    /// The latest sequence number, by probe and sender's token.
    pub arrived: BTreeMap<(Probe, u64), u64>,
}

/// A probe to broadcast.
#[derive(Clone, Debug)]
pub struct Outgoing {
    pub lan: Name,
    pub probe: Probe,
    pub sequence: u64,
}

/// The probes that a director fails on a LAN.
pub type Faults = BTreeMap<(Name, DirectorId), BTreeSet<Probe>>;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    pub faults: Faults,
    /// By LAN, the probes that fail without showing who is at fault, each with the directors involved.
    pub undecided: BTreeMap<Name, BTreeMap<Probe, BTreeSet<DirectorId>>>,
}

/// One director's part in the probing.
#[derive(Debug)]
pub struct Prober {
    own: DirectorId,
    lans: BTreeMap<Name, BTreeMap<Probe, Series>>,
    /// The position, among all probes, of the first one to send in the next round.
    cursor: usize,
}

/// The state of one probe on one LAN.
#[derive(Debug, Default)]
struct Series {
    sent: u64,
    receptions: BTreeMap<DirectorId, Reception>,
    verdict: Verdict,
}

impl Probe {
    /// The size of the probe that tests the VLAN itself.
    pub const SMALL: u16 = 64;

    pub fn is_small(self) -> bool {
        self.size == Self::SMALL
    }

    /// The first of the failed probes that affects a vNIC on their LAN.
    pub fn affecting(failed: &BTreeSet<Self>, vnic: &VnicSettings) -> Option<Self> {
        let on_vlan = |vlan| failed.range(Self { vlan, size: 0 }..=Self { vlan, size: vnic.mtu.get() }).next();
        vlans_of(vnic).into_iter().find_map(on_vlan).copied()
    }
}

impl fmt::Display for Probe {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.vlan {
            0 => write!(formatter, "the native VLAN")?,
            vlan => write!(formatter, "VLAN {vlan}")?,
        }
        if self.is_small() { Ok(()) } else { write!(formatter, " at MTU {}", self.size) }
    }
}

fn vlans_of(vnic: &VnicSettings) -> Vec<u16> {
    match &vnic.vlan {
        VlanMode::Native => vec![0],
        VlanMode::Access(vlan) => vec![vlan.get()],
        VlanMode::Trunk(vlans) => vlans.iter().map(|vlan| vlan.get()).collect(),
    }
}

impl Prober {
    pub fn new(own: DirectorId) -> Self {
        Self { own, lans: BTreeMap::new(), cursor: 0 }
    }

    /// Probes what these vNICs need from now on. Probes that are still needed keep their state.
    pub fn set_vnics<'a>(&mut self, vnics: impl Iterator<Item = &'a VnicSettings>) {
        let distinct: BTreeSet<_> = vnics.map(|vnic| (&vnic.lan, vnic.mtu.get(), vlans_of(vnic))).collect();
        let mut needed = BTreeSet::new();
        for (lan, mtu, vlans) in distinct {
            for vlan in vlans {
                needed.extend([Probe::SMALL, mtu].map(|size| (lan, Probe { vlan, size })));
            }
        }
        let mut former = std::mem::take(&mut self.lans);
        for (lan, probe) in needed.into_iter().take(MAX_PROBES) {
            let series = former.get_mut(lan).and_then(|probes| probes.remove(&probe));
            self.lans.entry(lan.clone()).or_default().insert(probe, series.unwrap_or_default());
        }
    }

    /// The LANs that are probed.
    pub fn lans(&self) -> impl Iterator<Item = &Name> {
        self.lans.keys()
    }

    /// Runs a round. `others` has the recent reports of the other directors, taken before the ports were read. The
    /// caller must send the returned probes before it publishes the next [`Self::report`].
    pub fn round(&mut self, ports: &BTreeMap<Name, PortInput>, others: &BTreeMap<DirectorId, Report>) -> Vec<Outgoing> {
        for (lan, probes) in &mut self.lans {
            let on_lan = others.iter().filter_map(|(director, report)| Some((*director, report.get(lan)?)));
            let on_lan: Vec<_> = on_lan.collect();
            for (probe, series) in probes {
                series.receive(*probe, ports.get(lan), &on_lan);
                series.judge(*probe, ports.contains_key(lan).then_some(self.own), &on_lan);
            }
        }
        self.next_probes(ports)
    }

    fn next_probes(&mut self, ports: &BTreeMap<Name, PortInput>) -> Vec<Outgoing> {
        let total: usize = self.lans.values().map(BTreeMap::len).sum();
        let first = if self.cursor < total { self.cursor } else { 0 };
        self.cursor = first + MAX_PROBES_PER_ROUND;
        let all = self.lans.iter_mut().flat_map(|(lan, probes)| probes.iter_mut().map(move |entry| (lan, entry)));
        let due = all.skip(first).take(MAX_PROBES_PER_ROUND).filter(|(lan, _)| ports.contains_key(*lan));
        due.map(|(lan, (probe, series))| Outgoing { lan: lan.clone(), probe: *probe, sequence: series.send() })
            .collect()
    }

    pub fn report(&self, ports: &BTreeMap<Name, PortInput>) -> Report {
        let of_lan = |lan: &Name, probes: &BTreeMap<Probe, Series>| LanReport {
            token: ports.get(lan).map(|port| port.token),
            probes: probes.iter().map(|(probe, series)| (*probe, series.report())).collect(),
        };
        self.lans.iter().map(|(lan, probes)| (lan.clone(), of_lan(lan, probes))).collect()
    }

    pub fn findings(&self) -> Findings {
        let mut findings = Findings::default();
        for (lan, probes) in &self.lans {
            for (probe, Series { verdict, .. }) in probes {
                for director in verdict.at_fault() {
                    findings.faults.entry((lan.clone(), director)).or_default().insert(*probe);
                }
                if let Some(directors) = verdict.undecided() {
                    findings.undecided.entry(lan.clone()).or_default().insert(*probe, directors.clone());
                }
            }
        }
        findings
    }
}

impl Series {
    fn send(&mut self) -> u64 {
        self.receptions.values_mut().for_each(Reception::on_own_probe);
        self.sent += 1;
        self.sent
    }

    fn receive(&mut self, probe: Probe, port: Option<&PortInput>, others: &[(DirectorId, &LanReport)]) {
        let mut former = std::mem::take(&mut self.receptions);
        let Some(port) = port else { return };
        for (director, lan) in others {
            let Some((token, report)) = lan.token.zip(lan.probes.get(&probe)) else { continue };
            let known = former.remove(director).filter(|reception| reception.continues(token, report.sent));
            let mut reception = known.unwrap_or_else(|| Reception::new(token, report.sent));
            reception.on_round(report.sent, port.arrived.get(&(probe, token)).copied());
            self.receptions.insert(*director, reception);
        }
    }

    /// `own` is `None` if this director has no working port.
    fn judge(&mut self, probe: Probe, own: Option<DirectorId>, others: &[(DirectorId, &LanReport)]) {
        let own_report = self.report();
        let mut evidence = Evidence::default();
        evidence.probing.extend(own.map(|own| (own, &own_report)));
        for (director, lan) in others {
            let Some(report) = lan.probes.get(&probe) else { continue };
            evidence.others.insert(*director, report);
            evidence.probing.extend(lan.token.map(|_| (*director, report)));
        }
        self.verdict.update(&evidence);
    }

    fn report(&self) -> ProbeReport {
        let senders = |test: fn(&Reception) -> bool| {
            self.receptions.iter().filter(|(_, reception)| test(reception)).map(|(sender, _)| *sender).collect()
        };
        ProbeReport {
            sent: self.sent,
            received: senders(Reception::is_steady),
            lost: senders(Reception::is_lost),
            at_fault: self.verdict.at_fault().collect(),
        }
    }
}
