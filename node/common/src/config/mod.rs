//! The configuration: one TOML file for a director, one for a server. The defaults are defined here. An unknown key is
//! an error, so that a typo never passes for a setting.

mod application;
mod backup;
mod check;
mod director;
mod driver;
mod drop_ins;
mod namespace;
mod rail;
mod review;
mod security;
mod server;
mod vm_user;
mod webhook;

use std::collections::BTreeSet;
use std::io::Read;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use twinrail_datapath::rail::RailKind;
use twinrail_datapath::{RailsConfig, Tempo};
use twinrail_proto::domain::{MAX_DIRECTORS, Name, RailAddresses, Timing};

pub use application::ApplicationConfig;
pub use backup::{BackupSettings, DEFAULT_DATA_DIR};
pub use check::{CheckConfig, CheckTarget};
pub use director::{DirectorConfig, DirectorVhba, InitialDirector, Listen};
pub use driver::DriverConfig;
pub use drop_ins::Definitions;
pub use namespace::{Namespace, Nic};
pub use rail::{DatapathSetting, RailChoice, Transport, Verbs, VerbsRail, rail_kinds};
pub use review::review;
pub use security::{CipherSetting, DirectorSecurity, Mode, Protect, ServerSecurity, missing_security};
pub use server::{KnownDirector, ServerConfig, SocketMode, VhbaSettings};
pub use twinrail_proto::rail::INTERNAL_PORT;
pub use vm_user::VmUser;
pub use webhook::WebhookConfig;
use webhook::hide_urls;

pub const DIRECTOR_FILE: &str = "/etc/twinrail/director.toml";
pub const SERVER_FILE: &str = "/etc/twinrail/server.toml";
/// The size limit of a file, in bytes.
const MAX_FILE: usize = 1 << 20;

#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("cannot read the configuration {path}: {source}")]
    Read { path: PathBuf, source: std::io::Error },
    #[error("the configuration {path} is not valid:\n{problem}")]
    Parse { path: PathBuf, problem: String },
    #[error("the configuration {path} is not valid: {field}: {problem}")]
    Invalid { path: PathBuf, field: String, problem: String },
}

/// An error in one setting. [`load`] adds the file's path.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, derive_more::Display)]
#[display("{field}: {problem}")]
pub struct Problem {
    pub field: String,
    pub problem: String,
}

impl Problem {
    pub fn new(field: impl Into<String>, problem: impl Into<String>) -> Self {
        Self { field: field.into(), problem: problem.into() }
    }
}

/// Checks what TOML's types cannot.
pub trait Check {
    fn problems(&self) -> Vec<Problem>;
}

pub fn load<T: DeserializeOwned + Check>(path: &Path) -> Result<T, ConfigError> {
    parse(path, &read(path)?)
}

pub fn read(path: &Path) -> Result<String, ConfigError> {
    let mut bytes = Vec::new();
    let size = std::fs::File::open(path).and_then(|it| it.take(MAX_FILE as u64 + 1).read_to_end(&mut bytes));
    let text = size.and_then(|size| match size {
        ..=MAX_FILE => String::from_utf8(bytes).map_err(|_| std::io::Error::other("it is not UTF-8 text")),
        _ => Err(std::io::Error::other("it is larger than 1 MiB")),
    });
    text.map_err(|source| ConfigError::Read { path: path.to_owned(), source })
}

/// `path` is for messages. It is not generic, so the program has one copy of this parser.
pub fn parse_server(path: &Path, text: &str) -> Result<ServerConfig, ConfigError> {
    parse(path, text)
}

/// See [`parse_server`].
pub fn load_director(path: &Path) -> Result<DirectorConfig, ConfigError> {
    parse_director(path, &read(path)?)
}

pub fn parse_director(path: &Path, text: &str) -> Result<DirectorConfig, ConfigError> {
    Ok(DirectorConfig { path: path.to_owned(), ..parse(path, text)? })
}

fn parse<T: DeserializeOwned + Check>(path: &Path, text: &str) -> Result<T, ConfigError> {
    let config: T = toml::from_str(text)
        .map_err(|error| ConfigError::Parse { path: path.to_owned(), problem: hide_urls(&error.to_string()) })?;
    config
        .problems()
        .into_iter()
        .next()
        .map_or(Ok(()), Err)
        .map_err(|Problem { field, problem }| ConfigError::Invalid { path: path.to_owned(), field, problem })?;
    Ok(config)
}

/// This machine's address on each rail.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rails {
    pub a: IpAddr,
    pub b: IpAddr,
    #[serde(default)]
    pub protect: Protect,
    #[serde(default)]
    pub cipher: CipherSetting,
}

impl Rails {
    pub fn addresses(&self) -> RailAddresses {
        RailAddresses { a: self.a, b: self.b }
    }
}

/// The `[timing]` section. The first leader's values become the cluster's timing (`twinrail cluster update`). A machine
/// uses its own values only until it knows the cluster's.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct TimingSettings {
    pub hello_interval_ms: Option<u64>,
    pub missed_hellos: Option<u32>,
    pub director_lost_after_ms: Option<u64>,
    pub lease_ms: Option<u64>,
}

impl TimingSettings {
    pub fn values(&self) -> Timing {
        self.over(&Timing::default())
    }

