//! The clocks for the decision logic: the datapath's clock, so that a lease means the same to both, and the wall clock
//! for the record. A simulation replaces them before anything starts.

use std::sync::OnceLock;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::time::{Interval, MissedTickBehavior};
use twinrail_control::Now;
use twinrail_failover::Moment;
use twinrail_proto::domain::UnixMillis;

/// Where the time comes from.
#[derive(Clone, Copy, Debug)]
pub struct Clocks {
    pub monotonic: fn() -> Moment,
    pub wall: fn() -> UnixMillis,
}

static CLOCKS: OnceLock<Clocks> = OnceLock::new();

impl Clocks {
    const MACHINE: Self = Self { monotonic: machine_monotonic, wall: machine_wall };

    /// Makes these the clocks of the whole process. It must be the first thing that is done with time.
    ///
    /// # Panics
    ///
    /// If a clock has already been read.
    pub fn install(self) {
        CLOCKS.set(self).expect("the clocks must be installed before they are first read");
    }
}

fn machine_monotonic() -> Moment {
    Moment::from_nanos(twinrail_datapath::monotonic_ns())
}

fn machine_wall() -> UnixMillis {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64)
}

fn clocks() -> &'static Clocks {
    CLOCKS.get_or_init(|| Clocks::MACHINE)
}

pub fn now() -> Moment {
    (clocks().monotonic)()
}

pub fn unix_millis() -> UnixMillis {
    (clocks().wall)()
}

pub fn both() -> Now {
    Now { moment: now(), wall: unix_millis() }
}

/// When tokio's timer must fire for this moment.
pub fn deadline(at: Moment) -> tokio::time::Instant {
    tokio::time::Instant::now() + at.since(now())
}

/// Ticks at once and then periodically. Missed ticks are not made up for: that would keep an overloaded machine busy.
pub fn every(period: Duration) -> Interval {
    let mut ticks = tokio::time::interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}

/// Fires at this moment, or never if it is None.
pub async fn sleep_until(at: Option<Moment>) {
    match at {
        // Timers round down to the millisecond: a hair later, so that the moment has certainly come.
        Some(at) => tokio::time::sleep_until(deadline(at) + Duration::from_micros(100)).await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn missed_ticks_are_not_made_up_for() {
        let period = Duration::from_secs(1);
        let mut ticks = every(period);
        tokio::time::sleep(10 * period).await;
        let resumed = tokio::time::Instant::now();
        ticks.tick().await;
        ticks.tick().await;
        assert_eq!(resumed.elapsed(), period);
    }
}
