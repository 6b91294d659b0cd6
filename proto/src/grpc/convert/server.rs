use std::net::IpAddr;

use crate::domain::{MAX_ADAPTERS_PER_SERVER, Name, Rail, RailAddresses, ResourceKind, Server};
use crate::grpc::v1;

use super::{Path, Problems, Stamp, etag, read_description, resource_name, timestamp};

/// Most characters of a machine id. systemd's has 32, a DMI UUID 36: this is room for others, and bounds the state.
const MAX_MACHINE_ID: usize = 128;

pub fn write_server(server: &Server, stamp: Stamp) -> v1::Server {
    let Server {
        name,
        machine_id,
        rails,
        spare,
        max_adapters,
        forgotten_machines: _,
        renamed_from: _,
        key,
        labels,
        rail_mbps,
        description,
        shared_spare,
        evacuated,
        maintenance,
    } = server;
    v1::Server {
        name: resource_name(ResourceKind::Server, name),
        machine_id: machine_id.clone().unwrap_or_default(),
        rails: rails.as_ref().map(write_rail_addresses),
        spare: *spare,
        max_adapters: *max_adapters,
        etag: etag(stamp.modified),
        create_time: Some(timestamp(stamp.created_at)),
        update_time: Some(timestamp(stamp.modified_at)),
        problems: Vec::new(),
        problem_details: Vec::new(),
        version: String::new(),
        confirmed_off: false,
        watchdog: String::new(),
        state: v1::ServerState::Unspecified.into(),
        paths: Vec::new(),
        labels: labels.clone(),
        applications: Vec::new(),
        rail_mbps: rail_mbps.unwrap_or(0),
        bandwidth: None,
        key: key.map(String::from).unwrap_or_default(),
        description: description.to_string(),
        shared_spare: *shared_spare,
        evacuated: *evacuated && *shared_spare,
        maintenance: *maintenance,
        memory_bytes: 0,
        declared_memory_bytes: 0,
    }
}

pub fn read_server(message: v1::Server, name: Name, at: &Path<'_>, problems: &mut Problems) -> Option<Server> {
    let v1::Server {
        name: _,
        machine_id,
        rails,
        spare,
        max_adapters,
        etag: _,
        create_time: _,
        update_time: _,
        problems: _,
        problem_details: _,
        version: _,
        confirmed_off: _,
        watchdog: _,
        state: _,
        paths: _,
        key: _,
        labels,
        applications: _,
        rail_mbps,
        bandwidth: _,
        description,
        shared_spare,
        evacuated: _,
        maintenance,
        memory_bytes: _,
        declared_memory_bytes: _,
    } = message;
    let description = read_description(&description, at, problems);
    let machine_id = read_machine_id(machine_id, &at.field("machine_id"), problems);
    let rails = match rails {
        Some(rails) => read_rail_addresses(rails, &at.field("rails"), problems).map(Some),
        None => Some(None),
    };
    let max_adapters = read_max_adapters(max_adapters, &at.field("max_adapters"), problems);
    let (machine_id, rails, max_adapters) = (machine_id?, rails?, max_adapters?);
    let (forgotten_machines, renamed_from) = Default::default();
    Some(Server {
        name,
        machine_id,
        rails,
        spare,
        max_adapters,
        forgotten_machines,
        renamed_from,
        key: None,
        labels,
        rail_mbps: Some(rail_mbps).filter(|it| *it != 0),
        description: description?,
        shared_spare,
        evacuated: false,
        maintenance,
    })
}

pub fn write_rail_addresses(rails: &RailAddresses) -> v1::RailAddresses {
    let RailAddresses { a, b } = rails;
    v1::RailAddresses { a: a.to_string(), b: b.to_string() }
}

pub fn read_rail_addresses(
    message: v1::RailAddresses,
    at: &Path<'_>,
    problems: &mut Problems,
) -> Option<RailAddresses> {
    let v1::RailAddresses { a, b } = message;
    let a = read_address(&a, &at.field("a"), problems);
    let b = read_address(&b, &at.field("b"), problems);
    let (a, b) = (a?, b?);
    if a == b {
        problems.add(&at.field("b"), format!("{b} is already used on rail A; each rail needs a different address"));
    }
    Some(RailAddresses { a, b })
}

fn read_address(text: &str, at: &Path<'_>, problems: &mut Problems) -> Option<IpAddr> {
    let address = text.parse::<IpAddr>().map_err(|_| format!("{text:?} is not an IP address"));
    let address = problems.check(at, address)?;
    if address.is_unspecified() || address.is_multicast() {
        problems.add(at, format!("{address} is not a unicast host address"));
    }
    Some(address)
}

fn read_machine_id(text: String, at: &Path<'_>, problems: &mut Problems) -> Option<Option<String>> {
    let printable = text.bytes().all(|byte| byte.is_ascii_graphic());
    if text.len() > MAX_MACHINE_ID || !printable {
        problems.add(
            at,
            format!("a machine ID must be at most {MAX_MACHINE_ID} printable ASCII characters without spaces"),
        );
        return None;
    }
    Some(Some(text).filter(|text| !text.is_empty()))
}

fn read_max_adapters(number: u32, at: &Path<'_>, problems: &mut Problems) -> Option<u32> {
    let most = MAX_ADAPTERS_PER_SERVER as u32;
    if number > most {
        problems.add(at, format!("{number} is out of range; a server can have at most {most} adapters"));
        return None;
    }
    Some(if number == 0 { most } else { number })
}

pub fn write_rail(rail: Rail) -> v1::Rail {
    match rail {
        Rail::A => v1::Rail::A,
        Rail::B => v1::Rail::B,
    }
}
