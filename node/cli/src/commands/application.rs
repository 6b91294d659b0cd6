//! The mounts, service and spare settings that profiles and templates share: their options and their display.

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use comfy_table::Table;
use twinrail_proto::grpc::convert::{ApplicationFields, HasApplication};
use twinrail_proto::grpc::v1;

use super::mount;
use super::settings::{self, SettingOptions};
use crate::failure::Failure;
use crate::output::table;
use crate::spec::{edit_map, label};
use crate::text::{NOTHING, labels, or_nothing, word};

#[derive(Args, Clone, Debug)]
pub struct ApplicationOptions {
    /// Mount a file system, as NAME,size=SIZE or NAME,vhba=VHBA,lun=LUN (repeatable).
    ///
    /// With a size, the SAN's driver creates and maps the volume. The vHBA then defaults to hba0, and the format to ext4.
    /// A larger size alone grows an existing mount online, and keeps its other keys.
    ///
    /// The server mounts it on /mnt/twinrail/PROFILE/NAME. It replaces an existing mount with that name. Optional keys:
    /// partition=NUMBER, read-only, options=OPTION+OPTION. The options are dirsync, discard, lazytime, noatime,
    /// nodiratime, noexec and sync. With format=ext4 or format=xfs, a blank LUN is formatted before its first use. With
    /// `raw`, the path is a link to the block device, for a service that opens the disk itself.
    #[arg(long, value_parser = mount::parse)]
    mount: Vec<(String, v1::Mount)>,
    /// Remove a mount (repeatable). The data on the disk is kept.
    #[arg(long, value_name = "NAME")]
    remove_mount: Vec<String>,
    /// Application to start after the mounts. The server must define it.
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    service: Option<String>,
    /// Remove the service.
    #[arg(long, conflicts_with = "service")]
    no_service: bool,
    /// What happens to a profile when all directors have lost its server [default for a new profile or template: stay]
    #[arg(long, value_enum, value_name = "ACTION")]
    on_server_loss: Option<OnServerLoss>,
    /// Label that a spare server must have to take over (repeatable).
    #[arg(long, value_name = "KEY=VALUE", value_parser = label)]
    spare_label: Vec<(String, String)>,
    /// Stop requiring a label of spare servers (repeatable).
    #[arg(long, value_name = "KEY")]
    remove_spare_label: Vec<String>,
    /// The adapters belong to a virtual machine. The server provides them to QEMU, and does not use them itself.
    #[arg(long)]
    vm: bool,
    /// The adapters belong to the server (default).
    #[arg(long, conflicts_with = "vm")]
    no_vm: bool,
    #[command(flatten)]
    settings: SettingOptions,
}

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
enum OnServerLoss {
    /// The profile stays until an operator moves it.
    Stay,
    /// The profile moves to a spare server.
    Spare,
}

impl ApplicationOptions {
    /// Sets the given fields and keeps the others.
    pub fn apply_to<M: HasApplication>(&self, message: M) -> Result<M, Failure> {
        let mut fields = message.application_fields();
        let complete =
            |(name, given): &(String, v1::Mount)| (name.clone(), mount::over(given, fields.mounts.get(name)));
        let mounts: Vec<_> = self.mount.iter().map(complete).collect();
        edit_map("mount", &mut fields.mounts, &mounts, &self.remove_mount)?;
        edit_map("spare-label", &mut fields.spare_labels, &self.spare_label, &self.remove_spare_label)?;
        if self.no_service || self.service.is_some() {
            fields.service = self.service.clone().unwrap_or_default();
        }
        fields.vm = (fields.vm || self.vm) && !self.no_vm;
        fields.on_server_loss = match self.on_server_loss {
            Some(OnServerLoss::Stay) => v1::OnServerLoss::Stay.into(),
            Some(OnServerLoss::Spare) => v1::OnServerLoss::Spare.into(),
            None => fields.on_server_loss,
        };
        fields.set(&self.settings.stated());
        Ok(message.with_application(fields))
    }

    /// Whether an option undoes a setting, such as one that a new profile would inherit from its template.
    pub fn removes_settings(&self) -> bool {
        self.no_service
            || self.no_vm
            || self.settings.stated().removes_any()
            || self.on_server_loss == Some(OnServerLoss::Stay)
            || !(self.remove_mount.is_empty() && self.remove_spare_label.is_empty())
    }
}

/// The lines of `show`. A profile or template without an application has none.
pub fn setting_facts(message: &impl HasApplication) -> Vec<(&'static str, String)> {
    let ApplicationFields { mounts, service, on_server_loss, spare_labels, vm, .. } = message.application_fields();
    let to_spare = on_server_loss == i32::from(v1::OnServerLoss::Spare);
    let mut facts = Vec::from_iter((!service.is_empty()).then_some(("service", service)));
    if to_spare || !(facts.is_empty() && mounts.is_empty() && spare_labels.is_empty()) {
        facts.push(("on server loss", if to_spare { "spare" } else { "stay" }.to_owned()));
    }
    facts.extend((!spare_labels.is_empty()).then(|| ("spare labels", labels(&spare_labels))));
    facts.extend(settings::setting_facts(&message.application_fields()));
    facts.extend(vm.then(|| ("used by", "a virtual machine".to_owned())));
    facts
}

