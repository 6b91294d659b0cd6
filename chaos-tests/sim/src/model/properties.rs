//! The model's properties: those that must always hold, and those that must sometimes hold so that the check is not
//! vacuous.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use twinrail_harness::Named;
use twinrail_harness::named;

// Always.
named! { Property "property" {
    OneHome "one-home" "each epoch has one home and one server; only candidates of that or an adjacent epoch forward its frames, and only for that server",
    Epochs "epochs-grow" "epochs never decrease, in the committed state or on a server",
    Following "following" "a server sends only to committed homes and their listed successors",
    LanOrder "lan-order" "no director forwards a frame of an epoch that it, the frame's server, or a profile move has superseded",
    ServerOrder "server-order" "no frame of an older epoch reaches a server in a newer epoch, or is sent to a server after its release",
    SanAlone "san-alone" "the array never holds writes of two homes at once, or accepts an older home's write after a newer home's",
    Admission "admission" "a home admits commands only if no later home was committed when its login completed",
    Blocks "acknowledged-writes" "a block holds its last acknowledged write or a newer one",
    PreparedIdle "prepared-idle" "no director forwards a frame or a write of a server that is only prepared",
    RequestedSwitch "requested-switch" "a live move switches only after the guest of its own preparation has resumed",
    Serves "serves-again" "once faults end, the home serves again, even if failed directors or a departing server never respond",
    LeaseOver "lease-over" "a director never forwards after the leader considers its lease expired",
    OneServer "one-server" "no director can serve the old server after a release has completed",
    ReleaseCompletes "release-completes" "a release completes when the lease and the grace have passed",
} }

// Sometimes.
named! { Event "event" {
    HomeChanged "home-changed" "the home changes",
    HomeAlive "two-leases" "a former home, unaware of the change, holds a lease at the same time as the new home",
    Passed "frame-passed" "a frame is forwarded to the LAN",
    PassedNext "frame-passed-next" "a later home forwards a frame to the LAN",
    UnderWay "frame-under-way" "a former home forwards a frame after its server switched; tolerated for frames in flight",
    UnderWayMove "frame-under-way-move" "a former home forwards a frame after an acknowledged profile move; tolerated for frames in flight",
    Refused "frame-refused" "a home drops a frame because of its epoch",
    NoLease "no-lease" "a home drops a frame because its lease expired",
    Delivered "frame-delivered" "a server accepts a frame",
    ServerRefused "server-refused" "a server drops a frame because of its epoch or home",
    OldAssignment "old-assignment" "an agent rejects an outdated assignment",
    Ahead "ahead" "an agent switches ahead of the commit",
    AheadConfirmed "ahead-confirmed" "the commit confirms an agent that switched ahead",
    AheadOverruled "ahead-overruled" "the commit overrules an agent that switched ahead",
    Returned "returned" "a server returns to its home without a commit",
    PassedStandby "frame-passed-standby" "a successor forwards a frame to the LAN",
    PassedEarly "frame-passed-early" "a candidate forwards a frame before applying its epoch",
    PassedFormer "frame-passed-former" "a candidate forwards a frame after applying a newer epoch that the server has not reported",
    SentWithoutAgent "sent-without-agent" "the kernel sends on the path that a previous agent chose",
    Announced "announced" "a director announces the vNIC",
    MovedByAgent "moved-by-agent" "a release completes on the agent's acknowledgement",
    MovedByLease "moved-by-lease" "a release completes on lease expiry while its agent and a director are unresponsive",
    MovedUnheard "moved-unheard" "a release completes while the old server runs and has not learned of it, as when a spare replaces a server that only seems lost",
    Switched "switched" "a prepared target's request begins the release",
    StaleSwitch "stale-switch" "the switch request of an earlier preparation is rejected",
    GrantWaits "grant-waits" "a grant is newer than its director's tables",
    LoginOverLogin "login-over-login" "a login ends the session of another director",
    OldLogin "old-login" "a former home's login ends the current home's session",
    ResetKills "reset-kills" "LUN RESET aborts a write of another session",
    Admitted "admitted" "a new home admits commands",
    Replayed "replayed" "an initiator retries an unanswered write",
    OldCommand "old-command" "a home rejects a command of another session",
    LateWrite "late-write" "the array executes a write whose session has ended",
    AgentRestarted "agent-restarted" "an agent restarts",
    WriteInherited "write-inherited" "a device daemon is replaced while a write is unanswered",
    DirectorRestarted "director-restarted" "a director restarts with its initial tables",
    LateGrant "late-grant" "a grant arrives after its lease has expired",
    OldLeader "old-leader" "a deposed leader receives a lease request",
    LeaseEnded "lease-ended" "a leader determines that a lease has expired",
    ServerLease "server-lease" "a server lease extends the time for which a director serves",
    ConsentIgnored "consent-ignored" "a director has no grace for a server's consent",
    MovedAfterGrace "moved-after-grace" "a release completes when an unresponsive director's grace has ended",
    MovedByConfirmation "moved-by-confirmation" "a release completes earlier, because its server is confirmed off",
    StandInWrite "stand-in-write" "a stand-in forwards a write",
} }

/// How often each event was seen in a run.
#[derive(Clone, Debug)]
pub struct Seen(Arc<Vec<AtomicU64>>);

impl Default for Seen {
    fn default() -> Self {
        Self(Arc::new(Event::ALL.iter().map(|_| AtomicU64::new(0)).collect()))
    }
}

impl Seen {
    pub fn note(&self, event: Event) {
        self.0[event as usize].fetch_add(1, Ordering::Relaxed);
    }

    pub fn count(&self, event: Event) -> u64 {
        self.0[event as usize].load(Ordering::Relaxed)
    }
}
