//! Debian's PostgreSQL on a protected profile, with two spare servers, or on three shared spares.

mod connection;
mod processes;

use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

pub use self::connection::Connection;
pub use self::processes::{DatabaseProcess, ProcessFinder, runs_code};
use super::array::{Array, Slowness};
use super::cluster::last_segment;
use super::layout::LAN_HOST;
use super::scenario::network_lines;
use super::storage::{PROFILE, TARGET, add_array};
use super::{Cli, Lab, shell};

pub const SERVERS: [&str; 3] = ["s1", "s2", "s3"];
/// Outside the range of the LAN's DHCP server.
pub const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 70, 0, 10);
pub const PROGRAMS: &str = "/usr/lib/postgresql/15/bin";
pub const LUN: u16 = 1;
/// The names of the other profiles in a compact lab begin with this.
pub const OTHERS: &str = "other-";
const ATTACH_WITHIN: Duration = Duration::from_secs(20);
const MEBIBYTES: u64 = 256;

/// Creates `main` in the directory `$1`, with the programs in `$0`.
///
/// The settings keep PostgreSQL out of the host's /run and /dev/shm. Durability has its defaults.
pub const CREATE_DATABASE: &str = r#"
cd "$1"
install -d -o postgres main
runuser -u postgres -- "$0/initdb" --no-sync --no-locale --data-checksums --auth=trust --wal-segsize=1 main
echo 'host all postgres samenet trust' >> main/pg_hba.conf
cat >> main/postgresql.conf << END
unix_socket_directories = ''
dynamic_shared_memory_type = sysv
shared_buffers = 16MB
recovery_init_sync_method = syncfs
END
"#;

/// Starts the cluster and the array, and deploys an empty database on the first server.
pub fn deploy(lab: &mut Lab) -> Result<Array> {
    ensure!(Path::new(PROGRAMS).join("postgres").exists(), "the Debian package postgresql-15 is not installed");
    define_application(lab)?;
    let cli = lab.start_cluster()?;
    let array = add_array(lab, &cli, Some(Slowness::NONE), &[(LUN, MEBIBYTES)])?;
    let image = lab.run_dir().join("image");
    fs::create_dir(&image)?;
    shell::run(Command::new("sh").args(["-euc", CREATE_DATABASE, PROGRAMS]).arg(&image))?;
    let options = ["-q", "-F", "-b", "4096", "-E", "lazy_itable_init=0", "-d"];
    shell::run(Command::new("mkfs.ext4").args(options).arg(&image).arg(array.medium(TARGET, LUN)))?;
    fs::remove_dir_all(image)?;
    cli.run_all(network_lines())?;
    match lab.layout.compact {
        true => share_servers(lab, &cli)?,
        false => cli.run_all(SERVERS[1..].iter().map(|server| format!("server update {server} --spare")))?,
    }
    cli.run_all([
        format!("vnic create {PROFILE}/net0 --lan prod --mac-pool macs --address {ADDRESS}/24 --route 192.0.2.0/24@{LAN_HOST}"),
        format!("profile update {PROFILE} --mount data,vhba=hba0,lun={LUN},options=noatime --service postgresql"),
        format!("profile update {PROFILE} --on-server-loss spare --on-failure move --spare-old-server"),
        format!("profile deploy {PROFILE} --server {} --timeout 2m", SERVERS[0]),
    ])?;
    Ok(array)
}

/// The servers have room for six of the five other profiles, so some of those find no spare. The database declares no
/// memory, and fits everywhere.
fn share_servers(lab: &Lab, cli: &Cli) -> Result<()> {
    for (director, server) in lab.layout.shared_machines() {
        cli.run(&format!("director update {director} --server {server}"))?;
        cli.run(&format!("server update {server} --shared-spare"))?;
    }
    let is_ready = |cluster: &serde_json::Value| cluster["spareCoverage"]["sharedSpares"] == SERVERS.len();
    cli.wait_until("cluster show", ATTACH_WITHIN, is_ready)?;
    let shown = cli.wait_until("server show s1", ATTACH_WITHIN, |server| server["memoryBytes"].is_string())?;
    let memory = shown["memoryBytes"].as_str().unwrap_or_default().parse::<u64>()? * 2 / 5;
    for (number, priority) in ["high", "normal", "normal", "low", "low"].into_iter().enumerate() {
        let settings = format!("--on-server-loss spare --memory {memory} --priority {priority}");
        cli.run(&format!("profile create {OTHERS}{number} --vnic other{number},lan=prod,mac-pool=macs {settings}"))?;
        cli.run(&format!("profile deploy {OTHERS}{number}"))?;
    }
    Ok(())
}

/// The server to which the profile is bound.
pub fn server(cli: &Cli) -> Result<String> {
    let profile = cli.json(&format!("profile show {PROFILE}"))?;
    let server = profile["binding"]["server"].as_str().with_context(|| format!("{PROFILE} is not deployed"))?;
    Ok(last_segment(server).to_owned())
}

/// A hang during a start or a stop lasts for `timeout_s`, so its default would exceed the time allowed for a recovery.
pub fn define_application(lab: &mut Lab) -> Result<()> {
    let script = lab.run_dir().join("postgresql.sh").display().to_string();
    fs::write(&script, include_str!("service.sh").replace("PROGRAMS", PROGRAMS))?;
    fs::set_permissions(&script, PermissionsExt::from_mode(0o755))?;
    let is_ready = format!("{PROGRAMS}/pg_isready");
    let application = toml::toml! {
        name = "postgresql"
        script = script
        user = "postgres"
        timeout_s = 30
        check = { command = [is_ready, "-U", "postgres", "-h", "{address}"], starting_status = 1 }
    };
    add_application(lab, application)
}

/// Defines an application on all servers. Call it before they start.
pub fn add_application(lab: &mut Lab, application: toml::Table) -> Result<()> {
    let applications = lab.layout.server_extra.entry("applications").or_insert(toml::Value::Array(Vec::new()));
    applications.as_array_mut().context("`applications` is not an array")?.push(application.into());
    Ok(())
}
