//! Notices when a problem spreads to another profile or adapter, which is news even if the problem is known.

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_control::Now;
use twinrail_failover::Moment;
use twinrail_proto::domain::{ClusterProblem, Name, UnixMillis};
use twinrail_proto::grpc::v1::Reason;

use super::key::reason;

#[derive(Debug)]
pub struct Spread {
    /// When each problem last spread.
    pub times: BTreeMap<Name, UnixMillis>,
    /// What has just left each problem. Its quick return is no news.
    left: BTreeMap<(Name, String), Moment>,
}

impl Spread {
    pub fn new(times: BTreeMap<Name, UnixMillis>) -> Self {
        Self { times, left: BTreeMap::new() }
    }

    pub fn compare(&mut self, before: &ClusterProblem, after: &ClusterProblem, now: Now) {
        // Its text has the time of the failure.
        let has_failed_again = reason(&after.key) == Reason::ApplicationRecovered && before.text != after.text;
        if has_failed_again || only_in(after, before).any(|joined| !self.left.contains_key(&joined)) {
            self.times.insert(after.name.clone(), now.wall);
        }
        self.left.extend(only_in(before, after).map(|left| (left, now.moment)));
    }

    pub fn forget(&mut self, is_open: impl Fn(&Name) -> bool, after: Duration, now: Now) {
        self.times.retain(|name, _| is_open(name));
        self.left.retain(|_, since| now.moment.since(*since) < after);
    }
}

fn only_in<'a>(one: &'a ClusterProblem, other: &'a ClusterProblem) -> impl Iterator<Item = (Name, String)> {
    let profiles = one.profiles.difference(&other.profiles).map(Name::to_string);
    profiles.chain(one.adapters.difference(&other.adapters).cloned()).map(|member| (one.name.clone(), member))
}
