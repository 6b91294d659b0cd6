//! The host names of portals in requests, looked up by the director that is asked.

use std::net::ToSocketAddrs;
use std::time::Duration;

use tonic::Status;
use twinrail_proto::domain::{SanError, SanPort, port_with_addresses, portal_with_addresses};
use twinrail_proto::grpc::convert::Path;
use twinrail_proto::grpc::v1;

use super::resource::checked;

/// Less than a client waits for one director.
const WITHIN: Duration = Duration::from_millis(1_500);

pub async fn look_up_ports(mut san: Option<v1::San>) -> Result<Option<v1::San>, Status> {
    for (index, uplink) in san.iter_mut().flat_map(|it| &mut it.uplinks).enumerate() {
        if uplink.port.parse::<SanPort>().is_ok() && !uplink.port.contains('?') {
            continue;
        }
        let text = std::mem::take(&mut uplink.port);
        let found = in_time(move || port_with_addresses(&text, |it| it.to_socket_addrs())).await;
        uplink.port = or_refusal(found, &Path::Root("san").field("uplinks").index(index).field("port"))?;
    }
    Ok(san)
}

/// Its first address.
pub async fn look_up_portal(text: String) -> Result<String, Status> {
    let first = |all: String| all.split(',').next().unwrap_or_default().to_owned();
    let found = in_time(move || {
        let found = portal_with_addresses(&text, |it| it.to_socket_addrs())?;
        Ok(if found == text { found } else { first(found) })
    });
    or_refusal(found.await, &Path::Root("portal"))
}

async fn in_time(look_up: impl FnOnce() -> Result<String, SanError> + Send + 'static) -> Result<String, String> {
    match tokio::time::timeout(WITHIN, tokio::task::spawn_blocking(look_up)).await {
        Ok(Ok(found)) => found.map_err(|it| it.to_string()),
        _ => Err("the DNS lookup on the director timed out; use an IP address".to_owned()),
    }
}

fn or_refusal(found: Result<String, String>, at: &Path<'_>) -> Result<String, Status> {
    checked(|problems| problems.check(at, found))
}
