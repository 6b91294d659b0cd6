//! `pool`: ranges of identities.

use std::time::{Duration, SystemTime};

use clap::{Args, Subcommand};
use comfy_table::Table;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::v1;
use uuid::Uuid;
use v1::pool::Ranges;

use super::description::{DescriptionOption, description_fact};
use super::stamp_facts;
use super::verbs::{Change, Content, ResourceCommands, Verb};
use crate::failure::Failure;
use crate::ip::IpRange;
use crate::output::{Readable, table};
use crate::session::{Session, act};
use crate::spec::range;
use crate::text::{NOTHING, age, full, rough, short, span};

#[derive(Subcommand, Debug)]
pub enum PoolCommand {
    #[command(flatten)]
    Standard(Verb<v1::Pool>),
    /// Let a pool allocate the WWNs of deleted vHBAs again.
    ///
    /// First remove these WWNs from all arrays and zones. Otherwise a new vHBA gets access to an old one's disks.
    Release {
        /// Name of the pool.
        name: String,
    },
}

impl PoolCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Self::Standard(command) => command.run(session).await,
            Self::Release { name } => {
                let name = full(ResourceKind::Pool, &name);
                act!(session, pools.release_pool(ReleasePoolRequest { name }), "released");
                Ok(())
            }
        }
    }
}

/// A range, or `random` for 65,536 locally administered addresses, each after `prefix`.
fn range_or_random(text: &str, prefix: &str) -> Result<(String, String), String> {
    if !text.trim().eq_ignore_ascii_case("random") {
        return range(text);
    }
    let [first, second, third, ..] = Uuid::new_v4().into_bytes();
    let start = format!("{prefix}02:{first:02x}:{second:02x}:{third:02x}");
    Ok((format!("{start}:00:00"), format!("{start}:ff:ff")))
}

fn mac_range(text: &str) -> Result<(String, String), String> {
    range_or_random(text, "")
}

/// NAA 2, which every fabric accepts, contains a MAC address.
fn wwn_range(text: &str) -> Result<(String, String), String> {
    range_or_random(text, "20:00:")
}

impl ResourceCommands for v1::Pool {
    type Create = PoolContent;
    type Update = Change<PoolContent>;
    const NOUN: &str = "pool";
    const ABOUT_LIST: &str = "List pools";
    const ABOUT_CREATE: &str = "Create a pool of MAC addresses, WWNs or IP addresses";
    const ABOUT_UPDATE: &str = "Change a pool's ranges or quarantine time\n\n\
        The given ranges replace all existing ranges. A range with an address in use cannot be removed.";
    const ABOUT_RENAME: &str = "Rename a pool and update all references to it";
    const ABOUT_DELETE: &str = "Delete an unused pool";
}

#[derive(Args, Debug)]
pub struct PoolContent {
    /// Inclusive range of MAC addresses, or `random` for 65,536 that other clusters are unlikely to use (repeatable).
    #[arg(long, value_name = "FIRST-LAST", value_parser = mac_range, conflicts_with = "wwn_range")]
    mac_range: Vec<(String, String)>,
    /// Inclusive range of WWNs, or `random` (repeatable).
    #[arg(long, value_name = "FIRST-LAST", value_parser = wwn_range)]
    wwn_range: Vec<(String, String)>,
    /// Inclusive range of IPv4 or IPv6 addresses, with the prefix length of their subnet (repeatable).
    #[arg(long, value_name = "FIRST-LAST/LENGTH", conflicts_with_all = ["mac_range", "wwn_range", "quarantine"])]
    ip_range: Vec<IpRange>,
    /// Time for which a released MAC address or WWN is kept for its former adapter [default for a new pool: 10m]
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    quarantine: Option<Duration>,
    #[command(flatten)]
    description: DescriptionOption,
}

impl Content for PoolContent {
    type Message = v1::Pool;

