//! The configuration files that the lab writes for each machine.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde::Serialize;
use twinrail_proto::domain::{DirectorRole, Rail};

use super::layout::{Layout, MachineKind};
use super::rdma;
use super::remnants::LabId;
use super::{security, web};

pub use twinrail_proto::rail::INTERNAL_PORT;

/// The name of every lab's cluster.
pub const CLUSTER: &str = "lab";
pub const API_PORT: u16 = 7_400;
pub const METRICS_PORT: u16 = 7_401;

/// In a server's data folder: what its agent makes for its vHBAs.
pub(super) const DISKS_FOLDER: &str = "disks";

/// The file of a director or of a server. What is `None` is left out.
#[derive(Serialize)]
struct MachineFile<'a> {
    cluster: &'a str,
    name: &'a str,
    /// The data folder of a director.
    data_dir: Option<PathBuf>,
    /// The data folder of a server.
    state_dir: Option<PathBuf>,
    rails: Rails,
    /// What carries frames on each rail; not said where both are UDP.
    rail: Option<PerRail<&'static str>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    verbs: BTreeMap<String, Verbs>,
    directors: Vec<Director>,
    trial: Option<Trial>,
    #[serde(flatten)]
    extra: toml::Table,
}

#[derive(Serialize)]
struct Rails {
    #[serde(flatten)]
    addresses: PerRail<IpAddr>,
    protect: Option<&'static str>,
    cipher: Option<&'static str>,
}

#[derive(Serialize)]
struct Trial {
    flight_recorder: Option<PathBuf>,
    assumed_servers: Option<u32>,
}

#[derive(Serialize)]
struct PerRail<T> {
    a: T,
    b: T,
}

/// Which RDMA device of the machine is on a rail.
#[derive(Serialize)]
struct Verbs {
    device: String,
    port: u8,
    gid_index: u8,
    receives: u16,
}

/// An entry of `[[directors]]`. A server's file has only the names and the rails.
#[derive(Serialize)]
struct Director {
    name: String,
    id: Option<u8>,
    role: Option<DirectorRole>,
    rail_a: IpAddr,
    rail_b: IpAddr,
    api: Option<SocketAddr>,
}

/// Where a machine's flight recorder writes: beside its data folder, which may be full, or go.
pub fn flight_file(run_dir: &Path, machine: &str) -> PathBuf {
    run_dir.join(format!("{machine}.flight"))
}

/// Writes the machine's file into the run folder and gives its path. The data folder is `<run folder>/<name>`.
pub fn write(layout: &Layout, id: &LabId, name: &str, kind: MachineKind) -> Result<PathBuf> {
    let run_dir = id.run_dir();
    let data = run_dir.join(name);
    std::fs::create_dir_all(&data).with_context(|| format!("could not create {}", data.display()))?;
    let path = run_dir.join(format!("{name}.toml"));
    let text = render(layout, id, name, kind)?;
    std::fs::write(&path, text).with_context(|| format!("could not write {}", path.display()))?;
    Ok(path)
}

fn render(layout: &Layout, id: &LabId, name: &str, kind: MachineKind) -> Result<String> {
    let run_dir = id.run_dir();
    let data = run_dir.join(name);
    let is_director = matches!(kind, MachineKind::Director { .. });
    let mut extra = if is_director { layout.director_extra.clone() } else { server_extra(layout, &data) };
    if layout.secure && is_director {
        set_default(&mut extra, "security", "dir", &security::ca_folder_of(layout, &run_dir, name));
        set_default(&mut extra, "listen", "socket", &security::socket(&run_dir, name));
    } else if layout.secure {
        extra.entry("security").or_insert_with(|| toml::Table::new().into());
    } else {
        extra.entry("security").or_insert_with(|| toml::toml! { insecure = true }.into());
    }
    if is_director {
        set_default(&mut extra, "listen", "metrics", format!("0.0.0.0:{METRICS_PORT}").as_ref());
    }
    if is_director && !layout.default_grace {
        extra.insert("initial_quorum_grace".to_owned(), "0".into());
    }
    let flight_recorder = layout.flight_recorder.then(|| flight_file(&run_dir, name));
    let assumed_servers = layout.assumed_servers.filter(|_| is_director);
    let file = MachineFile {
        cluster: CLUSTER,
        name,
        data_dir: is_director.then(|| data.clone()),
        state_dir: (!is_director).then_some(data),
        rails: Rails {
            addresses: rails(layout, kind)?,
            protect: layout.authenticates_frames.then_some("frames"),
            cipher: layout.cipher,
        },
        rail: carriers(layout),
        verbs: verbs(layout, id, name),
        directors: directors(layout, is_director)?,
        trial: (flight_recorder.is_some() || assumed_servers.is_some())
            .then_some(Trial { flight_recorder, assumed_servers }),
        extra: with_timing(layout, extra),
    };
    toml::to_string(&file).with_context(|| format!("could not write the configuration of {name} as TOML"))
}

fn carriers(layout: &Layout) -> Option<PerRail<&'static str>> {
    let rdma = if layout.rdma_disks { "rdma-disks" } else { "verbs" };
    let carrier = |rail| if layout.verbs.contains(&rail) { rdma } else { "udp" };
    (!layout.verbs.is_empty()).then(|| PerRail { a: carrier(Rail::A), b: carrier(Rail::B) })
}

