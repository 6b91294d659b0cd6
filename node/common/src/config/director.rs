use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use twinrail_proto::domain::api_address::{self, API_PORT, API_SOCKET};
use twinrail_proto::domain::{AdminState, Director, DirectorId, DirectorRole, Name, QuorumGrace, RailAddresses};

use super::rail::check_rails;
use super::security::{DirectorSecurity, Mode, check_section, folder};
use super::{
    BackupSettings, Check, DatapathSetting, Namespace, Problem, RailChoice, Rails, Telemetry, TimingSettings, Trial,
    Verbs, WebhookConfig, check_cluster, check_directors, check_path, problem_if,
};

/// `twinrail director --config FILE`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DirectorConfig {
    /// The cluster's name: machines of another cluster are refused.
    pub cluster: String,
    /// Which of the directors below this one is.
    pub name: Name,
    /// Where the replicated state is kept.
    pub data_dir: PathBuf,
    pub rails: Rails,
    #[serde(default)]
    pub rail: RailChoice,
    #[serde(default)]
    pub verbs: Verbs,
    #[serde(default)]
    pub carrier: DatapathSetting,
    /// See [`Self::threads()`].
    pub threads: Option<usize>,
    /// The directors that found the cluster, this one among them: the same list on all of them. A director that joins a
    /// running cluster lists those that are there, and itself.
    pub directors: Vec<InitialDirector>,
    /// This director joins a running cluster (after `twinrail director add` there) and does not found one.
    #[serde(default)]
    pub join: bool,
    /// Of a cluster that this director bootstraps.
    #[serde(default = "default_grace", deserialize_with = "read_grace")]
    pub initial_quorum_grace: QuorumGrace,
    #[serde(default)]
    pub listen: Listen,
    /// `None` only in a file that is refused.
    pub security: Option<DirectorSecurity>,
    #[serde(default)]
    pub timing: TimingSettings,
    #[serde(default)]
    pub vhba: DirectorVhba,
    #[serde(default)]
    pub telemetry: Telemetry,
    #[serde(default)]
    pub backup: BackupSettings,
    pub webhook: Option<WebhookConfig>,
    /// Set if a server runs on the same machine.
    pub namespace: Option<Namespace>,
    #[serde(default)]
    pub trial: Trial,
    /// This director's name in the file, if it has since been renamed in the cluster.
    #[serde(skip)]
    pub name_in_file: Option<Name>,
    /// The file that this was read from.
    #[serde(skip)]
    pub path: PathBuf,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InitialDirector {
    pub name: Name,
    pub id: u64,
    pub role: DirectorRole,
    pub rail_a: IpAddr,
    pub rail_b: IpAddr,
    /// The public API as clients reach it, `host:port`; the port may be left out.
    #[serde(deserialize_with = "read_api_address")]
    pub api: String,
}

fn default_grace() -> QuorumGrace {
    QuorumGrace::DEFAULT
}

fn read_grace<'de, D: Deserializer<'de>>(value: D) -> Result<QuorumGrace, D::Error> {
    let value = toml::Value::deserialize(value)?;
    value.as_str().unwrap_or(&value.to_string()).parse().map_err(Error::custom)
}

fn read_api_address<'de, D: Deserializer<'de>>(text: D) -> Result<String, D::Error> {
    let text = String::deserialize(text)?;
    let problem =
        || Error::custom(format!("{text:?} is not an address: use HOST or HOST:PORT, such as d1.example:7400"));
    api_address::with_port(&text).ok_or_else(problem)
}

impl InitialDirector {
    pub fn rails(&self) -> RailAddresses {
        RailAddresses { a: self.rail_a, b: self.rail_b }
    }

    pub fn record(&self) -> Director {
        Director {
            name: self.name.clone(),
            id: DirectorId(self.id),
            role: self.role,
            admin_state: AdminState::Enabled,
            rails: self.rails(),
            api_address: self.api.clone(),
            store_id: None,
            server: None,
            labels: Default::default(),
            rail_mbps: None,
            description: Default::default(),
        }
    }
}

