//! The verbs that only `san` has, and the display of a SAN.

use std::path::PathBuf;
use std::time::SystemTime;

use clap::{Args, Subcommand, ValueEnum};
use comfy_table::Table;
use twinrail_proto::domain::Wwn;
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::list_targets_response::Target;

use super::description::{DescriptionOption, description_fact};
use super::qualify::Qualify;
use super::restrictions::allowed_pools;
use super::san_chap::{ChapSettings, read_chap};
use super::stamp_facts;
use super::verbs::{Content, Verb};
use super::vnic::pools_text;
use crate::failure::Failure;
use crate::output::{Readable, table};
use crate::session::Session;
use crate::spec::{Words, by_name, not_both, take_away};
use crate::text::{NOTHING, age, format_bytes, or_nothing, parse_bytes, short, uplinks_text};

#[derive(Subcommand, Debug)]
#[expect(clippy::large_enum_variant, reason = "a process has one")]
pub enum SanCommand {
    #[command(flatten)]
    Standard(Verb<v1::San>),
    /// Discover the targets of an iSCSI array.
    ///
    /// The director contacts the portal over its own network. Use the listed ports as values for --port or --uplink.
    Discover {
        /// Address of the iSCSI portal, such as 192.0.2.7 or 192.0.2.7:3260.
        portal: String,
        /// iSCSI initiator name to use for discovery.
        ///
        /// An array may show different targets to each initiator. A vHBA's initiator name is naa.WWPN, such as
        /// naa.5001438000000001, or PREFIX:WWPN if its SAN has an --initiator-prefix.
        #[arg(long, value_name = "NAME", default_value = "", hide_default_value = true)]
        initiator: String,
        /// CHAP user name, if the array requires authentication for discovery.
        #[arg(long, value_name = "USER", requires = "chap_secret_file")]
        chap_user: Option<String>,
        /// File whose first line is the CHAP secret.
        #[arg(long, value_name = "FILE", requires = "chap_user")]
        chap_secret_file: Option<PathBuf>,
    },
    /// Test a SAN's driver, or its logins and takeovers.
    ///
    /// Without --vhba, a director tests the driver with small volumes, which it creates and deletes.
    ///
    /// With --vhba, the test overwrites a scratch LUN of an iSCSI or Fibre Channel SAN.
    /// Deploy a profile whose vHBA has only the scratch LUN, and run this command on its server. It logs in from each
    /// director, finds out how the SAN treats a duplicate login, and moves the vHBA between the directors while it
    /// writes and verifies. Other vHBAs are not affected. The report contains no secrets. The exit status is 1 unless
    /// all tests pass. Each login, read and write may take 60 s, unless --timeout is given.
    Qualify(Qualify),
}

impl SanCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Self::Standard(command) => command.run(session).await,
            Self::Qualify(command) => command.run(session).await,
            Self::Discover { portal, initiator, chap_user, chap_secret_file } => {
                let chap = chap_user.zip(chap_secret_file);
                let chap = chap.map(|(user, file)| read_chap("--chap-secret-file", user, &file)).transpose()?;
                let request = v1::ListTargetsRequest { portal, initiator, chap };
                let answer = session.sans().list_targets(session.ask(request)).await?.into_inner();
                session.print_list(&answer.targets);
                if answer.targets.is_empty() {
                    note!("the array reports no targets for this initiator; pass an authorized name with --initiator");
                }
                Ok(())
            }
        }
    }
}

impl Readable for Target {
    const HEADINGS: &'static [&'static str] = &["TARGET", "PORTS"];

    fn row(&self, _now: SystemTime) -> Vec<String> {
        vec![self.name.clone(), self.ports.join(" ")]
    }
}

/// The SAN options of `create` and `update`.
#[derive(Args, Debug, Default)]
pub struct SanSettings {
    /// Method for aborting the previous home's outstanding commands on failover [default for a new SAN: lun-reset]
    #[arg(long, value_enum)]
    fence: Option<Fence>,
    /// iSCSI: prefix of the vHBAs' initiator names.
    ///
    /// The prefix iqn.2026-11.net.example gives names like iqn.2026-11.net.example:5001438000000001. An empty prefix
    /// gives names like naa.5001438000000001.
    #[arg(long, value_name = "NAME")]
    initiator_prefix: Option<String>,
    /// Driver that creates and maps volumes and takes snapshots. Each director defines it in drivers.d/NAME.toml.
    #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    driver: Option<String>,
    /// Remove the driver.
    #[arg(long, conflicts_with = "driver")]
    no_driver: bool,
    #[command(flatten)]
    chap: Box<ChapSettings>,
    /// iSCSI: require a CRC32C digest for headers. Otherwise the array chooses.
    #[arg(long, value_name = "BOOL")]
    header_digest: Option<bool>,
    /// iSCSI: require a CRC32C digest for data. Otherwise the array chooses.
    #[arg(long, value_name = "BOOL")]
    data_digest: Option<bool>,
    /// File-backed SAN: define a disk, such as root,size=10GiB or root,size=10GiB,block=4096 (repeatable).
    #[arg(long, value_name = "NAME,size=SIZE", value_parser = disk)]
    disk: Vec<(String, v1::SanDisk)>,
    /// File-backed SAN: remove a disk but keep its file (repeatable).
    #[arg(long, value_name = "NAME")]
    remove_disk: Vec<String>,
    /// File-backed SAN: map a disk to a WWPN, such as 50:01:43:80:00:00:00:01,lun=0,disk=root (repeatable).
    #[arg(long, value_name = "WWPN,lun=LUN,disk=NAME", value_parser = mask)]
    mask: Vec<v1::LunMask>,
    /// File-backed SAN: unmap a LUN from a WWPN, such as 50:01:43:80:00:00:00:01,lun=0 (repeatable).
    #[arg(long, value_name = "WWPN,lun=LUN", value_parser = hidden)]
    remove_mask: Vec<(String, u32)>,
    /// Pools in which all WWNs of vHBAs must be, or `any` (comma-separated).
    #[arg(long, value_name = "POOLS", value_delimiter = ',')]
    allowed_wwn_pools: Option<Vec<String>>,
    #[command(flatten)]
    description: DescriptionOption,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Fence {
    /// Reset each LUN. Use this unless you know how the array handles logins.
    LunReset,
    /// Rely on the new login. This loses data unless the array ends all commands of the old session before it accepts
    /// the login.
    Login,
}

impl Content for SanSettings {
    type Message = v1::San;

