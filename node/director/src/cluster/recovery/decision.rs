//! Decides whether a director keeps its store or replaces it with a peer's state. No I/O, no clock.
//!
//! Raft assumes that there is one history and that stores never lose entries. `cluster recover`, `cluster restore` and
//! rolled-back disks break both assumptions, so a director probes its peers before it votes. A *branch* is a history
//! that began with a recovery or a restore. A *sole voter* is the only voter in its Raft membership, and so could elect
//! itself. docs/internals/recovery.md has the background.
//!
//! Each peer matches the first row that fits. The lowest rule among all peers decides; on a tie, the first peer does.
//! If no row fits, or the local store is empty, the choice is `Start`. A blank cell matches anything.
//!
//! | rule | sole voter here | peer's branch | its voters | the peer                                 | choice      |
//! |------|-----------------|---------------|------------|------------------------------------------|-------------|
//! | 1    |                 | same          |            | is leader, and has removed this director | `Removed`   |
//! | 2    | no              | same          |            | is leader                                | `Start`     |
//! | none | yes             | same          | 1          |                                          | ignore peer |
//! | 3    |                 |               |            | is leader                                | `Join` (a)  |
//! | 4    | yes             | not the same  | 2 or more  | has a leader                             | `Join` (a)  |
//! | 5    |                 | descendant    |            | has all local user changes               | `Join`      |
//! | 6    |                 | descendant    | 2 or more  | lacks local user changes (b)             | `Conflict`  |
//! | 7    | yes             | same          | 2          | is ahead, or has diverged                | `Join`      |
//! | 7    | yes             | same          | 3 or more  | is ahead, and has a leader               | `Join`      |
//! | 7    | yes             | same          | 3 or more  | is ahead, and has no leader              | `Wait`      |
//!
//! (a) `Conflict` if the peer's branch lacks local user changes.
//! (b) Only if no peer on the local branch is voting, ignored peers aside.
//!
//! The reasons:
//!
//! 1. A removed director's id is never valid again.
//! 2. This is an ordinary restart: Raft replicates whatever is missing.
//! 3. A cluster with a quorum is running, and there must not be a second one.
//! 4. As rule 3, but the leader may be unreachable from here.
//! 5. The recovered cluster may need this director's vote to elect a leader.
//! 6. An operator chose that branch and other directors joined it, so old stores must not outvote it. But if the local
//!    branch still has voting members, it may just be between two leaders.
//! 7. A true sole voter has every committed entry, so this store is an old copy. With two voters, the peer has every
//!    committed entry and cannot be elected without this director. With more, a peer without a leader may lag.
//!
//! `Join` is provisional: `Backup::adopt` compares the two complete states, and refuses to drop a user change.

use twinrail_raft_store::state::{Branch, State};

use super::probe::Answer;

/// The number in a variant is the index of the deciding peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Choice {
    /// Run Raft on the local store.
    Start,
    /// Stop: this director is no longer a member.
    Removed(usize),
    /// Probe again: the local store is stale, but no peer is known to be current.
    Wait,
    /// Replace the local state with the peer's.
    Join(usize),
    /// Keep the local store, because joining the peer would lose user changes.
    Conflict(usize),
}

/// How a peer's branch relates to the local one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lineage {
    Same,
    /// Derived from the local branch by one or more recoveries.
    Descendant,
    /// An ancestor of the local branch, or a different recovery from an ancestor.
    Other,
}

/// Everything that the table needs to know about a peer. A peer that did not answer matches no row.
#[derive(Clone, Copy, Debug)]
struct Peer {
    branch: Lineage,
    /// The number of voters in its Raft membership.
    voters: u32,
    /// A quorum has confirmed its leadership (ReadIndex).
    is_leader: bool,
    has_leader: bool,
    /// It has finished its own startup probes and takes part in elections.
    is_voting: bool,
    removed_us: bool,
    /// Users changed the local state after the two branches split.
    lacks_our_changes: bool,
    /// Its applied index is beyond the last local log index. Only known to a sole voter.
    is_ahead: bool,
    /// Its latest change is missing from the local state, although that revision has been applied here.
    has_diverged: bool,
}

/// `id` is this director's. `sole_voter_last` is its last log index if it is a sole voter, and `None` otherwise.
pub(super) fn choose(state: &State, id: u64, sole_voter_last: Option<u64>, answers: &[Answer]) -> Choice {
    if state.cluster().is_none() {
        return Choice::Start;
    }
    let peers: Vec<Peer> = answers.iter().map(|it| Peer::compare(state, id, sole_voter_last, it)).collect();
    decide(sole_voter_last.is_some(), &peers)
}

