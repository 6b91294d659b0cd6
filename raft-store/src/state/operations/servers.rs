//! Servers: created by the operator, by a machine that joins, or by the first agent that attaches.

use twinrail_proto::domain::{KeyId, MAX_ADAPTERS_PER_SERVER, Name, Profile, RailAddresses, Revision, Server};

use super::applications::check_labels;
use super::checks::{check_machine_text, check_rails, check_text, invalid, other_rails};
use crate::state::Rejection;
use crate::state::draft::Draft;
use crate::state::limits::{MAX_FORGOTTEN_MACHINES, MAX_MACHINE_TEXT};
use crate::state::stored_resource::StoredResource;

pub(super) fn create(draft: &mut Draft<'_>, server: &Server) -> Result<(), Rejection> {
    check(draft, server)?;
    take_name(draft, &server.name)?;
    draft.create(server.clone())
}

/// The machine keeps attaching under the name in its configuration file, until that file is updated.
pub(super) fn rename(draft: &mut Draft<'_>, server: Server, to: &Name) -> Result<(), Rejection> {
    take_name(draft, to)?;
    let renamed_from = Some(server.name_there().clone()).filter(|it| it != to);
    draft.create(Server { name: to.clone(), renamed_from, ..server })
}

/// Makes `name` available if it is a renamed server's former name. Rejected if a machine has claimed that server,
/// because its configuration file still has the name.
fn take_name(draft: &mut Draft<'_>, name: &Name) -> Result<(), Rejection> {
    let holder = draft.all::<Server>().find(|it| it.renamed_from.as_ref() == Some(name)).cloned();
    match holder {
        Some(server) if server.machine_id.is_some() => {
            Err(Rejection::FormerName { name: name.clone(), server: server.name })
        }
        Some(server) => {
            draft.put(Server { renamed_from: None, ..server });
            Ok(())
        }
        None => Ok(()),
    }
}

/// An unset machine ID or unset rail addresses keep the values that the agent reported. A different machine ID
/// transfers the claim to a replacement machine.
pub(super) fn update(draft: &mut Draft<'_>, server: &Server, if_match: Option<Revision>) -> Result<(), Rejection> {
    draft.check_etag::<Server>(&server.name, if_match)?;
    check(draft, server)?;
    let needed = occupants(draft, &server.name).map(|profile| profile.vnics.len() + profile.vhbas.len()).sum();
    let limit = server.max_adapters as usize;
    if needed > limit {
        return Err(Rejection::ServerFull { server: server.name.clone(), needed, limit });
    }
    let before = draft.edit::<Server>(&server.name)?;
    // A client may write back a server that it read before the machine was forgotten. That must not restore the claim.
    let named = server.machine_id.clone().filter(|it| !before.forgotten_machines.contains(it));
    let machine_id = named.or(before.machine_id.take());
    let rails = server.rails.or(before.rails);
    let (forgotten_machines, renamed_from) =
        (std::mem::take(&mut before.forgotten_machines), before.renamed_from.take());
    // An evacuation from before the server was a shared spare may be long over.
    let evacuated = before.evacuated && (before.shared_spare || !server.shared_spare);
    *before =
        Server { machine_id, rails, forgotten_machines, renamed_from, key: before.key, evacuated, ..server.clone() };
    Ok(())
}

/// Also revokes the machine's key and clears its addresses, so that another server may use them.
pub(super) fn forget_machine(draft: &mut Draft<'_>, name: &Name, if_match: Option<Revision>) -> Result<(), Rejection> {
    draft.check_etag::<Server>(name, if_match)?;
    let server = draft.edit::<Server>(name)?;
    server.rails = None;
    server.forgotten_machines.extend(server.machine_id.take());
    let too_many = server.forgotten_machines.len().saturating_sub(MAX_FORGOTTEN_MACHINES);
    server.forgotten_machines.drain(..too_many);
    draft.extras.revoked_key = server.key.take();
    Ok(())
}

pub(super) fn delete(draft: &mut Draft<'_>, name: &Name, if_match: Option<Revision>) -> Result<(), Rejection> {
    draft.check_etag::<Server>(name, if_match)?;
    let users = occupants(draft, name).map(|profile| Profile::key(&profile.name).to_string());
    draft.check_unreferenced(Server::key(name), users)?;
    draft.extras.revoked_key = draft.require::<Server>(name)?.key;
    draft.remove::<Server>(name);
    Ok(())
}

