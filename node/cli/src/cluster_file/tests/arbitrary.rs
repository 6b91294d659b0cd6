//! Random cluster files.

use std::collections::BTreeMap;

use proptest::collection::{btree_map, btree_set, vec};
use proptest::option::of;
use proptest::prelude::*;
use twinrail_proto::domain::{
    Application, LunNumber, MacAddress, Mount, Mtu, Name, OnFailure, OnServerLoss, SanFence, Settings, TemplateMode,
    VlanId, Wwn,
};

use crate::bandwidth::Speed;
use crate::cluster_file::ClusterFile;
use crate::cluster_file::entries::{AccessList, Chap, Disk, Lan, Pool, Profile, Qos, San, Template, Vhba, Vnic};
use crate::cluster_file::values::{Block, Mask, Quarantine, Range, Size};

fn name() -> impl Strategy<Value = Name> {
    "[a-z]([a-z0-9-]{0,4}[a-z0-9])?".prop_map(|it| it.parse().unwrap())
}

fn mac() -> impl Strategy<Value = MacAddress> {
    (0u64..1 << 40).prop_map(|it| MacAddress::from_u64(0x02 << 40 | it).unwrap())
}

fn wwn() -> impl Strategy<Value = Wwn> {
    (0u64..1 << 60).prop_map(|it| Wwn::new(5 << 60 | it).unwrap())
}

fn vlan() -> impl Strategy<Value = VlanId> {
    (1u16..=4094).prop_map(|it| VlanId::new(it).unwrap())
}

fn lun() -> impl Strategy<Value = LunNumber> {
    (0u32..16384).prop_map(|it| LunNumber::new(it).unwrap())
}

#[allow(clippy::needless_update, reason = "a new setting needs no line here")]
fn vnic() -> impl Strategy<Value = Vnic> {
    let mtu = (1280u16..=9000).prop_map(|it| Mtu::new(it).unwrap());
    let listed = vec(mac().prop_map(String::from), 0..3);
    let allowed = prop_oneof![listed, Just(vec!["any".to_owned()])].prop_map(|it| it.try_into().unwrap());
    let parts = (of(mac()), of(name()), of(name()), of(vlan()), btree_set(vlan(), 0..4), mtu, of(name()), allowed);
    let vnic = |(mac, mac_pool, lan, vlan, trunk, mtu, qos, allow_macs)| Vnic {
        allow_macs,
        mac,
        mac_pool,
        lan,
        vlan,
        trunk,
        mtu,
        qos,
        ..Default::default()
    };
    let address = of(btree_set((1u8..255).prop_map(|it| format!("10.0.0.{it}/24").parse().unwrap()), 0..3));
    let route = vec((0u8..).prop_map(|it| format!("10.{it}.0.0/16@10.0.0.1").parse().unwrap()), 0..3);
    let vnic = (parts.prop_map(vnic), address, vec(name(), 0..3), route, of(".{1,9}"))
        .prop_map(|(vnic, address, ip_pool, route, device_name)| Vnic { address, ip_pool, route, device_name, ..vnic });
    (vnic, any::<bool>(), prefixes(), btree_set(mac(), 0..3), of(name())).prop_map(
        |(vnic, enforce_addresses, allow_source, peer, access_list)| Vnic {
            enforce_addresses,
            allow_source,
            peer,
            access_list,
            ..vnic
        },
    )
}

fn prefixes() -> impl Strategy<Value = std::collections::BTreeSet<twinrail_proto::domain::Prefix>> {
    btree_set((0u8..).prop_map(|it| format!("10.{it}.0.0/16").parse().unwrap()), 0..3)
}

fn access_list() -> impl Strategy<Value = AccessList> {
    let rule = any::<u16>().prop_map(|port| format!("allow in tcp from 10.0.0.0/8 port {port}").parse().unwrap());
    vec(rule, 0..3).prop_map(|rule| AccessList { rule, description: String::new() })
}

fn settings() -> impl Strategy<Value = Settings> {
    let on_failure = prop_oneof![Just(OnFailure::Nothing), Just(OnFailure::Restart), Just(OnFailure::Move)];
    let parts = (on_failure, of(1u32..=100), of(name()), any::<[bool; 3]>(), of(0u32..=1_000_000));
    (parts, btree_set(name(), 0..3), 0u64..5_000, 0usize..3).prop_map(
        |(
            (on_failure, max_restarts, apart, [spare_old_server, maintenance, own_network], grace),
            after,
            mebibytes,
            priority,
        )| {
            Settings {
                memory: (mebibytes << 20).try_into().unwrap(),
                priority: twinrail_proto::domain::Priority::ALL[priority],
                after,
                quorum_grace: grace.map(|seconds| seconds.try_into().unwrap()),
                on_failure,
                max_restarts: twinrail_proto::domain::RestartLimit(max_restarts),
                apart,
                spare_old_server,
                maintenance,
                own_network,
            }
        },
    )
}

