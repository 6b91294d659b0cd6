//! What a session and its worker observe for each other.

use std::collections::BTreeSet;

use crate::commands::target::parse_luns;
use crate::san::port_groups::{is_blocked, suggests_change};
use crate::scsi::{Cdb, Lun, Opcode, Residual, Response};

/// What the choice of a target port depends on.
#[derive(Clone, Debug, Default)]
pub struct Usage {
    /// The LUNs that the vHBA uses. Its mask may hide others. Empty if that is not known yet.
    pub served: BTreeSet<Lun>,
    /// The LUNs that have refused a command because of the port's state since the last survey, and have not worked since.
    pub blocked: BTreeSet<Lun>,
}

#[derive(Default)]
pub struct Observed {
    pub usage: Usage,
    /// The access states may have changed since the worker last looked.
    pub may_have_changed: bool,
    /// The LUNs that the HBA's driver cannot address.
    pub out_of_range: BTreeSet<Lun>,
    /// Those of them that were in the array's last list.
    pub hidden: BTreeSet<Lun>,
    /// A device handler is attached to one of the LUNs. It cannot be detached.
    pub has_handler: bool,
}

impl Observed {
    /// Notes a response, and removes the LUNs that cannot be used from a list of LUNs.
    pub fn on_response(&mut self, lun: Lun, cdb: &Cdb, response: &mut Response) {
        self.may_have_changed |= suggests_change(response);
        let needs_access = cdb.lba().is_some() || cdb.opcode() == Opcode::TEST_UNIT_READY;
        if needs_access {
            self.usage.served.insert(lun);
        }
        if is_blocked(response) {
            self.usage.blocked.insert(lun);
        } else if response.is_good() && needs_access {
            self.usage.blocked.remove(&lun);
        } else if response.is_good() && cdb.opcode() == Opcode::REPORT_LUNS {
            self.hide_luns(response);
        }
    }

    fn hide_luns(&mut self, response: &mut Response) {
        let (hidden, usable): (Vec<Lun>, _) =
            parse_luns(&response.data_in).partition(|lun| self.out_of_range.contains(lun));
        self.hidden = hidden.into_iter().collect();
        if self.hidden.is_empty() {
            return;
        }
        let header = [8 * usable.len() as u32, 0].map(u32::to_be_bytes).concat();
        let list: Vec<u8> = header.into_iter().chain(usable.iter().flat_map(|lun| lun.bytes())).collect();
        let unused = if let Residual::Underflow(bytes) = response.residual { bytes as usize } else { 0 };
        response.residual = Residual::between(list.len(), response.data_in.len() + unused);
        response.data_in = list.into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scsi::{Command, Sense, SenseCode, SenseKey};

    #[test]
    fn a_lun_above_the_drivers_limit_is_hidden_while_the_array_lists_it() {
        let [low, high] = [1, 300].map(|number| Lun::new(number).unwrap());
        let command = Command::reading(Lun::ZERO, Cdb::report_luns(64), 64);
        let list = |luns: &[Lun]| {
            let header = ((8 * luns.len() as u64) << 32).to_be_bytes();
            Response::data(header.into_iter().chain(luns.iter().flat_map(|lun| lun.bytes())).collect(), &command)
        };
        let mut observed = Observed { out_of_range: [high].into(), ..Observed::default() };
        for (listed, hidden) in [(vec![high, low], vec![high]), (vec![low], vec![])] {
            let mut response = list(&listed);
            observed.on_response(low, &command.cdb, &mut response);
            assert_eq!(response, list(&[low]));
            assert_eq!(Vec::from_iter(observed.hidden.clone()), hidden);
        }
    }

    #[test]
    fn a_lun_is_blocked_until_it_transfers_data_again() {
        let mut observed = Observed::default();
        let mut standby = Response::check_condition(Sense::new(SenseKey::NotReady, SenseCode::PORT_ON_STANDBY));
        observed.on_response(Lun::ZERO, &Cdb::read_16(0, 1), &mut standby);
        observed.on_response(Lun::ZERO, &Cdb::inquiry(36), &mut Response::good());
        assert!(observed.may_have_changed && observed.usage.blocked.contains(&Lun::ZERO));
        observed.on_response(Lun::ZERO, &Cdb::read_16(0, 1), &mut Response::good());
        assert!(observed.usage.blocked.is_empty());
    }
}
