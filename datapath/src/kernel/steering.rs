//! The eBPF programs that choose the source of a service's connections: see `bpf/steering.c`.
//!
//! They belong to the service's control group, and stay when this process ends. A change loads new programs with a new
//! map, so no release has to read the map of another one.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv6Addr};
use std::os::fd::AsFd;
use std::path::Path;

use aya::maps::LpmTrie;
use aya::maps::lpm_trie::Key;
use aya::programs::{CgroupSkb, CgroupSockAddr};
use aya::{Ebpf, include_bytes_aligned};
use twinrail_datapath_sys::{CgroupHook, has_cgroup_program, namespace_cookie, replace_cgroup_program};
use twinrail_proto::domain::IpNet;

use crate::error::KernelError;

const PROGRAMS: [(&str, CgroupHook); 5] = [
    ("twr_connect4", CgroupHook::Connect4),
    ("twr_connect6", CgroupHook::Connect6),
    ("twr_send4", CgroupHook::Send4),
    ("twr_send6", CgroupHook::Send6),
    ("twr_receive", CgroupHook::Ingress),
];

/// By destination. The longest prefix counts, and one without an entry is left to the server.
pub type Steering = BTreeMap<IpNet, Steered>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Steered {
    pub exit: Exit,
    /// The service gets no clients at this address.
    pub is_neighbour: bool,
}

/// How a connection leaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// As that of any other program.
    AsTheServer,
    /// From this address, or through the device if the socket cannot be given an address.
    From(IpAddr, Option<i32>),
    Through(i32),
    Unreachable,
}

/// Replaces the programs on a control group.
pub fn steer(cgroup: &Path, steering: &Steering) -> io::Result<()> {
    let cgroup = File::open(cgroup)?;
    let loaded = load(steering, namespace_cookie()?).map_err(io::Error::other)?;
    PROGRAMS.into_iter().try_for_each(|(name, hook)| {
        let program = loaded.program(name).expect("the object has the program").fd().map_err(io::Error::other)?;
        replace_cgroup_program(cgroup.as_fd(), hook, name, program.as_fd())
    })
}

pub fn is_steered(cgroup: &Path) -> bool {
    let has_all =
        |cgroup: File| PROGRAMS.into_iter().all(|(name, hook)| has_cgroup_program(cgroup.as_fd(), hook, name));
    File::open(cgroup).is_ok_and(has_all)
}

fn load(steering: &Steering, network: u64) -> Result<Ebpf, KernelError> {
    let mut loaded = Ebpf::load(include_bytes_aligned!("../../bpf/steering.o")).map_err(KernelError::refused)?;
    let map = loaded.map_mut("ways").expect("the object has the map");
    let mut ways = LpmTrie::<_, [u8; 16], [u8; 32]>::try_from(map).map_err(KernelError::refused)?;
    // Otherwise the default route of IPv6 would cover the mapped addresses.
    let all_ipv4 = (IpNet::default(), Steered { exit: Exit::AsTheServer, is_neighbour: false });
    for (prefix, steered) in [all_ipv4].into_iter().chain(steering.clone()) {
        let length = u32::from(128 - prefix.max_prefix_len() + prefix.prefix_len());
        let key = Key::new(length, mapped(prefix.network()).octets());
        ways.insert(&key, &encode(steered, network), 0).map_err(|_| KernelError::Full("ways"))?;
    }
    for (name, hook) in PROGRAMS {
        let program = loaded.program_mut(name).expect("the object has the program");
        let result = match hook {
            CgroupHook::Ingress => <&mut CgroupSkb>::try_from(program).and_then(CgroupSkb::load),
            _ => <&mut CgroupSockAddr>::try_from(program).and_then(CgroupSockAddr::load),
        };
        result.map_err(KernelError::refused)?;
    }
    Ok(loaded)
}

/// `struct way`.
fn encode(Steered { exit, is_neighbour }: Steered, network: u64) -> [u8; 32] {
    let (kind, source, device) = match exit {
        Exit::AsTheServer => (0u16, None, None),
        Exit::From(source, device) => (1, Some(source), device),
        Exit::Through(device) => (2, None, Some(device)),
        Exit::Unreachable => (3, None, None),
    };
    let mut way = [0; 32];
    way[..16].copy_from_slice(&source.map_or(Ipv6Addr::UNSPECIFIED, mapped).octets());
    way[16..24].copy_from_slice(&network.to_ne_bytes());
    way[24..28].copy_from_slice(&device.unwrap_or(0).to_ne_bytes());
    way[28..30].copy_from_slice(&kind.to_ne_bytes());
    way[30..].copy_from_slice(&u16::from(is_neighbour).to_ne_bytes());
    way
}

fn mapped(address: IpAddr) -> Ipv6Addr {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped(),
        IpAddr::V6(address) => address,
    }
}
