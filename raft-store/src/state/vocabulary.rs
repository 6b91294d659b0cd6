//! Compatibility levels of the log.

/// Which operations a director can read. It grows with each release that has new ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Vocabulary(pub u32);

impl Vocabulary {
    pub const FIRST_RELEASE: Self = Self(0);
    /// Time is corrected, machines are forgotten, resources renamed, identities taken back.
    pub const TAKES_BACK: Self = Self(1);
    /// The cluster has one timing; servers, LANs and SANs are renamed, too.
    pub const ONE_TIMING: Self = Self(2);
    /// The rules 1.
    pub const RULES_1: Self = Self(3);
    /// Clusters have branches, and may outrun one.
    pub const BRANCHES: Self = Self(4);
    /// The rules 2.
    pub const RULES_2: Self = Self(5);
    /// The rules 3, and homes that change since a director does not reach a SAN.
    pub const RULES_3: Self = Self(6);
    /// The rules 4. What servers have and nobody knows rests. Directors get other names. SANs have more than one portal for a director, and name their initiators.
    /// World-wide names begin with 3, or with C to F, too.
    pub const RESTS: Self = Self(7);
    /// vNICs may use further MACs.
    pub const FURTHER_MACS: Self = Self(8);
    /// The rules 5.
    pub const RULES_5: Self = Self(9);
    /// SANs have mutual CHAP, and CHAP for each vHBA.
    pub const MORE_CHAP: Self = Self(10);
    /// The rules 6.
    pub const RULES_6: Self = Self(11);
    /// Users, and the keys of servers.
    pub const ACCESS: Self = Self(12);
    /// Everything that is new in release 0.3.
    pub const RELEASE_0_3: Self = Self(13);
    pub const NEWEST: Self = Self::RELEASE_0_3;
}
