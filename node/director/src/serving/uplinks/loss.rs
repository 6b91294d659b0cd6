//! What the loss probes of LANs and SANs share.

use twinrail_common::clock;
use twinrail_datapath::{interface_index, link_speed, link_traffic};
use twinrail_failover::quality::{Loss, Saturation};
use twinrail_proto::grpc::internal::v1::ProbeLoss;

pub(super) fn is_saturated(saturation: &mut Saturation, device: &str) -> bool {
    let Ok(traffic) = interface_index(device).and_then(link_traffic) else { return false };
    saturation.observe([traffic.rx_bytes, traffic.tx_bytes], link_speed(device), clock::now())
}

pub(super) fn write_loss(Loss { permille, persists }: Loss) -> ProbeLoss {
    ProbeLoss { permille: permille.into(), persists }
}

pub(super) fn read_loss(&ProbeLoss { permille, persists }: &ProbeLoss) -> Loss {
    Loss { permille: permille.min(1000) as u16, persists }
}
