//! An NPIV port in the kernel. Its targets and LUNs are below it:
//!
//! ```text
//!   host3/vport-3:0-7/host9/rport-9:0-1/target9:0:0/9:0:0:1/scsi_generic/sg4
//! ```
//!
//! The kernel reuses host and sg numbers, but not vport numbers. So all access goes through the vport's directory.

use std::io;
use std::path::{Path, PathBuf};

use twinrail_proto::domain::Wwn;

use super::hba::Hba;
use super::problem::Problem;
use super::sysfs::Node;
use super::target_port::TargetPort;

/// Identifies a port, whether or not it exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PortName {
    pub hba: Hba,
    pub wwpn: Wwn,
    pub wwnn: Wwn,
}

pub struct Vport(Node);

impl PortName {
    /// The empty file that marks the port as Twinrail's. The udev rule depends on its name.
    pub fn record(self, directory: &Path) -> PathBuf {
        directory.join(format!("{}-{}", self.hba.0, self.wwns()))
    }

    pub fn recorded(directory: &Path) -> Vec<Self> {
        let parse = |record: Node| {
            let (host, wwns) = record.name().split_once('-')?;
            let (wwpn, wwnn) = wwns.split_once(':')?;
            Some(Self { hba: Hba(host.parse().ok()?), wwpn: wwpn.parse().ok()?, wwnn: wwnn.parse().ok()? })
        };
        Node(directory.to_owned()).children("").filter_map(parse).collect()
    }

    pub fn find(self) -> Option<Vport> {
        let mut vports = self.hba.node().join("device").children("vport-");
        vports.find(|it| it.class("fc_vports").number("port_name") == Some(self.wwpn.to_u64())).map(Vport)
    }

    /// Creates the port. The fabric login follows in the background.
    pub fn create(self) -> io::Result<Vport> {
        self.hba.node().set("vport_create", &self.wwns())?;
        self.find().ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    /// Succeeds if the port no longer exists.
    pub fn delete(self) -> io::Result<()> {
        const ENODEV: i32 = 19;
        match self.hba.node().set("vport_delete", &self.wwns()) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            // A port that another process is deleting gives the same error as a missing one.
            Err(error) if error.raw_os_error() == Some(ENODEV) && self.find().is_none() => Ok(()),
            result => result,
        }
    }

    fn wwns(self) -> String {
        format!("{:016x}:{:016x}", self.wwpn.to_u64(), self.wwnn.to_u64())
    }
}

impl Vport {
    pub fn exists(&self) -> bool {
        self.0.0.exists()
    }

    /// The FC ID, if the port is logged in to the fabric.
    pub fn address(&self) -> Result<u32, Problem> {
        let address = || self.0.children("host").next()?.class("fc_host").number("port_id")?.try_into().ok();
        match self.0.class("fc_vports").text("vport_state").as_str() {
            "Active" => address().filter(|it| *it != 0).ok_or(Problem::LoginLost),
            "Linkdown" => Err(Problem::LinkDown),
            "No Fabric Support" => Err(Problem::FabricWithoutNpiv),
            "No Fabric Resources" => Err(Problem::FabricFull),
            state => Err(Problem::NotAccepted(state.to_owned())),
        }
    }

    /// The reachable targets, ordered by WWPN.
    pub fn targets(&self) -> Vec<TargetPort> {
        let Some(host) = self.0.children("host").next() else { return Vec::new() };
        let mut targets: Vec<TargetPort> =
            host.children("rport-").filter_map(|rport| TargetPort::new(&host, rport)).collect();
        targets.sort_by_key(|it| it.wwpn);
        targets
    }
}
