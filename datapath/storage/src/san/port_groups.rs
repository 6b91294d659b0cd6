//! Target port groups (ALUA): their access states, and the cost of using a port. iSCSI and Fibre Channel share this.

use std::collections::BTreeMap;

use crate::scsi::designators::designators;
use crate::scsi::{Lun, Response, SenseCode};

/// The DESIGNATOR TYPE of a target port group (SPC-4, 7.8.6.8).
const PORT_GROUP: u8 = 5;
/// The buffer for a survey's commands: enough for the designators, and for 64 groups of 14 ports.
pub const ROOM: u16 = 4096;

/// The asymmetric access state of a group, the best first (SPC-4, 5.15.2.4).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    Optimized,
    NonOptimized,
    /// Standby, unavailable, offline or in transition.
    Blocked,
}

/// The group that one portal is in, for each LUN.
pub type Membership = BTreeMap<Lun, u16>;

/// The state of each group, for each LUN.
pub type States = BTreeMap<Lun, BTreeMap<u16, Access>>;

/// How many LUNs cannot be used by a portal, and how many go the long way. Less is better.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cost {
    pub blocked: usize,
    pub non_optimized: usize,
}

impl FromIterator<Access> for Cost {
    fn from_iter<T: IntoIterator<Item = Access>>(luns: T) -> Self {
        let mut cost = Self::default();
        for access in luns {
            cost.blocked += usize::from(access == Access::Blocked);
            cost.non_optimized += usize::from(access == Access::NonOptimized);
        }
        cost
    }
}

/// Whether the LUN cannot be used through the port that sent this response.
pub fn is_blocked(response: &Response) -> bool {
    const CODES: [SenseCode; 4] =
        [SenseCode::OFFLINE, SenseCode::PORT_IN_TRANSITION, SenseCode::PORT_ON_STANDBY, SenseCode::PORT_UNAVAILABLE];
    response.sense_code().is_some_and(|code| CODES.contains(&code))
}

/// Whether the access states should be read again after this response.
pub fn suggests_change(response: &Response) -> bool {
    is_blocked(response) || response.sense_code() == Some(SenseCode::ACCESS_STATE_CHANGED)
}

/// The group of the port that answered with this page. None: the unit has no ALUA.
pub fn parse_group(page: &[u8]) -> Option<u16> {
    let designator = designators(page).find(|it| it.kind == PORT_GROUP && !it.of_the_unit)?;
    designator.bytes.last_chunk().copied().map(u16::from_be_bytes)
}

/// The parameter data of REPORT TARGET PORT GROUPS (SPC-4, 6.37), as much of it as came.
pub fn parse_states(data: &[u8]) -> BTreeMap<u16, Access> {
    let length = data.first_chunk().map_or(0, |it| u32::from_be_bytes(*it) as usize);
    let mut rest = data.get(4..data.len().min(length.saturating_add(4))).unwrap_or_default();
    let mut states = BTreeMap::new();
    while let Some(([state, _, high, low, _, _, _, ports], after)) = rest.split_first_chunk() {
        let access = match state & 0x0f {
            0 => Access::Optimized,
            // 4: it depends on the block.
            1 | 4 => Access::NonOptimized,
            _ => Access::Blocked,
        };
        states.insert(u16::from_be_bytes([*high, *low]), access);
        rest = after.get(4 * usize::from(*ports)..).unwrap_or_default();
    }
    states
}

/// The cost of a portal. Where its group is not known, it is hoped to be the best one that is not in `own`.
pub fn cost(states: &States, portal: &Membership, own: &Membership) -> Cost {
    let access = |(lun, groups): (&Lun, &BTreeMap<u16, Access>)| {
        let others = groups.iter().filter(|(group, _)| own.get(lun) != Some(group));
        let access = portal.get(lun).map_or_else(|| others.map(|it| it.1).min(), |group| groups.get(group));
        access.copied().unwrap_or(Access::Blocked)
    };
    states.iter().map(access).collect()
}
