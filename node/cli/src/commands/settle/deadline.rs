//! How long a command waits for a change to take effect.

use std::time::Duration;

use tokio::time::Instant;

use crate::session::Session;

/// Upper limit of the wait for an application, without `--timeout`. A move that returns stops and starts the service
/// twice, and systemd allows 90 s for each.
const APPLICATION_TIMEOUT: Duration = Duration::from_secs(7 * 60);

pub struct Deadline {
    start: Instant,
    end: Instant,
    timeout: Duration,
    /// False if the user gave `--timeout`.
    waits_for_applications: bool,
    /// False once the cluster's lease has been taken into account, and for a fixed timeout.
    waits_for_lease: bool,
}

impl Deadline {
    pub fn new(session: &Session) -> Self {
        let is_default = !session.has_own_timeout();
        Self { waits_for_applications: is_default, waits_for_lease: is_default, ..Self::after(session.timeout()) }
    }

    pub fn after(timeout: Duration) -> Self {
        let start = Instant::now();
        Self { start, end: start + timeout, timeout, waits_for_applications: false, waits_for_lease: false }
    }

    pub fn restart(&mut self, now: Instant) {
        (self.start, self.end) = (now, now + self.timeout);
    }

    /// Notes that a server is stopping or starting an application. The default timeout counts only from then on.
    pub fn extend_for_application(&mut self, now: Instant) {
        if self.waits_for_applications {
            self.end = (now + self.timeout).min(self.start + APPLICATION_TIMEOUT);
        }
    }

    /// Extends the default timeout if the cluster has a long lease. Only a command that is about to time out asks.
    pub async fn extend_for_lease(&mut self, session: &Session, now: Instant) {
        if self.has_passed(now) && std::mem::take(&mut self.waits_for_lease) {
            let timeout = session.lease_timeout().await;
            self.end += timeout - self.timeout;
            self.timeout = timeout;
        }
    }

    pub fn has_passed(&self, now: Instant) -> bool {
        now >= self.end
    }

    /// The message for exit status 3.
    pub fn expired(&self, missing: &str) -> String {
        let waited = self.end - self.start;
        let waited = if waited == self.timeout { waited } else { Duration::from_secs(waited.as_secs()) };
        format!("the change is committed, but after {} {missing}", humantime::format_duration(waited))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_default_timeout_is_extended_and_only_up_to_a_limit() {
        let seconds = Duration::from_secs;
        for (waits_for_applications, busy_at, end) in [(false, 9, 10), (true, 90, 100), (true, 415, 420)] {
            let mut deadline = Deadline { waits_for_applications, ..Deadline::after(seconds(10)) };
            let start = deadline.start;
            deadline.extend_for_application(start + seconds(busy_at));
            assert!(!deadline.has_passed(start + seconds(end - 1)) && deadline.has_passed(start + seconds(end)));
        }
    }
}
