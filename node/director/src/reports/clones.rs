//! Claims on a server's name from other addresses than the known ones. The claimant is the same machine with new
//! addresses, or a copy that was made with its `state_dir`.
//!
//! ```text
//!                        the known addresses are heard after that
//!   it asks for the name ───────────────────────────────────────▶ there are two: this one is the copy
//!           │
//!           └── they stay silent for `SILENT` ──────────────────▶ there is one: it has moved
//! ```
//!
//! The leader decides, since it knows of every live server. A machine identified as a clone remembers and reports that
//! ([`AttachRequest::copy`](twinrail_proto::grpc::internal::v1::AttachRequest)). Under any leader, it therefore cannot
//! take the name when the original restarts or loses its rails.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use twinrail_common::clock;
use twinrail_common::link::LONGEST_RETRY;
use twinrail_common::link::PathTable;
use twinrail_control::{CutOff, readdress};
use twinrail_datapath::Machine;
use twinrail_failover::Moment;
use twinrail_proto::domain::{Name, Rail, RailAddresses};
use twinrail_raft_store::state::State;

/// How long the known addresses must be silent. Longer than an agent's restart.
const SILENT: Duration = Duration::from_secs(10);
/// How long after a machine's first claim messages that were already in flight may still arrive.
const UNDER_WAY: Duration = Duration::from_secs(1);
/// A claim starts over if it is not repeated within this time.
const PAUSE: Duration = LONGEST_RETRY.saturating_mul(4);
/// Of servers that others hear: longer than the longest lease, with the renewals of which they say so.
const REMEMBERED: Duration = Duration::from_secs(300);
/// The limit on concurrent claims and remembered clones. When it is exceeded, all start over.
const MAX_CLAIMS: usize = 64;

/// Why a machine does not get a server's name, or not yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ClaimError {
    #[error(
        "server '{server}' is running at {}, and this machine at {} has a copy of its `state_dir`, so it gets no \
         adapters. To make this machine a separate server, run `twinrail server create NAME`, then use that `name` and \
         an empty `state_dir` here. If the other machine is the clone, stop it, run `twinrail server update {server} \
         --forget-machine`, and empty `state_dir` here",
        both(known),
        both(here)
    )]
    Copy { server: Name, known: RailAddresses, here: RailAddresses },
    #[error(
        "server '{server}' was last at {}; this machine at {} can attach once the old addresses have been silent for \
         {} s, and their permits have ended",
        both(known),
        both(here),
        SILENT.as_secs()
    )]
    NotYet { server: Name, known: RailAddresses, here: RailAddresses },
}

fn both(rails: &RailAddresses) -> String {
    format!("{} and {}", rails.a, rails.b)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Moved,
    Copy,
    NotYet,
}

/// `heard`: when the known addresses were heard last. `delay`: how late that may come here.
fn judge(asked: Moment, heard: Option<Moment>, delay: Duration, permit: Duration, now: Moment) -> Verdict {
    let heard = heard.unwrap_or_default();
    if heard > asked + UNDER_WAY + delay {
        Verdict::Copy
    } else if now.since(heard.max(asked)) > SILENT.max(permit) + delay {
        Verdict::Moved
    } else {
        Verdict::NotYet
    }
}

/// What a director knows of machines that ask for the names of others.
#[derive(Default)]
pub struct ClaimBook {
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    claims: BTreeMap<Name, Claim>,
    /// When other directors heard servers that this one does not hear.
    elsewhere: BTreeMap<Name, Moment>,
    copies: BTreeMap<Name, (RailAddresses, Moment)>,
}

struct Claim {
    known: RailAddresses,
    here: RailAddresses,
    first: Moment,
    last: Moment,
    /// Since when it looks like a copy.
    suspected: Option<Moment>,
}

impl ClaimBook {
    /// What another director says of servers that do not reach this one.
    pub fn hear(&self, cut_off: &[CutOff]) {
        let now = clock::now();
        let heard = cut_off.iter().filter(|it| it.heard).map(|it| it.server.clone());
        let mut inner = self.inner.lock();
        inner.elsewhere.retain(|_, &mut at| now.since(at) < REMEMBERED);
        inner.elsewhere.extend(heard.map(|it| (it, now)));
    }

