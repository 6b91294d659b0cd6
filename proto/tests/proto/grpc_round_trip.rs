//! Round trips: every domain value that clients can write returns unchanged from its message, whatever its stamp.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use proptest::prelude::*;
use twinrail_proto::domain::*;
use twinrail_proto::grpc::convert::*;

fn name() -> impl Strategy<Value = Name> {
    "[a-z]([a-z0-9-]{0,8}[a-z0-9])?".prop_map(|text| Name::new(text).unwrap())
}

fn description() -> Description {
    "Rack 7, <b>Zürich</b>".parse().unwrap()
}

fn mac() -> impl Strategy<Value = MacAddress> {
    (1u64..1 << 48).prop_filter_map("group bit", |number| MacAddress::from_u64(number).ok())
}

fn wwn() -> impl Strategy<Value = Wwn> {
    (0u64..1 << 60).prop_map(|number| Wwn::new(5 << 60 | number).unwrap())
}

fn rails() -> impl Strategy<Value = RailAddresses> {
    let v4 = (1u32..0xe000_0000, 1u32..0xe000_0000).prop_map(|(a, b)| (IpAddr::V4(a.into()), IpAddr::V4(b.into())));
    let v6 = (1u128..1 << 120, 1u128..1 << 120).prop_map(|(a, b)| (IpAddr::V6(a.into()), IpAddr::V6(b.into())));
    prop_oneof![v4, v6].prop_filter("two networks", |(a, b)| a != b).prop_map(|(a, b)| RailAddresses { a, b })
}

fn role() -> impl Strategy<Value = DirectorRole> {
    prop::sample::select(vec![DirectorRole::Active, DirectorRole::Spare, DirectorRole::Witness])
}

fn director() -> impl Strategy<Value = Director> {
    let state = prop::sample::select(vec![AdminState::Enabled, AdminState::Drained]);
    (name(), 1u64.., role(), state, rails(), "[a-z]{1,9}:[1-9][0-9]{0,3}").prop_map(
        |(name, id, role, admin_state, rails, api_address)| Director {
            name,
            id: DirectorId(id),
            role,
            admin_state,
            rails,
            api_address,
            store_id: None,
            server: None,
            labels: Default::default(),
            rail_mbps: None,
            description: description(),
        },
    )
}

fn labels() -> impl Strategy<Value = Labels> {
    prop::collection::btree_map("[a-z]{1,5}", "[a-z0-9]{1,5}", 0..3)
}

fn server() -> impl Strategy<Value = Server> {
    let most = MAX_ADAPTERS_PER_SERVER as u32;
    (name(), prop::option::of("[a-f0-9]{1,32}"), prop::option::of(rails()), any::<bool>(), 1..=most, labels()).prop_map(
        |(name, machine_id, rails, spare, max_adapters, labels)| Server {
            labels,
            name,
            machine_id,
            rails,
            spare,
            max_adapters,
            shared_spare: !spare && max_adapters % 2 == 0,
            evacuated: false,
            maintenance: max_adapters % 3 == 0,
            forgotten_machines: Vec::new(),
            key: None,
            renamed_from: None,
            rail_mbps: None,
            description: description(),
        },
    )
}

fn ordered<T: PartialOrd + std::fmt::Debug>(one: impl Strategy<Value = (T, T)>) -> impl Strategy<Value = Vec<(T, T)>> {
    prop::collection::vec(one.prop_map(|(a, b)| if a <= b { (a, b) } else { (b, a) }), 0..4)
}

fn pool() -> impl Strategy<Value = Pool> {
    let ranges = prop_oneof![
        ordered((mac(), mac())).prop_map(PoolRanges::Mac),
        ordered((wwn(), wwn())).prop_map(PoolRanges::Wwn)
    ];
    (name(), ranges, 0u64..1_000_000).prop_map(|(name, ranges, quarantine_seconds)| Pool {
        name,
        ranges,
        quarantine_seconds,
        description: description(),
    })
}

fn qos_policy() -> impl Strategy<Value = QosPolicy> {
    (name(), any::<u32>(), any::<u32>(), any::<u32>(), 0u8..8).prop_map(|(name, a, b, burst_kib, priority)| {
        let (min_mbps, max_mbps) = if b == 0 { (a, 0) } else { (a.min(b), a.max(b)) };
        QosPolicy { name, min_mbps, max_mbps, burst_kib, priority, enforced: false, description: description() }
    })
}

