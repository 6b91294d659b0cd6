//! The settings of a vNIC: how they are checked, and how they are shown.
//!
//! The compiler asks for a new field of [`VnicSettings`] here. Older directors would drop it, so commands that set it
//! need a new `Vocabulary`. A field that names another resource also belongs in `delete`, `rename` and the invariant
//! `references`.

use twinrail_proto::domain::{Lan, Name, VnicSettings};

use super::checks::{check_device_name, check_qos, invalid};
use crate::state::draft::Draft;
use crate::state::effects::{Described, Field, field, optional};
use crate::state::{Rejection, VnicSpec};

/// `path` is where the request describes the vNIC.
pub(super) fn check_vnic(draft: &Draft<'_>, path: &str, name: &Name, spec: &VnicSpec) -> Result<(), Rejection> {
    check_device_name(&format!("{path}.name"), name)?;
    let VnicSettings { lan, vlan, mtu: _, qos, allowed_macs: _ } = &spec.settings;
    draft.refer::<Lan>(lan, || format!("{path}.lan"))?;
    vlan.check().map_err(|error| invalid(&format!("{path}.vlan"), error))?;
    check_qos(draft, path, qos.as_ref())
}

impl Described for VnicSettings {
    fn fields(&self) -> Vec<Field> {
        let VnicSettings { lan, vlan, mtu, qos, allowed_macs } = self;
        let mut fields = vec![field("lan", lan), field("vlan", vlan), field("mtu", mtu)];
        fields.extend(optional("qos", qos));
        fields.extend((!allowed_macs.is_empty()).then(|| field("allowed_macs", allowed_macs)));
        fields
    }
}
