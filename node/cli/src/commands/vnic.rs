//! `vnic`: its options (`--mtu 9000`), the `--vnic eth0,mtu=9000` syntax and its display.

use std::fmt::Display;
use std::str::FromStr;
use std::time::SystemTime;

use clap::Args;
use comfy_table::Table;
use twinrail_proto::domain::{HostAddress, ResourceKind};
use twinrail_proto::grpc::convert::vnic_like;
use twinrail_proto::grpc::v1;

use super::adapter::{AdapterCommand, AdapterOptions, device, epoch};
use super::restrictions::{RestrictionOptions, drop_facts, lan_restriction_facts, restriction_facts, rule_part};
use super::traffic::traffic_facts;
use super::verbs::Content;
use crate::failure::Failure;
use crate::ip::Route;
use crate::output::{Readable, home};
use crate::spec::{Words, items, mac_source, unless_none, vlan};
use crate::text::{NOTHING, carrier, full, full_or_nothing, numbers, or_nothing, short};

pub type VnicCommand = AdapterCommand<VnicContent>;

#[derive(Args, Clone, Debug)]
pub struct VnicContent {
    /// LAN to connect the vNIC to [default for a new vNIC: the only LAN]
    #[arg(long)]
    lan: Option<String>,
    /// Allocate the MAC address from this pool [default for a new vNIC: the only pool of MACs]
    #[arg(long, conflicts_with = "mac")]
    mac_pool: Option<String>,
    /// Use this fixed MAC address.
    #[arg(long)]
    mac: Option<String>,
    /// Access mode: frames are untagged on the server and tagged with this VLAN ID on the LAN.
    #[arg(long, conflicts_with_all = ["trunk", "native"])]
    vlan: Option<u32>,
    /// Trunk mode: allow tagged frames with these VLAN IDs, such as 10,20.
    #[arg(long, value_delimiter = ',', conflicts_with = "native")]
    trunk: Option<Vec<u32>>,
    /// Native mode: frames are untagged on both the server and the LAN (the default for a new vNIC).
    #[arg(long, visible_alias = "no-vlan")]
    native: bool,
    /// MTU in bytes, 1280 to 9000 [default for a new vNIC: 1500]
    #[arg(long, value_parser = mtu)]
    mtu: Option<u32>,
    /// QoS policy, or an empty string to remove the policy.
    #[arg(long)]
    qos: Option<String>,
    /// Additional source MAC addresses to allow, or `any` or `none` (repeatable). Replaces the current list.
    #[arg(long, visible_alias = "allow-macs", value_name = "MAC", value_delimiter = ',')]
    allow_mac: Option<Vec<String>>,
    /// Static IP address, such as 10.0.0.5/24, or `none` (repeatable). Replaces the current list, except for addresses
    /// from --ip-pool.
    #[arg(long, value_name = "IP/LENGTH", value_delimiter = ',')]
    address: Option<Vec<String>>,
    /// Allocate an IP address from this pool, or `none` (repeatable). Replaces the current list.
    #[arg(long, value_name = "POOL", value_delimiter = ',')]
    ip_pool: Option<Vec<String>>,
    /// Route, such as 'default via 10.0.0.1' or 10.8.0.0/16@10.0.0.254, or `none` (repeatable). Replaces the current
    /// list.
    #[arg(long, value_delimiter = ',')]
    route: Option<Vec<String>>,
    /// Name of the device on the server, or `none` to use the vNIC's name. {profile} stands for the profile's name.
    ///
    /// A deployed vNIC keeps its device name until the profile is moved or redeployed.
    #[arg(long, value_name = "NAME")]
    device_name: Option<String>,
    #[command(flatten)]
    restrictions: RestrictionOptions,
}

impl AdapterOptions for VnicContent {
    const NOUN: &str = "vNIC";
}

impl Content for VnicContent {
    type Message = v1::Vnic;

    fn write_into(self, vnic: &mut v1::Vnic) -> Result<(), Failure> {
        let Self {
            lan,
            mac_pool,
            mac,
            vlan: access,
            trunk,
            native,
            mtu,
            qos,
            allow_mac,
            address,
            ip_pool,
            route,
            device_name,
            restrictions,
        } = self;
        if let Some(source) = mac_source(mac.as_deref(), mac_pool.as_deref()).map_err(Failure::Usage)? {
            vnic.mac_source = Some(source);
        }
        if let Some(vlan) = vlan(access, trunk).map_err(Failure::Usage)? {
            vnic.vlan = Some(vlan);
        }
        if native {
            vnic.vlan = None;
        }
        if let Some(lan) = lan {
            vnic.lan = full(ResourceKind::Lan, &lan);
        }
        if let Some(qos) = qos {
            vnic.qos_policy = full_or_nothing(ResourceKind::QosPolicy, Some(qos.as_str()).filter(|it| !it.is_empty()));
        }
        if let Some(macs) = allow_mac {
            vnic.allowed_macs = items(&macs.join("+"));
        }
        if let Some(addresses) = address {
            vnic.addresses = list::<HostAddress>("--address", &addresses.join("+")).map_err(Failure::Usage)?;
        }
        if let Some(pools) = ip_pool {
            vnic.ip_pools = ip_pools(&pools.join("+"));
        }
        if let Some(routes) = route {
            vnic.routes = list::<Route>("--route", &routes.join("+")).map_err(Failure::Usage)?;
        }
        if let Some(name) = device_name {
            vnic.device_name = unless_none(&name).to_owned();
        }
        vnic.mtu = mtu.or(vnic.mtu);
        vnic.restrictions = restrictions.apply_to(vnic.restrictions.take());
        Ok(())
    }
}

