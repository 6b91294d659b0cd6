//! `twinrail server join`: from a token to a running agent.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use clap::Args;
use futures::future::LocalBoxFuture;
use tokio::process::Command;
use twinrail_agent as agent;
use twinrail_common::config::{self, Mode, ServerConfig};
use twinrail_proto::domain::Rail;
use twinrail_proto::grpc::internal::v1::JoinRequest;
use twinrail_security::{Credentials, Kind, PrivateKey, Token, files};

use super::address::{describe, own_addresses};
use super::config_file::Machine;
use super::redeem::{Done, JoinError, TokenSource, cannot};
use super::unit;

const STATE_DIR: &str = "/var/lib/twinrail-server";
/// In the state directory.
const LOG: &str = "agent.log";
/// An agent that cannot start ends sooner.
const STARTS_WITHIN: Duration = Duration::from_millis(300);

#[derive(Args)]
pub struct ServerJoin {
    #[command(flatten)]
    token: TokenSource,
    /// Configuration file to create. An existing file is kept, and a `[security]` section is added if missing.
    #[arg(long, value_name = "FILE", default_value = config::SERVER_FILE)]
    config: PathBuf,
    /// The `state_dir` of a new configuration [default: /var/lib/twinrail-server]
    #[arg(long, value_name = "DIR")]
    state_dir: Option<PathBuf>,
    /// This server's address on rail A, for a new configuration [default: its permanent address on that rail]
    #[arg(long, value_name = "ADDRESS")]
    rail_a: Option<IpAddr>,
    /// This server's address on rail B, for a new configuration [default: its permanent address on that rail]
    #[arg(long, value_name = "ADDRESS")]
    rail_b: Option<IpAddr>,
    /// Make each LUN a block device, in a new configuration.
    #[arg(long)]
    device_nodes: bool,
    /// Do not start the agent, or enable its systemd unit.
    #[arg(long)]
    no_start: bool,
}

/// All local checks run before the single-use token is sent.
pub fn join_server(arguments: ServerJoin, if_needed: bool) -> LocalBoxFuture<'static, Result<Done, JoinError>> {
    Box::pin(async move {
        let ServerJoin { token, config: path, state_dir, rail_a, rail_b, device_nodes, no_start } = arguments;
        let (given, path) = (token.read(Kind::Server)?, std::path::absolute(&path).map_err(cannot("find", &path))?);
        let present = if path.exists() { config::read(&path)? } else { String::new() };
        let added = match present.trim() {
            "" => {
                let state_dir = state_dir.unwrap_or_else(|| STATE_DIR.into());
                config::check_path("state_dir", Some(&state_dir)).map_err(|it| JoinError::Unfit(it.problem))?;
                let machine = Machine::of(&given.token, own_addresses(&given.token, [rail_a, rail_b])?);
                machine.server(&state_dir, device_nodes, &given.token)?
            }
            _ if rail_a.or(rail_b).is_some() => {
                return Err(JoinError::Unfit(format!(
                    "{} exists: edit its [rails] instead of using --rail-a or --rail-b",
                    path.display()
                )));
            }
            _ => config::missing_security(&present).to_owned(),
        };
        let config = config::parse_server(&path, &(present + &added))?;
        check_fits(&config, &given.token, &path)?;
        if device_nodes && !config.vhba.device_nodes {
            return Err(JoinError::Unfit(format!(
                "{} exists: set `device_nodes` in its [vhba] section",
                path.display()
            )));
        }
        let folder = config.security_dir();
        refuse_another_ca(&config, &given.token)?;
        let has_key = Credentials::read(&folder).is_ok() && !given.token.authority.conflicts_with(&folder);
        if if_needed && added.is_empty() && has_key {
            return Ok(Done::Unchanged(format!(
                "server {} has already joined cluster {}",
                config.name, config.cluster
            )));
        }
        check_writable(&config, &path, !added.is_empty())?;
        let key = PrivateKey::generate()?;
        let answer = given.redeem(JoinRequest { public_key: key.public().der(), ..Default::default() }).await?;
        [files::RAIL_KEY, files::OTHER_RAIL_KEY].into_iter().try_for_each(|name| files::remove(&folder, name))?;
        Credentials::create(&folder, &answer.authority, key, &answer.certificate)?;
        append(&path, &added).map_err(cannot("write", &path))?;
        let next = match agent::is_running(&config.state_dir) {
            true => "Restart its agent to load the new key".to_owned(),
            false if no_start => format!("Start its agent: twinrail server --config {}", path.display()),
            false => match unit::enable("server", &path)? {
                Some(started) => started,
                None => start_agent(&path, &config.state_dir.join(LOG)).await?,
            },
        };
        let [a, b] = Rail::ALL.map(|rail| describe(config.rails.addresses().on(rail)));
        Ok(Done::Changed(format!(
            "server {} has joined cluster {}; its configuration is {}. Rail A is {a}, and rail B is {b}. {next}",
            config.name,
            config.cluster,
            path.display()
        )))
    })
}

