use super::CommandError;
use super::fields::{Reader, at_most};

/// Queue pair numbers and packet numbers have 24 bits.
const LARGEST_NUMBER: u32 = 0xff_ffff;

/// The codes of packet sizes: 1 is 256 bytes, 5 is 4096.
const MTUS: std::ops::RangeInclusive<u8> = 1..=5;

/// One end of the queue pair by which the data of this stream is read. The agent says its own first, and the director answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Meeting {
    /// The port's address: all of InfiniBand and RoCE have one.
    pub gid: [u8; 16],
    /// Its address in an InfiniBand subnet; 0: none (RoCE).
    pub lid: u16,
    /// The largest packet of the port, as verbs code it.
    pub mtu: u8,
    pub queue_pair: u32,
    /// The number of its first packet.
    pub first_packet: u32,
}

/// The data of the next message are not in the stream: its receiver reads them from the sender's memory, here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    pub address: u64,
    pub key: u32,
}

/// So many places were read since this was said last: their memory is the sender's again, in the order in which they were named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fetched {
    pub places: u32,
}

impl Meeting {
    /// The answer of a director that does not use RDMA on this rail. No connection has queue pair 0.
    pub const DECLINED: Self = Self { gid: [0; 16], lid: 0, mtu: 1, queue_pair: 0, first_packet: 0 };

    pub(super) fn write(&self, into: &mut Vec<u8>) {
        let Self { gid, lid, mtu, queue_pair, first_packet } = self;
        into.extend(gid);
        into.extend(lid.to_be_bytes());
        into.extend([*mtu, 0]);
        into.extend(queue_pair.to_be_bytes());
        into.extend(first_packet.to_be_bytes());
        into.extend([0; 4]);
    }

    pub(super) fn parse(fields: &mut Reader<'_>) -> Result<Self, CommandError> {
        let (gid, lid) = (fields.array("the GID")?, fields.u16("the LID")?);
        let mtu = fields.u8("the MTU")?;
        if !MTUS.contains(&mtu) {
            return Err(CommandError::Unknown { field: "the MTU", value: mtu.into() });
        }
        fields.skip(1)?;
        let mut number = |field| at_most(field, fields.u32(field)?.into(), LARGEST_NUMBER.into());
        let (queue_pair, first_packet) = (number("the queue pair")? as u32, number("the first packet")? as u32);
        fields.skip(4)?;
        Ok(Self { gid, lid, mtu, queue_pair, first_packet })
    }
}

impl Place {
    pub(super) fn write(&self, into: &mut Vec<u8>) {
        into.extend(self.address.to_be_bytes());
        into.extend(self.key.to_be_bytes());
        into.extend([0; 4]);
    }

    pub(super) fn parse(fields: &mut Reader<'_>) -> Result<Self, CommandError> {
        let (address, key) = (fields.u64("the data's address")?, fields.u32("the data's key")?);
        fields.skip(4)?;
        Ok(Self { address, key })
    }
}

impl Fetched {
    pub(super) fn write(&self, into: &mut Vec<u8>) {
        into.extend(self.places.to_be_bytes());
        into.extend([0; 4]);
    }

    pub(super) fn parse(fields: &mut Reader<'_>) -> Result<Self, CommandError> {
        let places = fields.u32("the places that were read")?;
        fields.skip(4)?;
        Ok(Self { places })
    }
}
