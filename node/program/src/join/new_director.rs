//! Sets up a director that has no configuration yet: `director init` for the first, and `director join` for the others.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use clap::{Args, ValueEnum};
use futures::future::LocalBoxFuture;
use rustix::process::{Pid, Signal, kill_process};
use twinrail_cli::Options;
use twinrail_common::config::{self, DEFAULT_DATA_DIR, DIRECTOR_FILE, DirectorConfig, InitialDirector};
use twinrail_common::rails::route_check;
use twinrail_director::{Membership, membership};
use twinrail_proto::domain::api_address::{self, API_SOCKET};
use twinrail_proto::domain::{DirectorRole, Name, QuorumGrace, RailAddresses};
use twinrail_proto::grpc::internal::v1::JoinRequest;
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::director_service_client::DirectorServiceClient;
use twinrail_security::{Authority, files};

use super::address::{describe, own_addresses};
use super::beside::Beside;
use super::config_file::{Machine, namespace_section, transport};
use super::redeem::{Done, Given, JoinError, cannot};
use super::{pools, unit};
use crate::namespace::Draft;

const UNIT_CANNOT_WRITE: [&str; 7] = ["/boot", "/etc", "/home", "/root", "/tmp", "/usr", "/var/tmp"];
const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(100);

#[derive(Args)]
pub struct DirectorInit {
    /// Name of the new cluster.
    #[arg(long, value_name = "NAME")]
    cluster: Name,
    /// Name of this director.
    #[arg(long)]
    name: Name,
    /// This machine's address on rail A.
    #[arg(long, value_name = "ADDRESS")]
    rail_a: IpAddr,
    /// This machine's address on rail B.
    #[arg(long, value_name = "ADDRESS")]
    rail_b: IpAddr,
    /// Use RDMA for disk data, and the kernel datapath for frames. Recommended for InfiniBand and RoCE. Machines that
    /// join adopt this setting.
    #[arg(long, conflicts_with = "verbs")]
    rdma_disks: bool,
    /// Use RDMA for disk data and frames, without the kernel datapath. Machines that join adopt this setting.
    #[arg(long)]
    verbs: bool,
    /// Which rail traffic is authenticated. Machines that join adopt this setting.
    #[arg(long, value_enum, value_name = "WHAT", default_value_t = Protection::Control)]
    protect: Protection,
    /// Time for which vNICs and disks continue without a quorum, or 0. See `twinrail cluster update`.
    #[arg(long, value_name = "TIME", default_value_t = QuorumGrace::DEFAULT)]
    quorum_grace: QuorumGrace,
    /// Create the pools `macs` and `wwns`, each with 65,536 locally administered addresses under a random prefix.
    #[arg(long)]
    pools: bool,
    #[command(flatten)]
    setup: Setup,
}

#[derive(Args)]
pub struct Setup {
    /// The director's configuration file.
    #[arg(long, value_name = "FILE", default_value = DIRECTOR_FILE)]
    pub config: PathBuf,
    /// Directory for the store and the CA [default: /var/lib/twinrail]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Address at which clients reach this director's API [default: its address on rail A]
    #[arg(long, value_name = "HOST[:PORT]", value_parser = |it: &str| api_address::with_port(it).ok_or("expected HOST or HOST:PORT"))]
    api: Option<String>,
    /// Do not enable and start the systemd unit.
    #[arg(long)]
    no_start: bool,
    #[command(flatten)]
    beside: Beside,
}