/// The step that has failed, or else the first one that is not done.
pub fn current_step(status: &v1::ApplicationStatus) -> Option<&v1::ApplicationStep> {
    let failed = status.steps.iter().find(|it| it.state() == v1::StepState::Failed);
    failed.or_else(|| status.steps.iter().find(|it| it.state() != v1::StepState::Done))
}

/// `running`, `starting (mounts)`, `FAILED (start)`.
pub fn state_text(status: Option<&v1::ApplicationStatus>) -> String {
    let Some(status) = status else { return NOTHING.to_owned() };
    let state = match status.state() {
        v1::ApplicationState::Unspecified => "unknown".to_owned(),
        v1::ApplicationState::Failed => "FAILED".to_owned(),
        state => word(state.as_str_name(), "APPLICATION_STATE_"),
    };
    current_step(status).map_or(state.clone(), |step| format!("{state} ({})", step.name))
}

/// A service may be running although its disks or networks do not work.
pub fn profile_state(profile: &v1::Profile) -> String {
    match &profile.application {
        Some(status) if status.state() == v1::ApplicationState::Running && profile.outage.is_some() => {
            "OUTAGE (service running)".to_owned()
        }
        status => state_text(status.as_ref()),
    }
}

/// The cell in `profile list`: `running, 2 restarts, MAINTENANCE`.
pub fn state_summary(profile: &v1::Profile) -> String {
    let mut parts = Vec::new();
    if let Some(status) = &profile.application {
        parts.push(profile_state(profile));
        match status.restarts {
            0 => {}
            1 => parts.push("1 restart".to_owned()),
            restarts => parts.push(format!("{restarts} restarts")),
        }
        parts.extend(status.recovery_problem.as_ref().map(|_| "NO RECOVERY".to_owned()));
        parts.extend(status.warnings.first().map(|_| "WARNING".to_owned()));
    } else if profile.outage.is_some() {
        parts.push("OUTAGE".to_owned());
    } else if profile.stopped {
        parts.push("stopped".to_owned());
    }
    parts.extend(profile.maintenance.then(|| "MAINTENANCE".to_owned()));
    or_nothing(&parts.join(", "))
}

pub fn step_part(status: &v1::ApplicationStatus) -> Option<(&'static str, Table)> {
    let rows = status.steps.iter().map(|step| {
        let (state, time) = match step.state() {
            v1::StepState::Done => ("done".to_owned(), format!("{} ms", step.ms)),
            v1::StepState::Failed => ("FAILED".to_owned(), format!("{} ms", step.ms)),
            state => (word(state.as_str_name(), "STEP_STATE_").replace('_', " "), NOTHING.to_owned()),
        };
        vec![step.name.clone(), state, time, step.problem.as_ref().map_or(NOTHING, |it| &it.text).to_owned()]
    });
    (!status.steps.is_empty()).then(|| ("application steps", table(&["STEP", "STATE", "TIME", "PROBLEM"], rows)))
}

#[cfg(test)]
pub mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: ApplicationOptions,
    }

    pub fn options(line: &str) -> ApplicationOptions {
        Line::parse_from(["twinrail"].into_iter().chain(line.split_whitespace())).options
    }

    #[test]
    fn options_change_only_what_they_name() {
        let all =
            "--mount a,vhba=h,lun=1 --mount b,vhba=h,lun=2 --service web --on-server-loss spare --spare-label r=1";
        let full = options(all).apply_to(v1::Template::default()).unwrap();
        let after = |line| options(line).apply_to(full.clone());
        assert_eq!(after("").unwrap(), full);
        let replaced = after("--mount a,vhba=h,lun=3").unwrap();
        assert_eq!((replaced.mounts["a"].lun, replaced.mounts["b"].lun), (3, 2));
        let none = "--remove-mount a --remove-mount b --no-service --on-server-loss stay --remove-spare-label r";
        assert_eq!(setting_facts(&after(none).unwrap()), []);
        assert!(matches!(after("--remove-mount c"), Err(Failure::Usage(text)) if text.contains("no such mount")));
    }

    #[test]
    fn the_list_shows_what_needs_attention() {
        assert_eq!(state_summary(&v1::Profile::default()), "-");
        assert_eq!(state_summary(&v1::Profile { stopped: true, ..Default::default() }), "stopped");
        let status = v1::ApplicationStatus {
            state: v1::ApplicationState::Failed.into(),
            restarts: 3,
            recovery_problem: Some(v1::Problem::default()),
            warnings: vec![v1::Problem::default()],
            ..Default::default()
        };
        let profile = v1::Profile { application: Some(status), maintenance: true, ..Default::default() };
        assert_eq!(state_summary(&profile), "FAILED, 3 restarts, NO RECOVERY, WARNING, MAINTENANCE");
    }
}
