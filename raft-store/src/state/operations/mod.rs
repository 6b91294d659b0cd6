//! The operations on a draft, one file for each kind of resource. The files share only the draft and the common checks.

mod access_lists;
mod adapters;
pub(super) mod addresses;
mod applications;
mod batch;
mod bindings;
mod checks;
mod claims;
pub(super) mod delegation;
mod delete;
mod dependencies;
mod directors;
mod displacements;
mod homes;
mod luns;
mod move_records;
mod moves;
mod networks;
mod pools;
mod profiles;
mod qos_policies;
mod receipts;
mod rename;
mod repair;
mod replaced_machines;
mod servers;
mod storage;
mod templates;
mod users;
mod vhbas;
mod vms;
mod vnic_settings;
mod vnics;
mod volumes;

use twinrail_proto::domain::{AdapterKind, Director, Name, ResourceKey, ResourceKind, Server, Timing};

use super::answers::not_remembered;
use super::draft::Draft;
use super::limits::SERVER_LOST_AFTER_MS;
use super::{Command, Operation, Rejection, Vocabulary, rules};

pub(super) use homes::unfitness;

pub(super) fn run<'a>(draft: &mut Draft<'a>, command: &'a Command) -> Result<(), Rejection> {
    match &command.operation {
        Operation::RepeatAnswer => return Err(not_remembered(command)),
        Operation::TakeBack { operation, macs, wwns } => {
            draft.let_take_back(macs, wwns);
            run_on_machines(draft, operation)?;
        }
        other => run_on_machines(draft, other)?,
    }
    if command.rules >= rules::FORGET_DELETED_DEVICES {
        draft.forget_devices_of_deleted_adapters();
    }
    if command.rules >= rules::REPLACED_MACHINES {
        replaced_machines::settle(draft)?;
    }
    if command.rules >= rules::VOLUMES_OF_LUNS {
        volumes::follow_mounts(draft)?;
    }
    let begins_0_6 = draft.base.is_raised_to(Vocabulary::RELEASE_0_6, &command.operation);
    if command.rules >= rules::LOCAL_NAMES || begins_0_6 {
        rename::keep_local_names(draft, begins_0_6)?;
    }
    volumes::forget_unused(draft)?;
    luns::settle(draft)?;
    addresses::settle(draft)?;
    delegation::check_edited(draft)?;
    vms::check_edited(draft)?;
    dependencies::check_edited(draft)?;
    applications::check_edited(draft)?;
    storage::settle(draft, &command.operation)
}

