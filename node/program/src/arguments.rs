//! The top of the command tree. Doc comments are the help texts.

use std::path::PathBuf;

use clap::{Args, CommandFactory, Parser, Subcommand};
use twinrail_cli as cli;
use twinrail_common::process::version;

use crate::{boot, diagnose, driver, join, namespace, server_status};

/// Run and manage Twinrail, a clustered I/O director that provides servers with virtual NICs and HBAs.
///
/// Results go to standard output, and all other messages to standard error. Durations need a unit, such as 80ms, 10s or
/// 2m.
#[derive(Parser)]
#[command(name = "twinrail", version = version(), arg_required_else_help = true)]
pub struct Arguments {
    #[command(flatten)]
    pub options: cli::Options,
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Subcommand)]
pub enum Command {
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
    /// Serve one call of a director as a SAN's driver. Run this as root on the array.
    ///
    /// The request is read from standard input. See docs/reference/drivers.md.
    #[command(subcommand)]
    Driver(driver::Driver),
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
pub struct DirectorArguments {
    /// Run a director in the foreground with this TOML configuration file.
    #[arg(long, value_name = "FILE", required = true)]
    pub config: Option<PathBuf>,
    #[command(subcommand)]
    pub command: Option<DirectorVerb>,
}

#[derive(Subcommand)]
pub enum DirectorVerb {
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
    /// Set up or remove the network namespace of a director that runs beside a server.
    ///
    /// twinrail-namespace.service runs these commands. The configuration's `[namespace]` section describes the devices.
    #[command(subcommand)]
    Namespace(namespace::Step),
    /// Delete the director's NPIV ports when its lease ends. The director starts this process.
    #[command(hide = true)]
    GuardPorts {
        /// The directory in which the ports are recorded.
        directory: PathBuf,
    },
}

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true, arg_required_else_help = true)]
pub struct ServerArguments {
    /// Run the agent in the foreground with this TOML configuration file.
    #[arg(long, value_name = "FILE", required = true)]
    pub config: Option<PathBuf>,
    #[command(subcommand)]
    pub command: Option<ServerVerb>,
}

#[derive(Subcommand)]
pub enum ServerVerb {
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
    Wait(server_status::Wait),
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
    /// Hold the device daemon's descriptors for its successor. The daemon starts this.
    #[command(hide = true)]
    KeepDescriptors {
        /// The name of the abstract socket to listen on.
        socket: String,
        /// The agent's state directory.
        state_dir: PathBuf,
    },
    /// Steer the connections of the calling process's control group. The units of profiles run this when they start.
    #[command(hide = true)]
    Steer {
        /// The directory with the agent's records of applications.
        records: PathBuf,
        /// Name of the profile.
        profile: twinrail_proto::domain::Name,
    },
}

impl Command {
    /// Every command accepts the client options. Returns an error if this one would act against one that was given.
    pub fn ignored_option(&self, options: &cli::Options) -> Option<&'static str> {
        use cli::ClusterCommand::{Backup, Recover, Restore};
        let is_daemon = matches!(
            self,
            Self::Director(DirectorArguments { command: None, .. })
                | Self::Server(ServerArguments { command: None, .. })
        );
        let is_local = match self {
            Self::Director(DirectorArguments { command: Some(verb), .. }) => {
                matches!(verb, DirectorVerb::Init(_) | DirectorVerb::Join(_) | DirectorVerb::CreateCa { .. })
            }
            Self::Server(ServerArguments { command: Some(verb), .. }) => {
                !matches!(verb, ServerVerb::Client(_) | ServerVerb::Wait(_))
            }
            Self::Client(cli::Client::Cluster(Backup { .. } | Recover { .. } | Restore { .. })) => true,
            Self::Client(cli::Client::Profile(cli::ProfileCommand::Exec { .. })) => true,
            _ => is_daemon,
        };
        if matches!(self, Self::Driver(_)) && options.dry_run() {
            return Some("a driver has no --dry-run");
        }
        if is_daemon && options.dry_run() {
            return Some("a director or an agent has no --dry-run; use `twinrail check-config FILE`");
        }
        (is_local && options.names_endpoint())
            .then_some("this command acts on the local machine, so it takes no --endpoint; run it on that machine")
    }
}

pub fn program() -> clap::Command {
    cli::with_examples(cli::with_negations(Arguments::command()))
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

    #[test]
    fn a_local_command_refuses_the_options_that_it_would_ignore() {
        for (line, is_refused) in [
            ("--dry-run director --config d1.toml", true),
            ("cluster restore backup --config d1.toml --endpoint https://d2", true),
            ("server leave --endpoint https://d2", true),
            ("server status --endpoint https://d2", true),
            ("cluster backup backup --config d1.toml --dry-run", false),
            ("server wait --endpoint https://d2", false),
            ("server list --endpoint https://d2", false),
        ] {
            let words = std::iter::once("twinrail").chain(line.split(' '));
            let Arguments { options, command } = Arguments::try_parse_from(words).unwrap();
            assert_eq!(command.ignored_option(&options).is_some(), is_refused, "{line}");
        }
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
            if let Err(error) = program().try_get_matches_from(words) {
                panic!("{example}\n{error}");
            }
        }
    }
}
