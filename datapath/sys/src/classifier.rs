//! eBPF programs as filters of a device's `clsact` queue. A filter belongs to its device, not to a process: it
//! keeps its program and that program's maps alive.

use std::io;
use std::os::fd::{AsRawFd, BorrowedFd};

use libc::{
    NLM_F_CREATE, NLM_F_EXCL, NLM_F_REQUEST, RTM_DELTFILTER, RTM_GETTFILTER, RTM_NEWQDISC, RTM_NEWTFILTER, TCA_KIND,
    TCA_OPTIONS,
};

use crate::netlink::{HEADER, ask, attribute, change, finish};

/// `linux/pkt_sched.h` and `linux/pkt_cls.h`.
const CLSACT: u32 = 0xffff_fff1;
const CLSACT_HANDLE: u32 = 0xffff_0000;
const TCA_BPF_FD: u16 = 6;
const TCA_BPF_NAME: u16 = 7;
const TCA_BPF_FLAGS: u16 = 8;
const DIRECT_ACTION: u32 = 1;

#[derive(Clone, Copy, Debug)]
#[repr(u32)]
pub enum Hook {
    Ingress = 0xffff_fff2,
    Egress = 0xffff_fff3,
}

/// Attaches the program. It replaces the one of this priority at once: each frame meets one of the two.
pub fn attach_classifier(
    device: i32,
    hook: Hook,
    priority: u16,
    name: &str,
    program: BorrowedFd<'_>,
) -> io::Result<()> {
    attach(device, filter(device, hook, priority, priority), name, program)
}

/// Attaches the program ahead of all other filters. It replaces the one that was attached with this `handle`. Fails if
/// a filter of another kind or protocol has the first priority.
pub fn attach_first_classifier(
    device: i32,
    hook: Hook,
    handle: u16,
    name: &str,
    program: BorrowedFd<'_>,
) -> io::Result<()> {
    attach(device, filter(device, hook, 1, handle), name, program)
}

fn attach(device: i32, mut message: Vec<u8>, name: &str, program: BorrowedFd<'_>) -> io::Result<()> {
    let mut queue = request(device, CLSACT_HANDLE, CLSACT, 0);
    attribute(&mut queue, TCA_KIND, b"clsact\0");
    match change(queue, RTM_NEWQDISC, NLM_F_CREATE | NLM_F_EXCL) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    let mut options = Vec::new();
    attribute(&mut options, TCA_BPF_FD, &program.as_raw_fd().to_ne_bytes());
    attribute(&mut options, TCA_BPF_NAME, &[name.as_bytes(), &[0]].concat());
    attribute(&mut options, TCA_BPF_FLAGS, &DIRECT_ACTION.to_ne_bytes());
    attribute(&mut message, TCA_OPTIONS, &options);
    change(message, RTM_NEWTFILTER, NLM_F_CREATE)
}

/// Fails when the device has no such program.
pub fn detach_classifier(device: i32, hook: Hook, priority: u16) -> io::Result<()> {
    change(filter(device, hook, priority, priority), RTM_DELTFILTER, 0)
}

/// False too where the device is gone, or the kernel cannot be asked.
pub fn has_classifier(device: i32, hook: Hook, priority: u16) -> bool {
    let mut message = filter(device, hook, priority, priority);
    finish(&mut message, RTM_GETTFILTER, NLM_F_REQUEST);
    ask(&message).is_ok_and(|answer| answer.get(4..6) == Some(&RTM_NEWTFILTER.to_ne_bytes()))
}

fn filter(device: i32, hook: Hook, priority: u16, handle: u16) -> Vec<u8> {
    let protocols = u32::from((libc::ETH_P_ALL as u16).to_be());
    let mut message = request(device, handle.into(), hook as u32, u32::from(priority) << 16 | protocols);
    attribute(&mut message, TCA_KIND, b"bpf\0");
    message
}

/// `struct tcmsg`: family and padding, then these.
pub(crate) fn request(device: i32, handle: u32, parent: u32, info: u32) -> Vec<u8> {
    let mut message = vec![0; HEADER + 4];
    message.extend([device as u32, handle, parent, info].into_iter().flat_map(u32::to_ne_bytes));
    message
}
