use serde::Deserialize;
use twinrail_datapath::DatapathChoice;
use twinrail_datapath::rail::RailKind;
use twinrail_datapath::rail::verbs::VerbsConfig;

use super::{Problem, problem_if};

/// `carrier`: selects the kernel (eBPF) or the user-space datapath.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DatapathSetting {
    #[default]
    Auto,
    Kernel,
    User,
}

impl From<DatapathSetting> for DatapathChoice {
    fn from(setting: DatapathSetting) -> Self {
        match setting {
            DatapathSetting::Auto => Self::Auto,
            DatapathSetting::Kernel => Self::Kernel,
            DatapathSetting::User => Self::User,
        }
    }
}

/// The kind of the rails: `rail = "verbs"` for both rails, or `rail = { a = "verbs", b = "udp" }`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(try_from = "toml::Value")]
pub struct RailChoice {
    pub a: Transport,
    pub b: Transport,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Transport {
    /// The kernel's sockets.
    #[default]
    Udp,
    /// The kernel's network for frames, and RDMA for disk data.
    RdmaDisks,
    /// RDMA for both.
    Verbs,
}

impl Transport {
    /// As in a configuration file.
    pub fn name(self) -> &'static str {
        match self {
            Self::Udp => "udp",
            Self::RdmaDisks => "rdma-disks",
            Self::Verbs => "verbs",
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct EachRail {
    a: Transport,
    b: Transport,
}

impl TryFrom<toml::Value> for RailChoice {
    type Error = String;

    fn try_from(written: toml::Value) -> Result<Self, String> {
        let choice = match &written {
            toml::Value::String(_) => written.clone().try_into().map(|both| Self { a: both, b: both }),
            _ => written.clone().try_into().map(|EachRail { a, b }| Self { a, b }),
        };
        choice.map_err(|_| {
            let expected = r#""udp", "rdma-disks", "verbs", or { a = …, b = … } with one of these for each rail"#;
            format!("invalid value {written}, expected {expected}")
        })
    }
}

/// `[verbs.a]` and `[verbs.b]`: the settings of the rails that use RDMA.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Verbs {
    pub a: Option<VerbsRail>,
    pub b: Option<VerbsRail>,
}

/// The RDMA settings of one rail. Unset values are found from the rail's address.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct VerbsRail {
    /// The RDMA device, as `rdma link` names it.
    pub device: Option<String>,
    pub port: Option<u8>,
    /// Which of the port's GIDs packets come from.
    pub gid_index: Option<u8>,
    pub service_level: u8,
    /// The RoCE traffic class. Its upper six bits are the DSCP.
    pub traffic_class: u8,
    pub pkey_index: Option<u16>,
    /// Not set: what the port takes.
    pub mtu: Option<u32>,
    /// Buffers of 68 KiB for what comes in, of all peers together; locked memory.
    pub receives: u16,
}

impl Default for VerbsRail {
    fn default() -> Self {
        let VerbsConfig { device, port, gid_index, service_level, traffic_class, pkey_index, mtu, receives } =
            VerbsConfig::default();
        Self { device, port, gid_index, service_level, traffic_class, pkey_index, mtu, receives }
    }
}

impl VerbsRail {
    fn config(&self) -> VerbsConfig {
        let Self { device, port, gid_index, service_level, traffic_class, pkey_index, mtu, receives } = self.clone();
        VerbsConfig { device, port, gid_index, service_level, traffic_class, pkey_index, mtu, receives }
    }

