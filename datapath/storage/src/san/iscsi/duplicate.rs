//! The test of an array's behaviour when an initiator logs in twice.

use std::time::{Duration, Instant};

use twinrail_datapath_sys::{Interest, monotonic_ns, wait_ready};

use super::IscsiSan;
use super::session::cannot_wait;
use crate::san::{DuplicateLogin, Identity, Report, San, Session, SessionEnd};

const ANSWER_WITHIN: Duration = Duration::from_secs(15);
const POLL: Duration = Duration::from_millis(5);
pub(super) const MOST_LOGINS: usize = 10;

impl IscsiSan {
    /// Logs in with an identity that another director uses, and closes the connection. This call blocks.
    ///
    /// A home whose session is ended by this login logs in again at once, and the array may then close this connection
    /// before it has answered. The login is therefore repeated without a pause: a home that loses a second session
    /// before it serves LUNs waits before its next login.
    pub fn test_duplicate_login(&self, identity: Identity) -> Result<DuplicateLogin, SessionEnd> {
        let began = Instant::now();
        let mut logins = 1;
        loop {
            match self.log_in_once(identity) {
                Err(SessionEnd::Closed | SessionEnd::Connection { .. })
                    if logins < MOST_LOGINS && began.elapsed() < ANSWER_WITHIN =>
                {
                    logins += 1;
                }
                result => return result,
            }
        }
    }

    fn log_in_once(&self, identity: Identity) -> Result<DuplicateLogin, SessionEnd> {
        let mut session = self.log_in(identity, 0, monotonic_ns())?;
        let is_accepted = match next_report(&mut *session) {
            Report::Ended(SessionEnd::Denied(_) | SessionEnd::Unavailable(_)) => false,
            Report::Ended(end) => return Err(end),
            _ => true,
        };
        Ok(DuplicateLogin { is_accepted, initiator: String::new() })
    }
}

pub(super) fn next_report(session: &mut dyn Session) -> Report {
    let began = Instant::now();
    let mut reports = Vec::new();
    while began.elapsed() < ANSWER_WITHIN {
        session.poll(monotonic_ns(), &mut reports);
        reports.retain(|report| !matches!(report, Report::LunsChanged | Report::Attention(..)));
        if !reports.is_empty() {
            return reports.swap_remove(0);
        }
        let Some(fd) = session.fd() else {
            std::thread::sleep(POLL);
            continue;
        };
        if let Err(error) = wait_ready([(&fd, Interest::READ)], Some(POLL)) {
            return Report::Ended(cannot_wait(&error));
        }
    }
    Report::Ended(SessionEnd::Silent(ANSWER_WITHIN))
}
