//! Compatibility levels, which keep the state identical on directors of different versions during an upgrade.
//!
//! * A [`Vocabulary`] is the set of commands that a director can decode. Each director reports its own, and the leader
//!   proposes an operation only when all directors support it and, from 0.3 on, the operator has finalised the upgrade.
//! * The [`rules`] level selects how a command is applied. The leader writes the finalised level into each command,
//!   so every later version replays the log with the same result.
//!
//! | release | vocabulary                      | rules                     |
//! |---------|---------------------------------|---------------------------|
//! | 0.1     | 0, [`Vocabulary::RELEASE_0_1`]  | 0, [`rules::RELEASE_0_1`] |
//! | 0.2     | 12, [`Vocabulary::RELEASE_0_2`] | 6, [`rules::SHARED_WWNN`] |
//! | 0.3     | 13, [`Vocabulary::RELEASE_0_3`] | 6, [`rules::SHARED_WWNN`] |
//! | 0.4     | 14, [`Vocabulary::RELEASE_0_4`] | 7, [`rules::RESERVED_GATEWAYS`] |
//! | 0.5     | 15, [`Vocabulary::RELEASE_0_5`] | 8, [`rules::REPLACED_MACHINES`] |
//! | 0.6     | 16, [`Vocabulary::RELEASE_0_6`] | 9, [`rules::RELEASE_0_6`] |
//!
//! Each level includes all lower ones. The levels between 0.1 and 0.2 were first released together, in 0.2. The numbers
//! are stored in logs and sent between directors, so they must never change. A new rules level needs a vocabulary that
//! no release has yet, and an entry in `RULES`.

/// The set of commands that a director can decode.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Vocabulary(pub u32);

impl Vocabulary {
    pub const RELEASE_0_1: Self = Self(0);
    /// Reclaiming quarantined identities, correcting the time, forgetting machines and renaming resources.
    pub const TAKES_BACK: Self = Self(1);
    /// Cluster-wide timing, and renaming servers, LANs and SANs.
    pub const CLUSTER_TIMING: Self = Self(2);
    /// Support for [`rules::FORGET_DELETED_DEVICES`].
    pub const FORGET_DELETED_DEVICES: Self = Self(3);
    /// Branches after a recovery or restore, and the `Outrun` operation.
    pub const BRANCHES: Self = Self(4);
    /// Support for [`rules::UNIQUE_RAIL_ADDRESSES`] and the other rules of that level.
    pub const UNIQUE_RAIL_ADDRESSES: Self = Self(5);
    /// Failover after the loss of a SAN uplink.
    pub const SAN_FAILOVER: Self = Self(6);
    /// Quarantining identities that servers report after a restore.
    pub const QUARANTINE_REPORTED: Self = Self(7);
    /// Renaming directors.
    pub const RENAME_DIRECTORS: Self = Self::QUARANTINE_REPORTED;
    /// Several portals per uplink, initiator prefixes, and WWNs that begin with 3 or C to F.
    pub const SAN_ADDRESSING: Self = Self::QUARANTINE_REPORTED;
    /// Additional source MACs for vNICs.
    pub const ALLOWED_MACS: Self = Self(8);
    /// Support for [`rules::BINDING_REVISION`].
    pub const BINDING_REVISION: Self = Self(9);
    /// Mutual CHAP and per-vHBA CHAP.
    pub const EXTENDED_CHAP: Self = Self(10);
    /// Support for [`rules::SHARED_WWNN`].
    pub const SHARED_WWNN: Self = Self(11);
    /// Users and server keys.
    pub const ACCESS: Self = Self(12);
    pub const RELEASE_0_2: Self = Self::ACCESS;
    /// Pending moves and undeployments, recovering bindings from servers after a restore, applications, spares and QoS.
    pub const RELEASE_0_3: Self = Self(13);
    /// Claims on disks and addresses, permits for services, problems, tasks, descriptions, the quorum grace,
    /// restrictions of adapters, and the rotation of the CA.
    pub const RELEASE_0_4: Self = Self(14);
    /// The volumes of mounts, updates that keep a QoS policy's description, fallbacks among successors, dependencies
    /// between profiles, raw disks, the return of an application that a move did not help, shared spares, declared
    /// memory and priorities, directors beside servers, the maintenance of servers, API tokens, tasks that succeed
    /// late, mounts that format a blank LUN, and rules for ICMP errors.
    pub const RELEASE_0_5: Self = Self(15);
    /// The commands and fields that 0.6 adds.
    pub const RELEASE_0_6: Self = Self(16);
    pub const NEWEST: Self = Self::RELEASE_0_6;

    /// The highest rules level that a director with this vocabulary implements.
    pub fn rules(self) -> u8 {
        RULES.iter().find(|(needed, _)| self >= *needed).map_or(rules::RELEASE_0_1, |(_, level)| *level)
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
    pub const NEWEST: u8 = super::RULES[0].1;
}

/// Each rules level with the vocabulary that introduced it, newest first.
const RULES: [(Vocabulary, u8); 9] = [
    (Vocabulary::RELEASE_0_6, rules::RELEASE_0_6),
    (Vocabulary::RELEASE_0_5, rules::REPLACED_MACHINES),
    (Vocabulary::RELEASE_0_4, rules::RESERVED_GATEWAYS),
    (Vocabulary::SHARED_WWNN, rules::SHARED_WWNN),
    (Vocabulary::BINDING_REVISION, rules::BINDING_REVISION),
    (Vocabulary::QUARANTINE_REPORTED, rules::EPOCHS_ACROSS_BRANCHES),
    (Vocabulary::SAN_FAILOVER, rules::QUARANTINE_RECORDS_SAN),
    (Vocabulary::UNIQUE_RAIL_ADDRESSES, rules::UNIQUE_RAIL_ADDRESSES),
    (Vocabulary::FORGET_DELETED_DEVICES, rules::FORGET_DELETED_DEVICES),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_vocabularies_keep_their_rules() {
        let levels: Vec<u8> = (0..=Vocabulary::RELEASE_0_5.0).map(|it| Vocabulary(it).rules()).collect();
        assert_eq!(levels, [0, 0, 0, 1, 1, 2, 3, 4, 4, 5, 5, 6, 6, 6, 7, 8]);
    }
}
