//! `qos`: quality-of-service policies.

use std::time::SystemTime;

use clap::{Args, Subcommand};
use twinrail_proto::grpc::v1;

use super::description::{DescriptionOption, description_fact};
use super::stamp_facts;
use super::verbs::{Change, Content, ResourceCommands, Verb};
use crate::bandwidth::parse_mbps;
use crate::failure::Failure;
use crate::output::Readable;
use crate::session::{Session, act};
use crate::text::{age, or_none, short};

#[derive(Subcommand, Debug)]
pub enum QosCommand {
    #[command(flatten)]
    Standard(Verb<v1::QosPolicy>),
    /// Start to enforce the policies from before the upgrade to 0.3.
    ///
    /// Releases 0.1 and 0.2 only stored policies, so review their values first. The command fails if the guarantees do
    /// not fit. Policies that you create after `cluster finalize` are enforced immediately.
    Enforce,
}

impl QosCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Self::Standard(verb) => verb.run(session).await?,
            Self::Enforce => {
                act!(session, qos_policies.enforce_qos_policies(EnforceQosPoliciesRequest {}), "enforced");
            }
        }
        Ok(())
    }
}

impl ResourceCommands for v1::QosPolicy {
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
    /// Guaranteed bandwidth, such as 500Mbps or 2.5Gbps, or 0 for no guarantee.
    #[arg(long, value_name = "RATE", value_parser = parse_mbps, conflicts_with = "min_mbps")]
    min: Option<u32>,
    /// Bandwidth limit, such as 5Gbps, or 0 for no limit.
    #[arg(long, value_name = "RATE", value_parser = parse_mbps, conflicts_with = "max_mbps")]
    max: Option<u32>,
    /// Same as --min, as a number of Mbit/s.
    #[arg(long)]
    min_mbps: Option<u32>,
    /// Same as --max, as a number of Mbit/s.
    #[arg(long)]
    max_mbps: Option<u32>,
    /// Burst size allowed above the limit in KiB, or 0 for the default.
    #[arg(long)]
    burst_kib: Option<u32>,
    /// IEEE 802.1Q priority of tagged frames to the LAN: 1 to 7, or 0 to keep the priority that the server set.
    #[arg(long)]
    priority: Option<u32>,
    #[command(flatten)]
    description: DescriptionOption,
}

impl Content for QosContent {
    type Message = v1::QosPolicy;

    fn write_into(self, policy: &mut v1::QosPolicy) -> Result<(), Failure> {
        let Self { min, max, min_mbps, max_mbps, burst_kib, priority, description } = self;
        description.write_into(&mut policy.description);
        policy.min_mbps = min.or(min_mbps).unwrap_or(policy.min_mbps);
        policy.max_mbps = max.or(max_mbps).unwrap_or(policy.max_mbps);
        policy.burst_kib = burst_kib.unwrap_or(policy.burst_kib);
        policy.priority = priority.unwrap_or(policy.priority);
        Ok(())
    }
}

fn enforced(policy: &v1::QosPolicy) -> String {
    if policy.enforced { "yes" } else { "NO (run `twinrail qos enforce`)" }.to_owned()
}

impl Readable for v1::QosPolicy {
    const HEADINGS: &'static [&'static str] =
        &["NAME", "MIN MBPS", "MAX MBPS", "BURST KIB", "PRIORITY", "AGE", "ENFORCED"];

    fn row(&self, now: SystemTime) -> Vec<String> {
        let numbers =
            [or_none(self.min_mbps), or_none(self.max_mbps), or_none(self.burst_kib), self.priority.to_string()];
        let mut row = vec![short(&self.name)];
        row.extend(numbers);
        row.push(age(self.create_time.as_ref(), now));
        row.push(enforced(self));
        row
    }

    fn facts(&self, now: SystemTime) -> Vec<(&'static str, String)> {
        let mut facts = vec![
            ("name", short(&self.name)),
            ("guaranteed Mbit/s", or_none(self.min_mbps)),
            ("allowed Mbit/s", or_none(self.max_mbps)),
            ("burst KiB", or_none(self.burst_kib)),
            ("priority", self.priority.to_string()),
            ("enforced", enforced(self)),
        ];
        facts.extend(description_fact(&self.description));
        facts.extend(stamp_facts(self.create_time.as_ref(), self.update_time.as_ref(), &self.etag, now));
        facts
    }
}