fn run_on_machines(draft: &mut Draft<'_>, operation: &Operation) -> Result<(), Rejection> {
    use Operation::*;
    match operation {
        ApplyBatch(batch) => batch::run(draft, batch),
        Found { cluster } => found(draft, cluster),
        // `State::apply_for` has already corrected the time, because a draft's time cannot go back.
        CorrectTime => Ok(()),
        // Servers already get a revision this high, so the command is a repetition.
        Outrun { revision, .. } if draft.base.told_revision() >= *revision => Ok(()),
        Outrun { epoch, .. } => homes::outrun(draft, *epoch),
        Rest { macs, wwns } => {
            draft.rest(macs, wwns);
            Ok(())
        }
        SetTiming { timing, if_unset, before, server_lost_after_ms, quorum_grace } => {
            set_timing(draft, *timing, *if_unset, *before)?;
            draft.extras.quorum_grace = quorum_grace.filter(|grace| *grace != draft.base.quorum_grace());
            server_lost_after_ms.map_or(Ok(()), |it| set_server_lost_after(draft, it))
        }
        // `State::commit` applies these two operations, because their records are not part of a resource.
        ConfirmOff { machine } => check_machine(draft, machine),
        SettleGrace { .. } => Ok(()),
        CreateDirector(director) => directors::create(draft, director),
        UpdateDirector { director, if_match } => directors::update(draft, director, *if_match),
        SetAdminState { director, admin_state, if_match } => {
            directors::set_admin_state(draft, director, *admin_state, *if_match)
        }
        TransferLeadership { to } => draft.require::<Director>(to).map(drop),
        DeleteDirector { name, if_match } => directors::delete(draft, name, *if_match),
        ClaimDirector { id, store_id } => directors::claim(draft, *id, store_id),
        CreateServer(server) => servers::create(draft, server),
        UpdateServer { server, if_match } => servers::update(draft, server, *if_match),
        ForgetMachine { server, if_match } => servers::forget_machine(draft, server, *if_match),
        SetEvacuated { server, evacuated } => displacements::set_evacuated(draft, server, *evacuated),
        DeleteServer { name, if_match } => servers::delete(draft, name, *if_match),
        AttachServer { name, machine_id, rails, key } => servers::attach(draft, name, machine_id, *rails, *key),
        JoinServer { name, key, token } => servers::join(draft, name, *key, *token),
        CreateUser(user) => users::create(draft, user),
        UpdateUser { user, if_match } => users::update(draft, user, *if_match),
        CreateApiToken { user, name, token } => users::create_token(draft, user, name, *token),
        DeleteApiToken { user, name } => users::delete_token(draft, user, name),
        SetUserKey { user, key } => users::set_key(draft, user, *key),
        Finalize { level: _, luns, quorum_grace } => {
            draft.extras.quorum_grace =
                quorum_grace.filter(|grace| !grace.is_none() && draft.base.quorum_grace().is_none());
            luns::adopt(draft, luns)
        }
        NoteToken { .. } | NoteRefusal { .. } => Ok(()),
        // `State::commit` applies these operations, because problems and tasks are not resources.
        RecordProblems(_) | AcknowledgeProblem { .. } => Ok(()),
        ChangeTask(change) => draft.base.check_task_change(change),
        ChangeCa(change) => draft.base.check_ca_change(change),
        ChangeStorage(change) => storage::run(draft, change),
        CreateLan(lan) => networks::create_lan(draft, lan),
        UpdateLan { lan, if_match } => networks::update_lan(draft, lan, *if_match),
        CreateSan(san) => networks::create_san(draft, san),
        UpdateSan { san, if_match } => networks::update_san(draft, san, *if_match),
        ReleasePool { pool } => pools::check_release(draft, pool),
        CreatePool(pool) => pools::create(draft, pool),
        UpdatePool { pool, if_match } => pools::update(draft, pool, *if_match),
        CreateQosPolicy(policy) => qos_policies::create(draft, policy),
        UpdateQosPolicy { policy, if_match } => qos_policies::update(draft, policy, *if_match),
        UpdateQosRates { policy, if_match } => qos_policies::update_rates(draft, policy, *if_match),
        EnforceQosPolicies => qos_policies::enforce(draft),
        RecordLinkSpeeds(speeds) => {
            draft.extras.link_speeds = Some(speeds.clone());
            Ok(())
        }
        CreateAccessList(list) => access_lists::create(draft, list),
        UpdateAccessList { list, if_match } => access_lists::update(draft, list, *if_match),
        CreateTemplate(template) => templates::create(draft, template),
        UpdateTemplate { template, if_match } => templates::update(draft, template, *if_match),
        Rename { key, to, if_match } => rename::rename(draft, key, to, *if_match),
        RenameAdapter { profile, kind, name, to, if_match } => {
            rename::adapter(draft, profile, (*kind, name), to, *if_match)
        }
        Delete { key, if_match } => delete::delete(draft, key, *if_match),
        other => run_on_profiles(draft, other),
    }
}

