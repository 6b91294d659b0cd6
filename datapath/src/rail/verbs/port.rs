//! The choice of a rail's device, port and GID. The rail's address determines what the configuration leaves open.

use std::cmp::Reverse;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use twinrail_datapath_sys::device_of_address;
use twinrail_datapath_sys::interface_index;
use twinrail_datapath_sys::verbs::{Context, GidEntry, GidKind, LinkLayer, Port, Route, device_names};

use super::config::VerbsConfig;
use super::ipoib::Ipoib;

/// 4.096 µs × 2^14 = 67 ms until a packet counts as lost: less makes congested fabrics lose connections (and Soft-RoCE any).
const PACKET_TIMEOUT: u8 = 14;
/// All that verbs allow: with the time above a path that carries nothing breaks after half a second, and hellos have told long before.
const RETRIES: u8 = 7;
/// For ever: that a receiver has no buffer at the moment never breaks a path.
const RECEIVER_RETRIES: u8 = 7;
/// 0.64 ms, as verbs code it.
const RECEIVER_PAUSE: u8 = 12;

/// The port of a rail, ready to be used.
#[derive(Debug)]
pub struct LocalPort {
    pub context: Arc<Context>,
    number: u8,
    link_layer: LinkLayer,
    /// None: packets are addressed by LIDs alone.
    gid_index: Option<u8>,
    pub gid: [u8; 16],
    /// Packets are to be no larger, as verbs number them.
    mtu: Option<u8>,
    service_level: u8,
    traffic_class: u8,
    pkey_index: u16,
    /// The key that was at this index.
    pkey: u16,
    /// The criteria that selected the GID.
    wanted: Wanted,
}

/// What the port's fabric says of it, at one moment: an InfiniBand subnet manager may come after us, and change its mind.
#[derive(Clone, Copy, Debug)]
pub struct LinkState {
    pub lid: u16,
    pub mtu: u8,
}

/// Where an address was looked for.
#[derive(Debug)]
struct Wanted {
    address: IpAddr,
    /// The kernel's number of the net device that has it.
    interface: Option<u32>,
    ipoib: Option<Ipoib>,
    config: VerbsConfig,
}

impl LocalPort {
    pub fn find(address: IpAddr, config: &VerbsConfig) -> io::Result<Self> {
        let wanted = Wanted::new(address, config)?;
        let (context, entry, number) = choose(&wanted)?;
        let port = context.port(number)?;
        let (pkey_index, pkey) = find_partition(&context, number, &port, &wanted)?;
        let mtu = config.mtu.and_then(VerbsConfig::mtu_code);
        if mtu > Some(port.most_mtu) {
            let largest = VerbsConfig::MTUS[usize::from(port.most_mtu.clamp(1, 5)) - 1];
            return Err(io::Error::other(format!(
                "port {number} supports an MTU of at most {largest} bytes; lower the rail's `mtu`"
            )));
        }
        Ok(Self {
            context,
            number,
            link_layer: port.link_layer,
            // Also on InfiniBand, where some ports refuse an address without a GID, and their peers must send one too.
            gid_index: entry.map(|it| it.index),
            gid: entry.map_or([0; 16], |it| it.gid),
            mtu: mtu.or(wanted.ipoib.and_then(|device| device.mtu)),
            service_level: config.service_level,
            traffic_class: config.traffic_class,
            pkey_index,
            pkey,
            wanted,
        })
    }

    /// Fails if the port must be reopened: its device was removed or reset, or its GID or partition table changed.
    pub fn check(&self) -> io::Result<()> {
        if device_names().is_ok_and(|names| !names.iter().any(|it| it == self.context.name())) {
            return Err(io::Error::other("the RDMA device was removed"));
        }
        let best = self.wanted.best(&self.context.gids()?).map(|it| (it.port, it.index, it.gid));
        if self.gid_index.is_some_and(|index| best != Some((self.number, index, self.gid))) {
            return Err(io::Error::other("the GID of the RDMA port changed"));
        }
        if self.context.pkey(self.number, self.pkey_index) != Some(self.pkey) {
            return Err(io::Error::other("the partition table of the RDMA port changed"));
        }
        Ok(())
    }

    /// Describes the port for an operator. Fails if the port is not active.
    pub fn describe(&self) -> io::Result<String> {
        let LinkState { lid, mtu } = self.link()?;
        let text = format!(
            "{} port {}, LID {lid}, partition {:#06x}, GID {}, MTU {}",
            self.context.name(),
            self.number,
            self.pkey,
            std::net::Ipv6Addr::from(self.gid),
            VerbsConfig::MTUS[usize::from(mtu.clamp(1, 5)) - 1]
        );
        match self.context.port(self.number)?.is_active {
            true => Ok(text),
            false => Err(io::Error::other(format!("{text} is not active; check the cable and the subnet manager"))),
        }
    }

