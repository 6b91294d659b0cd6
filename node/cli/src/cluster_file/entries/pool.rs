//! `[pool.NAME]` and `[qos.NAME]`.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{HostAddress, MacAddress, Wwn};
use twinrail_proto::grpc::v1;
use v1::pool::Ranges;

use super::{each, is_default, read};
use crate::cluster_file::values::{Quarantine, Range};
use crate::failure::Failure;
use crate::ip::IpRange;
use crate::text::span;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Pool {
    #[serde(skip_serializing_if = "is_default", deserialize_with = "super::description")]
    pub description: String,
    #[serde(skip_serializing_if = "is_default")]
    pub mac_range: Vec<Range<MacAddress>>,
    #[serde(skip_serializing_if = "is_default")]
    pub wwn_range: Vec<Range<Wwn>>,
    #[serde(skip_serializing_if = "is_default")]
    pub ip_range: Vec<IpRange>,
    #[serde(skip_serializing_if = "is_default")]
    pub quarantine: Quarantine,
}

impl Pool {
    pub fn contains(&self, address: HostAddress) -> bool {
        self.ip_range.iter().any(|it| it.contains(address))
    }

    pub fn message(&self) -> Result<v1::Pool, String> {
        let Self { mac_range, wwn_range, ip_range, quarantine, description } = self;
        let macs = mac_range.iter().map(|it| v1::MacRange { first: it.0.to_string(), last: it.1.to_string() });
        let wwns = wwn_range.iter().map(|it| v1::WwnRange { first: it.0.to_string(), last: it.1.to_string() });
        let (ranges, quarantine) = match (mac_range.is_empty(), wwn_range.is_empty(), ip_range.is_empty()) {
            (true, true, true) => return Err("a pool needs a range; set mac_range, wwn_range or ip_range".to_owned()),
            (false, true, true) => (Ranges::Mac(v1::MacRanges { ranges: macs.collect() }), quarantine.0),
            (true, false, true) => (Ranges::Wwn(v1::WwnRanges { ranges: wwns.collect() }), quarantine.0),
            (true, true, false) if !is_default(quarantine) => {
                return Err("quarantine: IP pools have no quarantine; remove the key".to_owned());
            }
            (true, true, false) => {
                (Ranges::Ip(IpRange::message(ip_range).map_err(|it| format!("ip_range: {it}"))?), Duration::ZERO)
            }
            _ => return Err("specify only one of mac_range, wwn_range and ip_range".to_owned()),
        };
        let quarantine = quarantine.try_into().map_err(|_| "quarantine is too long".to_owned())?;
        Ok(v1::Pool {
            name: String::new(),
            ranges: Some(ranges),
            quarantine: Some(quarantine),
            etag: String::new(),
            create_time: None,
            update_time: None,
            description: description.clone(),
            usage: None,
        })
    }

    pub fn describe(pool: &v1::Pool) -> Result<Self, Failure> {
        let v1::Pool { name: _, ranges, quarantine, etag: _, create_time: _, update_time: _, description, usage: _ } =
            pool;
        let quarantine = span(quarantine.as_ref()).map(Quarantine).unwrap_or_default();
        let mut entry = Self {
            mac_range: Vec::new(),
            wwn_range: Vec::new(),
            ip_range: Vec::new(),
            quarantine,
            description: description.clone(),
        };
        match ranges {
            Some(Ranges::Mac(v1::MacRanges { ranges })) => {
                entry.mac_range = each(ranges, |v1::MacRange { first, last }| Ok(Range(read(first)?, read(last)?)))?;
            }
            Some(Ranges::Wwn(v1::WwnRanges { ranges })) => {
                entry.wwn_range = each(ranges, |v1::WwnRange { first, last }| Ok(Range(read(first)?, read(last)?)))?;
            }
            Some(Ranges::Ip(v1::IpRanges { ranges, prefix_length })) => {
                entry.ip_range =
                    each(ranges, |v1::IpRange { first, last }| read(&format!("{first}-{last}/{prefix_length}")))?;
                // IP pools have no quarantine, so the file omits the key.
                entry.quarantine = Quarantine::default();
            }
            None => {}
        }
        Ok(entry)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Qos {
    #[serde(skip_serializing_if = "is_default", deserialize_with = "super::description")]
    pub description: String,
    #[serde(skip_serializing_if = "is_default")]
    pub min_mbps: u32,
    #[serde(skip_serializing_if = "is_default")]
    pub max_mbps: u32,
    #[serde(skip_serializing_if = "is_default")]
    pub burst_kib: u32,
    #[serde(skip_serializing_if = "is_default")]
    pub priority: u32,
}

impl Qos {
    pub fn message(&self) -> v1::QosPolicy {
        let Self { min_mbps, max_mbps, burst_kib, priority, ref description } = *self;
        v1::QosPolicy {
            name: String::new(),
            min_mbps,
            max_mbps,
            burst_kib,
            priority,
            enforced: false,
            etag: String::new(),
            create_time: None,
            update_time: None,
            description: description.clone(),
        }
    }

    pub fn describe(policy: &v1::QosPolicy) -> Self {
        let v1::QosPolicy {
            name: _,
            min_mbps,
            max_mbps,
            burst_kib,
            priority,
            enforced: _,
            etag: _,
            create_time: _,
            update_time: _,
            description,
        } = policy.clone();
        Self { min_mbps, max_mbps, burst_kib, priority, description }
    }
}
