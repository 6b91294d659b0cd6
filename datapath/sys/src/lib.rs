//! The only crate with `unsafe`: one wrapper for each kernel object that the datapath uses. No policy in here.
//!
//! ```text
//!   clock    nanoseconds since the start             epoll    wait for many descriptors
//!   event    eventfd: wake a waiting thread         timer    timerfd: wake at an interval
//!   tap      a TAP device with offload headers      link     its address, MTU, queue and limits, by rtnetlink
//!   packet   AF_PACKET on a LAN port                udp      the socket of a rail
//!   batch    sendmmsg and recvmmsg                  thread   the priority of a thread
//!   mapped   a file or an eBPF map in shared memory hole     fallocate: give a file's storage back
//!   tcp      begin and tune a TCP connection        poll     wait for a few descriptors, both ways
//!   pages    memory in buffers that never move      verbs    RDMA (only with the feature `verbs`)
//!   route    by which device packets leave          classifier  an eBPF program on a device's ingress
//!   virtual_link  veth pairs and VXLAN devices      offloads  what a device leaves undone
//!   netlink  requests and their attributes          xfrm     keys and policies of ESP
//!   address  the IP addresses of devices            link_events  notifications about devices
//!   notrack  an exemption from connection tracking  socket   options, and the priority of control traffic
//! ```
//!
//! Guarantees: every wrapper owns its descriptor and closes it. Every public function is safe with any arguments.
//! Errors are the kernel's own (`std::io::Error`); the caller adds the context.

mod address;
mod batch;
mod classifier;
mod clock;
mod epoll;
mod event;
mod hole;
mod interface;
mod link;
mod link_events;
mod mapped;
mod netlink;
pub mod notrack;
mod offloads;
mod packet;
mod pages;
mod poll;
mod route;
mod socket;
mod tap;
mod tcp;
mod thread;
mod timer;
mod udp;
#[cfg(feature = "verbs")]
pub mod verbs;
mod virtual_link;
pub mod xfrm;

pub use address::{InterfaceAddress, interface_addresses};
pub use batch::{BATCH, ReceiveQueue, Received, SendBatch, SendQueue, StrippedTag};
pub use classifier::{attach_classifier, detach_classifier, has_classifier};
pub use clock::{awake_ns, monotonic_ns};
pub use epoll::{Epoll, Events, Readiness};
pub use event::EventFd;
pub use hole::punch_hole;
pub use interface::{
    InterfaceFlags, device_of_address, interface_flags, interface_index, interface_name, interfaces, mtu_of_address,
    mtu_of_device,
};
pub use link::{LinkSettings, configure_link};
pub use link_events::{LinkEvent, LinkEvents};
pub use mapped::MappedWords;
pub use offloads::switch_offloads_off;
pub use packet::PacketSocket;
pub use pages::{Buffer, Pages};
pub use poll::{Interest, Ready, wait_ready};
pub use route::device_towards;
pub use socket::{mark_control, mark_control_stream};
pub use tap::Tap;
pub use tcp::{begin_connection, discard_on_close, set_backlog, tune_tcp};
pub use thread::{set_batching, set_nice, set_realtime};
pub use timer::TimerFd;
pub use udp::{Refusal, UdpSocket};
pub use virtual_link::{LinkFacts, create_pair, create_tunnel, link_facts, remove_link, set_link_alias, set_link_up};

/// Turns the result of a C function into the error it stands for.
fn check(result: libc::c_int) -> std::io::Result<libc::c_int> {
    if result < 0 { Err(std::io::Error::last_os_error()) } else { Ok(result) }
}

/// The same for functions that return a length.
fn check_length(result: isize) -> std::io::Result<usize> {
    usize::try_from(result).map_err(|_| std::io::Error::last_os_error())
}
