//! The targets of an iSCSI array, as one of its portals lists them.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use tonic::Status;
use twinrail_proto::domain::{IscsiPort, MAX_PORTALS, read_portal};
use twinrail_proto::grpc::convert::Path;
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::list_targets_response::Target;
use twinrail_storage::san::iscsi::engine::Failure;
use twinrail_storage::san::iscsi::login::{Chap, Secret};
use twinrail_storage::san::iscsi::{DiscoveryError, FoundTarget, discover};

use super::host_names::look_up_portal;
use super::resource::checked;
use super::status;

/// Less than clients with up to three endpoints wait for one before they ask the next.
const WITHIN: Duration = Duration::from_millis(2_500);
/// As who a director asks when no name is given.
const NOBODY: &str = "iqn.2026-11.example.twinrail:discovery";
/// The longest iSCSI name (RFC 7143, 4.2.7.1).
const LONGEST_NAME: usize = 223;

pub async fn list_targets(request: v1::ListTargetsRequest) -> Result<v1::ListTargetsResponse, Status> {
    let v1::ListTargetsRequest { portal, initiator, chap } = request;
    let initiator = if initiator.is_empty() { NOBODY.to_owned() } else { initiator };
    let portal = look_up_portal(portal).await?;
    let portal = checked(|problems| {
        let known = ["iqn.", "eui.", "naa."].iter().any(|it| initiator.starts_with(it));
        if !known || initiator.len() > LONGEST_NAME || initiator.contains(|it: char| !it.is_ascii_graphic()) {
            problems.add(
                &Path::Root("initiator"),
                format!("{initiator:?} is not an iSCSI name: it must begin with iqn., eui. or naa."),
            );
        }
        let read = read_portal(&portal);
        if read.is_none() {
            problems.add(
                &Path::Root("portal"),
                format!("{portal:?} is not a portal; use HOST or HOST:PORT, such as 192.0.2.7:3260"),
            );
        }
        read
    })?;
    let chap = chap.map(|v1::Chap { user, secret }| Chap { name: user, secret: Secret::new(secret), target: None });
    let asked = tokio::task::spawn_blocking(move || discover(portal, &initiator, chap, WITHIN));
    match asked.await {
        Ok(Ok(found)) => Ok(v1::ListTargetsResponse { targets: found.iter().map(|it| target(portal, it)).collect() }),
        Ok(Err(error)) => Err(status::of_portal(is_refused(&error), error.to_string())),
        Err(error) => Err(status::of_portal(false, error.to_string())),
    }
}

fn is_refused(error: &DiscoveryError) -> bool {
    matches!(error, DiscoveryError::Session { failure: Failure::Login(_), .. })
}

/// `asked`: where it is, if it names no address.
fn target(asked: SocketAddr, found: &FoundTarget) -> Target {
    let mut groups: BTreeMap<Option<u16>, Vec<SocketAddr>> = BTreeMap::new();
    for address in &found.addresses {
        // An array's own names for its portals are not looked up.
        if let Some(portal) = address.socket_address() {
            groups.entry(address.group).or_default().push(portal);
        }
    }
    if groups.is_empty() {
        groups.insert(None, vec![asked]);
    }
    let port = |portals: &[SocketAddr]| IscsiPort { portals: portals.to_vec(), target: found.name.clone() }.to_string();
    let ports = groups.values().flat_map(|it| it.chunks(MAX_PORTALS)).map(port);
    Target { name: found.name.clone(), ports: ports.collect() }
}

#[cfg(test)]
mod tests {
    use twinrail_storage::san::iscsi::login::TargetAddress;

    use super::*;

    #[test]
    fn a_target_is_shown_with_a_port_for_each_of_its_groups() {
        let address = |host: &str, group| TargetAddress { host: host.to_owned(), port: 3260, group: Some(group) };
        let addresses =
            vec![address("192.0.2.1", 1), address("192.0.3.1", 2), address("192.0.2.2", 1), address("array", 3)];
        let asked = "192.0.2.9:3260".parse().unwrap();
        let ports = |addresses| target(asked, &FoundTarget { name: "iqn.a".to_owned(), addresses }).ports;
        assert_eq!(ports(addresses), ["iscsi://192.0.2.1:3260,192.0.2.2:3260/iqn.a", "iscsi://192.0.3.1:3260/iqn.a"]);
        assert_eq!(ports(Vec::new()), ["iscsi://192.0.2.9:3260/iqn.a"]);
    }

    #[tokio::test]
    async fn what_is_no_portal_is_refused_at_once() {
        for (portal, initiator) in [("an array", ""), ("", ""), ("192.0.2.7:0", ""), ("127.0.0.1:1", "anna")] {
            let request = v1::ListTargetsRequest { portal: portal.into(), initiator: initiator.into(), chap: None };
            assert_eq!(list_targets(request).await.unwrap_err().code(), tonic::Code::InvalidArgument, "{portal}");
        }
    }
}
