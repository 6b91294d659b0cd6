//! `user token`.

use std::time::{Duration, SystemTime};

use clap::Subcommand;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1;
use twinrail_security::api_token;

use crate::Format;
use crate::failure::Failure;
use crate::output::{Readable, print_json, say};
use crate::session::{Session, act, send};
use crate::text::{full, time};

#[derive(Subcommand, Debug)]
pub enum ApiTokenCommand {
    /// Create an API token and print it.
    ///
    /// The token has the user's current roles. It cannot be shown again, because the cluster stores only its hash.
    Create {
        /// Name of the user.
        user: String,
        /// Name of the token.
        name: String,
        /// Time until the token expires, up to 10 years.
        #[arg(long, value_name = "TIME", default_value = "90d", value_parser = humantime::parse_duration)]
        expires: Duration,
    },
    /// List a user's API tokens.
    List {
        /// Name of the user.
        user: String,
    },
    /// Revoke an API token immediately.
    Delete {
        /// Name of the user.
        user: String,
        /// Name of the token.
        name: String,
    },
}

impl ApiTokenCommand {
    pub async fn run(self, session: &Session) -> Result<(), Failure> {
        let (Self::Create { user, .. } | Self::List { user } | Self::Delete { user, .. }) = &self;
        let name = full(ResourceKind::User, user);
        match self {
            Self::Create { name: token_id, expires, .. } => create(session, name, token_id, expires).await?,
            Self::List { .. } => {
                let request = v1::GetUserRequest { name, stale_ok: session.stale_ok() };
                session.print_list(&session.users().get_user(session.ask(request)).await?.into_inner().tokens);
            }
            Self::Delete { name: token_id, .. } => {
                act!(session, users.delete_api_token(DeleteApiTokenRequest { name, token_id }), "token deleted");
            }
        }
        Ok(())
    }
}

async fn create(session: &Session, name: String, token_id: String, life: Duration) -> Result<(), Failure> {
    let secret = api_token::generate();
    let hash = api_token::hash(&secret).to_string();
    let expire_time = SystemTime::now().checked_add(life).map(Into::into);
    let response = send!(session, users.create_api_token(CreateApiTokenRequest { name, token_id, hash, expire_time }));
    match session.format() {
        _ if session.dry_run() => session.print_done(&response, response.outcome.as_ref(), "token created"),
        Format::Json => print_json(&to_json(&v1::Token { secret, expire_time })),
        Format::Table => {
            say(secret);
            note!("the token expires at {}, and cannot be shown again", time(expire_time.as_ref()));
        }
    }
    Ok(())
}

impl Readable for v1::ApiToken {
    const HEADINGS: &'static [&'static str] = &["NAME", "EXPIRES"];

    fn row(&self, _: SystemTime) -> Vec<String> {
        vec![self.token_id.clone(), time(self.expire_time.as_ref())]
    }

    fn facts(&self, now: SystemTime) -> Vec<(&'static str, String)> {
        ["name", "expires"].into_iter().zip(self.row(now)).collect()
    }
}
