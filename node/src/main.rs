//! `twinrail director`, `twinrail server`, and the client commands.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue};
use clap::{Args, CommandFactory, Parser, Subcommand};
use futures::future::LocalBoxFuture;
use rustix::process::{Resource, Rlimit, configure_io_flusher_behavior, getrlimit, setrlimit};
use twinrail::config::{DirectorConfig, ServerConfig};
use twinrail::director::Consent;
use twinrail::{agent, config, director, join, telemetry};
use twinrail_cli as cli;
use twinrail_datapath::{KernelError, Priority, Role, remove_remnants};
use twinrail_raft_store::store::disk::damage_behind_panic;

/// Directors make many small objects a call, on several threads: a fifth of their time went into the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// An I/O director as a cluster: virtual network cards and Fibre Channel adapters that belong to the application.
#[derive(Parser)]
#[command(name = "twinrail", version, arg_required_else_help = true)]
struct Arguments {
    #[command(flatten)]
    options: cli::Options,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Runs this machine as a director (--config), or manages the cluster's directors.
    Director(DirectorArguments),
    /// Runs the agent of this server (--config), or manages the cluster's servers.
    Server(ServerArguments),
    #[command(flatten)]
    Client(cli::Client),
}

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true, arg_required_else_help = true)]
struct DirectorArguments {
    /// Run as a director, with this configuration (TOML).
    #[arg(long, value_name = "FILE", required = true)]
    config: Option<PathBuf>,
    #[command(subcommand)]
    command: Option<DirectorVerb>,
}

#[derive(Subcommand)]
enum DirectorVerb {
    #[command(flatten)]
    Client(cli::DirectorCommand),
    /// Fetches the cluster's CA for this machine's director, with a token.
    Join(join::DirectorJoin),
    /// Makes a CA for a cluster that has been open. A new cluster makes its own.
    CreateCa {
        /// The director's configuration.
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
    },
}

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true, arg_required_else_help = true)]
struct ServerArguments {
    /// Run as a server's agent, with this configuration (TOML).
    #[arg(long, value_name = "FILE", required = true)]
    config: Option<PathBuf>,
    #[command(subcommand)]
    command: Option<ServerVerb>,
}

#[derive(Subcommand)]
enum ServerVerb {
    #[command(flatten)]
    Client(cli::ServerCommand),
    /// Makes this machine a server of a secure cluster, with a token: writes its keys and its configuration, and starts its agent.
    Join(join::ServerJoin),
    /// Show this server's adapters and whether they are ready. Runs on the server, without credentials.
    Status,
    /// Wait until this server's adapters are ready, for at most --timeout. Runs on the server, without credentials.
    Wait(agent::Wait),
    /// Removes the network cards, the disks and the kernel's programs that a stopped agent has left on this machine.
    Leave,
    /// Holds the disks of the agent that starts it, with the configuration from standard input.
    #[command(hide = true)]
    HoldDisks,
}

