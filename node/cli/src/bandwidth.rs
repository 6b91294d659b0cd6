//! Parsing and formatting of bandwidths and link speeds.

use std::fmt::{self, Display};
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use twinrail_proto::grpc::v1;

/// Decimal prefixes with their powers of ten.
const PREFIXES: [(char, u32); 4] = [('k', 3), ('m', 6), ('g', 9), ('t', 12)];

/// Parses `2Gbps`, `2.5G`, `500 Mbit/s` or `0` to Mb/s.
pub fn parse_mbps(text: &str) -> Result<u32, String> {
    let text = text.trim();
    let (number, unit) = text.split_at(text.find(|it: char| !it.is_ascii_digit() && it != '.').unwrap_or(text.len()));
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = format!("{whole}{fraction}").parse().map_err(|_| malformed())?;
    let exponent = match unit.trim() {
        "" if digits == 0 => 0,
        "" => return Err(format!("the unit is missing; write {number}Mbps or {number}Gbps")),
        unit => exponent(unit)?,
    };
    let scaled = digits.saturating_mul(10u128.pow(exponent));
    let divisor = 10u128.checked_pow(6 + fraction.len() as u32).ok_or_else(malformed)?;
    let mbps = u32::try_from(scaled / divisor).map_err(|_| format!("the maximum is {}Mbps", u32::MAX))?;
    match scaled % divisor {
        0 => Ok(mbps),
        _ => Err(format!("a bandwidth must be a whole number of Mb/s, such as {}Mbps", mbps.max(1))),
    }
}

/// The unit in bits per second, as a power of ten.
fn exponent(unit: &str) -> Result<u32, String> {
    let strip =
        |&(prefix, power): &(char, u32)| Some((unit.strip_prefix([prefix, prefix.to_ascii_uppercase()])?, power));
    let (rest, power) = PREFIXES.iter().find_map(strip).unwrap_or((unit, 0));
    let base = ["ps", "PS", "/s", "/S", "/sec"].iter().find_map(|it| rest.strip_suffix(it)).unwrap_or(rest);
    match (base, base.to_lowercase().as_str()) {
        ("B" | "iB", _) | (_, "byte" | "bytes") => Err(format!(
            "{unit} counts bytes, but bandwidth is in bits per second; multiply by 8 and write Mbps or Gbps"
        )),
        (_, "" | "b" | "bit" | "bits" | "be") => Ok(power),
        _ => Err(malformed()),
    }
}

fn malformed() -> String {
    "expected a bandwidth such as 500Mbps or 2.5Gbps".to_owned()
}

/// A link speed in Mb/s. 0 is `auto`: the speed is read from the device.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Speed(pub u32);

impl FromStr for Speed {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        if text.eq_ignore_ascii_case("auto") {
            return Ok(Self(0));
        }
        parse_mbps(text).map(Self).map_err(|error| format!("{error} (`auto` reads the speed from the device)"))
    }
}

impl Display for Speed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            0 => f.write_str("auto"),
            mbps if mbps % 1000 == 0 => write!(f, "{}Gbps", mbps / 1000),
            mbps => write!(f, "{mbps}Mbps"),
        }
    }
}

/// A link's speed and the sum of its guarantees.
pub fn describe(link: &v1::LinkBandwidth, configured_mbps: u32) -> [String; 2] {
    let v1::LinkBandwidth { speed_mbps, reservable_mbps, guaranteed_mbps } = *link;
    if speed_mbps == 0 {
        return ["unknown".to_owned(), format!("{guaranteed_mbps} Mb/s")];
    }
    let source = if configured_mbps == speed_mbps { " (configured)" } else { "" };
    let warning = if guaranteed_mbps > reservable_mbps { " (OVERCOMMITTED)" } else { "" };
    [format!("{speed_mbps} Mb/s{source}"), format!("{guaranteed_mbps} of {reservable_mbps} Mb/s{warning}")]
}

pub fn rail_facts(
    rail: Option<v1::LinkBandwidth>,
    configured_mbps: u32,
) -> impl Iterator<Item = (&'static str, String)> {
    ["rail speed", "guaranteed"].into_iter().zip(rail.into_iter().flat_map(move |it| describe(&it, configured_mbps)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_spellings_are_accepted() {
        for text in ["2.5G", "2.5Gbps", "2500 Mbit/s", "2500mbit", " 2.500 Gb/s ", "2.5GbE", "2500000kbps", ".0025T"] {
            assert_eq!(parse_mbps(text), Ok(2500), "{text}");
        }
        assert_eq!(["0", "0Gbps", "auto"].map(|it| it.parse().ok()), [Some(Speed(0)); 3]);
    }

    #[test]
    fn errors_name_the_cause() {
        for (texts, cause) in [
            (&["500", "2.5"][..], "unit is missing"),
            (&["100MB/s", "1GBps", "1 GiB/s", "5 mbytes/sec"], "counts bytes"),
            (&["1.5Mbps", "500kbps", "1.0001G", "9600bps"], "whole number"),
            (&["5000T", "99999999999999999999999999999999999G"], "maximum"),
            (&["", "G", "-1G", "2,5G", "1.2.3G", "10%", "1é", "1Mpps"], "expected a bandwidth"),
        ] {
            texts.iter().for_each(|it| assert!(parse_mbps(it).unwrap_err().contains(cause), "{it}"));
        }
    }
}
