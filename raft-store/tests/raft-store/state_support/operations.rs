//! The verbs.

use std::collections::BTreeMap;
use std::net::IpAddr;

use twinrail_proto::domain::{
    AdapterId, AdapterKind, AdminState, Claims, Director, DirectorId, DirectorRole, Epoch, FailoverCause, FoundLun,
    HomeMove, Lan, LunClaims, LunNumber, Name, PendingRelease, Pool, PoolRanges, QosPolicy, RailAddresses, ResourceKey,
    ResourceKind, Revision, SanPort, SanSpec, Server, Template, TemplateMode, Timing, UnixMillis, Volume,
};
use twinrail_raft_store::state::{CaChange, Former, Operation, ProfileSpec, State, TaskChange};

use super::adapters::{adapter_id, home_move, receipt, vhba, vhba_template, vnic, vnic_template};
use super::applications::{application, labels, move_step};
use super::line::{Line, name, parse};
use super::restrictions::{access_list, entries, limits};
use super::storage::storage_change;

pub fn parse_operation(verb: &str, words: &mut Line<'_>, state: &State) -> Operation {
    let if_match = words.etag();
    if let Some(change) = storage_change(verb, words) {
        return Operation::ChangeStorage(change);
    }
    match verb {
        "recall" => Operation::RepeatAnswer,
        "cancel-upgrade" => Operation::ChangeTask(TaskChange::CancelRoll),
        "cancel-ca" => Operation::ChangeCa(CaChange::Cancel),
        "outrun" => Operation::Outrun { revision: Revision(parse(words.next())), epoch: Epoch(parse(words.next())) },
        "rests" => rests(words),
        "finalize" => Operation::Finalize { level: parse(words.next()), luns: Vec::new(), quorum_grace: None },
        "correct-time" => Operation::CorrectTime,
        "timing" | "first-timing" | "timing-after" => Operation::SetTiming {
            before: (verb == "timing-after").then(|| timing(words)),
            timing: timing(words),
            if_unset: verb == "first-timing",
            server_lost_after_ms: words.number("server-lost-after"),
            quorum_grace: None,
        },
        "grace" => Operation::SetTiming {
            timing: state.timing().unwrap_or_default(),
            if_unset: false,
            before: None,
            server_lost_after_ms: None,
            quorum_grace: Some(parse(words.next())),
        },
        "confirm-off" => Operation::ConfirmOff { machine: key(words.next()) },
        "settle" => {
            let director = (DirectorId(parse(words.next())), Revision(parse(words.next())));
            Operation::SettleGrace { directors: vec![director], servers: Vec::new() }
        }
        "found" => Operation::Found { cluster: words.next().to_owned() },
        "director" => Operation::CreateDirector(director(words)),
        "update-director" => Operation::UpdateDirector { director: director(words), if_match },
        "drain" => Operation::SetAdminState { director: words.name(), admin_state: AdminState::Drained, if_match },
        "resume" => Operation::SetAdminState { director: words.name(), admin_state: AdminState::Enabled, if_match },
        "lead" => Operation::TransferLeadership { to: words.name() },
        "delete-director" => Operation::DeleteDirector { name: words.name(), if_match },
        "claim-director" => {
            Operation::ClaimDirector { id: DirectorId(parse(words.next())), store_id: words.next().to_owned() }
        }
        "server" => Operation::CreateServer(server(words)),
        "update-server" => Operation::UpdateServer { server: server(words), if_match },
        "forget-machine" => Operation::ForgetMachine { server: words.name(), if_match },
        "evacuate" | "refill" => Operation::SetEvacuated { server: words.name(), evacuated: verb == "evacuate" },
        "delete-server" => Operation::DeleteServer { name: words.name(), if_match },
        "attach" => {
            let (name, machine_id) = (words.name(), words.next().to_owned());
            let rails = RailAddresses { a: parse(words.next()), b: parse(words.next()) };
            Operation::AttachServer { name, machine_id, rails, key: words.number("key").map(key_id) }
        }
        "join" => {
            let (name, token) = (words.name(), words.number("token").expect("token="));
            Operation::JoinServer { name, key: key_id(words.number("key").expect("key=")), token }
        }
        _ => parse_networks(verb, words, state, if_match),
    }
}