    fn write_into(self, pool: &mut v1::Pool) -> Result<(), Failure> {
        let Self { mac_range, wwn_range, ip_range, quarantine, description } = self;
        description.write_into(&mut pool.description);
        if !mac_range.is_empty() {
            let ranges = mac_range.into_iter().map(|(first, last)| v1::MacRange { first, last }).collect();
            pool.ranges = Some(Ranges::Mac(v1::MacRanges { ranges }));
        }
        if !wwn_range.is_empty() {
            let ranges = wwn_range.into_iter().map(|(first, last)| v1::WwnRange { first, last }).collect();
            pool.ranges = Some(Ranges::Wwn(v1::WwnRanges { ranges }));
        }
        if !ip_range.is_empty() {
            pool.ranges = Some(Ranges::Ip(IpRange::message(&ip_range).map_err(Failure::Usage)?));
        }
        if let Some(quarantine) = quarantine {
            let too_long = |_| Failure::Usage("--quarantine is too long".to_owned());
            pool.quarantine = Some(quarantine.try_into().map_err(too_long)?);
        }
        Ok(())
    }
}

/// The pool's address type and ranges.
fn ranges(pool: &v1::Pool) -> (&'static str, Vec<(&str, &str)>) {
    match &pool.ranges {
        None => (NOTHING, Vec::new()),
        Some(Ranges::Mac(it)) => ("MAC", it.ranges.iter().map(|it| (it.first.as_str(), it.last.as_str())).collect()),
        Some(Ranges::Wwn(it)) => ("WWN", it.ranges.iter().map(|it| (it.first.as_str(), it.last.as_str())).collect()),
        Some(Ranges::Ip(it)) => ("IP", it.ranges.iter().map(|it| (it.first.as_str(), it.last.as_str())).collect()),
    }
}

/// `/24`, for an IP pool.
fn prefix(pool: &v1::Pool) -> Option<String> {
    if let Some(Ranges::Ip(it)) = &pool.ranges { Some(format!("/{}", it.prefix_length)) } else { None }
}

fn quarantine(pool: &v1::Pool) -> String {
    span(pool.quarantine.as_ref()).filter(|_| prefix(pool).is_none()).map_or_else(|| NOTHING.to_owned(), rough)
}

impl Readable for v1::Pool {
    const HEADINGS: &'static [&'static str] = &["NAME", "HOLDS", "RANGES", "QUARANTINE", "AGE", "FREE"];

    fn row(&self, now: SystemTime) -> Vec<String> {
        let ((kind, ranges), prefix) = (ranges(self), prefix(self).unwrap_or_default());
        let ranges: Vec<String> = ranges.into_iter().map(|(first, last)| format!("{first}-{last}{prefix}")).collect();
        let age = age(self.create_time.as_ref(), now);
        let free = self.usage.map_or_else(|| NOTHING.to_owned(), |usage| usage.free.to_string());
        vec![short(&self.name), kind.to_owned(), ranges.join("\n"), quarantine(self), age, free]
    }

    fn facts(&self, now: SystemTime) -> Vec<(&'static str, String)> {
        let mut facts =
            vec![("name", short(&self.name)), ("holds", ranges(self).0.to_owned()), ("quarantine", quarantine(self))];
        facts.extend(prefix(self).map(|it| ("prefix length", it)));
        if let Some(v1::PoolUsage { total, used, quarantined, free, retired }) = self.usage {
            let retired = if retired > 0 { format!(", {retired} retired") } else { String::new() };
            facts.push(("free", format!("{free} of {total} ({used} used, {quarantined} quarantined{retired})")));
        }
        facts.extend(description_fact(&self.description));
        facts.extend(stamp_facts(self.create_time.as_ref(), self.update_time.as_ref(), &self.etag, now));
        facts
    }

    fn parts(&self, _now: SystemTime) -> Vec<(&'static str, Table)> {
        let rows = ranges(self).1.into_iter().map(|(first, last)| vec![first.to_owned(), last.to_owned()]);
        vec![("ranges", table(&["FIRST", "LAST"], rows))]
    }
}
