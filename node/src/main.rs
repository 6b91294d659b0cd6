//! `twinrail director`, `twinrail server`, the CNI plugin, and the client commands.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue};
use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use futures::future::LocalBoxFuture;
use rustix::mm::{MlockAllFlags, mlockall};
use rustix::process::{Resource, Rlimit, configure_io_flusher_behavior, getrlimit, setrlimit};
use twinrail::config::{DirectorConfig, ServerConfig};
use twinrail::director::Consent;
use twinrail::{agent, boot, cni, config, diagnose, director, join, systemd, telemetry};
use twinrail_cli as cli;
use twinrail_datapath::{KernelError, Priority, Role, remove_remnants};
use twinrail_raft_store::store::disk::damage_behind_panic;

/// Directors allocate many small objects per request, on several threads. With the system allocator that takes a fifth
/// of their CPU time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Run and manage Twinrail, a clustered I/O director that provides servers with virtual NICs and HBAs.
///
/// Results go to standard output, and all other messages to standard error. Durations need a unit, such as 80ms, 10s or
/// 2m.
#[derive(Parser)]
#[command(name = "twinrail", version = twinrail::VERSION, arg_required_else_help = true)]
struct Arguments {
    #[command(flatten)]
    options: cli::Options,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
#[expect(clippy::large_enum_variant, reason = "a process has one")]
enum Command {
    /// Run a director (--config), or manage the cluster's directors.
    ///
    /// Directors store the cluster's configuration and forward traffic between servers and LANs or SANs.
    Director(DirectorArguments),
    /// Run a server's agent (--config), or manage the cluster's servers.
    ///
    /// The agent creates the network interfaces and disks of the profiles that are deployed on its server.
    Server(ServerArguments),
    #[command(flatten)]
    Client(cli::Client),
    #[command(flatten)]
    Diagnose(diagnose::Diagnose),
    /// Run a step of a diskless server's boot. The scripts of the boot image call this.
    #[command(hide = true, subcommand)]
    Boot(boot::Step),
    /// Write the manual pages, for packages.
    #[command(hide = true)]
    ManPages {
        /// An existing directory.
        directory: PathBuf,
    },
}

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true, arg_required_else_help = true)]
struct DirectorArguments {
    /// Run a director in the foreground with this TOML configuration file.
    #[arg(long, value_name = "FILE", required = true)]
    config: Option<PathBuf>,
    #[command(subcommand)]
    command: Option<DirectorVerb>,
}

#[derive(Subcommand)]
enum DirectorVerb {
    #[command(flatten)]
    Client(cli::DirectorCommand),
    /// Create a secure cluster with this machine as its first director.
    ///
    /// The command creates the store and the certificate authority (CA), writes the configuration file, and enables the
    /// systemd unit if it is installed. All other machines join with a token.
    Init(join::DirectorInit),
    /// Join this machine to a secure cluster as a director, using a join token.
    ///
    /// Run this on the joining director, with a token from `twinrail token create --director`. The command registers the
    /// director, writes its configuration file, and enables the systemd unit if it is installed. If the configuration
    /// file exists, it only fetches the cluster's certificate authority (CA).
    Join(join::DirectorJoin),
    /// Create a certificate authority (CA) to secure an existing insecure cluster.
    ///
    /// Run this on one director, and `twinrail director join` on the others. A new secure cluster creates its CA
    /// automatically.
    CreateCa {
        /// Configuration file of the local director.
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
    },
    /// Delete the director's NPIV ports when its lease ends. The director starts this process.
    #[command(hide = true)]
    GuardPorts {
        /// The directory in which the ports are recorded.
        directory: PathBuf,
    },
}

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true, arg_required_else_help = true)]
struct ServerArguments {
    /// Run the agent in the foreground with this TOML configuration file.
    #[arg(long, value_name = "FILE", required = true)]
    config: Option<PathBuf>,
    #[command(subcommand)]
    command: Option<ServerVerb>,
}

