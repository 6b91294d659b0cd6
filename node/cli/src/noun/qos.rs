//! `qos`: quality-of-service policies.

use std::time::SystemTime;

use clap::Args;
use twinrail_proto::grpc::v1;

use super::stamp_facts;
use super::verbs::{Change, Content, Noun};
use crate::failure::Failure;
use crate::output::Readable;
use crate::text::{age, or_none, short};

impl Noun for v1::QosPolicy {
    type Create = QosContent;
    type Update = Change<QosContent>;
    const NOUN: &str = "QoS policy";
    const ABOUT_LIST: &str = "List QoS policies";
    const ABOUT_CREATE: &str = "Create a QoS policy";
    const ABOUT_UPDATE: &str = "Change a QoS policy for all adapters that use it";
    const ABOUT_RENAME: &str = "Rename a QoS policy and update all references to it";
    const ABOUT_DELETE: &str = "Delete an unused QoS policy";
}

#[derive(Args, Debug)]
pub struct QosContent {
    /// Guaranteed bandwidth in Mbit/s, or 0 for no guarantee.
    #[arg(long)]
    min_mbps: Option<u32>,
    /// Bandwidth limit in Mbit/s, or 0 for no limit.
    #[arg(long)]
    max_mbps: Option<u32>,
    /// Burst size allowed above the limit in KiB, or 0 for the default.
    #[arg(long)]
    burst_kib: Option<u32>,
    /// IEEE 802.1Q priority code point, 0 to 7.
    #[arg(long)]
    priority: Option<u32>,
}

impl Content for QosContent {
    type Message = v1::QosPolicy;

    fn write_into(self, policy: &mut v1::QosPolicy) -> Result<(), Failure> {
        let Self { min_mbps, max_mbps, burst_kib, priority } = self;
        policy.min_mbps = min_mbps.unwrap_or(policy.min_mbps);
        policy.max_mbps = max_mbps.unwrap_or(policy.max_mbps);
        policy.burst_kib = burst_kib.unwrap_or(policy.burst_kib);
        policy.priority = priority.unwrap_or(policy.priority);
        Ok(())
    }
}

impl Readable for v1::QosPolicy {
    const HEADINGS: &'static [&'static str] = &["NAME", "MIN MBPS", "MAX MBPS", "BURST KIB", "PRIORITY", "AGE"];

    fn row(&self, now: SystemTime) -> Vec<String> {
        let numbers =
            [or_none(self.min_mbps), or_none(self.max_mbps), or_none(self.burst_kib), self.priority.to_string()];
        let mut row = vec![short(&self.name)];
        row.extend(numbers);
        row.push(age(self.create_time.as_ref(), now));
        row
    }

    fn facts(&self, now: SystemTime) -> Vec<(&'static str, String)> {
        let mut facts = vec![
            ("name", short(&self.name)),
            ("guaranteed Mbit/s", or_none(self.min_mbps)),
            ("allowed Mbit/s", or_none(self.max_mbps)),
            ("burst KiB", or_none(self.burst_kib)),
            ("priority", self.priority.to_string()),
        ];
        facts.extend(stamp_facts(self.create_time.as_ref(), self.update_time.as_ref(), &self.etag, now));
        facts
    }
}
