use std::collections::{BTreeMap, BTreeSet};

use crate::domain::{
    Application, LunNumber, MAX_DEPENDENCIES, MAX_RESTARTS, Memory, Mount, MountOption, MoveProblem, MoveState, Name,
    OnFailure, OnServerLoss, PhaseTime, Priority, ProfileMove, Recovery, ResourceKind,
};
use crate::grpc::v1;

use super::{
    Path, Problems, parse_name, parse_reference, read_grace, read_map, reference, resource_name, timestamp, write_grace,
};

/// A GPT has this many partition entries by default.
const MAX_PARTITION: u8 = 128;

/// The fields of an [`Application`], which `Profile` and `Template` both have.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ApplicationFields {
    pub mounts: BTreeMap<String, v1::Mount>,
    pub service: String,
    pub on_server_loss: i32,
    pub spare_labels: BTreeMap<String, String>,
    pub vm: bool,
    pub on_failure: i32,
    pub max_restarts: u32,
    pub apart: String,
    pub spare_old_server: bool,
    pub maintenance: bool,
    pub quorum_grace: Option<prost_types::Duration>,
    pub after: Vec<String>,
    pub memory_bytes: u64,
    pub priority: i32,
}

pub fn write_application(application: &Application) -> ApplicationFields {
    let Application { mounts, service, on_server_loss, spare_labels, vm, recovery } = application;
    let Recovery {
        on_failure,
        max_restarts,
        apart,
        spare_old_server,
        maintenance,
        quorum_grace,
        after,
        memory,
        priority,
    } = recovery;
    let on_failure = match on_failure {
        OnFailure::Nothing => v1::OnFailure::Nothing,
        OnFailure::Restart => v1::OnFailure::Restart,
        OnFailure::Move => v1::OnFailure::Move,
    };
    let on_server_loss = match on_server_loss {
        OnServerLoss::Stay => v1::OnServerLoss::Stay,
        OnServerLoss::Spare => v1::OnServerLoss::Spare,
    };
    ApplicationFields {
        mounts: mounts.iter().map(|(name, it)| (name.to_string(), write_mount(it))).collect(),
        service: service.as_ref().map(Name::to_string).unwrap_or_default(),
        on_server_loss: on_server_loss.into(),
        spare_labels: spare_labels.clone(),
        vm: *vm,
        on_failure: on_failure.into(),
        max_restarts: max_restarts.unwrap_or_default(),
        apart: apart.as_ref().map(Name::to_string).unwrap_or_default(),
        spare_old_server: *spare_old_server,
        maintenance: *maintenance,
        quorum_grace: quorum_grace.map(write_grace),
        after: after.iter().map(|name| resource_name(ResourceKind::Profile, name)).collect(),
        memory_bytes: memory.bytes(),
        priority: write_priority(*priority).into(),
    }
}

pub fn read_application(fields: ApplicationFields, at: &Path<'_>, problems: &mut Problems) -> Option<Application> {
    let ApplicationFields {
        mounts,
        service,
        on_server_loss,
        spare_labels,
        vm,
        on_failure,
        max_restarts,
        apart,
        spare_old_server,
        maintenance,
        quorum_grace,
        after,
        memory_bytes,
        priority,
    } = fields;
    let mounts = read_map(mounts, &at.field("mounts"), problems, read_mount);
    let service = read_optional_name(&service, &at.field("service"), problems);
    let on_server_loss = match v1::OnServerLoss::try_from(on_server_loss) {
        Ok(v1::OnServerLoss::Unspecified | v1::OnServerLoss::Stay) => Ok(OnServerLoss::Stay),
        Ok(v1::OnServerLoss::Spare) => Ok(OnServerLoss::Spare),
        Err(_) => Err("must be ON_SERVER_LOSS_STAY or ON_SERVER_LOSS_SPARE"),
    };
    let on_server_loss = problems.check(&at.field("on_server_loss"), on_server_loss);
    let on_failure = problems.check(&at.field("on_failure"), read_on_failure(on_failure));
    let max_restarts = problems.check(&at.field("max_restarts"), read_max_restarts(max_restarts));
    let apart = read_optional_name(&apart, &at.field("apart"), problems);
    let quorum_grace = match quorum_grace {
        Some(grace) => read_grace(grace, &at.field("quorum_grace"), problems).map(Some),
        None => Some(None),
    };
    let after = read_dependencies(&after, &at.field("after"), problems);
    let memory = problems.check(&at.field("memory_bytes"), Memory::try_from(memory_bytes));
    let priority = problems.check(&at.field("priority"), read_priority(priority));
    let recovery = Recovery {
        on_failure: on_failure?,
        max_restarts: max_restarts?,
        apart: apart?,
        spare_old_server,
        maintenance,
        quorum_grace: quorum_grace?,
        after: after?,
        memory: memory?,
        priority: priority?,
    };
    Some(Application {
        mounts: mounts?,
        service: service?,
        on_server_loss: on_server_loss?,
        spare_labels,
        vm,
        recovery,
    })
}

fn read_optional_name(text: &str, at: &Path<'_>, problems: &mut Problems) -> Option<Option<Name>> {
    if text.is_empty() { Some(None) } else { parse_name(text, at, problems).map(Some) }
}

