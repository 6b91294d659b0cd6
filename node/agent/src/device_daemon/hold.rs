//! The loop that has the vHBAs: it follows orders and reports.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use twinrail_common::clock;
use twinrail_proto::domain::{DirectorId, Name, RailAddresses};
use twinrail_proto::grpc::internal::v1::HolderReport;

use super::channels::Channels;
use super::order::Order;
use crate::vhba::{Common, Vhbas};

/// The interval between counter reports.
const REPORT_EVERY: Duration = Duration::from_secs(1);

/// Begins with the vHBAs that are remembered. It never returns; they are closed when it is dropped.
pub(super) async fn hold(common: Common, mut channels: Channels) {
    let news = Arc::new(Notify::new());
    let mut vhbas = Vhbas::start(common, Arc::clone(&news));
    let (mut names, mut followed) = (BTreeMap::new(), 0);
    let mut refresh = clock::every(REPORT_EVERY);
    channels.orders.mark_changed();
    loop {
        tokio::select! {
            message = channels.next_order() => {
                let number = message.number;
                match Order::read(message) {
                    Ok(_) if number == 0 => followed = 0,
                    Ok((order, own)) => (names, followed) = (follow(&mut vhbas, order, own), number),
                    Err(error) => tracing::error!(%error, "cannot decode a request from the agent"),
                }
            }
            () = news.notified() => vhbas.reconcile(),
            _ = refresh.tick() => vhbas.reconcile(),
        }
        let profiles = vhbas.profiles().map(Name::to_string).collect();
        channels.report(HolderReport {
            order: followed,
            profiles,
            vhbas: vhbas.reports(&names).collect(),
            seals: true,
            qos: true,
            vms: true,
            stand_ins: true,
            lun_rules: true,
            survives: vhbas.survive(),
        });
    }
}

/// Returns the directors' names.
fn follow(vhbas: &mut Vhbas, order: Order, own: Option<RailAddresses>) -> BTreeMap<DirectorId, Name> {
    if let Some(own) = own {
        vhbas.set_rails(own);
    }
    let directors = order.directors.iter().map(|(&id, (_, rails))| (id, *rails)).collect();
    vhbas.set_directors(directors, order.rail_keys, order.policy);
    vhbas.allow_polling(order.polls);
    let wanted = order.vhbas.into_iter().map(|(adapter, it)| {
        let way = it.way(vhbas.way(adapter));
        (adapter, (it.assigned, way))
    });
    let wanted = wanted.collect();
    vhbas.set(wanted);
    order.directors.into_iter().map(|(id, (name, _))| (id, name)).collect()
}
