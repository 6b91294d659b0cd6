//! Conversions between the takeover's types and the SANs' types.

use twinrail_failover::takeover::{Lun, ResetAnswer};
use twinrail_storage::scsi::{Lun as ScsiLun, TaskAnswer};

pub fn scsi(lun: Lun) -> ScsiLun {
    ScsiLun::from_bytes(lun.0)
}

pub fn own(lun: ScsiLun) -> Lun {
    Lun(lun.bytes())
}

pub fn reset_answer(answer: TaskAnswer) -> ResetAnswer {
    match answer {
        TaskAnswer::Complete => ResetAnswer::Complete,
        TaskAnswer::NoSuchLun => ResetAnswer::NoSuchLun,
        TaskAnswer::NoSuchTask | TaskAnswer::NotSupported | TaskAnswer::NotAuthorized | TaskAnswer::Rejected => {
            ResetAnswer::Rejected
        }
    }
}