#[derive(Args)]
pub struct Joining {
    /// This machine's address on rail A [default: its permanent address on that rail]
    #[arg(long, value_name = "ADDRESS")]
    rail_a: Option<IpAddr>,
    /// This machine's address on rail B [default: its permanent address on that rail]
    #[arg(long, value_name = "ADDRESS")]
    rail_b: Option<IpAddr>,
    /// A spare serves adapters only after a failover, and a witness only votes [default: active]
    #[arg(long, value_enum)]
    role: Option<Role>,
    #[command(flatten)]
    pub setup: Setup,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Protection {
    /// Everything but frames and data that is sent by RDMA. Choose this if only Twinrail's machines reach the rails.
    Control,
    /// Those too, at a cost in throughput.
    Frames,
}

#[derive(Clone, Copy, ValueEnum)]
enum Role {
    Active,
    Spare,
    Witness,
}

/// The cluster is bootstrapped by a temporary process, so the configuration has `join = true` from the start.
pub fn init_director(arguments: DirectorInit, options: &Options) -> LocalBoxFuture<'static, Result<Done, JoinError>> {
    let is_confirmed = options.skips_confirmation();
    let if_needed = options.if_needed();
    Box::pin(async move {
        let DirectorInit {
            cluster,
            name,
            rail_a: a,
            rail_b: b,
            rdma_disks,
            verbs,
            protect,
            quorum_grace,
            pools,
            setup,
        } = arguments;
        if if_needed
            && let Ok(present) = config::load_director(&setup.config)
            && present.cluster == cluster.as_str()
            && present.name == name
        {
            return Ok(Done::Unchanged(format!("this machine is already director {name} of cluster {cluster}")));
        }
        let (cluster, rails) = (cluster.to_string(), RailAddresses { a, b });
        let machine = Machine {
            cluster,
            name,
            rails,
            transports: [transport(verbs, rdma_disks); 2],
            protects_frames: protect == Protection::Frames,
            aes_gcm: false,
        };
        let draft = setup.prepare(&machine, is_confirmed)?;
        if let Some(problem) = route_check::check(rails, &Default::default()).first() {
            return Err(JoinError::Unfit(problem.text.replace("`[rails]`", "the command")));
        }
        let config = setup.check(&machine, DirectorRole::Active).await?;
        if std::os::unix::net::UnixStream::connect(API_SOCKET).is_ok() {
            return Err(JoinError::Unfit("a director is already running on this machine".to_owned()));
        }
        if Authority::read(&config.security_dir())?.is_some_and(|it| it.is_generated()) {
            return Err(JoinError::Unfit(format!(
                "{} has the CA of an earlier cluster. To return to that cluster, use `twinrail director join`; otherwise \
                 move the directory away",
                config.security_dir().display()
            )));
        }
        let temporary = machine.director(&config.data_dir, false, &config.directors)?;
        let temporary = format!("initial_quorum_grace = \"{quorum_grace}\"\n{temporary}[backup]\nkeep_days = 0\n");
        let warnings = bootstrap(&temporary, &config.data_dir, configure(pools)).await?;
        let next = setup.finish(&machine, &config.directors, draft)?;
        warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
        // If the unit was started, this waits until the cluster accepts commands.
        registered_store().await;
        Ok(Done::Changed(format!(
            "created cluster {}; {next}. For each further director, run `twinrail token create --director NAME` here.\n\
             Each director backs up the cluster to {} once an hour. To keep a copy off the machines, write a \
             passphrase to {}, store it elsewhere too, and copy that directory regularly: see \
             docs/how-to/recovery.md",
            machine.cluster,
            config.backup.directory(&config.data_dir).display(),
            config.path.with_file_name("passphrase").display()
        )))
    })
}

/// `configure` runs once the cluster exists. Returns its warnings.
async fn bootstrap(
    config: &str,
    data_dir: &Path,
    configure: impl Future<Output = Vec<String>>,
) -> Result<Vec<String>, JoinError> {
    let program = Path::new("/proc/self/exe");
    let mut command = tokio::process::Command::new(program);
    command
        .args(["director", "--config", "/dev/stdin"])
        .env("RUST_LOG", "off")
        .stdin(Stdio::piped())
        .kill_on_drop(true);
    let mut director = command.spawn().map_err(cannot("start", program))?;
    if let Some(mut input) = director.stdin.take() {
        _ = tokio::io::copy(&mut config.as_bytes(), &mut input).await;
    }
    let founded = tokio::time::timeout(BOOTSTRAP_TIMEOUT, async {
        while registered_store().await.is_none() {
            tokio::time::sleep(POLL).await;
        }
    });
    let is_founded = tokio::select! {
        founded = founded => founded.is_ok(),
        _ = director.wait() => false,
    };
    let warnings = if is_founded { configure.await } else { Vec::new() };
    if let Some(pid) = director.id().and_then(|it| Pid::from_raw(it as i32)) {
        _ = kill_process(pid, Signal::TERM);
        _ = director.wait().await;
    }
    if is_founded { Ok(warnings) } else { Err(JoinError::Bootstrap(data_dir.to_owned())) }
}

async fn configure(with_pools: bool) -> Vec<String> {
    let failure = if with_pools { pools::create().await.err() } else { None };
    Vec::from_iter(failure.map(|cause| format!("cannot create the pools: {cause}; use `twinrail pool create`")))
}

/// A director registers its store as the last step of a bootstrap.
async fn registered_store() -> Option<String> {
    let mut client = DirectorServiceClient::connect(format!("unix://{API_SOCKET}")).await.ok()?;
    let request = v1::ListDirectorsRequest::default();
    Some(client.list_directors(request).await.ok()?.into_inner().directors.pop()?.store_id).filter(|it| !it.is_empty())
}