fn main() -> ExitCode {
    let Arguments { options, command } = Arguments::try_parse().unwrap_or_else(|error| with_reason(error).exit());
    match command {
        Command::Director(DirectorArguments { config: Some(config), .. }) => exit_code(run_director(&config)),
        Command::Server(ServerArguments { config: Some(config), .. }) => exit_code(run_server(&config, agent::run)),
        Command::Director(DirectorArguments { command: Some(DirectorVerb::Join(arguments)), .. }) => {
            exit_code(get_keys(&options, join::join_director(arguments)))
        }
        Command::Director(DirectorArguments { command: Some(DirectorVerb::CreateCa { config }), .. }) => {
            exit_code(get_keys(&options, join::create_ca(config)))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::Join(arguments)), .. }) => {
            exit_code(get_keys(&options, join::join_server(arguments)))
        }
        Command::Director(DirectorArguments { command: Some(DirectorVerb::Client(command)), .. }) => {
            run_client(options, cli::Request::Director(command))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::Leave), .. }) => exit_code(leave(&options)),
        Command::Server(ServerArguments { command: Some(ServerVerb::Status), .. }) => {
            ask_agent(agent::show_status(&options))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::Wait(wait)), .. }) => {
            ask_agent(agent::wait_until_ready(&options, wait))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::HoldDisks), .. }) => {
            exit_code(run_server(Path::new("/dev/stdin"), agent::run_holder))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::Client(command)), .. }) => {
            run_client(options, cli::Request::Server(command))
        }
        Command::Client(cli::Client::Cluster(cli::ClusterCommand::Recover { config, yes })) => {
            exit_code(on_this_machine(&options, &config, |config| director::recover(config, consent(&options, yes))))
        }
        Command::Client(cli::Client::Cluster(cli::ClusterCommand::Backup { file, config, ca })) => {
            exit_code(on_this_machine(&options, &config, |config| {
                director::back_up(config, &file, ca, options.dry_run())
            }))
        }
        Command::Client(cli::Client::Cluster(cli::ClusterCommand::Restore { file, config, ca, yes })) => {
            exit_code(on_this_machine(&options, &config, |config| {
                director::restore(config, &file, ca, consent(&options, yes))
            }))
        }
        Command::Client(command) => run_client(options, cli::Request::Client(command)),
        Command::Director(_) | Command::Server(_) => unreachable!("clap asks for --config or a verb"),
    }
}

fn consent(options: &cli::Options, yes: bool) -> Consent {
    match (options.dry_run(), yes) {
        (true, _) => Consent::DryRun,
        (false, true) => Consent::Given,
        (false, false) => Consent::Ask,
    }
}

/// Who writes `--if-match` where it means nothing is told so, not only that the flag is not known.
fn with_reason(mut error: clap::Error) -> clap::Error {
    if let Some(ContextValue::String(flag)) = error.get(ContextKind::InvalidArg)
        && flag == "--if-match"
    {
        let reason = "an etag belongs to a resource that is there: give it, behind the verb, to what changes one";
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![reason.into()]));
    }
    error
}

fn exit_code(done: anyhow::Result<()>) -> ExitCode {
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("twinrail: {}", telemetry::error_text(&*error));
            ExitCode::FAILURE
        }
    }
}

fn run_client(options: cli::Options, request: cli::Request) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    match runtime {
        Ok(runtime) => runtime.block_on(cli::run(options, request, Arguments::command())),
        Err(error) => exit_code(Err(error.into())),
    }
}

/// A server that is not ready in time gives exit code 3, like a change that has not taken effect in time.
fn ask_agent(command: impl Future<Output = Result<(), agent::StatusError>>) -> ExitCode {
    match tokio::runtime::Builder::new_current_thread().enable_all().build().map(|it| it.block_on(command)) {
        Ok(Err(error @ agent::StatusError::NotReady { .. })) => {
            eprintln!("twinrail: {error}");
            ExitCode::from(3)
        }
        Ok(done) => exit_code(done.map_err(Into::into)),
        Err(error) => exit_code(Err(error.into())),
    }
}

fn run_director(path: &Path) -> anyhow::Result<()> {
    say_damage();
    let config = config::load_director(path)?;
    runtime()?.block_on(async {
        let _telemetry = telemetry::start(&config.telemetry, "twinrail-director", config.name.as_str())?;
        Ok(director::run(config).await?)
    })
}

/// What asks no cluster, but is about this machine's director.
fn on_this_machine<'a, E>(
    options: &cli::Options,
    path: &Path,
    work: impl FnOnce(DirectorConfig) -> LocalBoxFuture<'a, Result<director::Report, E>>,
) -> anyhow::Result<()>
where
    E: std::error::Error + Send + Sync + 'static,
{
    say_damage();
    let config = config::load_director(path)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let report = runtime.block_on(work(config))?;
    let to_stderr = report.to_stderr;
    let output = match options.format() {
        cli::Format::Table => report.text,
        cli::Format::Json => format!("{:#}", report.into_json()),
    };
    if to_stderr {
        eprintln!("{output}");
    } else {
        println!("{output}");
    }
    Ok(())
}

