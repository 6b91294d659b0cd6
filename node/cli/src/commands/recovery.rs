//! The recovery settings that profiles and templates share: their options and their display.

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use twinrail_proto::domain::{DEFAULT_RESTARTS, MAX_RESTARTS, Memory, Name, QuorumGrace};
use twinrail_proto::grpc::convert::{ApplicationFields, write_grace};
use twinrail_proto::grpc::v1;

use super::grace;
use crate::text::time;

#[derive(Args, Clone, Debug)]
pub struct RecoveryOptions {
    /// What happens when the service exits, fails its check or does not start [default for a new profile or template:
    /// restart]
    ///
    /// An updating template has no default. Without `restart` or `move`, it leaves the choice to each profile.
    #[arg(long, value_enum, value_name = "ACTION")]
    on_failure: Option<OnFailure>,
    /// Maximum number of automatic restarts on one server: 1 to 100, or 0 for the default of 3.
    ///
    /// The count is reset when the service has worked for 5 minutes.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(..=i64::from(MAX_RESTARTS)))]
    max_restarts: Option<u32>,
    /// Group whose profiles belong on different servers. Automatic moves and evacuations keep them apart.
    #[arg(long, value_name = "GROUP", value_parser = NonEmptyStringValueParser::new())]
    apart: Option<String>,
    /// Leave the --apart group.
    #[arg(long, conflicts_with = "apart")]
    no_apart: bool,
    /// After an automatic move, make the old server a spare if it has no other profile.
    #[arg(long)]
    spare_old_server: bool,
    /// Do not make the old server a spare after an automatic move (default).
    #[arg(long, conflicts_with = "spare_old_server")]
    no_spare_old_server: bool,
    /// Suspend checks, restarts, remounts and automatic moves, including the takeover of a lost server.
    #[arg(long)]
    maintenance: bool,
    /// End the maintenance.
    #[arg(long, conflicts_with = "maintenance")]
    no_maintenance: bool,
    /// Time for which the traffic continues without a quorum, such as 7d, or 0 to stop it with the lease.
    ///
    /// By default the cluster's value applies, or 0 with --on-server-loss spare and three or more directors. While a
    /// director is unreachable, a grace delays a move from a silent server, including the takeover by a spare.
    #[arg(long, value_name = "TIME")]
    quorum_grace: Option<QuorumGrace>,
    /// Return to the default of --quorum-grace.
    #[arg(long, conflicts_with = "quorum_grace")]
    default_quorum_grace: bool,
    /// Profiles that the service needs, separated by commas, or `none`. It replaces the present list.
    ///
    /// While one of them is not running, the service is not started, and its failures use no restart and cause no move.
    #[arg(long, value_name = "PROFILES", value_delimiter = ',', value_parser = dependency)]
    after: Vec<String>,
    /// Memory that the profile needs on a server, such as 48GiB, or 0 for none.
    ///
    /// The cluster chooses only servers that have this much left. It does not limit what the service uses.
    #[arg(long, value_name = "SIZE")]
    memory: Option<Memory>,
    /// Which profiles get the room on spares first [default for a new profile or template: normal]
    #[arg(long, value_enum)]
    priority: Option<Priority>,
}

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
enum Priority {
    High,
    Normal,
    Low,
}

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
enum OnFailure {
    /// Report the failure. Only a failed start is retried.
    Nothing,
    /// Restart the service, up to --max-restarts times.
    Restart,
    /// Restart the service, and then move the profile to a spare server, up to 3 times.
    Move,
}

/// The value of `--after` that clears the list. A profile of this name can be given as `profiles/none`.
const NONE: &str = "none";
const PROFILES: &str = "profiles/";

fn dependency(text: &str) -> Result<String, String> {
    let text = text.trim();
    if text == NONE {
        return Ok(NONE.to_owned());
    }
    let name = Name::new(text.strip_prefix(PROFILES).unwrap_or(text)).map_err(|error| error.to_string())?;
    Ok(format!("{PROFILES}{name}"))
}

