//! The client commands: a thin layer of nouns and verbs over the public API.
//!
//! ```text
//!   twinrail [options] <noun> <verb> …
//!               │         └── commands/*  options and display of each resource type; `verbs` has the common verbs
//!               ▼
//!            session      deadline, request id and actor of every call
//!            endpoints    tries each director in turn until one responds
//!            connect      one connection: TLS with the user's `credentials`, plain HTTP, or a Unix socket
//!            output       tables, JSON (Protobuf's mapping), and plans for --dry-run
//!            confirm      prompts and warnings about what a change disrupts
//!            failure      error messages, suggestions and exit statuses
//! ```
//!
//! * `export` and `apply` represent the resources as one file (`cluster_file`).
//! * `web` serves the web UI and forwards its calls.
//! * Every method of the API has a command.
//! * Doc comments on clap items are the help texts. `help` adds the examples and lists the exit statuses.
//! * Standard output has only the result; all other text goes to standard error.
//! * An update reads the resource, changes the named fields, and sends it back with its etag and a mask. So no
//!   concurrent change and no unknown field is lost. It sends the whole resource, because directors that predate masks
//!   clear missing fields.

#![deny(clippy::print_stderr, reason = "`note!` escapes control characters")]

#[macro_use]
mod terminal;

mod bandwidth;
mod cluster_file;
mod commands;
mod completion;
mod confirm;
mod connect;
mod credentials;
mod endpoints;
mod failure;
mod help;
mod ip;
mod negations;
mod options;
mod output;
mod period;
mod session;
mod spec;
mod text;
mod web;

use std::process::ExitCode;

use clap::Subcommand;
use futures::future::LocalBoxFuture;
use twinrail_proto::grpc::v1;

pub use commands::{ClusterCommand, DirectorCommand, ProfileCommand, QosCommand, ServerCommand};
pub use completion::complete_if_requested;
pub use confirm::ask_to_continue;
pub use help::with_examples;
pub use negations::with_negations;
pub use options::{CaFile, Format, Options, Precondition};
pub use output::{render, say, say_unchanged, table};
pub use text::rough;

use commands::{
    EventCommand, FailoverCommand, ProblemCommand, SanCommand, TaskCommand, TokenCommand, UserCommand, Verb,
    VhbaCommand, VnicCommand,
};
use failure::Failure;
use session::Session;

/// The client-only commands. `director` and `server` also run daemons, so the binary defines them.
#[derive(Subcommand, Debug)]
pub enum Client {
    /// Summarise the cluster's health: its machines, profiles, open tasks and problems.
    ///
    /// This works without a quorum. The exit status is 0 whenever a director has answered.
    Status,
    /// Find the resources that have a MAC address, WWN, iSCSI initiator name or IP address.
    ///
    /// The exit status is 1 if there is none. Twinrail does not know addresses that come from DHCP or are set by hand.
    Find(commands::Find),
    /// Manage LANs: external Ethernet networks and the directors' uplinks to them.
    #[command(subcommand)]
    Lan(Verb<v1::Lan>),
    /// Manage SANs: storage networks and the directors' uplinks to them.
    #[command(subcommand)]
    San(SanCommand),
    /// Manage pools of MAC addresses, World Wide Names (WWNs) and IP addresses.
    #[command(subcommand)]
    Pool(commands::PoolCommand),
    /// Manage quality-of-service (QoS) policies.
    ///
    /// A policy guarantees and limits the bandwidth of each vNIC and vHBA that uses it, in both directions. The guarantees
    /// on a rail or a LAN port may add up to 80 % of its speed.
    #[command(subcommand)]
    Qos(QosCommand),
    /// Manage access lists, which filter the packets of vNICs.
    #[command(subcommand)]
    AccessList(Verb<v1::AccessList>),
    /// Manage templates for creating profiles.
    #[command(subcommand)]
    Template(Verb<v1::Template>),
    /// Manage profiles: sets of adapters that are deployed and moved together.
    #[command(subcommand)]
    Profile(ProfileCommand),
    /// Manage virtual network interface cards (vNICs).
    #[command(subcommand)]
    Vnic(VnicCommand),
    /// Manage virtual host bus adapters (vHBAs).
    #[command(subcommand)]
    Vhba(VhbaCommand),
    /// Take, restore and delete snapshots of a profile's disks.
    #[command(subcommand)]
    Snapshot(commands::SnapshotCommand),
    /// Manage the volumes that the SANs' drivers have created.
    ///
    /// To create or grow a volume, give a mount a size: `twinrail profile update db --mount data,size=200GiB`.
    #[command(subcommand)]
    Volume(commands::VolumeCommand),
    /// Manage the users of a secure cluster, their roles and certificates.
    #[command(subcommand)]
    User(UserCommand),
    /// Create join tokens for servers and directors.
    #[command(subcommand)]
    Token(TokenCommand),
    /// Inspect, tune, back up and recover the cluster.
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// List, watch and acknowledge the cluster's problems.
    #[command(subcommand)]
    Problem(ProblemCommand),
    /// Follow deployments, moves, snapshots, evacuations, drains and upgrades to their results.
    #[command(subcommand)]
    Task(TaskCommand),
    /// Inspect past failovers and their timing.
    #[command(subcommand)]
    Failover(FailoverCommand),
    /// Watch changes to the cluster.
    #[command(subcommand)]
    Event(EventCommand),
    /// Show the busiest adapters, servers and director ports.
    ///
    /// Rates cover the last second. For adapters and servers, SEND is what the server sends or writes, and RECEIVE is
    /// what it receives or reads. On a terminal, the tables refresh each second; other output is printed once.
    Top(commands::Top),
    /// Show the rates, disk latency and failovers of the last hour or day.
    History(commands::History),
    /// Serve the web UI.
    ///
    /// By default, the UI is served on 127.0.0.1 with your identity, and the command prints a one-time login link. With
    /// --listen, it is served over TLS, and each user logs in with a link from `twinrail web login`.
    Web(web::Web),
    /// Print the cluster's configuration as a TOML file for `apply`.
    ///
    /// The file contains LANs, SANs, pools, QoS policies, templates and profiles. It omits directors, servers, users,
    /// deployments and CHAP secrets; use `twinrail cluster backup` for a full backup.
    Export(cluster_file::Export),
    /// Create or update resources from a TOML file.
    ///
    /// By default, resources, adapters, mounts, uplinks and disks that are not in the file are kept, as are omitted MAC
    /// addresses, WWNs and IP addresses. Other settings omitted from an entry return to their defaults. The file is
    /// validated first and then applied one resource at a time. If a step fails, it is safe to apply the file again.
    Apply(cluster_file::Apply),
    /// Print a shell completion script.
    ///
    /// It also completes the names of resources, from TWINRAIL_ENDPOINT or the local director.
    Completion {
        /// Shell to generate the script for.
        shell: clap_complete::Shell,
    },
}

