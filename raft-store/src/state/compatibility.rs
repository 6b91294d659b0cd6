//! Compatibility levels, which keep the state identical on directors of different versions during an upgrade.
//!
//! * A [`Vocabulary`] is the set of commands that a director can decode. Each director reports its own, and the leader
//!   proposes an operation only when all directors support it and the operator has finalised the upgrade.
//! * The [`rules`] level selects how a command is applied. The leader writes the finalised level into each command,
//!   so every later version replays the log with the same result.
//!
//! | release | vocabulary | rules |
//! |---------|------------|-------|
//! | 0.1     | 0          | 0     |
//! | 0.2     | 12         | 6     |
//! | 0.3     | 13         | 6     |
//! | 0.4     | 14         | 7     |
//! | 0.5     | 15         | 8     |
//! | 0.6     | 16         | 9     |
//!
//! Each level includes all lower ones. A leader first raises a store to [`Vocabulary::OLDEST`], so the levels below that
//! matter only for replaying its log. The numbers are stored in logs and sent between directors, so they must never
//! change. A new rules level needs a vocabulary that no release has yet, and an entry in `RULES`.

/// The set of commands that a director can decode.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Vocabulary(pub u32);

impl Vocabulary {
    /// The level of a store that records none.
    pub const RELEASE_0_2: Self = Self(12);
    pub const RELEASE_0_3: Self = Self(13);
    pub const RELEASE_0_4: Self = Self(14);
    pub const RELEASE_0_5: Self = Self(15);
    pub const RELEASE_0_6: Self = Self(16);
    /// The lowest level at which a cluster runs.
    pub const OLDEST: Self = Self::RELEASE_0_5;
    pub const NEWEST: Self = Self::RELEASE_0_6;

    /// The highest rules level that a director with this vocabulary implements.
    pub fn rules(self) -> u8 {
        RULES.iter().find(|(needed, _)| self >= *needed).map_or(rules::SHARED_WWNN, |(_, level)| *level)
    }
}

/// The value of `Command::rules` from which each behaviour applies. Behaviours introduced together share a level.
pub mod rules {
    pub const RELEASE_0_1: u8 = 0;
    /// Deleting a renamed adapter also frees its previous device name.
    pub const FORGET_DELETED_DEVICES: u8 = 1;
    /// A director and a server cannot be given the same rail address.
    pub const UNIQUE_RAIL_ADDRESSES: u8 = 2;
    /// An identity requested for a template's adapter may come from a pool other than the template's current one.
    pub const IDENTITY_FROM_ANY_POOL: u8 = UNIQUE_RAIL_ADDRESSES;
    /// A vHBA that changes its SAN gets a new adapter ID.
    pub const NEW_ID_ON_SAN_CHANGE: u8 = UNIQUE_RAIL_ADDRESSES;
    /// A quarantined WWN records its SAN, so that a vHBA recreated on another SAN gets a new adapter ID.
    pub const QUARANTINE_RECORDS_SAN: u8 = 3;
    /// A recreated or never-served adapter gets an epoch above any that servers have seen on another branch.
    pub const EPOCHS_ACROSS_BRANCHES: u8 = 4;
    /// A timing change is rejected if the cluster's timing has changed since it was read.
    pub const CONDITIONAL_TIMING: u8 = EPOCHS_ACROSS_BRANCHES;
    /// A binding records the revision at which it began.
    pub const BINDING_REVISION: u8 = 5;
    /// The vHBAs of a profile may share a WWNN.
    pub const SHARED_WWNN: u8 = 6;
    /// A vNIC is not given the address of a gateway.
    pub const RESERVED_GATEWAYS: u8 = 7;
    /// The profiles of a server are released when another machine takes its name.
    pub const REPLACED_MACHINES: u8 = 8;
    /// A vNIC may be given the address of another vNIC's gateway explicitly.
    pub const EXPLICIT_GATEWAYS: u8 = REPLACED_MACHINES;
    /// A reduction of the quorum grace records the profiles that it affects.
    pub const FORMER_GRACE_BY_PROFILE: u8 = REPLACED_MACHINES;
    /// A binding records the servers from which automatic moves and evacuations have taken the profile.
    pub const DISPLACEMENTS: u8 = REPLACED_MACHINES;
    /// The audit entry of an update names the fields that changed.
    pub const AUDITED_FIELDS: u8 = REPLACED_MACHINES;
    /// All results that 0.6 changes.
    pub const RELEASE_0_6: u8 = 9;
    /// A mount keeps its volume when its vHBA, SAN, LUN or partition changes, and accepting a volume applies to its LUN.
    pub const VOLUMES_OF_LUNS: u8 = RELEASE_0_6;
    /// A renamed profile with mounts or a service keeps its former name on all servers.
    pub const LOCAL_NAMES: u8 = RELEASE_0_6;
    /// Pools remember the values that adapters had.
    pub const POOL_HISTORY: u8 = RELEASE_0_6;
    /// Profiles that ask for a spare inherit the quorum grace of a cluster that cannot lose a director.
    pub const GRACE_OF_SMALL_CLUSTERS: u8 = RELEASE_0_6;
    /// Profiles that need one subnet on two networks are not put on one server.
    pub const SUBNET_CONFLICTS: u8 = RELEASE_0_6;
    pub const NEWEST: u8 = super::RULES[0].1;
}

/// Each rules level with the vocabulary that introduced it, newest first.
const RULES: [(Vocabulary, u8); 3] = [
    (Vocabulary::RELEASE_0_6, rules::RELEASE_0_6),
    (Vocabulary::RELEASE_0_5, rules::REPLACED_MACHINES),
    (Vocabulary::RELEASE_0_4, rules::RESERVED_GATEWAYS),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_vocabularies_keep_their_rules() {
        let levels: Vec<u8> =
            (Vocabulary::RELEASE_0_2.0..=Vocabulary::RELEASE_0_5.0).map(|it| Vocabulary(it).rules()).collect();
        assert_eq!(levels, [6, 6, 7, 8]);
    }
}
