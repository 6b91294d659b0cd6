//! Single commands, each in a session of its own, for the test of an array's driver.

use twinrail_datapath_sys::monotonic_ns;

use super::IscsiSan;
use super::duplicate::next_report;
use crate::san::{Identity, Report, San, SessionEnd, Tag};
use crate::scsi::{Command, Response};

/// A new session begins with unit attentions.
const ATTEMPTS: u64 = 8;

impl IscsiSan {
    /// Logs in, and repeats the command until it succeeds or has failed several times. This call blocks.
    pub fn execute_once(&self, identity: Identity, command: &Command) -> Result<Response, SessionEnd> {
        let mut session = self.log_in(identity, 0, monotonic_ns())?;
        let mut attempts = 0;
        loop {
            match next_report(&mut *session) {
                Report::Ended(end) => return Err(end),
                Report::Completed { response, .. } if response.is_good() || attempts == ATTEMPTS => {
                    return Ok(response);
                }
                Report::LoggedIn | Report::Completed { .. } => {
                    attempts += 1;
                    session.submit(Tag(attempts), command.clone(), monotonic_ns()).map_err(|_| SessionEnd::Closed)?;
                }
                Report::Managed { .. } | Report::LunsChanged | Report::Attention(..) => {}
            }
        }
    }
}
