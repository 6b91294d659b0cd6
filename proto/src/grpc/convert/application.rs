use std::collections::BTreeMap;

use crate::domain::{
    Application, DEFAULT_VHBA, LunNumber, Memory, Mount, MountOption, MoveProblem, MoveState, Name, OnFailure,
    OnServerLoss, PhaseTime, Priority, ProfileMove, ProfileNames, QuorumGrace, ResourceKind, RestartLimit, Settings,
    StatedSettings,
};
use crate::grpc::v1;
use crate::settings_table;

use super::settings::ApiValue;
use super::{Path, Problems, parse_name, read_map, reference, resource_name, timestamp};

/// A GPT has this many partition entries by default.
const MAX_PARTITION: u8 = 128;

/// A message with the fields of an [`Application`]: `Profile` or `Template`.
pub trait HasApplication {
    fn application_fields(&self) -> ApplicationFields;
    fn with_application(self, fields: ApplicationFields) -> Self;
}

macro_rules! has_application {
    ($Message:ident: $($field:ident),*) => {
        impl HasApplication for v1::$Message {
            fn application_fields(&self) -> ApplicationFields {
                ApplicationFields { $($field: self.$field.clone()),* }
            }

            fn with_application(self, fields: ApplicationFields) -> Self {
                Self { $($field: fields.$field,)* ..self }
            }
        }
    };
}

macro_rules! application_fields {
    (() $($(#[$attribute:meta])* $name:ident: $type:ty => $api:ident,)*) => {
        /// The fields of an [`Application`] in their API form.
        #[derive(Clone, Debug, Default, PartialEq)]
        pub struct ApplicationFields {
            pub mounts: BTreeMap<String, v1::Mount>,
            pub service: String,
            pub on_server_loss: i32,
            pub spare_labels: BTreeMap<String, String>,
            pub vm: bool,
            $(pub $api: <$type as ApiValue>::Api,)*
        }

        has_application!(Profile: mounts, service, on_server_loss, spare_labels, vm, $($api),*);
        has_application!(Template: mounts, service, on_server_loss, spare_labels, vm, $($api),*);

        impl ApplicationFields {
            /// Sets the stated settings and keeps the others.
            pub fn set(&mut self, stated: &StatedSettings) {
                $(if let Some(value) = &stated.$name {
                    self.$api = value.write();
                })*
            }
        }

        fn write_settings(settings: &Settings) -> ApplicationFields {
            ApplicationFields { $($api: settings.$name.write(),)* ..Default::default() }
        }

        fn read_settings(fields: &ApplicationFields, at: &Path<'_>, problems: &mut Problems) -> Option<Settings> {
            $(let $name = <$type>::read(&fields.$api, &at.field(stringify!($api)), problems);)*
            Some(Settings { $($name: $name?,)* })
        }
    };
}

settings_table!(application_fields!());

pub fn write_application(application: &Application) -> ApplicationFields {
    let Application { mounts, service, on_server_loss, spare_labels, vm, settings } = application;
    ApplicationFields {
        mounts: mounts.iter().map(|(name, mount)| (name.to_string(), write_mount(mount))).collect(),
        service: service.write(),
        on_server_loss: on_server_loss.write(),
        spare_labels: spare_labels.clone(),
        vm: *vm,
        ..write_settings(settings)
    }
}

pub fn read_application(message: &impl HasApplication, at: &Path<'_>, problems: &mut Problems) -> Option<Application> {
    let fields = message.application_fields();
    let mounts = read_map(fields.mounts.clone(), &at.field("mounts"), problems, read_mount);
    let service = ApiValue::read(&fields.service, &at.field("service"), problems);
    let on_server_loss = OnServerLoss::read(&fields.on_server_loss, &at.field("on_server_loss"), problems);
    let settings = read_settings(&fields, at, problems);
    Some(Application {
        mounts: mounts?,
        service: service?,
        on_server_loss: on_server_loss?,
        spare_labels: fields.spare_labels,
        vm: fields.vm,
        settings: settings?,
    })
}

fn write_mount(Mount { vhba, lun, partition, read_only, options, raw, format, size }: &Mount) -> v1::Mount {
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
        size_bytes: size.unwrap_or_default(),
    }
}

fn read_mount(message: v1::Mount, at: &Path<'_>, problems: &mut Problems) -> Option<Mount> {
    let v1::Mount { vhba, lun, partition, read_only, options, raw, format, size_bytes } = message;
    let size = Some(size_bytes).filter(|bytes| *bytes > 0);
    if size.is_some() && (lun != 0 || partition != 0 || read_only) {
        problems.add(&at.field("size_bytes"), "a mount with a size has no LUN or partition, and is not read-only");
        return None;
    }
    let vhba = if vhba.is_empty() && size.is_some() { DEFAULT_VHBA.to_owned() } else { vhba };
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
    let mount = Mount {
        vhba: vhba?,
        lun: lun?,
        partition: Some(number?).filter(|it| *it > 0),
        read_only,
        options: options?,
        raw,
        format: format?,
        size,
    };
    Some(mount.with_default_format())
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