fn vlan() -> impl Strategy<Value = VlanMode> {
    let id = || (1u16..=4094).prop_map(|id| VlanId::new(id).unwrap());
    prop_oneof![
        Just(VlanMode::Native),
        id().prop_map(VlanMode::Access),
        prop::collection::btree_set(id(), 1..=MAX_TRUNK_VLANS).prop_map(VlanMode::Trunk)
    ]
}

fn mtu() -> impl Strategy<Value = Mtu> {
    (1280u16..=9000).prop_map(|octets| Mtu::new(octets).unwrap())
}

fn vnic_settings() -> impl Strategy<Value = VnicSettings> {
    let lists = vec![&[][..], &["any"], &["00:00:5e:00:01:01", "02:00:00:00:00:07"]];
    let allowed = prop::sample::select(lists).prop_map(|it| AllowedMacs::parse(it).unwrap());
    let routes = prop::sample::subsequence(vec!["default via 10.0.0.1", "192.0.2.0/24", "fd00::/8 via fe80::1"], 0..3);
    let parts = (name(), vlan(), mtu(), prop::option::of(name()), allowed, prop::option::of(name()), routes);
    (parts, restrictions()).prop_map(|((lan, vlan, mtu, qos, allowed_macs, pool, routes), restrictions)| {
        let (ip_pools, routes) = (Vec::from_iter(pool), routes.iter().map(|it| it.parse().unwrap()).collect());
        VnicSettings { lan, vlan, mtu, qos, allowed_macs, ip_pools, routes, restrictions }
    })
}

fn restrictions() -> impl Strategy<Value = Restrictions> {
    let prefix =
        prop::sample::select(vec!["10.0.0.5", "10.8.0.0/16", "2001:db8::/64"]).prop_map(|it| it.parse().unwrap());
    let sources = prop::collection::btree_set(prefix, 0..3);
    let parts = (any::<bool>(), sources, prop::collection::btree_set(mac(), 0..3), prop::option::of(name()));
    parts.prop_map(|(enforce_addresses, allowed_sources, peers, access_list)| Restrictions {
        enforce_addresses,
        allowed_sources,
        peers,
        access_list,
    })
}

fn limits() -> impl Strategy<Value = LanLimits> {
    let parts =
        (restrictions(), prop::sample::select(vec!["", "native,10-20"]), prop::collection::btree_set(name(), 0..3));
    parts.prop_map(|(restrictions, vlans, allowed_mac_pools)| {
        let Restrictions { enforce_addresses, allowed_sources: allowed_prefixes, peers, access_list } = restrictions;
        let allowed_vlans = vlans.parse().unwrap();
        LanLimits { allowed_vlans, allowed_mac_pools, allowed_prefixes, enforce_addresses, peers, access_list }
    })
}

fn vnic_template() -> impl Strategy<Value = VnicTemplate> {
    (vnic_settings(), name(), prop::option::of(Just("{profile}-0".to_owned())))
        .prop_map(|(settings, mac_pool, device_name)| VnicTemplate { settings, mac_pool, device_name })
}

fn lun() -> impl Strategy<Value = LunNumber> {
    (0u32..1 << 14).prop_map(|number| LunNumber::new(number).unwrap())
}

fn luns() -> impl Strategy<Value = LunChoice> {
    prop::collection::btree_set(lun(), 0..4).prop_map(|mask| LunChoice {
        boot: mask.first().copied(),
        shared: mask.iter().copied().skip(2).collect(),
        mask,
    })
}

/// Without a CHAP secret, which no message gives back.
fn san() -> impl Strategy<Value = San> {
    let port = (prop::collection::btree_set(any::<std::net::SocketAddrV4>(), 1..4), "iqn[.][a-z0-9:-]{1,20}")
        .prop_filter("ports", |it| it.0.iter().all(|it| it.port() != 0))
        .prop_map(|(portals, target)| IscsiPort { portals: portals.into_iter().map(Into::into).collect(), target });
    let ports = prop::collection::btree_map(name(), port, 0..3);
    let folder = prop::option::of((name(), "/[a-z/]{1,20}"));
    let disk = (1u64.., prop::sample::select(vec![512, 4096]));
    let disks = prop::collection::btree_map(name(), disk, 0..3);
    let masks = prop::collection::btree_map(wwn(), prop::collection::btree_map(lun(), name(), 1..3), 0..3);
    let fence = prop::sample::select(vec![SanFence::LunReset, SanFence::Login]);
    (name(), ports, folder, fence, any::<(bool, bool)>(), disks, masks).prop_map(
        |(name, ports, folder, fence, digests, disks, masks)| {
            let disks =
                disks.into_iter().map(|(name, (octets, block_length))| (name, SanDisk { octets, block_length }));
            let digests = SanDigests { header: digests.0, data: digests.1 };
            let (login, files) =
                (IscsiLogin { digests, ..Default::default() }, SanFiles { disks: disks.collect(), masks });
            let kind = match folder {
                Some((director, folder)) => SanKind::Files { director, folder: folder.into(), files },
                None if ports.is_empty() => SanKind::Unreached { login, files },
                None => SanKind::Iscsi { ports, login },
            };
            San {
                allowed_wwn_pools: [name.clone()].into(),
                name,
                fence,
                kind,
                description: description(),
                driver: None,
            }
        },
    )
}