    pub fn link(&self) -> io::Result<LinkState> {
        let Port { lid, mtu, .. } = self.context.port(self.number)?;
        Ok(LinkState { lid, mtu: self.mtu.map_or(mtu, |it| it.min(mtu)) })
    }

    /// With packets that both ends take. The peer reads nothing here.
    pub fn route(&self, mtu: u8) -> Route {
        let is_routed = self.link_layer == LinkLayer::Ethernet || self.wanted.config.gid_index.is_some();
        Route {
            hop_limit: if is_routed { 64 } else { 1 },
            port: self.number,
            link_layer: self.link_layer,
            gid_index: self.gid_index,
            pkey_index: self.pkey_index,
            service_level: self.service_level,
            traffic_class: self.traffic_class,
            mtu,
            timeout: PACKET_TIMEOUT,
            retries: RETRIES,
            receiver_retries: RECEIVER_RETRIES,
            receiver_pause: RECEIVER_PAUSE,
            reads: 1,
            remote_reads: false,
        }
    }
}

fn choose(wanted: &Wanted) -> io::Result<(Arc<Context>, Option<GidEntry>, u8)> {
    let names = device_names().map_err(|error| {
        io::Error::new(
            error.kind(),
            format!("RDMA is unavailable: {error}; check that ib_uverbs is loaded and /dev/infiniband exists"),
        )
    })?;
    if names.is_empty() {
        return Err(io::Error::other("this machine has no RDMA device (see `ibv_devices`, `rdma link`)"));
    }
    let Wanted { address, config, .. } = wanted;
    let mut unopened = None;
    for name in names.iter().filter(|it| config.device.as_ref().is_none_or(|device| device == *it)) {
        // A device that fails may have nothing to do with the rail.
        let (context, gids) = match Context::open(name).and_then(|context| context.gids().map(|gids| (context, gids))) {
            Ok(opened) => opened,
            Err(error) => {
                unopened = Some(io::Error::new(error.kind(), format!("cannot open the RDMA device {name}: {error}")));
                continue;
            }
        };
        if let Some(entry) = wanted.best(&gids) {
            return Ok((context, Some(entry), entry.port));
        }
        if config.device.is_some() && context.port(config.port.unwrap_or(1))?.link_layer == LinkLayer::InfiniBand {
            return Ok((context, None, config.port.unwrap_or(1)));
        }
    }
    unopened.map_or(Ok(()), Err)?;
    let known = names.join(", ");
    Err(io::Error::other(match (&config.device, config.gid_index) {
        (Some(device), _) if !names.contains(device) => {
            format!("there is no RDMA device {device:?}; available devices: {known}")
        }
        (Some(device), Some(index)) => format!("the RDMA device {device:?} has no GID at index {index}"),
        (Some(device), None) => format!("the RDMA device {device:?} has no usable GID"),
        (None, _) => {
            format!("no RDMA device has a GID for {address} or its interface; set `device` to one of: {known}")
        }
    }))
}

/// The index of the rail's partition, and the key there. A full member's key is preferred, as by the kernel.
fn find_partition(context: &Context, number: u8, port: &Port, wanted: &Wanted) -> io::Result<(u16, u16)> {
    const FULL_MEMBER: u16 = 0x8000;
    let entry = |index| Some((index, context.pkey(number, index)?));
    match (wanted.config.pkey_index, wanted.ipoib.and_then(|device| device.pkey)) {
        (None, Some(pkey)) => {
            let find = |wanted: u16| (0..port.pkeys).filter_map(entry).find(|(_, key)| *key == wanted);
            find(pkey | FULL_MEMBER).or_else(|| find(pkey & !FULL_MEMBER)).ok_or_else(|| {
                let text = format!(
                    "port {number} is not a member of the rail's partition {pkey:#06x}; check the subnet manager"
                );
                // The subnet manager may come later.
                io::Error::new(io::ErrorKind::NetworkDown, text)
            })
        }
        (index, _) => {
            let index = index.unwrap_or(0);
            entry(index).ok_or_else(|| io::Error::other(format!("port {number} has no partition key at index {index}")))
        }
    }
}

impl Wanted {
    fn new(address: IpAddr, config: &VerbsConfig) -> io::Result<Self> {
        let device = device_of_address(address)?;
        let interface = device.as_ref().and_then(|it| interface_index(it).ok()).map(|it| it as u32);
        Ok(Self { address, interface, ipoib: device.as_deref().and_then(Ipoib::of), config: config.clone() })
    }

