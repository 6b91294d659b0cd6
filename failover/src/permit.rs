//! The permit: the time for which a server may run a protected service without contact to a director that has a lease.
//!
//! ```text
//!   agent      asks ├──────────── runs ────────────┤ stop ├ kill ├ device daemon's kill ├ watchdog
//!                   0                             60 %   80 %   85 %                   90 %
//!   director     grants ├──────────────────────────────────────────────────────────────────────┤ 100 %: a spare may start
//! ```
//!
//! * The agent counts from its request, and the directors count from the grant. A delay only shortens the permit.
//! * The last tenth is the margin for clock drift, as for a [lease](crate::lease).
//! * A director grants permits only under a lease for the profile, and none after it has applied the profile's release.

use std::time::Duration;

use twinrail_proto::domain::Profile;

use crate::Moment;
use crate::spares::is_protected;

/// The shortest permit. Its service runs for 3 s, which covers a restart of the agent.
pub const SHORTEST: Duration = Duration::from_secs(5);
/// The longest permit, and thus the longest time that a move from a dead server waits for one.
pub const LONGEST: Duration = Duration::from_secs(60);
/// The interval between an agent's requests. Several in a row may be lost, even with the shortest permit.
pub const RENEW_EVERY: Duration = Duration::from_millis(500);

/// A permit ends when its silent server is declared lost, so that it does not delay the spare.
pub fn duration(server_lost_after: Duration) -> Duration {
    server_lost_after.clamp(SHORTEST, LONGEST)
}

/// Whether the profile's service runs only under a permit.
pub fn is_needed(profile: &Profile) -> bool {
    is_protected(profile) && profile.application.service.is_some()
}

/// A permit, on the agent's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Permit {
    pub asked_at: Moment,
    pub duration: Duration,
}

impl Permit {
    /// When the agent begins to stop the service.
    pub fn stop_at(self) -> Moment {
        self.asked_at + self.duration * 6 / 10
    }

    /// When the agent kills the service.
    pub fn kill_at(self) -> Moment {
        self.asked_at + self.duration * 8 / 10
    }

    /// When the device daemon kills the service, in case the agent has not.
    pub fn daemon_kills_at(self) -> Moment {
        self.asked_at + self.duration * 85 / 100
    }

    /// When the watchdog resets a server on which the service may still be running.
    pub fn reset_at(self) -> Moment {
        self.asked_at + self.duration * 9 / 10
    }

    pub fn allows_running(self, now: Moment) -> bool {
        now < self.stop_at()
    }

    /// The permit after another grant. The newest request counts, so a shorter duration takes effect at once.
    pub fn renewed(self, grant: Self) -> Self {
        if grant.asked_at > self.asked_at { grant } else { self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lease::grantor_wait;
    use crate::testing::at;

    #[test]
    fn the_last_deadline_passes_before_a_spare_may_start_on_any_clock() {
        for seconds in [2, 10, 3_600] {
            let permit = Permit { asked_at: at(0), duration: duration(Duration::from_secs(seconds)) };
            assert!(permit.stop_at() < permit.kill_at() && permit.kill_at() < permit.reset_at());
            assert!(grantor_wait(permit.reset_at().since(at(0))) <= permit.duration);
        }
    }

    #[test]
    fn a_late_grant_does_not_replace_a_newer_one() {
        let long = Permit { asked_at: at(0), duration: LONGEST };
        let short = Permit { asked_at: at(500), duration: SHORTEST };
        assert_eq!(long.renewed(short), short);
        assert_eq!(short.renewed(long), short);
        assert!(short.allows_running(at(3_499)) && !short.allows_running(at(3_500)));
    }
}