    fn write_into(self, san: &mut v1::San) -> Result<(), Failure> {
        if let Some(fence) = self.fence {
            san.set_fence(match fence {
                Fence::LunReset => v1::SanFence::LunReset,
                Fence::Login => v1::SanFence::Login,
            });
        }
        san.initiator_prefix = self.initiator_prefix.unwrap_or(std::mem::take(&mut san.initiator_prefix));
        if self.no_driver || self.driver.is_some() {
            san.driver = self.driver.unwrap_or_default();
        }
        self.description.write_into(&mut san.description);
        self.chap.write_into(san)?;
        if let Some(pools) = self.allowed_wwn_pools {
            san.allowed_wwn_pools = allowed_pools(pools);
        }
        san.header_digest = self.header_digest.unwrap_or(san.header_digest);
        san.data_digest = self.data_digest.unwrap_or(san.data_digest);
        let hidden = |it: &v1::LunMask, wwpn: &str, lun: u32| it.lun == lun && same_wwn(&it.wwpn, wwpn);
        for (wwpn, lun) in &self.remove_mask {
            if !san.masks.iter().any(|it| hidden(it, wwpn, *lun)) {
                return Err(Failure::Usage(format!("--remove-mask {wwpn},lun={lun}: no such LUN mapping")));
            }
        }
        san.masks.retain(|it| !self.remove_mask.iter().any(|(wwpn, lun)| hidden(it, wwpn, *lun)));
        san.masks.retain(|it| !self.mask.iter().any(|new| hidden(it, &new.wwpn, new.lun)));
        san.masks.extend(self.mask);
        let disks = by_name("--disk", self.disk)?;
        not_both("disk", &disks, &self.remove_disk)?;
        take_away("disk", &mut san.disks, &self.remove_disk)?;
        san.disks.extend(disks);
        Ok(())
    }
}

/// Compares two WWNs regardless of notation.
fn same_wwn(one: &str, other: &str) -> bool {
    match (one.parse::<Wwn>(), other.parse::<Wwn>()) {
        (Ok(one), Ok(other)) => one == other,
        _ => one == other,
    }
}

/// Parses `NAME,key=value,…`. Unlike [`Words::parse`], it neither trims spaces nor checks the name.
fn words(text: &str, keys: &[&str]) -> Result<Words, String> {
    let mut parts = text.split(',');
    Words::new(parts.next().unwrap_or_default(), parts, keys)
}

/// Parses `--disk`.
fn disk(text: &str) -> Result<(String, v1::SanDisk), String> {
    let words = words(text, &["size", "block"])?;
    let octets = parse_bytes(words.get("size").ok_or("size= is missing; for example, size=10GiB")?)?;
    let block_length = words.number("block")?.unwrap_or(0);
    Ok((words.name, v1::SanDisk { octets, block_length }))
}

/// Parses `--mask`.
pub fn mask(text: &str) -> Result<v1::LunMask, String> {
    let words = words(text, &["lun", "disk"])?;
    let lun = words.number("lun")?.ok_or("lun= is missing")?;
    let disk = words.get("disk").ok_or("disk= is missing")?.to_owned();
    Ok(v1::LunMask { wwpn: words.name, lun, disk })
}

/// Parses `--remove-mask`.
fn hidden(text: &str) -> Result<(String, u32), String> {
    let words = words(text, &["lun"])?;
    let lun = words.number("lun")?.ok_or("lun= is missing")?;
    Ok((words.name, lun))
}

fn fence(san: &v1::San) -> &'static str {
    match san.fence() {
        v1::SanFence::Unspecified | v1::SanFence::LunReset => "LUN RESET",
        v1::SanFence::Login => "login",
    }
}

