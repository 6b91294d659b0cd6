//! `token`: what a machine joins with.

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
    /// Prints a token. It works once, within an hour, and cannot be shown again.
    #[command(group(ArgGroup::new("machine").required(true)))]
    Create {
        /// For `twinrail server join` on the machine that becomes this server.
        #[arg(long, value_name = "NAME", group = "machine")]
        server: Option<String>,
        /// For `twinrail director join` on this director, which gets the CA's key with it.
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
            print(
                session,
                &response,
                response.token.as_ref(),
                response.outcome.as_ref(),
                "director join --config FILE",
            );
        }
        Ok(())
    }
}

/// Standard output has the token alone, for a pipe.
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
            eprintln!("give it to `twinrail {next}` on that machine before {}", time(token.expire_time.as_ref()));
        }
        None => session.print_done(response, outcome, "made"),
    }
}
