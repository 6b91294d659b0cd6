//! The checks that a LUN may be overwritten, and that its vHBA serves nothing else.

use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::{Path, PathBuf};
use std::{fmt, io};

use twinrail_proto::grpc::v1;
use twinrail_storage::verify::block::BLOCK;
use twinrail_storage::verify::{USED_BYTES, has_other_data};

use crate::commands::adapter::split;
use crate::failure::Failure;
use crate::session::Session;
use crate::text::{format_bytes, numbers, short};

pub struct Scratch {
    /// As it was before the tests.
    pub vhba: v1::Vhba,
    pub lun: v1::VhbaLun,
    pub has_data: bool,
    /// Two runs would overwrite each other's blocks, and report corruption.
    _lock: UnixDatagram,
}

impl Scratch {
    pub async fn find(session: &Session, san: &v1::San, name: &str, lun: u32) -> Result<Self, Failure> {
        let (profile, adapter) = split(name, "vhbas")?;
        let request = v1::GetVhbaRequest { name: format!("{profile}/vhbas/{adapter}"), stale_ok: false };
        let vhba = session.vhbas().get_vhba(session.ask(request)).await?.into_inner();
        let request = v1::GetProfileRequest { name: profile, stale_ok: false };
        let profile = session.profiles().get_profile(session.ask(request)).await?.into_inner();
        let lun = check(san, &profile, &vhba, lun).map_err(Failure::Stopped)?;
        let lock = SocketAddr::from_abstract_name(format!("twr_qualify_{}", vhba.wwpn));
        let lock = lock.and_then(|address| UnixDatagram::bind_addr(&address)).map_err(|error| match error.kind() {
            io::ErrorKind::AddrInUse => Failure::Stopped(format!("another `san qualify` is using {name}")),
            _ => Failure::Stopped(format!("cannot lock {name}: {error}")),
        })?;
        let server = short(&profile.binding.unwrap_or_default().server);
        let has_data = has_other_data(Path::new(&lun.export), session.timeout()).map_err(|error| {
            let advice = match error.kind() {
                io::ErrorKind::TimedOut | io::ErrorKind::Other => format!("see `twinrail vhba show {name}`"),
                _ => format!("run this command as root on server {server}"),
            };
            Failure::Stopped(format!("cannot read {}: {error}; {advice}", lun.export))
        })?;
        let scratch = Self { vhba, lun, has_data, _lock: lock };
        if has_data && !session.force() {
            return Err(Failure::Stopped(format!(
                "{scratch} holds data; use a blank LUN, or --force to destroy the data"
            )));
        }
        Ok(scratch)
    }

    pub fn export(&self) -> PathBuf {
        PathBuf::from(&self.lun.export)
    }
}

impl fmt::Display for Scratch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let v1::VhbaLun { lun, product, octets, .. } = &self.lun;
        write!(f, "LUN {lun} of {} ({product}, {})", short(&self.vhba.name), format_bytes(*octets))
    }
}

fn check(san: &v1::San, profile: &v1::Profile, vhba: &v1::Vhba, number: u32) -> Result<v1::VhbaLun, String> {
    let name = short(&vhba.name);
    if vhba.san != san.name {
        return Err(format!("{name} is on SAN {}, not on {}", short(&vhba.san), short(&san.name)));
    }
    if san.uplinks.len() < 2 {
        return Err(format!("SAN {} needs uplinks at two directors for a takeover", short(&san.name)));
    }
    if profile.binding.is_none() {
        return Err(format!("profile {} is not deployed; deploy it on this server", short(&profile.name)));
    }
    if profile.vm || !profile.mounts.is_empty() || !profile.service.is_empty() {
        return Err(format!("profile {} has an application; create a profile for the test", short(&profile.name)));
    }
    if let Some(warning) = vhba.device.iter().flat_map(|device| &device.warnings).next() {
        return Err(format!("{name}: {}; use a LUN that no other profile has", warning.text));
    }
    let Some(lun) = vhba.luns.iter().find(|lun| lun.lun == number) else {
        return Err(format!("{name} has no LUN {number}; see `twinrail vhba show {name}`"));
    };
    let others: Vec<u32> = vhba.luns.iter().map(|lun| lun.lun).filter(|lun| *lun != number).collect();
    if !others.is_empty() {
        return Err(format!(
            "{name} has further LUNs ({}), which the takeovers would reset; unmap them, or run `twinrail vhba update \
             {name} --luns {number}`",
            numbers(&others)
        ));
    }
    if !lun.problem.is_empty() {
        return Err(format!("LUN {number} of {name} is unusable: {}", lun.problem));
    }
    if lun.read_only || lun.octets < USED_BYTES || lun.block_length as usize > BLOCK {
        let size = format_bytes(USED_BYTES);
        return Err(format!("LUN {number} must be writable, with at least {size} in blocks of at most {BLOCK} bytes"));
    }
    Ok(lun.clone())
}
