//! The options for the table of settings that profiles and templates share, and the display of those settings.

use clap::{Args, ValueEnum};
use twinrail_proto::domain::{
    self, DEFAULT_RESTARTS, MAX_RESTARTS, Memory, Name, QuorumGrace, RestartLimit, StatedSettings,
};
use twinrail_proto::grpc::convert::ApplicationFields;
use twinrail_proto::grpc::v1;

use super::grace;
use crate::text::time;

#[derive(Args, Clone, Debug)]
pub struct SettingOptions {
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
    #[arg(long, value_name = "GROUP")]
    apart: Option<Name>,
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
    after: Vec<Dependency>,
    /// Memory that the profile needs on a server, such as 48GiB, or 0 for none.
    ///
    /// The cluster chooses only servers that have this much left. With --own-network, it also limits the service.
    #[arg(long, value_name = "SIZE")]
    memory: Option<Memory>,
    /// Which profiles get the room on spares first [default for a new profile or template: normal]
    #[arg(long, value_enum)]
    priority: Option<Priority>,
    /// Give the vNICs and the service a network namespace of their own.
    ///
    /// Device names, addresses and ports then do not clash with those of other profiles on the server. Changing this
    /// restarts the service of a deployed profile.
    #[arg(long)]
    own_network: bool,
    /// Use the server's network (default).
    #[arg(long, conflicts_with = "own_network")]
    no_own_network: bool,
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

/// A value of `--after`. `None` stands for [`NONE`].
#[derive(Clone, Debug)]
struct Dependency(Option<Name>);

fn dependency(text: &str) -> Result<Dependency, String> {
    let text = text.trim();
    let name = (text != NONE).then(|| Name::new(text.strip_prefix(PROFILES).unwrap_or(text)));
    name.transpose().map(Dependency).map_err(|error| error.to_string())
}

impl SettingOptions {
    pub fn stated(&self) -> StatedSettings {
        StatedSettings {
            on_failure: self.on_failure.map(|action| match action {
                OnFailure::Nothing => domain::OnFailure::Nothing,
                OnFailure::Restart => domain::OnFailure::Restart,
                OnFailure::Move => domain::OnFailure::Move,
            }),
            max_restarts: self.max_restarts.map(|limit| RestartLimit((limit > 0).then_some(limit))),
            apart: set_or_cleared(self.apart.clone(), self.no_apart),
            spare_old_server: switched(self.spare_old_server, self.no_spare_old_server),
            maintenance: switched(self.maintenance, self.no_maintenance),
            quorum_grace: set_or_cleared(self.quorum_grace, self.default_quorum_grace),
            after: (!self.after.is_empty()).then(|| self.after.iter().filter_map(|name| name.0.clone()).collect()),
            memory: self.memory,
            own_network: switched(self.own_network, self.no_own_network),
            priority: self.priority.map(|priority| match priority {
                Priority::High => domain::Priority::High,
                Priority::Normal => domain::Priority::Normal,
                Priority::Low => domain::Priority::Low,
            }),
        }
    }
}

/// What a pair such as `--maintenance` and `--no-maintenance` states.
fn switched(on: bool, off: bool) -> Option<bool> {
    (on || off).then_some(on)
}

/// What a pair such as `--apart GROUP` and `--no-apart` states.
fn set_or_cleared<T>(value: Option<T>, is_cleared: bool) -> Option<Option<T>> {
    (is_cleared || value.is_some()).then_some(value)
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
    facts.extend(fields.own_network.then(|| ("network", "its own".to_owned())));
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
    use twinrail_proto::grpc::convert::HasApplication;

    use super::super::application::tests::options;
    use super::super::profile_edit::has_all_settings;
    use super::*;

    const ALL: &str = "--on-failure move --max-restarts 5 --apart db --spare-old-server --maintenance --after a,b \
        --memory 1.5G --priority low --own-network";
    const REMOVALS: [&str; 9] = [
        "--no-own-network",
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
