//! The test of an array's behaviour when an initiator logs in twice.

use std::time::{Duration, Instant};

use twinrail_datapath::monotonic_ns;

use super::IscsiSan;
use crate::san::{DuplicateLogin, Identity, Report, San, Session, SessionEnd};

const ANSWER_WITHIN: Duration = Duration::from_secs(15);
const POLL: Duration = Duration::from_millis(5);

impl IscsiSan {
    /// Logs in with an identity that another director uses, and closes the connection. This call blocks.
    pub fn test_duplicate_login(&self, identity: Identity) -> Result<DuplicateLogin, SessionEnd> {
        let mut session = self.log_in(identity, 0, monotonic_ns())?;
        let is_accepted = match next_report(&mut *session) {
            Report::Ended(SessionEnd::Denied(_) | SessionEnd::Unavailable(_)) => false,
            Report::Ended(end) => return Err(end),
            _ => true,
        };
        Ok(DuplicateLogin { is_accepted, initiator: String::new() })
    }
}

fn next_report(session: &mut dyn Session) -> Report {
    let began = Instant::now();
    let mut reports = Vec::new();
    while reports.is_empty() && began.elapsed() < ANSWER_WITHIN {
        std::thread::sleep(POLL);
        session.poll(monotonic_ns(), &mut reports);
    }
    reports.into_iter().next().unwrap_or(Report::Ended(SessionEnd::Silent(ANSWER_WITHIN)))
}
