//! The configuration and the state directory of a diskless server's agent.

use std::path::Path;

use anyhow::{Context, Result};
use twinrail_agent::set_machine_id;
use twinrail_common::config;
use twinrail_proto::grpc::internal::v1::enrol_response::Admission;
use twinrail_security::Credentials;

use super::machine::Machine;

/// The part that is the same on all machines.
const COMMON: &str = "/usr/lib/twinrail/server.toml";

pub fn write(machine: &Machine, admission: &Admission) -> Result<()> {
    let common = std::fs::read_to_string(COMMON).with_context(|| format!("cannot read {COMMON}"))?;
    let text = complete(&common, machine.rails.each_ref().map(|link| link.address.to_string()), admission)?;
    let path = Path::new(config::SERVER_FILE);
    let config = config::parse_server(path, &text)?;
    let key = machine.private_key()?;
    // A machine with a new key is a new machine.
    let machine_id = uuid::Builder::from_random_bytes(key.public().id().0).into_uuid();
    Credentials::create(&config.security_dir(), &admission.authority, key, &admission.certificate)?;
    set_machine_id(&config.state_dir, machine_id)?;
    std::fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}

fn complete(common: &str, [a, b]: [String; 2], admission: &Admission) -> Result<String> {
    let Admission { cluster, server, directors, protects_frames, aes_gcm, authority: _, certificate: _ } =
        admission.clone();
    let protect = if protects_frames { "frames" } else { "control" };
    let cipher = if aes_gcm { "aes-gcm" } else { "aegis" };
    let directors = directors.into_iter().map(|director| {
        toml::toml! {
            name = (director.name)
            rail_a = (director.rail_a)
            rail_b = (director.rail_b)
        }
    });
    let directors: Vec<toml::Table> = directors.collect();
    let mut table: toml::Table = common.parse().with_context(|| format!("{COMMON} is not TOML"))?;
    table.extend(toml::toml! {
        cluster = cluster
        name = server
        directors = directors
        rails = { a = a, b = b, protect = protect, cipher = cipher }
    });
    Ok(table.to_string())
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::OS_SERVICE;
    use twinrail_proto::grpc::internal::v1::DirectorPeer;

    use super::*;

    #[test]
    fn the_image_and_an_admission_make_a_secure_configuration() {
        let director =
            DirectorPeer { name: "d1".into(), rail_a: "10.71.1.1".into(), rail_b: "10.72.1.1".into(), id: 1 };
        let admission = Admission {
            cluster: "lab".into(),
            server: "m1".into(),
            directors: vec![director],
            protects_frames: true,
            ..Admission::default()
        };
        let rails = ["10.71.1.9", "10.72.1.9"].map(str::to_owned);
        let text = complete(include_str!("../../../boot/image/server.toml"), rails, &admission).unwrap();
        let config = config::parse_server(Path::new("server.toml"), &text).unwrap();
        assert!(config.diskless && config.mode() == config::Mode::Secure);
        assert_eq!(config.rails.protect, config::Protect::Frames);
        assert_eq!(config.applications[0].name.as_str(), OS_SERVICE);
    }
}
