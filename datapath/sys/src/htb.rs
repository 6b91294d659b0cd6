//! Twinrail's HTB qdisc and its classes, by rtnetlink. The layouts are those of `linux/pkt_sched.h`.
//!
//! A class is identified by its full handle. A packet whose priority equals that handle enters the class.

use std::io;

use libc::{
    NETLINK_ROUTE, NLM_F_ACK, NLM_F_CREATE, NLM_F_ECHO, NLM_F_EXCL, NLM_F_REPLACE, NLM_F_REQUEST, RTM_DELQDISC,
    RTM_DELTCLASS, RTM_GETQDISC, RTM_GETTCLASS, RTM_NEWQDISC, RTM_NEWTCLASS, TCA_KIND, TCA_OPTIONS, TCA_STATS,
};

use crate::classifier::request;
use crate::netlink::{HEADER, ask, attribute, change, dump, field, find_attribute, finish};

/// The qdisc's handle, `7405:`.
pub const HANDLE: u32 = 0x7405_0000;
/// The class of control traffic. Without the HTB, its low bits select the first band of `pfifo_fast`.
pub const CONTROL: u32 = HANDLE | 6;
/// The bytes of an Ethernet packet that the kernel does not see: preamble, checksum and gap.
pub const FRAMING: u16 = 24;

const ROOT: u32 = u32::MAX;
const VERSION: u32 = 3;
const TCA_HTB_PARMS: u16 = 1;
const TCA_HTB_INIT: u16 = 2;
const TCA_HTB_RATE64: u16 = 6;
const TCA_HTB_CEIL64: u16 = 7;
const LINKLAYER_ETHERNET: u32 = 1;
const TICKS_PER_SECOND: u64 = 1_000_000_000 >> 6;
/// The length of `struct tcmsg`.
const TCMSG: usize = 20;
/// Classes take turns of one super-frame.
const QUANTUM: u32 = 65_536;

/// A FIFO that drops either the newest or the oldest packet when it is full.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Queue {
    TailDrop { bytes: u32 },
    HeadDrop { packets: u32 },
}

/// A token bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bucket {
    /// In bytes per second.
    pub rate: u64,
    /// In bytes.
    pub burst: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClassStats {
    pub bytes: u64,
    pub drops: u32,
    /// The bytes that are queued.
    pub backlog: u32,
    /// False for an inner class, and for a leaf with the kernel's default queue.
    pub has_queue: bool,
}

/// The handle and kind of a device's root qdisc. The kernel's default qdisc has the handle 0.
pub fn root(device: i32) -> io::Result<(u32, String)> {
    let mut message = request(device, 0, ROOT, 0);
    finish(&mut message, RTM_GETQDISC, NLM_F_REQUEST | NLM_F_ECHO | NLM_F_ACK);
    let answer = ask(&message)?;
    // The kernel does not describe the qdisc of a device that has never been up.
    if u16::from_ne_bytes(field(&answer, 4)) != RTM_NEWQDISC {
        return Ok((0, "noop".into()));
    }
    let kind = find_attribute(answer.get(HEADER + TCMSG..).unwrap_or_default(), TCA_KIND).unwrap_or_default();
    Ok((u32::from_ne_bytes(field(&answer, HEADER + 8)), String::from_utf8_lossy(kind).trim_end_matches('\0').into()))
}

/// Replaces the default qdisc, and fails on any other. Packets without a class enter `default_class`.
pub fn install(device: i32, default_class: u32) -> io::Result<()> {
    let mut options = Vec::new();
    let settings = [VERSION, 1, default_class & 0xffff, 0, 0].map(u32::to_ne_bytes);
    attribute(&mut options, TCA_HTB_INIT, settings.as_flattened());
    change(with_options(request(device, HANDLE, ROOT, 0), b"htb\0", &options), RTM_NEWQDISC, NLM_F_CREATE | NLM_F_EXCL)
}

/// Restores the default qdisc. Fails if the root qdisc has another handle.
pub fn remove(device: i32) -> io::Result<()> {
    change(request(device, HANDLE, ROOT, 0), RTM_DELQDISC, 0)
}

/// Creates or changes a class. It always gets `rate`, and borrows from its parent up to `ceil`.
pub fn set_class(device: i32, class: u32, parent: u32, rate: Bucket, ceil: Bucket) -> io::Result<()> {
    let saturated = |number: u64| u32::try_from(number).unwrap_or(u32::MAX);
    let spec = |it: Bucket| [LINKLAYER_ETHERNET << 8 | u32::from(FRAMING) << 16, 0, saturated(it.rate)];
    let ticks = |it: Bucket| saturated(it.burst.saturating_mul(TICKS_PER_SECOND) / it.rate.max(1));
    let rest = [ticks(rate), ticks(ceil), QUANTUM, 0, u32::from(class != CONTROL)];
    let parameters: Vec<u8> = spec(rate).into_iter().chain(spec(ceil)).chain(rest).flat_map(u32::to_ne_bytes).collect();
    let mut options = Vec::new();
    attribute(&mut options, TCA_HTB_PARMS, &parameters);
    attribute(&mut options, TCA_HTB_RATE64, &rate.rate.to_ne_bytes());
    attribute(&mut options, TCA_HTB_CEIL64, &ceil.rate.to_ne_bytes());
    change(with_options(request(device, class, parent, 0), b"htb\0", &options), RTM_NEWTCLASS, NLM_F_CREATE)
}

/// Gives a class a queue, or resizes its queue.
pub fn set_queue(device: i32, class: u32, queue: Queue) -> io::Result<()> {
    let (kind, limit): (&[u8], _) = match queue {
        Queue::TailDrop { bytes } => (b"bfifo\0", bytes),
        Queue::HeadDrop { packets } => (b"pfifo_head_drop\0", packets),
    };
    let message = with_options(request(device, 0, class, 0), kind, &limit.to_ne_bytes());
    change(message, RTM_NEWQDISC, NLM_F_CREATE | NLM_F_REPLACE)
}

/// Deletes a class and drops its queued packets.
pub fn remove_class(device: i32, class: u32) -> io::Result<()> {
    change(request(device, class, 0, 0), RTM_DELTCLASS, 0)
}

pub fn classes(device: i32) -> io::Result<Vec<(u32, ClassStats)>> {
    let mut all = Vec::new();
    dump(NETLINK_ROUTE, RTM_GETTCLASS, &request(device, 0, HANDLE, 0)[HEADER..], |answer| {
        // struct tc_stats
        let stats = find_attribute(answer.get(TCMSG..).unwrap_or_default(), TCA_STATS).unwrap_or_default();
        let [drops, backlog] = [12, 32].map(|at| u32::from_ne_bytes(field(stats, at)));
        let bytes = u64::from_ne_bytes(field(stats, 0));
        let has_queue = field(answer, 16) != [0; 4];
        all.push((u32::from_ne_bytes(field(answer, 8)), ClassStats { bytes, drops, backlog, has_queue }));
    })?;
    all.retain(|(class, _)| class & !0xffff == HANDLE);
    Ok(all)
}

fn with_options(mut message: Vec<u8>, kind: &[u8], options: &[u8]) -> Vec<u8> {
    attribute(&mut message, TCA_KIND, kind);
    attribute(&mut message, TCA_OPTIONS, options);
    message
}