fn key_id(number: u64) -> twinrail_proto::domain::KeyId {
    twinrail_proto::domain::KeyId(u128::from(number).to_be_bytes())
}

/// `web-1/eth0=MAC@57`, `db/hba0=WWPN+WWNN@58`: what a server has, and the adapter's number.
fn rests(words: &mut Line<'_>) -> Operation {
    let (mut macs, mut wwns) = (Vec::new(), Vec::new());
    for (adapter, text) in words.pairs() {
        let (profile, adapter) = adapter.split_once('/').expect("profile/adapter");
        let (identities, id) = text.split_once('@').expect("identities@id");
        let former = |kind: &str, node, san| Former {
            adapter: format!("profiles/{profile}/{kind}/{adapter}"),
            id: AdapterId(parse(id)),
            node,
            san,
        };
        match identities.split_once('+') {
            None => macs.push((parse(identities), former("vnics", false, None))),
            Some((wwpn, wwnn)) => {
                let names = [(wwpn, false), (wwnn, true)];
                wwns.extend(names.map(|(it, node)| (parse(it), former("vhbas", node, Some(name("fast"))))));
            }
        }
    }
    Operation::Rest { macs, wwns }
}

fn timing(words: &mut Line<'_>) -> Timing {
    Timing {
        hello_interval_ms: parse(words.next()),
        missed_hellos: parse(words.next()),
        director_lost_after_ms: parse(words.next()),
        lease_ms: parse(words.next()),
    }
}

fn parse_networks(verb: &str, words: &mut Line<'_>, state: &State, if_match: Option<Revision>) -> Operation {
    match verb {
        "lan" => Operation::CreateLan(lan(words)),
        "update-lan" => Operation::UpdateLan { lan: lan(words), if_match },
        "san" => Operation::CreateSan(san(words)),
        "update-san" => Operation::UpdateSan { san: san(words), if_match },
        "pool" => Operation::CreatePool(pool(words)),
        "release-pool" => Operation::ReleasePool { pool: words.name() },
        "update-pool" => Operation::UpdatePool { pool: pool(words), if_match },
        "qos" => Operation::CreateQosPolicy(qos(words)),
        "update-qos" => Operation::UpdateQosPolicy { policy: qos(words), if_match },
        "list" => Operation::CreateAccessList(access_list(words)),
        "update-list" => Operation::UpdateAccessList { list: access_list(words), if_match },
        "enforce" => Operation::EnforceQosPolicies,
        "speeds" => {
            Operation::RecordLinkSpeeds(words.pairs().into_iter().map(|(at, it)| (at.into(), parse(it))).collect())
        }
        "template" => Operation::CreateTemplate(template(words)),
        "update-template" => Operation::UpdateTemplate { template: template(words), if_match },
        "rename" => Operation::Rename { key: key(words.next()), to: words.name(), if_match },
        "delete" => Operation::Delete { key: key(words.next()), if_match },
        _ if verb.ends_with("vnic") || verb.ends_with("vhba") => parse_adapters(verb, words, if_match),
        _ => parse_profiles(verb, words, state, if_match),
    }
}

fn parse_adapters(verb: &str, words: &mut Line<'_>, if_match: Option<Revision>) -> Operation {
    let (profile, name) = words.adapter();
    let kind = if verb.ends_with("vnic") { AdapterKind::Vnic } else { AdapterKind::Vhba };
    match verb {
        "vnic" => Operation::CreateVnic { profile, name, spec: vnic(words.next()), if_match },
        "update-vnic" => Operation::UpdateVnic { profile, name, spec: vnic(words.next()), if_match },
        "delete-vnic" => Operation::DeleteVnic { profile, name, if_match },
        "vhba" => Operation::CreateVhba { profile, name, spec: vhba(words.next()), if_match },
        "update-vhba" => Operation::UpdateVhba { profile, name, spec: vhba(words.next()), if_match },
        "delete-vhba" => Operation::DeleteVhba { profile, name, if_match },
        "rename-vnic" | "rename-vhba" => Operation::RenameAdapter { profile, kind, name, to: words.name(), if_match },
        _ => panic!("unknown verb {verb}"),
    }
}

