//! Whether an adapter's device works on its server. Both the adapter's status and the list of problems use this.

use twinrail_common::status::reason::{problem, reason_of};
use twinrail_proto::domain::{AdapterId, Name};
use twinrail_proto::grpc::v1::{self, Reason};

use super::agents::{DeviceState, VhbaReport};
use crate::cluster::calls::cluster::Cluster;

impl Cluster {
    /// The state and problem of a device that is not up. `has_home`: whether a director serves the adapter.
    pub fn device_fault(
        &self,
        server: &Name,
        adapter: AdapterId,
        has_home: bool,
    ) -> Option<(v1::DeviceState, v1::Problem)> {
        let cause = match self.core().agents.device(server, adapter) {
            DeviceState::Failed(cause) => return Some((state_for(cause.reason()), cause)),
            _ if !has_home => problem(Reason::NoHome, "no director serves it"),
            DeviceState::Unattached | DeviceState::Unheard => problem(Reason::DeviceNotReported, ""),
            DeviceState::Up => match self.vhba(server, adapter)? {
                report if report.path.director.is_empty() => {
                    problem(Reason::HomeNotReady, "its home does not accept commands yet")
                }
                report => useless(&report)?,
            },
        };
        Some((v1::DeviceState::Pending, cause))
    }
}

/// Describes the LUNs in a vHBA's mask that the SAN does not present.
pub fn missing_luns(
    wwpn: &impl std::fmt::Display,
    mask: impl Iterator<Item = u32>,
    is_presented: impl Fn(u32) -> bool,
) -> Option<String> {
    let absent: Vec<String> = mask.filter(|lun| !is_presented(*lun)).map(|lun| lun.to_string()).collect();
    (!absent.is_empty()).then(|| format!("WWPN {wwpn} sees no LUN {} on the SAN", absent.join(", ")))
}

/// What is wrong with the disks of a vHBA, if none of them can be used. Arrays show a controller beside them, which has no size.
fn useless(report: &VhbaReport) -> Option<v1::Problem> {
    let mut disks = report.luns.iter().filter(|it| it.octets > 0);
    let first = disks.clone().next()?;
    let text = format!("LUN {}: {}", first.lun, first.problem);
    disks.all(|it| !it.problem.is_empty()).then(|| problem(reason_of(first.reason, &text), text))
}

/// Of a device for which the agent reports this problem.
fn state_for(reason: Reason) -> v1::DeviceState {
    match reason {
        Reason::LinkDown | Reason::WrongMac => v1::DeviceState::Down,
        _ => v1::DeviceState::Failed,
    }
}

#[cfg(test)]
mod tests {
    use twinrail_proto::grpc::internal::v1 as internal;

    use super::*;

    #[test]
    fn a_vhba_is_useless_when_none_of_its_disks_can_be_used() {
        let lun =
            |lun, octets, problem: &str| internal::Lun { lun, octets, problem: problem.into(), ..Default::default() };
        let said = |luns: &[internal::Lun]| useless(&VhbaReport { luns: luns.to_vec(), path: Default::default() });
        let controller = || lun(0, 0, "the unit is not a disk");
        assert_eq!(said(&[controller()]), None);
        assert_eq!(said(&[controller(), lun(1, 9, "too long"), lun(2, 9, "")]), None);
        assert_eq!(said(&[controller(), lun(1, 9, "too long")]), Some(problem(Reason::Unknown, "LUN 1: too long")));
    }
}
