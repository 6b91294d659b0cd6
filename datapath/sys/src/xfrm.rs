//! IPsec in the kernel, by netlink: ESP in transport mode with AES-GCM (RFC 4106), for one UDP port.
//!
//! The layouts are those of `linux/xfrm.h`. Everything here outlives the process. The *owner* of an association is its
//! request id: a policy takes only those of its own owner.

use std::io;
use std::net::IpAddr;

use libc::{AF_INET, AF_INET6, IPPROTO_ESP, IPPROTO_UDP, NETLINK_XFRM, NLM_F_CREATE, NLM_F_EXCL};

use crate::netlink::{HEADER, attribute, change_in, dump};

/// What ESP adds to a packet at most: SPI, sequence number, IV, padding, trailer and tag.
pub const OVERHEAD: u32 = 4 + 4 + 8 + 3 + 2 + 16;

const NEW_ASSOCIATION: u16 = 0x10;
const DELETE_ASSOCIATION: u16 = 0x11;
const GET_ASSOCIATION: u16 = 0x12;
const NEW_POLICY: u16 = 0x13;
const DELETE_POLICY: u16 = 0x14;
const XFRMA_TMPL: u16 = 5;
const XFRMA_ALG_AEAD: u16 = 18;
const XFRMA_REPLAY_ESN_VAL: u16 = 23;
const XFRMA_OFFLOAD_DEV: u16 = 28;
const XFRM_STATE_ESN: u8 = 128;
const XFRM_OFFLOAD_INBOUND: u8 = 2;
/// The most that the kernel allows. Several cores send by one association, and overtake each other.
const REPLAY_WINDOW: u32 = 4096;

/// `struct xfrm_usersa_info`: its length, and where its fields are.
const INFO: usize = 224;
const DESTINATION: usize = 56;
const SPI: usize = 72;
const SOURCE: usize = 80;
const OWNER: usize = 208;
const FAMILY: usize = 212;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    In = 0,
    Out = 1,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AssociationId {
    pub from: IpAddr,
    pub to: IpAddr,
    pub spi: u32,
}

/// The key of one direction between two addresses.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Association {
    pub id: AssociationId,
    /// AES-128's, and the salt.
    pub key: [u8; 20],
}

/// All datagrams to this port, in one address family, travel in ESP or not at all.
#[derive(Clone, Copy, Debug)]
pub struct Policy {
    pub is_ipv6: bool,
    pub port: u16,
    pub direction: Direction,
}

impl Association {
    /// ESP does not cover the IP header, so the association's selector ties the key to both addresses. `card`: the device
    /// that is to do the work.
    pub fn add(&self, owner: u32, card: Option<(i32, Direction)>) -> io::Result<()> {
        let AssociationId { from, to, spi } = self.id;
        let (family, prefix) = (family(to.is_ipv6()), if to.is_ipv6() { 128 } else { 32 });
        let mut message = request(
            INFO,
            &[
                (0, &bytes(to)),
                (16, &bytes(from)),
                (40, &family),
                (42, &[prefix, prefix]),
                (DESTINATION, &bytes(to)),
                (SPI, &spi.to_be_bytes()),
                (76, &[IPPROTO_ESP as u8]),
                (SOURCE, &bytes(from)),
                (96, &NO_LIMITS),
                (OWNER, &owner.to_ne_bytes()),
                (FAMILY, &family),
                (216, &[XFRM_STATE_ESN]),
            ],
        );
        let bits = [8 * self.key.len() as u32, 128].map(u32::to_ne_bytes);
        let cipher = fields(92, &[(0, b"rfc4106(gcm(aes))"), (64, bits.as_flattened()), (72, &self.key)]);
        attribute(&mut message, XFRMA_ALG_AEAD, &cipher);
        let replay = [REPLAY_WINDOW / 32, 0, 0, 0, 0, REPLAY_WINDOW].map(u32::to_ne_bytes);
        attribute(&mut message, XFRMA_REPLAY_ESN_VAL, replay.as_flattened());
        if let Some((device, direction)) = card {
            let flags = if direction == Direction::In { XFRM_OFFLOAD_INBOUND } else { 0 };
            attribute(&mut message, XFRMA_OFFLOAD_DEV, &fields(8, &[(0, &device.to_ne_bytes()), (4, &[flags])]));
        }
        change_in(NETLINK_XFRM, message, NEW_ASSOCIATION, NLM_F_CREATE | NLM_F_EXCL)
    }
}

