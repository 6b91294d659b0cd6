use std::fmt;
use std::str::FromStr;

use derive_more::Display;
use serde::{Deserialize, Serialize};

/// A unicast EUI-48 MAC address (IEEE 802, clause 8.2): six bytes, the group bit clear, not all zero.
#[derive(Clone, Copy, Display, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
#[display("{}", colons(_0))]
pub struct MacAddress([u8; 6]);

/// A Fibre Channel world-wide name of 64 bits (FC-FS-3, clause 14): NAA 1, 2, 3 or 5, or a mapped EUI-64, which begins with C to F.
#[derive(Clone, Copy, Display, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
#[display("{}", colons(&_0.to_be_bytes()))]
pub struct Wwn(u64);

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IdentityError {
    #[error("{0:?} is not a MAC address; expected six bytes in hex, such as 02:00:5e:10:00:01")]
    MacSyntax(String),
    #[error("{0} has the group (multicast) bit set; an adapter needs a unicast address")]
    MacMulticast(String),
    #[error("00:00:00:00:00:00 is not a usable MAC address")]
    MacZero,
    #[error("{0:?} is not a world-wide name; expected 16 hex digits, such as 50:01:43:80:00:00:00:01")]
    WwnSyntax(String),
    #[error("{0} has unsupported NAA {1:x}; a world-wide name must start with 1, 2, 3, 5, or C to F")]
    WwnNaa(String, u8),
}

impl MacAddress {
    pub fn new(bytes: [u8; 6]) -> Result<Self, IdentityError> {
        if bytes == [0; 6] {
            return Err(IdentityError::MacZero);
        }
        if bytes[0] & 1 != 0 {
            return Err(IdentityError::MacMulticast(colons(&bytes)));
        }
        Ok(Self(bytes))
    }

    pub fn octets(self) -> [u8; 6] {
        self.0
    }

    /// The address as a number, for ranges.
    pub fn to_u64(self) -> u64 {
        self.0.iter().fold(0, |number, &byte| number << 8 | u64::from(byte))
    }

    pub fn from_u64(number: u64) -> Result<Self, IdentityError> {
        let [0, 0, bytes @ ..] = number.to_be_bytes() else {
            return Err(IdentityError::MacSyntax(format!("{number:x}")));
        };
        Self::new(bytes)
    }
}

impl Wwn {
    pub fn new(number: u64) -> Result<Self, IdentityError> {
        let naa = (number >> 60) as u8;
        match naa {
            1..=3 | 5 | 0xc..=0xf => Ok(Self(number)),
            _ => Err(IdentityError::WwnNaa(colons(&number.to_be_bytes()), naa)),
        }
    }

    pub fn to_u64(self) -> u64 {
        self.0
    }
}

fn colons(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().join(":")
}

/// As iSCSI, udev, sysfs and NVMe over Fibre Channel print them.
const PREFIXES: [&str; 5] = ["naa.", "wwn-0x", "pn-0x", "nn-0x", "0x"];

/// Reads `N` bytes in hex: in groups of equal size with one kind of separator, or byte by byte without leading zeros, as
/// Solaris, macOS and AIX print them. A mix of padded and short bytes is a typing error.
fn parse_bytes<const N: usize>(text: &str) -> Option<[u8; N]> {
    let text = text.trim().to_ascii_lowercase();
    let text = PREFIXES.iter().find_map(|prefix| text.strip_prefix(prefix)).unwrap_or(&text);
    let separator = text.chars().find(|c| matches!(c, ':' | '-' | '.') || c.is_whitespace()).unwrap_or(':');
    let groups: Vec<&str> = text.splitn(N + 1, separator).collect();
    let is_unpadded = |it: &&str| it.len() == 1 || it.len() == 2 && !it.starts_with('0');
    let digits: String = if groups.len() == N && groups.iter().all(is_unpadded) {
        groups.iter().map(|it| format!("{it:0>2}")).collect()
    } else if groups.iter().all(|it| it.len() == groups[0].len() && it.len() % 2 == 0) {
        groups.concat()
    } else {
        return None;
    };
    if digits.len() != 2 * N || !digits.bytes().all(|b| b.is_ascii_hexdigit()) {
        return None;
    }
    let mut bytes = [0; N];
    for (i, byte) in bytes.iter_mut().enumerate() {
        *byte = u8::from_str_radix(&digits[2 * i..2 * i + 2], 16).ok()?;
    }
    Some(bytes)
}

impl FromStr for MacAddress {
    type Err = IdentityError;
    fn from_str(text: &str) -> Result<Self, IdentityError> {
        let bytes = parse_bytes(text).ok_or_else(|| IdentityError::MacSyntax(text.to_owned()))?;
        Self::new(bytes)
    }
}

