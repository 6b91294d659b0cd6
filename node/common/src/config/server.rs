use std::net::IpAddr;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use twinrail_proto::domain::{Memory, Name, RailAddresses};

use super::application::{ApplicationConfig, check_applications};
use super::drop_ins::Definitions;
use super::rail::check_rails;
use super::security::{Mode, ServerSecurity, check_section, folder};
use super::{
    Check, DatapathSetting, Problem, RailChoice, Rails, Telemetry, TimingSettings, Trial, Verbs, VmUser, check_cluster,
    check_directors, check_path, problem_if,
};

/// `twinrail server --config FILE`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServerConfig {
    /// The cluster's name.
    pub cluster: String,
    /// The server's name in the cluster.
    pub name: Name,
    /// Where the agent keeps which machine it is.
    pub state_dir: PathBuf,
    pub rails: Rails,
    #[serde(default)]
    pub rail: RailChoice,
    #[serde(default)]
    pub verbs: Verbs,
    #[serde(default)]
    pub carrier: DatapathSetting,
    /// Directors to start with; the agent learns of the others from them.
    pub directors: Vec<KnownDirector>,
    /// `None` only in a file that is refused.
    pub security: Option<ServerSecurity>,
    #[serde(default)]
    pub timing: TimingSettings,
    #[serde(default)]
    pub vhba: VhbaSettings,
    /// A profile's mounts are `PROFILE/NAME` in here.
    #[serde(default = "mount_dir")]
    pub mount_dir: PathBuf,
    /// How long the I/O of a vHBA with mounts waits for a director or the array. `None`: without a limit.
    pub mount_timeout_s: Option<u64>,
    /// The watchdog device that resets the server if the agent fails to stop a protected service.
    pub watchdog: Option<PathBuf>,
    /// The memory that is not offered to profiles.
    #[serde(default = "reserved_memory")]
    pub reserved_memory: Memory,
    /// Set by the boot image: the agent runs from memory, and its application `os` boots a profile's LUN.
    #[serde(default)]
    pub diskless: bool,
    #[serde(default)]
    pub vm_user: VmUser,
    #[serde(default)]
    pub applications: Vec<ApplicationConfig>,
    /// Its `*.toml` files define further applications.
    #[serde(default = "application_dir")]
    pub application_dir: PathBuf,
    #[serde(default)]
    pub telemetry: Telemetry,
    #[serde(default)]
    pub trial: Trial,
}

fn reserved_memory() -> Memory {
    Memory::GIB
}

fn application_dir() -> PathBuf {
    "/etc/twinrail/applications.d".into()
}

fn mount_dir() -> PathBuf {
    "/mnt/twinrail".into()
}

/// How the LUNs of this server's vHBAs are offered to its programs.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct VhbaSettings {
    /// Exports are sockets `PROFILE/VHBA/lunN.sock` in here.
    pub run_dir: PathBuf,
    /// How long I/O waits for a director before it fails. See [`VhbaSettings::timeouts_s`] for the default.
    pub io_timeout_s: Option<u64>,
    /// How long I/O waits for an unreachable array.
    pub array_timeout_s: Option<u64>,
    /// Whether each LUN is a block device as well: a loop device on a file that the agent serves.
    pub device_nodes: bool,
    /// Whether each LUN is a SCSI disk, instead of a loop device.
    pub scsi_disks: bool,
    /// Who may connect to an export: permissions of its socket, in octal.
    pub socket_mode: SocketMode,
    /// Whether a second process has the disks, so that they outlive the agent.
    pub holder: bool,
    /// Whether a vHBA may poll for quick responses.
    pub poll: bool,
}

impl Default for VhbaSettings {
    fn default() -> Self {
        Self {
            run_dir: "/run/twinrail".into(),
            io_timeout_s: None,
            array_timeout_s: None,
            device_nodes: false,
            scsi_disks: false,
            socket_mode: SocketMode(0o600),
            holder: true,
            poll: true,
        }
    }
}

/// Permissions of a file; text: octal digits, as `chmod` takes them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct SocketMode(pub u32);

