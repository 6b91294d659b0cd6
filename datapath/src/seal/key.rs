use std::fmt;
use std::net::IpAddr;

use aegis::aegis128l::Aegis128LMac;
use ring::hmac;

pub const TAG_LENGTH: usize = 16;

pub(super) type Tag = [u8; TAG_LENGTH];

/// The secret of a server and the directors, or of the directors among themselves.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct RailKey(pub [u8; 32]);

impl fmt::Debug for RailKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("RailKey")
    }
}

impl RailKey {
    /// The key of one direction between two addresses. `purpose` has one length for each first octet.
    pub(super) fn derive(&self, from: IpAddr, to: IpAddr, purpose: &[&[u8]]) -> TagKey {
        let mut hash = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, &self.0));
        for address in [from, to] {
            match address {
                IpAddr::V4(address) => hash.update(&address.to_ipv6_mapped().octets()),
                IpAddr::V6(address) => hash.update(&address.octets()),
            }
        }
        purpose.iter().for_each(|part| hash.update(part));
        let hash = hash.sign();
        TagKey(std::array::from_fn(|at| hash.as_ref()[at]))
    }
}

/// Its sender never uses a counter twice.
#[derive(Clone, Copy)]
pub(super) struct TagKey([u8; 16]);

impl TagKey {
    pub fn hash(&self, counter: u64, parts: &[&[u8]]) -> Aegis128LMac<TAG_LENGTH> {
        let mut hash = Aegis128LMac::new_with_nonce(&self.0, &u128::from(counter).to_be_bytes());
        parts.iter().for_each(|part| hash.update(part));
        hash
    }

    pub fn tag(&self, counter: u64, parts: &[&[u8]]) -> Tag {
        self.hash(counter, parts).finalize()
    }

    /// In constant time.
    pub fn verifies(&self, counter: u64, parts: &[&[u8]], tag: &Tag) -> bool {
        self.hash(counter, parts).verify(tag).is_ok()
    }
}
