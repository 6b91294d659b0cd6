//! Converts the datapath's kind to its API form.

use twinrail_datapath::{Carried, DatapathKind};
use twinrail_proto::grpc::v1;

pub fn write_datapath_kind(datapath: DatapathKind) -> v1::Carrier {
    let (kind, reason) = match datapath {
        DatapathKind::Kernel => (v1::CarrierKind::Kernel, String::new()),
        DatapathKind::UserSpace(reason) => (v1::CarrierKind::UserSpace, reason),
    };
    v1::Carrier { kind: kind.into(), reason, ..Default::default() }
}

pub fn write_carried(Carried { datapath, successor, fragmented, rail_mtu_needed }: Carried) -> v1::Carrier {
    let successor = successor.map(|it| format!("directors/{it}")).unwrap_or_default();
    v1::Carrier { successor, fragmented_frames: fragmented, rail_mtu_needed, ..write_datapath_kind(datapath) }
}
