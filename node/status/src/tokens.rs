//! Warns before an API token expires, and until it is deleted.

use twinrail_proto::domain::{ResourceKind, Severity, UnixMillis};
use twinrail_proto::grpc::convert::{resource_name, timestamp};
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::State;

use super::findings::Findings;

const WARN_BEFORE: UnixMillis = 14 * 24 * 3_600 * 1_000;

pub(super) fn check(state: &State, now: UnixMillis, findings: &mut Findings) {
    for (user, found) in state.users() {
        for (name, token) in found.value.tokens.iter().filter(|(_, token)| token.expires < now + WARN_BEFORE) {
            let verb = if token.expires <= now { "expired" } else { "expires" };
            let text = format!("API token {name} of user {user} {verb} at {}", timestamp(token.expires));
            let subject = resource_name(ResourceKind::User, user);
            findings.add_part(Severity::Warning, &subject, name.as_str(), Reason::TokenExpires, &text);
        }
    }
}
