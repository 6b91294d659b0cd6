//! Operations on directors. A director cannot be removed while something depends on it.

use twinrail_proto::domain::{
    AdminState, Director, DirectorId, DirectorRole, Lan, Name, Profile, Revision, San, SanSpec,
};

use super::applications::check_labels;
use super::checks::{check_machine_text, check_rails, check_text, invalid, other_rails};
use super::homes::{drop_successors, paths_of_homes};
use crate::state::Rejection;
use crate::state::draft::Draft;
use crate::state::limits::{MAX_ADDRESS_TEXT, MAX_DIRECTOR_IDS, MAX_MACHINE_TEXT};
use crate::state::stored_resource::StoredResource;

pub(super) fn create(draft: &mut Draft<'_>, director: &Director) -> Result<(), Rejection> {
    check(draft, director)?;
    let holder = draft.all::<Director>().find(|it| it.id == director.id && it.name != director.name);
    if holder.is_some() || draft.record().retired_directors.contains(&director.id) {
        return Err(Rejection::DirectorIdTaken { id: director.id, holder: holder.map(|it| it.name.clone()) });
    }
    draft.create(director.clone())
}

pub(super) fn update(draft: &mut Draft<'_>, director: &Director, if_match: Option<Revision>) -> Result<(), Rejection> {
    draft.check_etag::<Director>(&director.name, if_match)?;
    check(draft, director)?;
    let before = draft.require::<Director>(&director.name)?.clone();
    check_kept(&before, director)?;
    if director.role == DirectorRole::Witness && before.role != DirectorRole::Witness {
        check_dispensable(draft, &before)?;
        drop_successors(draft, |_, successor| *successor == director.name)?;
    }
    let store_id = director.store_id.clone().or(before.store_id);
    draft.put(Director { store_id, ..director.clone() });
    Ok(())
}

pub(super) fn set_admin_state(
    draft: &mut Draft<'_>,
    name: &Name,
    admin_state: AdminState,
    if_match: Option<Revision>,
) -> Result<(), Rejection> {
    draft.check_etag::<Director>(name, if_match)?;
    draft.edit::<Director>(name)?.admin_state = admin_state;
    Ok(())
}

/// An update may not change the director's ID, or its store ID once that is set.
fn check_kept(before: &Director, after: &Director) -> Result<(), Rejection> {
    let immutable = |field: &str, present: String| {
        Err(Rejection::Immutable { field: field.to_owned(), key: Director::key(&before.name), present })
    };
    if before.id != after.id {
        return immutable("director.id", before.id.to_string());
    }
    match (&before.store_id, &after.store_id) {
        (Some(claimed), Some(other)) if claimed != other => immutable("director.store_id", claimed.clone()),
        _ => Ok(()),
    }
}

pub(super) fn delete(draft: &mut Draft<'_>, name: &Name, if_match: Option<Revision>) -> Result<(), Rejection> {
    draft.check_etag::<Director>(name, if_match)?;
    let director = draft.require::<Director>(name)?.clone();
    check_dispensable(draft, &director)?;
    // Releases wait only for the directors that the state lists.
    if !draft.base.possible_grace_at(&director, draft.base.longest_grace()).is_none() {
        return Err(Rejection::DirectorHasGrace { director: director.name });
    }
    drop_successors(draft, |_, successor| successor == name)?;
    change_uplinks(draft, name, None)?;
    if draft.record().retired_directors.len() >= MAX_DIRECTOR_IDS {
        let what = "ids of removed directors".to_owned();
        return Err(Rejection::LimitReached { field: None, what, limit: MAX_DIRECTOR_IDS });
    }
    draft.extras.retired_director = Some(director.id);
    draft.remove::<Director>(name);
    Ok(())
}

/// Moves the director's uplinks to the name `to`, or removes them if `to` is `None`.
pub(super) fn change_uplinks(draft: &mut Draft<'_>, director: &Name, to: Option<&Name>) -> Result<(), Rejection> {
    for lan in draft.names_where::<Lan>(|lan| lan.uplinks.contains_key(director)) {
        let uplinks = &mut draft.edit::<Lan>(&lan)?.uplinks;
        let port = uplinks.remove(director);
        uplinks.extend(to.cloned().zip(port));
    }
    for san in draft.names_where::<San>(|san| san.is_reached_by(director)) {
        let san = draft.edit::<San>(&san)?;
        let mut spec = SanSpec::from(san.clone());
        let port = spec.uplinks.remove(director);
        spec.uplinks.extend(to.cloned().zip(port));
        *san = spec.try_into().expect("the same ports, or fewer, mix no kinds");
    }
    Ok(())
}

pub(super) fn claim(draft: &mut Draft<'_>, id: DirectorId, store_id: &str) -> Result<(), Rejection> {
    check_text("store_id", store_id, MAX_MACHINE_TEXT)?;
    let Some(director) = draft.all::<Director>().find(|it| it.id == id).cloned() else {
        return Err(invalid("id", format!("no director of this cluster has the id {id}; add it first")));
    };
    let elsewhere = draft.all::<Director>().find(|it| it.id != id && it.store_id.as_deref() == Some(store_id));
    if let Some(other) = elsewhere {
        return Err(Rejection::StoreClaimed { director: other.name.clone() });
    }
    match &director.store_id {
        Some(claimed) if claimed != store_id => Err(Rejection::StoreClaimed { director: director.name }),
        _ => {
            draft.put(Director { store_id: Some(store_id.to_owned()), ..director });
            Ok(())
        }
    }
}

fn check(draft: &Draft<'_>, director: &Director) -> Result<(), Rejection> {
    check_rails("director.rails", &director.rails, other_rails(draft, &Director::key(&director.name), director.rails))?;
    check_labels("director.labels", &director.labels)?;
    check_server(draft, director)?;
    check_machine_text("director.store_id", &director.store_id)?;
    check_text("director.api_address", &director.api_address, MAX_ADDRESS_TEXT)?;
    let port = director.api_address.rsplit_once(':').filter(|(host, _)| !host.is_empty());
    match port.and_then(|(_, port)| port.parse::<u16>().ok()) {
        Some(1..) => Ok(()),
        _ => {
            let problem =
                format!("'{}' is not an address; expected host:port, such as d1.example:7400", director.api_address);
            Err(invalid("director.api_address", problem))
        }
    }
}

fn check_server(draft: &Draft<'_>, director: &Director) -> Result<(), Rejection> {
    let Some(server) = &director.server else { return Ok(()) };
    match draft.all::<Director>().find(|other| other.server == director.server && other.name != director.name) {
        Some(other) => {
            Err(invalid("director.server", format!("server {server} already runs beside director {}", other.name)))
        }
        None => Ok(()),
    }
}

pub(super) fn check_is_no_home(draft: &Draft<'_>, director: &Name) -> Result<(), Rejection> {
    let mut homes = draft.all::<Profile>().flat_map(|profile| paths_of_homes(profile, |_, home| home == director));
    match homes.next() {
        Some(adapter) => Err(Rejection::DirectorIsHome { director: director.clone(), adapter, others: homes.count() }),
        None => Ok(()),
    }
}

/// Checks that the director is no adapter's home, and is not the last director that is not a witness.
fn check_dispensable(draft: &Draft<'_>, director: &Director) -> Result<(), Rejection> {
    check_is_no_home(draft, &director.name)?;
    let carries = |it: &&Director| it.role != DirectorRole::Witness;
    let others = draft.all::<Director>().filter(|it| it.name != director.name).filter(carries).count();
    if carries(&director) && others == 0 {
        return Err(Rejection::LastCarrier { director: director.name.clone() });
    }
    Ok(())
}
