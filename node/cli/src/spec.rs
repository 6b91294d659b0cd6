//! Parsers for compound option values, such as `eth0,lan=prod,mac-pool=macs,vlan=10,mtu=9000,qos=gold`.

use std::collections::BTreeMap;

use twinrail_proto::domain::{MacAddress, ResourceKind, Wwn};
use twinrail_proto::grpc::v1;

use super::failure::Failure;
use super::text::{full, full_or_nothing, short};

/// The specification of an adapter, disk or mask: a name followed by `key=value` pairs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Words {
    pub name: String,
    values: BTreeMap<String, String>,
}

/// Converts every value of a repeated flag. A value that cannot be converted is a usage error.
pub fn each<W, T>(given: &[W], convert: fn(&W) -> Result<T, String>) -> Result<Vec<T>, Failure> {
    given.iter().map(convert).collect::<Result<_, _>>().map_err(Failure::Usage)
}

/// Indexes the values of a repeated flag by name, and rejects duplicates.
pub fn by_name<T>(flag: &str, given: impl IntoIterator<Item = (String, T)>) -> Result<BTreeMap<String, T>, Failure> {
    let mut all = BTreeMap::new();
    for (name, value) in given {
        if all.contains_key(&name) {
            return Err(Failure::Usage(format!("{flag} specifies {} twice; remove the duplicate", short(&name))));
        }
        all.insert(name, value);
    }
    Ok(all)
}

/// Rejects a name that is both set and removed.
pub fn not_both<T>(flag: &str, given: &BTreeMap<String, T>, removed: &[String]) -> Result<(), Failure> {
    match removed.iter().find(|name| given.contains_key(*name)) {
        Some(name) => Err(Failure::Usage(format!("cannot pass {} to both --{flag} and --remove-{flag}", short(name)))),
        None => Ok(()),
    }
}

/// Removes the entries named by `--remove-…`. An unknown name is a usage error.
pub fn take_away<T>(flag: &str, present: &mut BTreeMap<String, T>, removed: &[String]) -> Result<(), Failure> {
    match removed.iter().find(|name| present.remove(*name).is_none()) {
        Some(name) => Err(Failure::Usage(format!("--remove-{flag} {}: no such {flag}", short(name)))),
        None => Ok(()),
    }
}

/// Adds or replaces the entries of `--FLAG`, and removes those of `--remove-FLAG`.
pub fn edit_map<T: Clone>(
    flag: &str,
    map: &mut BTreeMap<String, T>,
    given: &[(String, T)],
    removed: &[String],
) -> Result<(), Failure> {
    let given = by_name(&format!("--{flag}"), given.iter().cloned())?;
    not_both(flag, &given, removed)?;
    take_away(flag, map, removed)?;
    map.extend(given);
    Ok(())
}

/// `rack=r1`, for clap.
pub fn label(text: &str) -> Result<(String, String), String> {
    pair(text).map_err(|_| "expected KEY=VALUE, such as rack=r1".to_owned())
}

/// `d1=lan0`, for clap.
pub fn pair(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() && !value.is_empty() => Ok((key.to_owned(), value.to_owned())),
        _ => Err("expected DIRECTOR=PORT, such as d1=lan0".to_owned()),
    }
}

/// `FIRST-LAST`, where the ends may contain hyphens themselves. For clap.
pub fn range(text: &str) -> Result<(String, String), String> {
    /// Far more than two WWNs with spaces around them.
    const LONGEST: usize = 200;
    let text = text.trim().trim_start_matches('[').trim_end_matches(']');
    let separators = ["-", "\u{2013}", "\u{2014}", "..", " to ", " TO "].into_iter().filter(|_| text.len() <= LONGEST);
    let splits = separators.flat_map(|it| text.match_indices(it));
    let mut splits = splits.map(|(at, separator)| (text[..at].trim(), text[at + separator.len()..].trim()));
    let are_valid = |&(first, last): &(&str, &str)| {
        first.parse::<MacAddress>().and(last.parse::<MacAddress>()).is_ok()
            || first.parse::<Wwn>().and(last.parse::<Wwn>()).is_ok()
    };
    // Invalid ends of equal length are passed on, so that the error says what is wrong with them.
    let ends = splits
        .clone()
        .find(are_valid)
        .or_else(|| splits.find(|(first, last)| first.len() == last.len() && !first.is_empty()));
    let (first, last) =
        ends.ok_or("expected two MACs or two WWNs as FIRST-LAST, such as 02:00:5e:00:00:00-02:00:5e:00:ff:ff")?;
    Ok((first.to_owned(), last.to_owned()))
}

/// The value `none` clears a setting.
pub fn unless_none(text: &str) -> &str {
    if text.eq_ignore_ascii_case("none") { "" } else { text }
}

/// Splits `A+B`, or `none`.
pub fn items(text: &str) -> Vec<String> {
    if unless_none(text).is_empty() { Vec::new() } else { text.split('+').map(str::to_owned).collect() }
}

impl Words {
    /// Parses an adapter specification.
    pub fn parse(text: &str, keys: &[&str]) -> Result<Self, String> {
        let mut parts = text.split(',').map(str::trim);
        let name = parts.next().filter(|name| !name.is_empty() && !name.contains('='));
        let name = name.ok_or_else(|| format!("expected the adapter's name, followed by {}=…", keys.join("=…, ")))?;
        Self::new(name, parts, keys)
    }