fn parse_profiles(verb: &str, words: &mut Line<'_>, state: &State, if_match: Option<Revision>) -> Operation {
    match verb {
        "profile" => Operation::CreateProfile { name: words.name(), spec: profile(words) },
        "delete-profile" => Operation::DeleteProfile { name: words.name(), if_match },
        "bind" => {
            let (profile, server) = (words.name(), words.name());
            let homes = homes(words, state, Some(&profile));
            Operation::BindProfile { profile, server, homes, if_match }
        }
        "release" => {
            let profile = words.name();
            Operation::ReleaseProfile { profile, to: words.next_plain().map(name), if_match }
        }
        "defer" => {
            let profile = words.name();
            let release = PendingRelease { to: words.next_plain().map(name), force: false, stopping_since: None };
            Operation::DeferRelease { profile, release, if_match }
        }
        "update-profile" => Operation::UpdateProfile {
            name: words.name(),
            application: application(words),
            if_match,
            description: Default::default(),
        },
        "move" => Operation::AdvanceMove { profile: words.name(), step: move_step(words), if_match },
        "claim" => {
            let profile = words.name();
            let if_match = if_match.unwrap_or(state.profiles()[&profile].modified);
            let disks = std::iter::from_fn(|| words.option("disk")).collect();
            let sources = state.profiles()[&profile].value.mount_sources();
            let volumes =
                words.option("volume").map(|name| Volume { source: sources[0].1, name: Some(name), target: None });
            Operation::Claim {
                profile,
                claims: Claims { disks, ..Claims::default() },
                if_match,
                volumes: Vec::from_iter(volumes),
                luns: LunClaims::default(),
            }
        }
        "write" => {
            let (profile, vhba) = words.adapter();
            let found = &state.profiles()[&profile];
            let is_shared = words.flag("key");
            let lun = parse(words.next());
            let lun =
                FoundLun { adapter: found.value.vhbas[&vhba].id, lun, volume: words.next().to_owned(), is_shared };
            let luns = LunClaims { claimed: vec![lun], released: Vec::new() };
            Operation::Claim { profile, claims: Claims::default(), if_match: found.modified, volumes: Vec::new(), luns }
        }
        "accept-lun" => {
            let (profile, vhba) = words.adapter();
            Operation::AcceptLunVolume { profile, vhba, lun: LunNumber::new(parse(words.next())).unwrap(), if_match }
        }
        "accept-volume" => Operation::AcceptVolume { profile: words.name(), mount: words.name(), if_match },
        "cancel" => Operation::CancelRelease { profile: words.name(), if_match },
        "complete" => {
            let (profile, from) = (words.name(), words.next());
            let from = if from == "." { present_server(state, &profile) } else { name(from) };
            let present = state.profiles().get(&profile).map(|profile| profile.modified);
            let revision = words.number("revision").map(Revision).or(present).unwrap_or_default();
            let homes = homes(words, state, Some(&profile));
            Operation::CompleteRelease { profile, from, homes, revision }
        }
        "homes" => change_homes(words, state),
        "carried" => {
            let (failover, director) = (words.name(), words.name());
            let (carrying, announced) = (seen(words, state, "carrying"), seen(words, state, "announced"));
            let committed = words.number("committed");
            Operation::CompleteReceipt { failover, director, carrying, announced, phases: Vec::new(), committed }
        }
        _ => panic!("unknown verb {verb}"),
    }
}

fn change_homes(words: &mut Line<'_>, state: &State) -> Operation {
    let cause_note = words.option("note").unwrap_or_default();
    let (decided_by, lost) = (words.option("receipt"), words.option("lost"));
    let stray = words.option("stray").map(|stray| adapter_id(state, None, &stray));
    let moves = homes(words, state, None);
    let receipt = decided_by.map(|decided_by| {
        let mut receipt = receipt(&decided_by, &moves);
        if let (Some(stray), Some(first)) = (stray, receipt.moves.first_mut()) {
            first.adapter = stray;
        }
        if let Some(director) = lost {
            receipt.cause = FailoverCause::DirectorLost(name(&director));
        }
        Box::new(receipt)
    });
    Operation::ChangeHomes { cause_note, moves, receipt }
}

