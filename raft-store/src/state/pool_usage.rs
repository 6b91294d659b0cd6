//! The numbers of used and free addresses of a pool.

use std::collections::BTreeSet;
use std::net::IpAddr;

use twinrail_proto::domain::{HostAddress, Pool, PoolRanges, UnixMillis};

use super::State;
use super::identity::{Identity, Ledger, Past};
use super::operations::addresses::reserved_addresses;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PoolUsage {
    /// Saturates for a large IPv6 pool.
    pub total: u64,
    /// Includes fixed addresses and gateways within the pool's ranges.
    pub used: u64,
    pub quarantined: u64,
    /// The other WWNs that adapters had. They are not allocated again until an operator releases them.
    pub retired: u64,
}

impl PoolUsage {
    pub fn free(&self) -> u64 {
        self.total.saturating_sub(self.used + self.quarantined + self.retired)
    }
}

impl State {
    pub fn pool_usage(&self, pool: &Pool, now: UnixMillis) -> PoolUsage {
        match &pool.ranges {
            PoolRanges::Mac(ranges) => identity_usage(ranges, &self.index.macs, &self.record.history.of_macs(), now),
            PoolRanges::Wwn(ranges) => identity_usage(ranges, &self.index.wwns, &self.record.history.of_wwns(), now),
            PoolRanges::Ip(ranges) => address_usage(ranges, &reserved_addresses(&self.record)),
        }
    }
}

fn identity_usage<I: Identity>(ranges: &[(I, I)], ledger: &Ledger, past: &Past<'_, I>, now: UnixMillis) -> PoolUsage {
    let mut usage = PoolUsage::default();
    for (first, last) in ranges.iter().map(|(first, last)| (first.number(), last.number())) {
        let quarantined =
            ledger.returns.iter().filter(|(until, number)| *until > now && (first..=last).contains(number));
        let quarantined: Vec<u64> = quarantined.map(|(_, number)| *number).collect();
        usage.total += last - first + 1;
        usage.used += ledger.holders.range(first..=last).count() as u64;
        usage.quarantined += quarantined.len() as u64;
        usage.retired += ledger.count_retired(first, last, past);
        usage.retired -= quarantined.into_iter().filter(|number| past.is_retired(*number)).count() as u64;
    }
    usage
}

fn address_usage(ranges: &[(HostAddress, HostAddress)], reserved: &BTreeSet<IpAddr>) -> PoolUsage {
    let number = |address: &HostAddress| match address.ip() {
        IpAddr::V4(ip) => ip.to_bits().into(),
        IpAddr::V6(ip) => ip.to_bits(),
    };
    let mut usage = PoolUsage::default();
    for (first, last) in ranges {
        let size = u64::try_from(number(last) - number(first) + 1).unwrap_or(u64::MAX);
        usage.total = usage.total.saturating_add(size);
        usage.used += reserved.range(first.ip()..=last.ip()).count() as u64;
    }
    usage
}
