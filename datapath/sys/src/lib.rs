//! Safe wrappers for the kernel objects that the datapath uses. This is the only crate with `unsafe`; it has no policy.
//!
//! | area | modules |
//! |---|---|
//! | time and scheduling | `clock`, `timer`, `event`, `epoll`, `poll`, `thread`, `watchdog`, `kexec` |
//! | sockets | `socket`, `udp`, `tcp`, `packet`, `batch` (sendmmsg and recvmmsg) |
//! | network devices | `tap`, `interface`, `ethtool`, `namespace` |
//! | eBPF | `redirect`, `cgroup_program` |
//! | netlink | `netlink`, `link`, `link_events`, `link_traffic`, `virtual_link`, `moved_link` |
//! | netlink, other objects | `address`, `route`, `classifier`, `htb`, `xfrm`, `nftables` |
//! | memory and files | `allocator`, `pages`, `mapped`, `hole`, `fuse` |
//! | Fibre Channel | `scsi_generic`, `fc_service` |
//! | RDMA | `verbs` (only with the feature `verbs`) |
//!
//! System calls go through `rustix`. `libc` is used for what `rustix` lacks, and for the clocks.
//!
//! Every wrapper owns and closes its descriptor. Every public function is safe with any arguments. Errors are plain
//! `std::io::Error` values; the caller adds the context.

mod activation;
mod address;
mod allocator;
mod batch;
mod cgroup_program;
mod classifier;
mod clock;
mod epoll;
mod ethtool;
mod event;
mod fc_service;
mod fuse;
mod hole;
pub mod htb;
mod icmp;
mod interface;
mod kexec;
mod link;
mod link_events;
mod link_traffic;
mod mapped;
mod moved_link;
mod namespace;
mod netlink;
pub mod nftables;
mod packet;
mod pages;
mod poll;
mod redirect;
mod route;
mod scsi_generic;
mod shared_memory;
mod socket;
mod tap;
mod tcp;
mod thread;
mod timer;
mod udp;
#[cfg(feature = "verbs")]
pub mod verbs;
mod virtual_link;
mod watchdog;
pub mod xfrm;

pub use activation::passed_listener;
pub use address::{InterfaceAddress, interface_addresses};
pub use allocator::release_free_memory;
pub use batch::{BATCH, ReceiveQueue, Received, SendBatch, SendQueue, StrippedTag};
pub use cgroup_program::{CgroupHook, has_cgroup_program, replace_cgroup_program};
pub use classifier::{Hook, attach_classifier, attach_first_classifier, detach_classifier, has_classifier};
pub use clock::{awake_ns, monotonic_ns};
pub use epoll::{Epoll, Events, Readiness};
pub use ethtool::{link_speed, switch_offloads_off};
pub use event::EventFd;
pub use fc_service::ask_fc_service;
pub use fuse::{mount_fuse, unmount_lazily};
pub use hole::punch_hole;
pub use icmp::connect_icmp;
pub use interface::{
    InterfaceFlags, device_of_address, interface_flags, interface_index, interface_mac, interface_name, interfaces,
    mtu_of_address, mtu_of_device,
};
pub use kexec::load_kernel;
pub use link::{LinkSettings, configure_link};
pub use link_events::{LinkEvent, LinkEvents, Notifications};
pub use link_traffic::{LinkTraffic, link_traffic};
pub use mapped::MappedWords;
pub use moved_link::remove_moved_links;
pub use namespace::{create_namespace, in_namespace, move_link, namespace_cookie, namespace_id, remove_namespace};
pub use packet::PacketSocket;
pub use pages::{Buffer, Pages, memory_file};
pub use poll::{Interest, Ready, wait_ready};
pub use redirect::redirect_program;
pub use route::{device_towards, next_hop_devices};
pub use scsi_generic::{ScsiCompletion, ScsiGeneric};
pub use shared_memory::SharedMemory;
pub use socket::{effective_user, mark_control, mark_control_stream, set_priority, unlimit_send_buffer};
pub use tap::{Tap, create_infiniband_tun, open_tap};
pub use tcp::{begin_connection, discard_on_close, listen_on_rail, tune_tcp};
pub use thread::{reset_inherited_settings, set_batching, set_nice, set_realtime};
pub use timer::TimerFd;
pub use udp::{Refusal, UdpSocket};
pub use virtual_link::{
    LinkFacts, create_pair, create_tunnel, link_facts, remove_link, set_link_alias, set_link_mac, set_link_mtu,
    set_link_up,
};
pub use watchdog::WatchdogDevice;

/// Converts a negative result of a C function into the current `errno`.
fn check(result: libc::c_int) -> std::io::Result<libc::c_int> {
    if result < 0 { Err(std::io::Error::last_os_error()) } else { Ok(result) }
}

/// Clamps a timeout to the range of `epoll_wait` and `poll`.
fn timespec_from_millis(millis: u128) -> rustix::time::Timespec {
    let millis = millis.min(i32::MAX as u128) as i64;
    rustix::time::Timespec { tv_sec: millis / 1000, tv_nsec: millis % 1000 * 1_000_000 }
}
