//! `user`: the API users of a secure cluster and their certificates.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use clap::{Args, Subcommand, ValueEnum};
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::v1;
use twinrail_security::{Credentials, PrivateKey, SecurityError, files, now};

use super::api_token::ApiTokenCommand;
use super::stamp_facts;
use super::verbs::{Change, Content, ResourceCommands, Verb};
use crate::credentials::usual_folder;
use crate::failure::Failure;
use crate::output::Readable;
use crate::session::{Session, send};
use crate::text::{age, full, or_nothing, short, time, word, yes};

#[derive(Subcommand, Debug)]
pub enum UserCommand {
    #[command(flatten)]
    Standard(Verb<v1::User>),
    /// Issue a new key and certificate for a user.
    ///
    /// The command also writes the CA's certificate chain. The user's previous key is revoked.
    Certificate {
        /// Name of the user.
        name: String,
        /// Directory for ca.crt, client.crt and client.key [default: ~/.config/twinrail]
        #[arg(long, value_name = "DIR")]
        dir: Option<PathBuf>,
    },
    /// Renew your own certificate, even if it has expired.
    ///
    /// Other client commands renew it automatically when renewal is due.
    Renew,
    /// Manage API tokens, with which programs act as a user.
    #[command(subcommand)]
    Token(ApiTokenCommand),
}

impl ResourceCommands for v1::User {
    type Create = UserContent;
    type Update = Change<UserContent>;
    const NOUN: &str = "user";
    const ABOUT_LIST: &str = "List users";
    const ABOUT_CREATE: &str = "Create a user\n\n\
        Afterwards, issue the user's credentials with `twinrail user certificate`.";
    const ABOUT_UPDATE: &str = "Replace a user's roles, with immediate effect";
    const ABOUT_RENAME: &str = "Rename a user\n\n\
        The user's certificate remains valid.";
    const ABOUT_DELETE: &str = "Delete a user and revoke their certificate immediately";
}

#[derive(Args, Debug)]
pub struct UserContent {
    /// Roles of the user (repeatable or comma-separated). Every role can read all resources.
    #[arg(long, required = true, value_enum, ignore_case = true, value_delimiter = ',')]
    role: Vec<Role>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Role {
    /// Has read-only access.
    Viewer,
    /// Manages servers, server tokens, profiles, templates, vNICs and vHBAs.
    ServerAdmin,
    /// Manages LANs, vNICs, access lists, pools and QoS policies.
    NetworkAdmin,
    /// Manages SANs, vHBAs, pools and QoS policies.
    StorageAdmin,
    /// Has full access.
    ClusterAdmin,
}

impl Content for UserContent {
    type Message = v1::User;

    fn write_into(self, user: &mut v1::User) -> Result<(), Failure> {
        let write = |role| match role {
            Role::Viewer => v1::Role::Viewer,
            Role::ServerAdmin => v1::Role::ServerAdmin,
            Role::NetworkAdmin => v1::Role::NetworkAdmin,
            Role::StorageAdmin => v1::Role::StorageAdmin,
            Role::ClusterAdmin => v1::Role::ClusterAdmin,
        };
        user.roles = self.role.into_iter().map(|it| write(it).into()).collect();
        Ok(())
    }
}

impl UserCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Self::Standard(verb) => verb.run(session).await,
            Self::Certificate { name, dir } => {
                let folder = dir
                    .or_else(usual_folder)
                    .ok_or(Failure::Usage("cannot find your home directory; pass --dir".to_owned()))?;
                certify(session, &name, &folder).await
            }
            Self::Token(command) => command.run(session).await,
            Self::Renew => {
                let missing = || {
                    Failure::Usage(
                        "renewal needs a user's certificate (--credentials) and an https endpoint".to_owned(),
                    )
                };
                let credentials = session.credentials_in_use().ok_or_else(missing)?;
                let renewed = renew(session, credentials).await?;
                let done = if session.dry_run() {
                    "dry run: a new certificate would expire"
                } else {
                    "renewed; the certificate expires"
                };
                session.print_done(&renewed, None, &format!("{done} at {}", time(renewed.expire_time.as_ref())));
                Ok(())
            }
        }
    }
}

fn stopped(error: SecurityError) -> Failure {
    Failure::Stopped(error.to_string())
}