impl RecoveryOptions {
    /// Sets the given fields and keeps the others.
    pub fn apply_to(&self, fields: &mut ApplicationFields) {
        fields.on_failure = match self.on_failure {
            Some(OnFailure::Nothing) => v1::OnFailure::Nothing.into(),
            Some(OnFailure::Restart) => v1::OnFailure::Restart.into(),
            Some(OnFailure::Move) => v1::OnFailure::Move.into(),
            None => fields.on_failure,
        };
        fields.max_restarts = self.max_restarts.unwrap_or(fields.max_restarts);
        if self.no_apart || self.apart.is_some() {
            fields.apart = self.apart.clone().unwrap_or_default();
        }
        fields.spare_old_server = (fields.spare_old_server || self.spare_old_server) && !self.no_spare_old_server;
        fields.maintenance = (fields.maintenance || self.maintenance) && !self.no_maintenance;
        if self.default_quorum_grace || self.quorum_grace.is_some() {
            fields.quorum_grace = self.quorum_grace.map(write_grace);
        }
        if !self.after.is_empty() {
            fields.after = self.after.iter().filter(|name| *name != NONE).cloned().collect();
        }
        fields.memory_bytes = self.memory.map_or(fields.memory_bytes, Memory::bytes);
        fields.priority = match self.priority {
            Some(Priority::High) => v1::ProfilePriority::High.into(),
            Some(Priority::Normal) => v1::ProfilePriority::Unspecified.into(),
            Some(Priority::Low) => v1::ProfilePriority::Low.into(),
            None => fields.priority,
        };
    }

    pub fn removes_settings(&self) -> bool {
        self.on_failure == Some(OnFailure::Nothing)
            || self.max_restarts == Some(0)
            || self.no_apart
            || self.no_spare_old_server
            || self.no_maintenance
            || self.default_quorum_grace
            || self.after.iter().any(|name| name == NONE)
            || self.memory == Some(Memory::NONE)
            || self.priority == Some(Priority::Normal)
    }
}

/// Whether the profile has a value for each recovery setting of the template.
pub fn has_all_settings(profile: &v1::Profile, template: &v1::Template) -> bool {
    (restarts(profile.on_failure()) || !restarts(template.on_failure()))
        && (profile.max_restarts > 0 || template.max_restarts == 0)
        && (!profile.apart.is_empty() || template.apart.is_empty())
        && (profile.spare_old_server || !template.spare_old_server)
        && (profile.maintenance || !template.maintenance)
        && (profile.quorum_grace.is_some() || template.quorum_grace.is_none())
        && template.after.iter().all(|name| profile.after.contains(name))
        && (profile.memory_bytes > 0 || template.memory_bytes == 0)
        && (unusual_priority(profile.priority).is_some() || unusual_priority(template.priority).is_none())
}

fn unusual_priority(priority: i32) -> Option<&'static str> {
    match v1::ProfilePriority::try_from(priority).ok()? {
        v1::ProfilePriority::High => Some("high"),
        v1::ProfilePriority::Low => Some("low"),
        v1::ProfilePriority::Unspecified | v1::ProfilePriority::Normal => None,
    }
}

fn restarts(on_failure: v1::OnFailure) -> bool {
    matches!(on_failure, v1::OnFailure::Restart | v1::OnFailure::Move)
}

pub fn restart_limit(max_restarts: u32) -> u32 {
    if max_restarts == 0 { DEFAULT_RESTARTS } else { max_restarts }
}