fn ip_pools(text: &str) -> Vec<String> {
    items(text).iter().map(|it| full(ResourceKind::Pool, it)).collect()
}

/// Checks each item as a `T`, and returns it in the API's notation. An error names `key`.
fn list<T: FromStr<Err: Display> + Display>(key: &str, text: &str) -> Result<Vec<String>, String> {
    let item = |it: &String| it.parse::<T>().map(|it| it.to_string()).map_err(|error| format!("{key}: {error}"));
    items(text).iter().map(item).collect()
}

/// Parses an MTU for clap. 0 is refused: omit the option to get the default.
fn mtu(text: &str) -> Result<u32, String> {
    match text.parse() {
        Ok(0) => Err("an MTU of 0 is invalid; use 1280 to 9000 bytes (the default is 1500)".to_owned()),
        Ok(bytes) => Ok(bytes),
        Err(_) => Err(format!("mtu={text} is not a number")),
    }
}

/// The vNIC of a template or profile, as `--vnic` gives it.
#[derive(Clone, Debug)]
pub struct VnicWords(Words);

impl FromStr for VnicWords {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let keys = "lan mac-pool mac vlan trunk mtu qos allow-macs address ip-pool route device-name \
            enforce-addresses allow-source peer access-list";
        let words = Words::parse(text, &keys.split(' ').collect::<Vec<_>>())?;
        words.number("vlan")?;
        words.get("mtu").map(mtu).transpose()?;
        words.numbers("trunk")?;
        Ok(Self(words))
    }
}

impl VnicWords {
    fn settings(&self) -> Result<v1::VnicTemplate, String> {
        let Self(words) = self;
        Ok(v1::VnicTemplate {
            lan: words.reference("lan", ResourceKind::Lan),
            vlan: vlan(words.number("vlan")?, words.numbers("trunk")?)?,
            mtu: words.get("mtu").map(mtu).transpose()?,
            qos_policy: words.reference("qos", ResourceKind::QosPolicy),
            allowed_macs: items(words.get("allow-macs").unwrap_or_default()),
            ip_pools: ip_pools(words.get("ip-pool").unwrap_or_default()),
            routes: list::<Route>("route", words.get("route").unwrap_or_default())?,
            device_name: unless_none(words.get("device-name").unwrap_or_default()).to_owned(),
            mac_pool: words.reference("mac-pool", ResourceKind::Pool),
            restrictions: RestrictionOptions::of_words(words)?.apply_to(None),
        })
    }

    pub fn template(&self) -> Result<(String, v1::VnicTemplate), String> {
        let Self(words) = self;
        if words.get("mac").is_some() {
            return Err(format!("{}: a template cannot have a fixed MAC address; use mac-pool", words.name));
        }
        if words.get("address").is_some() {
            return Err(format!("{}: a template cannot have a static IP address; use ip-pool", words.name));
        }
        Ok((words.name.clone(), self.settings()?))
    }

    /// Like [`Self::template`], but keeps the values of `present`'s vNIC for omitted keys that were added after 0.1. An
    /// older script must not release the addresses of all profiles.
    pub fn replacing(&self, present: &v1::Template) -> Result<(String, v1::VnicTemplate), String> {
        let (name, mut vnic) = self.template()?;
        let old = present.vnics.get(&name).cloned().unwrap_or_default();
        let omits = |key| self.0.get(key).is_none();
        vnic.allowed_macs = if omits("allow-macs") { old.allowed_macs } else { vnic.allowed_macs };
        vnic.ip_pools = if omits("ip-pool") { old.ip_pools } else { vnic.ip_pools };
        vnic.routes = if omits("route") { old.routes } else { vnic.routes };
        vnic.device_name = if omits("device-name") { old.device_name } else { vnic.device_name };
        vnic.restrictions = RestrictionOptions::of_words(&self.0)?.apply_to(old.restrictions);
        Ok((name, vnic))
    }

