//! A site whose machines power off in a random order, with random delays. The decisions are those of
//! [`twinrail_failover::shutdown`]. A server loses data if it has no disks before its applications have stopped.

use std::time::Duration;

use twinrail_failover::Moment;
use twinrail_failover::shutdown::{BEGIN_WITHIN, DiskUse, Farewell, LONGEST_STAY, Notice, Stay};

use super::rng::{Rng, Stream};

const TICK: Duration = Duration::from_millis(250);
/// From the beginning of a server's shutdown until the directors know of it.
const REPORTED_WITHIN_MS: u64 = 1_500;
const LEASE: Duration = Duration::from_secs(2);
const SEEDS: u64 = 400;

#[derive(Clone, Copy, PartialEq)]
enum Bug {
    DirectorsDoNotStay,
    NoFarewell,
}

struct Server {
    shuts_down_at: Moment,
    reports_at: Moment,
    /// What is left of the time that its applications need to stop and flush.
    work: Duration,
    /// If not, its disks were mounted by hand, and only its shutdown closes them.
    is_managed: bool,
    farewell: Farewell,
}

struct Director {
    shuts_down_at: Moment,
    /// The server on its machine, which systemd stops first.
    beside: Option<usize>,
    stay: Option<Stay>,
    is_off: bool,
}

struct Site {
    servers: Vec<Server>,
    directors: Vec<Director>,
    /// A director serves disks without a quorum.
    has_grace: bool,
    bug: Option<Bug>,
}

impl Server {
    fn is_closing(&self, since: Moment, now: Moment) -> bool {
        !self.work.is_zero() && (now >= since || self.is_managed && !self.farewell.profiles().is_empty())
    }

    fn reported_use(&self, now: Moment) -> DiskUse {
        match self.is_closing(self.reports_at, now) {
            true => DiskUse::Closing,
            false if self.work.is_zero() => DiskUse::Idle,
            false => DiskUse::InUse,
        }
    }
}

impl Site {
    /// The machines may be minutes apart, unless disks are mounted by hand: then they begin within the stated limit.
    fn new(seed: u64, bug: Option<Bug>) -> Self {
        let mut rng = Rng::new(seed, Stream::World);
        let (has_grace, is_managed) = (rng.permille(500), rng.permille(500));
        let longest_delay = if is_managed { 900_000 } else { BEGIN_WITHIN.as_millis() as u64 - 2 * REPORTED_WITHIN_MS };
        let spread = *rng.pick(&[0, 3_000, longest_delay]);
        let server = |_| {
            let begins = rng.between(0, spread);
            Server {
                shuts_down_at: Moment::from_millis(begins),
                reports_at: Moment::from_millis(begins + rng.between(0, REPORTED_WITHIN_MS)),
                work: Duration::from_millis(rng.between(100, 200_000)),
                is_managed,
                farewell: Farewell::default(),
            }
        };
        let servers: Vec<Server> = (0..1 + seed % 6).map(server).collect();
        let (count, is_compact) = (*rng.pick(&[1, 3, 5]), rng.permille(500));
        let director = |index: usize| {
            let beside = (is_compact && index < servers.len()).then_some(index);
            let own_time = Moment::from_millis(rng.between(0, spread));
            let shuts_down_at = beside.map_or(own_time, |index| servers[index].shuts_down_at);
            Director { shuts_down_at, beside, stay: None, is_off: false }
        };
        Self { directors: (0..count).map(director).collect(), servers, has_grace, bug }
    }

    /// Returns whether all data was written.
    fn run(mut self) -> bool {
        let last = self.directors.iter().map(|director| director.shuts_down_at).max().expect("there is a director");
        let mut now = Moment::default();
        while self.servers.iter().any(|server| !server.work.is_zero()) {
            if !self.serves_disks(|director| !director.is_off) {
                return false;
            }
            self.step_servers(now);
            (0..self.directors.len()).for_each(|index| self.step_director(index, now));
            now = now + TICK;
            assert!(now < last + Duration::from_secs(1200) + LONGEST_STAY, "the shutdown does not end");
        }
        (0..self.directors.len()).for_each(|index| self.step_director(index, last.max(now)));
        assert!(self.directors.iter().all(|director| director.is_off), "a director stays although nothing needs it");
        true
    }

    fn has_quorum(&self, counts: impl Fn(&&Director) -> bool) -> bool {
        self.directors.iter().filter(counts).count() * 2 > self.directors.len()
    }

    fn serves_disks(&self, counts: impl Fn(&&Director) -> bool) -> bool {
        self.has_quorum(&counts) || self.has_grace && self.directors.iter().any(|director| counts(&director))
    }

    fn step_servers(&mut self, now: Moment) {
        let is_doomed = !self.serves_disks(|director| director.stay.is_none()) && self.bug != Some(Bug::NoFarewell);
        let notice = |director: &Director| Notice {
            has_quorum: self.has_quorum(|other| !other.is_off),
            doomed: (is_doomed && director.stay.is_some()).then(|| "db".parse().unwrap()).into_iter().collect(),
        };
        let notices: Vec<Notice> = self.directors.iter().filter(|director| !director.is_off).map(notice).collect();
        for server in &mut self.servers {
            server.farewell.update(notices.iter(), LEASE, now);
            if server.is_closing(server.shuts_down_at, now) {
                server.work = server.work.saturating_sub(TICK);
            }
        }
    }

    fn step_director(&mut self, index: usize, now: Moment) {
        let director = &mut self.directors[index];
        if now < director.shuts_down_at || director.beside.is_some_and(|server| !self.servers[server].work.is_zero()) {
            return;
        }
        director.stay.get_or_insert_with(|| Stay::new(now));
        let is_needed = !self.has_quorum(|other| other.stay.is_none()) && self.bug != Some(Bug::DirectorsDoNotStay);
        let servers = self.servers.iter().map(|server| server.reported_use(now)).max().expect("there is a server");
        let director = &mut self.directors[index];
        director.is_off |= !director.stay.as_mut().is_some_and(|stay| stay.continues(is_needed, servers, now));
    }
}

fn first_loss(bug: Option<Bug>) -> Option<u64> {
    (0..SEEDS).find(|seed| !Site::new(*seed, bug).run())
}

#[test]
fn no_order_of_shutdowns_loses_data() {
    assert_eq!(first_loss(None), None);
}

#[test]
fn data_is_lost_without_either_rule() {
    assert!(first_loss(Some(Bug::DirectorsDoNotStay)).is_some());
    assert!(first_loss(Some(Bug::NoFarewell)).is_some());
}
