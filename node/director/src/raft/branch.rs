use std::time::Duration;

use parking_lot::Mutex;
use tonic::metadata::MetadataMap;
use tonic::{Request, Status};
use twinrail_common::link::CLUSTER_KEY;
use twinrail_failover::Moment;
use twinrail_proto::domain::Revision;
use twinrail_proto::grpc::internal::v1 as wire;
use twinrail_raft_store::state::Branch;

/// Between the cluster's name and the branch, in messages of Raft. Directors of a release that knows no branches refuse them for it.
const MARK: char = '@';

/// How many vote in the sender's cluster.
const VOTERS_KEY: &str = "x-twinrail-voters";

pub fn read_branches(branches: &[wire::Branch]) -> Vec<Branch> {
    branches.iter().map(|it| Branch { id: it.id, from: Revision(it.from) }).collect()
}

pub fn write_branches(branches: &[Branch]) -> Vec<wire::Branch> {
    branches.iter().map(|it| wire::Branch { id: it.id, from: it.from.0 }).collect()
}

/// Says of which branch a message of Raft is, and how many vote there.
pub fn set(request: &mut MetadataMap, cluster: &str, branch: u64, voters: usize) {
    request.insert(VOTERS_KEY, voters.into());
    if branch != 0
        && let Ok(named) = format!("{cluster}{MARK}{branch:x}").parse()
    {
        request.insert(CLUSTER_KEY, named);
    }
}

/// The cluster's name, without its branch.
pub fn name_in<'a>(theirs: &'a str, ours: &str) -> &'a str {
    match theirs.strip_prefix(ours).and_then(|it| it.strip_prefix(MARK)) {
        Some(branch) if u64::from_str_radix(branch, 16).is_ok() => &theirs[..ours.len()],
        _ => theirs,
    }
}

/// Of which branch a request is.
fn of<T>(request: &Request<T>, cluster: &str) -> u64 {
    let theirs = request.metadata().get(CLUSTER_KEY).and_then(|it| it.to_str().ok()).unwrap_or(cluster);
    let branch = theirs.strip_prefix(cluster).and_then(|it| it.strip_prefix(MARK));
    branch.and_then(|it| u64::from_str_radix(it, 16).ok()).unwrap_or(0)
}

/// Whether the sender decides alone.
pub fn is_alone<T>(request: &Request<T>) -> bool {
    request.metadata().get(VOTERS_KEY).is_some_and(|it| it == "1")
}

fn other_branch() -> Status {
    Status::failed_precondition(
        "the two directors belong to different clusters: one was recovered or restored without the other",
    )
}

/// A director without a state takes what it gets, but from one branch alone: its log would be a mixture.
#[derive(Debug, Default)]
pub struct FirstBranch(Mutex<Option<(u64, Moment)>>);

impl FirstBranch {
    /// Who was silent for so long does not go on.
    const GIVEN_UP: Duration = Duration::from_secs(5);

    pub fn check<T>(&self, request: &Request<T>, cluster: &str, now: Moment) -> Result<(), Status> {
        let (theirs, mut first) = (of(request, cluster), self.0.lock());
        match *first {
            Some((branch, heard)) if branch != theirs && now.since(heard) < Self::GIVEN_UP => Err(other_branch()),
            _ => {
                *first = Some((theirs, now));
                Ok(())
            }
        }
    }
}

/// Checks that the sender is on the same branch. `is_ahead` means that this director has fellow voters and has applied
/// more than the sender. A sender that is its own only voter then has an old store, and would overwrite changes that
/// the others have acknowledged since.
pub fn check<T>(request: &Request<T>, cluster: &str, own: u64, is_ahead: bool) -> Result<(), Status> {
    if of(request, cluster) == own && !(is_alone(request) && is_ahead) { Ok(()) } else { Err(other_branch()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(branch: u64) -> Request<()> {
        let mut request = Request::new(());
        request.metadata_mut().insert(CLUSTER_KEY, "lab".parse().unwrap());
        set(request.metadata_mut(), "lab", branch, 3);
        request
    }

    #[test]
    fn an_empty_director_takes_messages_of_one_branch_at_a_time() {
        let (first, at) = (FirstBranch::default(), Moment::from_millis);
        for (branch, now, passes) in
            [(7, 0, true), (8, 10, false), (7, 4_000, true), (8, 8_000, false), (8, 9_000, true)]
        {
            assert_eq!(first.check(&request(branch), "lab", at(now)).is_ok(), passes, "{branch} at {now}");
        }
    }

    #[test]
    fn only_messages_of_the_same_branch_pass() {
        for (theirs, own, passes) in [(0, 0, true), (7, 7, true), (0, 7, false), (7, 0, false), (7, 8, false)] {
            let request = request(theirs);
            assert_eq!(check(&request, "lab", own, true).is_ok(), passes, "{theirs} at {own}");
            assert_eq!(name_in(request.metadata().get(CLUSTER_KEY).unwrap().to_str().unwrap(), "lab"), "lab");
        }
        let mut alone = request(7);
        set(alone.metadata_mut(), "lab", 7, 1);
        assert!(check(&alone, "lab", 7, false).is_ok() && check(&alone, "lab", 7, true).is_err());
        assert_eq!(name_in("lab@x", "lab"), "lab@x");
        assert_eq!(name_in("laboratory", "lab"), "laboratory");
    }
}
