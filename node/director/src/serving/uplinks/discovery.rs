//! Periodic iSCSI discovery. It shows whether an array's access list admits this director, and which portals share a
//! group, before a takeover depends on either. A discovery session has a random identity, so it ends no other session.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::thread::JoinHandle;
use std::time::Duration;

use twinrail_failover::Moment;
use twinrail_proto::domain::{IscsiPort, Name};
use twinrail_storage::san::SessionEnd;
use twinrail_storage::san::iscsi::engine::Failure;
use twinrail_storage::san::iscsi::{DiscoveryError, FoundTarget, Portals, discover};

/// Arrays log each login.
const USUAL_INTERVAL: Duration = Duration::from_secs(60);
/// While the array refuses this director, or a vHBA waits here.
const URGENT_INTERVAL: Duration = Duration::from_secs(3);
/// After a refused login, as when discovery needs CHAP. Arrays log that as a security event.
const DENIED_INTERVAL: Duration = Duration::from_hours(1);
const TIMEOUT: Duration = Duration::from_secs(2);

/// The SAN's target, if the portal lists it.
type Answer = Result<Option<FoundTarget>, DiscoveryError>;

#[derive(Default)]
pub(super) struct Discovery {
    /// `None` if no portal has given its list, as when discovery needs CHAP.
    pub lists_target: Option<bool>,
    /// The last discovery was refused, and no portal gave its list.
    was_denied: bool,
    running: Vec<JoinHandle<Answer>>,
    started_at: Option<Moment>,
    /// The directors that disagreed with this one when it last started.
    dissenters: Vec<Name>,
}

impl Discovery {
    /// A new disagreement is checked at once: the array may have changed for all directors.
    pub fn is_due(&mut self, listings: Option<&BTreeMap<Name, bool>>, has_waiting_vhba: bool, now: Moment) -> bool {
        if !self.running.is_empty() {
            return false;
        }
        let disagreeing = listings.into_iter().flatten().filter(|(_, listed)| self.lists_target == Some(!**listed));
        let before = std::mem::replace(&mut self.dissenters, disagreeing.map(|(name, _)| name.clone()).collect());
        let is_refused = self.lists_target == Some(false) && !self.dissenters.is_empty();
        let interval = match (is_refused || has_waiting_vhba, self.was_denied) {
            (true, _) => URGENT_INTERVAL,
            (false, true) => DENIED_INTERVAL,
            (false, false) => USUAL_INTERVAL,
        };
        self.dissenters.iter().any(|director| !before.contains(director))
            || self.started_at.is_none_or(|started_at| now >= started_at + interval)
    }

    pub fn start(&mut self, port: &IscsiPort, initiator: &str, now: Moment) {
        self.started_at = Some(now);
        self.running = port
            .portals
            .iter()
            .filter_map(|portal| spawn(*portal, port.target.clone(), initiator.to_owned()))
            .collect();
    }

    /// Takes the answers if they are complete. Returns whether no portal was reached.
    pub fn finish(&mut self, portals: &Portals) -> bool {
        if self.running.is_empty() || !self.running.iter().all(JoinHandle::is_finished) {
            return false;
        }
        let answers: Vec<Answer> = self.running.drain(..).filter_map(|thread| thread.join().ok()).collect();
        self.lists_target = answers.iter().flatten().map(Option::is_some).max();
        self.was_denied = self.lists_target.is_none() && answers.iter().any(is_denial);
        let addresses = answers.iter().flatten().flatten().flat_map(|target| &target.addresses);
        portals.learn_from_discovery(addresses.filter_map(|address| address.socket_address().zip(address.group)));
        !answers
            .iter()
            .any(|answer| matches!(answer, Ok(_) | Err(DiscoveryError::Session { failure: Failure::Login(_), .. })))
    }
}

fn is_denial(answer: &Answer) -> bool {
    let Err(DiscoveryError::Session { failure, .. }) = answer else { return false };
    matches!(SessionEnd::from(failure.clone()), SessionEnd::Denied(_))
}

fn spawn(portal: SocketAddr, target: String, initiator: String) -> Option<JoinHandle<Answer>> {
    let ask = move || {
        let listed = discover(portal, &initiator, None, TIMEOUT)?;
        Ok(listed.into_iter().find(|found| found.name.eq_ignore_ascii_case(&target)))
    };
    std::thread::Builder::new().name("discovery".into()).spawn(ask).ok()
}

#[cfg(test)]
mod tests {
    use twinrail_storage::san::iscsi::login::{LoginError, LoginStatus};

    use super::*;

    #[test]
    fn a_refused_discovery_is_repeated_after_an_hour_unless_a_vhba_waits() {
        let refusal = |class, detail| Failure::Login(LoginError::Refused(LoginStatus { class, detail }));
        for (failure, has_waiting_vhba, expected_s) in [
            (refusal(2, 1), false, 3600),
            (refusal(2, 1), true, 3),
            (refusal(3, 1), false, 60),
            (Failure::Closed, false, 60),
        ] {
            let portal = SocketAddr::from(([127, 0, 0, 1], 3260));
            let answer = std::thread::spawn(move || Err(DiscoveryError::Session { portal, failure }));
            let started_at = Some(Moment::from_millis(0));
            let mut discovery = Discovery { running: vec![answer], started_at, ..Discovery::default() };
            while !discovery.running.is_empty() {
                discovery.finish(&Portals::default());
            }
            let is_due = |second: &u64| discovery.is_due(None, has_waiting_vhba, Moment::from_millis(second * 1000));
            assert_eq!((0..4000).find(is_due), Some(expected_s));
        }
    }
}
