//! Fibre Channel: each session is an NPIV port on the director's HBA.
//!
//! ```text
//!   FcSession ── commands ──────────────────────────────▶ /dev/sgN ──▶ NPIV port ═══ fabric ═══ target port
//!       └─▶ worker thread ── login, scans, LUN RESET, deletion ──────────▲   ▲
//!   lease ─▶ guard process ── deletion when the lease or the director ends ──┘
//! ```
//!
//! A port outlives its process, and the kernel logs it in again by itself. So a login is reported, and the fence begins,
//! only when both of these hold (safety rule "Storage fence"):
//! * The previous home's lease has ended. Its guard has then deleted the port, with the commands queued for it.
//! * The previous port is not logged in. The name server must not list the WWPN before the port is created, and must
//!   list it afterwards, which shows that no zoning hides it. If the operator declares that the first login wins, the
//!   login itself is the proof.
//!
//! A stand-in cannot wait for the home's lease, which a quorum may renew. It waits for the length of a lease from the
//! proof of the logout: by then, the home has noticed that its port is logged out, or its guard has acted.
//!
//! Any transport error ends the session and deletes the port.

mod choice;
mod duplicate;
mod guard;
mod hba;
mod leases;
mod login;
mod name_server;
mod observed;
mod ports;
mod problem;
mod recheck;
mod session;
mod survey;
mod sysfs;
mod target_port;
mod unit;
mod vport;
mod worker;

use std::sync::Arc;

use twinrail_datapath::Nanos;
use twinrail_proto::domain::{FcPort, Wwn};

pub use guard::run_guard;
pub use hba::{physical_hbas, uplink_state};
pub use ports::NpivPorts;

use super::{Character, Identity, LoginStatus, San, Session, SessionEnd, array_named};

/// A fabric, as one director reaches it.
#[derive(Clone)]
pub struct FcSan {
    pub port: FcPort,
    pub ports: Arc<NpivPorts>,
}

impl San for FcSan {
    fn character(&self) -> Character {
        Character { shared_between_machines: true, login_fences: false, description: self.port.to_string() }
    }

    fn log_in(&self, identity: Identity, since: Nanos, _now: Nanos) -> Result<Box<dyn Session>, SessionEnd> {
        let session = session::FcSession::start(self.clone(), identity.wwpn, since);
        Ok(Box::new(session.map_err(problem::failed("start the port's thread"))?))
    }

    /// [`Session::array`] replaces this once the target is known.
    fn array(&self, _wwpn: Wwn) -> u32 {
        array_named(b"fc")
    }

    fn status(&self, wwpn: Wwn) -> Option<LoginStatus> {
        self.ports.status(wwpn)
    }
}
