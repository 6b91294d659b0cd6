//! Conversion of a template's adapters into the specs that a client would send.

use twinrail_proto::domain::{AdapterKind, MacSource, Name, VhbaTemplate, VnicTemplate, WwnSource};

use crate::state::{VhbaSpec, VnicSpec};

pub(super) fn vnic_spec(VnicTemplate { settings, mac_pool }: &VnicTemplate) -> VnicSpec {
    VnicSpec { settings: settings.clone(), mac: MacSource::Pool(mac_pool.clone()) }
}

pub(super) fn vhba_spec(VhbaTemplate { san, qos, wwn_pool, luns }: &VhbaTemplate) -> VhbaSpec {
    let wwn = WwnSource::Pool(wwn_pool.clone());
    VhbaSpec { san: san.clone(), qos: qos.clone(), wwn, luns: luns.clone() }
}

/// The field of the template's vNIC or vHBA that an error is about.
pub(super) fn field(kind: AdapterKind, name: &Name) -> String {
    match kind {
        AdapterKind::Vnic => format!("template.vnics[{name}]"),
        AdapterKind::Vhba => format!("template.vhbas[{name}]"),
    }
}
