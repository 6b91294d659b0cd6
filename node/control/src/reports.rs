//! The times of failovers that the leader does not have yet: when this director began to serve and announced each
//! adapter, and when it learned that its own decision was committed.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{AdapterId, Epoch, FailoverReceipt, Name, PhaseTime, UnixMillis};

/// The most failovers whose times can wait for the leader. Beyond that, the first in name order (normally the oldest)
/// is dropped, and its receipt stays incomplete.
const MAX_REPORTS: usize = 64;

/// A vHBA whose fence has completed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Admitted {
    pub epoch: Epoch,
    pub since: UnixMillis,
    /// The duration of each phase of the fence.
    pub phases: Vec<PhaseTime>,
}

/// The times of one failover that have not been reported yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub failover: Name,
    pub carrying: Vec<(AdapterId, UnixMillis)>,
    pub announced: Vec<(AdapterId, UnixMillis)>,
    pub phases: Vec<(AdapterId, Vec<PhaseTime>)>,
    pub committed: Option<UnixMillis>,
}

/// An adapter that this director has begun to serve, for the failover's trace.
#[derive(Debug, PartialEq, Eq)]
pub struct Serving {
    pub failover: Name,
    pub trace_id: String,
    pub adapter: AdapterId,
    pub epoch: Epoch,
    pub resource: String,
}

#[derive(Debug, Default)]
pub struct Reports(BTreeMap<Name, Failover>);

#[derive(Debug, Default)]
struct Failover {
    /// The adapters that the failover moved to this director, with their epochs and resource names.
    given: BTreeMap<AdapterId, (Epoch, String)>,
    carrying: BTreeMap<AdapterId, UnixMillis>,
    announced: BTreeMap<AdapterId, UnixMillis>,
    /// The duration of each phase of the vHBAs' fences.
    phases: BTreeMap<AdapterId, Vec<PhaseTime>>,
    trace_id: Option<String>,
    /// When this director learned of the commit. Set only if this director decided the failover.
    committed: Option<UnixMillis>,
    told: Told,
}

/// The times that the leader already has. They are not sent again, because thousands of adapters may become ready one
/// by one.
#[derive(Debug, Default)]
struct Told {
    carrying: BTreeSet<AdapterId>,
    announced: BTreeSet<AdapterId>,
    committed: bool,
}

impl Reports {
    /// Starts the report of the adapters that a failover gives to this director.
    pub fn expect(&mut self, receipt: &FailoverReceipt, own: &Name) {
        let mine = receipt.moves.iter().filter(|it| it.to.as_ref() == Some(own));
        let given: BTreeMap<_, _> = mine.map(|it| (it.adapter, (it.epoch, it.resource.clone()))).collect();
        if !given.is_empty() {
            let failover = self.of(&receipt.name);
            (failover.given, failover.trace_id) = (given, receipt.trace_id.clone());
        }
    }

    /// Records that a failover which this director decided has been committed.
    pub fn committed(&mut self, failover: &Name, now: UnixMillis) {
        self.of(failover).committed = Some(now);
    }

    /// Records that the datapath now serves these vNICs.
    pub fn serving(&mut self, vnics: &BTreeMap<AdapterId, Epoch>, now: UnixMillis) -> Vec<Serving> {
        let mut traced = Vec::new();
        for (name, failover) in &mut self.0 {
            let carried = failover.given.iter().filter(|(id, (epoch, _))| vnics.get(id) == Some(epoch));
            let carried: Vec<AdapterId> = carried.map(|(id, _)| *id).collect();
            traced.extend(carried.into_iter().filter_map(|id| failover.carry(name, id, now)));
        }
        traced
    }

    /// Records that a vHBA's fence has completed. Its login counts as its announcement.
    pub fn admitted(&mut self, adapter: AdapterId, admitted: &Admitted) -> Vec<Serving> {
        let given = self.0.iter_mut().filter(|(_, it)| it.gave(adapter, admitted.epoch));
        let traced = given.filter_map(|(name, failover)| {
            failover.announced.entry(adapter).or_insert(admitted.since);
            failover.phases.entry(adapter).or_insert_with(|| admitted.phases.clone());
            failover.carry(name, adapter, admitted.since)
        });
        traced.collect()
    }