    pub fn new<'a>(name: &str, parts: impl Iterator<Item = &'a str>, keys: &[&str]) -> Result<Self, String> {
        let mut values = BTreeMap::new();
        for part in parts {
            let (key, value) = part.split_once('=').ok_or_else(|| format!("{part:?} is not KEY=VALUE"))?;
            if !keys.contains(&key) {
                return Err(format!("unknown key {key:?}; valid keys are {}", keys.join(", ")));
            }
            if values.insert(key.to_owned(), value.to_owned()).is_some() {
                return Err(format!("{key} is specified twice"));
            }
        }
        Ok(Self { name: name.to_owned(), values })
    }

    pub fn get(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(String::as_str)
    }

    pub fn number(&self, key: &str) -> Result<Option<u32>, String> {
        let parse = |text: &str| text.parse().map_err(|_| format!("{key}={text} is not a number"));
        self.get(key).map(parse).transpose()
    }

    /// Parses a list such as `trunk=10+20`. Commas already separate the keys.
    pub fn numbers(&self, key: &str) -> Result<Option<Vec<u32>>, String> {
        let parse = |text: &str| {
            let numbers = text.split('+').map(|it| it.parse().map_err(|_| format!("{key}: {it:?} is not a number")));
            numbers.collect()
        };
        self.get(key).map(parse).transpose()
    }

    /// The resource name of what `key` refers to; empty if it is not given.
    pub fn reference(&self, key: &str, kind: ResourceKind) -> String {
        full_or_nothing(kind, self.get(key))
    }
}

/// The VLAN mode: access, trunk, or `None` if neither is given.
pub fn vlan(access: Option<u32>, trunk: Option<Vec<u32>>) -> Result<Option<v1::Vlan>, String> {
    let mode = match (access, trunk) {
        (None, None) => return Ok(None),
        (Some(vlan), None) => v1::vlan::Mode::Access(vlan),
        (None, Some(vlans)) => v1::vlan::Mode::Trunk(v1::vlan::Trunk { vlans }),
        (Some(_), Some(_)) => return Err("specify either vlan or trunk, not both".to_owned()),
    };
    Ok(Some(v1::Vlan { mode: Some(mode) }))
}

pub fn mac_source(mac: Option<&str>, pool: Option<&str>) -> Result<Option<v1::vnic::MacSource>, String> {
    match (mac, pool) {
        (None, None) => Ok(None),
        (Some(mac), None) => Ok(Some(v1::vnic::MacSource::FixedMac(mac.to_owned()))),
        (None, Some(pool)) => Ok(Some(v1::vnic::MacSource::MacPool(full(ResourceKind::Pool, pool)))),
        (Some(_), Some(_)) => Err("specify either mac-pool or mac, not both".to_owned()),
    }
}

pub fn wwn_source(
    wwpn: Option<&str>,
    wwnn: Option<&str>,
    pool: Option<&str>,
) -> Result<Option<v1::vhba::WwnSource>, String> {
    match (wwpn, wwnn, pool) {
        (None, None, None) => Ok(None),
        (None, None, Some(pool)) => Ok(Some(v1::vhba::WwnSource::WwnPool(full(ResourceKind::Pool, pool)))),
        (Some(wwpn), Some(wwnn), None) => {
            let (wwpn, wwnn) = (wwpn.to_owned(), wwnn.to_owned());
            Ok(Some(v1::vhba::WwnSource::FixedWwns(v1::FixedWwns { wwpn, wwnn })))
        }
        _ => Err("specify either wwn-pool, or both wwpn and wwnn".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_given_once_and_not_taken_away_at_once() {
        let twice = by_name("--vnic", [("eth0".to_owned(), 1), ("eth0".to_owned(), 2)]);
        assert!(matches!(twice, Err(Failure::Usage(said)) if said.contains("--vnic specifies eth0 twice")));
        let once = by_name("--vnic", [("eth0".to_owned(), 1), ("eth1".to_owned(), 2)]).unwrap();
        assert_eq!(once.len(), 2);
        assert!(not_both("vnic", &once, &["eth2".to_owned()]).is_ok());
        let both = not_both("vnic", &once, &["eth1".to_owned()]);
        assert!(matches!(both, Err(Failure::Usage(said)) if said.contains("both --vnic and --remove-vnic")));
        let mut present = once;
        assert!(take_away("vnic", &mut present, &["eth1".to_owned()]).is_ok());
        let none = take_away("vnic", &mut present, &["eth9".to_owned()]);
        assert!(matches!(none, Err(Failure::Usage(said)) if said.contains("eth9: no such vnic")));
        assert_eq!(present.len(), 1);
    }

    #[test]
    fn ranges_are_split_however_they_are_written() {
        for first in ["020000000000", "02-00-00-00-00-00", "020000-000000", "2:0:0:0:0:0"] {
            for last in ["02:00:00:00:00:ff", "02-00-00-00-00-ff", "0200.0000.00ff"] {
                for separator in ["-", " - ", " \u{2013} ", "..", " to ", " TO "] {
                    assert_eq!(range(&format!(" [{first}{separator}{last}] ")), Ok((first.into(), last.into())));
                }
            }
        }
        for bad in ["", "-", "020000000000", "02:00-0200", "aü-b"] {
            assert!(range(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn an_uplink_is_a_pair() {
        assert_eq!(pair("d1=lan0"), Ok(("d1".into(), "lan0".into())));
        assert_eq!(pair("d1=iscsi://x?a=b").unwrap().1, "iscsi://x?a=b");
        assert!(pair("lan0").is_err() && pair("=x").is_err() && pair("d1=").is_err());
    }
}