/// The lines of `show` about the settings.
pub fn setting_facts(fields: &ApplicationFields) -> Vec<(&'static str, String)> {
    let on_failure = v1::OnFailure::try_from(fields.on_failure).unwrap_or_default();
    let action = match on_failure {
        v1::OnFailure::Unspecified | v1::OnFailure::Nothing => "nothing",
        v1::OnFailure::Restart => "restart",
        v1::OnFailure::Move => "restart, then move",
    };
    let mut facts = Vec::new();
    // A restart is the default, and means nothing without a service.
    let is_relevant = on_failure == v1::OnFailure::Move || !fields.service.is_empty();
    if is_relevant {
        facts.push(("on failure", action.to_owned()));
    }
    if is_relevant && restarts(on_failure) || fields.max_restarts > 0 {
        facts.push(("max restarts", restart_limit(fields.max_restarts).to_string()));
    }
    if !fields.apart.is_empty() {
        facts.push(("apart", fields.apart.clone()));
    }
    if !fields.after.is_empty() {
        let names: Vec<&str> = fields.after.iter().map(|name| name.trim_start_matches(PROFILES)).collect();
        facts.push(("starts after", names.join(", ")));
    }
    facts.extend((fields.memory_bytes > 0).then(|| ("memory", Memory::roughly(fields.memory_bytes))));
    facts.extend(unusual_priority(fields.priority).map(|priority| ("priority", priority.to_owned())));
    if fields.spare_old_server {
        facts.push(("old server", "becomes a spare after an automatic move".to_owned()));
    }
    facts.extend(fields.quorum_grace.map(grace::setting_fact));
    if fields.maintenance {
        facts.push(("MAINTENANCE", "checks, restarts, remounts and automatic moves are suspended".to_owned()));
    }
    facts
}

/// The lines of `profile show` below the application's state.
pub fn status_facts(status: &v1::ApplicationStatus) -> Vec<(&'static str, String)> {
    let mut facts = Vec::new();
    if status.restarts > 0 {
        facts.push(("restarts", status.restarts.to_string()));
    }
    facts.extend(status.check.as_ref().map(|check| ("check", check_text(check))));
    if let Some(failure) = &status.last_failure {
        facts.push(("last failure", format!("{}: {}", time(status.last_failure_time.as_ref()), failure.text)));
    }
    facts.extend(status.recovery_problem.iter().map(|problem| ("NO RECOVERY", problem.text.clone())));
    facts.extend(status.warnings.iter().map(|warning| ("WARNING", warning.text.clone())));
    facts
}

fn check_text(check: &v1::ServiceCheck) -> String {
    let last_pass = match &check.last_pass_time {
        Some(passed) => format!("last passed {}", time(Some(passed))),
        None => "not seen to pass".to_owned(),
    };
    match check.state() {
        v1::CheckState::Passing => format!("passed within the last {} s", check.interval.unwrap_or_default().seconds),
        v1::CheckState::Failing => format!("FAILING, {last_pass}"),
        v1::CheckState::NotRunning | v1::CheckState::Unspecified => format!("not running, {last_pass}"),
        v1::CheckState::None => "none, so a hang is not noticed".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::application::HasApplication;
    use super::super::application::tests::options;
    use super::*;

    const ALL: &str = "--on-failure move --max-restarts 5 --apart db --spare-old-server --maintenance --after a,b \
        --memory 1.5G --priority low";
    const REMOVALS: [&str; 8] = [
        "--on-failure nothing",
        "--max-restarts 0",
        "--no-apart",
        "--no-spare-old-server",
        "--no-maintenance",
        "--after none",
        "--memory 0",
        "--priority normal",
    ];

    #[test]
    fn each_setting_is_kept_until_an_option_removes_it() {
        let template = options(ALL).apply_to(v1::Template::default()).unwrap();
        let profile = options(ALL).apply_to(v1::Profile::default()).unwrap();
        let after = |line: &str| options(line).apply_to(profile.clone()).unwrap();
        assert_eq!(after(""), profile);
        assert!(has_all_settings(&profile, &template));
        assert!(!options(ALL).removes_settings());
        for line in REMOVALS {
            assert!(options(line).removes_settings(), "{line}");
            assert!(!has_all_settings(&after(line), &template), "{line}");
        }
        assert_eq!(setting_facts(&after(&REMOVALS.join(" ")).application_fields()), []);
    }
}
