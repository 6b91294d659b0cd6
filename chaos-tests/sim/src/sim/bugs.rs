//! Deliberate bugs. Each removes one safeguard from the code around the control core, and the simulator must find it.
//! The product contains no such switches.

use twinrail_harness as harness;

use super::faults::Kind;

twinrail_harness::named! { Bug "bug" {
    NoLease "no-lease" "a director forwards without a valid lease",
    LeaseFromGrant "lease-from-grant" "a lease starts when it is granted, not when it was requested",
    GrantWithoutQuorum "grant-without-quorum" "a leader grants leases without confirming its leadership",
    ReleaseAtOnce "release-at-once" "a release completes while the old server still has the profile",
    NoFence "no-fence" "a vHBA's new home does not reset its LUNs",
    NoConfirmation "no-confirmation" "a vHBA's home admits commands without a quorum round after its login",
    AgentIgnoresEpoch "agent-ignores-epoch" "a server accepts frames of any epoch from any director",
    NoStallGuard "no-stall-guard" "a paused director resumes with its old lease and queued packets",
    NoIsolation "no-isolation" "a director lets a server send with any source address",
    ApplyReadsClock "apply-reads-clock" "applying a command reads the local clock",
    LostFsync "lost-fsync" "disks acknowledge a flush before it completes",
    VoteNotPersisted "vote-not-persisted" "a director votes before persisting its vote",
    AckBeforeFlush "acknowledge-before-flush" "a follower acknowledges entries before flushing them",
    NewIdEachTry "new-id-each-try" "a retry uses a new request ID and is applied again",
    SnapshotForgetsAnswers "snapshot-without-request-ids" "snapshots omit the IDs of completed requests",
    ReadWithoutQuorum "read-without-quorum" "a leader serves reads without confirming its leadership",
    AnnounceOnce "announce-once" "a home announces an adapter only once",
    AnnounceUnheard "announce-unheard" "a home keeps announcing an adapter whose server is unreachable",
    PortReturnIgnored "port-return-ignored" "a director does not announce its vNICs again when its LAN port returns",
    MacReusedAtOnce "mac-reused-at-once" "a released MAC can be reused immediately",
    HomeWithoutEpoch "home-without-epoch" "a home change keeps the epoch that directors and agents see",
    WatchSkips "watch-skips" "a resumed watch skips one revision",
    StandbyWithoutLease "standby-without-lease" "a standby forwards without a valid lease",
    UnlistedSuccessor "unlisted-successor" "a server switches to any reachable director ahead of the commit",
    FollowingSurvivesMove "following-survives-move" "a home keeps the former server's choice across a release and a server change",
    WordWithoutNumber "word-without-number" "a re-chosen candidate announces only if it learned that it was deselected",
    NoReturn "no-return" "a server that switched ahead stays with the successor even if no commit follows",
    TrafficIgnored "traffic-ignored" "a server with a silent agent counts as lost although its frames are forwarded",
    StaleSwitch "stale-switch" "a late switch request counts for a later preparation",
    TargetServed "target-served" "directors serve the vNICs of a prepared target",
    PermitUnrecorded "permit-unrecorded" "a director grants permits that the leader does not wait for",
    ExpiryIgnored "expiry-ignored" "an agent does not tell its supervisor that a permit has expired",
    FailedStopIgnored "failed-stop-ignored" "a director takes a failed stop of a service for a success",
    FailedStartAwaited "failed-start-awaited" "a director keeps waiting for a service whose start has failed",
    ExhaustionIgnored "exhaustion-ignored" "a service that has no restart left stays on its server",
    GraceNotAwaited "grace-not-awaited" "a release completes when the quorum leases have ended, although directors have a grace",
    ServerLeaseForAll "server-lease-for-all" "one server's lease covers the vNICs of all servers",
    NewMachineAtOnce "new-machine-at-once" "a machine that takes a server's name gets its profiles without a release",
    MeasurementsIgnored "measurements-ignored" "directors ignore lossy uplinks and blocked ports",
    GradesIgnored "grades-ignored" "traffic uses any rail that is up",
} }

impl harness::Bug for Bug {
    type Kind = Kind;

    fn kinds(self) -> Vec<Kind> {
        match self {
            // A server and its home must be cut off together for a release that did not wait for them to do harm.
            Self::ReleaseAtOnce | Self::GraceNotAwaited => vec![Kind::Split],
            // A server must switch to a director whose port is down, and stay there until the port returns.
            Self::PortReturnIgnored => vec![Kind::NoLan, Kind::Split],
            // A storm makes servers switch, and no commit follows.
            Self::NoReturn => vec![Kind::Storm],
            // A home that does not run misses that it was left.
            Self::WordWithoutNumber => vec![Kind::Pause],
            // The kernel keeps sending without its agent. The mild faults keep kills from taking the quorum too often.
            Self::TrafficIgnored => vec![Kind::Kill, Kind::Jump, Kind::SlowArray, Kind::RailOut],
            // Only a server that is cut off keeps its service running.
            Self::PermitUnrecorded | Self::ExpiryIgnored => vec![Kind::Isolate],
            _ => Vec::new(),
        }
    }
}