impl From<&Director> for InitialDirector {
    fn from(it: &Director) -> Self {
        let (name, api) = (it.name.clone(), it.api_address.clone());
        Self { name, id: it.id.0, role: it.role, rail_a: it.rails.a, rail_b: it.rails.b, api }
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Listen {
    #[serde(deserialize_with = "read_api_listener")]
    pub api: SocketAddr,
    /// A second port for the metrics, without TLS.
    #[serde(deserialize_with = "read_metrics_listener")]
    pub metrics: Option<SocketAddr>,
    /// See [`DirectorConfig::socket`].
    pub socket: Option<PathBuf>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DirectorVhba {
    /// Whether the director may poll for commands and responses that come quickly.
    pub poll: bool,
}

impl Default for DirectorVhba {
    fn default() -> Self {
        Self { poll: true }
    }
}

const METRICS_PORT: u16 = 7401;

fn read_api_listener<'de, D: Deserializer<'de>>(text: D) -> Result<SocketAddr, D::Error> {
    read_listener(&String::deserialize(text)?, API_PORT)
}

fn read_metrics_listener<'de, D: Deserializer<'de>>(text: D) -> Result<Option<SocketAddr>, D::Error> {
    read_listener(&String::deserialize(text)?, METRICS_PORT).map(Some)
}

/// The port may be left out.
fn read_listener<E: Error>(text: &str, port: u16) -> Result<SocketAddr, E> {
    let alone = || text.trim_matches(['[', ']']).parse().map(|address: IpAddr| SocketAddr::new(address, port));
    let problem =
        |_| E::custom(format!("{text:?} is not an address: use IP or IP:PORT, such as 0.0.0.0 or [::]:{port}"));
    text.parse().or_else(|_| alone()).map_err(problem)
}

impl Default for Listen {
    fn default() -> Self {
        Self { api: ([0, 0, 0, 0], API_PORT).into(), metrics: None, socket: None }
    }
}

/// Each thread has a share of the memory for commands, and a socket on each LAN port.
const MAX_THREADS: usize = 32;
/// Idle threads wake up to detect stalls, so more must be configured.
const MAX_DEFAULT_THREADS: usize = 8;

impl DirectorConfig {
    /// The number of threads for vHBAs, and also for user-space frames.
    pub fn threads(&self) -> usize {
        let cpus = || std::thread::available_parallelism().map_or(1, usize::from);
        self.threads.unwrap_or_else(|| cpus().min(MAX_DEFAULT_THREADS))
    }

    pub fn mode(&self) -> Mode {
        match &self.security {
            Some(it) if it.insecure => Mode::Open,
            Some(it) if it.accept_open => Mode::AcceptsOpen,
            Some(_) | None => Mode::Secure,
        }
    }

    pub fn security_dir(&self) -> PathBuf {
        folder(self.security.as_ref().and_then(|it| it.dir.as_ref()), &self.data_dir)
    }

    /// Where root on this machine reaches the API. An open director has a socket only if its configuration names one.
    pub fn socket(&self) -> Option<PathBuf> {
        self.listen.socket.clone().or_else(|| self.mode().has_keys().then(|| API_SOCKET.into()))
    }

    /// This director's own entry.
    pub fn own(&self) -> Option<&InitialDirector> {
        self.directors.iter().find(|it| it.name == self.name)
    }

    /// Takes the entries that `director join` has appended to the file while this director waited for the CA.
    pub fn reload_directors(&mut self) {
        if self.path.is_file()
            && let Ok(current) = super::load_director(&self.path)
            && current.directors.starts_with(&self.directors)
        {
            self.directors = current.directors;
        }
    }

    /// The cluster may have given other names to directors since the file was written: those are followed, by the directors' ids.
    pub fn follow_names<'a>(&mut self, known: impl Iterator<Item = &'a Director>) {
        let names: BTreeMap<u64, &Name> = known.map(|it| (it.id.0, &it.name)).collect();
        let Some(own) = self.own().map(|it| it.id) else { return };
        // One that was removed may have left its name to another.
        let stays = |it: &InitialDirector| {
            it.id == own || names.contains_key(&it.id) || !names.values().any(|name| **name == it.name)
        };
        self.directors.retain(stays);
        for director in &mut self.directors {
            if let Some(&name) = names.get(&director.id) {
                director.name = name.clone();
            }
        }
        if let Some(&name) = names.get(&own).filter(|name| ***name != self.name) {
            self.name_in_file = Some(std::mem::replace(&mut self.name, name.clone()));
        }
    }
}

impl Check for DirectorConfig {
    fn problems(&self) -> Vec<Problem> {
        let (name, own) = (&self.name, self.own());
        let only_witnesses = !self.join && self.directors.iter().all(|it| it.role == DirectorRole::Witness);
        let single = [
            check_cluster(&self.cluster).err(),
            check_path("data_dir", Some(&self.data_dir)).err(),
            check_path("security.dir", self.security.as_ref().and_then(|it| it.dir.as_deref())).err(),
            check_path("listen.socket", self.listen.socket.as_deref()).err(),
            check_path("trial.flight_recorder", self.trial.flight_recorder.as_deref()).err(),
            problem_if(own.is_none(), "name", format!("{name} is not one of the listed directors")),
            problem_if(
                own.is_some_and(|it| it.rails() != self.rails.addresses()),
                "rails",
                format!("must match rail_a and rail_b of {name} in [[directors]]"),
            ),
            problem_if(
                only_witnesses,
                "directors.role",
                "all directors are witnesses; at least one must be able to serve adapters",
            ),
            problem_if(!(1..=MAX_THREADS).contains(&self.threads()), "threads", format!("must be 1 to {MAX_THREADS}")),
            check_section(self.security.is_some()),
            self.mode().check(&self.rails).err(),
            self.timing.check().err(),
            self.telemetry.check().err(),
        ];
        let mut found = check_directors(self.directors.iter().map(|it| (&it.name, Some(it.id), it.rail_a, it.rail_b)));
        found.extend(check_rails(self.rail, &self.verbs).into_iter().chain(single.into_iter().flatten()));
        found.extend(self.backup.problems().into_iter().flatten());
        found.extend(self.webhook.iter().flat_map(Check::problems));
        found.extend(self.namespace.iter().flat_map(|namespace| namespace.problems(self.rails.addresses(), self.rail)));
        found
    }
}
