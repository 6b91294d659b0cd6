//! Web sites: profiles with an address, an ext4 disk and the application `web`, which is a real web server (`web.sh`).

use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use serde_json::Value;

use super::array::{Array, MANAGED};
use super::layout::LAN_HOST_NAME;
use super::{Cli, Lab, setting, shell};

/// Outside the range of the LAN's DHCP server.
pub const POOL_LINE: &str = "pool create ips --ip-range 10.70.0.10-10.70.0.39/24";
const SCRIPT: &str = "web.sh";
const DISK_BYTES: u64 = 16 << 20;
/// Short, so that a lost SYN does not add TCP's second to the measured time.
const CONNECTS_WITHIN: Duration = Duration::from_millis(50);
const READS_WITHIN: Duration = Duration::from_secs(1);
const RETRY: Duration = Duration::from_millis(10);
const ANSWERS_WITHIN: Duration = Duration::from_secs(20);

pub(super) fn write_script(run_dir: &Path) -> Result<()> {
    let path = run_dir.join(SCRIPT);
    std::fs::write(&path, include_str!("web.sh"))
        .and_then(|()| std::fs::set_permissions(&path, PermissionsExt::from_mode(0o755)))
        .with_context(|| format!("could not write {}", path.display()))
}

/// The settings of a server with this data directory.
pub(super) fn settings(data: &Path) -> toml::Table {
    let (mounts, script) = (data.join("mnt").display().to_string(), data.with_file_name(SCRIPT).display().to_string());
    let drop_ins = data.join("applications.d").display().to_string();
    toml::toml! {
        mount_dir = mounts
        application_dir = drop_ins
        [[applications]]
        name = "web"
        script = script
    }
}

pub struct Site {
    pub profile: String,
    pub address: IpAddr,
    /// The file in which the array keeps the disk.
    pub medium: PathBuf,
}

impl Site {
    /// The commands that create a site. They need the LAN `prod`, the pools `macs`, `wwns` and `ips`, and its target.
    pub fn lines(array: &Array, profile: &str) -> [String; 2] {
        [
            format!("san create {profile} --port {}", array.uri(profile)),
            profile_line(profile, profile, "vhba=hba0,lun=1"),
        ]
    }

    /// The command that creates a site on the SAN [`MANAGED`]. `disk` has the keys of its mount, such as `size=1GiB`.
    pub fn managed_line(profile: &str, disk: &str) -> String {
        profile_line(profile, MANAGED, disk)
    }

    /// The site that [`Self::managed_line`] has created. `volumes` is the directory of the tgt driver.
    pub fn managed(cli: &Cli, volumes: &Path, profile: &str) -> Result<Self> {
        let listed = cli.json("volume list --stale")?;
        let is_own =
            |volume: &&Value| volume["profile"] == format!("profiles/{profile}") && volume["snapshot"].is_null();
        let name = listed.as_array().into_iter().flatten().find(is_own).and_then(|volume| volume["arrayName"].as_str());
        let medium = volumes.join(format!("{}.img", name.context("the profile has no volume")?));
        Self::of(&cli.json(&format!("profile show {profile}"))?, profile, medium)
    }

    fn of(shown: &Value, profile: &str, medium: PathBuf) -> Result<Self> {
        let address = shown["vnics"]["www"]["addresses"][0].as_str().and_then(|it| it.split('/').next());
        Ok(Self { profile: profile.to_owned(), address: address.context("the vNIC has no address")?.parse()?, medium })
    }

    /// Creates the profile, and an empty disk on a target of the same name.
    pub fn create(cli: &Cli, array: &mut Array, profile: &str) -> Result<Self> {
        array.add_target(profile, &[(1, DISK_BYTES)])?;
        cli.run_all(Self::lines(array, profile))?;
        let shown = cli.json(&format!("profile show {profile}"))?;
        array.admit(profile, shown["vhbas"]["hba0"]["wwpn"].as_str().context("the vHBA has no WWPN")?)?;
        Self::of(&shown, profile, array.medium(profile, 1))
    }

    /// Formats the disk at the array.
    pub fn format(self) -> Result<Self> {
        shell::run(Command::new("mkfs.ext4").args(["-q", "-F"]).arg(&self.medium))?;
        Ok(self)
    }

    /// Where a server mounts the disk.
    pub fn directory(&self, lab: &Lab, server: &str) -> String {
        format!("{}/{server}/mnt/{}/data", lab.run_dir().display(), self.profile)
    }

    /// Fetches a page from the LAN host.
    pub fn get(&self, lab: &Lab, page: &str) -> Result<String> {
        lab.namespace(LAN_HOST_NAME)?.run(|| {
            let mut stream =
                TcpStream::connect_timeout(&SocketAddr::new(self.address, 80), setting::pace(CONNECTS_WITHIN))?;
            stream.set_read_timeout(Some(setting::pace(READS_WITHIN)))?;
            stream.write_all(format!("GET /{page} HTTP/1.0\r\n\r\n").as_bytes())?;
            let mut response = String::new();
            stream.read_to_string(&mut response)?;
            match response.split_once("\r\n\r\n") {
                Some((head, body)) if head.contains(" 200 ") => Ok(body.to_owned()),
                _ => bail!("unexpected response: {response:?}"),
            }
        })
    }

    /// Waits until the site answers, and its disk shows that exactly these servers have started it, in this order.
    pub fn wait_for_starts(&self, lab: &Lab, servers: &[&str]) -> Result<()> {
        self.wait_for(lab, |starts| starts == servers)
            .with_context(|| format!("expected starts on {servers:?}"))
            .map(drop)
    }

    /// Waits until the site answers with a list of starts that meets the condition, and returns it.
    pub fn wait_for(&self, lab: &Lab, holds: impl Fn(&[String]) -> bool) -> Result<Vec<String>> {
        let end = Instant::now() + setting::patience(ANSWERS_WITHIN);
        loop {
            match self.get(lab, "starts").map(|it| it.lines().map(str::to_owned).collect::<Vec<_>>()) {
                Ok(starts) if holds(&starts) => return Ok(starts),
                last if Instant::now() >= end => bail!("{} at {} last answered {last:?}", self.profile, self.address),
                _ => std::thread::sleep(setting::pace(RETRY)),
            }
        }
    }

    /// Checks the file system at the array. It must not be mounted.
    pub fn check_disk(&self) -> Result<()> {
        shell::run(Command::new("e2fsck").args(["-f", "-n"]).arg(&self.medium)).map(drop)
    }
}

fn profile_line(profile: &str, san: &str, disk: &str) -> String {
    format!(
        "profile create {profile} --vnic www,lan=prod,mac-pool=macs,ip-pool=ips,device-name={{profile}} \
         --vhba hba0,san={san},wwn-pool=wwns --mount data,{disk} --service web --on-server-loss spare"
    )
}