    /// Records that the datapath announced a vNIC on its LAN. Only the first announcement in an epoch counts.
    pub fn announced(&mut self, adapter: AdapterId, epoch: Epoch, now: UnixMillis) {
        for failover in self.0.values_mut().filter(|it| it.gave(adapter, epoch)) {
            failover.announced.entry(adapter).or_insert(now);
        }
    }

    pub fn news(&self) -> Vec<Report> {
        let news = self.0.iter().filter(|(_, it)| !it.is_told());
        news.map(|(failover, it)| Report {
            failover: failover.clone(),
            carrying: without(&it.carrying, &it.told.carrying),
            announced: without(&it.announced, &it.told.announced),
            phases: without(&it.phases, &it.told.announced),
            committed: it.committed,
        })
        .collect()
    }

    /// Records that the leader has received these reports, and forgets the failovers that are complete.
    pub fn told(&mut self, reports: &[Report]) {
        for report in reports {
            if let Some(Failover { told, .. }) = self.0.get_mut(&report.failover) {
                told.carrying.extend(report.carrying.iter().map(|(id, _)| id));
                told.announced.extend(report.announced.iter().map(|(id, _)| id));
                told.committed |= report.committed.is_some();
            }
        }
        self.0.retain(|_, it| !it.is_over());
    }

    fn of(&mut self, failover: &Name) -> &mut Failover {
        if !self.0.contains_key(failover) && self.0.len() >= MAX_REPORTS {
            self.0.pop_first();
        }
        self.0.entry(failover.clone()).or_default()
    }
}

impl Failover {
    fn gave(&self, adapter: AdapterId, epoch: Epoch) -> bool {
        self.given.get(&adapter).is_some_and(|(given, _)| *given == epoch)
    }

    /// Records the first time at which the adapter is served.
    fn carry(&mut self, name: &Name, adapter: AdapterId, at: UnixMillis) -> Option<Serving> {
        if self.carrying.contains_key(&adapter) {
            return None;
        }
        self.carrying.insert(adapter, at);
        let (epoch, resource) = self.given.get(&adapter)?.clone();
        Some(Serving { failover: name.clone(), trace_id: self.trace_id.clone()?, adapter, epoch, resource })
    }

    fn is_told(&self) -> bool {
        let Told { carrying, announced, committed } = &self.told;
        let told = (carrying.len(), announced.len(), *committed);
        told == (self.carrying.len(), self.announced.len(), self.committed.is_some())
    }

    fn is_over(&self) -> bool {
        let all = self.given.len();
        self.is_told() && (self.carrying.len(), self.announced.len()) == (all, all)
    }
}