/// `.`
fn present_server(state: &State, profile: &Name) -> Name {
    let binding = state.profiles().get(profile).and_then(|profile| profile.value.binding.clone());
    binding.map_or_else(|| name("nowhere"), |binding| binding.server)
}

/// `*` and `profile/*` name all adapters of the profile.
fn homes(words: &mut Line<'_>, state: &State, profile: Option<&Name>) -> Vec<HomeMove> {
    let mut moves = Vec::new();
    for (adapter, home) in words.pairs() {
        let owner = adapter.strip_suffix("/*").map(name).or(profile.filter(|_| adapter == "*").cloned());
        match owner {
            Some(owner) => {
                let ids = all_adapters(state, &owner);
                moves.extend(ids.into_iter().map(|id| home_move(state, None, &format!("#{id}"), home)));
            }
            None => moves.push(home_move(state, profile, adapter, home)),
        }
    }
    moves
}

fn all_adapters(state: &State, profile: &Name) -> Vec<AdapterId> {
    let profile = state.profiles().get(profile);
    profile.into_iter().flat_map(|profile| profile.value.adapters().map(|adapter| adapter.id)).collect()
}

/// `carrying=web-1/eth0:500,web-1/eth1:501`
fn seen(words: &mut Line<'_>, state: &State, key: &str) -> Vec<(AdapterId, UnixMillis)> {
    let list = words.option(key).unwrap_or_default();
    let pairs = list.split(',').filter(|pair| !pair.is_empty()).map(|pair| pair.split_once(':').expect("adapter:time"));
    pairs.map(|(adapter, at)| (adapter_id(state, None, adapter), parse(at))).collect()
}

fn rails(words: &mut Line<'_>) -> Option<RailAddresses> {
    let (a, b): (Option<IpAddr>, Option<IpAddr>) =
        (words.option("a").map(|a| parse(&a)), words.option("b").map(|b| parse(&b)));
    a.zip(b).map(|(a, b)| RailAddresses { a, b })
}

fn director(words: &mut Line<'_>) -> Director {
    let name = words.name();
    let id = words.number("id").expect("id=");
    let role = match words.option("role").as_deref() {
        None | Some("active") => DirectorRole::Active,
        Some("spare") => DirectorRole::Spare,
        Some("witness") => DirectorRole::Witness,
        Some(other) => panic!("role {other}"),
    };
    let own = RailAddresses { a: [10, 1, 0, id as u8].into(), b: [10, 2, 0, id as u8].into() };
    Director {
        role,
        id: DirectorId(id),
        admin_state: if words.flag("drained") { AdminState::Drained } else { AdminState::Enabled },
        rails: rails(words).unwrap_or(own),
        api_address: words.option("api").unwrap_or_else(|| format!("{name}.example:7400")),
        store_id: words.option("store"),
        server: words.option("beside").map(|server| parse(&server)),
        labels: labels(words),
        name,
        rail_mbps: speed(words),
        description: Default::default(),
    }
}

fn server(words: &mut Line<'_>) -> Server {
    Server {
        name: words.name(),
        machine_id: words.option("machine"),
        rails: rails(words),
        spare: words.flag("spare"),
        shared_spare: words.flag("shared"),
        evacuated: false,
        maintenance: words.flag("maintenance"),
        max_adapters: words.number("max").unwrap_or(256) as u32,
        forgotten_machines: Vec::new(),
        key: None,
        renamed_from: None,
        labels: labels(words),
        rail_mbps: speed(words),
        description: Default::default(),
    }
}

fn speed(words: &mut Line<'_>) -> Option<u32> {
    words.option("speed").map(|it| parse(&it))
}

fn lan(words: &mut Line<'_>) -> Lan {
    Lan {
        name: words.name(),
        port_mbps: speed(words),
        limits: limits(words),
        uplinks: uplinks(words),
        description: Default::default(),
    }
}

fn san(words: &mut Line<'_>) -> SanSpec {
    let allowed_wwn_pools = entries(&words.option("pools").unwrap_or_default());
    let driver = words.option("driver").map(|driver| name(&driver));
    SanSpec { allowed_wwn_pools, driver, ..SanSpec::plain(words.name(), san_uplinks(words)) }
}

