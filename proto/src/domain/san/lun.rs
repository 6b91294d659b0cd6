//! Numbers of logical units, and a vHBA's choice among them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::SanError;

/// Most LUNs that one WWPN is shown, by a SAN of files or through a vHBA's mask: each takes some requests of every fence.
pub const MAX_LUNS: usize = 256;

/// The number of a logical unit, as single-level flat space addressing has it (SAM-5, 4.7.7.5): 0 to 16383.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, derive_more::Display,
)]
#[serde(try_from = "u16", into = "u16")]
pub struct LunNumber(u16);

/// Which LUNs of its SAN a vHBA presents to its server, and from which the server boots.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LunChoice {
    /// Empty: all that the SAN shows.
    pub mask: BTreeSet<LunNumber>,
    pub boot: Option<LunNumber>,
    /// The LUNs that other profiles may write too.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub shared: BTreeSet<LunNumber>,
}

impl LunNumber {
    pub fn new(number: u32) -> Result<Self, SanError> {
        match u16::try_from(number) {
            Ok(small) if small < 1 << 14 => Ok(Self(small)),
            _ => Err(SanError::Lun(number)),
        }
    }

    pub fn get(self) -> u16 {
        self.0
    }
}

impl LunChoice {
    pub fn is_hidden(&self, lun: u32) -> bool {
        !self.mask.is_empty() && LunNumber::new(lun).is_ok_and(|lun| !self.mask.contains(&lun))
    }

    pub fn check(&self) -> Result<(), SanError> {
        match self.boot {
            _ if self.mask.len() > MAX_LUNS => Err(SanError::ManyLuns(self.mask.len())),
            _ if self.shared.len() > MAX_LUNS => Err(SanError::ManyLuns(self.shared.len())),
            Some(boot) if !self.mask.is_empty() && !self.mask.contains(&boot) => Err(SanError::BootHidden(boot)),
            _ => Ok(()),
        }
    }
}

impl TryFrom<u16> for LunNumber {
    type Error = SanError;
    fn try_from(number: u16) -> Result<Self, SanError> {
        Self::new(number.into())
    }
}

impl From<LunNumber> for u16 {
    fn from(lun: LunNumber) -> u16 {
        lun.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_boot_lun_is_shown() {
        let lun = |number| LunNumber::new(number).unwrap();
        let choice = |mask: &[u32], boot| LunChoice {
            mask: mask.iter().map(|&it| lun(it)).collect(),
            boot,
            ..LunChoice::default()
        };
        assert_eq!(choice(&[], Some(lun(7))).check(), Ok(()));
        assert_eq!(choice(&[1, 7], Some(lun(7))).check(), Ok(()));
        assert_eq!(choice(&[1], Some(lun(7))).check(), Err(SanError::BootHidden(lun(7))));
        assert_eq!(LunNumber::new(16384), Err(SanError::Lun(16384)));
        assert_eq!(LunNumber::new(99999), Err(SanError::Lun(99999)));
    }
}
