//! The timer against models of the kernel's drivers, on a virtual clock.

use std::cell::Cell;
use std::io;
use std::time::Duration;

use twinrail_failover::Moment;
use twinrail_failover::permit::Permit;

use super::device::Device;
use super::timer::Timer;

#[derive(Clone, Debug, Default)]
struct Board {
    driver: &'static str,
    counts_twice: bool,
    shortest_s: u16,
    rounds_up: bool,
    nowayout: bool,
    now: Cell<Moment>,
    resets_at: Cell<Option<Moment>>,
}

impl Device for &Board {
    fn cannot_stop(&self) -> bool {
        self.nowayout
    }

    fn open(&mut self) -> io::Result<String> {
        self.set_timeout(self.shortest_s.max(30)).map(|_| self.driver.to_owned())
    }

    fn set_timeout(&mut self, seconds: u16) -> io::Result<u32> {
        if seconds < self.shortest_s && !self.rounds_up {
            return Err(io::ErrorKind::InvalidInput.into());
        }
        let chosen = seconds.max(self.shortest_s);
        let countdowns = if self.counts_twice { 2 } else { 1 };
        self.resets_at.set(Some(self.now.get() + Duration::from_secs(chosen.into()) * countdowns));
        Ok(chosen.into())
    }

    fn close(&mut self) -> io::Result<()> {
        self.resets_at.set(self.resets_at.get().filter(|_| self.nowayout));
        Ok(())
    }
}

fn permit(seconds: u64) -> Permit {
    Permit { asked_at: Moment::default(), duration: Duration::from_secs(seconds) }
}

#[test]
fn the_reset_is_never_late_and_follows_the_kill_unless_that_is_reported() {
    let intel = |counts_twice| Board { driver: "iTCO_wdt", shortest_s: 4, counts_twice, ..Board::default() };
    for board in [Board::default(), intel(false), intel(true)] {
        for permit in (10..=60).map(permit) {
            let mut timer = Timer::new(&board);
            let mut next = Some(Moment::from_millis(7));
            while let Some(now) = next {
                board.now.set(now);
                next = timer.follow(Some(permit), || now).unwrap();
                // The agent may hang after any call.
                assert!(board.resets_at.get().unwrap() <= permit.reset_at(), "{board:?}, {permit:?}");
                assert!(next < board.resets_at.get(), "{board:?}, {permit:?}");
            }
            let is_early = board.resets_at.get().unwrap() < permit.kill_at() + Duration::from_millis(500);
            assert!(!is_early || timer.early_reset(permit).is_some(), "{board:?}, {permit:?}");
            timer.follow(None, || board.now.get()).unwrap();
            assert_eq!(board.resets_at.get(), None);
        }
    }
}

#[test]
fn an_unsuitable_watchdog_is_reported_and_never_left_running() {
    for (board, cause) in [
        (Board { nowayout: true, ..Board::default() }, "nowayout"),
        (Board { shortest_s: 120, ..Board::default() }, "refuses a timeout"),
        (Board { shortest_s: 60, rounds_up: true, ..Board::default() }, "up to 60 s"),
    ] {
        let mut timer = Timer::new(&board);
        for permit in [None, Some(permit(10)), None] {
            let error = timer.follow(permit, Moment::default).unwrap_err();
            assert!(error.to_string().contains(cause), "{error}");
            assert_eq!(board.resets_at.get(), None, "{board:?}");
        }
    }
}
