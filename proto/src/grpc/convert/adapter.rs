use std::fmt::Display;
use std::str::FromStr;

use crate::domain::{
    AdapterKind, AllowedMacs, Home, LunChoice, MacSource, Mtu, Name, ResourceKind, Revision, Vhba, VlanId, VlanMode,
    Vnic, VnicSettings, VnicTemplate, WwnSource,
};
use crate::grpc::v1;

use super::{
    Path, Problems, adapter_name, etag, parse_optional_reference, parse_reference, read_restrictions, reference,
    resource_name, write_lun_numbers, write_restrictions,
};

/// `modified` is the revision that changed the profile last.
pub fn write_vnic(profile: &Name, vnic: &Vnic, modified: Revision) -> v1::Vnic {
    let Vnic { name, id, mac, mac_source, settings, home, addresses, device_name } = vnic;
    let mac_source = match mac_source {
        MacSource::Pool(pool) => v1::vnic::MacSource::MacPool(resource_name(ResourceKind::Pool, pool)),
        MacSource::Fixed(mac) => v1::vnic::MacSource::FixedMac(mac.to_string()),
    };
    v1::Vnic {
        name: adapter_name(profile, AdapterKind::Vnic, name),
        adapter_id: id.0,
        mac: mac.to_string(),
        home: Some(write_home(home)),
        addresses: addresses.iter().map(ToString::to_string).collect(),
        device_name: device_name.as_ref().map(Name::to_string).unwrap_or_default(),
        etag: etag(modified),
        // `device` is known to who answers the call; the record does not have it.
        ..vnic_like(write_settings(settings), Some(mac_source))
    }
}

/// A vNIC with the settings of a template's one.
pub fn vnic_like(template: v1::VnicTemplate, mac_source: Option<v1::vnic::MacSource>) -> v1::Vnic {
    let v1::VnicTemplate {
        lan,
        vlan,
        mtu,
        qos_policy,
        allowed_macs,
        ip_pools,
        routes,
        restrictions,
        device_name,
        mac_pool: _,
    } = template;
    v1::Vnic {
        mac_source,
        lan,
        vlan,
        mtu,
        qos_policy,
        allowed_macs,
        ip_pools,
        routes,
        restrictions,
        device_name,
        name: String::new(),
        adapter_id: 0,
        mac: String::new(),
        addresses: Vec::new(),
        home: None,
        etag: String::new(),
        device: None,
    }
}

/// A vHBA with the settings of a template's one.
pub fn vhba_like(template: v1::VhbaTemplate, wwn_source: Option<v1::vhba::WwnSource>) -> v1::Vhba {
    let v1::VhbaTemplate { san, qos_policy, lun_mask, boot_lun, shared_luns, wwn_pool: _ } = template;
    v1::Vhba {
        wwn_source,
        san,
        qos_policy,
        lun_mask,
        boot_lun,
        shared_luns,
        name: String::new(),
        adapter_id: 0,
        wwpn: String::new(),
        wwnn: String::new(),
        home: None,
        etag: String::new(),
        device: None,
        session: None,
        luns: Vec::new(),
        path: None,
        initiator_name: String::new(),
    }
}

/// The settings of a vNIC, as a template has them. The MAC pool and the addresses are left out.
fn settings_of(vnic: v1::Vnic) -> v1::VnicTemplate {
    let v1::Vnic {
        name: _,
        adapter_id: _,
        mac: _,
        mac_source: _,
        lan,
        vlan,
        mtu,
        qos_policy,
        allowed_macs,
        addresses: _,
        ip_pools,
        routes,
        restrictions,
        device_name,
        home: _,
        etag: _,
        device: _,
    } = vnic;
    v1::VnicTemplate {
        lan,
        vlan,
        mtu,
        qos_policy,
        allowed_macs,
        ip_pools,
        routes,
        restrictions,
        device_name,
        mac_pool: String::new(),
    }
}

fn write_settings(settings: &VnicSettings) -> v1::VnicTemplate {
    let VnicSettings { lan, vlan, mtu, qos, allowed_macs, ip_pools, routes, restrictions } = settings;
    v1::VnicTemplate {
        lan: resource_name(ResourceKind::Lan, lan),
        vlan: Some(write_vlan(vlan)),
        mtu: Some(u32::from(mtu.get())),
        qos_policy: reference(ResourceKind::QosPolicy, qos.as_ref()),
        allowed_macs: allowed_macs.words(),
        ip_pools: ip_pools.iter().map(|it| resource_name(ResourceKind::Pool, it)).collect(),
        routes: routes.iter().map(ToString::to_string).collect(),
        restrictions: write_restrictions(restrictions),
        device_name: String::new(),
        mac_pool: String::new(),
    }
}