/// `called` is the name in the machine's configuration file, which may be the server's name before a rename.
pub(super) fn attach(
    draft: &mut Draft<'_>,
    called: &Name,
    machine_id: &str,
    rails: RailAddresses,
    key: Option<KeyId>,
) -> Result<(), Rejection> {
    check_text("machine_id", machine_id, MAX_MACHINE_TEXT)?;
    let known = find(draft, called);
    let name = known.as_ref().map_or(called, |it| &it.name).clone();
    check_rails("rails", &rails, other_rails(draft, &Server::key(&name), rails))?;
    let (machine_id, rails) = (Some(machine_id.to_owned()), Some(rails));
    let Some(known) = known else {
        key.map_or(Ok(()), |key| check_key(draft, &name, key))?;
        return draft.create(Server { machine_id, rails, key, ..unknown(name) });
    };
    if known.forgotten_machines.iter().any(|it| Some(it) == machine_id.as_ref()) {
        return Err(Rejection::MachineForgotten { server: name });
    }
    if known.machine_id.is_some() && known.machine_id != machine_id {
        return Err(match name == *called {
            true => Rejection::ServerClaimed { server: name },
            false => Rejection::FormerName { name: called.clone(), server: name },
        });
    }
    key.map_or(Ok(()), |key| check_key(draft, &name, key))?;
    let renamed_from = known.renamed_from.clone().filter(|it| it == called);
    draft.put(Server { machine_id, rails, renamed_from, key: key.or(known.key), ..known });
    Ok(())
}

/// Repeating a join with the same key changes nothing, because the machine may have missed the first response.
pub(super) fn join(draft: &mut Draft<'_>, called: &Name, key: KeyId, token: u64) -> Result<(), Rejection> {
    let known = find(draft, called);
    if known.as_ref().is_some_and(|it| it.key == Some(key)) {
        return Ok(());
    }
    if draft.record().spent_tokens.contains(&token) {
        return Err(Rejection::TokenSpent { server: called.clone() });
    }
    check_key(draft, known.as_ref().map_or(called, |it| &it.name), key)?;
    draft.extras.spent_token = Some(token);
    match known {
        // From now on the key keeps other machines out, so the list can be cleared. A forgotten machine may be the one
        // that joins.
        Some(known) => draft.put(Server { key: Some(key), forgotten_machines: Default::default(), ..known }),
        None => draft.create(Server { key: Some(key), ..unknown(called.clone()) })?,
    }
    Ok(())
}

fn find(draft: &Draft<'_>, called: &Name) -> Option<Server> {
    draft.all::<Server>().find(|it| it.name == *called || it.renamed_from.as_ref() == Some(called)).cloned()
}

fn unknown(name: Name) -> Server {
    let (machine_id, rails, forgotten_machines, renamed_from, key, labels, rail_mbps) = Default::default();
    let (spare, max_adapters) = (false, MAX_ADAPTERS_PER_SERVER as u32);
    Server {
        name,
        machine_id,
        rails,
        spare,
        max_adapters,
        forgotten_machines,
        renamed_from,
        key,
        labels,
        rail_mbps,
        description: Default::default(),
        shared_spare: false,
        evacuated: false,
        maintenance: false,
    }
}

/// Checks that the server has no other key, and that the key is neither another server's nor revoked.
fn check_key(draft: &Draft<'_>, name: &Name, key: KeyId) -> Result<(), Rejection> {
    let of_another = draft.all::<Server>().any(|it| it.key == Some(key) && it.name != *name);
    match draft.get::<Server>(name).and_then(|it| it.key) {
        Some(known) if known == key => Ok(()),
        Some(_) => Err(Rejection::ServerClaimed { server: name.clone() }),
        None if of_another || draft.base.is_revoked(key) => Err(Rejection::KeyRevoked { server: name.clone() }),
        None => Ok(()),
    }
}

fn check(draft: &Draft<'_>, server: &Server) -> Result<(), Rejection> {
    check_machine_text("server.machine_id", &server.machine_id)?;
    check_labels("server.labels", &server.labels)?;
    if server.spare && server.shared_spare {
        return Err(invalid("server.shared_spare", "a server cannot be both a dedicated and a shared spare"));
    }
    if let Some(rails) = &server.rails {
        check_rails("server.rails", rails, other_rails(draft, &Server::key(&server.name), *rails))?;
    }
    match server.max_adapters as usize {
        1..=MAX_ADAPTERS_PER_SERVER => Ok(()),
        other => {
            let problem = format!("{other} is out of range; 1 to {MAX_ADAPTERS_PER_SERVER} are allowed");
            Err(invalid("server.max_adapters", problem))
        }
    }
}

/// The profiles that took room on the server before the command.
fn occupants<'a>(draft: &Draft<'a>, server: &Name) -> impl Iterator<Item = &'a Profile> {
    let (record, names) = (draft.record(), draft.index().occupants.get(server));
    names.into_iter().flatten().filter_map(|name| record.profiles.get(name)).map(|versioned| &versioned.value)
}
