//! Options shared by several commands.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

/// The global client options. Only the long help lists them.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Client options")]
pub struct Options {
    /// Director API address: `https://HOST`, `http://HOST` or `unix://PATH`. Repeat the option or separate addresses
    /// with commas to try them in order [env: TWINRAIL_ENDPOINT] [default: the local director]
    // Not clap's `env`: the variable would count as an argument and defeat `arg_required_else_help`.
    #[arg(long, global = true, hide_short_help = true, value_name = "URL", value_delimiter = ',')]
    pub(crate) endpoint: Vec<String>,
    /// Directory with your key and certificate, or with ca.crt and an API token, for https endpoints
    /// [env: TWINRAIL_CREDENTIALS] [default: ~/.config/twinrail]
    #[arg(long, global = true, hide_short_help = true, value_name = "DIR")]
    pub(crate) credentials: Option<PathBuf>,
    /// Timeout for each request, and for waiting until a change takes effect [default: 10s; 2.5 leases, if that is
    /// longer, for a change that may wait for a lease; up to 7m while a server is stopping or starting an application]
    #[arg(long, global = true, hide_short_help = true, value_name = "TIME")]
    #[arg(value_parser = humantime::parse_duration)]
    pub(crate) timeout: Option<Duration>,
    /// Idempotency key: a retry with the same ID is not applied again [default: a random ID]
    #[arg(long, global = true, hide_short_help = true, value_name = "ID")]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    pub(crate) request_id: Option<String>,
    /// Name to record in the audit log, after the authenticated user's name [env: TWINRAIL_ACTOR]
    /// [default: cli:USER@HOST]
    #[arg(long, global = true, hide_short_help = true, value_name = "NAME")]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    pub(crate) actor: Option<String>,
    /// Show what would change, without changing anything.
    #[arg(long, global = true, hide_short_help = true)]
    pub(crate) dry_run: bool,
    /// Succeed without a change if the result already exists: for `create`, `add`, `delete`, `remove`, `deploy`,
    /// `undeploy`, `init` and `join`. Settings are not compared, and a deployed profile is not moved.
    #[arg(long, global = true, hide_short_help = true)]
    pub(crate) if_needed: bool,
    /// Skip the confirmation prompt for changes that disrupt running servers.
    #[arg(long, global = true, hide_short_help = true)]
    pub(crate) yes: bool,
    /// Proceed even if a disk is in use, the target server cannot run the profile, a drain suspends bandwidth
    /// guarantees, or a rotation of the CA locks someone out. File systems are flushed first.
    #[arg(long, global = true, hide_short_help = true)]
    pub(crate) force: bool,
    /// Read the director's local state, which may be out of date. This works without a quorum.
    #[arg(long, global = true, hide_short_help = true)]
    pub(crate) stale: bool,
    /// Output format.
    #[arg(long, short, global = true, hide_short_help = true, value_enum, default_value_t)]
    pub(crate) output: Format,
}

impl Options {
    pub fn dry_run(&self) -> bool {
        self.dry_run
    }

    pub fn names_endpoint(&self) -> bool {
        !self.endpoint.is_empty()
    }

    pub fn if_needed(&self) -> bool {
        self.if_needed
    }

    pub fn skips_confirmation(&self) -> bool {
        self.yes
    }

    pub fn timeout(&self) -> Duration {
        self.timeout.unwrap_or(DEFAULT_TIMEOUT)
    }

    /// The arguments with which another `twinrail` process reaches the same cluster.
    pub fn connection_arguments(&self) -> Vec<std::ffi::OsString> {
        let endpoints = self.endpoint.iter().flat_map(|it| ["--endpoint".into(), it.into()]);
        endpoints.chain(self.credentials.iter().flat_map(|it| ["--credentials".into(), it.into()])).collect()
    }

    pub fn format(&self) -> Format {
        self.output
    }
}

/// `--if-match`, for commands that change an existing resource. New resources and the cluster itself have no etag.
#[derive(Args, Debug)]
pub struct Precondition {
    /// Apply the change only if the resource has this etag. For an adapter, use the etag of its profile.
    #[arg(help_heading = "Client options", hide_short_help = true)]
    #[arg(long, value_name = "ETAG", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) if_match: Option<String>,
}

impl Precondition {
    /// An empty etag matches any version.
    pub(crate) fn etag(self) -> String {
        self.if_match.unwrap_or_default()
    }

    /// The etag for a read-modify-write: the user's if given, otherwise the one that was read.
    pub(crate) fn or(self, read: String) -> String {
        self.if_match.unwrap_or(read)
    }
}

/// The passphrase of a backup, and the CA file that accompanies that of a secure cluster.
#[derive(Args, Debug)]
pub struct CaFile {
    /// File whose first line is the passphrase of the backup and of its CA file [env: TWINRAIL_PASSPHRASE_FILE]
    #[arg(long, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
    /// Path of the CA file (secure clusters only) [default: the backup's path plus .ca]
    #[arg(long, value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Format {
    #[default]
    Table,
    Json,
}