impl FromStr for Wwn {
    type Err = IdentityError;
    fn from_str(text: &str) -> Result<Self, IdentityError> {
        let bytes = parse_bytes(text).ok_or_else(|| IdentityError::WwnSyntax(text.to_owned()))?;
        Self::new(u64::from_be_bytes(bytes))
    }
}

macro_rules! text_conversions {
    ($name:ident) => {
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }
        impl TryFrom<String> for $name {
            type Error = IdentityError;
            fn try_from(text: String) -> Result<Self, IdentityError> {
                text.parse()
            }
        }
        impl From<$name> for String {
            fn from(value: $name) -> String {
                value.to_string()
            }
        }
    };
}

text_conversions!(MacAddress);
text_conversions!(Wwn);

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn macs_that_no_adapter_may_have_are_refused() {
        for (text, error) in [
            ("00:00:00:00:00:00", IdentityError::MacZero),
            ("01:00:5e:00:00:01", IdentityError::MacMulticast("01:00:5e:00:00:01".into())),
            ("ff:ff:ff:ff:ff:ff", IdentityError::MacMulticast("ff:ff:ff:ff:ff:ff".into())),
            ("02:00:00:00:00", IdentityError::MacSyntax("02:00:00:00:00".into())),
            ("02:00-00:00:00:01", IdentityError::MacSyntax("02:00-00:00:00:01".into())),
            ("0200:00:00:00:001", IdentityError::MacSyntax("0200:00:00:00:001".into())),
            ("02:00:00:00:00:1", IdentityError::MacSyntax("02:00:00:00:00:1".into())),
            ("+2:00:00:00:00:01", IdentityError::MacSyntax("+2:00:00:00:00:01".into())),
            ("", IdentityError::MacSyntax("".into())),
        ] {
            assert_eq!(text.parse::<MacAddress>(), Err(error));
        }
    }

    #[test]
    fn world_wide_names_keep_their_naa() {
        for text in ["5001438000000001", "naa.5001438000000001", "0x5001438000000001", "5001.4380.0000.0001"] {
            assert_eq!(text.parse::<Wwn>().unwrap().to_string(), "50:01:43:80:00:00:00:01", "{text}");
        }
        assert_eq!("0254.5701.00ff".parse::<MacAddress>().unwrap().to_string(), "02:54:57:01:00:ff");
        for text in ["30:00:00:00:00:00:00:01", "c0:03:ff:00:00:00:00:01", "f0:03:ff:00:00:00:00:01"] {
            assert_eq!(text.parse::<Wwn>().unwrap().to_string(), text);
        }
        assert!(matches!("60:01:43:80:00:00:00:01".parse::<Wwn>(), Err(IdentityError::WwnNaa(_, 6))));
        assert!(matches!("50:01".parse::<Wwn>(), Err(IdentityError::WwnSyntax(_))));
    }

    #[test]
    fn every_common_notation_gives_the_same_identity() {
        for text in [
            "02-54-57-AA-00-0B",
            "025457-aa000b",
            "025457:aa000b",
            "0254-57aa-000b",
            "0254:57aa:000b",
            "02.54.57.aa.00.0b",
            "02 54 57 AA 00 0B",
            "2:54:57:aa:0:b",
            "2.54.57.aa.0.b",
            "0x025457AA000B",
            "\u{a0}02:54:57:aa:00:0b \r\n",
        ] {
            assert_eq!(text.parse::<MacAddress>().map(String::from), Ok("02:54:57:aa:00:0b".into()));
        }
        for text in [
            "5001-4380-0000-00AB",
            "50014380:000000ab",
            "50014380 000000ab",
            "50:1:43:80:0:0:0:ab",
            "0X50014380000000AB",
            "wwn-0x50014380000000ab",
            "pn-0x50014380000000ab",
            "\tNAA.50014380000000AB ",
        ] {
            assert_eq!(text.parse::<Wwn>().map(String::from), Ok("50:01:43:80:00:00:00:ab".into()));
        }
    }

    proptest! {
        #[test]
        fn text_and_number_come_back(number in 0u64..1 << 48) {
            if let Ok(mac) = MacAddress::from_u64(number) {
                prop_assert_eq!(mac.to_string().parse::<MacAddress>().unwrap(), mac);
                prop_assert_eq!(mac.to_u64(), number);
            }
        }

        #[test]
        fn no_text_panics(text in ".*") {
            let _ = text.parse::<MacAddress>();
            let _ = text.parse::<Wwn>();
        }
    }
}
