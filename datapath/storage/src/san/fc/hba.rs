//! A physical Fibre Channel port.

use twinrail_proto::domain::{FcHba, UplinkState, Wwn};

use super::problem::Problem;
use super::sysfs::Node;

const CLASS: &str = "/sys/class/fc_host";

/// The HBA with this SCSI host number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hba(pub u32);

/// The state of an HBA for placement. A full HBA keeps its vHBAs and gets no new ones. This call may block.
pub fn uplink_state(name: FcHba) -> UplinkState {
    match Hba::find(name).and_then(|it| check(&it.node())) {
        Ok(()) => UplinkState::Up,
        Err(Problem::NoHba(_)) => UplinkState::Missing,
        Err(Problem::LinkDown) => UplinkState::NoCarrier,
        Err(Problem::HbaFull(_)) => UplinkState::Settling,
        Err(_) => UplinkState::Down,
    }
}

/// The machine's HBAs by WWPN, without their NPIV ports, and whether each has a link. This call may block.
pub fn physical_hbas() -> Vec<(FcHba, bool)> {
    let hosts = Node(CLASS.into()).children("host").filter(|host| host.text("port_type") != "NPIV VPORT");
    let describe = |host: Node| {
        let wwpn = Wwn::new(host.number("port_name")?).ok()?;
        Some((FcHba::Wwpn(wwpn), host.text("port_state") == "Online"))
    };
    hosts.filter_map(describe).collect()
}

impl Hba {
    /// Finds the HBA, if it can take another NPIV port.
    pub fn with_room(name: FcHba) -> Result<Self, Problem> {
        Self::find(name).and_then(|it| check(&it.node()).map(|()| it))
    }

    fn find(name: FcHba) -> Result<Self, Problem> {
        let hosts = Node(CLASS.into()).children("host");
        let mut hosts = hosts.filter_map(|it| it.name().strip_prefix("host")?.parse().ok()).map(Self);
        let found = hosts.find(|it| match name {
            FcHba::Host(number) => it.0 == number,
            FcHba::Wwpn(wwpn) => it.node().number("port_name") == Some(wwpn.to_u64()),
        });
        found.ok_or(Problem::NoHba(name))
    }

    pub fn node(self) -> Node {
        Node(format!("{CLASS}/host{}", self.0).into())
    }
}

fn check(hba: &Node) -> Result<(), Problem> {
    if hba.text("port_state") != "Online" {
        return Err(Problem::LinkDown);
    }
    match hba.number("max_npiv_vports") {
        None | Some(0) => Err(Problem::HbaWithoutNpiv),
        Some(limit) if hba.number("npiv_vports_inuse") >= Some(limit) => Err(Problem::HbaFull(limit)),
        Some(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_hba_needs_a_link_npiv_and_room() {
        let directory = tempfile::tempdir().unwrap();
        let after = |attribute: &str, value: &str| {
            std::fs::write(directory.path().join(attribute), format!("{value}\n")).unwrap();
            check(&Node(directory.path().to_owned()))
        };
        assert!(matches!(after("port_state", "Linkdown"), Err(Problem::LinkDown)));
        assert!(matches!(after("port_state", "Online"), Err(Problem::HbaWithoutNpiv)));
        assert!(matches!(after("max_npiv_vports", "63"), Ok(())));
        assert!(matches!(after("npiv_vports_inuse", "63"), Err(Problem::HbaFull(63))));
    }
}