    /// The GID to use, if the device has one for this rail.
    fn best(&self, gids: &[GidEntry]) -> Option<GidEntry> {
        let port = |it: &&GidEntry| self.config.port.is_none_or(|port| port == it.port);
        let usable = gids.iter().filter(port).filter(|it| it.gid != [0; 16]);
        match self.config.gid_index {
            Some(index) => {
                usable.copied().find(|it| it.index == index && (self.config.device.is_some() || self.fits(it)))
            }
            None => usable.copied().filter(|it| self.config.device.is_some() || self.fits(it)).max_by_key(|it| {
                (self.has_address(it), self.fits(it), Reverse(it.port), it.kind == GidKind::RoceV2, Reverse(it.index))
            }),
        }
    }

    fn fits(&self, it: &GidEntry) -> bool {
        let is_of_port = it.kind == GidKind::InfiniBand && self.ipoib.is_some_and(|device| it.gid[8..] == device.guid);
        is_of_port || self.has_address(it) || it.interface != 0 && Some(it.interface) == self.interface
    }

    fn has_address(&self, it: &GidEntry) -> bool {
        let bytes = match self.address {
            IpAddr::V4(v4) => v4.to_ipv6_mapped().octets(),
            IpAddr::V6(v6) => v6.octets(),
        };
        it.gid == bytes
    }
}

#[cfg(test)]
mod tests {
    use super::super::ipoib::port_guid;
    use super::*;

    fn entry(port: u8, index: u8, gid: &str, kind: GidKind, interface: u32) -> GidEntry {
        let gid: std::net::Ipv6Addr = gid.parse().unwrap();
        GidEntry { port, index, gid: gid.octets(), kind, interface }
    }

    #[test]
    fn the_gid_of_the_address_is_preferred_and_a_named_device_needs_none() {
        let gids = [
            entry(1, 0, "fe80::1", GidKind::RoceV1, 7),
            entry(1, 1, "fe80::1", GidKind::RoceV2, 7),
            entry(1, 2, "::ffff:10.1.0.1", GidKind::RoceV1, 7),
            entry(1, 3, "::ffff:10.1.0.1", GidKind::RoceV2, 7),
            entry(2, 0, "fe80::2", GidKind::RoceV2, 8),
        ];
        let device = Some("rxe".to_string());
        type Row = (&'static str, Option<u32>, VerbsConfig, Option<(u8, u8)>);
        let table: [Row; 7] = [
            ("10.1.0.1", Some(7), VerbsConfig::default(), Some((1, 3))),
            ("10.9.0.1", Some(7), VerbsConfig::default(), Some((1, 1))),
            ("10.9.0.1", Some(8), VerbsConfig::default(), Some((2, 0))),
            ("10.9.0.1", None, VerbsConfig::default(), None),
            ("10.9.0.1", None, VerbsConfig { device: device.clone(), ..VerbsConfig::default() }, Some((1, 1))),
            (
                "10.9.0.1",
                None,
                VerbsConfig { device: device.clone(), port: Some(2), ..VerbsConfig::default() },
                Some((2, 0)),
            ),
            ("10.1.0.1", Some(7), VerbsConfig { gid_index: Some(1), ..VerbsConfig::default() }, Some((1, 1))),
        ];
        for (at, (address, interface, config, expected)) in table.into_iter().enumerate() {
            let wanted = Wanted { address: address.parse().unwrap(), interface, ipoib: None, config };
            assert_eq!(wanted.best(&gids).map(|it| (it.port, it.index)), expected, "case {at}");
        }
    }

    /// Both ports of a card are one device, and an InfiniBand GID names no net device.
    #[test]
    fn an_infiniband_port_is_found_by_the_guid_in_the_address_of_its_ipoib_device() {
        let gids = [
            entry(1, 0, "fe80::e41d:2d03:a5:f0a1", GidKind::InfiniBand, 0),
            entry(2, 0, "fe80::e41d:2d03:a5:f0a2", GidKind::InfiniBand, 0),
        ];
        let named = VerbsConfig { device: Some("mlx4_0".into()), ..VerbsConfig::default() };
        for config in [VerbsConfig::default(), named] {
            for (hardware, port) in [
                ("80:00:02:08:fe:80:00:00:00:00:00:00:e4:1d:2d:03:00:a5:f0:a1", 1),
                ("80:00:02:09:fe:80:00:00:00:00:00:00:e4:1d:2d:03:00:a5:f0:a2", 2),
            ] {
                let address = "10.71.1.1".parse().unwrap();
                let ipoib = port_guid(hardware).map(|guid| Ipoib { guid, pkey: None, mtu: None });
                let wanted = Wanted { address, interface: Some(7), ipoib, config: config.clone() };
                assert_eq!(wanted.best(&gids).map(|it| it.port), Some(port));
            }
        }
        assert_eq!((port_guid("02:42:ac:11:00:02"), port_guid("")), (None, None));
    }
}
