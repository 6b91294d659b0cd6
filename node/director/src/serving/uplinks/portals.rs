//! The watch over the arrays of this director's SANs, by connections to their portals or by the state of its HBAs.
//!
//! A working array is mostly left alone, because some complain of connections without a login. It is probed now and
//! then, while a vHBA waits here for its session, when pings or discovery fail, and when another director reports that
//! it cannot reach it. So all directors know their own state before adapters move.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use rustix::io::Errno;
use tokio::net::TcpStream;
use twinrail_common::clock;
use twinrail_control::{Event, PortChange, Troubles};
use twinrail_failover::Moment;
use twinrail_proto::domain::{FcHba, Name, ResourceKind, UplinkState};
use twinrail_raft_store::store::StateView;
use twinrail_storage::san::fc::uplink_state;

use super::handle::Uplinks;

const LOOK_EVERY: Duration = Duration::from_millis(500);

/// The connect timeout for a portal. The kernel retransmits a lost SYN after one second.
const WITHIN: Duration = Duration::from_millis(1_200);

/// A vHBA without a session for this long may have lost its SAN; a takeover is faster.
const WAITS_FOR: Duration = Duration::from_millis(500);

/// How long to probe after another director reports a problem. A lasting fault there must not cause endless probes.
const LOOK_INTO: Duration = Duration::from_secs(10);

/// The probe interval for a SAN without reported problems.
const LOOK_ANYWAY: Duration = Duration::from_secs(600);

/// They keep this director from asking at all.
const OWN_FAULTS: [Errno; 4] = [Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::NOBUFS];

/// Looks at this director's SANs for as long as the task runs.
pub(crate) async fn watch_portals(uplinks: Arc<Uplinks>) {
    let mut every = clock::every(LOOK_EVERY);
    let (mut heard, mut looked) = (Heard::default(), BTreeMap::new());
    loop {
        every.tick().await;
        let (portals, now) = (own_portals(&uplinks), clock::now());
        let troubles = uplinks.control.troubles();
        let mut questioned = heard.since_lately(&troubles, &uplinks.own, now);
        questioned.extend(waited_for(&uplinks));
        questioned.append(&mut uplinks.doubted_sans.lock());
        let in_trouble = troubles[&uplinks.own].keys().filter(|it| it.kind == ResourceKind::San);
        questioned.extend(in_trouble.map(|it| it.name.clone()));
        looked.retain(|san, at| portals.contains_key(san) && now.since(*at) < LOOK_ANYWAY);
        questioned.extend(portals.keys().filter(|san| !looked.contains_key(*san)).cloned());
        looked.extend(questioned.iter().map(|san| (san.clone(), now)));
        let seen = join_all(portals.iter().map(|(san, portals)| look(san, portals, questioned.contains(san)))).await;
        let hbas = join_all(own_hbas(&uplinks).into_iter().map(look_at_hba)).await;
        uplinks.control.send(Event::Ports(ResourceKind::San, seen.into_iter().chain(hbas).collect())).await;
    }
}

/// One portal that answers is enough.
async fn look(san: &Name, portals: &[SocketAddr], questioned: bool) -> (Name, Option<UplinkState>) {
    if !questioned {
        return (san.clone(), Some(UplinkState::Up));
    }
    let connect =
        async |portal: &SocketAddr| reached(tokio::time::timeout(WITHIN, TcpStream::connect(portal)).await.ok());
    (san.clone(), best(join_all(portals.iter().map(connect)).await))
}

/// Of one SAN's portals. What was not learnt of one may be that it answers.
fn best(seen: Vec<Option<UplinkState>>) -> Option<UplinkState> {
    match seen.contains(&Some(UplinkState::Up)) {
        true => Some(UplinkState::Up),
        false => seen.into_iter().collect::<Option<Vec<_>>>()?.pop(),
    }
}

/// An `attempt` of `None` timed out. Running out of descriptors proves nothing about the array.
fn reached<T>(attempt: Option<io::Result<T>>) -> Option<UplinkState> {
    match attempt {
        Some(Ok(_)) => Some(UplinkState::Up),
        Some(Err(error)) if Errno::from_io_error(&error).is_some_and(|it| OWN_FAULTS.contains(&it)) => None,
        _ => Some(UplinkState::Down),
    }
}

fn own_portals(uplinks: &Uplinks) -> BTreeMap<Name, Vec<SocketAddr>> {
    let state = uplinks.state.read();
    let sans = state.sans().values().map(|it| &it.value);
    sans.filter_map(|it| Some((it.name.clone(), it.iscsi_port(&uplinks.own)?.portals.clone()))).collect()
}

fn own_hbas(uplinks: &Uplinks) -> Vec<(Name, FcHba)> {
    let state = uplinks.state.read();
    state.sans().iter().filter_map(|(san, it)| Some((san.clone(), it.value.fc_port(&uplinks.own)?.hba))).collect()
}

