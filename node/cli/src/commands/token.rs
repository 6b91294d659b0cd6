//! `token`: join tokens for servers and directors.

use clap::{ArgGroup, Subcommand};
use prost::Name;
use twinrail_proto::grpc::v1;

use crate::Format;
use crate::failure::Failure;
use crate::output::say;
use crate::session::{Session, send};
use crate::text::{short, time};

#[derive(Subcommand, Debug)]
pub enum TokenCommand {
    /// Create and print a join token.
    ///
    /// The token can be used once, expires after an hour, and cannot be shown again.
    #[command(group(ArgGroup::new("machine").required(true)))]
    Create {
        /// Create a token for `twinrail server join` on this server.
        #[arg(long, value_name = "NAME", group = "machine")]
        server: Option<String>,
        /// Create a token for `twinrail director join` on this director. It grants access to the CA's private key.
        #[arg(long, value_name = "NAME", group = "machine")]
        director: Option<String>,
    },
}

impl TokenCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let Self::Create { server, director } = self;
        if let Some(server) = server {
            let response =
                send!(session, tokens.create_server_token(CreateServerTokenRequest { server_id: short(&server) }));
            print(session, &response, response.token.as_ref(), response.outcome.as_ref(), "server join");
        } else if let Some(director) = director {
            let director_id = short(&director);
            let response = send!(session, tokens.create_director_token(CreateDirectorTokenRequest { director_id }));
            print(session, &response, response.token.as_ref(), response.outcome.as_ref(), "director join");
        }
        Ok(())
    }
}

/// Prints only the token to standard output, so that it can be piped.
fn print(
    session: &Session,
    response: &impl Name,
    token: Option<&v1::Token>,
    outcome: Option<&v1::Outcome>,
    next: &str,
) {
    match token.filter(|_| session.format() == Format::Table) {
        Some(token) => {
            say(&token.secret);
            note!(
                "pass this token to `twinrail {next}` on the joining machine; it expires at {}",
                time(token.expire_time.as_ref())
            );
        }
        None => session.print_done(response, outcome, "created"),
    }
}