fn verbs(layout: &Layout, id: &LabId, name: &str) -> BTreeMap<String, Verbs> {
    let device = |rail: &Rail| Verbs {
        device: rdma::device(id, name, *rail),
        port: rdma::PORT,
        gid_index: rdma::GID_INDEX,
        receives: rdma::RECEIVES,
    };
    layout.verbs.iter().map(|rail| (rail.to_string().to_lowercase(), device(rail))).collect()
}

/// Adds the layout's timeouts. A `[timing]` section in `extra` overrides them.
fn with_timing(layout: &Layout, mut extra: toml::Table) -> toml::Table {
    let mut timing = layout.timeouts.settings();
    if let Some(toml::Value::Table(given)) = extra.remove("timing") {
        timing.extend(given);
    }
    if !timing.is_empty() {
        extra.insert("timing".to_owned(), timing.into());
    }
    extra
}

/// What the layout adds, and with a SAN the folder of the disks' sockets: the usual one would be that of all servers here.
fn server_extra(layout: &Layout, data: &Path) -> toml::Table {
    let mut extra = layout.server_extra.clone();
    if layout.san {
        set_default(&mut extra, "vhba", "run_dir", &data.join(DISKS_FOLDER));
    }
    if layout.applications {
        extra = web::settings(data).into_iter().chain(extra).collect();
    }
    extra
}

fn set_default(file: &mut toml::Table, section: &str, key: &str, path: &Path) {
    let section = file.entry(section).or_insert_with(|| toml::Table::new().into());
    section.as_table_mut().map(|it| it.entry(key).or_insert(path.display().to_string().into()));
}

fn directors(layout: &Layout, for_director: bool) -> Result<Vec<Director>> {
    let mut directors = Vec::new();
    for (name, kind) in layout.machines() {
        let MachineKind::Director { id, role } = kind else { continue };
        let PerRail { a, b } = rails(layout, kind)?;
        let api = SocketAddr::new(a, API_PORT);
        let (id, role, api) = if for_director { (Some(id), Some(role), Some(api)) } else { (None, None, None) };
        directors.push(Director { name, id, role, rail_a: a, rail_b: b, api });
    }
    Ok(directors)
}

fn rails(layout: &Layout, kind: MachineKind) -> Result<PerRail<IpAddr>> {
    let address = |rail| layout.rail_address(kind, rail).with_context(|| format!("{kind:?} is not on rail {rail}"));
    Ok(PerRail { a: address(Rail::A)?, b: address(Rail::B)? })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id() -> LabId {
        LabId::parse("0a1b2c").unwrap()
    }

    fn parsed(name: &str) -> toml::Table {
        let mut layout = Layout::default();
        let timing: toml::Table = "[timing]\nlease_ms = 900".parse().unwrap();
        layout.director_extra = timing;
        let kind = layout.machines().into_iter().find(|(n, _)| n == name).unwrap().1;
        render(&layout, &id(), name, kind).unwrap().parse().unwrap()
    }

    #[test]
    fn a_director_gets_all_founders_and_its_own_rails() {
        let file = parsed("d2");
        assert_eq!(file["name"].as_str(), Some("d2"));
        assert_eq!(file["rails"]["b"].as_str(), Some("10.72.1.2"));
        assert_eq!(file["directors"].as_array().unwrap().len(), 3);
        assert_eq!(file["directors"][2]["role"].as_str(), Some("active"));
        assert_eq!(file["directors"][0]["api"].as_str(), Some("10.71.1.1:7400"));
        assert_eq!(file["timing"]["lease_ms"].as_integer(), Some(900));
    }

    #[test]
    fn each_server_of_a_lab_with_a_san_has_a_folder_for_its_disks() {
        let mut layout = Layout { san: true, ..Layout::default() };
        layout.server_extra = "[vhba]\ndevice_nodes = true".parse().unwrap();
        let render = |layout: &Layout| {
            let text = render(layout, &id(), "s1", MachineKind::Server { index: 1 }).unwrap();
            text.parse::<toml::Table>().unwrap()["vhba"].clone()
        };
        let vhba = render(&layout);
        assert_eq!(
            (vhba["run_dir"].as_str(), vhba["device_nodes"].as_bool()),
            (Some("/tmp/twinrail-lab/0a1b2c/s1/disks"), Some(true))
        );
    }

    #[test]
    fn a_rail_that_is_rdma_names_its_device() {
        let layout = Layout { verbs: vec![Rail::B], ..Layout::default() };
        let kind = layout.machines()[1].1;
        let file: toml::Table = render(&layout, &id(), "d2", kind).unwrap().parse().unwrap();
        let verbs = file["verbs"].as_table().unwrap();
        assert_eq!((verbs.len(), verbs["b"]["device"].as_str()), (1, Some("0a1b2c-d2-B")));
        assert_eq!((file["rail"]["a"].as_str(), file["rail"]["b"].as_str()), (Some("udp"), Some("verbs")));
        assert!(parsed("d2").get("rail").is_none() && parsed("d2").get("verbs").is_none());
    }

    #[test]
    fn a_server_gets_the_directors_without_their_roles() {
        let file = parsed("s1");
        assert_eq!(file["rails"]["a"].as_str(), Some("10.71.1.101"));
        assert_eq!(file["directors"].as_array().unwrap().len(), 3);
        assert!(file["directors"][0].get("role").is_none());
    }
}