#[derive(Subcommand)]
enum ServerVerb {
    #[command(flatten)]
    Client(cli::ServerCommand),
    /// Join this machine to a secure cluster using a join token.
    ///
    /// Run this on the joining server, with a token from `twinrail token create --server`. The command writes the
    /// server's keys and configuration file, and starts the agent. It enables the systemd unit if that is installed.
    Join(join::ServerJoin),
    /// Show this server's adapters and whether they are ready.
    ///
    /// Run this on the server. It needs no credentials.
    Status,
    /// Wait until this server's adapters are ready.
    ///
    /// Run this on the server. It needs no credentials. The exit status is 3 if the adapters are not ready within
    /// --timeout.
    Wait(agent::Wait),
    /// Stop the profiles' services, and remove Twinrail's mounts, network interfaces, disks and eBPF programs.
    ///
    /// Stop the agent first. The server and its profiles remain in the cluster's configuration.
    Leave {
        /// The agent's configuration file, which locates the services and mounts [default: /etc/twinrail/server.toml].
        #[arg(long, value_name = "FILE")]
        config: Option<PathBuf>,
    },
    /// Run the device daemon. The agent starts it and passes the configuration on standard input.
    #[command(hide = true)]
    HoldDisks,
}

fn main() -> ExitCode {
    if cni::is_requested() {
        return cni::run();
    }
    let parsed = program().try_get_matches().and_then(|matches| Arguments::from_arg_matches(&matches));
    let Arguments { options, command } = parsed.unwrap_or_else(|error| with_reason(error).exit());
    match command {
        Command::Director(DirectorArguments { config: Some(config), .. }) => exit_code(run_director(&config)),
        Command::Server(ServerArguments { config: Some(config), .. }) => exit_code(run_server(&config, agent::run)),
        Command::Diagnose(command) => command.run(&options).unwrap_or_else(|error| exit_code(Err(error.into()))),
        Command::Boot(step) => exit_code(run_boot_step(step)),
        Command::ManPages { directory } => exit_code(write_man_pages(&directory)),
        Command::Director(DirectorArguments { command: Some(DirectorVerb::Init(arguments)), .. }) => {
            exit_code(get_keys(&options, join::init_director(arguments)))
        }
        Command::Director(DirectorArguments { command: Some(DirectorVerb::Join(arguments)), .. }) => {
            exit_code(get_keys(&options, join::join_director(arguments)))
        }
        Command::Director(DirectorArguments { command: Some(DirectorVerb::CreateCa { config }), .. }) => {
            exit_code(get_keys(&options, join::create_ca(config)))
        }
        Command::Director(DirectorArguments { command: Some(DirectorVerb::GuardPorts { directory }), .. }) => {
            exit_code(director::guard_ports(&directory).map_err(Into::into))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::Join(arguments)), .. }) => {
            exit_code(get_keys(&options, join::join_server(arguments)))
        }
        Command::Director(DirectorArguments { command: Some(DirectorVerb::Client(command)), .. }) => {
            run_client(options, cli::Request::Director(command))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::Leave { config }), .. }) => {
            exit_code(leave(&options, config))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::Status), .. }) => {
            ask_agent(agent::show_status(&options))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::Wait(wait)), .. }) => {
            ask_agent(agent::wait_until_ready(&options, wait))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::HoldDisks), .. }) => {
            exit_code(run_server(Path::new("/dev/stdin"), agent::run_device_daemon))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::Client(command)), .. }) => {
            run_client(options, cli::Request::Server(command))
        }
        Command::Client(cli::Client::Cluster(cli::ClusterCommand::Recover { config, yes, confirm_off })) => {
            exit_code(on_this_machine(&options, &config, |config| {
                director::recover(config, consent(&options, yes), confirm_off)
            }))
        }
        Command::Client(cli::Client::Cluster(cli::ClusterCommand::Backup { file, config, ca })) => {
            exit_code(on_this_machine(&options, &config, |config| {
                director::back_up(config, &file, ca, options.dry_run())
            }))
        }
        Command::Client(cli::Client::Cluster(cli::ClusterCommand::Restore { file, config, ca, yes, confirm_off })) => {
            exit_code(on_this_machine(&options, &config, |config| {
                director::restore(config, &file, ca, consent(&options, yes), confirm_off)
            }))
        }
        Command::Client(command) => run_client(options, cli::Request::Client(command)),
        Command::Director(_) | Command::Server(_) => unreachable!("clap requires --config or a subcommand"),
    }
}