    fn problems(&self, rail: &str) -> [Option<Problem>; 4] {
        let wrong = |is_wrong, field, allowed: &str| {
            problem_if(is_wrong, format!("verbs.{rail}.{field}"), format!("must be {allowed}"))
        };
        let fewest = VerbsConfig::FEWEST_RECEIVES;
        [
            wrong(self.port == Some(0), "port", "1 or greater"),
            wrong(self.service_level > 15, "service_level", "0 to 15"),
            wrong(
                self.mtu.is_some_and(|it| VerbsConfig::mtu_code(it).is_none()),
                "mtu",
                &format!("one of {:?}", VerbsConfig::MTUS),
            ),
            wrong(self.receives < fewest, "receives", &format!("{fewest} to {}", u16::MAX)),
        ]
    }
}

/// The transports of rail A and rail B.
pub fn rail_kinds(choice: RailChoice, verbs: &Verbs) -> [RailKind; 2] {
    [(choice.a, &verbs.a), (choice.b, &verbs.b)].map(|(transport, table)| {
        let config = table.clone().unwrap_or_default().config();
        match transport {
            Transport::Udp => RailKind::Udp,
            Transport::RdmaDisks => RailKind::RdmaDisks(config),
            Transport::Verbs => RailKind::Verbs(config),
        }
    })
}

/// A table for a rail that is carried by UDP would change nothing: it is an error.
pub(super) fn check_rails(choice: RailChoice, verbs: &Verbs) -> Vec<Problem> {
    let mut found = Vec::new();
    for (rail, carrier, table) in [("a", choice.a, &verbs.a), ("b", choice.b, &verbs.b)] {
        match (carrier, table) {
            (_, None) => {}
            (Transport::RdmaDisks | Transport::Verbs, Some(table)) => {
                found.extend(table.problems(rail).into_iter().flatten())
            }
            (Transport::Udp, Some(_)) => {
                let problem = format!("rail {rail} does not use verbs: set `rail`, or remove this section");
                found.push(Problem::new(format!("verbs.{rail}"), problem));
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Part {
        #[serde(default)]
        rail: RailChoice,
        #[serde(default)]
        verbs: Verbs,
    }

    fn kinds(text: &str) -> Result<[RailKind; 2], String> {
        let Part { rail, verbs } = toml::from_str(text).map_err(|error| error.to_string())?;
        check_rails(rail, &verbs).pop().map_or(Ok(()), Err).map_err(|it| format!("{}: {}", it.field, it.problem))?;
        Ok(rail_kinds(rail, &verbs))
    }

    #[test]
    fn each_rail_is_carried_by_what_is_said() {
        let verbs = || RailKind::Verbs(VerbsConfig::default());
        let named =
            VerbsConfig { device: Some("mlx5_0".into()), mtu: Some(4096), service_level: 3, ..VerbsConfig::default() };
        let table = [
            ("", [RailKind::Udp, RailKind::Udp]),
            ("rail = 'udp'", [RailKind::Udp, RailKind::Udp]),
            ("rail = 'verbs'", [verbs(), verbs()]),
            (
                "rail = 'rdma-disks'\n[verbs.b]\ndevice = 'mlx5_0'\nmtu = 4096\nservice_level = 3",
                [VerbsConfig::default(), named.clone()].map(RailKind::RdmaDisks),
            ),
            ("rail = { a = 'verbs', b = 'udp' }", [verbs(), RailKind::Udp]),
            (
                "rail = { a = 'udp', b = 'verbs' }\n[verbs.b]\ndevice = 'mlx5_0'\nmtu = 4096\nservice_level = 3",
                [RailKind::Udp, RailKind::Verbs(named)],
            ),
        ];
        for (text, expected) in table {
            assert_eq!(kinds(text), Ok(expected), "{text}");
        }
    }

    #[test]
    fn what_cannot_be_or_changes_nothing_is_refused_by_name() {
        let table = [
            ("rail = 'tcp'", "invalid value \"tcp\", expected \"udp\", \"rdma-disks\", \"verbs\", or"),
            ("rail = { a = 'verbs' }", "\"udp\", \"rdma-disks\", \"verbs\", or"),
            ("[verbs.a]\nport = 1", "verbs.a: rail a does not use verbs"),
            ("rail = 'verbs'\n[verbs.c]", "unknown field `c`"),
            ("rail = 'verbs'\n[verbs.a]\ndevise = 'x'", "unknown field `devise`"),
            ("rail = 'verbs'\n[verbs.a]\nport = 0", "verbs.a.port"),
            ("rail = 'verbs'\n[verbs.b]\nservice_level = 16", "verbs.b.service_level"),
            ("rail = 'verbs'\n[verbs.b]\nmtu = 1500", "verbs.b.mtu"),
            ("rail = 'verbs'\n[verbs.b]\nreceives = 63", "verbs.b.receives"),
        ];
        for (text, problem) in table {
            let refused = kinds(text).expect_err(text);
            assert!(refused.contains(problem), "{text}: {refused}");
        }
    }
}
