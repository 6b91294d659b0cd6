//! vHBAs of a profile. The WWPN and the WWNN come from the same source. The vHBAs of a profile may share a WWNN, as the
//! ports of one physical HBA do, because they are always on the same server.

use twinrail_proto::domain::{
    AdapterId, AdapterKind, Home, Name, Profile, Revision, Vhba, VhbaTemplate, Wwn, WwnSource,
};

use super::adapters::{check_changeable, field, vhba_spec};
use super::checks::{check_vhba, invalid};
use super::homes::reset;
use super::pools::{check_of_pool, pool_holding};
use crate::state::draft::{Draft, Taker, adapter_path};
use crate::state::{Rejection, VhbaSpec, rules};

const KIND: AdapterKind = AdapterKind::Vhba;

pub(super) fn update(
    draft: &mut Draft<'_>,
    profile: &Name,
    name: &Name,
    spec: &VhbaSpec,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    check_changeable(draft, profile, (KIND, name), if_match)?;
    let before = draft.require::<Profile>(profile)?.vhbas[name].clone();
    check_vhba(draft, "vhba", spec)?;
    let path = adapter_path(profile, KIND, name);
    let present = (before.wwpn, before.wwnn);
    let (wwpn, wwnn) = match &spec.wwn {
        unchanged if *unchanged == before.wwn_source => present,
        other => obtain(draft, other, (Some(present), &shared_wwnns(draft, profile, name)?), ("vhba", &path))?,
    };
    let (id, home) = match spec.san == before.san {
        true => (before.id, before.home),
        false => on_another_san(draft, before.id, before.home)?,
    };
    let VhbaSpec { san, qos, wwn: wwn_source, luns } = spec.clone();
    let vhba = Vhba { name: name.clone(), id, wwpn, wwnn, wwn_source, san, qos, luns, home };
    draft.edit::<Profile>(profile)?.vhbas.insert(name.clone(), vhba);
    Ok(())
}

/// The ID and the empty home of a vHBA that changes its SAN. The same LUN numbers are different disks there, and I/O
/// that the server began on the old disks must not reach them. So the vHBA gets a new ID, and the server treats it as a
/// new adapter.
pub(super) fn on_another_san(
    draft: &mut Draft<'_>,
    id: AdapterId,
    mut home: Home,
) -> Result<(AdapterId, Home), Rejection> {
    if draft.rules >= rules::NEW_ID_ON_SAN_CHANGE {
        return draft.start_adapter(None);
    }
    reset(&mut home);
    Ok((id, home))
}

pub(super) fn add_from_template(
    draft: &mut Draft<'_>,
    profile: &Name,
    name: &Name,
    template: &VhbaTemplate,
    wwns: Option<(Wwn, Wwn)>,
) -> Result<(), Rejection> {
    add(draft, profile, name, &vhba_spec(template), &field(KIND, name), wwns)
}

/// Adds a vHBA with its own WWNs and no home yet. `field` is its path in the request. `wanted` requests a specific WWPN
/// and WWNN from its pool.
pub(super) fn add(
    draft: &mut Draft<'_>,
    profile: &Name,
    name: &Name,
    spec: &VhbaSpec,
    field: &str,
    wanted: Option<(Wwn, Wwn)>,
) -> Result<(), Rejection> {
    let path = adapter_path(profile, KIND, name);
    if draft.require::<Profile>(profile)?.vhbas.contains_key(name) {
        return Err(Rejection::AdapterExists { field: field.to_owned(), adapter: path });
    }
    check_vhba(draft, field, spec)?;
    let VhbaSpec { san, qos, wwn: mut wwn_source, luns } = spec.clone();
    let shared = shared_wwnns(draft, profile, name)?;
    let (wwpn, wwnn) = match (wanted, &mut wwn_source) {
        (Some((wwpn, wwnn)), WwnSource::Pool(pool)) => {
            *pool = pool_holding(draft, pool, wwpn);
            for (part, wwn) in [("wwpn", wwpn), ("wwnn", wwnn)] {
                let field = &format!("template_wwns[{name}].{part}");
                check_of_pool(draft, pool, wwn, field)?;
                if part == "wwpn" || !shared.contains(&wwn) {
                    draft.claim_wwn(wwn, Taker { field, adapter: &path })?;
                }
            }
            (wwpn, wwnn)
        }
        (_, source) => obtain(draft, source, (None, &shared), (field, &path))?,
    };
    let (id, home) = draft.start_adapter(draft.former_of_wwn(wwpn, &san))?;
    let vhba = Vhba { name: name.clone(), id, wwpn, wwnn, wwn_source, san, qos, luns, home };
    draft.edit::<Profile>(profile)?.vhbas.insert(name.clone(), vhba);
    Ok(())
}

/// The WWNNs of the profile's other vHBAs, which this vHBA may share.
fn shared_wwnns(draft: &Draft<'_>, profile: &Name, name: &Name) -> Result<Vec<Wwn>, Rejection> {
    let others = draft
        .require::<Profile>(profile)?
        .vhbas
        .values()
        .filter(|it| draft.rules >= rules::SHARED_WWNN && it.name != *name);
    Ok(others.map(|it| it.wwnn).collect())
}

/// Allocates the WWPN and WWNN. A fixed WWN need not be free if the adapter already has it (`present`), or if it is a
/// `shared` WWNN.
fn obtain(
    draft: &mut Draft<'_>,
    source: &WwnSource,
    (present, shared): (Option<(Wwn, Wwn)>, &[Wwn]),
    (field, adapter): (&str, &str),
) -> Result<(Wwn, Wwn), Rejection> {
    match source {
        WwnSource::Pool(pool) => {
            let taker = Taker { field: &format!("{field}.wwn_pool"), adapter };
            Ok((draft.draw_wwn(pool, taker, false)?, draft.draw_wwn(pool, taker, true)?))
        }
        WwnSource::Fixed { wwpn, wwnn } if wwpn == wwnn => Err(invalid(
            &format!("{field}.fixed_wwns"),
            format!("{wwpn} is used as both WWPN and WWNN; they must differ"),
        )),
        WwnSource::Fixed { wwpn, wwnn } => {
            let own = |wwn: Wwn| present.is_some_and(|(port, node)| [port, node].contains(&wwn));
            let held = |wwn: Wwn| if shared.contains(&wwn) { wwn == *wwnn } else { own(wwn) };
            for (part, wwn) in [("wwpn", *wwpn), ("wwnn", *wwnn)].into_iter().filter(|&(_, wwn)| !held(wwn)) {
                draft.claim_wwn(wwn, Taker { field: &format!("{field}.fixed_wwns.{part}"), adapter })?;
            }
            Ok((*wwpn, *wwnn))
        }
    }
}