fn get_keys(
    options: &cli::Options,
    work: LocalBoxFuture<'static, Result<String, join::JoinError>>,
) -> anyhow::Result<()> {
    anyhow::ensure!(!options.dry_run(), "this command has no dry run: it writes keys, and a token works only once");
    let done = tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work)?;
    match options.format() {
        cli::Format::Table => println!("{done}"),
        cli::Format::Json => println!("{:#}", serde_json::json!({ "done": done })),
    }
    Ok(())
}

/// The agent, or the holder of its disks.
fn run_server(
    path: &Path,
    run: fn(ServerConfig, String) -> LocalBoxFuture<'static, Result<(), agent::AgentError>>,
) -> anyhow::Result<()> {
    let text = config::read(path)?;
    let config = config::parse_server(path, &text)?;
    // Threads have it from the one that starts them.
    let flushes = configure_io_flusher_behavior(true);
    runtime()?.block_on(async {
        let _telemetry = telemetry::start(&config.telemetry, "twinrail-server", config.name.as_str())?;
        if let Err(error) = flushes
            && config.vhba.device_nodes
        {
            tracing::warn!(
                %error,
                "the kernel does not take this agent for a part of its disks: where memory is short, programs that write to a vHBA through a \
                 device node of this machine may hang. It needs CAP_SYS_RESOURCE, and Linux 5.6"
            );
        }
        Ok(run(config, text).await?)
    })
}

/// It asks no cluster: the server stays known there, with its profiles.
fn leave(options: &cli::Options) -> anyhow::Result<()> {
    anyhow::ensure!(
        !options.dry_run(),
        "`server leave` has no dry run; it removes the devices `twr_…` of `ip link`, and ends the process `twinrail-disks`"
    );
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let held = runtime.block_on(agent::stop_holders())?;
    let vhbas = held.vhbas;
    let for_people = options.format() == cli::Format::Table;
    match vhbas {
        1 if for_people => println!("the disks of 1 vHBA were removed from this machine"),
        2.. if for_people => println!("the disks of {vhbas} vHBAs were removed from this machine"),
        _ => {}
    }
    match remove_remnants(Role::Server).map(|it| it + held.vnics as usize) {
        Ok(vnics) if !for_people => {
            println!("{:#}", serde_json::json!({ "removedVnics": vnics, "removedVhbas": vhbas }))
        }
        Ok(1) => println!("1 vNIC was removed from this machine"),
        Ok(vnics) => println!("{vnics} vNICs were removed from this machine"),
        Err(error @ KernelError::Claimed(_)) => anyhow::bail!("{error}; stop it first"),
        Err(error) => return Err(error.into()),
    }
    let unflushed = held.unflushed.join("; ");
    anyhow::ensure!(unflushed.is_empty(), "cannot flush {unflushed}. Data that was not yet written is lost");
    Ok(())
}

/// sled panics at some damaged files. A director must not go on after a panic, and this one ends with what it means and the way back in place of
/// a core dump.
fn say_damage() {
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| match damage_behind_panic() {
        Some(damage) => {
            exit_code(Err(damage.into()));
            std::process::exit(1);
        }
        None => usual(panic),
    }));
}

/// A director has a connection for each vHBA and rail, an agent a socket for each LUN: more than the usual 1,024.
fn raise_descriptor_limit() {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: limit.maximum, ..limit };
    if let Err(error) = setrlimit(Resource::Nofile, raised) {
        tracing::warn!(%error, ?limit, "the limit of open files stays as it is");
    }
}

/// Of directors and agents: homes and leases must not wait for what else the machine does.
fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    Priority::Deciding.take();
    raise_descriptor_limit();
    tokio::runtime::Builder::new_multi_thread().enable_all().build()
}
