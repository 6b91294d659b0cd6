//! The condition of a LAN port beyond its carrier: its MTU, whether it filters MACs, and whether switches must learn the
//! vNICs again.
//!
//! A port is probed with two broadcasts: one from its own MAC, and one from a test MAC that stands in for a vNIC. Other
//! directors reply to each by unicast. Replies to the first alone prove a filter, in whichever direction it drops.

use std::io;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};

use twinrail_datapath_sys::{PacketSocket, link_facts, switch_offloads_off};
use twinrail_proto::rail::{EthernetHeader, MacBytes, VlanTag, is_group};

use super::probe_port::VLAN_PROBE;
use super::rounds::Rounds;
use crate::announcement::{BROADCAST, Signature, port_probe};
use crate::kernel::lock;
use crate::rail::Nanos;

const REQUEST: Signature = *b"ping";
const REPLY: Signature = *b"pong";
/// Number of consecutive probes that must show a filter.
const FILTERED_PROBES: u32 = 3;

pub struct PortMonitor {
    /// For announcements and probes, which have priority over frames.
    pub(super) control: PacketSocket,
    device: String,
    index: i32,
    mtu: AtomicU32,
    round: AtomicU64,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    mac: MacBytes,
    carrier_ups: Option<u32>,
    rounds: Rounds,
    /// Whether the last probe got replies to the port's MAC, and to the test MAC.
    replies: [bool; 2],
    filtered_probes: u32,
}

impl State {
    /// The port's MAC, and a locally administered one that is as unique and as stable.
    fn macs(&self) -> [MacBytes; 2] {
        let [first, b, c, d, e, f] = self.mac;
        [self.mac, [(first ^ 0x74) | 2, b, c, d, e, f]]
    }
}

impl PortMonitor {
    pub(super) fn open(device: &str, index: i32) -> io::Result<Self> {
        let (control, state) = (PacketSocket::open_for_control(index)?, Mutex::default());
        let monitor = Self { control, device: device.into(), index, mtu: u32::MAX.into(), round: 0.into(), state };
        monitor.on_change(false, 0);
        Ok(monitor)
    }

    pub(crate) fn mtu(&self) -> u32 {
        self.mtu.load(Relaxed)
    }

    /// The value of [`Rounds::current`] at the last tick.
    pub(crate) fn round(&self) -> u64 {
        self.round.load(Relaxed)
    }

    pub(crate) fn filters_macs(&self) -> bool {
        lock(&self.state).filtered_probes >= FILTERED_PROBES
    }

    /// The kernel has reported a change of the device. `moved`: it uses another switch port.
    pub(crate) fn on_change(&self, moved: bool, now: Nanos) {
        let Ok(facts) = link_facts(self.index) else { return };
        // Frames that LRO has merged cannot be segmented again.
        if let Err(error) = switch_offloads_off(&self.device, |it| it == "rx-lro") {
            tracing::warn!(%error, port = self.device, "cannot switch LRO off; run `ethtool -K PORT lro off`");
        }
        self.mtu.store(facts.mtu, Relaxed);
        let mut state = lock(&self.state);
        state.mac = facts.mac;
        if state.carrier_ups.replace(facts.carrier_ups).is_some_and(|it| it != facts.carrier_ups) || moved {
            state.rounds.restart(now);
        }
    }

    pub(crate) fn tick(&self, now: Nanos) {
        self.round.store(lock(&self.state).rounds.current(now), Relaxed);
    }

    /// Evaluates the last probe, and sends the next one.
    pub(crate) fn probe(&self, vlan: u16) {
        let mut state = lock(&self.state);
        match std::mem::take(&mut state.replies) {
            [_, true] => state.filtered_probes = 0,
            [true, false] => state.filtered_probes += 1,
            [false, false] => {}
        }
        let macs = state.macs();
        drop(state);
        macs.into_iter().for_each(|from| _ = self.control.send(port_probe(BROADCAST, from, vlan, REQUEST).bytes()));
    }

    /// Handles the frame if it is a probe, and returns whether it was.
    pub(crate) fn on_announcement(&self, by: Signature, frame: &EthernetHeader) -> bool {
        if ![REQUEST, REPLY].contains(&by) {
            // VLAN probes are read from their own socket.
            return by == VLAN_PROBE;
        }
        let mut state = lock(&self.state);
        let own = |mac| state.macs().iter().position(|it| *it == mac);
        if by == REQUEST && own(frame.source).is_none() && !is_group(&frame.source) {
            _ = self
                .control
                .send(port_probe(frame.source, state.mac, frame.tag.map_or(0, VlanTag::vlan), REPLY).bytes());
        } else if let Some(at) = own(frame.destination) {
            state.replies[at] = true;
        }
        true
    }
}