    /// Why the file is not followed; None: it agrees with the cluster.
    pub fn overruled_by(&self, cluster: &Timing) -> Option<String> {
        (self.over(cluster) != *cluster).then(|| {
            format!(
                "[timing] in its configuration is ignored because the cluster uses {cluster}. Remove the section, or \
                 change the cluster's timing with `twinrail cluster update`"
            )
        })
    }

    fn over(&self, other: &Timing) -> Timing {
        Timing {
            hello_interval_ms: self.hello_interval_ms.unwrap_or(other.hello_interval_ms),
            missed_hellos: self.missed_hellos.unwrap_or(other.missed_hellos),
            director_lost_after_ms: self.director_lost_after_ms.unwrap_or(other.director_lost_after_ms),
            lease_ms: self.lease_ms.unwrap_or(other.lease_ms),
        }
    }

    fn check(&self) -> Result<(), Problem> {
        self.values().check().map_err(|(field, problem)| Problem::new(format!("timing.{field}"), problem))
    }
}

/// Where traces go.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Telemetry {
    /// OTLP over gRPC, as `http://collector:4317`. Not set: no traces are exported.
    pub otlp_endpoint: Option<String>,
    /// The log filter, in the syntax of `RUST_LOG`.
    pub log: Option<String>,
    /// JSON lines instead of text.
    pub log_json: bool,
}

impl Telemetry {
    fn check(&self) -> Result<(), Problem> {
        let filter = self.log.as_ref().filter(|_| std::env::var("RUST_LOG").is_err());
        filter
            .map(tracing_subscriber::EnvFilter::try_new)
            .transpose()
            .map(drop)
            .map_err(|it| Problem::new("telemetry.log", it.to_string()))
    }
}

/// A problem if `is_wrong` is true.
fn problem_if(is_wrong: bool, field: impl Into<String>, problem: impl Into<String>) -> Option<Problem> {
    is_wrong.then(|| Problem::new(field, problem))
}

/// Settings for the tests of Twinrail itself.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Trial {
    /// First and last frame of each adapter and epoch are recorded in this file, which survives a killed process.
    pub flight_recorder: Option<PathBuf>,
    /// A director that takes a vHBA over does not reset its LUNs: for proving that the tests notice. It loses data.
    skip_fence: bool,
    /// A director paces its hellos as if it had at least this number of servers.
    pub assumed_servers: usize,
}

impl Trial {
    /// Whether a director skips the fence. Only a test build does; other builds log that they ignore the setting.
    pub fn skips_fence(&self) -> bool {
        if self.skip_fence && !twinrail_storage::IS_TEST_BUILD {
            tracing::warn!(
                "ignoring trial.skip_fence: only test builds support it, so LUNs are reset when a vHBA is taken over; \
                 remove the setting"
            );
            return false;
        }
        self.skip_fence
    }
}

/// The datapath's rail configuration, for a director or a server.
pub fn rails_config(
    cluster: &str,
    addresses: RailAddresses,
    kinds: [RailKind; 2],
    datapath: DatapathSetting,
    timing: &Timing,
) -> RailsConfig {
    RailsConfig {
        kinds,
        datapath: datapath.into(),
        tempo: tempo(timing, timing),
        ..RailsConfig::new(cluster, addresses)
    }
}

/// The datapath's hello interval and failure-detection limits. The two timings differ while a change takes effect.
pub fn tempo(own: &Timing, of_others: &Timing) -> Tempo {
    Tempo {
        hello_interval: own.hello_interval(),
        longest_hello_interval: of_others.hello_interval(),
        missed_hellos: own.missed_hellos,
        longest_pause: own.longest_pause(),
    }
}

fn check_cluster(cluster: &str) -> Result<(), Problem> {
    Name::new(cluster).map(|_| ()).map_err(|error| Problem::new("cluster", error.to_string()))
}

/// A leading `~` is refused, not expanded: a service and an operator's shell can have different home directories, and
/// a `data_dir` that depends on the user would look like a lost store.
pub fn check_path(field: &str, path: Option<&Path>) -> Result<(), Problem> {
    let Some(path) = path.filter(|it| it.as_os_str().as_encoded_bytes().starts_with(b"~")) else { return Ok(()) };
    let path = path.display();
    let problem = format!(
        "`~` is not expanded in \"{path}\": write an absolute path. If files already exist in ./{path} below the working \
         directory, move them there first"
    );
    Err(Problem::new(field, problem))
}

/// Names, ids and addresses in a list of directors must differ, and the list must have one to nine.
fn check_directors<'a>(
    directors: impl ExactSizeIterator<Item = (&'a Name, Option<u64>, IpAddr, IpAddr)>,
) -> Vec<Problem> {
    let count = directors.len();
    let mut found = vec![problem_if(
        count == 0 || count > MAX_DIRECTORS,
        "directors",
        format!("1 to {MAX_DIRECTORS} must be listed, not {count}"),
    )];
    let (mut names, mut ids, mut addresses) = (BTreeSet::new(), BTreeSet::from([0]), BTreeSet::new());
    for (name, id, a, b) in directors {
        found.push(problem_if(!names.insert(name), "directors.name", format!("{name} is listed twice")));
        found.extend(id.map(|id| {
            problem_if(!ids.insert(id), "directors.id", format!("{id} ({name}) must be unique and greater than zero"))
        }));
        for (field, address) in [("directors.rail_a", a), ("directors.rail_b", b)] {
            found.push(problem_if(!addresses.insert(address), field, format!("{address} ({name}) is listed twice")));
        }
    }
    found.into_iter().flatten().collect()
}
