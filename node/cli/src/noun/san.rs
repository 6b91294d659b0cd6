//! The verbs that only `san` has, and the display of a SAN.

use std::path::PathBuf;
use std::time::SystemTime;

use clap::{Args, Subcommand, ValueEnum};
use comfy_table::Table;
use twinrail_proto::domain::Wwn;
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::list_targets_response::Target;

use super::san_chap::{ChapSettings, read_chap};
use super::stamp_facts;
use super::verbs::{Content, Verb};
use crate::failure::Failure;
use crate::output::{Readable, table};
use crate::session::Session;
use crate::spec::{Words, by_name, not_both, take_away};
use crate::text::{NOTHING, age, octets, or_nothing, parse_octets, short, uplinks_text, yes};

#[derive(Subcommand, Debug)]
pub enum SanCommand {
    #[command(flatten)]
    Standard(Verb<v1::San>),
    /// Lists the targets that a portal of an iSCSI array shows, as `--port` and `--uplink` take them. The director asks, by its own network.
    Discover {
        /// 192.0.2.7, or 192.0.2.7:3260.
        portal: String,
        /// The iSCSI name to ask under: arrays show each initiator its own targets. A vHBA's is naa.5001438000000001, or begins with the
        /// SAN's --initiator-prefix.
        #[arg(long, value_name = "NAME", default_value = "", hide_default_value = true)]
        initiator: String,
        /// Where the array wants a proof for this, too: the CHAP user.
        #[arg(long, value_name = "USER", requires = "chap_secret_file")]
        chap_user: Option<String>,
        /// The file that holds the CHAP secret: its first line.
        #[arg(long, value_name = "FILE", requires = "chap_user")]
        chap_secret_file: Option<PathBuf>,
    },
}

impl SanCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Self::Standard(command) => command.run(session).await,
            Self::Discover { portal, initiator, chap_user, chap_secret_file } => {
                let chap = chap_user.zip(chap_secret_file);
                let chap = chap.map(|(user, file)| read_chap("--chap-secret-file", user, &file)).transpose()?;
                let request = v1::ListTargetsRequest { portal, initiator, chap };
                let answer = session.sans().list_targets(session.ask(request)).await?.into_inner();
                session.print_list(&answer.targets);
                if answer.targets.is_empty() {
                    eprintln!("the array shows this initiator no target: name one that it admits by --initiator");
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

/// On creation all of it; on an update what changes.
#[derive(Args, Debug, Default)]
pub struct SanSettings {
    /// What makes the commands of a former home dead: LUN RESET (right for any array), or the login (only for an array that
    /// answers it when they are).
    #[arg(long, value_enum)]
    fence: Option<Fence>,
    /// iSCSI: how the names begin under which vHBAs log in. iqn.2026-11.net.example gives iqn.2026-11.net.example:5001438000000001, an empty
    /// one naa.5001438000000001.
    #[arg(long, value_name = "NAME")]
    initiator_prefix: Option<String>,
    #[command(flatten)]
    chap: Box<ChapSettings>,
    /// iSCSI: CRC32C over headers.
    #[arg(long, value_name = "BOOL")]
    header_digest: Option<bool>,
    /// iSCSI: CRC32C over data.
    #[arg(long, value_name = "BOOL")]
    data_digest: Option<bool>,
    /// Of a SAN of files: a disk, as root,size=10GiB or root,size=10GiB,block=4096; may be repeated.
    #[arg(long, value_name = "NAME,size=SIZE", value_parser = disk)]
    disk: Vec<(String, v1::SanDisk)>,
    /// Of a SAN of files: takes away a disk; its file stays.
    #[arg(long, value_name = "NAME")]
    remove_disk: Vec<String>,
    /// Of a SAN of files: shows a disk to a WWPN, as 50:01:43:80:00:00:00:01,lun=0,disk=root; may be repeated.
    #[arg(long, value_name = "WWPN,lun=LUN,disk=NAME", value_parser = mask)]
    mask: Vec<v1::LunMask>,
    /// Of a SAN of files: hides a LUN from a WWPN, as 50:01:43:80:00:00:00:01,lun=0.
    #[arg(long, value_name = "WWPN,lun=LUN", value_parser = hidden)]
    remove_mask: Vec<(String, u32)>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Fence {
    LunReset,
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
        self.chap.write_into(san)?;
        san.header_digest = self.header_digest.unwrap_or(san.header_digest);
        san.data_digest = self.data_digest.unwrap_or(san.data_digest);
        let hidden = |it: &v1::LunMask, wwpn: &str, lun: u32| it.lun == lun && same_wwn(&it.wwpn, wwpn);
        for (wwpn, lun) in &self.remove_mask {
            if !san.masks.iter().any(|it| hidden(it, wwpn, *lun)) {
                return Err(Failure::Usage(format!("--remove-mask {wwpn},lun={lun}: nothing is shown there")));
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

/// The same one, however it is written.
fn same_wwn(one: &str, other: &str) -> bool {
    match (one.parse::<Wwn>(), other.parse::<Wwn>()) {
        (Ok(one), Ok(other)) => one == other,
        _ => one == other,
    }
}

/// `NAME,key=value,…`. Unlike in the words of an adapter, blanks count and the name may be anything.
fn words(text: &str, keys: &[&str]) -> Result<Words, String> {
    let mut parts = text.split(',');
    Words::new(parts.next().unwrap_or_default(), parts, keys)
}

/// For clap.
fn disk(text: &str) -> Result<(String, v1::SanDisk), String> {
    let words = words(text, &["size", "block"])?;
    let octets = parse_octets(words.get("size").ok_or("size= is missing, as size=10GiB")?)?;
    let block_length = words.number("block")?.unwrap_or(0);
    Ok((words.name, v1::SanDisk { octets, block_length }))
}

/// For clap.
pub fn mask(text: &str) -> Result<v1::LunMask, String> {
    let words = words(text, &["lun", "disk"])?;
    let lun = words.number("lun")?.ok_or("lun= is missing")?;
    let disk = words.get("disk").ok_or("disk= is missing")?.to_owned();
    Ok(v1::LunMask { wwpn: words.name, lun, disk })
}

/// For clap.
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

/// As what vHBAs log in.
fn initiators(san: &v1::San) -> String {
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
        let mut facts = vec![
            ("name", short(&self.name)),
            ("fence", fence(self).to_owned()),
            ("initiators", initiators(self)),
            ("CHAP user", or_nothing(self.chap.as_ref().map_or("", |it| &it.user))),
        ];
        facts.extend(self.target_chap.as_ref().map(|it| ("array's CHAP user", it.user.clone())));
        facts.extend([("header digest", yes(self.header_digest)), ("data digest", yes(self.data_digest))]);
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
            let rows =
                self.disks.iter().map(|(name, it)| vec![name.clone(), octets(it.octets), it.block_length.to_string()]);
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
