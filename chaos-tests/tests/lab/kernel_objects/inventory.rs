//! The kernel objects of a machine, each with the commands that remove it.
//!
//! Nothing here names an object of Twinrail. A setting of a new link is compared with that of a reference link of the
//! same type, which is created before Twinrail starts.

use std::collections::BTreeMap;

use anyhow::Result;
use serde_json::Value;
use twinrail_lab::Lab;

/// No link of Twinrail has this MTU, and no full-size frame fits it. The lab disables IPv6 on directors, which would
/// hide that Twinrail does so on its own links.
pub const REFERENCE_LINKS: &str = "
    sysctl -w net.ipv6.conf.default.disable_ipv6=0
    ip link add ref-veth mtu 1300 type veth peer name ref-peer
    ip link add ref-vxlan mtu 1300 type vxlan id 1 dstport 9
    ip tuntap add ref-tun mode tap; ip link set ref-tun mtu 1300";

/// What `ip link` shows that follows from other objects, or differs each time that a link is created.
const DERIVED: [&str; 6] = ["ifname", "ifindex", "flags", "operstate", "qdisc", "linkinfo"];
const DERIVED_FLAGS: [&str; 3] = ["LOWER_UP", "NO-CARRIER", "M-DOWN"];

/// These print one object on each line. Addresses have lifetimes, and classes have rates, which change all the time.
const LISTINGS: [(Kind, &str); 11] = [
    (Kind::Qdisc, r"tc qdisc show | sed -nE 's/^qdisc (\S+) ([^0]\S*) (dev \S+ (root|parent \S+)).*/\3 \1/p'"),
    (
        Kind::Class,
        r#"for d in $LINKS; do tc class show dev $d | awk -v d=$d '{ print "dev", d, "classid", $3, $4 }'; done"#,
    ),
    (
        Kind::Filter,
        r#"for d in $LINKS; do for hook in ingress egress root; do
               tc filter show dev $d $hook | sed -nE "s/.* (pref \S+) .* handle .*/dev $d $hook \1/p"
           done; done"#,
    ),
    (Kind::Address, r#"ip -o address show permanent scope global | awk '{ print $4, "dev", $2 }'"#),
    (Kind::Route, r#"for v in -4 -6; do ip -o $v route show table all | sed "s/^/$v route delete /"; done"#),
    (Kind::Rule, r#"for v in -4 -6; do ip $v rule | sed -E "s/^([0-9]+):\s/$v rule delete priority \1 /"; done"#),
    (
        Kind::Nftables,
        r#"nft list ruleset | awk '/^table/ { table = $2 " " $3; print "table", table; next }
               /{$/ { chain = $2; print $1, table, chain; next }
               NF && !/^\t*(}|type )/ { $1 = $1; print "rule", table, chain, $0 }'"#,
    ),
    // All labs share the loop devices, and inherit mounts from the host. Each machine has its own directory.
    (Kind::Mount, r#"findmnt --task $PID --raw --noheadings --output TARGET | grep -F "$DIRECTORY/""#),
    (Kind::Loop, "find $DIRECTORY -xdev -lname '/dev/loop*'"),
    (Kind::Sysctl, "sysctl net.ipv4 net.ipv6 net.core | grep -v fastopen_key"),
    (
        Kind::Other,
        "ip neighbour show nud permanent; ip neighbour show proxy; ip nexthop; ip -o xfrm policy; ip -o xfrm state
         bridge fdb show; find /proc/$PID/root/sys/fs/bpf -mindepth 1",
    ),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Link,
    Flag,
    Attribute,
    Offload,
    Sysctl,
    Qdisc,
    Class,
    Filter,
    Address,
    Route,
    Rule,
    Nftables,
    Mount,
    Loop,
    /// Neighbours, unicast and multicast address lists, next hops, IPsec and pinned BPF objects.
    Other,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Object {
    pub kind: Kind,
    /// Of a link and its settings; otherwise empty.
    pub link: String,
    pub name: String,
}

/// Each object with its value, which is empty unless the object is a setting.
pub type Inventory = BTreeMap<Object, String>;

pub fn take(lab: &Lab, machine: &str) -> Result<Inventory> {
    let mut inventory = Inventory::new();
    let mut add = |kind, link: &str, name: &str, value: &str| {
        inventory.insert(Object { kind, link: link.into(), name: name.into() }, value.into());
    };
    let pid = lab.pid(machine).map_or_else(|_| "$$".to_owned(), |pid| pid.to_string());
    let directory = lab.run_dir().join(machine);
    // Errors are ignored, because a link may disappear between two commands.
    let variables = format!("set +e; LINKS=$(ls /sys/class/net); PID={pid}; DIRECTORY={}", directory.display());
    let run = |script: &str| lab.script(machine, &format!("{variables}\n{script}\ntrue"));
    for link in serde_json::from_str::<Vec<Value>>(&run("ip -details -json link")?)? {
        let name = text(&link["ifname"]);
        add(Kind::Link, &name, "", &text(&link["linkinfo"]["info_kind"]));
        let flags = link["flags"].as_array().into_iter().flatten().map(text);
        flags.filter(|flag| !DERIVED_FLAGS.contains(&&**flag)).for_each(|flag| add(Kind::Flag, &name, &flag, ""));
        for (key, value) in link.as_object().into_iter().flatten().filter(|(key, _)| !DERIVED.contains(&&***key)) {
            add(Kind::Attribute, &name, key, &text(value));
        }
    }
    for line in run(r#"for d in $LINKS; do ethtool -k $d | sed "1d; s/^/$d /; s/://"; done"#)?.lines() {
        if let [link, name, value, ..] = line.split_whitespace().collect::<Vec<_>>()[..] {
            add(Kind::Offload, link, name, value);
        }
    }
    for (kind, script) in LISTINGS {
        for line in run(script)?.lines().map(str::trim) {
            let (name, value) = line.split_once(" = ").unwrap_or((line, ""));
            match name.split('.').collect::<Vec<_>>()[..] {
                ["net", family, table @ ("conf" | "neigh"), link, setting] => {
                    add(kind, link, &format!("net.{family}.{table}.*.{setting}"), value);
                }
                _ => add(kind, "", name, value),
            }
        }
    }
    Ok(inventory)
}

/// The value that an object would have without Twinrail. `None`: it would not exist.
pub fn default_value<'a>(object: &Object, before: &'a Inventory, after: &Inventory) -> Option<&'a String> {
    let link = Object { kind: Kind::Link, link: object.link.clone(), name: String::new() };
    match after.get(&link) {
        Some(kind) if *object != link && !before.contains_key(&link) => {
            before.get(&Object { link: format!("ref-{kind}"), ..object.clone() })
        }
        _ => before.get(object),
    }
}

impl Object {
    /// The script that removes the object, or resets it to its default value.
    pub fn removal(&self, default: Option<&String>) -> Option<String> {
        let Self { kind, link, name } = self;
        let words: Vec<&str> = name.split_whitespace().collect();
        match (kind, &words[..]) {
            (Kind::Link, _) => Some(format!("ip link delete {link}")),
            (Kind::Flag, ["UP"]) => Some(format!("ip link set {link} down")),
            (Kind::Attribute, ["ifalias"]) => Some(format!("ip link set {link} alias ''")),
            (Kind::Attribute | Kind::Offload | Kind::Sysctl, _) => default.and_then(|value| self.assignment(value)),
            (Kind::Qdisc, ["dev", link, .., "clsact"]) => Some(format!("tc qdisc delete dev {link} clsact")),
            (Kind::Qdisc, [place @ .., _]) => Some(format!("tc qdisc delete {}", place.join(" "))),
            (Kind::Class, [place @ .., _]) => Some(format!("tc class delete {}", place.join(" "))),
            (Kind::Filter, _) => Some(format!("tc filter delete {name}")),
            (Kind::Address, _) => Some(format!("ip address delete {name}")),
            (Kind::Route | Kind::Rule, _) => Some(format!("ip {name}")),
            (Kind::Nftables, ["table" | "chain", ..]) => Some(format!("nft delete {name}")),
            (Kind::Nftables, ["rule", family, table, chain, rule @ ..]) => Some(format!(
                "nft delete rule {family} {table} {chain} handle \
                 $(nft --handle list ruleset | sed -n 's/{} # handle//p')",
                rule.join(" ")
            )),
            (Kind::Mount, _) => Some(format!("umount --lazy {name}")),
            (Kind::Loop, _) => Some(format!("losetup --detach $(readlink --verbose {name})")),
            _ => None,
        }
    }

    /// The script that gives a setting this value.
    pub fn assignment(&self, value: &str) -> Option<String> {
        let Self { kind, link, name } = self;
        match (kind, name.as_str()) {
            (Kind::Flag, "UP") => Some(format!("ip link set {link} up")),
            (Kind::Attribute, "mtu" | "address") => Some(format!("ip link set {link} {name} {value}")),
            (Kind::Offload, _) => Some(format!("ethtool -K {link} {name} {value}")),
            // The kernel draws a key for TCP Fast Open when it first needs one.
            (Kind::Sysctl, _) => Some(format!("sysctl -w {}='{value}'", name.replace('*', link))),
            _ => None,
        }
    }
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}
