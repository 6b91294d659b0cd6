//! The settings of a vNIC: how they are checked, and how they are shown.
//!
//! A new field of [`VnicSettings`] does not compile until it is handled here. Older directors would drop it, so
//! commands that set it need a new `Vocabulary`. A field that names another resource must also be handled in `delete`,
//! `rename` and the invariant `references`.

use twinrail_proto::domain::{Lan, MAX_RESTRICTION_ENTRIES, Name, VnicSettings};

use super::addresses::ip_pool;
use super::checks::{check_access_list, check_count, check_device_name, check_qos, invalid};
use crate::state::draft::Draft;
use crate::state::effects::{Described, Field, field, list, optional};
use crate::state::limits::{MAX_IP_ENTRIES, MAX_IP_POOLS};
use crate::state::{Rejection, VnicSpec};

/// `path` is the vNIC's path in the request, for error messages.
pub(super) fn check_vnic(draft: &Draft<'_>, path: &str, name: &Name, spec: &VnicSpec) -> Result<(), Rejection> {
    check_device_name(&format!("{path}.name"), name)?;
    let VnicSettings { lan, vlan, mtu: _, qos, allowed_macs: _, ip_pools, routes, restrictions } = &spec.settings;
    draft.refer::<Lan>(lan, || format!("{path}.lan"))?;
    vlan.check().map_err(|error| invalid(&format!("{path}.vlan"), error))?;
    let lists = [
        ("addresses", spec.addresses.len(), MAX_IP_ENTRIES),
        ("routes", routes.len(), MAX_IP_ENTRIES),
        ("ip_pools", ip_pools.len(), MAX_IP_POOLS),
        ("restrictions.allowed_sources", restrictions.allowed_sources.len(), MAX_RESTRICTION_ENTRIES),
        ("restrictions.peers", restrictions.peers.len(), MAX_RESTRICTION_ENTRIES),
    ];
    lists.into_iter().try_for_each(|(list, count, limit)| check_count(&format!("{path}.{list}"), count, limit))?;
    check_access_list(draft, &format!("{path}.restrictions"), restrictions.access_list.as_ref())?;
    ip_pools.iter().try_for_each(|it| ip_pool(draft, it, &format!("{path}.ip_pools")).map(drop))?;
    check_qos(draft, path, qos.as_ref())
}

/// The device name of the vNIC in this profile.
pub(super) fn device_name(spec: &VnicSpec, profile: &Name, path: &str) -> Result<Option<Name>, Rejection> {
    let Some(pattern) = &spec.device_name else { return Ok(None) };
    let field = format!("{path}.device_name");
    let name = Name::new(pattern.replace("{profile}", profile.as_str())).map_err(|error| invalid(&field, error))?;
    check_device_name(&field, &name).map(|()| Some(name))
}

impl Described for VnicSettings {
    fn fields(&self) -> Vec<Field> {
        let VnicSettings { lan, vlan, mtu, qos, allowed_macs, ip_pools, routes, restrictions } = self;
        let mut fields = vec![field("lan", lan), field("vlan", vlan), field("mtu", mtu)];
        fields.extend(optional("qos", qos));
        fields.extend((!allowed_macs.is_empty()).then(|| field("allowed_macs", allowed_macs)));
        fields.extend(list("ip_pools", ip_pools));
        fields.extend(list("routes", routes));
        fields.extend(restrictions.fields());
        fields
    }
}