fn program() -> clap::Command {
    cli::with_examples(Arguments::command())
}

/// The client options are described once, in twinrail(1).
fn write_man_pages(directory: &Path) -> anyhow::Result<()> {
    let mut root = program().disable_help_subcommand(true).mut_args(|it| it.global(false));
    root.build();
    let mut commands = vec![root];
    while let Some(command) = commands.pop() {
        commands.extend(command.get_subcommands().filter(|it| !it.is_hide_set()).cloned());
        let page = clap_mangen::Man::new(command.mut_args(|it| it.hide_short_help(false)));
        page.source(format!("Twinrail {}", twinrail::VERSION)).generate_to(directory)?;
    }
    Ok(())
}

fn consent(options: &cli::Options, yes: bool) -> Consent {
    match (options.dry_run(), yes) {
        (true, _) => Consent::DryRun,
        (false, true) => Consent::Given,
        (false, false) => Consent::Ask,
    }
}

/// Adds a hint to clap's "unexpected argument" error for a misplaced `--if-match`.
fn with_reason(mut error: clap::Error) -> clap::Error {
    if let Some(ContextValue::String(flag)) = error.get(ContextKind::InvalidArg)
        && flag == "--if-match"
    {
        let reason = "--if-match must follow a subcommand that changes an existing resource";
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
        Ok(runtime) => runtime.block_on(cli::run(options, request, program())),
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

/// Runs a backup or recovery command for the local director and prints its report.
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
    anyhow::ensure!(
        !options.dry_run(),
        "this command does not support --dry-run: it writes keys, and a token works only once"
    );
    let done = tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work)?;
    match options.format() {
        cli::Format::Table => println!("{done}"),
        cli::Format::Json => println!("{:#}", serde_json::json!({ "done": done })),
    }
    Ok(())
}

fn run_boot_step(step: boot::Step) -> anyhow::Result<()> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(boot::run(step))
}

/// Runs the agent or the device daemon.
fn run_server(
    path: &Path,
    run: fn(ServerConfig, String) -> LocalBoxFuture<'static, Result<(), agent::AgentError>>,
) -> anyhow::Result<()> {
    let text = config::read(path)?;
    let config = config::parse_server(path, &text)?;
    if systemd::serves_root_disk() {
        // Pages that were swapped out to the root disk could never be read back.
        mlockall(MlockAllFlags::CURRENT | MlockAllFlags::FUTURE | MlockAllFlags::ONFAULT)?;
    }
    // Set before the runtime starts, so that its threads inherit the flag.
    let flushes = configure_io_flusher_behavior(true);
    runtime()?.block_on(async {
        let _telemetry = telemetry::start(&config.telemetry, "twinrail-server", config.name.as_str())?;
        if let Err(error) = flushes
            && config.vhba.has_block_devices()
        {
            tracing::warn!(
                %error,
                "cannot mark this process as an I/O flusher, so writes to vHBA block devices may hang when \
                 memory is low; run the agent with CAP_SYS_RESOURCE on Linux 5.6 or later"
            );
        }
        Ok(run(config, text).await?)
    })
}

