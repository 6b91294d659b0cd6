//! The question to ask before a CA is created: whether other directors already have one.

use std::net::SocketAddr;
use std::time::Duration;

use futures::future::{join_all, select_ok};
use twinrail_common::config::{DirectorConfig, INTERNAL_PORT, InitialDirector};
use twinrail_proto::domain::{Name, Rail};
use twinrail_security::{Fingerprint, presents_another_ca};

/// Long enough for one lost SYN. The first start of a new cluster is delayed by this if another director is off.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The first listed director that presents a CA other than `own`; with `None`, any CA.
pub async fn director_with_another_ca(config: &DirectorConfig, own: Option<Fingerprint>) -> Option<Name> {
    let others: Vec<_> = config.directors.iter().filter(|it| it.name != config.name).collect();
    let answers = join_all(others.iter().map(|it| has_another_ca(it, own))).await;
    others.iter().zip(answers).find(|(_, answer)| *answer).map(|(it, _)| it.name.clone())
}

async fn has_another_ca(director: &InitialDirector, own: Option<Fingerprint>) -> bool {
    let probes = Rail::ALL.map(|rail| {
        let address = SocketAddr::new(director.rails().on(rail), INTERNAL_PORT);
        Box::pin(async move { presents_another_ca(address, own).await.then_some(()).ok_or(()) })
    });
    tokio::time::timeout(PROBE_TIMEOUT, select_ok(probes)).await.is_ok_and(|it| it.is_ok())
}
