//! Operations on homes: they apply the failover crate's plans, and keep homes and successors valid.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{
    Adapter, AdapterId, AdapterKind, AdminState, Director, DirectorRole, Epoch, FailoverReceipt, Home, HomeMove, Lan,
    Name, Profile, San,
};

use super::receipts::{self, Moved};
use crate::state::draft::{Draft, adapter_path};
use crate::state::rejection::Unfitness;
use crate::state::stored_resource::StoredResource;
use crate::state::{Rejection, rules};

/// Applies the moves atomically. An adapter's epoch grows when its home changes, not when only its successors do.
pub(super) fn change(
    draft: &mut Draft<'_>,
    moves: &[HomeMove],
    receipt: Option<&FailoverReceipt>,
) -> Result<(), Rejection> {
    check_named_once(moves)?;
    let mut moved = BTreeMap::new();
    for step in moves {
        let owner = draft.index().adapters.get(&step.adapter);
        let owner = owner.ok_or(Rejection::AdapterGone { adapter: step.adapter })?;
        let resource = check_move(draft, owner, step)?;
        let Some(home) = home_mut(draft.edit::<Profile>(owner)?, step.adapter) else { continue };
        let from = home.director.clone();
        if from != step.to {
            home.epoch = home.epoch.next();
        }
        settle(home, step);
        moved.insert(step.adapter, Moved { resource, from, home: home.clone() });
    }
    receipt.map_or(Ok(()), |receipt| receipts::create(draft, receipt, &moved))
}

/// Updates the homes of a profile that is bound to a new server. Every adapter's epoch grows by one. Adapters in
/// `homes` get the planned home; the others keep theirs, which is none if the profile was unbound.
pub(super) fn arrive(draft: &mut Draft<'_>, profile: &Name, homes: &[HomeMove]) -> Result<(), Rejection> {
    check_named_once(homes)?;
    for step in homes {
        match draft.index().adapters.get(&step.adapter) {
            None => return Err(Rejection::AdapterGone { adapter: step.adapter }),
            Some(owner) if owner != profile => {
                let adapter = draft.base.path_of(step.adapter);
                return Err(Rejection::ForeignAdapter { adapter, profile: profile.clone() });
            }
            Some(_) => check_move(draft, profile, step)?,
        };
    }
    let profile = draft.edit::<Profile>(profile)?;
    for (id, home) in profile.homes_mut() {
        home.epoch = home.epoch.next();
        if let Some(step) = homes.iter().find(|step| step.adapter == id) {
            settle(home, step);
        }
    }
    Ok(())
}

/// Clears the homes of a profile that becomes unbound. Every adapter's epoch grows by one.
pub(super) fn leave(profile: &mut Profile) {
    for (_, home) in profile.homes_mut() {
        *home = Home { epoch: home.epoch.next(), ..Home::default() };
    }
}

/// Clears an adapter's home. No director serves the adapter until a plan assigns a new one.
pub(super) fn reset(home: &mut Home) {
    let epoch = if home.director.is_some() { home.epoch.next() } else { home.epoch };
    *home = Home { epoch, ..Home::default() };
}

/// Applies one move. An adapter without a home gets no successors, because there is no home to take over from.
fn settle(home: &mut Home, step: &HomeMove) {
    home.director = step.to.clone();
    home.successors = if step.to.is_some() { step.successors.clone() } else { Vec::new() };
    home.fallbacks = home.successors.iter().filter(|successor| step.fallbacks.contains(successor)).cloned().collect();
}

fn home_mut(profile: &mut Profile, id: AdapterId) -> Option<&mut Home> {
    profile.homes_mut().find(|(adapter, _)| *adapter == id).map(|(_, home)| home)
}

fn path(profile: &Profile, adapter: &Adapter<'_>) -> String {
    adapter_path(&profile.name, adapter.kind, adapter.name)
}

fn check_named_once(moves: &[HomeMove]) -> Result<(), Rejection> {
    let mut seen = BTreeSet::new();
    match moves.iter().find(|step| !seen.insert(step.adapter)) {
        Some(step) => Err(Rejection::NamedTwice { adapter: step.adapter }),
        None => Ok(()),
    }
}

