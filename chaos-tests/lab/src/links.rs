//! Links with a finite speed and a finite queue.
//!
//! ```text
//!   machine ──▶ switch port ──▶ ifb <port>-tx ──▶ bridge      the queue of the machine's NIC
//!   machine ◀── switch port ◀── ifb <port>-rx ◀── bridge      the queue of the switch port
//! ```
//!
//! Both queues are in the fabric, so the machine's device keeps its default qdisc. Each is one FIFO that ignores DSCP.
//! A packet keeps its socket across veths and bridges, so a queue anywhere would block the sender, which only its own
//! NIC can do. The redirect at the port's egress prevents that: it clones the packet, and a clone has no socket.

use std::time::Duration;

use anyhow::{Context, Result};
use twinrail_proto::domain::Rail;

use super::build::port;
use super::meter::Meter;
use super::scenario::wait_until;
use super::{Lab, Segment};

const QUEUE_MS: u32 = 20;
/// Lets a link catch up after a late timer.
const BURST_MS: u32 = 2;
/// More than the link-layer headers of a packet.
const HEADER_ROOM: u32 = 100;
const APPLIED_WITHIN: Duration = Duration::from_secs(5);

/// The direction of traffic, as a machine sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    Send,
    Receive,
}

impl Direction {
    pub const ALL: [Self; 2] = [Self::Send, Self::Receive];

    fn queue(self, port: &str) -> String {
        format!("{port}-{}", if self == Self::Send { "tx" } else { "rx" })
    }
}

impl Lab {
    /// Caps a machine's link in both directions.
    pub fn cap_link(&self, machine: &str, segment: Segment, mbps: u32) -> Result<()> {
        let (port, packet) = (port(machine, segment), self.layout.mtu(segment) + HEADER_ROOM);
        let [burst, limit] = [BURST_MS, QUEUE_MS].map(|ms| (mbps * 125 * ms).max(2 * packet));
        let mut script = format!("tc qdisc add dev {port} clsact\n");
        for (direction, hook) in [(Direction::Send, "ingress"), (Direction::Receive, "egress")] {
            let queue = direction.queue(&port);
            // With a peak rate, TBF splits GSO packets, so it queues and counts what a wire would carry.
            script += &format!(
                "ip link add {queue} up type ifb\n\
                 tc qdisc add dev {queue} root tbf rate {mbps}mbit burst {burst} limit {limit} peakrate 100gbit mtu {packet}\n\
                 tc filter add dev {port} {hook} u32 match u32 0 0 action mirred egress redirect dev {queue}\n"
            );
        }
        self.fabric.script(&script).with_context(|| format!("could not cap link {port}")).map(drop)
    }

    pub fn uncap_link(&self, machine: &str, segment: Segment) -> Result<()> {
        let port = port(machine, segment);
        let [tx, rx] = Direction::ALL.map(|it| it.queue(&port));
        self.fabric.script(&format!("tc qdisc del dev {port} clsact; ip link del {tx}; ip link del {rx}")).map(drop)
    }

    /// Counts the bytes on these capped links of a machine, with all headers.
    pub fn link_meter(&self, machine: &str, segments: &[Segment], direction: Direction) -> Result<Meter> {
        Meter::sent_by(&self.fabric, segments.iter().map(|it| direction.queue(&port(machine, *it))).collect())
    }

    /// The root qdisc of a machine's device, as `tc` prints it.
    pub fn root_qdisc(&self, machine: &str, segment: Segment) -> Result<String> {
        self.namespace(machine)?.output("tc", &["qdisc", "show", "dev", segment.device(), "root"])
    }

    pub fn has_htb(&self, machine: &str, segment: Segment) -> Result<bool> {
        Ok(self.root_qdisc(machine, segment)?.contains("htb 7405:"))
    }

    /// Waits until Twinrail's HTB is on every rail device, or on none.
    pub fn wait_for_htb(&self, installed: bool) -> Result<()> {
        let change = if installed { "install" } else { "remove" };
        for machine in self.layout.directors_and_servers() {
            for rail in Rail::ALL {
                let what = format!("{machine} to {change} its HTB on rail {rail}");
                wait_until(APPLIED_WITHIN, &what, || Ok(self.has_htb(&machine, Segment::Rail(rail))? == installed))?;
            }
        }
        Ok(())
    }
}