    pub fn vnic(&self) -> Result<(String, v1::Vnic), String> {
        let Self(words) = self;
        let source = mac_source(words.get("mac"), words.get("mac-pool"))?;
        let addresses = list::<HostAddress>("address", words.get("address").unwrap_or_default())?;
        Ok((words.name.clone(), v1::Vnic { addresses, ..vnic_like(self.settings()?, source) }))
    }
}

/// `native`, `10`, `trunk 10,20`.
pub fn vlan_text(vlan: Option<&v1::Vlan>) -> String {
    match vlan.and_then(|it| it.mode.as_ref()) {
        None | Some(v1::vlan::Mode::Native(_)) => "native".to_owned(),
        Some(v1::vlan::Mode::Access(vlan)) => vlan.to_string(),
        Some(v1::vlan::Mode::Trunk(trunk)) => format!("trunk {}", numbers(&trunk.vlans)),
    }
}

/// Directors always set the MTU in responses.
pub fn mtu_text(mtu: Option<u32>) -> String {
    mtu.map_or_else(|| NOTHING.to_owned(), |bytes| bytes.to_string())
}

pub fn vnic_row(name: String, vnic: &v1::Vnic) -> Vec<String> {
    vec![
        name,
        or_nothing(&vnic.mac),
        short(&vnic.lan),
        vlan_text(vnic.vlan.as_ref()),
        mtu_text(vnic.mtu),
        short(&vnic.qos_policy),
        home(vnic.home.as_ref()),
        epoch(vnic.home.as_ref()),
        device(vnic.device.as_ref()),
        or_nothing(&vnic.addresses.join(",")),
    ]
}

/// `web-ips, web-ips6`
pub fn pools_text(pools: &[String]) -> String {
    pools.iter().map(|it| short(it)).collect::<Vec<_>>().join(", ")
}

impl Readable for v1::Vnic {
    const HEADINGS: &'static [&'static str] =
        &["NAME", "MAC", "LAN", "VLAN", "MTU", "QOS", "HOME", "EPOCH", "DEVICE", "ADDRESSES"];

    fn row(&self, _now: SystemTime) -> Vec<String> {
        vnic_row(short(&self.name), self)
    }

    fn facts(&self, _now: SystemTime) -> Vec<(&'static str, String)> {
        let from = match &self.mac_source {
            Some(v1::vnic::MacSource::MacPool(pool)) => format!("pool {}", short(pool)),
            Some(v1::vnic::MacSource::FixedMac(_)) => "fixed".to_owned(),
            None => NOTHING.to_owned(),
        };
        let mut facts = vec![
            ("name", short(&self.name)),
            ("adapter id", self.adapter_id.to_string()),
            ("MAC", format!("{} ({from})", or_nothing(&self.mac))),
            ("LAN", short(&self.lan)),
            ("VLAN", vlan_text(self.vlan.as_ref())),
            ("MTU", mtu_text(self.mtu)),
            ("QoS", short(&self.qos_policy)),
            ("home", home(self.home.as_ref())),
            ("epoch", epoch(self.home.as_ref())),
            ("device", device(self.device.as_ref())),
        ];
        facts.extend((!self.device_name.is_empty()).then(|| ("device name", self.device_name.clone())));
        facts.extend(self.addresses.iter().map(|it| ("address", it.clone())));
        facts.extend((!self.ip_pools.is_empty()).then(|| ("IP pools", pools_text(&self.ip_pools))));
        facts.extend(self.routes.iter().map(|it| ("route", it.clone())));
        facts.extend((!self.allowed_macs.is_empty()).then(|| ("further MACs", self.allowed_macs.join(", "))));
        facts.extend(restriction_facts(self.restrictions.as_ref()));
        facts.extend(self.device.iter().flat_map(lan_restriction_facts));
        facts.extend(self.device.iter().flat_map(|it| &it.carrier).flat_map(datapath_facts));
        facts.extend(traffic_facts(self.device.as_ref(), ["sending", "receiving"]));
        facts.extend(self.device.iter().flat_map(drop_facts));
        facts.extend(self.device.iter().flat_map(|it| &it.warnings).map(|it| ("NETWORK", it.text.clone())));
        facts.extend(self.device.iter().flat_map(|it| &it.guarantee_problem).map(|it| ("GUARANTEE", it.text.clone())));
        facts.push(("etag", or_nothing(&self.etag)));
        facts
    }

    fn parts(&self, _now: SystemTime) -> Vec<(&'static str, Table)> {
        self.device.iter().filter_map(rule_part).collect()
    }
}

