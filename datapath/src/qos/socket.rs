//! The class of a socket that sends for several adapters. Older kernels accept no priority for a single message.

use std::os::fd::AsFd;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use twinrail_datapath_sys::{set_priority, unlimit_send_buffer};

/// Only one thread may send through the socket.
#[derive(Default)]
pub(crate) struct SocketClass(AtomicU32);

impl SocketClass {
    /// This fails only without CAP_NET_ADMIN. There is no HTB then either, which the shaper reports.
    pub fn select(&self, socket: &impl AsFd, class: u32) {
        match self.0.swap(class, Relaxed) {
            former if former == class => return,
            0 => _ = unlimit_send_buffer(socket),
            _ => {}
        }
        _ = set_priority(socket, class);
    }
}