fn read_settings(message: v1::VnicTemplate, at: &Path<'_>, problems: &mut Problems) -> Option<VnicSettings> {
    let v1::VnicTemplate {
        lan,
        vlan,
        mtu,
        qos_policy,
        allowed_macs,
        ip_pools,
        routes,
        restrictions,
        device_name: _,
        mac_pool: _,
    } = message;
    let lan = parse_reference(ResourceKind::Lan, &lan, &at.field("lan"), problems);
    let vlan = read_vlan(vlan, &at.field("vlan"), problems);
    let mtu = read_mtu(mtu, &at.field("mtu"), problems);
    let qos = parse_optional_reference(ResourceKind::QosPolicy, &qos_policy, &at.field("qos_policy"), problems);
    let allowed_macs = problems.check(&at.field("allowed_macs"), AllowedMacs::parse(&allowed_macs));
    let pool = |it: &String| parse_reference(ResourceKind::Pool, it, &at.field("ip_pools"), problems);
    let ip_pools: Option<_> = ip_pools.iter().map(pool).collect();
    let routes = read_each(&routes, &at.field("routes"), problems);
    let restrictions = read_restrictions(restrictions, &at.field("restrictions"), problems);
    Some(VnicSettings {
        lan: lan?,
        vlan: vlan?,
        mtu: mtu?,
        qos: qos?,
        allowed_macs: allowed_macs?,
        ip_pools: ip_pools?,
        routes: routes?,
        restrictions: restrictions?,
    })
}

/// Parses each text of a list.
pub fn read_each<T: FromStr<Err: Display>>(texts: &[String], at: &Path<'_>, problems: &mut Problems) -> Option<Vec<T>> {
    texts.iter().enumerate().map(|(i, it)| problems.check(&at.index(i), it.parse())).collect()
}

pub fn write_vnic_template(VnicTemplate { settings, mac_pool, device_name }: &VnicTemplate) -> v1::VnicTemplate {
    v1::VnicTemplate {
        mac_pool: resource_name(ResourceKind::Pool, mac_pool),
        device_name: device_name.clone().unwrap_or_default(),
        ..write_settings(settings)
    }
}

pub fn read_vnic_template(message: v1::VnicTemplate, at: &Path<'_>, problems: &mut Problems) -> Option<VnicTemplate> {
    let (pool, device_name) = (message.mac_pool.clone(), Some(message.device_name.clone()).filter(|it| !it.is_empty()));
    let settings = read_settings(message, at, problems);
    let mac_pool = parse_reference(ResourceKind::Pool, &pool, &at.field("mac_pool"), problems);
    Some(VnicTemplate { settings: settings?, mac_pool: mac_pool?, device_name })
}

/// The settings and MAC source of a vNIC. The caller reads its addresses and device name.
pub fn read_vnic(mut message: v1::Vnic, at: &Path<'_>, problems: &mut Problems) -> Option<(VnicSettings, MacSource)> {
    let mac = read_mac_source(message.mac_source.take(), at, problems);
    let settings = read_settings(settings_of(message), at, problems);
    Some((settings?, mac?))
}

/// `modified` is the revision that changed the profile last. What home and agent say of it is left open.
pub fn write_vhba(profile: &Name, vhba: &Vhba, modified: Revision) -> v1::Vhba {
    let Vhba { name, id, wwpn, wwnn, wwn_source, san, qos, luns, home } = vhba;
    let LunChoice { mask, boot, shared } = luns;
    let wwn_source = match wwn_source {
        WwnSource::Pool(pool) => v1::vhba::WwnSource::WwnPool(resource_name(ResourceKind::Pool, pool)),
        WwnSource::Fixed { wwpn, wwnn } => {
            v1::vhba::WwnSource::FixedWwns(v1::FixedWwns { wwpn: wwpn.to_string(), wwnn: wwnn.to_string() })
        }
    };
    v1::Vhba {
        name: adapter_name(profile, AdapterKind::Vhba, name),
        adapter_id: id.0,
        wwpn: wwpn.to_string(),
        wwnn: wwnn.to_string(),
        wwn_source: Some(wwn_source),
        san: resource_name(ResourceKind::San, san),
        qos_policy: reference(ResourceKind::QosPolicy, qos.as_ref()),
        home: Some(write_home(home)),
        etag: etag(modified),
        lun_mask: write_lun_numbers(mask),
        boot_lun: boot.map(|lun| lun.get().into()),
        shared_luns: write_lun_numbers(shared),
        ..Default::default()
    }
}

