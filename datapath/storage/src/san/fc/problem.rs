//! Why an NPIV port passes no commands, and the warnings about a port that works.

use std::io;

use twinrail_proto::domain::{FcHba, Wwn};

use crate::san::SessionEnd;
use crate::scsi::Lun;

#[derive(Debug, thiserror::Error)]
pub enum Problem {
    #[error("this director has no Fibre Channel HBA {0}; see /sys/class/fc_host")]
    NoHba(FcHba),
    #[error("the HBA's link is down; check the cable and the switch port")]
    LinkDown,
    #[error("the HBA does not support NPIV; enable NPIV in its driver or firmware")]
    HbaWithoutNpiv,
    #[error("the fabric does not support NPIV; enable NPIV on the switch port")]
    FabricWithoutNpiv,
    #[error("the HBA has reached its limit of {0} NPIV ports; move the vHBA, and set max-ports in the SAN's uplink")]
    HbaFull(u64),
    #[error("the switch port has reached its limit of logins; raise it, or set max-ports in the SAN's uplink")]
    FabricFull,
    #[error("waiting for the previous home's lease to end")]
    PreviousLease,
    #[error(
        "the fabric has not accepted the login (port state: {0}); if the previous home is hung, power it off or disable \
         its switch port; otherwise check the switch port's login limit"
    )]
    NotAccepted(String),
    #[error("the WWPN is still logged in at FC ID {0:06x}; power the previous home off or disable its switch port")]
    LoggedInElsewhere(u32),
    #[error(
        "the name server hides this WWPN from the director's HBA, so it cannot confirm the previous home's logout; power the \
         previous home off if it is hung, and then zone the HBA with the vHBA"
    )]
    NotZoned,
    #[error("no target presents a LUN; check the zoning, the array's LUN masking, and that the sg module is loaded")]
    NoLuns,
    #[error("the director needs CAP_SYS_ADMIN and CAP_SYS_RAWIO to reset LUNs; add them to its systemd unit")]
    Capabilities,
    #[error("the port has lost its fabric login")]
    LoginLost,
    #[error("target {0} is no longer reachable")]
    TargetLost(Wwn),
    #[error("target {from} is {state}, so the next login uses target {to}")]
    BetterTarget { from: Wwn, to: Wwn, state: &'static str },
    #[error("the LUN is above the limit of the HBA's driver")]
    LunOutOfRange,
    #[error("a command failed in the transport (host status {0:#04x})")]
    Transport(u16),
    #[error("the target returned the unknown status {0:#04x}")]
    Status(u8),
    #[error("a command did not complete, and can be aborted only by a new login")]
    Stuck,
    #[error("the session was closed")]
    Closed,
    #[error("cannot {operation}: {error}")]
    Io { operation: &'static str, error: io::Error },
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Warning {
    #[error(
        "the name server does not show the vHBAs to this director's HBA, which it must do after `twinrail cluster \
         finalize`; zone the HBA with the vHBAs"
    )]
    NotZoned,
    #[error(
        "LUN {lun} of {wwpn} is above the limit of the HBA's driver and is not served; map it to a number below 256, or \
         raise the module parameter lpfc_max_luns or ql2xmaxlun"
    )]
    LunOutOfRange { wwpn: Wwn, lun: Lun },
}

pub fn failed(operation: &'static str) -> impl FnOnce(io::Error) -> Problem {
    move |error| Problem::Io { operation, error }
}

impl From<Problem> for SessionEnd {
    fn from(problem: Problem) -> Self {
        Self::Connection { operation: "use the NPIV port", reason: problem.to_string() }
    }
}
