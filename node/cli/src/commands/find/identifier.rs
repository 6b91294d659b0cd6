//! MAC addresses, WWNs and IP addresses, as switches, arrays and logs write them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Identifier {
    Mac(u64),
    Wwn(u64),
    Ip(IpAddr),
}

/// All that the text can mean: a WWN with colons is also an IPv6 address.
pub fn meanings(text: &str) -> Vec<Identifier> {
    let text = text.trim().to_ascii_lowercase();
    hardware_address(&text).into_iter().chain(ip_address(&text).map(Identifier::Ip)).collect()
}

fn hardware_address(text: &str) -> Option<Identifier> {
    let text = if text.starts_with("iqn.") { text.rsplit(':').next()? } else { text };
    let text = ["naa.", "eui.", "0x", "wwn-0x", "pn-0x", "nn-0x"]
        .iter()
        .find_map(|prefix| text.strip_prefix(prefix))
        .unwrap_or(text);
    let groups: Vec<&str> = text.split([':', '-', '.', ' ']).collect();
    if !groups.iter().all(|group| !group.is_empty() && group.bytes().all(|digit| digit.is_ascii_hexdigit())) {
        return None;
    }
    // BSD and Solaris omit the leading zero of a byte.
    let digits: String = groups.iter().map(|group| format!("{group:0>2}")).collect();
    let number = u64::from_str_radix(&digits, 16).ok()?;
    match (digits.len(), groups.len()) {
        (12, 1 | 2 | 3 | 6) => Some(Identifier::Mac(number)),
        (16, 1 | 2 | 4 | 8) => Some(Identifier::Wwn(number)),
        _ => None,
    }
}

/// Ignores a prefix length, a zone and a port. Leading zeros do not mean octal.
fn ip_address(text: &str) -> Option<IpAddr> {
    let text = text.trim_start_matches('[').split(['/', '%', ']']).next()?;
    if let Ok(address) = text.parse::<Ipv6Addr>() {
        return Some(address.to_canonical());
    }
    let bytes: Vec<u8> = text.split(':').next()?.split('.').map(|byte| byte.parse().ok()).collect::<Option<_>>()?;
    Some(Ipv4Addr::from(<[u8; 4]>::try_from(bytes).ok()?).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_notation_gives_the_same_identifier() {
        let mac = Identifier::Mac(0x0254_5700_002a);
        let wwn = Identifier::Wwn(0x5001_4380_0000_000a);
        let ip = |text: &str| Identifier::Ip(text.parse().unwrap());
        for (expected, notations) in [
            (mac, "02:54:57:00:00:2a,02-54-57-00-00-2A,0254.5700.002a,025457-00002a"),
            (mac, " 02545700002A\r,2:54:57:0:0:2a,02 54 57 00 00 2a"),
            (wwn, "50:01:43:80:00:00:00:0a,0x500143800000000A,5001-4380-0000-000a"),
            (wwn, "naa.500143800000000a,iqn.2026-11.net.example:500143800000000a"),
            (ip("10.0.0.12"), "10.0.0.12/24,10.0.0.12:443,010.000.000.012,::ffff:10.0.0.12"),
            (ip("2001:db8::a"), "2001:0DB8:0:0:0:0:0:A,[2001:db8::a]:443,2001:db8::a%eth0"),
        ] {
            notations.split(',').for_each(|text| assert!(meanings(text).contains(&expected), "{text}"));
        }
        for text in ["", "db-1", "02:54:57:00:00", "10.0.0.256", "10.0.0"] {
            assert_eq!(meanings(text), [], "{text}");
        }
    }
}
