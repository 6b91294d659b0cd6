//! Parses the command line, and runs a daemon, a client command or the CNI plugin. The commands that set up or examine
//! the local machine are here too, because they need both the daemons and the client.

mod arguments;
mod boot;
mod cni;
mod diagnose;
mod driver;
mod exec;
mod join;
mod namespace;
mod server_status;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::FromArgMatches;
use clap::error::{ContextKind, ContextValue};
use futures::future::LocalBoxFuture;
use rustix::mm::{MlockAllFlags, mlockall};
use rustix::process::{Resource, Rlimit, configure_io_flusher_behavior, getrlimit, setrlimit};
use twinrail_agent as agent;
use twinrail_agent::status::StatusError;
use twinrail_cli as cli;
use twinrail_common::config::{self, DirectorConfig, ServerConfig};
use twinrail_common::process::{set_version, systemd, version};
use twinrail_common::telemetry;
use twinrail_datapath::{KernelError, Priority, Role, host_settings, remove_remnants};
use twinrail_director::{self as director, Consent};
use twinrail_raft_store::store::disk::damage_behind_panic;

use self::arguments::{Arguments, Command, DirectorArguments, DirectorVerb, ServerArguments, ServerVerb, program};
use self::namespace::Visit;

/// Runs the command line of this process.
pub fn run(version: &'static str) -> ExitCode {
    set_version(version);
    if cni::is_requested() {
        return cni::run();
    }
    cli::complete_if_requested(program);
    let parsed = program().try_get_matches().and_then(|matches| Arguments::from_arg_matches(&matches));
    let Arguments { options, command } = parsed.unwrap_or_else(|error| with_reason(error).exit());
    if let Some(problem) = command.ignored_option(&options) {
        return exit_code(Err(anyhow::anyhow!(problem)));
    }
    match command {
        Command::Director(DirectorArguments { config: Some(config), .. }) => exit_code(run_director(&config)),
        Command::Server(ServerArguments { config: Some(config), .. }) => exit_code(run_server(&config, agent::run)),
        Command::Diagnose(command) => command.run(&options).unwrap_or_else(|error| exit_code(Err(error.into()))),
        Command::Boot(step) => exit_code(run_boot_step(step)),
        Command::Driver(driver) => exit_code(driver.run()),
        Command::ManPages { directory } => exit_code(write_man_pages(&directory)),
        Command::Director(DirectorArguments { command: Some(DirectorVerb::Init(arguments)), .. }) => {
            exit_code(get_keys(&options, join::init_director(arguments, &options)))
        }
        Command::Director(DirectorArguments { command: Some(DirectorVerb::Join(arguments)), .. }) => {
            exit_code(get_keys(&options, join::join_director(arguments, &options)))
        }
        Command::Director(DirectorArguments { command: Some(DirectorVerb::CreateCa { config }), .. }) => {
            exit_code(get_keys(&options, join::create_ca(config)))
        }
        Command::Director(DirectorArguments { command: Some(DirectorVerb::Namespace(step)), .. }) => {
            exit_code(change_namespace(&options, step))
        }
        Command::Director(DirectorArguments { command: Some(DirectorVerb::GuardPorts { directory }), .. }) => {
            exit_code(director::guard_ports(&directory).map_err(Into::into))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::Join(arguments)), .. }) => {
            exit_code(get_keys(&options, join::join_server(arguments, options.if_needed())))
        }
        Command::Director(DirectorArguments { command: Some(DirectorVerb::Client(command)), .. }) => {
            run_client(options, cli::Request::Director(command))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::Leave { config }), .. }) => {
            exit_code(leave(&options, config))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::Status), .. }) => {
            ask_agent(server_status::show_status(&options))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::Wait(wait)), .. }) => {
            // Scripts give all their commands the same options, and waiting changes nothing.
            if options.names_endpoint() {
                eprintln!("note: this command waits for the agent on this machine, whatever --endpoint says");
            }
            ask_agent(server_status::wait_until_ready(&options, wait))
        }
        Command::Server(ServerArguments { command: Some(ServerVerb::HoldDisks), .. }) => {
            exit_code(run_server(Path::new("/dev/stdin"), agent::run_device_daemon))
        }
        Command::Server(ServerArguments {
            command: Some(ServerVerb::KeepDescriptors { socket, state_dir }), ..
        }) => exit_code(agent::run_keeper(&socket, &state_dir).map_err(Into::into)),
        Command::Server(ServerArguments { command: Some(ServerVerb::Steer { records, profile }), .. }) => {
            exit_code(steer(&records, &profile))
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
                director::back_up(config, &file, ca_file(ca), options.dry_run())
            }))
        }
        Command::Client(cli::Client::Cluster(cli::ClusterCommand::Restore { file, config, ca, yes, confirm_off })) => {
            exit_code(on_this_machine(&options, &config, |config| {
                director::restore(config, &file, ca_file(ca), consent(&options, yes), confirm_off)
            }))
        }
        Command::Client(cli::Client::Profile(cli::ProfileCommand::Exec { name, config, command })) => {
            exit_code(exec::run(&options, &name, config, &command))
        }
        Command::Client(command) => run_client(options, cli::Request::Client(command)),
        Command::Director(_) | Command::Server(_) => unreachable!("clap requires --config or a subcommand"),
    }
}

