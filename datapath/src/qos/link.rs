//! The HTB of one network device.

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use twinrail_datapath_sys::htb::{self, ClassStats};
use twinrail_datapath_sys::{interface_index, interfaces, link_traffic, monotonic_ns};

use crate::link_speed;

use super::grant::Grantor;
use super::plan::{self, DEFAULT, Demand, ROOT, Settings};
use super::{Bottleneck, NotEnforced, QosLink, from_mbps};
use crate::fast_map::FastMap;
use crate::rail::Nanos;

/// Stands in for an unknown speed, so that only the limits have an effect.
const UNKNOWN_MBPS: u32 = 1_000_000;

pub(super) struct Link {
    pub role: QosLink,
    pub configured_mbps: Option<u32>,
    /// Kept while the link is down.
    detected_mbps: Option<u32>,
    qdisc: Result<Qdisc, NotEnforced>,
    /// The device's index; 0 if it does not exist.
    index: i32,
    grantor: Grantor,
}

struct Qdisc {
    index: i32,
    _claim: UnixDatagram,
    /// Classes that an earlier process left have default settings here, so they are rewritten or removed.
    installed: FastMap<u32, Settings>,
    /// The speed and demands that `installed` reflects.
    planned: (u64, Vec<Demand>),
    sample: (Nanos, FastMap<u32, ClassStats>),
}

impl Link {
    pub fn open(device: &str, role: QosLink) -> Self {
        let (index, qdisc) = (interface_index(device).unwrap_or(0), Qdisc::open(device));
        Self { role, configured_mbps: None, detected_mbps: link_speed(device), qdisc, index, grantor: <_>::default() }
    }

    /// Follows a change of speed, and installs the qdisc again if it or its device was removed. Call it directly after
    /// [`Self::sample`], which shows the classes and queues that were removed.
    pub fn repair(&mut self, device: &str) {
        self.detected_mbps = link_speed(device).or(self.detected_mbps);
        self.index = interface_index(device).unwrap_or(0);
        if !self.qdisc.as_ref().is_ok_and(|it| it.index == self.index && is_ours(it.index)) {
            // The claim must be released before it is taken again.
            self.qdisc = Err(NotEnforced::Failed(String::new()));
            self.qdisc = Qdisc::open(device);
        } else if self.qdisc.as_mut().is_ok_and(Qdisc::forget_removed) {
            tracing::warn!(device, "restoring QoS classes or queues that had been removed");
        }
    }

    pub fn problem(&self) -> Option<NotEnforced> {
        self.qdisc.as_ref().err().cloned().or(self.speed().is_none().then_some(NotEnforced::UnknownSpeed))
    }

    /// Creates and changes classes. With `prune`, it also removes the classes that are not among the demands.
    pub fn apply(&mut self, demands: Vec<Demand>, prune: bool) {
        let wanted = (self.speed().unwrap_or(from_mbps(UNKNOWN_MBPS)), demands);
        let Some(qdisc) = self.qdisc.as_mut().ok().filter(|it| it.planned != wanted) else { return };
        match qdisc.write(plan::plan(wanted.0, self.role == QosLink::Port, &wanted.1), prune) {
            Ok(()) => qdisc.planned = if prune { wanted } else { <_>::default() },
            Err(error) => {
                // A queue that should have been flushed must not remain.
                _ = htb::remove(qdisc.index);
                self.qdisc = Err(NotEnforced::Failed(format!("cannot configure the HTB qdisc: {error}")));
            }
        }
    }

    /// The grant for senders to this device.
    pub fn grant(&mut self, hello_interval: Nanos) -> Option<u64> {
        let (speed, traffic) = (self.speed()?, link_traffic(self.index).ok()?);
        let received = traffic.rx_bytes + traffic.rx_packets * u64::from(htb::FRAMING);
        Some(self.grantor.update(speed, received, hello_interval, monotonic_ns()))
    }

