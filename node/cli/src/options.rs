//! The options that many commands have.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};

/// What all client commands have in common.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Client options")]
pub struct Options {
    /// Where a director's API is; repeat it or separate by commas: the next is asked when one does not answer
    /// (https://HOST, http://HOST, unix://PATH) [env: TWINRAIL_ENDPOINT] [default: the director of this machine]
    // clap would take what comes from the environment for an argument, and show no help where there is no other.
    #[arg(long, global = true, value_name = "URL", value_delimiter = ',')]
    pub(crate) endpoint: Vec<String>,
    /// The folder with your key and certificate, for https [env: TWINRAIL_CREDENTIALS] [default: ~/.config/twinrail]
    #[arg(long, global = true, value_name = "FOLDER")]
    pub(crate) credentials: Option<PathBuf>,
    /// How long a call may take, an election included.
    #[arg(long, global = true, value_name = "TIME", default_value = "10s", value_parser = humantime::parse_duration)]
    pub(crate) timeout: Duration,
    /// The id under which a change acts once, however often it is sent. A new one when not given.
    #[arg(long, global = true, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) request_id: Option<String>,
    /// Who the audit trail names, behind a verified name; you and this machine when not given [env: TWINRAIL_ACTOR]
    #[arg(long, global = true, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) actor: Option<String>,
    /// Only say what a change would do.
    #[arg(long, global = true)]
    pub(crate) dry_run: bool,
    /// Do not ask before a change that disrupts running servers.
    #[arg(long, global = true)]
    pub(crate) yes: bool,
    /// Make a change even if a disk is in use or the target server cannot take the profile. File systems are flushed first.
    #[arg(long, global = true)]
    pub(crate) force: bool,
    /// Read what the asked director has, without asking a quorum.
    #[arg(long, global = true)]
    pub(crate) stale: bool,
    /// For people or for programs.
    #[arg(long, short, global = true, value_enum, default_value_t)]
    pub(crate) output: Format,
}

impl Options {
    /// Only what a change would do is to be said.
    pub fn dry_run(&self) -> bool {
        self.dry_run
    }

    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    pub fn format(&self) -> Format {
        self.output
    }
}

/// Only verbs that change something that is there have it: what is new has no etag, and neither has the cluster.
#[derive(Args, Debug)]
pub struct Precondition {
    /// Refuse the change unless this is the current etag; an adapter has that of its profile.
    #[arg(long, value_name = "ETAG", help_heading = "Client options", value_parser = NonEmptyStringValueParser::new())]
    pub(crate) if_match: Option<String>,
}

impl Precondition {
    /// Empty: any.
    pub(crate) fn etag(self) -> String {
        self.if_match.unwrap_or_default()
    }

    /// For a resource that is written whole: what the user demands, or else what we read.
    pub(crate) fn or(self, read: String) -> String {
        self.if_match.unwrap_or(read)
    }
}

/// The second file of a secure cluster's backup, which has the CA's key.
#[derive(Args, Debug)]
pub struct CaFile {
    /// Of a secure cluster: a file whose first line is the passphrase for the CA's key [env: TWINRAIL_PASSPHRASE_FILE]
    #[arg(long, value_name = "FILE")]
    pub passphrase_file: Option<PathBuf>,
    /// Of a secure cluster: the file with the CA's key [default: the backup's name with .ca added]
    #[arg(long, value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Format {
    #[default]
    Table,
    Json,
}
