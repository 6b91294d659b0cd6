//! Decides a watchdog's timeouts. The reset must come by the permit's deadline, and should not come before the kill.

use std::io;
use std::time::Duration;

use twinrail_failover::Moment;
use twinrail_failover::permit::{self, Permit};

use super::device::Device;

/// Allows for a late wake-up, so that the reset is early rather than late.
const MARGIN: Duration = Duration::from_millis(50);
/// Depending on the board, Intel's chipset watchdog counts its timeout down once or twice.
const INTEL: &str = "iTCO_wdt";
/// The shortest timeout that all its versions accept. The reset can be early by this time.
const INTEL_SHORTEST_S: u16 = 4;
/// With this permit, the time between the kill and the deadline is longer than that.
const INTEL_PERMIT: Duration = Duration::from_secs(50);

pub struct Timer<D> {
    device: D,
    driver: String,
    state: State,
}

#[derive(Clone, Copy, PartialEq)]
enum State {
    /// A previous agent may have left the timer running, or the last call has failed.
    Unchecked,
    Stopped,
    Armed {
        deadline: Moment,
        again_at: Option<Moment>,
    },
}

impl<D: Device> Timer<D> {
    pub fn new(device: D) -> Self {
        Self { device, driver: String::new(), state: State::Unchecked }
    }

    /// Empty until the device has been opened.
    pub fn driver(&self) -> &str {
        &self.driver
    }

    /// Arms the watchdog for the permit, or stops it. Returns when to call this again, unless the permit changes first.
    /// After an error the timer is stopped, because it would otherwise reset a healthy server.
    pub fn follow(&mut self, permit: Option<Permit>, now: impl Fn() -> Moment) -> io::Result<Option<Moment>> {
        let result = match permit {
            Some(permit) => self.open().and_then(|()| self.arm(permit.reset_at(), now())),
            None => self.stop().map(|()| None),
        };
        if result.is_err() {
            self.state = State::Unchecked;
            _ = self.device.close();
        }
        result
    }

    /// A warning if the reset may come before the agent has had its time to end the service.
    pub fn early_reset(&self, permit: Permit) -> Option<String> {
        (self.driver == INTEL && permit.duration < INTEL_PERMIT).then(|| {
            format!(
                "the watchdog {INTEL} is imprecise, and may reset this server up to {INTEL_SHORTEST_S} s early when it \
                 loses the directors; run `twinrail cluster update --server-lost-after {}s`",
                INTEL_PERMIT.as_secs()
            )
        })
    }

    fn open(&mut self) -> io::Result<()> {
        if matches!(self.state, State::Armed { .. }) {
            return Ok(());
        }
        if self.device.cannot_stop() {
            return Err(io::Error::other("it could never be stopped, because its driver was loaded with `nowayout`"));
        }
        self.driver = self.device.open()?;
        Ok(())
    }

    /// The first call also checks that the device is of use with the longest permit.
    fn stop(&mut self) -> io::Result<()> {
        if self.state == State::Unchecked {
            self.open()?;
            let longest = Permit { asked_at: Moment::default(), duration: permit::LONGEST };
            self.arm(longest.reset_at(), longest.asked_at)?;
        }
        self.state = State::Stopped;
        self.device.close()
    }

    /// Timeouts are whole seconds, so the timer is set once more when a whole timeout is left. Intel's is then set to
    /// ever shorter timeouts, which brings its earliest reset close to its latest.
    fn arm(&mut self, deadline: Moment, now: Moment) -> io::Result<Option<Moment>> {
        let is_intel = self.driver == INTEL;
        let countdowns = if is_intel { 2 } else { 1 };
        let seconds = (deadline.since(now).as_secs() / countdowns) as u16;
        let next = match self.state {
            State::Armed { deadline: armed, again_at } if armed == deadline => {
                if again_at.is_none_or(|at| now < at) {
                    return Ok(again_at);
                }
                if seconds >= if is_intel { INTEL_SHORTEST_S } else { 1 } {
                    self.set_timeout(seconds)?;
                }
                (is_intel && seconds > INTEL_SHORTEST_S).then(|| seconds - 1)
            }
            _ => {
                self.set_timeout(seconds.max(1))?;
                Some(seconds)
            }
        };
        let again_at = next.map(|seconds| deadline - MARGIN - Duration::from_secs(countdowns * u64::from(seconds)));
        self.state = State::Armed { deadline, again_at };
        Ok(again_at)
    }

    fn set_timeout(&mut self, seconds: u16) -> io::Result<()> {
        match self.device.set_timeout(seconds) {
            Ok(chosen) if chosen <= seconds.into() => Ok(()),
            Ok(chosen) => Err(io::Error::other(format!("it rounds {seconds} s up to {chosen} s"))),
            Err(error) => Err(io::Error::other(format!("it refuses a timeout of {seconds} s ({error})"))),
        }
    }
}