fn read_dependencies(names: &[String], at: &Path<'_>, problems: &mut Problems) -> Option<BTreeSet<Name>> {
    if names.len() > MAX_DEPENDENCIES {
        problems.add(at, format!("has {} profiles; the limit is {MAX_DEPENDENCIES}", names.len()));
        return None;
    }
    names.iter().map(|name| parse_reference(ResourceKind::Profile, name, at, problems)).collect()
}

fn read_on_failure(value: i32) -> Result<OnFailure, &'static str> {
    match v1::OnFailure::try_from(value) {
        Ok(v1::OnFailure::Unspecified | v1::OnFailure::Nothing) => Ok(OnFailure::Nothing),
        Ok(v1::OnFailure::Restart) => Ok(OnFailure::Restart),
        Ok(v1::OnFailure::Move) => Ok(OnFailure::Move),
        Err(_) => Err("must be ON_FAILURE_NOTHING, ON_FAILURE_RESTART or ON_FAILURE_MOVE"),
    }
}

/// The default is left out, so that the messages of profiles without a priority are as before.
fn write_priority(priority: Priority) -> v1::ProfilePriority {
    match priority {
        Priority::High => v1::ProfilePriority::High,
        Priority::Normal => v1::ProfilePriority::Unspecified,
        Priority::Low => v1::ProfilePriority::Low,
    }
}

fn read_priority(value: i32) -> Result<Priority, &'static str> {
    match v1::ProfilePriority::try_from(value) {
        Ok(v1::ProfilePriority::High) => Ok(Priority::High),
        Ok(v1::ProfilePriority::Unspecified | v1::ProfilePriority::Normal) => Ok(Priority::Normal),
        Ok(v1::ProfilePriority::Low) => Ok(Priority::Low),
        Err(_) => Err("must be PROFILE_PRIORITY_HIGH, PROFILE_PRIORITY_NORMAL or PROFILE_PRIORITY_LOW"),
    }
}

fn read_max_restarts(value: u32) -> Result<Option<u32>, String> {
    match value {
        0 => Ok(None),
        1..=MAX_RESTARTS => Ok(Some(value)),
        _ => Err(format!("{value} is out of range; use 1 to {MAX_RESTARTS}, or 0 for the default")),
    }
}

fn write_mount(Mount { vhba, lun, partition, read_only, options, raw, format }: &Mount) -> v1::Mount {
    let options = options.iter().map(ToString::to_string).collect();
    let partition = partition.map_or(0, u32::from);
    let format = format.map(|kind| kind.to_string()).unwrap_or_default();
    v1::Mount {
        vhba: vhba.to_string(),
        lun: lun.get().into(),
        partition,
        read_only: *read_only,
        options,
        raw: *raw,
        format,
    }
}

fn read_mount(message: v1::Mount, at: &Path<'_>, problems: &mut Problems) -> Option<Mount> {
    let v1::Mount { vhba, lun, partition, read_only, options, raw, format } = message;
    if !format.is_empty() && (raw || read_only || partition != 0) {
        problems.add(&at.field("format"), "a partition, a raw disk or a read-only mount cannot be formatted");
        return None;
    }
    let format = problems.check(&at.field("format"), (!format.is_empty()).then(|| format.parse()).transpose());
    if raw && (read_only || !options.is_empty()) {
        problems.add(&at.field("raw"), "a raw disk is not mounted, so it cannot be read-only or have options");
        return None;
    }
    let options: Result<_, _> = options.iter().map(|option| option.parse::<MountOption>()).collect();
    let options = problems.check(&at.field("options"), options);
    let vhba = parse_name(&vhba, &at.field("vhba"), problems);
    let lun = problems.check(&at.field("lun"), LunNumber::new(lun));
    let number = u8::try_from(partition).ok().filter(|it| *it <= MAX_PARTITION);
    let out_of_range = || format!("{partition} is out of range; use 1 to {MAX_PARTITION}, or 0 for the whole LUN");
    let number = problems.check(&at.field("partition"), number.ok_or_else(out_of_range));
    Some(Mount {
        vhba: vhba?,
        lun: lun?,
        partition: Some(number?).filter(|it| *it > 0),
        read_only,
        options: options?,
        raw,
        format: format?,
    })
}

pub fn write_profile_move(profile: &Name, record: &ProfileMove) -> v1::ProfileMove {
    let ProfileMove { from, to, state, server_lost, live, began, steps, problem, failure } = record;
    let state = match state {
        MoveState::InProgress => v1::MoveState::InProgress,
        MoveState::Returning => v1::MoveState::Returning,
        MoveState::Done => v1::MoveState::Done,
        MoveState::Failed => v1::MoveState::Failed,
        MoveState::Stayed => v1::MoveState::Stayed,
    };
    v1::ProfileMove {
        profile: resource_name(ResourceKind::Profile, profile),
        from: resource_name(ResourceKind::Server, from),
        to: reference(ResourceKind::Server, to.as_ref()),
        state: state.into(),
        server_lost: *server_lost,
        live: *live,
        begin_time: Some(timestamp(*began)),
        steps: steps.iter().map(|PhaseTime { phase, ms }| v1::PhaseTime { phase: phase.clone(), ms: *ms }).collect(),
        problem: problem.as_ref().map(write_move_problem),
        failure: failure.as_ref().map(write_move_problem),
    }
}

pub fn write_move_problem(MoveProblem { reason, text }: &MoveProblem) -> v1::Problem {
    v1::Problem { reason: v1::Reason::from_str_name(reason).unwrap_or(v1::Reason::Unknown).into(), text: text.clone() }
}