impl TryFrom<String> for SocketMode {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let octal = text.bytes().all(|it| it.is_ascii_digit()).then(|| u32::from_str_radix(&text, 8).ok()).flatten();
        let mode = octal.filter(|it| *it <= 0o777);
        mode.map(Self).ok_or_else(|| format!("{text:?} is not a file mode; use octal digits, such as \"0600\""))
    }
}

impl VhbaSettings {
    pub fn has_block_devices(&self) -> bool {
        self.device_nodes || self.scsi_disks
    }

    /// The waits for a director and for the array. `None`: neither has a limit.
    pub fn timeouts_s(&self) -> Option<(u64, u64)> {
        let director = self.io_timeout_s.or(self.array_timeout_s)?;
        // The sample file of earlier releases sets 60 s, which does not outlast the restart of an array.
        let array = self.array_timeout_s.unwrap_or(if director == 60 { 180 } else { director });
        Some((director, array))
    }

    fn problems(&self) -> [Option<Problem>; 3] {
        let is_io_wrong = self.io_timeout_s.is_some_and(|seconds| !(1..=86_400).contains(&seconds));
        let least = self.io_timeout_s.unwrap_or(1);
        let is_array_wrong = self.array_timeout_s.is_some_and(|seconds| !(least..=86_400).contains(&seconds));
        [
            check_path("vhba.run_dir", Some(&self.run_dir)).err().or(relative("vhba.run_dir", &self.run_dir)),
            problem_if(is_io_wrong, "vhba.io_timeout_s", "must be 1 to 86400 (a day)"),
            problem_if(is_array_wrong, "vhba.array_timeout_s", "must be io_timeout_s to 86400 (a day)"),
        ]
    }
}

fn relative(field: &str, path: &Path) -> Option<Problem> {
    problem_if(path.is_relative(), field, format!("{path:?} is not an absolute path"))
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KnownDirector {
    pub name: Name,
    pub rail_a: IpAddr,
    pub rail_b: IpAddr,
}

impl KnownDirector {
    pub fn rails(&self) -> RailAddresses {
        RailAddresses { a: self.rail_a, b: self.rail_b }
    }
}

impl ServerConfig {
    pub fn mode(&self) -> Mode {
        if self.security.as_ref().is_some_and(|security| security.insecure) { Mode::Open } else { Mode::Secure }
    }

    /// The applications of this file and of the drop-in files, as they are now.
    pub fn definitions(&self) -> Definitions {
        let mut definitions = Definitions::new(self.applications.clone());
        self.drop_in_dir().into_iter().for_each(|directory| definitions.reload(directory));
        definitions
    }

    /// A diskless server runs only the application of its boot image.
    pub fn drop_in_dir(&self) -> Option<&Path> {
        (!self.diskless).then_some(&self.application_dir)
    }

    pub fn security_dir(&self) -> PathBuf {
        folder(self.security.as_ref().and_then(|it| it.dir.as_ref()), &self.state_dir)
    }
}

impl Check for ServerConfig {
    fn problems(&self) -> Vec<Problem> {
        let single = [
            check_cluster(&self.cluster).err(),
            check_path("state_dir", Some(&self.state_dir)).err(),
            check_path("security.dir", self.security.as_ref().and_then(|it| it.dir.as_deref())).err(),
            check_path("trial.flight_recorder", self.trial.flight_recorder.as_deref()).err(),
            check_section(self.security.is_some()),
            self.mode().check(&self.rails).err(),
            relative("mount_dir", &self.mount_dir),
            relative("application_dir", &self.application_dir),
            problem_if(
                self.mount_timeout_s.is_some_and(|seconds| !(1..=86_400).contains(&seconds)),
                "mount_timeout_s",
                "must be 1 to 86400 (a day); omit it to wait without a limit",
            ),
            self.watchdog.as_ref().and_then(|path| relative("watchdog", path)),
            self.timing.check().err(),
            self.telemetry.check().err(),
        ];
        let mut found = check_directors(self.directors.iter().map(|it| (&it.name, None, it.rail_a, it.rail_b)));
        found.extend(check_rails(self.rail, &self.verbs).into_iter().chain(self.vhba.problems().into_iter().flatten()));
        found.extend(check_applications(&self.applications).into_iter().chain(single.into_iter().flatten()));
        found
    }
}