/// With another CA an attached server would lose its directors, and its adapters with them.
fn refuse_another_ca(config: &ServerConfig, token: &Token) -> Result<(), JoinError> {
    let is_member = agent::remembers_cluster(&config.state_dir) || agent::is_running(&config.state_dir);
    if !is_member || !token.authority.conflicts_with(&config.security_dir()) {
        return Ok(());
    }
    Err(JoinError::Unfit(format!(
        "this server belongs to a cluster, and the token is from a director with another CA. Create the token on a member of \
         the server's cluster. If a rotation of the CA has locked the server out, stop the agent, delete {}, and join again. \
         Only if the cluster is gone for good, delete epochs.json in {} as well",
        config.security_dir().display(),
        config.state_dir.display()
    )))
}

/// Covers everything that is written after the token is spent: the keys, the agent's files and the configuration.
fn check_writable(config: &ServerConfig, path: &Path, changes_config: bool) -> Result<(), JoinError> {
    let parent = path.parent().unwrap_or(path);
    for folder in [parent, &config.state_dir] {
        std::fs::create_dir_all(folder).map_err(cannot("create", folder))?;
    }
    files::check_writable(&config.state_dir)?;
    files::check_writable(&config.security_dir())?;
    match (changes_config, path.exists()) {
        (false, _) => Ok(()),
        (true, true) => OpenOptions::new().append(true).open(path).map(drop).map_err(cannot("write", path)),
        (true, false) => Ok(files::check_writable(parent)?),
    }
}

pub(super) fn append(path: &Path, text: &str) -> io::Result<()> {
    if text.is_empty() {
        return Ok(());
    }
    let mut file = OpenOptions::new().create(true).append(true).open(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}

fn check_fits(present: &ServerConfig, token: &Token, path: &Path) -> Result<(), JoinError> {
    let (holder, path) = (&token.principal, path.display());
    match present.mode() {
        _ if (&holder.cluster, &holder.name) != (&present.cluster, &present.name) => Err(JoinError::Unfit(format!(
            "the token is for server {} of cluster {}, but {path} is for server {} of cluster {}",
            holder.name, holder.cluster, present.name, present.cluster
        ))),
        Mode::Open => Err(JoinError::Unfit(format!("remove `insecure = true` from {path} first"))),
        Mode::AcceptsOpen | Mode::Secure => Ok(()),
    }
}

/// In a process group of its own, so that it outlives this command and its terminal.
async fn start_agent(config: &Path, log: &Path) -> Result<String, JoinError> {
    let program = std::env::current_exe().map_err(cannot("find", Path::new("this program")))?;
    let output = File::options().create(true).append(true).open(log).map_err(cannot("write", log))?;
    let mut command = Command::new(&program);
    command.args(["server", "--config"]).arg(config).current_dir("/").process_group(0);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(output);
    let mut agent = command.spawn().map_err(cannot("start", &program))?;
    let pid = agent.id().unwrap_or_default();
    match tokio::time::timeout(STARTS_WITHIN, agent.wait()).await {
        Ok(_) => Err(JoinError::AgentEnded(log.to_owned())),
        Err(_) => Ok(format!(
            "Its agent runs as process {pid}, and logs to {}. To start it at boot, install the package twinrail-server",
            log.display()
        )),
    }
}