impl Joining {
    pub fn has_settings(&self) -> bool {
        self.rail_a.or(self.rail_b).is_some()
            || self.role.is_some()
            || self.setup.data_dir.is_some()
            || self.setup.api.is_some()
            || self.setup.beside.namespace().is_some()
    }

    pub(super) async fn run(self, given: Given, is_confirmed: bool) -> Result<String, JoinError> {
        let draft = match self.rail_a.zip(self.rail_b) {
            Some((a, b)) => self.setup.prepare(&Machine::of(&given.token, RailAddresses { a, b }), is_confirmed)?,
            None => None,
        };
        let machine = Machine::of(&given.token, own_addresses(&given.token, [self.rail_a, self.rail_b])?);
        if own_addresses(&given.token, [None; 2]).is_ok_and(|it| (it.b, it.a) == (machine.rails.a, machine.rails.b)) {
            return Err(JoinError::Unfit("--rail-a and --rail-b are swapped".to_owned()));
        }
        let role = match self.role {
            None | Some(Role::Active) => DirectorRole::Active,
            Some(Role::Spare) => DirectorRole::Spare,
            Some(Role::Witness) => DirectorRole::Witness,
        };
        let config = self.setup.check(&machine, role).await?;
        let director = serde_json::to_string(&config.own()).expect("an entry is plain data");
        let answer = given.redeem(JoinRequest { director, ..Default::default() }).await?;
        Authority::from_secret_pem(&answer.authority)?.write(&config.security_dir())?;
        let directors: Vec<InitialDirector> = serde_json::from_str(&answer.directors)
            .map_err(|error| JoinError::Refused(format!("its list of directors is unreadable: {error}")))?;
        let next = self.setup.finish(&machine, &directors, draft)?;
        Ok(format!("director {} has joined cluster {}; {next}", machine.name, machine.cluster))
    }
}

impl Setup {
    fn data_dir(&self) -> &Path {
        self.data_dir.as_deref().unwrap_or(DEFAULT_DATA_DIR.as_ref())
    }

    fn prepare(&self, machine: &Machine, is_confirmed: bool) -> Result<Option<Draft>, JoinError> {
        if self.config.exists() {
            return Err(JoinError::Unfit(format!(
                "{} exists, so this director is already set up",
                self.config.display()
            )));
        }
        self.beside.prepare(machine, is_confirmed)
    }

    /// Makes all local checks. Returns a configuration that lists only this director.
    async fn check(&self, machine: &Machine, role: DirectorRole) -> Result<DirectorConfig, JoinError> {
        let path = std::path::absolute(&self.config).map_err(cannot("find", &self.config))?;
        let RailAddresses { a: rail_a, b: rail_b } = machine.rails;
        let api = self.api.clone().or(api_address::with_port(&rail_a.to_string())).unwrap_or_default();
        let own = InitialDirector { name: machine.name.clone(), id: 1, role, rail_a, rail_b, api };
        let config = config::parse_director(&path, &machine.director(self.data_dir(), true, &[own])?)?;
        if !self.no_start
            && unit::reads("director", &path)
            && UNIT_CANNOT_WRITE.iter().any(|it| config.data_dir.starts_with(it))
        {
            return Err(JoinError::Unfit(format!(
                "the systemd unit cannot write to {}: choose a directory in /var/lib or /srv",
                config.data_dir.display()
            )));
        }
        if membership(&config).await? != Membership::Empty {
            return Err(JoinError::Unfit(format!(
                "{} holds a cluster's store. Restore its configuration file, or move the directory away if you no longer need it",
                config.data_dir.display()
            )));
        }
        let parent = path.parent().unwrap_or(&path);
        std::fs::create_dir_all(parent).map_err(cannot("create", parent))?;
        files::check_writable(parent)?;
        files::check_writable(&config.security_dir())?;
        Ok(config)
    }

    fn finish(
        &self,
        machine: &Machine,
        directors: &[InitialDirector],
        draft: Option<Draft>,
    ) -> Result<String, JoinError> {
        let path = std::path::absolute(&self.config).map_err(cannot("find", &self.config))?;
        let mut text = machine.director(self.data_dir(), true, directors)?;
        text.extend(self.beside.namespace().as_ref().map(namespace_section));
        super::server::append(&path, &text).map_err(cannot("write", &path))?;
        let (a, b) = (describe(machine.rails.a), describe(machine.rails.b));
        if let Some(draft) = draft {
            draft.keep();
            unit::use_namespace(&path, !self.no_start)?;
        }
        let started = if self.no_start { None } else { unit::enable("director", &path)? };
        let path = path.display();
        let next = started.unwrap_or_else(|| format!("Start the director: twinrail director --config {path}"));
        Ok(format!("the configuration is {path}. Rail A is {a}, and rail B is {b}. {next}"))
    }
}