fn uplinks(words: &mut Line<'_>) -> BTreeMap<Name, String> {
    words.pairs().into_iter().map(|(director, port)| (name(director), port.to_owned())).collect()
}

/// A word stands for the target of that name.
fn san_uplinks(words: &mut Line<'_>) -> BTreeMap<Name, SanPort> {
    let port = |target: String| parse(&format!("iscsi://192.0.2.7:3260/iqn.{target}"));
    uplinks(words).into_iter().map(|(director, target)| (director, port(target))).collect()
}

fn pool(words: &mut Line<'_>) -> Pool {
    let name = words.name();
    let quarantine_seconds = words.number("quarantine").unwrap_or(0);
    let ranges = match (words.option("mac"), words.option("wwn")) {
        (Some(ranges), None) => PoolRanges::Mac(list(&ranges)),
        (None, Some(ranges)) => PoolRanges::Wwn(list(&ranges)),
        _ => PoolRanges::Ip(list(&words.option("ip").expect("mac=, wwn= or ip="))),
    };
    Pool { name, ranges, quarantine_seconds, description: Default::default() }
}

fn list<T: std::str::FromStr<Err: std::fmt::Debug>>(ranges: &str) -> Vec<(T, T)> {
    let ranges = ranges.split(',').filter(|range| !range.is_empty());
    ranges.map(|range| range.split_once('-').expect("first-last")).map(|(a, b)| (parse(a), parse(b))).collect()
}

fn qos(words: &mut Line<'_>) -> QosPolicy {
    QosPolicy {
        name: words.name(),
        min_mbps: words.number("min").unwrap_or(0) as u32,
        max_mbps: words.number("max").unwrap_or(0) as u32,
        burst_kib: words.number("burst").unwrap_or(0) as u32,
        priority: words.number("priority").unwrap_or(0) as u8,
        enforced: words.flag("enforced"),
        description: Default::default(),
    }
}

fn template(words: &mut Line<'_>) -> Template {
    let name = words.name();
    let mode = if words.flag("updating") { TemplateMode::Updating } else { TemplateMode::Initial };
    words.flag("initial");
    let application = application(words);
    let mut template = Template {
        name,
        mode,
        vnics: BTreeMap::new(),
        vhbas: BTreeMap::new(),
        application,
        description: Default::default(),
    };
    for (adapter, text) in words.pairs() {
        match adapter.split_once(':').expect("vnic:name or vhba:name") {
            ("vnic", adapter) => drop(template.vnics.insert(self::name(adapter), vnic_template(text))),
            (_, adapter) => drop(template.vhbas.insert(self::name(adapter), vhba_template(text))),
        }
    }
    template
}

fn profile(words: &mut Line<'_>) -> ProfileSpec {
    let template = words.option("template").map(|template| name(&template));
    let (listed_only, application) = (words.flag("listed-only"), application(words));
    let mut spec = ProfileSpec { template, listed_only, application, ..ProfileSpec::default() };
    for (adapter, text) in words.pairs() {
        match adapter.split_once(':').expect("vnic:name or vhba:name") {
            ("vnic", adapter) => drop(spec.vnics.insert(name(adapter), vnic(text))),
            ("mac", adapter) => drop(spec.template_macs.insert(name(adapter), parse(text))),
            ("wwns", adapter) => {
                let (wwpn, wwnn) = text.split_once('+').expect("wwpn+wwnn");
                spec.template_wwns.insert(name(adapter), (parse(wwpn), parse(wwnn)));
            }
            (_, adapter) => drop(spec.vhbas.insert(name(adapter), vhba(text))),
        }
    }
    spec
}

pub fn key(text: &str) -> ResourceKey {
    use ResourceKind::*;
    let (collection, resource) = text.split_once('/').expect("collection/name");
    let kinds = [Director, Server, Lan, San, Pool, QosPolicy, AccessList, Template, Profile, Failover];
    let kind = kinds.into_iter().find(|kind| kind.collection() == collection).expect("a collection");
    ResourceKey { kind, name: name(resource) }
}