fn vhba_template() -> impl Strategy<Value = VhbaTemplate> {
    (name(), prop::option::of(name()), name(), luns()).prop_map(|(san, qos, wwn_pool, luns)| VhbaTemplate {
        san,
        qos,
        wwn_pool,
        luns,
    })
}

fn settings() -> impl Strategy<Value = Settings> {
    let on_failure = prop::sample::select(vec![OnFailure::Nothing, OnFailure::Restart, OnFailure::Move]);
    let grace = prop::option::of((0u32..=1_000_000).prop_map(|seconds| seconds.try_into().unwrap()));
    let after = prop::collection::btree_set(name(), 0..3);
    let parts =
        (on_failure, prop::option::of(1..=MAX_RESTARTS), prop::option::of(name()), any::<[bool; 3]>(), grace, after);
    let memory = prop_oneof![Just(0), 1u64 << 20..1 << 50].prop_map(|bytes| Memory::try_from(bytes).unwrap());
    let parts = (parts, memory, prop::sample::select(Priority::ALL.to_vec()));
    parts.prop_map(
        |(
            (on_failure, max_restarts, apart, [spare_old_server, maintenance, own_network], quorum_grace, after),
            memory,
            priority,
        )| Settings {
            memory,
            priority,
            quorum_grace,
            on_failure,
            max_restarts: twinrail_proto::domain::RestartLimit(max_restarts),
            apart,
            spare_old_server,
            maintenance,
            own_network,
            after,
        },
    )
}

fn application() -> impl Strategy<Value = Application> {
    let options =
        prop::collection::btree_set("noatime|discard".prop_map(|text| text.parse::<MountOption>().unwrap()), 0..2);
    let mount = (name(), lun(), prop::option::of(1u8..=128), any::<bool>(), options).prop_map(
        |(vhba, lun, partition, read_only, options)| {
            let raw = !read_only && options.is_empty() && partition.is_none();
            let format = (!raw && !read_only && partition.is_none()).then(|| "xfs".parse().unwrap());
            Mount { vhba, lun, partition, read_only, options, raw, format, size: None }
        },
    );
    let on_loss = prop::sample::select(vec![OnServerLoss::Stay, OnServerLoss::Spare]);
    (
        prop::collection::btree_map(name(), mount, 0..3),
        prop::option::of(name()),
        on_loss,
        labels(),
        any::<bool>(),
        settings(),
    )
        .prop_map(|(mounts, service, on_server_loss, spare_labels, vm, settings)| Application {
            settings,
            mounts,
            service,
            on_server_loss,
            spare_labels,
            vm,
        })
}

fn template() -> impl Strategy<Value = Template> {
    let mode = prop::sample::select(vec![TemplateMode::Initial, TemplateMode::Updating]);
    let vnics = prop::collection::btree_map(name(), vnic_template(), 0..4);
    let vhbas = prop::collection::btree_map(name(), vhba_template(), 0..4);
    (name(), mode, vnics, vhbas, application()).prop_map(|(name, mode, vnics, vhbas, application)| Template {
        name,
        mode,
        vnics,
        vhbas,
        application,
        description: description(),
    })
}

fn uplinks() -> impl Strategy<Value = BTreeMap<Name, String>> {
    prop::collection::btree_map(name(), "[a-z0-9.]{1,13}x", 0..5)
}

fn stamp() -> impl Strategy<Value = Stamp> {
    (any::<u64>(), any::<u64>(), any::<u64>()).prop_map(|(modified, created_at, modified_at)| Stamp {
        modified: Revision(modified),
        created_at,
        modified_at,
    })
}

/// Reads a message whose name is `name`, and expects nothing wrong with it.
macro_rules! read {
    ($read:ident, $message:expr, $name:expr) => {{
        let mut problems = Problems::default();
        let value = $read($message, $name, &Path::Root("it"), &mut problems);
        problems.finish(value)
    }};
}