    /// The leader's word on a machine that attaches. `delay`: how late the others say what they hear.
    pub fn check(
        &self,
        (called, machine_id, here): (&Name, &str, RailAddresses),
        state: &State,
        path_table: &PathTable,
        delay: Duration,
    ) -> Result<(), ClaimError> {
        let now = clock::now();
        let Some((server, known)) = known_elsewhere(state, called, machine_id, here) else {
            // It speaks where another server was, and is taken for that one.
            if state
                .servers()
                .values()
                .any(|it| it.value.name != *called && it.value.rails.is_some_and(|it| meet(it, here)))
            {
                self.asked(called, here, here, now);
            }
            return Ok(());
        };
        let asked = self.asked(&server, known, here, now);
        let changed: Vec<Rail> = Rail::ALL.into_iter().filter(|&it| known.on(it) != here.on(it)).collect();
        let mut heard = last_heard(path_table, &server, &changed);
        if changed.len() == Rail::ALL.len() {
            heard = heard.max(self.inner.lock().elsewhere.get(&server).copied());
        }
        if self.is_another_at(&server, known, now) {
            heard = None;
        }
        match judge(asked, heard, delay, readdress::permit_wait(state, &server), now) {
            Verdict::Moved => Ok(()),
            Verdict::Copy if self.is_sure(&server, now) => Err(ClaimError::Copy { server, known, here }),
            Verdict::Copy | Verdict::NotYet => Err(ClaimError::NotYet { server, known, here }),
        }
    }

    /// Whether a machine has looked like a copy for a while. Who speaks at the known addresses may have started just now, and asks for a name of
    /// its own by then.
    fn is_sure(&self, server: &Name, now: Moment) -> bool {
        let claims = &mut self.inner.lock().claims;
        claims.get_mut(server).is_some_and(|it| now.since(*it.suspected.get_or_insert(now)) >= UNDER_WAY)
    }

    /// Since when this machine has been asking for the name.
    fn asked(&self, server: &Name, known: RailAddresses, here: RailAddresses, now: Moment) -> Moment {
        let claims = &mut self.inner.lock().claims;
        let same = |it: &Claim| (it.known, it.here) == (known, here) && now.since(it.last) < PAUSE;
        let (first, suspected) =
            claims.get(server).filter(|it| same(it)).map_or((now, None), |it| (it.first, it.suspected));
        if claims.len() >= MAX_CLAIMS {
            claims.clear();
        }
        claims.insert(server.clone(), Claim { known, here, first, last: now, suspected });
        first
    }

    /// Whether the machine of another server, which asks for its own name, speaks at one of these addresses. They were exchanged.
    fn is_another_at(&self, server: &Name, known: RailAddresses, now: Moment) -> bool {
        let claims = &self.inner.lock().claims;
        claims.iter().any(|(name, it)| name != server && now.since(it.last) < PAUSE && meet(it.here, known))
    }

    /// The machine at these addresses has attached as the server, so it is not a copy. A claim from other addresses begins
    /// again: it may have been this same machine, before its addresses were changed back.
    pub fn settled(&self, server: &Name, here: RailAddresses) {
        let mut inner = self.inner.lock();
        inner.copies.retain(|name, (copy, _)| name != server || *copy != here);
        inner.claims.retain(|name, it| name != server || it.known != here || it.here == here);
    }

    /// A copy was refused here. True: that is news.
    pub fn refused(&self, server: &Name, here: RailAddresses) -> bool {
        let now = clock::now();
        let copies = &mut self.inner.lock().copies;
        if copies.len() >= MAX_CLAIMS {
            copies.clear();
        }
        let before = copies.insert(server.clone(), (here, now));
        before.is_none_or(|(address, at)| address != here || now.since(at) > PAUSE)
    }

    /// The copy of this server that asks for its name now.
    pub fn copy_of(&self, server: &Name) -> Option<String> {
        let inner = self.inner.lock();
        let (here, at) = inner.copies.get(server)?;
        (clock::now().since(*at) < PAUSE).then(|| {
            format!("a clone of this server at {} was rejected; see the clone's log for instructions", both(here))
        })
    }
}

/// On one rail at least.
fn meet(one: RailAddresses, other: RailAddresses) -> bool {
    Rail::ALL.into_iter().any(|rail| one.on(rail) == other.on(rail))
}

/// The server that this machine is, and where that is, if that is not here. `called`: the name in the machine's configuration.
pub fn known_elsewhere(
    state: &State,
    called: &Name,
    machine_id: &str,
    here: RailAddresses,
) -> Option<(Name, RailAddresses)> {
    let known = state.server_called(called).filter(|it| it.machine_id.as_deref() == Some(machine_id))?;
    Some((known.name.clone(), known.rails.filter(|&rails| rails != here)?))
}