impl AssociationId {
    /// Those of this owner that the kernel has.
    pub fn list(owner: u32) -> io::Result<Vec<Self>> {
        let read = |info: &[u8]| {
            let address = |at: usize| match info[FAMILY..FAMILY + 2] == family(true) {
                true => IpAddr::from(std::array::from_fn::<u8, 16, _>(|it| info[at + it])),
                false => IpAddr::from(std::array::from_fn::<u8, 4, _>(|it| info[at + it])),
            };
            let spi = u32::from_be_bytes(std::array::from_fn(|it| info[SPI + it]));
            // Without an SPI it stands for a key that the kernel has asked a key daemon for.
            let is_wanted = info[OWNER..OWNER + 4] == owner.to_ne_bytes() && spi != 0;
            is_wanted.then(|| Self { from: address(SOURCE), to: address(DESTINATION), spi })
        };
        let mut found = Vec::new();
        dump(NETLINK_XFRM, GET_ASSOCIATION, &[], |answer| found.extend(answer.get(..INFO).and_then(read)))?;
        Ok(found)
    }

    pub fn remove(self) -> io::Result<()> {
        let (to, family) = (bytes(self.to), family(self.to.is_ipv6()));
        let id = request(24, &[(0, &to), (16, &self.spi.to_be_bytes()), (20, &family), (22, &[IPPROTO_ESP as u8])]);
        change_in(NETLINK_XFRM, id, DELETE_ASSOCIATION, 0)
    }
}

impl Policy {
    /// Fails with `AlreadyExists` where it is there.
    pub fn install(self, owner: u32) -> io::Result<()> {
        let mut message = request(168, &[(0, &self.selector()), (56, &NO_LIMITS), (160, &[self.direction as u8])]);
        let (family, any_cipher) = (family(self.is_ipv6), [0xff; 12]);
        let template = [(20, &[IPPROTO_ESP as u8][..]), (24, &family), (44, &owner.to_ne_bytes()), (52, &any_cipher)];
        attribute(&mut message, XFRMA_TMPL, &fields(64, &template));
        change_in(NETLINK_XFRM, message, NEW_POLICY, NLM_F_CREATE | NLM_F_EXCL)
    }

    pub fn remove(self) -> io::Result<()> {
        change_in(NETLINK_XFRM, request(64, &[(0, &self.selector()), (60, &[self.direction as u8])]), DELETE_POLICY, 0)
    }

    /// `struct xfrm_selector`.
    fn selector(self) -> Vec<u8> {
        let (port, family) = (self.port.to_be_bytes(), family(self.is_ipv6));
        fields(56, &[(32, &port), (34, &[0xff; 2]), (40, &family), (44, &[IPPROTO_UDP as u8])])
    }
}

/// The limits of bytes and packets in `struct xfrm_lifetime_cfg`.
const NO_LIMITS: [u8; 32] = [0xff; 32];

/// A C struct of zeros, with these fields at their offsets.
fn fields(length: usize, fields: &[(usize, &[u8])]) -> Vec<u8> {
    let mut all = vec![0; length];
    fields.iter().for_each(|(at, field)| all[*at..at + field.len()].copy_from_slice(field));
    all
}

fn request(length: usize, body: &[(usize, &[u8])]) -> Vec<u8> {
    [vec![0; HEADER], fields(length, body)].concat()
}

fn family(is_ipv6: bool) -> [u8; 2] {
    (if is_ipv6 { AF_INET6 } else { AF_INET } as u16).to_ne_bytes()
}

fn bytes(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(it) => it.octets().into(),
        IpAddr::V6(it) => it.octets().into(),
    }
}