proptest! {
    #[test]
    fn directors(value in director(), stamp in stamp()) {
        prop_assert_eq!(read!(read_director, write_director(&value, stamp), value.name.clone()), Ok(value));
    }

    #[test]
    fn what_a_store_claimed_is_no_input(value in director(), store in "[a-z]{8}") {
        let claimed = Director { store_id: Some(store), ..value.clone() };
        let message = write_director(&claimed, Stamp::default());
        prop_assert_eq!(read!(read_director, message, value.name.clone()), Ok(value));
    }

    #[test]
    fn servers(value in server(), stamp in stamp()) {
        prop_assert_eq!(read!(read_server, write_server(&value, stamp), value.name.clone()), Ok(value));
    }

    #[test]
    fn lans(name in name(), uplinks in uplinks(), limits in limits(), stamp in stamp()) {
        let value = Lan { name: name.clone(), uplinks, port_mbps: None, limits, description: description() };
        prop_assert_eq!(read!(read_lan, write_lan(&value, stamp), name), Ok(value));
    }

    #[test]
    fn sans(value in san(), stamp in stamp()) {
        prop_assert_eq!(read!(read_san, write_san(&value, stamp), value.name.clone()), Ok(value.into()));
    }

    #[test]
    fn pools(value in pool(), stamp in stamp()) {
        prop_assert_eq!(read!(read_pool, write_pool(&value, stamp), value.name.clone()), Ok(value));
    }

    #[test]
    fn qos_policies(value in qos_policy(), stamp in stamp()) {
        prop_assert_eq!(read!(read_qos_policy, write_qos_policy(&value, stamp), value.name.clone()), Ok(value));
    }

    #[test]
    fn templates(value in template(), stamp in stamp()) {
        prop_assert_eq!(read!(read_template, write_template(&value, stamp), value.name.clone()), Ok(value));
    }

    /// Whole profiles are only written; what clients give of their adapters is read part by part.
    #[test]
    fn inputs_of_adapters(settings in vnic_settings(), mac in mac(), wwpn in wwn(), wwnn in wwn(), pool in name()) {
        let profile = Name::new("web-1").unwrap();
        let home = Home::default();
        for (mac_source, wwn_source) in [
            (MacSource::Fixed(mac), WwnSource::Fixed { wwpn, wwnn }),
            (MacSource::Pool(pool.clone()), WwnSource::Pool(pool.clone())),
        ] {
            let vnic = Vnic {
                name: Name::new("eth0").unwrap(), id: AdapterId(1), mac, mac_source: mac_source.clone(),
                settings: settings.clone(), home: home.clone(), addresses: Vec::new(), device_name: None,
            };
            let vhba = Vhba {
                name: Name::new("hba0").unwrap(), id: AdapterId(2), wwpn, wwnn, wwn_source: wwn_source.clone(),
                san: pool.clone(), qos: None, luns: LunChoice::default(), home: home.clone(),
            };
            let (mut problems, at) = (Problems::default(), Path::Root("it"));
            let message = write_vnic(&profile, &vnic, Revision(1));
            prop_assert_eq!(read_vnic(message, &at, &mut problems), Some((settings.clone(), mac_source)));
            let message = write_vhba(&profile, &vhba, Revision(1));
            prop_assert_eq!(read_wwn_source(message.wwn_source, &at, &mut problems), Some(wwn_source));
        }
    }

    /// Numbers that no type refuses are refused here, and those it takes mean the same.
    #[test]
    fn any_numbers(vlan in any::<u32>(), mtu in any::<u32>()) {
        use twinrail_proto::grpc::v1;
        let (mut problems, at) = (Problems::default(), Path::Root("it"));
        let message = v1::Vlan { mode: Some(v1::vlan::Mode::Access(vlan)) };
        let expected = (1..=4094).contains(&vlan).then(|| VlanMode::Access(VlanId::new(vlan as u16).unwrap()));
        prop_assert_eq!(read_vlan(Some(message), &at, &mut problems), expected);
        let message = v1::Vlan { mode: Some(v1::vlan::Mode::Trunk(v1::vlan::Trunk { vlans: vec![vlan; 2] })) };
        let expected =
            (1..=4094).contains(&vlan).then(|| VlanMode::Trunk(BTreeSet::from([VlanId::new(vlan as u16).unwrap()])));
        prop_assert_eq!(read_vlan(Some(message), &at, &mut problems), expected);
        let expected = (1280..=9000).contains(&mtu).then(|| Mtu::new(mtu as u16).unwrap());
        prop_assert_eq!(read_mtu(Some(mtu), &at, &mut problems), expected);
    }
}
