//! The framing of parcels in a stream of bytes.
//!
//! ```text
//!   parcels ─▶ Outbox ─ vectored writes ─▶ ═══ bytes ═══ ─ vectored reads ─▶ Inbox ─▶ parcels
//!              head | data | head | …                      data's own buffer, then room for heads
//! ```
//!
//! Data is never gathered: it is written in place, and read into its own buffer, which the receiver passes on. Only
//! data that arrives in the same read as its head, at most [`ROOM`] bytes, is copied once. The parcel after a
//! [`Place`](twinrail_proto::rail::command::Place) comes without its data. In an authenticated stream a tag follows
//! each head; it covers the head and the data in the stream. The data are then encrypted into a second buffer, because
//! the sender may have to repeat them, and decrypted in place.

use std::collections::VecDeque;
use std::io::{self, IoSlice, IoSliceMut, Read, Write};

use bytes::{Buf, Bytes};
use twinrail_datapath::auth::{StreamAuth, TAG_LENGTH};
use twinrail_proto::rail::command::{Body, CommandError, Head, MAX_HEAD, PREFIX_LENGTH, Prefix};

use super::Parcel;
use crate::buffer::Buffer;

/// Bytes read in one go beside data that is awaited: many small messages, one with 8 KiB of data, or the beginning of a
/// large one.
pub const ROOM: usize = 9 << 10;

/// Slices of one write: heads and data of so many halves of parcels. More gain nothing measurable.
const SLICES: usize = 64;

const _: () = assert!(ROOM >= MAX_HEAD + TAG_LENGTH, "a head must fit");

/// Puts parcels together again.
pub struct Inbox {
    room: Box<[u8; ROOM]>,
    start: usize,
    end: usize,
    awaited: Option<Awaited>,
    /// The data of the next parcel are not in the stream.
    apart: bool,
    /// The last read got less than it had room for.
    drained: bool,
    pub auth: Option<StreamAuth>,
    /// The bytes of the awaited parcel's head, and its tag.
    authenticated: (Vec<u8>, [u8; TAG_LENGTH]),
}

/// A parcel whose data is not all there. Nothing of a later one is in the room then.
struct Awaited {
    head: Head,
    data: Buffer,
    filled: usize,
}

impl Default for Inbox {
    fn default() -> Self {
        Self {
            room: Box::new([0; ROOM]),
            start: 0,
            end: 0,
            awaited: None,
            apart: false,
            drained: false,
            auth: None,
            authenticated: Default::default(),
        }
    }
}

impl Inbox {
    /// Reads once. Returns how many bytes came; 0: the stream has ended.
    pub fn fill(&mut self, source: &mut impl Read) -> io::Result<usize> {
        self.make_room();
        let data = self.awaited.as_mut().map_or(&mut [][..], |it| &mut it.data.bytes()[it.filled..]);
        let wanted = data.len();
        let count = source.read_vectored(&mut [IoSliceMut::new(data), IoSliceMut::new(&mut self.room[self.end..])])?;
        self.drained = count < wanted + ROOM - self.end;
        let into_data = count.min(wanted);
        if let Some(awaited) = &mut self.awaited {
            awaited.filled += into_data;
        }
        self.end += count - into_data;
        Ok(count)
    }

    /// The next whole parcel; None: more has to be read first. After an error the stream has no meaning.
    pub fn take(&mut self) -> Result<Option<Parcel>, CommandError> {
        if self.awaited.is_none() {
            self.awaited = self.begin()?;
        }
        let Some(Awaited { head, mut data, filled }) = self.awaited.take_if(|it| it.filled == it.data.len()) else {
            return Ok(None);
        };
        let (head_bytes, tag) = &self.authenticated;
        match self.auth.as_mut().is_none_or(|auth| auth.open(head_bytes, data.bytes(), tag)) {
            true => Ok(Some(Parcel { head, data: data.finish(filled) })),
            false => Err(CommandError::Forged),
        }
    }

    /// Whether another read would probably find nothing.
    pub fn is_drained(&self) -> bool {
        self.drained
    }

    pub fn is_within_parcel(&self) -> bool {
        self.awaited.is_some() || self.start < self.end
    }

    /// Takes a head, with what is there of its data.
    fn begin(&mut self) -> Result<Option<Awaited>, CommandError> {
        let there = &self.room[self.start..self.end];
        if there.len() < PREFIX_LENGTH {
            return Ok(None);
        }
        let prefix = Prefix::parse(there)?;
        let (_, rest) = there.split_at(PREFIX_LENGTH);
        let Some((body, rest)) = rest.split_at_checked(prefix.body_length) else { return Ok(None) };
        let rest = match (&self.auth, rest.split_first_chunk()) {
            (None, _) => rest,
            (Some(_), None) => return Ok(None),
            (Some(_), Some((tag, rest))) => {
                there[..PREFIX_LENGTH + body.len()].clone_into(&mut self.authenticated.0);
                self.authenticated.1 = *tag;
                rest
            }
        };
        let head = Head::parse(&prefix, body)?;
        let apart = std::mem::replace(&mut self.apart, matches!(head.body, Body::Place(_)));
        let mut data = Buffer::new(if apart { 0 } else { prefix.data_length });
        let filled = rest.len().min(data.len());
        data.bytes()[..filled].copy_from_slice(&rest[..filled]);
        self.start += there.len() - rest.len() + filled;
        Ok(Some(Awaited { head, data, filled }))
    }

    fn make_room(&mut self) {
        if self.start == self.end {
            (self.start, self.end) = (0, 0);
        } else if ROOM - self.start < MAX_HEAD + TAG_LENGTH {
            self.room.copy_within(self.start..self.end, 0);
            (self.start, self.end) = (0, self.end - self.start);
        }
    }
}

/// What waits to be written. Credits bound it: nobody sends what the other side has no room for.
#[derive(Default)]
pub struct Outbox {
    pieces: VecDeque<Bytes>,
    pub auth: Option<StreamAuth>,
}

impl Outbox {
    pub fn push(&mut self, mut parcel: Parcel) {
        let mut head = parcel.head.encode();
        if let Some(auth) = &mut self.auth {
            let mut sent = Buffer::new(parcel.data.len());
            let tag = auth.protect(&head, &parcel.data, sent.bytes());
            head.extend(tag);
            parcel.data = sent.finish(parcel.data.len());
        }
        self.pieces.push_back(head.into());
        if !parcel.data.is_empty() {
            self.pieces.push_back(parcel.data);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.pieces.is_empty()
    }

    /// Writes until all is written or the stream takes no more now.
    pub fn flush(&mut self, sink: &mut impl Write) -> io::Result<()> {
        while !self.is_empty() {
            let slices: Vec<IoSlice<'_>> = self.pieces.iter().take(SLICES).map(|it| IoSlice::new(it)).collect();
            match sink.write_vectored(&slices) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(count) => self.written(count),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(()),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn written(&mut self, mut count: usize) {
        while let Some(first) = self.pieces.front_mut() {
            if count < first.len() {
                first.advance(count);
                return;
            }
            count -= first.len();
            self.pieces.pop_front();
        }
    }
}