/// On the rails where its addresses differ from those of the machine that asks: on the others it may be that one which is heard.
fn last_heard(path_table: &PathTable, server: &Name, rails: &[Rail]) -> Option<Moment> {
    let server = Machine::Server(server.clone());
    rails.iter().filter_map(|&rail| path_table.last_heard(&server, rail)).max()
}

#[cfg(test)]
mod tests {
    use super::*;

    const DELAY: Duration = Duration::from_millis(1_500);

    fn rails(last: u8) -> RailAddresses {
        RailAddresses { a: [10, 71, 1, last].into(), b: [10, 72, 1, last].into() }
    }

    /// A machine asks from 100 s on.
    fn verdict(heard_ms: Option<u64>, now_ms: u64) -> Verdict {
        judge(
            Moment::from_millis(100_000),
            heard_ms.map(Moment::from_millis),
            DELAY,
            Duration::ZERO,
            Moment::from_millis(now_ms),
        )
    }

    #[test]
    fn a_machine_whose_addresses_were_changed_gets_its_name_after_a_silence() {
        for heard in [None, Some(10_000), Some(99_900), Some(100_500)] {
            assert_eq!(verdict(heard, 101_000), Verdict::NotYet, "{heard:?}");
            assert_eq!(verdict(heard, 112_100), Verdict::Moved, "{heard:?}");
        }
    }

    #[test]
    fn a_machine_is_a_copy_when_the_known_one_speaks_after_it_has_asked() {
        assert_eq!(verdict(Some(102_500), 102_500), Verdict::NotYet, "that may have been under way");
        assert_eq!(verdict(Some(102_501), 102_600), Verdict::Copy);
        assert_eq!(verdict(Some(102_501), 900_000), Verdict::Copy, "silent since then");
    }

    #[test]
    fn an_agent_that_starts_again_does_not_lose_its_name() {
        assert_eq!(verdict(Some(101_000), 112_400), Verdict::NotYet, "the silence begins with its last word");
    }

    #[test]
    fn who_begins_to_ask_anew_waits_anew() {
        let (book, s1) = (ClaimBook::default(), Name::new("s1").unwrap());
        let at = Moment::from_millis;
        assert_eq!(book.asked(&s1, rails(1), rails(2), at(1_000)), at(1_000));
        assert_eq!(book.asked(&s1, rails(1), rails(2), at(5_000)), at(1_000));
        let seldom = 5_000 + LONGEST_RETRY.as_millis() as u64 + 1_000;
        assert_eq!(book.asked(&s1, rails(1), rails(2), at(seldom)), at(1_000), "who has waited for long asks rarely");
        assert_eq!(book.asked(&s1, rails(1), rails(2), at(60_000)), at(60_000), "after a pause");
        assert_eq!(book.asked(&s1, rails(1), rails(3), at(61_000)), at(61_000), "from elsewhere");
        assert_eq!(book.asked(&s1, rails(2), rails(3), at(62_000)), at(62_000), "when the server was moved");
    }

    #[test]
    fn a_server_whose_address_another_one_took_is_no_copy() {
        let (book, s3, s4) = (ClaimBook::default(), Name::new("s3").unwrap(), Name::new("s4").unwrap());
        let at = Moment::from_millis;
        assert!(!book.is_another_at(&s4, rails(4), at(1_000)));
        book.asked(&s3, rails(3), rails(4), at(1_000));
        assert!(book.is_another_at(&s4, rails(4), at(2_000)) && !book.is_another_at(&s3, rails(4), at(2_000)));
        assert!(!book.is_another_at(&s4, rails(4), at(60_000)), "it asks no more");
    }

    #[test]
    fn a_machine_is_called_a_copy_when_it_has_looked_like_one_for_a_while() {
        let (book, s1) = (ClaimBook::default(), Name::new("s1").unwrap());
        let ask = |here, at| book.asked(&s1, rails(1), rails(here), Moment::from_millis(at));
        let is_sure = |at| book.is_sure(&s1, Moment::from_millis(at));
        ask(2, 1_000);
        assert!(!is_sure(1_000) && !is_sure(1_010), "it asks through every director");
        ask(2, 2_000);
        assert!(is_sure(2_000));
        ask(3, 3_000);
        assert!(!is_sure(3_000), "another one");
    }

    #[test]
    fn both_addresses_and_the_way_out_are_told() {
        let said = ClaimError::Copy { server: Name::new("s1").unwrap(), known: rails(1), here: rails(2) }.to_string();
        for part in ["10.71.1.1 and 10.72.1.1", "10.71.1.2 and 10.72.1.2", "twinrail server create NAME", "state_dir"] {
            assert!(said.contains(part), "{said}");
        }
    }
}
