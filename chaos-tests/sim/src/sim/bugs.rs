//! Deliberate bugs. Each removes one safeguard from the code around the control core, and the simulator must find it.
//! The product contains no such switches.

use twinrail_chaos_tests::harness;

use super::faults::Kind;

twinrail_chaos_tests::named! { Bug "bug" {
    NoLease "no-lease" "a director carries whether its lease lives or not",
    LeaseFromGrant "lease-from-grant" "a lease counts from when the grant arrives, not from when it was asked for",
    GrantWithoutQuorum "grant-without-quorum" "a leader grants leases without asking a majority whether it still leads",
    ReleaseAtOnce "release-at-once" "a release is completed before the old server has let go",
    NoFence "no-fence" "a vHBA's new home does not reset its LUNs",
    NoConfirmation "no-confirmation" "a vHBA's home admits commands without a round through a quorum after its login",
    AgentIgnoresEpoch "agent-ignores-epoch" "a server takes frames of every epoch from every director",
    NoStallGuard "no-stall-guard" "a director that was stopped goes on with its lease, and with what its sockets had queued",
    NoIsolation "no-isolation" "a director lets a server send with any source address",
    ApplyReadsClock "apply-reads-clock" "applying a command reads the clock of the machine",
    LostFsync "lost-fsync" "disks say that they have flushed before they have",
    VoteNotPersisted "vote-not-persisted" "a director's vote is not on its disk when it is given",
    AckBeforeFlush "acknowledge-before-flush" "a follower acknowledges entries before they are on its disk",
    NewIdEachTry "new-id-each-try" "a call that is tried again comes with another request id, and acts again",
    SnapshotForgetsAnswers "snapshot-without-request-ids" "a snapshot leaves out which requests were answered",
    ReadWithoutQuorum "read-without-quorum" "a leader answers reads without asking a majority whether it still leads",
    AnnounceOnce "announce-once" "a home announces an adapter only the first time",
    AnnounceUnheard "announce-unheard" "a home goes on announcing an adapter while it does not hear the server",
    MacReusedAtOnce "mac-reused-at-once" "a released MAC may be drawn again at once",
    HomeWithoutEpoch "home-without-epoch" "a change of home does not change the epoch that directors and agents see",
    WatchSkips "watch-skips" "a watch that goes on after an interruption skips one revision",
    StandbyWithoutLease "standby-without-lease" "a standby carries whether its lease lives or not",
    UnlistedSuccessor "unlisted-successor" "a server switches ahead of the commit to any director that it hears",
    FollowingSurvivesMove "following-survives-move" "a home keeps the former server's word through a release and a change of server",
    WordWithoutNumber "word-without-number" "a candidate that is chosen again announces only if it has heard that it was not",
    NoReturn "no-return" "a server that switched ahead stays with the successor although no commit comes",
} }

impl harness::Bug for Bug {
    type Kind = Kind;

    fn kinds(self) -> Vec<Kind> {
        match self {
            // A server and its home must be cut off together for a release that did not wait for them to do harm.
            Self::ReleaseAtOnce => vec![Kind::Split],
            // A storm makes servers switch, and no commit follows.
            Self::NoReturn => vec![Kind::Storm],
            // A home that does not run misses that it was left.
            Self::WordWithoutNumber => vec![Kind::Pause],
            _ => Vec::new(),
        }
    }
}
