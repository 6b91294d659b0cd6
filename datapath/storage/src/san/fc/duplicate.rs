//! The test of a fabric's policy for a WWPN that logs in twice.

use std::io;
use std::time::{Duration, Instant};

use twinrail_proto::domain::Wwn;

use super::FcSan;
use super::hba::Hba;
use super::problem::{Problem, failed};
use crate::san::{DuplicateLogin, SessionEnd};

/// A login that has not succeeded by then counts as rejected. A home's login gets no longer.
const ACCEPTED_WITHIN: Duration = Duration::from_secs(15);
/// Short, because two ports may take the login from each other in quick succession.
const POLL: Duration = Duration::from_millis(10);

impl FcSan {
    /// Logs in with a WWPN that another director uses, and logs out again. This call blocks.
    pub fn test_duplicate_login(&self, wwpn: Wwn, wwnn: Wwn) -> Result<DuplicateLogin, SessionEnd> {
        let hba = Hba::with_room(self.port.hba)?;
        let in_use = || failed("create the port")(io::Error::other("this director has a port with the WWPN"));
        let mut claim = self.ports.claim(wwpn).ok_or_else(in_use)?;
        let vport = claim.create(hba, wwnn)?;
        let began = Instant::now();
        let is_accepted = loop {
            match vport.address() {
                Ok(_) => break true,
                Err(_) if began.elapsed() < ACCEPTED_WITHIN => std::thread::sleep(POLL),
                // lpfc shows a rejection as a lack of resources.
                Err(Problem::NotAccepted(_) | Problem::FabricFull) if vport.exists() => break false,
                Err(problem) => return Err(problem.into()),
            }
        };
        Ok(DuplicateLogin { is_accepted, initiator: hba.node().text("symbolic_name") })
    }
}
