//! Traffic without a quorum (safety rule "Serve under a lease").
//!
//! A director that has lost its quorum lease may serve a profile during the profile's *grace*, under a *server lease*:
//! the bound server confirms, for one lease at a time, that it has the same revision of the profile.
//!
//! ```text
//!   quorum lease  ├───────────┤
//!   grace                     ├────────────────────────────────────────┤ the director stops by itself
//!   server leases     ├───────────┤                                    │
//!                       ├───────────┤ …                        ├───────┤
//!   leader's wait             ├────────────── grace × 1.1 ─────────────────┤ a release may complete
//! ```
//!
//! | rule | enforced by |
//! |---|---|
//! | 1. An unacknowledged release waits until no director can accept a server lease | [`crate::release`] |
//! | 2. A vHBA's home logs in only when its server attaches, and fences again at each new stay | [`crate::takeover`] |
//! | 3. A director needs a quorum lease after each start | [`GraceHolder`] |
//! | 4. After a server's boot, a director needs a quorum lease that it requested after learning of that boot | [`GraceHolder`] |
//! | 5. A server may move a vHBA to a successor, the *stand-in*, which must end the home's session at the array | [`Consents`], and the SAN |
//!
//! Why one server is served at a time: a director serves a server only under a quorum lease or with that server's
//! consent. A server that has acknowledged a release consents no more. Without an acknowledgement, rule 1 waits until
//! no director can accept a consent, and rules 3 and 4 make that permanent.
//!
//! Why no write is stale: the server is the only source of commands, and sends to one director at a time. The fence of
//! each stay begins after the previous stay has ended (2). It ends the previous session or outlasts its leases (5), and
//! its reset ends what that session had sent. A former director that logs in again gets no commands.

mod consents;
mod holder;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_proto::domain::{AdapterId, Grade, Name, Revision};

use crate::Moment;
pub use consents::{Consents, LEAVE_AFTER, RETURN_AFTER};
pub use holder::{Boot, GraceHolder};

/// A director's request for server leases.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Request {
    /// On the director's clock. The leases count from this time.
    pub asked_at: Moment,
    /// The revision of each profile, by the name that the server knows.
    pub profiles: BTreeMap<Name, Revision>,
    /// The vHBAs whose home the director finds [silent](crate::detector::Detector::silent). It offers to stand in
    /// without waiting for the commit.
    pub offers: BTreeSet<AdapterId>,
    /// The adapters whose traffic the director passes badly or not at all.
    pub grades: BTreeMap<AdapterId, Grade>,
}

/// A server's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Consent {
    /// As in the request.
    pub asked_at: Moment,
    /// The requested profiles that are active on the server at the same revision.
    pub profiles: BTreeMap<Name, Revision>,
    /// Their vHBAs for which the server has chosen the requesting director.
    pub vhbas: BTreeSet<AdapterId>,
}

/// Whether a director with this much of its quorum lease left requests server leases. A third of a lease outlasts an
/// ordinary election, and the rest leaves time for several requests.
pub fn is_needed(left: Option<Duration>, lease: Duration) -> bool {
    left.is_none_or(|left| left < lease * 2 / 3)
}
