//! An iSCSI target (RFC 7143) in front of any [`San`], so that third-party initiators can test the SAN of files,
//! and a server's [`Vhbas`].
//!
//! ```text
//!   iscsi-test-cu, libiscsi ── TCP ──▶ connection: PDUs, numbers ── login: who, and how
//!                                          │
//!                                        tasks: data, R2T, answers ──▶ a session of the SAN (`datapath::san`)
//! ```
//!
//! For tests only: each connection is a thread and a session; an initiator's name is `naa.` and its WWPN, and is not
//! verified. Not supported: CHAP, digests, several connections per session, error recovery above level 0 (an error ends
//! the connection).

mod connection;
mod login;
mod tasks;
mod vhbas;

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use twinrail_storage::san::San;
pub use vhbas::Vhbas;

/// A target and the SAN behind it.
pub struct Target {
    name: String,
    san: Arc<dyn San>,
    /// The last assigned TSIH (RFC 7143, 11.12.6); 0 means no session.
    last_session: AtomicU16,
}

impl Target {
    pub fn new(name: &str, san: Arc<dyn San>) -> Arc<Self> {
        Arc::new(Self { name: name.to_owned(), san, last_session: AtomicU16::new(0) })
    }

    /// Serves until the listener breaks.
    pub fn serve(self: &Arc<Self>, listener: &TcpListener) -> io::Result<()> {
        loop {
            let (socket, from) = listener.accept()?;
            let target = Arc::clone(self);
            std::thread::Builder::new().name(format!("iscsi {from}")).spawn(move || target.speak_with(socket, from))?;
        }
    }

    fn speak_with(self: Arc<Self>, socket: std::net::TcpStream, from: SocketAddr) {
        if let Err(error) = connection::serve(&self, socket) {
            eprintln!("the connection from {from} ended: {error:#}");
        }
    }

    fn next_session(&self) -> u16 {
        let last = self.last_session.fetch_add(1, Ordering::Relaxed);
        last.checked_add(1).unwrap_or(1)
    }
}
