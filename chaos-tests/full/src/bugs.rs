//! Deliberate bugs for this simulator. Each is a twin at an edge of the product, or a client that breaks the API's
//! rules. The product does not contain them.

use twinrail_chaos_tests::harness;

use super::faults::Kind;

twinrail_chaos_tests::named! { Bug "bug" {
    AckBeforeFlush "acknowledge-before-flush" "a disk says that it has flushed before it has",
    Amnesia "amnesia" "a power cut takes the log and the vote, and nothing notices",
    SnapshotForgetsAnswers "snapshot-without-request-ids" "a snapshot leaves out which requests were answered",
    StaleReads "stale-reads" "reads are answered from what a director has, without asking a quorum",
    NewIdEachTry "new-id-each-try" "a call that is tried again comes with another request id",
    WatchSkips "watch-skips" "a watch that goes on after an interruption skips one revision",
    TablesOnlyAdd "tables-only-add" "a datapath goes on carrying what a table took away",
    FoundsAlone "founds-alone" "a director that is installed anew has itself alone in its configuration",
    Deaf "deaf-to-servers" "directors do not hear which servers are there",
    OldShow "old-show" "what directors say of each other is what was so some time ago",
} }

impl harness::Bug for Bug {
    type Kind = Kind;

    fn kinds(self) -> Vec<Kind> {
        match self {
            Self::AckBeforeFlush | Self::Amnesia => vec![Kind::Power, Kind::PowerAll],
            Self::SnapshotForgetsAnswers => vec![Kind::Kill, Kind::Power, Kind::PowerAll],
            Self::TablesOnlyAdd => vec![Kind::ServersAway],
            Self::FoundsAlone => vec![Kind::Isolate, Kind::Reinstall],
            Self::Deaf => vec![Kind::CopiedServer],
            Self::OldShow => vec![Kind::Power, Kind::Reinstall],
            Self::StaleReads | Self::NewIdEachTry | Self::WatchSkips => Vec::new(),
        }
    }
}
