//! iSCSI discovery at the portals of a previewed SAN.
//!
//! It uses neither a vHBA's name nor the SAN's CHAP secret: a preview must not disturb a session, or answer the
//! challenge of a mistyped portal.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use futures::future::join_all;
use tokio::task::spawn_blocking;
use tokio::time::Instant;
use twinrail_proto::domain::{ResourceKind, San};
use twinrail_proto::grpc::convert::{clip, resource_name};
use twinrail_proto::grpc::v1::{Disruption, Reason};
use twinrail_storage::san::iscsi::engine::Failure;
use twinrail_storage::san::iscsi::{DiscoveryError, FoundTarget, discover};

use super::warning;
use crate::cluster::core::Core;

const INITIATOR: &str = "iqn.2026-11.example.twinrail:preview";
/// With less time than this, a portal's silence proves nothing.
const MIN_TIMEOUT: Duration = Duration::from_millis(500);
/// The bytes of an array's list of targets that a warning quotes.
const MAX_QUOTED: usize = 256;

/// Checks new portals and targets. Only this director's own portals are asked: it may have no route to the others.
pub(super) async fn check(core: &Core, san: &San, deadline: Instant) -> Vec<Disruption> {
    let timeout = deadline.saturating_duration_since(Instant::now());
    let Some(own) = san.iscsi_port(&core.own).filter(|_| timeout >= MIN_TIMEOUT) else { return Vec::new() };
    let before = core.state.read().sans().get(&san.name).map(|stored| stored.value.clone());
    let checks = own.portals.iter().map(|&portal| {
        let known = before.as_ref().map(|before| targets_at(before, portal)).unwrap_or_default();
        let targets = &targets_at(san, portal) - &known;
        async move {
            if targets.is_empty() {
                return None;
            }
            let answer = spawn_blocking(move || discover(portal, INITIATOR, None, timeout)).await.ok()?;
            let doubt = doubt(&targets, &answer)?;
            let text = format!("SAN {}, checked from director {}: portal {portal} {doubt}", san.name, core.own);
            Some(warning(resource_name(ResourceKind::San, &san.name), Reason::TargetUnknown, text))
        }
    });
    join_all(checks).await.into_iter().flatten().collect()
}

fn targets_at(san: &San, portal: SocketAddr) -> BTreeSet<String> {
    let ports = san.directors().filter_map(|director| san.iscsi_port(director));
    ports.filter(|port| port.portals.contains(&portal)).map(|port| port.target.clone()).collect()
}

fn doubt(targets: &BTreeSet<String>, answer: &Result<Vec<FoundTarget>, DiscoveryError>) -> Option<String> {
    let listed: Vec<&str> = match answer {
        Ok(found) => found.iter().map(|target| target.name.as_str()).collect(),
        // The array wants credentials for discovery, or the fault is this director's.
        Err(DiscoveryError::Session { failure: Failure::Login(_), .. } | DiscoveryError::Wait { .. }) => return None,
        Err(DiscoveryError::Session { failure, .. }) => return Some(format!("does not answer: {failure}")),
        Err(DiscoveryError::Late { within, .. }) => return Some(format!("does not answer within {within:.1?}")),
        Err(DiscoveryError::List { .. }) => return Some("returns an invalid list of targets".to_owned()),
    };
    let missing = targets.iter().find(|target| !listed.iter().any(|name| name.eq_ignore_ascii_case(target)))?;
    if listed.is_empty() {
        return Some(format!("answers, but lists no targets to an unknown initiator, so {missing} is not verified"));
    }
    // The names come from the array, and end up on an operator's terminal.
    let quoted = clip(listed.join(", "), MAX_QUOTED).replace(char::is_control, "?");
    Some(format!("lists {quoted}, but not {missing}. The name is wrong, or is hidden from unknown initiators"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unlisted_target_may_only_be_hidden() {
        let after_listing = |names: &[&str]| {
            let found = names.iter().map(|&name| FoundTarget { name: name.to_owned(), addresses: Vec::new() });
            doubt(&["iqn.a".to_owned()].into(), &Ok(found.collect()))
        };
        assert_eq!(after_listing(&["iqn.b", "IQN.A"]), None);
        assert!(after_listing(&[]).unwrap().ends_with("so iqn.a is not verified"));
        assert!(after_listing(&["iqn.b\n"]).unwrap().starts_with("lists iqn.b?, but not iqn.a."));
    }
}
