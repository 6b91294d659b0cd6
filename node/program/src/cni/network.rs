//! Network namespaces, and the devices of the calling thread's namespace.

use std::net::IpAddr;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::process::Command;

use rustix::fs::{Mode, OFlags, fstat, open};
use rustix::io::Errno;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use serde::Deserialize;
use twinrail_agent::addresses::PRIORITY;
use twinrail_proto::domain::IpNet;

use super::error::CniError;

pub struct Namespace {
    path: String,
    fd: OwnedFd,
}

/// An entry of `ip -json link`, which has the alias, or of `ip -json address`, which has the addresses.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Link {
    pub ifname: String,
    pub ifalias: String,
    #[serde(rename = "address")]
    pub mac: String,
    pub mtu: u32,
    flags: Vec<String>,
    addr_info: Vec<Address>,
}

#[derive(Deserialize)]
struct Address {
    local: Option<IpAddr>,
    prefixlen: Option<u8>,
}

impl Namespace {
    pub fn open(path: &str) -> Result<Self, CniError> {
        // A path to a FIFO must not block.
        match open(path, OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NONBLOCK, Mode::empty()) {
            Ok(fd) => Ok(Self { path: path.to_owned(), fd }),
            Err(Errno::NOENT | Errno::SRCH) => Err(CniError::NoNamespace(path.to_owned())),
            Err(error) => Err(CniError::Io("open the network namespace", error.into())),
        }
    }

    pub fn enter(&self) -> Result<(), CniError> {
        move_into_link_name_space(self.fd.as_fd(), Some(LinkNameSpaceType::Network)).map_err(|error| match error {
            // An unmounted namespace leaves an empty file.
            Errno::INVAL => CniError::NoNamespace(self.path.clone()),
            _ => CniError::Io("enter the network namespace", error.into()),
        })
    }

    pub fn is_same(&self, other: &Self) -> bool {
        let identity = |it: &Self| fstat(&it.fd).map(|it| (it.st_dev, it.st_ino));
        identity(self) == identity(other)
    }

    /// Moves a device here. It is one request to the kernel, so the new name need not be free on the host.
    pub fn take(&self, device: &str, name: &str, alias: &str) -> Result<(), CniError> {
        let path = format!("/proc/{}/fd/{}", std::process::id(), self.fd.as_raw_fd());
        ip(&["link", "set", "dev", device, "netns", &path, "name", name, "alias", alias, "up"]).map(drop)
    }
}

impl Link {
    pub fn all() -> Result<Vec<Self>, CniError> {
        list(&["-json", "link"])
    }

    pub fn find(is_wanted: impl FnMut(&Self) -> bool) -> Result<Option<Self>, CniError> {
        Ok(Self::all()?.into_iter().find(is_wanted))
    }

    pub fn is_up(&self) -> bool {
        self.flags.iter().any(|it| it == "UP")
    }

    pub fn addresses(&self) -> Result<Vec<IpNet>, CniError> {
        let entries = list(&["-json", "address", "show", "dev", &self.ifname])?.into_iter().flat_map(|it| it.addr_info);
        Ok(entries.filter_map(|it| IpNet::new(it.local?, it.prefixlen?).ok()).collect())
    }

    /// Also deletes the routing rules of its addresses, which would outlive the device.
    pub fn delete(&self) -> Result<(), CniError> {
        self.addresses().unwrap_or_default().iter().for_each(|it| delete_rule(it.addr()));
        match ip(&["link", "delete", "dev", &self.ifname]) {
            // The agent may have deleted the device at the same time.
            Err(error) if Self::find(|it| it.ifname == self.ifname)?.is_some() => Err(error),
            _ => Ok(()),
        }
    }
}

pub fn set_mtu(device: &str, mtu: u32) -> Result<(), CniError> {
    ip(&["link", "set", "dev", device, "mtu", &mtu.to_string()]).map(drop)
}

/// Deletes the routing rule for a source address, if there is one.
pub fn delete_rule(source: IpAddr) {
    _ = ip(&[family(source.into()), "rule", "delete", "from", &source.to_string(), "priority", &PRIORITY.to_string()]);
}

/// Any table counts, because a later plugin may have moved the route.
pub fn has_route(to: IpNet) -> Result<bool, CniError> {
    Ok(!ip(&[family(to), "route", "show", "table", "all", "exact", &to.to_string()])?.is_empty())
}

fn family(network: IpNet) -> &'static str {
    if network.addr().is_ipv4() { "-4" } else { "-6" }
}

fn list(arguments: &[&str]) -> Result<Vec<Link>, CniError> {
    serde_json::from_str(&ip(arguments)?).map_err(|error| CniError::Io("decode the output of `ip`", error.into()))
}

fn ip(arguments: &[&str]) -> Result<String, CniError> {
    let output = Command::new("ip").args(arguments).output().map_err(|error| CniError::Io("run `ip`", error))?;
    if !output.status.success() {
        let cause = String::from_utf8_lossy(&output.stderr);
        return Err(CniError::Configure(format!("`ip {}`: {}", arguments.join(" "), cause.trim())));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
