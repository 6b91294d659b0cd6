//! Converts the datapath's kind to its API form.

use twinrail_datapath::{Carried, Carrier};
use twinrail_proto::grpc::v1;

pub fn write_carrier(carrier: Carrier) -> v1::Carrier {
    let (kind, reason) = match carrier {
        Carrier::Kernel => (v1::CarrierKind::Kernel, String::new()),
        Carrier::UserSpace(reason) => (v1::CarrierKind::UserSpace, reason),
    };
    v1::Carrier { kind: kind.into(), reason, ..Default::default() }
}

pub fn write_carried(Carried { carrier, successor, fragmented, rail_mtu_needed }: Carried) -> v1::Carrier {
    let successor = successor.map(|it| format!("directors/{it}")).unwrap_or_default();
    v1::Carrier { successor, fragmented_frames: fragmented, rail_mtu_needed, ..write_carrier(carrier) }
}
