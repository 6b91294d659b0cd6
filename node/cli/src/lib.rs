//! The client commands: nouns and verbs, thin over the public API.
//!
//! ```text
//!   twinrail [options] <noun> <verb> …
//!               │         └── noun/*      one file a noun: its options and its rows for people; `verbs` has the common verbs
//!               ▼
//!            session      deadline, request id and actor of every call
//!            endpoints    the directors that may be asked, one after the other until one answers
//!            connect      one connection: with the user's `credentials`, open, or by the socket
//!            output       tables for people, JSON (Protobuf's mapping) for programs, plans for --dry-run
//!            confirm      questions and warnings about what a change disrupts
//!            failure      what went wrong, in words, with what was probably meant
//! ```
//!
//! * `export` and `apply` have the same resources as one file (`cluster_file`).
//! * Every method of the API has a command.
//! * Exit code 0: done; 1: refused or failed; 2: the command line was wrong (nothing was sent);
//!   3: the change is committed, but is not in force within the time.
//! * Standard output has only the result; all other text goes to standard error.
//! * An update reads the resource, changes the named fields, and sends it back with its etag and a mask. So no
//!   concurrent change and no unknown field is lost. It sends the whole resource, because directors that predate masks
//!   clear missing fields.

mod cluster_file;
mod confirm;
mod connect;
mod credentials;
mod endpoints;
mod failure;
mod noun;
mod options;
mod output;
mod session;
mod spec;
mod text;

use std::process::ExitCode;

use clap::Subcommand;
use futures::future::LocalBoxFuture;
use twinrail_proto::grpc::v1;

pub use noun::{ClusterCommand, DirectorCommand, ServerCommand};
pub use options::{CaFile, Format, Options, Precondition};
pub use output::{render, say, table};
pub use text::read_secret;

use failure::Failure;
use noun::{
    EventCommand, FailoverCommand, ProfileCommand, SanCommand, TokenCommand, UserCommand, Verb, VhbaCommand,
    VnicCommand,
};
use session::Session;

/// The nouns that only clients have. `director` and `server` are programs too: their verbs are apart.
#[derive(Subcommand, Debug)]
pub enum Client {
    /// Networks outside, and the device by which each director reaches them.
    #[command(subcommand)]
    Lan(Verb<v1::Lan>),
    /// Storage networks outside, and the port by which each director reaches them.
    #[command(subcommand)]
    San(SanCommand),
    /// Ranges from which MACs and world-wide names are drawn.
    #[command(subcommand)]
    Pool(Verb<v1::Pool>),
    /// Classes of service.
    #[command(subcommand)]
    Qos(Verb<v1::QosPolicy>),
    /// What profiles are made from.
    #[command(subcommand)]
    Template(Verb<v1::Template>),
    /// Sets of adapters that move as one.
    #[command(subcommand)]
    Profile(ProfileCommand),
    /// Virtual network cards: PROFILE/VNIC.
    #[command(subcommand)]
    Vnic(VnicCommand),
    /// Virtual Fibre Channel host bus adapters: PROFILE/VHBA.
    #[command(subcommand)]
    Vhba(VhbaCommand),
    /// Who may call the API of a secure cluster, and in which roles.
    #[command(subcommand)]
    User(UserCommand),
    /// What a machine joins a secure cluster with.
    #[command(subcommand)]
    Token(TokenCommand),
    /// The cluster as a whole.
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// What happened when homes changed, and how fast.
    #[command(subcommand)]
    Failover(FailoverCommand),
    /// Changes as they happen.
    #[command(subcommand)]
    Event(EventCommand),
    /// Prints what people have set up (LANs, SANs, pools, QoS policies, templates, profiles) as a file for `apply`.
    Export(cluster_file::Export),
    /// Brings the cluster to what a file says; resources that are not in the file stay.
    Apply(cluster_file::Apply),
    /// Prints a completion script for a shell.
    Completion { shell: clap_complete::Shell },
}

/// One client command.
#[derive(Debug)]
pub enum Request {
    Client(Client),
    Director(DirectorCommand),
    Server(ServerCommand),
}

/// Runs a client command and prints its answer or its failure. `program` is the whole command line, for completion.
pub fn run(options: Options, request: Request, program: clap::Command) -> LocalBoxFuture<'static, ExitCode> {
    Box::pin(answer(options, request, program))
}

async fn answer(options: Options, request: Request, program: clap::Command) -> ExitCode {
    if let Request::Client(Client::Completion { shell }) = &request {
        return complete(*shell, program);
    }
    let session = Session::new(options);
    noun::renew_if_due(&session).await;
    match dispatch(&session, request).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("{}", failure.explain(&session).await);
            failure.exit_code()
        }
    }
}

async fn dispatch(session: &Session, request: Request) -> Result<(), Failure> {
    match request {
        Request::Director(command) => command.run(session).await,
        Request::Server(command) => command.run(session).await,
        Request::Client(Client::Lan(command)) => command.run(session).await,
        Request::Client(Client::San(command)) => command.run(session).await,
        Request::Client(Client::Pool(command)) => command.run(session).await,
        Request::Client(Client::Qos(command)) => command.run(session).await,
        Request::Client(Client::Template(command)) => command.run(session).await,
        Request::Client(Client::Profile(command)) => command.run(session).await,
        Request::Client(Client::Vnic(command)) => noun::run_vnic(command, session).await,
        Request::Client(Client::Vhba(command)) => command.run(session).await,
        Request::Client(Client::User(command)) => command.run(session).await,
        Request::Client(Client::Token(command)) => command.run(session).await,
        Request::Client(Client::Cluster(command)) => command.run(session).await,
        Request::Client(Client::Failover(command)) => command.run(session).await,
        Request::Client(Client::Event(command)) => command.run(session).await,
        Request::Client(Client::Export(command)) => command.run(session).await,
        Request::Client(Client::Apply(command)) => command.run(session).await,
        Request::Client(Client::Completion { .. }) => unreachable!("answered without a session"),
    }
}

fn complete(shell: clap_complete::Shell, mut program: clap::Command) -> ExitCode {
    let name = program.get_name().to_owned();
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut program, name, &mut script);
    output::say(String::from_utf8_lossy(&script).trim_end());
    ExitCode::SUCCESS
}