/// A profile without adapters.
fn application() -> impl Strategy<Value = Profile> {
    let option = "noatime|discard|sync".prop_map(|text| text.parse().unwrap());
    let mount = (name(), lun(), of(1u8..=128), any::<bool>(), btree_set(option, 0..2));
    let mount = mount.prop_map(|(vhba, lun, partition, read_only, options)| {
        let raw = !read_only && options.is_empty() && partition.is_none();
        let format = (!raw && !read_only && partition.is_none()).then(|| "xfs".parse().unwrap());
        Mount { vhba, lun, partition, read_only, options, raw, format, size: None }
    });
    let on_loss = prop_oneof![Just(OnServerLoss::Stay), Just(OnServerLoss::Spare)];
    let labels = btree_map("[a-zA-Z0-9._-]{1,5}", "[a-z0-9.]{1,5}", 0..3);
    (btree_map(name(), mount, 0..3), of(name()), on_loss, labels, any::<bool>(), settings()).prop_map(
        |(mounts, service, on_server_loss, spare_labels, vm, settings)| {
            Profile::default().with_application(Application {
                mounts,
                service,
                on_server_loss,
                spare_labels,
                vm,
                settings,
            })
        },
    )
}

fn vhba() -> impl Strategy<Value = Vhba> {
    let parts = (
        of(wwn()),
        of(wwn()),
        of(name()),
        of(name()),
        btree_set(lun(), 0..4),
        of(lun()),
        btree_set(lun(), 0..2),
        of(name()),
    );
    parts.prop_map(|(wwpn, wwnn, wwn_pool, san, luns, boot_lun, shared_luns, qos)| Vhba {
        wwpn,
        wwnn,
        wwn_pool,
        san,
        luns,
        boot_lun,
        shared_luns,
        qos,
    })
}

fn san() -> impl Strategy<Value = San> {
    let port = "[a-z0-9.]{1,9}".prop_map(|it| format!("iscsi://192.0.2.7:3260/iqn.{it}").parse().unwrap());
    let size = (any::<u32>(), 0..30).prop_map(|(bytes, shift)| Size(u64::from(bytes) << shift));
    let disk = (size, prop_oneof![Just(512), Just(4096)]).prop_map(|(size, it)| Disk { size, block: Block(it) });
    let mask = (wwn(), lun(), name()).prop_map(|(wwpn, lun, disk)| Mask { wwpn, lun, disk });
    let chap = || ".{1,9}".prop_map(|user| Chap { user, secret_file: None });
    let fence = prop_oneof![Just(SanFence::LunReset), Just(SanFence::Login)];
    let parts = (btree_map(name(), port, 0..3), fence, "[a-z0-9.]{0,9}", of(".{1,9}"), any::<(bool, bool)>());
    (parts, btree_map(name(), disk, 0..3), btree_set(mask, 0..3), of(chap()), btree_map(wwn(), chap(), 0..3)).prop_map(
        |((uplink, fence, initiator_prefix, chap_user, digests), disk, mask, target_chap, vhba_chap)| {
            let (header_digest, data_digest) = digests;
            San {
                uplink,
                fence,
                initiator_prefix,
                chap_user,
                target_chap,
                vhba_chap,
                header_digest,
                data_digest,
                disk,
                mask,
                ..Default::default()
            }
        },
    )
}

fn pool() -> impl Strategy<Value = Pool> {
    let macs = vec((mac(), mac()).prop_map(|(first, last)| Range(first, last)), 0..3);
    let wwns = vec((wwn(), wwn()).prop_map(|(first, last)| Range(first, last)), 0..3);
    (macs, wwns, any::<u32>()).prop_map(|(mac_range, wwn_range, seconds)| {
        let quarantine = Quarantine(std::time::Duration::from_secs(seconds.into()));
        let ip_range = (0..seconds % 3).map(|it| format!("2001:db8::{it}:1-2001:db8::{it}:ff/64").parse().unwrap());
        Pool { mac_range, wwn_range, ip_range: ip_range.collect(), quarantine, description: String::new() }
    })
}

/// Each value that the format can hold, whether it makes sense or not.
pub fn file() -> impl Strategy<Value = ClusterFile> {
    let lan = (of(".{0,9}"), btree_map(name(), ".{0,9}", 0..3), 0..30u32).prop_map(|(port, uplink, speed)| Lan {
        port,
        uplink,
        port_speed: Speed(speed * 500),
        ..Lan::default()
    });
    let lan = (lan, vlan(), prefixes(), of(name())).prop_map(|(lan, vlan, allowed_prefixes, access_list)| Lan {
        allowed_vlans: format!("native,{vlan}").parse().unwrap(),
        allowed_prefixes,
        access_list,
        ..lan
    });
    let qos =
        (any::<[u32; 4]>(), "[!-~äß]{0,9}").prop_map(|([min_mbps, max_mbps, burst_kib, priority], description)| Qos {
            description,
            min_mbps,
            max_mbps,
            burst_kib,
            priority,
        });
    let (vnics, vhbas) = (|| btree_map(name(), vnic(), 0..3), || btree_map(name(), vhba(), 0..3));
    let mode = prop_oneof![Just(TemplateMode::Initial), Just(TemplateMode::Updating)];
    let template = (mode, vnics(), vhbas(), application()).prop_map(|(mode, vnic, vhba, it)| Template {
        mode,
        vnic,
        vhba,
        ..Template::of_application(it.application())
    });
    let profile = (of(name()), of(vnics()), of(vhbas()), application());
    let profile = profile.prop_map(|(template, vnic, vhba, it)| Profile { template, vnic, vhba, ..it });
    let networks = (btree_map(name(), lan, 0..3), btree_map(name(), san(), 0..3), btree_map(name(), pool(), 0..3));
    let others = (btree_map(name(), qos, 0..3), btree_map(name(), template, 0..3), btree_map(name(), profile, 0..3));
    let lists = btree_map(name(), access_list(), 0..3);
    (networks, others, lists).prop_map(|((lan, san, pool), (qos, template, profile), access_list)| ClusterFile {
        name: None,
        access_list,
        lan,
        san,
        pool,
        qos,
        template,
        profile,
        server: BTreeMap::new(),
    })
}