/// Checks that the move is valid, and returns the adapter's resource name.
fn check_move(draft: &Draft<'_>, owner: &Name, step: &HomeMove) -> Result<String, Rejection> {
    let profile = draft.require::<Profile>(owner)?;
    let adapter = profile.adapters().find(|adapter| adapter.id == step.adapter);
    let adapter = adapter.ok_or(Rejection::AdapterGone { adapter: step.adapter })?;
    let path = path(profile, &adapter);
    if adapter.home.epoch != step.expected {
        return Err(Rejection::StaleEpoch { adapter: path, seen: step.expected, present: adapter.home.epoch });
    }
    let Some(to) = &step.to else { return Ok(path) };
    if profile.binding.is_none() {
        return Err(Rejection::HomeWithoutServer { adapter: path });
    }
    let stays = adapter.home.director.as_ref() == Some(to);
    check_fit(draft, &adapter, &path, to, !stays)?;
    let mut listed = BTreeSet::from([to]);
    for successor in &step.successors {
        if !listed.insert(successor) {
            return Err(Rejection::Unfit {
                director: successor.clone(),
                adapter: path,
                reason: Unfitness::ListedTwice,
            });
        }
        check_fit(draft, &adapter, &path, successor, false)?;
    }
    Ok(path)
}

/// Checks that the director can serve the adapter. If it `arrives` as the new home, it must also not be drained.
fn check_fit(
    draft: &Draft<'_>,
    adapter: &Adapter<'_>,
    path: &str,
    director: &Name,
    arrives: bool,
) -> Result<(), Rejection> {
    let director = draft.refer::<Director>(director, || "homes".to_owned())?;
    let has_uplink = match adapter.kind {
        AdapterKind::Vnic => draft.require::<Lan>(adapter.network)?.uplinks.contains_key(&director.name),
        AdapterKind::Vhba => draft.require::<San>(adapter.network)?.is_reached_by(&director.name),
    };
    let drained = arrives && director.admin_state == AdminState::Drained;
    let reason = unfitness(director, adapter, has_uplink).or(drained.then_some(Unfitness::Drained));
    match reason {
        Some(reason) => Err(Rejection::Unfit { director: director.name.clone(), adapter: path.to_owned(), reason }),
        None => Ok(()),
    }
}

/// Raises every epoch above `seen`, which servers have seen on another branch. From [`rules::EPOCHS_ACROSS_BRANCHES`]
/// on, this includes adapters that only the other branch has served.
pub(super) fn outrun(draft: &mut Draft<'_>, seen: Epoch) -> Result<(), Rejection> {
    let all = draft.rules >= rules::EPOCHS_ACROSS_BRANCHES;
    let grows = |epoch: Epoch| all || epoch != Epoch::default();
    for name in draft.names_where::<Profile>(|it| it.adapters().any(|it| grows(it.home.epoch))) {
        for (_, home) in draft.edit::<Profile>(&name)?.homes_mut().filter(|(_, home)| grows(home.epoch)) {
            home.epoch = home.epoch.max(seen).next();
        }
    }
    Ok(())
}

/// Why this director cannot be a home or successor of this adapter, drained or not. `has_uplink` says whether it has an
/// uplink to the adapter's network.
pub(in crate::state) fn unfitness(director: &Director, adapter: &Adapter<'_>, has_uplink: bool) -> Option<Unfitness> {
    if director.role == DirectorRole::Witness {
        return Some(Unfitness::Witness);
    }
    (!has_uplink).then(|| match adapter.kind {
        AdapterKind::Vnic => Unfitness::NoUplink { network: Lan::key(adapter.network) },
        AdapterKind::Vhba => Unfitness::NoUplink { network: San::key(adapter.network) },
    })
}

/// The resource names of the profile's adapters whose home matches `wanted`.
pub(super) fn paths_of_homes(
    profile: &Profile,
    wanted: impl Fn(&Adapter<'_>, &Name) -> bool,
) -> impl Iterator<Item = String> {
    let at_home = profile.adapters().filter(move |it| it.home.director.as_ref().is_some_and(|home| wanted(it, home)));
    at_home.map(|adapter| path(profile, &adapter))
}

/// Removes the matching directors from all lists of successors. Homes do not change, so neither do epochs.
pub(super) fn drop_successors(
    draft: &mut Draft<'_>,
    unwanted: impl Fn(&Adapter<'_>, &Name) -> bool,
) -> Result<(), Rejection> {
    let concerned =
        |adapter: &Adapter<'_>| adapter.home.successors.iter().any(|successor| unwanted(adapter, successor));
    for name in draft.names_where::<Profile>(|profile| profile.adapters().any(|adapter| concerned(&adapter))) {
        let profile = draft.edit::<Profile>(&name)?;
        let kept: Vec<Vec<Name>> = profile
            .adapters()
            .map(|it| it.home.successors.iter().filter(|successor| !unwanted(&it, successor)).cloned().collect())
            .collect();
        for ((_, home), kept) in profile.homes_mut().zip(kept) {
            home.fallbacks.retain(|fallback| kept.contains(fallback));
            home.successors = kept;
        }
    }
    Ok(())
}