    /// Returns each class with its bottleneck and bits per second since the last call, and its drops.
    pub fn sample(&mut self, now: Nanos) -> Vec<(u32, Option<Bottleneck>, u64, u32)> {
        let Ok(qdisc) = &mut self.qdisc else { return Vec::new() };
        let after = htb::classes(qdisc.index).unwrap_or_default().into_iter().collect();
        let (then, before) = std::mem::replace(&mut qdisc.sample, (now, after));
        let samples = |class| [&before, &qdisc.sample.1].map(|it| it.get(&class).copied().unwrap_or_default());
        let (ms, (speed, demands)) = (now.saturating_sub(then) / 1_000_000, &qdisc.planned);
        let full = plan::reaches(plan::usable(*speed), samples(ROOT), ms);
        let rate = |[before, after]: [ClassStats; 2]| after.bytes.saturating_sub(before.bytes) / ms.max(1) * 8000;
        let judge = |it: &Demand| {
            (
                it.class,
                plan::bottleneck(it, samples(it.class), ms, full),
                rate(samples(it.class)),
                samples(it.class)[1].drops,
            )
        };
        demands.iter().map(judge).collect()
    }

    fn speed(&self) -> Option<u64> {
        self.configured_mbps.or(self.detected_mbps).filter(|&it| it != 0).map(from_mbps)
    }
}

impl Qdisc {
    fn open(device: &str) -> Result<Self, NotEnforced> {
        let failed = |error| NotEnforced::Failed(format!("cannot install an HTB qdisc: {error}"));
        let index = interface_index(device).map_err(failed)?;
        let claim = claim(index).map_err(|error| match error.kind() {
            io::ErrorKind::AddrInUse => NotEnforced::Failed("another Twinrail process manages its qdisc".into()),
            _ => failed(error),
        })?;
        match htb::root(index).map_err(failed)? {
            (htb::HANDLE, kind) if kind == "htb" => {}
            (0, replaced) => {
                htb::install(index, DEFAULT).map_err(failed)?;
                tracing::info!(device, replaced, "installed an HTB qdisc for QoS in place of the default qdisc");
            }
            (_, kind) => return Err(NotEnforced::ForeignQdisc(kind)),
        }
        let installed = htb::classes(index).map_err(failed)?.iter().map(|it| (it.0, Settings::default())).collect();
        Ok(Self { index, _claim: claim, installed, planned: <_>::default(), sample: (monotonic_ns(), <_>::default()) })
    }

    /// Makes the next write restore what the last sample lacks. Returns whether it lacks anything.
    fn forget_removed(&mut self) -> bool {
        let present = &self.sample.1;
        let mut is_damaged = self.installed.extract_if(|class, _| !present.contains_key(class)).count() > 0;
        for (class, settings) in &mut self.installed {
            is_damaged |= settings.queue.take_if(|_| !present[class].has_queue).is_some();
        }
        if is_damaged {
            self.planned = <_>::default();
        }
        is_damaged
    }

    fn write(&mut self, planned: Vec<(u32, Settings)>, prune: bool) -> io::Result<()> {
        let mut former = std::mem::take(&mut self.installed);
        for (class, new) in planned {
            self.write_class(class, former.remove(&class).unwrap_or_default(), new)?;
            self.installed.insert(class, new);
        }
        if prune {
            return former.into_keys().try_for_each(|class| htb::remove_class(self.index, class));
        }
        self.installed.extend(former);
        Ok(())
    }

    fn write_class(&self, class: u32, mut old: Settings, new: Settings) -> io::Result<()> {
        if old.active && !new.active {
            htb::remove_class(self.index, class)?;
            old = Settings::default();
        }
        if (old.rate, old.ceil) != (new.rate, new.ceil) {
            htb::set_class(self.index, class, if class == ROOT { htb::HANDLE } else { ROOT }, new.rate, new.ceil)?;
        }
        new.queue.filter(|_| old.queue != new.queue).map_or(Ok(()), |it| htb::set_queue(self.index, class, it))
    }
}

/// Removes Twinrail's HTB from all devices that no process has claimed.
pub(crate) fn remove_abandoned_qdiscs() {
    for (index, device) in interfaces().unwrap_or_default().into_iter().filter(|it| is_ours(it.0)) {
        match claim(index).map(|_claim| htb::remove(index)) {
            Ok(Ok(())) => tracing::info!(device, "restored the default qdisc"),
            Ok(Err(error)) => tracing::warn!(device, %error, "cannot remove the HTB qdisc"),
            Err(_) => {}
        }
    }
}

fn is_ours(index: i32) -> bool {
    htb::root(index).is_ok_and(|(handle, kind)| handle == htb::HANDLE && kind == "htb")
}

/// A lock on the device's qdisc, since a director and an agent may share a machine.
fn claim(index: i32) -> io::Result<UnixDatagram> {
    UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(format!("twr_qdisc_{index}"))?)
}