/// The table, one match arm for each row.
fn decide(sole_voter: bool, peers: &[Peer]) -> Choice {
    use Choice::{Conflict, Join, Removed, Start, Wait};
    use Lineage::{Descendant, Other, Same};

    // Such a peer bootstrapped its own cluster under this name: one that grew from this store would have more voters.
    let ignored = |peer: &Peer| sole_voter && peer.branch == Same && peer.voters == 1;
    let own_branch_votes = peers.iter().any(|peer| peer.branch == Same && peer.is_voting && !ignored(peer));
    let matches = peers.iter().enumerate().filter_map(|(at, peer)| {
        let join_if_safe = if peer.lacks_our_changes { Conflict(at) } else { Join(at) };
        Some(match (sole_voter, peer.branch, peer.voters) {
            (_, Same, _) if peer.is_leader && peer.removed_us => (1, Removed(at)),
            (false, Same, _) if peer.is_leader => (2, Start),
            _ if ignored(peer) => return None,
            _ if peer.is_leader => (3, join_if_safe),
            (true, Descendant | Other, 2..) if peer.has_leader => (4, join_if_safe),
            (_, Descendant, _) if !peer.lacks_our_changes => (5, Join(at)),
            (_, Descendant, 2..) if !own_branch_votes => (6, Conflict(at)),
            (true, Same, 2) if peer.is_ahead || peer.has_diverged => (7, Join(at)),
            (true, Same, 3..) if peer.is_ahead && peer.has_leader => (7, Join(at)),
            (true, Same, 3..) if peer.is_ahead => (7, Wait),
            _ => return None,
        })
    });
    matches.min_by_key(|(rule, _)| *rule).map_or(Start, |(_, choice)| choice)
}

impl Peer {
    fn compare(state: &State, id: u64, sole_voter_last: Option<u64>, answer: &Answer) -> Self {
        // A revision that has not been applied here may still be in the local log.
        let is_missing = |(revision, at)| state.revision() >= revision && !state.has_change(revision, at);
        Self {
            branch: Lineage::of(&answer.branches, state.branches()),
            voters: answer.voters,
            is_leader: answer.leads,
            has_leader: answer.leader != 0,
            is_voting: answer.votes,
            removed_us: answer.removed.contains(&id),
            lacks_our_changes: state.would_lose(&answer.branches),
            is_ahead: sole_voter_last.is_some_and(|last| answer.applied > last),
            has_diverged: answer.newest.is_some_and(is_missing),
        }
    }
}

impl Lineage {
    fn of(theirs: &[Branch], ours: &[Branch]) -> Self {
        match theirs.strip_prefix(ours) {
            Some([]) => Self::Same,
            Some(_) => Self::Descendant,
            None => Self::Other,
        }
    }
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::Revision;
    use twinrail_raft_store::state::{Command, Operation};

    use super::Choice::{Conflict, Join, Removed, Start, Wait};
    use super::*;

    const SAME: &[Branch] = &[];
    /// Recovered from a store with the latest user change in `state()`.
    const COMPLETE: &[Branch] = &[Branch { id: 7, from: Revision(2) }];
    /// Recovered from a store without that change.
    const LACKING: &[Branch] = &[Branch { id: 8, from: Revision(1) }];
    const MEMBER: Option<u64> = None;
    const SOLE: Option<u64> = Some(5);

    /// A state that was never recovered. Its latest user change is revision 2, made at time 1.
    fn state() -> State {
        let mut state = State::default();
        for (revision, operation) in [
            (1, Operation::Found { cluster: "lab".to_owned() }),
            (
                2,
                Operation::SetTiming {
                    timing: Default::default(),
                    if_unset: false,
                    before: None,
                    server_lost_after_ms: None,
                    quorum_grace: None,
                },
            ),
        ] {
            let command = Command {
                request_id: None,
                at: 1,
                actor: "root@a".into(),
                intent: 0,
                rules: 0,
                operation,
                premise: None,
            };
            state.apply(Revision(revision), &command).unwrap();
        }
        state
    }

    /// A peer without a leader, which has applied as many entries as the log of `SOLE` holds.
    fn peer(branches: &[Branch], voters: u32) -> Answer {
        Answer { branches: branches.to_vec(), voters, applied: 5, ..Answer::default() }
    }

    fn leader(branches: &[Branch], voters: u32) -> Answer {
        Answer { leads: true, ..peer(branches, voters) }
    }

    fn follower(branches: &[Branch], voters: u32) -> Answer {
        Answer { leader: 3, ..peer(branches, voters) }
    }

