//! The applications that profiles may name. Only files on the server say what an application runs.

use std::collections::BTreeSet;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{MAX_DIGEST_NAME, Name};

use super::{CheckConfig, Problem};

/// Longer than the 90 s after which systemd kills a unit that does not stop.
const TIMEOUT_S: u64 = 120;

/// It is also stored with a running service, for the agent that has to stop it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApplicationConfig {
    pub name: Name,
    /// A systemd unit. A template, such as `web@.service`, gets the profile's name as its instance.
    pub unit: Option<String>,
    /// A program that takes the argument `start` or `stop`.
    pub script: Option<PathBuf>,
    #[serde(default = "timeout_s")]
    pub timeout_s: u64,
    /// The user who owns the data. The default is the unit's `User=`.
    #[serde(default)]
    pub user: Option<String>,
    #[serde(default, skip_serializing)]
    pub check: Option<CheckConfig>,
    /// A program that takes the argument `freeze` before the file systems are frozen, and `thaw` afterwards.
    #[serde(default, skip_serializing)]
    pub freeze_hook: Option<PathBuf>,
    /// Configuration files or directories that must be the same on a spare.
    #[serde(default, skip_serializing)]
    pub files: Vec<PathBuf>,
    /// Without a check, a start counts when the service has stayed up for this long.
    #[serde(default = "min_uptime_s")]
    pub min_uptime_s: u64,
    /// A failed service that has not stopped after this time is killed.
    #[serde(default = "kill_after_s")]
    pub kill_after_s: u64,
}

fn min_uptime_s() -> u64 {
    2
}

fn kill_after_s() -> u64 {
    10
}

fn timeout_s() -> u64 {
    TIMEOUT_S
}

impl ApplicationConfig {
    /// Whether all profiles would share one process, so that only one of them can use it.
    pub fn is_exclusive(&self) -> bool {
        self.unit.as_ref().is_some_and(|it| !it.contains("@."))
    }

    pub fn unit_for(&self, profile: &Name) -> Option<String> {
        Some(self.unit.as_ref()?.replace("@.", &format!("@{profile}.")))
    }

    fn problem(&self) -> Option<String> {
        let is_unit_name =
            |it: &str| !it.is_empty() && it.bytes().all(|it| it.is_ascii_alphanumeric() || b":_.-@\\".contains(&it));
        match (&self.unit, &self.script) {
            (None, None) | (Some(_), Some(_)) => Some("set either `unit` or `script`".to_owned()),
            (Some(unit), _) if !is_unit_name(unit) => Some(format!("{unit:?} is not the name of a systemd unit")),
            (Some(unit), _) if unit.ends_with('@') => {
                Some(format!("a template unit needs its suffix: \"{unit}.service\""))
            }
            (_, Some(script)) if !script.is_absolute() => {
                Some(format!("the script {script:?} is not an absolute path"))
            }
            _ if self.freeze_hook.as_ref().is_some_and(|hook| !hook.is_absolute()) => {
                Some("`freeze_hook` is not an absolute path".to_owned())
            }
            _ => {
                self.out_of_range().or_else(|| self.invalid_file()).or_else(|| self.check.as_ref()?.target(None).err())
            }
        }
    }

    fn invalid_file(&self) -> Option<String> {
        let file = self.files.iter().find(|file| !file.is_absolute() || file.as_os_str().len() > MAX_DIGEST_NAME)?;
        Some(format!("{file:?} in `files` is not an absolute path of at most {MAX_DIGEST_NAME} bytes"))
    }

    fn out_of_range(&self) -> Option<String> {
        let check = self.check.clone().unwrap_or_default();
        let numbers = [
            ("timeout_s", self.timeout_s, 1..=3600),
            ("min_uptime_s", self.min_uptime_s, 0..=3600),
            ("kill_after_s", self.kill_after_s, 1..=3600),
            ("check.interval_s", check.interval_s, 1..=3600),
            ("check.timeout_s", check.timeout_s, 1..=3600),
            ("check.failures", check.failures, 1..=100),
        ];
        let (key, _, range) = numbers.into_iter().find(|(_, value, range)| !range.contains(value))?;
        Some(format!("`{key}` must be {} to {}", range.start(), range.end()))
    }
}

pub(super) fn check_applications<'a>(applications: impl IntoIterator<Item = &'a ApplicationConfig>) -> Vec<Problem> {
    let mut found = Vec::new();
    let (mut names, mut units) = (BTreeSet::new(), BTreeSet::new());
    for it in applications {
        let is_new = names.insert(&it.name) && it.unit.as_ref().is_none_or(|unit| units.insert(unit));
        if let Some(problem) = it.problem().or((!is_new).then(|| "another entry has this name or unit".to_owned())) {
            found.push(Problem::new("applications", format!("application '{}': {problem}", it.name)));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(keys: &str) -> ApplicationConfig {
        toml::from_str(&format!("name = 'web'\n{keys}")).unwrap()
    }

    #[test]
    fn a_template_unit_gets_the_profile_as_its_instance() {
        let (template, plain, profile) =
            (parsed("unit = 'web@.service'"), parsed("unit = 'nginx'"), "web-1".parse().unwrap());
        assert_eq!(
            (template.unit_for(&profile).unwrap().as_str(), template.is_exclusive()),
            ("web@web-1.service", false)
        );
        assert_eq!((plain.unit_for(&profile).unwrap().as_str(), plain.is_exclusive()), ("nginx", true));
    }

    #[test]
    fn a_record_keeps_what_a_stop_needs() {
        let config = parsed("unit = 'a'\nuser = 'b'\nkill_after_s = 77\ncheck.port = 80");
        let read: ApplicationConfig = serde_json::from_str(&serde_json::to_string(&config).unwrap()).unwrap();
        assert_eq!(read, ApplicationConfig { check: None, ..config });
    }

    #[test]
    fn mistakes_are_named() {
        for (keys, words) in [
            ("", "either"),
            ("unit = 'a'\nscript = '/a'", "either"),
            ("unit = 'a b'", "not the name"),
            ("unit = 'web@'", "suffix"),
            ("script = 'web.sh'", "absolute"),
            ("script = '/a'\ntimeout_s = 0", "1 to 3600"),
            ("unit = 'a'\nfiles = ['redis.conf']", "absolute"),
            ("unit = 'a'\ncheck = {}", "exactly one"),
            ("unit = 'a'\ncheck = { port = 80, url = 'http://a' }", "exactly one"),
            ("unit = 'a'\ncheck = { port = 80, failures = 0 }", "`check.failures` must be"),
            ("unit = 'a'\ncheck.url = 'https://{address}/'", "curl"),
            ("unit = 'a'\ncheck.url = 'http://{address}:99999/'", "port"),
            ("unit = 'a'\ncheck.command = ['pg_isready']", "absolute"),
            ("unit = 'a'\ncheck.command = []", "absolute"),
            ("unit = 'a'\ncheck = { port = 80, starting_status = 503 }", "needs `url` or `command`"),
            ("unit = 'a'\ncheck = { url = 'http://a', starting_status = 200 }", "400 to 599"),
            ("unit = 'a'\ncheck = { command = ['/a'], starting_status = 127 }", "1 to 125"),
        ] {
            assert!(parsed(keys).problem().is_some_and(|it| it.contains(words)), "{keys}");
        }
        assert!(check_applications(&[parsed("script = '/a'"), parsed("script = '/b'")]).len() == 1);
    }
}