async fn look_at_hba((san, hba): (Name, FcHba)) -> (Name, Option<UplinkState>) {
    (san, tokio::task::spawn_blocking(move || uplink_state(hba)).await.ok())
}

/// The SANs of vHBAs that have waited here for a while.
pub(crate) fn waited_for(uplinks: &Uplinks) -> BTreeSet<Name> {
    let waiting = uplinks.vhbas.shared.waiting_since(clock::now(), WAITS_FOR);
    let state = uplinks.state.read();
    waiting.into_iter().filter_map(|it| Some(state.adapter(it)?.1.network.clone())).collect()
}

/// Since when other directors have said that they do not reach a SAN.
#[derive(Default)]
struct Heard(BTreeMap<(Name, Name), Moment>);

impl Heard {
    /// The SANs of which that is news.
    fn since_lately(&mut self, troubles: &BTreeMap<Name, Troubles>, own: &Name, now: Moment) -> BTreeSet<Name> {
        let others = troubles.iter().filter(|(director, _)| *director != own);
        let said = others.flat_map(|(director, it)| it.keys().map(move |network| (director, network)));
        let sans = said.filter(|(_, network)| network.kind == ResourceKind::San);
        let before = std::mem::take(&mut self.0);
        let since = |key: (Name, Name)| (before.get(&key).copied().unwrap_or(now), key);
        self.0 =
            sans.map(|(director, san)| since((director.clone(), san.name.clone()))).map(|it| (it.1, it.0)).collect();
        let lately = self.0.iter().filter(|(_, since)| now.since(**since) < LOOK_INTO);
        lately.map(|((_, san), _)| san.clone()).collect()
    }
}

pub fn log(state: &StateView, own: &Name, change: &PortChange) {
    let san = &change.network.name;
    let portal = state.read().sans().get(san).and_then(|it| it.value.array_port(own)).unwrap_or_default();
    match change.state {
        UplinkState::Up if change.was_in_trouble => tracing::info!(%san, %portal, "the SAN is reachable"),
        UplinkState::Up => tracing::debug!(%san, %portal, "the SAN is reachable"),
        UplinkState::Settling => {
            tracing::info!(%san, %portal, "the SAN connection is not stable yet; no new vHBAs are placed here")
        }
        _ => tracing::warn!(%san, %portal, "the SAN is unreachable; its vHBAs move to directors that can reach it"),
    }
}

#[cfg(test)]
mod tests {
    use twinrail_control::Trouble;
    use twinrail_proto::domain::ResourceKey;

    use super::*;

    #[test]
    fn a_director_without_descriptors_learns_nothing_of_an_array() {
        let failed = |errno: Errno| reached(Some(io::Result::<()>::Err(errno.into())));
        assert_eq!((failed(Errno::MFILE), failed(Errno::CONNREFUSED)), (None, Some(UplinkState::Down)));
        assert_eq!((reached(Some(Ok(()))), reached::<()>(None)), (Some(UplinkState::Up), Some(UplinkState::Down)));
    }

    #[test]
    fn one_portal_that_answers_is_enough() {
        let (up, down) = (Some(UplinkState::Up), Some(UplinkState::Down));
        for (seen, expected) in [(vec![down, up], up), (vec![down, down], down), (vec![down, None], None)] {
            assert_eq!(best(seen.clone()), expected, "{seen:?}");
        }
    }

    #[test]
    fn what_others_say_is_looked_into_for_a_while() {
        let name = |text: &str| Name::new(text).unwrap();
        let trouble = Trouble { state: UplinkState::Down, since: 0 };
        let of = |kind, network: &str| Troubles::from([(ResourceKey { kind, name: name(network) }, trouble)]);
        let said = |directors: &[(&str, ResourceKind, &str)]| -> BTreeMap<Name, Troubles> {
            directors.iter().map(|&(director, kind, network)| (name(director), of(kind, network))).collect()
        };
        let mut heard = Heard::default();
        let mut at = |seconds: u64, directors: &[(&str, ResourceKind, &str)]| {
            let sans = heard.since_lately(&said(directors), &name("d1"), Moment::from_millis(seconds * 1000));
            sans.iter().map(|it| it.to_string()).collect::<Vec<_>>().join(" ")
        };
        let (lan, san) = (ResourceKind::Lan, ResourceKind::San);
        let all = [("d1", san, "own"), ("d2", san, "fast"), ("d3", lan, "prod")];
        assert_eq!(at(0, &all), "fast");
        assert_eq!(at(9, &all), "fast");
        assert_eq!(at(10, &all), "");
        assert_eq!(at(11, &[("d2", san, "fast"), ("d3", san, "fast")]), "fast", "another one says it, too");
        assert_eq!(at(30, &[]), "");
        assert_eq!(at(31, &all), "fast", "it was well between");
    }
}
