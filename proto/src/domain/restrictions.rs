//! What a vNIC may send and receive, and what a LAN's administrator allows and requires of its vNICs.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::{MacAddress, Name, Prefix, VlanId, VlanMode};

/// Most entries of each list in [`Restrictions`] and [`LanLimits`], and most WWN pools that a SAN allows.
pub const MAX_RESTRICTION_ENTRIES: usize = 16;
/// Most numbers and ranges in a [`VlanSet`].
const MAX_VLAN_RANGES: usize = 256;
const NATIVE: &str = "native";

/// The vNIC's own restrictions. Those of its LAN apply as well.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Restrictions {
    /// It sends only from its addresses and `allowed_sources`, and cannot act as a router or DHCP server.
    pub enforce_addresses: bool,
    pub allowed_sources: BTreeSet<Prefix>,
    /// If not empty, it exchanges frames only with these MACs.
    pub peers: BTreeSet<MacAddress>,
    pub access_list: Option<Name>,
}

/// The first three fields limit the settings of the LAN's vNICs. The others restrict their frames.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LanLimits {
    pub allowed_vlans: VlanSet,
    /// If not empty, each MAC of a vNIC must be in one of these pools.
    pub allowed_mac_pools: BTreeSet<Name>,
    /// If not empty, each address and allowed source of a vNIC must be in one of these prefixes.
    pub allowed_prefixes: BTreeSet<Prefix>,
    pub enforce_addresses: bool,
    pub peers: BTreeSet<MacAddress>,
    pub access_list: Option<Name>,
}

impl Restrictions {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl LanLimits {
    /// What the LAN requires of the frames of all its vNICs.
    pub fn restrictions(&self) -> Restrictions {
        Restrictions {
            enforce_addresses: self.enforce_addresses,
            allowed_sources: BTreeSet::new(),
            peers: self.peers.clone(),
            access_list: self.access_list.clone(),
        }
    }

    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// VLANs, written as `native,10-20,30`. The empty set stands for all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct VlanSet {
    has_native: bool,
    /// Inclusive and ascending, with a gap between any two.
    ranges: Vec<(u16, u16)>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VlanSetError {
    #[error("{0:?} is not a VLAN ID from 1 to 4094, a range such as 10-20, or `{NATIVE}`")]
    Entry(String),
    #[error("too many entries; at most {MAX_VLAN_RANGES} VLANs and ranges are allowed")]
    TooMany,
}

impl VlanSet {
    pub fn is_empty(&self) -> bool {
        !self.has_native && self.ranges.is_empty()
    }

    pub fn allows(&self, mode: &VlanMode) -> bool {
        let has = |vlan: &VlanId| self.ranges.iter().any(|&(first, last)| (first..=last).contains(&vlan.get()));
        self.is_empty()
            || match mode {
                VlanMode::Native => self.has_native,
                VlanMode::Access(vlan) => has(vlan),
                VlanMode::Trunk(vlans) => vlans.iter().all(has),
            }
    }
}

fn vlan_range(entry: &str) -> Option<(u16, u16)> {
    let id = |text: &str| VlanId::new(text.trim().parse().ok()?).ok().map(VlanId::get);
    let (first, last) = entry.split_once('-').unwrap_or((entry, entry));
    Some((id(first)?, id(last)?)).filter(|(first, last)| first <= last)
}

impl FromStr for VlanSet {
    type Err = VlanSetError;

    fn from_str(text: &str) -> Result<Self, VlanSetError> {
        if text.trim().eq_ignore_ascii_case("any") {
            return Ok(Self::default());
        }
        let entries = text.split(',').map(str::trim).filter(|entry| !entry.is_empty());
        let mut set = Self::default();
        let mut ranges = Vec::new();
        for entry in entries {
            if entry.eq_ignore_ascii_case(NATIVE) {
                set.has_native = true;
            } else if ranges.len() == MAX_VLAN_RANGES {
                return Err(VlanSetError::TooMany);
            } else {
                ranges.push(vlan_range(entry).ok_or_else(|| VlanSetError::Entry(entry.chars().take(40).collect()))?);
            }
        }
        ranges.sort_unstable();
        for (first, last) in ranges {
            match set.ranges.last_mut() {
                Some((_, end)) if first <= *end + 1 => *end = last.max(*end),
                _ => set.ranges.push((first, last)),
            }
        }
        Ok(set)
    }
}

impl fmt::Display for VlanSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let range =
            |(first, last): &(u16, u16)| if first == last { first.to_string() } else { format!("{first}-{last}") };
        let native = self.has_native.then(|| NATIVE.to_owned());
        f.write_str(&native.into_iter().chain(self.ranges.iter().map(range)).collect::<Vec<_>>().join(","))
    }
}

impl TryFrom<String> for VlanSet {
    type Error = VlanSetError;

    fn try_from(text: String) -> Result<Self, VlanSetError> {
        text.parse()
    }
}

impl From<VlanSet> for String {
    fn from(set: VlanSet) -> Self {
        set.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn vlans_are_sorted_and_merged() {
        let read = |text: &str| text.parse::<VlanSet>().map(|set| set.to_string());
        assert_eq!(read("30, 15 - 20,Native,10-16,21,").unwrap(), "native,10-21,30");
        assert_eq!([" ", "Any"].map(|all| read(all).unwrap()), ["", ""]);
        for bad in ["0", "4095", "20-10", "10 20", "1-2-3"] {
            assert_eq!(read(bad), Err(VlanSetError::Entry(bad.to_owned())));
        }
        assert_eq!(read(&"1,".repeat(257)), Err(VlanSetError::TooMany));
    }

    #[test]
    fn the_native_vlan_must_be_listed_like_any_other() {
        let id = |vlan| VlanId::new(vlan).unwrap();
        let modes = [VlanMode::Native, VlanMode::Access(id(20)), VlanMode::Trunk([id(10), id(21)].into())];
        let allowed = |text: &str| modes.each_ref().map(|mode| text.parse::<VlanSet>().unwrap().allows(mode));
        assert_eq!(allowed("10-20"), [false, true, false]);
        assert_eq!(allowed("native,10,21"), [true, false, true]);
        assert_eq!(allowed(""), [true; 3]);
    }
}
