//! The binary messages between servers and directors. One message is one datagram (or one message of a reliable rail).
//!
//! ```text
//!   message   header, then by kind:
//!   header    | magic 2 | version 1 | kind 1 | cluster tag 4 | incarnation of the sender 8 |
//!   hello     | grant 4 | sequence 4 | flags 2 | probed 2 | interval µs 4 | hears 8 | sent 8 | echo 8 | held µs 4 | receives 4 |
//!             | packets received 2 | packets lost 2 |
//!   frames    record, record, … to the end of the message
//!   auth      | counter 8 | tag 16 | record, record, …          a hello or connect has a trailer instead
//!   record    | epoch 8 | adapter 4 | flags 1 | length 3 | virtio_net_hdr 10 | Ethernet frame |   ("ready": no body)
//!   connect   | request 1 | MTU 1 | LID 2 | window 2 | reserved 2 | number 8 | GID 16 | twice: queue pair 4, packet 4 |
//!   fragment  | message 4 | index 2 | count 2 | piece 2 | reserved 2 | a piece of one message |
//!   probe     padding to the size that is tested
//! ```
//!
//! Numbers are big-endian, except within `virtio_net_hdr`, which stays as the kernel gives it (little-endian).
//!
//! Guarantees: a parser never panics and never reads past the message. A message that is truncated or has a wrong
//! length is refused with a [`ParseError`] that names the cause. The rail and the source address identify the sender.
//! An authentication tag proves that; the datapath makes and checks the tags.
//!
//! Storage commands have streams of their own: [`command`].

pub mod command;
mod connection;
mod error;
mod ethernet;
mod fragment;
mod frames;
mod header;
mod hello;
mod offload;
#[cfg(test)]
mod tests;

pub use connection::{CONNECTION_LENGTH, Connection, MAX_WINDOW, Offer, QueuePairOffer};
pub use error::ParseError;
pub use ethernet::{ETHERNET_HEADER_LENGTH, EthernetHeader, MacBytes, TAG_LENGTH, VlanTag, is_group};
pub use fragment::{FRAGMENT_HEADER_LENGTH, Fragment, MAX_FRAGMENTS};
pub use frames::{Choice, MAX_BODY, RECORD_HEADER_LENGTH, Record, RecordHeader, next_record};
pub use header::{ClusterTag, HEADER_LENGTH, Header, Incarnation, Kind, MAGIC, VERSION};
pub use hello::{HELLO_LENGTH, Hello, PACING_STEP_NS, Pacing, SHORTEST_HELLO, Tunnel};
pub use offload::{OFFLOAD_LENGTH, OffloadHeader, Segmentation};

/// The largest message: a header, an authentication tag and one record of a frame as large as segmentation offload
/// makes it. Messages of many small records stay below it too. A larger one is never made, and refused when received.
pub const MAX_MESSAGE: usize = HEADER_LENGTH + AUTH_LENGTH + RECORD_HEADER_LENGTH + MAX_BODY;

pub const AUTH_LENGTH: usize = 24;

/// The TCP port on which directors serve each other and the agents, on both rails.
pub const INTERNAL_PORT: u16 = 7402;

/// The UDP port of the udp rail.
pub const UDP_RAIL_PORT: u16 = 7403;

/// The UDP port of the tunnel (VXLAN) in which kernels carry frames.
pub const TUNNEL_PORT: u16 = 7405;

/// What a message holds after its header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Message<'a> {
    Hello(Hello),
    /// Walk it with [`next_record`], from offset 0.
    Frames(&'a [u8]),
    /// The records behind the authentication tag, which is not checked here.
    Authenticated(&'a [u8]),
    Fragment(Fragment<'a>),
    Connection(Connection),
    Probe,
}

/// Parses a whole message. Records are parsed one by one as they are walked.
pub fn parse(message: &[u8]) -> Result<(Header, Message<'_>), ParseError> {
    let (header, body) = Header::parse(message)?;
    let parsed = match header.kind {
        Kind::Hello => Message::Hello(Hello::parse(body)?),
        Kind::Frames => Message::Frames(body),
        Kind::Authenticated => {
            Message::Authenticated(require("an authentication tag", body, AUTH_LENGTH).map(|()| &body[AUTH_LENGTH..])?)
        }
        Kind::Fragment => Message::Fragment(Fragment::parse(body)?),
        Kind::Connection => Message::Connection(Connection::parse(body)?),
        Kind::Probe => Message::Probe,
    };
    Ok((header, parsed))
}

/// Reads a big-endian number at `at`. The caller has checked that it is there.
fn be16(bytes: &[u8], at: usize) -> u16 {
    u16::from_be_bytes([bytes[at], bytes[at + 1]])
}

fn be32(bytes: &[u8], at: usize) -> u32 {
    u32::from(be16(bytes, at)) << 16 | u32::from(be16(bytes, at + 2))
}

fn be64(bytes: &[u8], at: usize) -> u64 {
    u64::from(be32(bytes, at)) << 32 | u64::from(be32(bytes, at + 4))
}

/// Fails when fewer than `needs` bytes are left.
fn require(what: &'static str, bytes: &[u8], needs: usize) -> Result<(), ParseError> {
    match bytes.len() {
        has if has < needs => Err(ParseError::CutShort { what, needs, has }),
        _ => Ok(()),
    }
}