fn is_fibre_channel(san: &v1::San) -> bool {
    san.uplinks.iter().any(|it| it.port.starts_with("fc:"))
}

/// The pattern of the vHBAs' initiator names.
fn initiators(san: &v1::San) -> String {
    if is_fibre_channel(san) {
        return "NPIV ports".to_owned();
    }
    if san.initiator_prefix.is_empty() { "naa.WWPN".to_owned() } else { format!("{}:WWPN", san.initiator_prefix) }
}

impl Readable for v1::San {
    const HEADINGS: &'static [&'static str] = &["NAME", "UPLINKS", "FENCE", "DISKS", "AGE"];

    fn row(&self, now: SystemTime) -> Vec<String> {
        let uplinks = uplinks_text(self.uplinks.iter().map(|it| (&it.director, &it.port)));
        let disks = if self.disks.is_empty() { NOTHING.to_owned() } else { self.disks.len().to_string() };
        vec![short(&self.name), uplinks, fence(self).to_owned(), disks, age(self.create_time.as_ref(), now)]
    }

    fn facts(&self, now: SystemTime) -> Vec<(&'static str, String)> {
        let mut facts =
            vec![("name", short(&self.name)), ("fence", fence(self).to_owned()), ("initiators", initiators(self))];
        facts.extend((!self.driver.is_empty()).then(|| ("driver", self.driver.clone())));
        if !is_fibre_channel(self) {
            facts.push(("CHAP user", or_nothing(self.chap.as_ref().map_or("", |it| &it.user))));
            facts.extend(self.target_chap.as_ref().map(|it| ("array's CHAP user", it.user.clone())));
            let digest = |is_required| if is_required { "required" } else { "offered" }.to_owned();
            facts.extend([("header digest", digest(self.header_digest)), ("data digest", digest(self.data_digest))]);
        }
        facts.extend(
            (!self.allowed_wwn_pools.is_empty()).then(|| ("allowed WWN pools", pools_text(&self.allowed_wwn_pools))),
        );
        facts.extend(description_fact(&self.description));
        facts.extend(stamp_facts(self.create_time.as_ref(), self.update_time.as_ref(), &self.etag, now));
        facts
    }

    fn parts(&self, _now: SystemTime) -> Vec<(&'static str, Table)> {
        let rows = self.uplinks.iter().map(|it| vec![short(&it.director), it.port.clone()]);
        let mut parts = vec![("uplinks", table(&["DIRECTOR", "PORT"], rows))];
        if !self.vhba_chap.is_empty() {
            let rows = self.vhba_chap.iter().map(|(wwpn, it)| vec![wwpn.clone(), it.user.clone()]);
            parts.push(("CHAP users of vHBAs", table(&["WWPN", "USER"], rows)));
        }
        if !self.disks.is_empty() {
            let rows = self
                .disks
                .iter()
                .map(|(name, it)| vec![name.clone(), format_bytes(it.octets), it.block_length.to_string()]);
            parts.push(("disks", table(&["NAME", "SIZE", "BLOCK"], rows)));
        }
        if !self.masks.is_empty() {
            let rows = self.masks.iter().map(|it| vec![it.wwpn.clone(), it.lun.to_string(), it.disk.clone()]);
            parts.push(("shown", table(&["WWPN", "LUN", "DISK"], rows)));
        }
        parts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disks_and_masks_in_words() {
        assert_eq!(disk("root,size=1GiB").unwrap(), ("root".into(), v1::SanDisk { octets: 1 << 30, block_length: 0 }));
        assert_eq!(disk("a,size=8192,block=4096").unwrap().1, v1::SanDisk { octets: 8192, block_length: 4096 });
        let shown = mask("50:01:43:80:00:00:00:01,lun=3,disk=root").unwrap();
        assert_eq!((shown.lun, shown.disk.as_str()), (3, "root"));
        for (text, part) in
            [("root", "size="), ("root,size=big", "big"), ("root,sise=1", "sise"), ("a,size=1,size=2", "twice")]
        {
            let said = disk(text).unwrap_err();
            assert!(said.contains(part), "{text}: {said}");
        }
        assert!(mask("50,lun=x,disk=a").unwrap_err().contains("lun=x"));
        assert!(hidden("50").unwrap_err().contains("lun="));
    }

    #[test]
    fn an_update_changes_what_it_names() {
        let shown = |wwpn: &str, lun, disk: &str| v1::LunMask { wwpn: wwpn.into(), lun, disk: disk.into() };
        let mut san = v1::San { header_digest: true, ..Default::default() };
        san.masks = vec![shown("50:01:43:80:00:00:00:01", 0, "a"), shown("50:01:43:80:00:00:00:01", 1, "b")];
        let settings = SanSettings {
            mask: vec![shown("5001438000000001", 0, "c")],
            remove_mask: vec![("50-01-43-80-00-00-00-01".into(), 1)],
            data_digest: Some(true),
            ..Default::default()
        };
        settings.write_into(&mut san).unwrap();
        assert_eq!(san.masks, [shown("5001438000000001", 0, "c")]);
        assert!(san.header_digest && san.data_digest);
    }
}