/// Removes the local devices without contacting the cluster.
fn leave(options: &cli::Options, config: Option<PathBuf>) -> anyhow::Result<()> {
    anyhow::ensure!(
        !options.dry_run(),
        "`server leave` does not support --dry-run; it removes the `twr_*` network interfaces and stops the \
         device daemon (twinrail-disks)"
    );
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let is_named = config.is_some();
    let file = config.or(Some(PathBuf::from(config::SERVER_FILE)).filter(|it| it.exists()));
    let unstopped = match file.map(|it| config::load(&it)) {
        Some(Ok(config)) => runtime.block_on(agent::stop_applications(&config))?,
        // A mistake in the file must not keep a shutdown from flushing the disks.
        Some(Err(error)) if !is_named => vec![format!("cannot stop the profiles' services: {error}")],
        Some(Err(error)) => return Err(error.into()),
        None => Vec::new(),
    };
    let held = runtime.block_on(agent::stop_device_daemons())?;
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
    anyhow::ensure!(unstopped.is_empty(), "{}", unstopped.join("; "));
    Ok(())
}

/// sled panics on some corrupt files. This hook replaces the core dump with an error that explains how to recover.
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

/// A director needs a connection per vHBA and rail, and an agent a socket per LUN, which can exceed the usual 1,024.
fn raise_descriptor_limit() {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: limit.maximum, ..limit };
    if let Err(error) = setrlimit(Resource::Nofile, raised) {
        tracing::warn!(%error, ?limit, "cannot raise the open file limit");
    }
}

/// The runtime of directors and agents. Its priority is raised so that other load does not delay failover or leases.
fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    Priority::Deciding.take();
    raise_descriptor_limit();
    tokio::runtime::Builder::new_multi_thread().enable_all().build()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Subcommands with these names must have examples, as must `twinrail` itself.
    const MAIN_COMMANDS: &str = "twinrail director server create add update deploy undeploy move drain join wait \
        discover certificate backup restore recover watch export apply completion";

    #[test]
    fn the_help_is_complete_and_its_examples_parse() {
        let mut root = program();
        root.build();
        check_help(&mut root, "twinrail");
    }

    fn check_help(command: &mut clap::Command, path: &str) {
        assert!(command.get_about().is_some(), "`{path}` has no help text");
        let (short, long) = (command.render_help().to_string(), command.render_long_help().to_string());
        assert!(!short.contains("Client options:") && !short.contains("Examples:"), "`{path} -h`:\n{short}");
        assert!(long.contains("Client options:") && long.contains("--endpoint <URL>"), "`{path} --help`:\n{long}");
        for argument in command.get_arguments() {
            let id = argument.get_id();
            assert!(argument.get_help().is_some(), "`{path}`: {id} has no help text");
            assert!(!argument.is_hide_long_help_set(), "`{path} --help` omits {id}");
            assert!(!argument.is_global_set() || argument.is_hide_short_help_set(), "`{path} -h` lists {id}");
        }
        check_examples(command, path);
        for subcommand in command.get_subcommands_mut().filter(|it| it.get_name() != "help") {
            let path = format!("{path} {}", subcommand.get_name());
            check_help(subcommand, &path);
        }
    }

    fn check_examples(command: &clap::Command, path: &str) {
        let text = command.get_after_long_help().map(ToString::to_string).unwrap_or_default().replace("\\\n", "");
        let examples: Vec<&str> = text.lines().skip_while(|it| *it != "Examples:").skip(1).collect();
        let is_main = MAIN_COMMANDS.split(' ').any(|it| it == command.get_name());
        assert!(!is_main || !examples.is_empty(), "`{path}` has no examples");
        for example in examples {
            assert!(example.trim_start().starts_with(path), "`{path}` has an unrelated example: {example}");
            let parts = example.split('\'').zip([false, true].into_iter().cycle());
            let words = parts
                .flat_map(|(part, is_quoted)| if is_quoted { vec![part] } else { part.split_whitespace().collect() });
            let words = words.take_while(|it| *it != ">");
            if let Err(error) = Arguments::try_parse_from(words) {
                panic!("{example}\n{error}");
            }
        }
    }
}
