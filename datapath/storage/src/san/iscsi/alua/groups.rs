//! Target port groups: what a unit says of them, and what it costs to go by each.

use std::collections::BTreeMap;

use crate::scsi::Lun;
use crate::scsi::designators::designators;

/// The DESIGNATOR TYPE of a target port group (SPC-4, 7.8.6.8).
const PORT_GROUP: u8 = 5;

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
    let mut cost = Cost::default();
    for (lun, groups) in states {
        let others = groups.iter().filter(|(group, _)| own.get(lun) != Some(group));
        let access = portal.get(lun).map_or_else(|| others.map(|it| it.1).min(), |group| groups.get(group));
        match access {
            Some(Access::Optimized) => {}
            Some(Access::NonOptimized) => cost.non_optimized += 1,
            Some(Access::Blocked) | None => cost.blocked += 1,
        }
    }
    cost
}
