//! `doctor --production`: the items of docs/how-to/production.md that concern one machine.
//!
//! Most findings are warnings, because the cluster works despite them.

use std::fs::File;
use std::io;
use std::net::IpAddr;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::{Duration, Instant};

use rustix::fs::{Mode as FileMode, OFlags};
use serde_json::Value;
use twinrail_agent::local_status;
use twinrail_common::config::{self, DirectorConfig, Mode};
use twinrail_proto::domain::RailAddresses;

use super::cluster::items;
use super::findings::Findings;
use super::findings::Status::{Error, Warning};
use super::machine::{Configs, run, run_line};
use super::redundancy;

/// A disk failover waits for about three syncs, so slower ones add noticeably to its 150 ms.
const SLOW_SYNC: Duration = Duration::from_millis(10);
const SYNCS: u64 = 11;
const BLOCK: [u8; 4096] = [0; 4096];

/// The ordinary checks report configurations that cannot be read.
pub fn examine(configs: &Configs, findings: &mut Findings) {
    if configs.paths().is_empty() {
        findings.add(Error, "configuration", "the production checks need a configuration: name it with --config");
    }
    for path in configs.paths() {
        if let Ok(director) = config::load_director(&path) {
            machine("director", director.mode(), director.rails.addresses(), findings);
            store(&director, findings);
            backups(&director, findings);
            redundancy::examine(&director, findings);
        } else if let Ok(server) = config::read(&path).and_then(|text| config::parse_server(&path, &text)) {
            machine("server", server.mode(), server.rails.addresses(), findings);
            findings.report(Error, "agent", "the agent is running, and its adapters are ready", agent_problem());
        }
    }
}

fn agent_problem() -> Option<String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    match runtime.map(|runtime| runtime.block_on(local_status())) {
        Ok(Ok(status)) => (!status.ready).then(|| "the server is not ready: see `twinrail server status`".to_owned()),
        Ok(Err(error)) => Some(error.to_string()),
        Err(error) => Some(format!("cannot ask the agent: {error}")),
    }
}

fn machine(role: &str, mode: Mode, rails: RailAddresses, findings: &mut Findings) {
    let open = (mode != Mode::Secure)
        .then(|| "this machine accepts unauthenticated peers: see docs/how-to/security.md".to_owned());
    findings.report(Warning, "security", "this machine accepts only authenticated peers", open);

    let unit = format!("twinrail-{role}");
    let disabled =
        (!is_enabled(&unit)).then(|| format!("{unit} does not start at boot: run `systemctl enable {unit}`"));
    findings.report(Warning, "service", &format!("{unit} starts at boot"), disabled);

    let shared = match run_line("ip -json address") {
        Ok(output) => shared_port(&serde_json::from_str(&output).unwrap_or_default(), rails)
            .map(|port| format!("both rails use {port}, so one cable or NIC stops both")),
        Err(error) => Some(format!("cannot list the network devices: {error}")),
    };
    findings.report(Warning, "rails", "the rails share no network device", shared);
}

fn is_enabled(unit: &str) -> bool {
    run(["systemctl", "is-enabled", unit]).is_ok_and(|state| state == "enabled")
}

/// The device that has both rail addresses, itself or on its VLANs or partitions.
fn shared_port(devices: &Value, rails: RailAddresses) -> Option<String> {
    let port = |address: IpAddr| {
        let is_address = |info: &Value| info["local"].as_str().and_then(|text| text.parse().ok()) == Some(address);
        let device = items(devices).iter().find(|device| items(&device["addr_info"]).iter().any(is_address))?;
        device["link"].as_str().or(device["ifname"].as_str())
    };
    port(rails.a).filter(|&a| port(rails.b) == Some(a)).map(str::to_owned)
}

fn store(director: &DirectorConfig, findings: &mut Findings) {
    let directory = director.data_dir.display().to_string();
    let file_system = run(["findmnt", "--noheadings", "--output=FSTYPE", "--target", &directory]).unwrap_or_default();
    if ["tmpfs", "ramfs"].contains(&file_system.as_str()) {
        return findings.add(Warning, "store", format!("{directory} is in memory, so a reboot loses the store"));
    }
    match median_sync(&director.data_dir) {
        Ok(time) => {
            let measured = format!("a sync in {directory} takes {:.1} ms", time.as_secs_f64() * 1e3);
            let slow = (time > SLOW_SYNC).then(|| format!("{measured}, which delays failovers: use an SSD"));
            findings.report(Warning, "store", &measured, slow);
        }
        Err(error) => findings.add(Warning, "store", format!("cannot measure a sync in {directory}: {error}")),
    }
}

/// The file has no name, so it cannot be left behind in the store's directory.
fn median_sync(directory: &Path) -> io::Result<Duration> {
    let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::open(directory, flags, FileMode::WUSR)?);
    let mut times = Vec::new();
    for index in 0..SYNCS {
        let start = Instant::now();
        file.write_all_at(&BLOCK, index * BLOCK.len() as u64)?;
        file.sync_data()?;
        times.push(start.elapsed());
    }
    times.sort();
    Ok(times[times.len() / 2])
}

/// The director itself reports a backup that fails.
fn backups(director: &DirectorConfig, findings: &mut Findings) {
    let directory = director.backup.directory(&director.data_dir);
    let off = (director.backup.keep_days == 0).then(|| "`keep_days = 0` in [backup] switches them off".to_owned());
    findings.report(Warning, "backups", &format!("the director backs up to {}", directory.display()), off);
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn rails_on_two_vlans_of_one_nic_share_it() {
        let devices = json!([
            { "ifname": "eth0", "addr_info": [{ "local": "10.0.0.1" }, { "local": "fd00::1" }] },
            { "ifname": "eth0.7", "link": "eth0", "addr_info": [{ "local": "10.7.0.1" }] },
            { "ifname": "eth0.8", "link": "eth0", "addr_info": [{ "local": "10.8.0.1" }] },
            { "ifname": "eth1", "addr_info": [{ "local": "10.1.0.1" }] },
        ]);
        let shared =
            |a: &str, b: &str| shared_port(&devices, RailAddresses { a: a.parse().unwrap(), b: b.parse().unwrap() });
        assert_eq!(shared("10.7.0.1", "10.8.0.1").as_deref(), Some("eth0"));
        assert_eq!(shared("10.0.0.1", "fd00::1").as_deref(), Some("eth0"));
        assert_eq!(shared("10.7.0.1", "10.1.0.1"), None);
        assert_eq!(shared("10.9.0.1", "10.9.0.2"), None);
    }
}