fn without<T: Clone>(all: &BTreeMap<AdapterId, T>, told: &BTreeSet<AdapterId>) -> Vec<(AdapterId, T)> {
    all.iter().filter(|(id, _)| !told.contains(id)).map(|(id, it)| (*id, it.clone())).collect()
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::{FailoverCause, ReceiptMove};

    use super::*;
    use crate::tests::name;

    const ADAPTER: AdapterId = AdapterId(7);
    const EPOCH: Epoch = Epoch(4);

    fn fenced(epoch: Epoch, since: UnixMillis) -> Admitted {
        Admitted { epoch, since, phases: vec![PhaseTime { phase: "reset".to_owned(), ms: 3 }] }
    }

    fn receipt() -> FailoverReceipt {
        let step = ReceiptMove {
            adapter: ADAPTER,
            resource: "profiles/web-1/vnics/eth0".to_owned(),
            from: Some(name("d1")),
            to: Some(name("d2")),
            epoch: EPOCH,
            carrying: None,
            announced: None,
            phases: Vec::new(),
        };
        FailoverReceipt {
            name: name("f-42"),
            cause: FailoverCause::Operator,
            decided_by: Some(name("d2")),
            last_seen: 1,
            detected: 2,
            decided: 3,
            committed: None,
            moves: vec![step],
            trace_id: Some("0af7651916cd43dd8448eb211c80319c".to_owned()),
        }
    }

    fn tell(reports: &mut Reports) -> Vec<Report> {
        let news = reports.news();
        reports.told(&news);
        news
    }

    #[test]
    fn who_decides_tells_the_commit_and_nothing_twice() {
        let mut reports = Reports::default();
        reports.expect(&receipt(), &name("d3"));
        reports.committed(&name("f-42"), 10);
        let news = tell(&mut reports);
        assert_eq!(
            news.iter().map(|it| (it.failover.as_str(), it.committed)).collect::<Vec<_>>(),
            [("f-42", Some(10))]
        );
        assert!(reports.news().is_empty() && reports.0.is_empty(), "told, and it expects nothing else");
    }

    #[test]
    fn a_home_that_decides_tells_all_of_it_in_any_order() {
        let mut reports = Reports::default();
        reports.committed(&name("f-42"), 10);
        reports.expect(&receipt(), &name("d2"));
        assert_eq!(tell(&mut reports)[0].committed, Some(10));
        reports.serving(&BTreeMap::from([(ADAPTER, EPOCH)]), 11);
        let news = tell(&mut reports);
        assert_eq!((&news[0].carrying, news[0].committed), (&vec![(ADAPTER, 11)], Some(10)));
        reports.announced(ADAPTER, EPOCH, 12);
        assert_eq!(tell(&mut reports)[0].announced, [(ADAPTER, 12)]);
        assert!(reports.0.is_empty());
    }

    #[test]
    fn a_vhba_is_announced_by_its_login_and_tells_what_its_fence_took() {
        let mut reports = Reports::default();
        reports.expect(&receipt(), &name("d2"));
        assert!(reports.admitted(ADAPTER, &fenced(Epoch(3), 11)).is_empty());
        assert_eq!(reports.admitted(ADAPTER, &fenced(EPOCH, 12)).len(), 1);
        assert!(reports.admitted(ADAPTER, &fenced(EPOCH, 13)).is_empty(), "another session of the same epoch");
        let [news] = tell(&mut reports).try_into().unwrap();
        let at = vec![(ADAPTER, 12)];
        assert_eq!((news.carrying, news.announced), (at.clone(), at));
        assert_eq!(news.phases, [(ADAPTER, fenced(EPOCH, 12).phases)]);
        assert!(reports.0.is_empty());
    }

    #[test]
    fn of_many_adapters_only_those_are_told_that_the_leader_has_not_heard_of() {
        let (mut reports, mut receipt) = (Reports::default(), receipt());
        let second = ReceiptMove { adapter: AdapterId(8), ..receipt.moves[0].clone() };
        receipt.moves.push(second);
        reports.expect(&receipt, &name("d2"));
        let mut told = |adapter| {
            reports.admitted(adapter, &fenced(EPOCH, 12));
            let [news] = tell(&mut reports).try_into().unwrap();
            let ids = |times: &[(AdapterId, UnixMillis)]| times.iter().map(|(id, _)| id.0).collect::<Vec<_>>();
            (ids(&news.carrying), ids(&news.announced), news.phases.iter().map(|(id, _)| id.0).collect::<Vec<_>>())
        };
        assert_eq!(told(ADAPTER), (vec![7], vec![7], vec![7]));
        assert_eq!(told(AdapterId(8)), (vec![8], vec![8], vec![8]));
        assert!(reports.0.is_empty());
    }

    #[test]
    fn other_epochs_are_not_reported() {
        let mut reports = Reports::default();
        reports.expect(&receipt(), &name("d2"));
        reports.serving(&BTreeMap::from([(ADAPTER, Epoch(3))]), 11);
        reports.announced(ADAPTER, Epoch(5), 12);
        assert!(reports.news().is_empty());
    }

    #[test]
    fn the_oldest_are_forgotten() {
        let mut reports = Reports::default();
        (0..=MAX_REPORTS).for_each(|number| reports.committed(&name(&format!("f-{}", 100 + number)), 1));
        assert_eq!(reports.news().len(), MAX_REPORTS);
        assert!(reports.news().iter().all(|it| it.failover.as_str() != "f-100"));
    }
}
