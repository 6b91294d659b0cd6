//! The LUNs whose I/O has failed, and has not succeeded since. A read does not show that writes work again.

use std::collections::{BTreeMap, BTreeSet};

use crate::scsi::{Response, SenseKey};

#[derive(Debug, Default)]
pub struct Failures {
    /// The LUNs with a write that was requested or refused after their last successful one.
    unwritten: BTreeSet<u16>,
    failed: BTreeMap<u16, Access>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Access {
    Read,
    Write,
}

/// A method that returns a `bool` returns whether [`Self::luns`] has changed.
impl Failures {
    pub fn luns(&self) -> BTreeSet<u16> {
        self.failed.keys().copied().collect()
    }

    pub fn on_write_request(&mut self, lun: u16) {
        self.unwritten.insert(lun);
    }

    /// A client has got an error.
    pub fn on_error(&mut self, lun: u16) -> bool {
        let access = if self.unwritten.contains(&lun) { Access::Write } else { Access::Read };
        self.failed.insert(lun, access).is_none()
    }

    /// The array has answered a command that transfers data.
    pub fn on_response(&mut self, lun: u16, is_write: bool, is_good: bool) -> bool {
        if is_write && is_good {
            self.unwritten.remove(&lun);
        } else if is_write {
            self.unwritten.insert(lun);
        }
        let is_evidence = is_good && (is_write || self.failed.get(&lun) == Some(&Access::Read));
        is_evidence && self.failed.remove(&lun).is_some()
    }

    /// The SAN no longer presents the LUN. Unless that has cost a write, it was presumably unmapped on purpose.
    pub fn on_removal(&mut self, lun: u16) {
        if self.unwritten.contains(&lun) {
            self.on_error(lun);
        } else {
            self.failed.remove(&lun);
        }
    }

    pub fn retain(&mut self, is_served: impl Fn(u16) -> bool) {
        self.unwritten.retain(|lun| is_served(*lun));
        self.failed.retain(|lun, _| is_served(*lun));
    }
}

/// Whether an application's own SCSI command has failed for good. Reservation conflicts are routine for such applications.
pub fn is_final(response: &Response) -> bool {
    use SenseKey::{DataProtect, HardwareError, MediumError};
    response.sense.as_ref().is_some_and(|sense| matches!(sense.key, DataProtect | HardwareError | MediumError))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_success_of_the_same_kind_on_the_same_lun_ends_a_failure() {
        for (events, is_failing) in [
            ("error", true),
            ("error read", false),
            ("error other-lun", true),
            ("request error read", true),
            ("request request written refused error read", true),
            ("request error written", false),
            ("request refused", false),
            ("request removed", true),
            ("request written error removed", false),
            ("request removed masked", false),
        ] {
            let mut failures = Failures::default();
            for event in events.split(' ') {
                match event {
                    "request" => failures.on_write_request(1),
                    "error" => _ = failures.on_error(1),
                    "read" => _ = failures.on_response(1, false, true),
                    "written" => _ = failures.on_response(1, true, true),
                    "refused" => _ = failures.on_response(1, true, false),
                    "other-lun" => _ = failures.on_response(2, true, true),
                    "removed" => failures.on_removal(1),
                    "masked" => failures.retain(|lun| lun != 1),
                    _ => unreachable!("{event}"),
                }
            }
            assert_eq!(failures.luns().contains(&1), is_failing, "{events}");
        }
    }
}
