//! Deliberate bugs for this simulator. Each is a twin at an edge of the product, or a client that breaks the API's
//! rules. The product does not contain them.

use twinrail_harness as harness;

use super::faults::Kind;

twinrail_harness::named! { Bug "bug" {
    AckBeforeFlush "acknowledge-before-flush" "a disk acknowledges a flush before it completes",
    Amnesia "amnesia" "a power cut silently erases the log and the vote",
    SnapshotForgetsAnswers "snapshot-without-request-ids" "snapshots omit the IDs of completed requests",
    StaleReads "stale-reads" "directors serve reads locally, without a quorum check",
    NewIdEachTry "new-id-each-try" "a retry uses a new request ID",
    WatchSkips "watch-skips" "a resumed watch skips one revision",
    TablesOnlyAdd "tables-only-add" "the datapath keeps serving entries removed from its table",
    FoundsAlone "founds-alone" "a reinstalled director is configured as the only member",
    Deaf "deaf-to-servers" "directors do not learn which servers are online",
    OldShow "old-show" "directors report outdated status for each other",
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