fn run_on_profiles(draft: &mut Draft<'_>, operation: &Operation) -> Result<(), Rejection> {
    use Operation::*;
    match operation {
        CreateProfile { name, spec } => profiles::create(draft, name, spec),
        UpdateProfile { name, application, if_match, description } => {
            applications::update(draft, name, application, description, *if_match)
        }
        DeleteProfile { name, if_match } => profiles::delete(draft, name, *if_match),
        CreateVnic { profile, name, spec, if_match } => {
            adapters::check_addable(draft, profile, *if_match)?;
            vnics::add(draft, profile, name, spec, "vnic", None)
        }
        UpdateVnic { profile, name, spec, if_match } => vnics::update(draft, profile, name, spec, *if_match),
        SetVnicAddresses { profile, name, addresses, device_name, if_match } => {
            vnics::set_addresses(draft, profile, name, addresses.as_deref(), device_name.as_deref(), *if_match)
        }
        DeleteVnic { profile, name, if_match } => {
            adapters::delete(draft, profile, (AdapterKind::Vnic, name), *if_match)
        }
        CreateVhba { profile, name, spec, if_match } => {
            adapters::check_addable(draft, profile, *if_match)?;
            vhbas::add(draft, profile, name, spec, "vhba", None)
        }
        UpdateVhba { profile, name, spec, if_match } => vhbas::update(draft, profile, name, spec, *if_match),
        DeleteVhba { profile, name, if_match } => {
            adapters::delete(draft, profile, (AdapterKind::Vhba, name), *if_match)
        }
        BindProfile { profile, server, homes, if_match } => bindings::bind(draft, profile, server, homes, *if_match),
        ReleaseProfile { profile, to, if_match } => bindings::release(draft, profile, to.as_ref(), *if_match),
        DeferRelease { profile, release, if_match } => bindings::defer(draft, profile, release, *if_match),
        CancelRelease { profile, if_match } => bindings::cancel(draft, profile, *if_match),
        AdvanceMove { profile, step, if_match } => moves::advance(draft, profile, step, *if_match),
        ControlService { profile, action, if_match } => repair::control(draft, profile, *action, *if_match),
        Claim { profile, claims, if_match, volumes, luns } => {
            claims::replace(draft, profile, claims, *if_match)?;
            luns::change(draft, profile, luns)?;
            volumes::record(draft, profile, volumes)
        }
        AcceptVolume { profile, mount, if_match } => volumes::accept(draft, profile, mount, *if_match),
        AcceptLunVolume { profile, vhba, lun, if_match } => volumes::accept_lun(draft, profile, vhba, *lun, *if_match),
        KeepBinding { profile, server, since, renamed } => bindings::keep(draft, profile, server, *since, renamed),
        // `State::commit` applies this operation, because the set of awaited servers is not a resource.
        StopAwaiting { .. } => Ok(()),
        CompleteRelease { profile, from, homes, revision } => {
            bindings::complete_release(draft, profile, from, homes, *revision)
        }
        ChangeHomes { cause_note: _, moves, receipt } => homes::change(draft, moves, receipt.as_deref()),
        CompleteReceipt { failover, director, carrying, announced, phases, committed } => {
            receipts::complete(draft, failover, director, (carrying, announced), phases, *committed)
        }
        other => unreachable!("{other:?} is run on its own"),
    }
}

fn set_timing(draft: &mut Draft<'_>, timing: Timing, if_unset: bool, before: Option<Timing>) -> Result<(), Rejection> {
    let present = draft.record().timing.map(|it| it.now);
    if draft.rules >= rules::CONDITIONAL_TIMING && before.is_some() && present.is_some() && before != present {
        return Err(Rejection::TimingChanged);
    }
    timing.check().map_err(|(field, problem)| {
        checks::invalid(&format!("cluster.timing.{}", field.trim_end_matches("_ms")), problem)
    })?;
    let stays = present.is_some_and(|present| if_unset || present == timing);
    if !stays {
        draft.extras.timing = Some(timing);
    }
    Ok(())
}

fn check_machine(draft: &Draft<'_>, machine: &ResourceKey) -> Result<(), Rejection> {
    match machine.kind {
        ResourceKind::Director => draft.require::<Director>(&machine.name).map(drop),
        ResourceKind::Server => draft.require::<Server>(&machine.name).map(drop),
        _ => Err(checks::invalid("name", "must be a director or a server")),
    }
}

fn set_server_lost_after(draft: &mut Draft<'_>, ms: u64) -> Result<(), Rejection> {
    if !SERVER_LOST_AFTER_MS.contains(&ms) {
        return Err(checks::invalid("cluster.server_lost_after", "must be 2 seconds to 1 hour"));
    }
    draft.extras.server_lost_after_ms = (u128::from(ms) != draft.base.server_lost_after().as_millis()).then_some(ms);
    Ok(())
}

/// Sets the cluster's name. Repeating the same name changes nothing, because every director of a new cluster may
/// propose it.
fn found(draft: &mut Draft<'_>, cluster: &str) -> Result<(), Rejection> {
    if let Some(present) = &draft.record().cluster {
        return match present.as_str() == cluster {
            true => Ok(()),
            false => Err(Rejection::OtherCluster { present: present.clone(), asked: cluster.to_owned() }),
        };
    }
    draft.extras.cluster = Some(Name::new(cluster).map_err(|error| checks::invalid("cluster", error))?);
    Ok(())
}