    #[test]
    fn each_rule_applies_only_under_its_conditions_and_in_order() {
        let removed = |id, it| Answer { removed: vec![id], ..it };
        let ahead = |it| Answer { applied: 6, ..it };
        let voting = |it| Answer { votes: true, ..it };
        let changed = |revision, at, it| Answer { newest: Some((Revision(revision), at)), ..it };
        for (row, local, answers, expected) in [
            ("no peers", MEMBER, vec![], Start),
            ("no answer", SOLE, vec![Answer::default()], Start),
            ("1", MEMBER, vec![Answer::default(), removed(1, leader(SAME, 3))], Removed(1)),
            ("1: even as sole voters", SOLE, vec![removed(1, leader(SAME, 1))], Removed(0)),
            ("1 before 2", MEMBER, vec![leader(SAME, 3), removed(1, leader(SAME, 3))], Removed(1)),
            ("not 1: another director", MEMBER, vec![removed(2, leader(SAME, 3))], Start),
            ("not 1: no leader confirms it", MEMBER, vec![removed(1, follower(SAME, 3))], Start),
            ("not 1: another branch", MEMBER, vec![removed(1, leader(LACKING, 3))], Conflict(0)),
            ("2 before 3", MEMBER, vec![leader(COMPLETE, 1), leader(SAME, 3)], Start),
            ("ignored: bootstrapped separately", SOLE, vec![leader(SAME, 1)], Start),
            ("3: store from before a recovery", MEMBER, vec![Answer::default(), leader(COMPLETE, 1)], Join(1)),
            ("3: a stale store was recovered", MEMBER, vec![leader(LACKING, 1)], Conflict(0)),
            ("3: copy from before others joined", SOLE, vec![leader(SAME, 3)], Join(0)),
            ("3: first peer", MEMBER, vec![leader(LACKING, 1), leader(COMPLETE, 1)], Conflict(0)),
            ("3 before 4", SOLE, vec![follower(COMPLETE, 3), leader(COMPLETE, 3)], Join(1)),
            ("4 before 5", SOLE, vec![peer(COMPLETE, 3), follower(LACKING, 3)], Conflict(1)),
            ("5 before 6", MEMBER, vec![peer(LACKING, 3), peer(COMPLETE, 1)], Join(1)),
            ("6: old disks return", MEMBER, vec![peer(LACKING, 3), peer(SAME, 3)], Conflict(0)),
            ("6: with a leader", MEMBER, vec![follower(LACKING, 3)], Conflict(0)),
            ("6: ignored voter", SOLE, vec![voting(peer(LACKING, 2)), voting(peer(SAME, 1))], Conflict(0)),
            ("6 before 7", SOLE, vec![ahead(peer(SAME, 2)), peer(LACKING, 3)], Conflict(1)),
            ("not 6: no director joined", MEMBER, vec![peer(LACKING, 1)], Start),
            ("not 6: between two leaders", MEMBER, vec![peer(LACKING, 3), voting(peer(SAME, 3))], Start),
            ("7: two voters, ahead", SOLE, vec![ahead(peer(SAME, 2))], Join(0)),
            ("7: two voters, diverged", SOLE, vec![changed(2, 7, peer(SAME, 2))], Join(0)),
            ("7: with a leader", SOLE, vec![ahead(follower(SAME, 3))], Join(0)),
            ("7: without a leader", SOLE, vec![ahead(peer(SAME, 3))], Wait),
            ("7: first peer", SOLE, vec![ahead(peer(SAME, 3)), ahead(follower(SAME, 3))], Wait),
            ("not 7: the same change", SOLE, vec![changed(2, 1, peer(SAME, 2))], Start),
            ("not 7: not applied here yet", SOLE, vec![changed(3, 7, peer(SAME, 2))], Start),
            ("not 7: three voters, diverged", SOLE, vec![changed(2, 7, follower(SAME, 3))], Start),
            ("not 7: the local log is complete", SOLE, vec![peer(SAME, 3)], Start),
            ("not 7: a lagging member", MEMBER, vec![ahead(peer(SAME, 3)), changed(2, 7, peer(SAME, 2))], Start),
        ] {
            assert_eq!(choose(&state(), 1, local, &answers), expected, "{row}");
        }
        assert_eq!(choose(&State::default(), 1, MEMBER, &[leader(COMPLETE, 1)]), Start, "empty store");
    }

    #[test]
    fn a_recovered_store_yields_only_to_a_cluster_with_a_leader() {
        for (row, local, answer, lacks_our_changes, expected) in [
            ("3: the old majority continued", SOLE, leader(SAME, 3), false, Join(0)),
            ("3: both sides have changes", SOLE, leader(SAME, 3), true, Conflict(0)),
            ("3: two stores were recovered", SOLE, leader(LACKING, 1), false, Join(0)),
            ("4: the leader is unreachable", SOLE, follower(SAME, 2), false, Join(0)),
            ("4: both sides have changes", SOLE, follower(SAME, 3), true, Conflict(0)),
            ("not 4: one voter", SOLE, follower(LACKING, 1), false, Start),
            ("not 4: others joined this store", MEMBER, follower(SAME, 3), false, Start),
            ("not 5: old store", SOLE, peer(SAME, 3), false, Start),
            ("not 6: old store", SOLE, peer(SAME, 3), true, Start),
        ] {
            let branch = Lineage::of(&answer.branches, COMPLETE);
            let peer = Peer { branch, lacks_our_changes, ..Peer::compare(&state(), 1, local, &answer) };
            assert_eq!(decide(local.is_some(), &[peer]), expected, "{row}");
        }
    }
}