/// The client options are described once, in twinrail(1).
fn write_man_pages(directory: &Path) -> anyhow::Result<()> {
    let mut root = program().disable_help_subcommand(true).mut_args(|it| it.global(false));
    root.build();
    let mut commands = vec![root];
    while let Some(command) = commands.pop() {
        commands.extend(command.get_subcommands().filter(|it| !it.is_hide_set()).cloned());
        let page = clap_mangen::Man::new(command.mut_args(|it| it.hide_short_help(false)));
        page.source(format!("Twinrail {}", version())).generate_to(directory)?;
    }
    Ok(())
}

fn ca_file(cli::CaFile { passphrase_file, ca_file }: cli::CaFile) -> director::CaFile {
    director::CaFile { passphrase_file, ca_file }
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
        Ok(runtime) => runtime.block_on(cli::run(options, request)),
        Err(error) => exit_code(Err(error.into())),
    }
}

/// A server that is not ready in time gives exit code 3, like a change that has not taken effect in time.
fn ask_agent(command: impl Future<Output = Result<(), StatusError>>) -> ExitCode {
    match tokio::runtime::Builder::new_current_thread().enable_all().build().map(|it| it.block_on(command)) {
        Ok(Err(error @ StatusError::NotReady { .. })) => {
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
    let _visit = Visit::to(&config)?;
    // Beside a server, the machine's dirty pages are written through this process, so they must not throttle it.
    let flushes = config.namespace.as_ref().map(|_| configure_io_flusher_behavior(true));
    runtime(Priority::Consensus)?.block_on(async {
        let _telemetry = telemetry::start(&config.telemetry, "twinrail-director", config.name.as_str())?;
        if let Some(Err(error)) = flushes {
            tracing::warn!(
                %error,
                "cannot mark this process as an I/O flusher, so it may stall when the server's memory is low; run the \
                 director with CAP_SYS_RESOURCE"
            );
        }
        director::run(config).await?;
        host_settings::restore();
        Ok(())
    })
}

fn change_namespace(options: &cli::Options, step: namespace::Step) -> anyhow::Result<()> {
    anyhow::ensure!(!options.dry_run(), "`director namespace` does not support --dry-run");
    step.run()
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
    let _visit = Visit::to(&config)?;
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
    work: LocalBoxFuture<'static, Result<join::Done, join::JoinError>>,
) -> anyhow::Result<()> {
    anyhow::ensure!(
        !options.dry_run(),
        "this command does not support --dry-run: it writes keys, and a token works only once"
    );
    let done = tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work)?;
    match (done, options.format()) {
        (join::Done::Unchanged(result), format) => cli::say_unchanged(format, &result),
        (join::Done::Changed(done), cli::Format::Table) => println!("{done}"),
        (join::Done::Changed(done), cli::Format::Json) => println!("{:#}", serde_json::json!({ "done": done })),
    }
    Ok(())
}

fn steer(records: &Path, profile: &twinrail_proto::domain::Name) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(agent::steer_own_group(records, profile)).map_err(anyhow::Error::msg)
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
    runtime(Priority::Deciding)?.block_on(async {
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
    let mut loaded = None;
    let unstopped = match file.map(|it| config::load(&it)) {
        Some(Ok(config)) => runtime.block_on(agent::stop_applications(loaded.insert(config)))?,
        // A mistake in the file must not keep a shutdown from flushing the disks.
        Some(Err(error)) if !is_named => vec![format!("cannot stop the profiles' services: {error}")],
        Some(Err(error)) => return Err(error.into()),
        None => Vec::new(),
    };
    let held = runtime.block_on(agent::stop_device_daemons())?;
    if let Some(config) = &loaded {
        // The I/O that was waiting has now failed, so the remaining mounts can go. `held` reports their lost writes.
        runtime.block_on(agent::stop_applications(config))?;
    }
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
            _ = exit_code(Err(damage.into()));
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
fn runtime(priority: Priority) -> std::io::Result<tokio::runtime::Runtime> {
    priority.take();
    raise_descriptor_limit();
    tokio::runtime::Builder::new_multi_thread().enable_all().build()
}
