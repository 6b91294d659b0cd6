//! The protocol rules that can be switched off, one at a time. The model must find a counter-example for each.

use twinrail_chaos_tests::named;

// The sentence of a rule says what is done instead when it is switched off.
named! { Rule "rule" {
    Epoch "new-epoch" "the home changes without a new epoch",
    ServerEpoch "server-checks-epoch" "a server accepts frames of any epoch from any director",
    AgentOrder "agent-keeps-order" "an agent follows the last assignment received, however old",
    DirectorEpoch "director-checks-epoch" "a home forwards frames of any epoch",
    Successors "listed-successors" "an agent switches to an unlisted successor ahead of the commit",
    NoWayBack "no-way-back" "a candidate reverts to its table's epoch after the server reported the next one",
    AheadRemembered "ahead-remembered" "an agent that switched ahead of the commit does not persist the committed epoch",
    CommitFirst "commit-before-carrying" "a director is standby for a vNIC without a committed entry",
    FollowingEnds "following-ends" "a candidate keeps the former server's choice across a release and a server change",
    ChoiceNumber "choice-number" "choices are unnumbered, so a re-chosen candidate announces only if it learned that it was deselected",
    StandbyLease "standby-lease" "a standby forwards without a valid lease",
    StartEndsLease "start-ends-lease" "a restarted director leaves its previous lease in the kernel",
    ReleaseAll "release-waits-for-all" "a release waits only for the home",
    Lease "lease" "a director forwards without a valid lease",
    ReleaseWait "release-wait" "a profile starts on its new server while the old server may still be served",
    ReleaseEnds "release-ends" "a release waits forever for its agent and directors, even after their leases expire",
    SwitchReleases "switch-releases" "a live move binds the profile to its target without a release",
    CurrentRequest "current-request" "the switch request of a cancelled preparation counts for the next preparation",
    TargetUnserved "target-unserved" "directors serve the vNIC of a prepared target",
    CatchUp "catch-up" "a lease may be used with tables older than the lease",
    Reinstatement "same-session" "each home logs in with its own session ID, so the former session survives",
    Fence "fence" "LUN RESET is not sent",
    ResetAnswer "reset-answer" "LUN RESET is sent without waiting for the response",
    Confirmation "confirmation" "commands are admitted without a quorum round",
    ConfirmationOrder "confirmation-after-login" "a quorum round that began before the login completed confirms it",
    CommandInstance "command-instance" "a home forwards commands of another session and epoch",
    Incarnation "one-initiator" "an initiator is admitted while its predecessor's commands are in flight",
    LeaseFromAsking "lease-from-asking" "a lease starts when its grant arrives",
    DriftMargin "drift-margin" "the leader waits one lease period, with no clock drift margin",
    ElectionWait "election-wait" "a new leader assumes that earlier leaders' leases have expired",
    QuorumRound "quorum-round" "a leader grants leases without confirming its leadership",
} }