/// One client command.
#[derive(Debug)]
pub enum Request {
    Client(Client),
    Director(DirectorCommand),
    Server(ServerCommand),
}

/// Runs a client command and prints its result or error.
pub fn run(options: Options, request: Request) -> LocalBoxFuture<'static, ExitCode> {
    Box::pin(answer(options, request))
}

async fn answer(options: Options, request: Request) -> ExitCode {
    if let Request::Client(Client::Completion { shell }) = &request {
        completion::print_script(*shell);
        return ExitCode::SUCCESS;
    }
    let session = Session::new(options);
    commands::renew_if_due(&session).await;
    let result = dispatch(&session, request).await;
    if session.credentials_in_use().is_some_and(|credentials| credentials.has_met_other_authorities()) {
        commands::follow_ca_rotation(&session).await;
    }
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(Failure::AlreadyDone(result)) => {
            say_unchanged(session.format(), &result);
            ExitCode::SUCCESS
        }
        Err(failure) => {
            let text = failure.explain(&session).await;
            note!("{text}");
            if session.format() == Format::Json {
                let message = text.trim_start_matches("error: ");
                note!("{}", serde_json::json!({"reason": failure.reason(), "message": message}));
            }
            failure.exit_code()
        }
    }
}

async fn dispatch(session: &Session, request: Request) -> Result<(), Failure> {
    match request {
        Request::Director(command) => command.run(session).await,
        Request::Server(command) => command.run(session).await,
        Request::Client(Client::Status) => commands::status::run(session).await,
        Request::Client(Client::Find(command)) => command.run(session).await,
        Request::Client(Client::Lan(command)) => command.run(session).await,
        Request::Client(Client::San(command)) => command.run(session).await,
        Request::Client(Client::Pool(command)) => command.run(session).await,
        Request::Client(Client::Qos(command)) => command.run(session).await,
        Request::Client(Client::AccessList(command)) => command.run(session).await,
        Request::Client(Client::Template(command)) => command.run(session).await,
        Request::Client(Client::Profile(command)) => command.run(session).await,
        Request::Client(Client::Vnic(command)) => commands::run_vnic(command, session).await,
        Request::Client(Client::Vhba(command)) => command.run(session).await,
        Request::Client(Client::Snapshot(command)) => command.run(session).await,
        Request::Client(Client::Volume(command)) => command.run(session).await,
        Request::Client(Client::User(command)) => command.run(session).await,
        Request::Client(Client::Token(command)) => command.run(session).await,
        Request::Client(Client::Cluster(command)) => command.run(session).await,
        Request::Client(Client::Failover(command)) => command.run(session).await,
        Request::Client(Client::Event(command)) => command.run(session).await,
        Request::Client(Client::Problem(command)) => command.run(session).await,
        Request::Client(Client::Task(command)) => command.run(session).await,
        Request::Client(Client::History(command)) => command.run(session).await,
        Request::Client(Client::Top(command)) => command.run(session).await,
        Request::Client(Client::Web(command)) => command.run(session).await,
        Request::Client(Client::Export(command)) => command.run(session).await,
        Request::Client(Client::Apply(command)) => command.run(session).await,
        Request::Client(Client::Completion { .. }) => unreachable!("completion is handled without a session"),
    }
}