fn datapath_facts(it: &v1::Carrier) -> Vec<(&'static str, String)> {
    let mut facts = vec![("carrier", carrier(it))];
    if !it.successor.is_empty() {
        facts.push((
            "SWITCHED",
            format!("to {}: the server receives no traffic from the vNIC's home", short(&it.successor)),
        ));
    }
    if it.fragmented_frames > 0 {
        let (frames, mtu) = (it.fragmented_frames, it.rail_mtu_needed);
        facts.push((
            "FRAGMENTED",
            format!("{frames} frames since the agent started; to avoid this, raise the rail MTU to {mtu}"),
        ));
    }
    facts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_vnic_in_words() {
        let words =
            VnicWords::from_str("eth0,lan=prod,mac-pool=macs,vlan=10,mtu=9000,qos=gold,allow-macs=any").unwrap();
        let (name, vnic) = words.template().unwrap();
        let expected = v1::VnicTemplate {
            lan: "lans/prod".into(),
            vlan: Some(v1::Vlan { mode: Some(v1::vlan::Mode::Access(10)) }),
            mtu: Some(9000),
            qos_policy: "qosPolicies/gold".into(),
            allowed_macs: vec!["any".into()],
            mac_pool: "pools/macs".into(),
            ..Default::default()
        };
        assert_eq!((name.as_str(), vnic), ("eth0", expected));
        let (_, vnic) = VnicWords::from_str("eth0,lan=prod,mac=02:00:00:00:00:01,trunk=10+20").unwrap().vnic().unwrap();
        assert_eq!(vnic.mac_source, Some(v1::vnic::MacSource::FixedMac("02:00:00:00:00:01".into())));
        let trunk = v1::vlan::Trunk { vlans: vec![10, 20] };
        assert_eq!(vnic.vlan, Some(v1::Vlan { mode: Some(v1::vlan::Mode::Trunk(trunk)) }));
    }

    #[test]
    fn ip_settings_in_words() {
        let text = "eth0,address=10.0.0.5/24+2001:DB8::5/64,ip-pool=a+b,route=default@10.0.0.1,device-name={profile}-0";
        let words = VnicWords::from_str(text).unwrap();
        let (_, vnic) = words.vnic().unwrap();
        assert_eq!(vnic.addresses, ["10.0.0.5/24", "2001:db8::5/64"]);
        assert_eq!(vnic.ip_pools, ["pools/a", "pools/b"]);
        assert_eq!((&vnic.routes[0][..], &vnic.device_name[..]), ("default via 10.0.0.1", "{profile}-0"));
        assert!(words.template().unwrap_err().contains("use ip-pool"));
        assert!(VnicWords::from_str("eth0,address=10.0.0.5").unwrap().vnic().unwrap_err().contains("prefix length"));
    }

    #[test]
    fn options_replace_or_clear_lists() {
        use clap::{Command, FromArgMatches};
        let after = |mut vnic: v1::Vnic, line: &str| {
            let matches =
                VnicContent::augment_args(Command::new("x").no_binary_name(true)).get_matches_from(line.split(' '));
            VnicContent::from_arg_matches(&matches).unwrap().write_into(&mut vnic).map(|()| vnic)
        };
        let all = "--address 10.0.0.5/24 --address 10.0.0.6/24 --ip-pool a --route default@10.0.0.1 --device-name web0";
        let full = after(v1::Vnic::default(), all).unwrap();
        let replaced = v1::Vnic { addresses: vec!["10.0.0.7/24".into()], ..full.clone() };
        assert_eq!(after(full.clone(), "--address 10.0.0.7/24").unwrap(), replaced);
        let none = "--address none --ip-pool none --route none --device-name none";
        assert_eq!(after(full.clone(), none).unwrap(), v1::Vnic::default());
        assert!(after(full, "--address none --address 10.0.0.7/24").is_err());
    }

    #[test]
    fn wrong_words_are_named() {
        for (text, part) in [
            ("", "adapter's name"),
            ("lan=prod", "adapter's name"),
            ("eth0,lan", "KEY=VALUE"),
            ("eth0,vlna=10", "\"vlna\""),
            ("eth0,lan=a,lan=b", "lan is specified twice"),
            ("eth0,mtu=big", "mtu=big"),
            ("eth0,mtu=0", "an MTU of 0"),
            ("eth0,trunk=10+x", "\"x\""),
        ] {
            let said = VnicWords::from_str(text).unwrap_err();
            assert!(said.contains(part), "{text}: {said}");
        }
        assert!(
            VnicWords::from_str("eth0,mac=02:00:00:00:00:01").unwrap().template().unwrap_err().contains("mac-pool")
        );
        assert!(VnicWords::from_str("eth0,vlan=1,trunk=2+3").unwrap().template().unwrap_err().contains("not both"));
        assert!(VnicWords::from_str("eth0,mac=x,mac-pool=y").unwrap().vnic().unwrap_err().contains("not both"));
    }
}
