//! The agreement on the keys of ESP for one path. It travels in the path's greetings, so it needs no message of its own.
//!
//! ```text
//!   Offers ── has the key to receive ──▶ Receives ── the peer receives; sends by the new key alone ──▶ Sends
//! ```
//!
//! A *round* is the pair of both ends' challenges, and its keys are derived from that. An end draws a new challenge at
//! each start of either machine, so no key is ever used with a new sequence number or an empty replay window. The keys
//! of the former round work until the peer says `Sends`: a new round loses no frame.

use std::net::IpAddr;

use twinrail_datapath_sys::xfrm::{Association, AssociationId};

use super::key::RailKey;

/// Lower SPIs are reserved (RFC 4303, section 2.1).
const FIRST_SPI: u32 = 256;

/// How far one end is in a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    /// It uses no ESP.
    Absent,
    Offers,
    Receives,
    Sends,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Round {
    pub(super) own: u64,
    pub(super) peer: u64,
}

/// What an end has said.
#[derive(Clone, Copy, Debug)]
pub(super) struct Progress {
    pub round: Round,
    pub stage: Stage,
}

/// Where a path stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Agreement {
    /// Each direction is derived from the key with which its sender signs.
    pub(super) own_key: RailKey,
    pub(super) peer_key: RailKey,
    pub(super) addresses: (IpAddr, IpAddr),
    pub round: Round,
    pub own: Stage,
    pub peer: Stage,
}

impl Stage {
    pub(super) fn from_bits(bits: u8) -> Self {
        [Self::Absent, Self::Offers, Self::Receives, Self::Sends][usize::from(bits & 3)]
    }
}

impl Progress {
    /// Whoever was further in another round has to begin again.
    pub fn stage_in(self, round: Round) -> Stage {
        if self.round == round { self.stage } else { self.stage.min(Stage::Offers) }
    }
}

impl Agreement {
    pub fn inbound(&self) -> Association {
        association(self.peer_key, (self.addresses.1, self.round.peer), (self.addresses.0, self.round.own))
    }

    pub fn outbound(&self) -> Association {
        association(self.own_key, (self.addresses.0, self.round.own), (self.addresses.1, self.round.peer))
    }
}

fn association(key: RailKey, (from, sender): (IpAddr, u64), (to, receiver): (IpAddr, u64)) -> Association {
    let secret = key.derive(from, to, &[b"esp", &sender.to_be_bytes(), &receiver.to_be_bytes()]);
    let spi = u32::from_be_bytes(std::array::from_fn(|at| secret[28 + at])).max(FIRST_SPI);
    Association { id: AssociationId { from, to, spi }, key: std::array::from_fn(|at| secret[at]) }
}