fn write_home(home: &Home) -> v1::Home {
    let Home { director, epoch, successors: _, fallbacks } = home;
    let director_name = |name| resource_name(ResourceKind::Director, name);
    v1::Home {
        director: reference(ResourceKind::Director, director.as_ref()),
        epoch: epoch.0,
        successors: home.fit_successors().map(director_name).collect(),
        fallbacks: fallbacks.iter().map(director_name).collect(),
    }
}

fn read_mac_source(source: Option<v1::vnic::MacSource>, at: &Path<'_>, problems: &mut Problems) -> Option<MacSource> {
    match source {
        Some(v1::vnic::MacSource::MacPool(pool)) => {
            parse_reference(ResourceKind::Pool, &pool, &at.field("mac_pool"), problems).map(MacSource::Pool)
        }
        Some(v1::vnic::MacSource::FixedMac(mac)) => {
            problems.check(&at.field("fixed_mac"), mac.parse()).map(MacSource::Fixed)
        }
        None => {
            problems.add(&at.field("mac_pool"), "either a MAC pool or a fixed MAC is required");
            None
        }
    }
}

pub fn read_wwn_source(
    source: Option<v1::vhba::WwnSource>,
    at: &Path<'_>,
    problems: &mut Problems,
) -> Option<WwnSource> {
    match source {
        Some(v1::vhba::WwnSource::WwnPool(pool)) => {
            parse_reference(ResourceKind::Pool, &pool, &at.field("wwn_pool"), problems).map(WwnSource::Pool)
        }
        Some(v1::vhba::WwnSource::FixedWwns(v1::FixedWwns { wwpn, wwnn })) => {
            let at = at.field("fixed_wwns");
            let wwpn = problems.check(&at.field("wwpn"), wwpn.parse());
            let wwnn = problems.check(&at.field("wwnn"), wwnn.parse());
            Some(WwnSource::Fixed { wwpn: wwpn?, wwnn: wwnn? })
        }
        None => {
            problems.add(&at.field("wwn_pool"), "either a WWN pool or fixed WWNs are required");
            None
        }
    }
}

/// None is the default MTU; a 0 that somebody gave is a number like others, and out of range.
pub fn read_mtu(mtu: Option<u32>, at: &Path<'_>, problems: &mut Problems) -> Option<Mtu> {
    mtu.map_or(Some(Mtu::DEFAULT), |bytes| problems.check(at, Mtu::try_from(bytes)))
}

fn write_vlan(vlan: &VlanMode) -> v1::Vlan {
    let mode = match vlan {
        VlanMode::Native => v1::vlan::Mode::Native(v1::vlan::Native {}),
        VlanMode::Access(vlan) => v1::vlan::Mode::Access(u32::from(vlan.get())),
        VlanMode::Trunk(vlans) => {
            v1::vlan::Mode::Trunk(v1::vlan::Trunk { vlans: vlans.iter().map(|vlan| u32::from(vlan.get())).collect() })
        }
    };
    v1::Vlan { mode: Some(mode) }
}

/// None and an empty message are the native mode.
pub fn read_vlan(vlan: Option<v1::Vlan>, at: &Path<'_>, problems: &mut Problems) -> Option<VlanMode> {
    let v1::Vlan { mode } = vlan.unwrap_or_default();
    match mode {
        None | Some(v1::vlan::Mode::Native(v1::vlan::Native {})) => Some(VlanMode::Native),
        Some(v1::vlan::Mode::Access(vlan)) => {
            problems.check(&at.field("access"), VlanId::try_from(vlan)).map(VlanMode::Access)
        }
        Some(v1::vlan::Mode::Trunk(v1::vlan::Trunk { vlans })) => {
            read_trunk(&vlans, &at.field("trunk").field("vlans"), problems)
        }
    }
}

fn read_trunk(vlans: &[u32], at: &Path<'_>, problems: &mut Problems) -> Option<VlanMode> {
    let read = |(i, &vlan): (usize, &u32)| problems.check(&at.index(i), VlanId::try_from(vlan));
    let trunk = VlanMode::Trunk(vlans.iter().enumerate().map(read).collect::<Option<_>>()?);
    problems.check(at, trunk.check())?;
    Some(trunk)
}
