//! The protocol rules that can be switched off, one at a time. The model must find a counter-example for each.

use twinrail_chaos_tests::named;

// The sentence of a rule says what is done instead when it is switched off.
named! { Rule "rule" {
    Epoch "new-epoch" "a home is changed without a new epoch",
    ServerEpoch "server-checks-epoch" "a server takes frames of every epoch from every director",
    AgentOrder "agent-keeps-order" "an agent follows whatever it was told last, however old",
    DirectorEpoch "director-checks-epoch" "a home passes frames of every epoch",
    Successors "listed-successors" "an agent switches ahead of the commit to a director that is not a listed successor",
    NoWayBack "no-way-back" "a candidate goes back to its table's epoch after the server has told it the next one",
    AheadRemembered "ahead-remembered" "an agent that is ahead of the commit does not write down the epoch that the commit brings",
    CommitFirst "commit-before-carrying" "a director stands by for a vNIC although the committed state gives it no entry",
    FollowingEnds "following-ends" "a candidate keeps the former server's word through a release and a change of server",
    ChoiceNumber "choice-number" "a word has no number, so a candidate that is chosen again announces only if it has heard that it was not",
    StandbyLease "standby-lease" "a standby carries whether its lease lives or not",
    StartEndsLease "start-ends-lease" "a director's new process leaves the former one's lease in the kernel",
    ReleaseAll "release-waits-for-all" "a release waits for the home alone",
    Lease "lease" "a director carries whether its lease lives or not",
    ReleaseWait "release-wait" "a profile starts on its new server although the old one may still be served",
    ReleaseEnds "release-ends" "a release waits for its agent and its directors for ever, whether their leases have ended or not",
    CatchUp "catch-up" "a lease may be used with tables that are older than it",
    Reinstatement "same-session" "each home logs in with a session identity of its own, so that the former session lives on",
    Fence "fence" "LUN RESET is not sent",
    ResetAnswer "reset-answer" "LUN RESET is sent, and its answer not waited for",
    Confirmation "confirmation" "commands are admitted without a quorum round",
    ConfirmationOrder "confirmation-after-login" "a quorum round that began before the login was answered confirms it",
    CommandInstance "command-instance" "a home passes commands whose session and epoch are not its own",
    Incarnation "one-initiator" "an initiator is admitted while commands of the one before it are under way",
    LeaseFromAsking "lease-from-asking" "a lease counts from when its grant arrives",
    DriftMargin "drift-margin" "the leader waits for as long as the lease, without a margin for clocks",
    ElectionWait "election-wait" "a new leader takes leases that others granted to have ended",
    QuorumRound "quorum-round" "a leader grants without asking a majority whether it still leads",
} }