async fn certify(session: &Session, name: &str, folder: &Path) -> Result<(), Failure> {
    let name = full(ResourceKind::User, name);
    let present = Credentials::read(folder).ok().map(|it| it.certificate().principal);
    let other = present.filter(|it| it.name.as_str() != short(&name)).map(|it| format!("the credentials of {it}"));
    if let Some(other) = other.or_else(|| folder.join(files::CA_KEY).exists().then(|| "the CA's key".to_owned())) {
        return Err(Failure::Usage(format!(
            "{} already contains {other}; choose another directory with --dir",
            folder.display()
        )));
    }
    if !session.dry_run() {
        files::check_writable(folder).map_err(stopped)?;
    }
    let key = PrivateKey::generate().map_err(stopped)?;
    let response =
        send!(session, users.issue_certificate(IssueCertificateRequest { name, public_key: key.public().der() }));
    if let Some(issued) = &response.certificate {
        Credentials::create(folder, &issued.ca_certificate, key, &issued.certificate).map_err(stopped)?;
    }
    let done = format!(
        "{} now contains {}, {} and {}; certificate issued",
        folder.display(),
        files::CA_CERTIFICATE,
        files::CERTIFICATE,
        files::KEY
    );
    session.print_done(&response, response.outcome.as_ref(), &done);
    Ok(())
}

async fn renew(session: &Session, credentials: &Credentials) -> Result<v1::Certificate, Failure> {
    let renewed = session.users().get_own_certificate(session.ask(v1::GetOwnCertificateRequest {})).await?.into_inner();
    let has_new_cas = !credentials.trusts(&renewed.ca_certificate);
    // The directors would take the use of this certificate to mean that it is saved.
    if has_new_cas && session.dry_run() {
        return Ok(renewed);
    }
    let former = credentials.certificate().pem();
    credentials
        .trust(&renewed.ca_certificate)
        .and_then(|_| credentials.renew(&renewed.certificate))
        .map_err(stopped)?;
    if !session.dry_run()
        && let Err(error) = credentials.save()
    {
        if has_new_cas {
            credentials.renew(&former).map_err(stopped)?;
        }
        return Err(stopped(error));
    }
    // The open connection still uses the old certificate.
    session.endpoints().disconnect();
    if has_new_cas {
        // A rotation waits until the new certificate is used.
        session.users().get_caller(session.ask(v1::GetCallerRequest {})).await?;
    }
    Ok(renewed)
}

/// Renews the user's credentials if the cluster's CAs are not those in `ca.crt`. The next call repeats what fails.
pub async fn follow_ca_rotation(session: &Session) {
    let Some(credentials) = session.credentials_in_use() else { return };
    let follow = async {
        let caller = session.users().get_caller(session.ask(v1::GetCallerRequest {})).await?.into_inner();
        if !caller.user.is_empty() && !credentials.trusts(&caller.ca_certificate) {
            renew(session, credentials).await?;
        }
        Ok(())
    };
    if let Ok(Err(Failure::Stopped(problem))) = tokio::time::timeout(session.timeout() / 4, follow).await {
        note!("warning: the cluster's CA is being replaced, but your credentials cannot follow: {problem}");
    }
}

/// Runs before every command. Errors are ignored here, because the command itself reports an unusable certificate.
pub async fn renew_if_due(session: &Session) {
    let is_due = |it: &&Credentials| {
        let certificate = it.certificate();
        certificate.principal.kind == twinrail_security::Kind::User && certificate.renew_in(now()).is_zero()
    };
    if let Some(credentials) = session.credentials_in_use().filter(is_due) {
        _ = tokio::time::timeout(session.timeout() / 4, renew(session, credentials)).await;
    }
}

fn roles(user: &v1::User) -> String {
    let words: Vec<String> = user.roles().map(|it| word(it.as_str_name(), "ROLE_").replace(['_', ' '], "-")).collect();
    or_nothing(&words.join(", "))
}

impl Readable for v1::User {
    const HEADINGS: &'static [&'static str] = &["NAME", "ROLES", "CERTIFICATE", "AGE"];

    fn row(&self, now: SystemTime) -> Vec<String> {
        vec![short(&self.name), roles(self), yes(!self.key.is_empty()), age(self.create_time.as_ref(), now)]
    }

    fn facts(&self, now: SystemTime) -> Vec<(&'static str, String)> {
        let mut facts = vec![("name", short(&self.name)), ("roles", roles(self)), ("key", or_nothing(&self.key))];
        facts.extend(stamp_facts(self.create_time.as_ref(), self.update_time.as_ref(), &self.etag, now));
        facts
    }
}