/// One that a cluster can have: two templates that are copied, profiles with some of their adapters and others, and identities in any order.
pub fn cluster() -> impl Strategy<Value = ClusterFile> {
    let adapters = btree_map(0u8..4, of(vlan()), 0..4);
    let profiles = vec((of(0u8..2), adapters), 0..6);
    (profiles, Just((0u64..24).collect::<Vec<_>>()).prop_shuffle()).prop_map(|(profiles, order)| {
        let mut macs = order.into_iter().map(|it| MacAddress::from_u64(0x02_00_00_00_00_00 + it).unwrap());
        let vnic = |vlan, mac, mac_pool| Vnic { lan: "prod".parse().ok(), vlan, mac, mac_pool, ..Default::default() };
        let named = |prefix: &str, number: u8| -> Name { format!("{prefix}{number}").parse().unwrap() };
        let template = |last| {
            let drawn = || vnic(None, None, "macs".parse().ok());
            Template { vnic: (0..last).map(|it| (named("eth", it), drawn())).collect(), ..Default::default() }
        };
        let profile = |(template, adapters): (Option<u8>, BTreeMap<u8, Option<VlanId>>)| {
            let vnics: BTreeMap<_, _> =
                adapters.into_iter().map(|(it, vlan)| (named("eth", it), vnic(vlan, macs.next(), None))).collect();
            let listed = !vnics.is_empty() || template.is_some();
            Profile { template: template.map(|it| named("t", it)), vnic: listed.then_some(vnics), ..Default::default() }
        };
        let profile: BTreeMap<_, _> = (0u8..).map(|it| named("p", it)).zip(profiles.into_iter().map(profile)).collect();
        let first = MacAddress::from_u64(0x02_00_00_00_00_00).unwrap();
        let pool = Pool {
            mac_range: vec![Range(first, MacAddress::from_u64(0x02_00_00_00_ff_ff).unwrap())],
            ..Default::default()
        };
        ClusterFile {
            lan: [("prod".parse().unwrap(), Lan::default())].into(),
            pool: [("macs".parse().unwrap(), pool)].into(),
            template: [(named("t", 0), template(2)), (named("t", 1), template(3))].into(),
            profile,
            ..Default::default()
        }
    })
}

/// Profiles of an updating template with an IP pool. They have the pool's addresses in any order, and their own
/// settings.
pub fn applications() -> impl Strategy<Value = ClusterFile> {
    let own = vec((application(), of(Just("own0".to_owned()))), 0..6);
    (own, Just(Vec::from_iter(100..108)).prop_shuffle()).prop_map(|(own, hosts)| {
        let mut file = super::read(
            r#"lan.prod = {}
            pool.macs.mac_range = ["02:00:00:00:00:00-02:00:00:00:00:ff"]
            pool.ips.ip_range = ["10.0.0.100-10.0.0.199/24"]
            template.t.mode = "updating"
            template.t.spare_label.inherited = "yes"
            template.t.vnic.eth0 = { lan = "prod", mac_pool = "macs", ip_pool = ["ips"], device_name = "{profile}-0" }"#,
        );
        let count = own.len();
        for (number, ((profile, device_name), host)) in own.into_iter().zip(hosts).enumerate() {
            let mac = MacAddress::from_u64(0x02_00_00_00_00_00 + number as u64).ok();
            let address = Some([format!("10.0.0.{host}/24").parse().unwrap()].into());
            let vnic = Some([("eth0".parse().unwrap(), Vnic { mac, address, device_name, ..Default::default() })].into());
            // Later profiles, so that the order of the file is the wrong one.
            let later = (number + 1..count).take(profile.after.iter().flatten().count());
            let after = later.map(|number| format!("p{number}").parse().unwrap()).collect();
let after = Some(after).filter(|names: &std::collections::BTreeSet<Name>| !names.is_empty());
            let profile = Profile { template: "t".parse().ok(), vnic, mount: BTreeMap::new(), after, ..profile };
            file.profile.insert(format!("p{number}").parse().unwrap(), profile);
        }
        file
    })
}
