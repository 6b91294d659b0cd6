use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;

use bytes::Bytes;
use twinrail_datapath_sys::verbs::{
    CompletionQueue, Completions, Domain, Endpoint, QueuePair, QueuePairSize, Route, SharedReceives,
};
use twinrail_proto::rail::command::{Body, Fetched, Head, Meeting, Place};

use super::fetches::{Fetches, READS};
use super::offers::Offers;
use super::{Heard, LinkState, LocalPort};
use crate::commands::Parcel;

/// Data that are shorter go by the stream: a disk's block is the least that is worth a journey of its own.
const SHORTEST: usize = 4096;

/// Reads that the hardware of both ends carries out at a time: every device does so many.
const READS_IN_HARDWARE: u8 = 4;

/// The fallback to TCP needs reads that fail, and Soft-RoCE takes the usual 7 retries to mean for ever.
const RETRIES_BEFORE_FALLBACK: u8 = 6;

/// One end of a connection, as far as data are concerned.
pub struct Transfer {
    /// The first to go: then no peer reads what is lent, and nothing of ours is under way.
    queue_pair: Arc<QueuePair>,
    completions: Arc<CompletionQueue>,
    polled: Completions,
    port: Arc<LocalPort>,
    ours: Meeting,
    /// This end made the connection, and speaks first.
    asks: bool,
    /// Either end may decline RDMA, and all data then go by the stream.
    is_optional: bool,
    met: bool,
    /// The number of places that either end has yet to read, and whether any has been read.
    unread: u32,
    has_worked: bool,
    /// Where the data of the next parcel are.
    place: Option<Place>,
    offers: Offers,
    fetches: Fetches,
    fetched: u32,
}

impl Transfer {
    pub fn new(port: &Arc<LocalPort>, asks: bool, is_optional: bool) -> io::Result<Self> {
        let domain = Domain::new(&port.context)?;
        let completions = CompletionQueue::new(&port.context, READS)?;
        completions.arm()?;
        // Nothing is ever sent to it.
        let receives = SharedReceives::new(&domain, 1)?;
        let size = QueuePairSize { requests: READS, segments: 1, inline: 0 };
        let queue_pair = QueuePair::new([&completions, &completions], &receives, size)?;
        let LinkState { lid, mtu } = port.link()?;
        let first_packet = rand::random::<u32>() & 0xff_ffff;
        Ok(Self {
            ours: Meeting { gid: port.gid, lid, mtu, queue_pair: queue_pair.number(), first_packet },
            queue_pair,
            completions,
            polled: Completions::with_room_for(READS as usize),
            port: Arc::clone(port),
            asks,
            is_optional,
            met: false,
            unread: 0,
            has_worked: false,
            place: None,
            offers: Offers::new(&domain),
            fetches: Fetches::new(&domain),
            fetched: 0,
        })
    }

    /// What the peer has to know first.
    pub fn meeting(&self) -> Parcel {
        of_connection(Body::Meeting(self.ours))
    }

    /// Whether the peer may still decline: a server by omitting the handshake, and a director by [`Meeting::DECLINED`].
    pub fn may_be_declined(&self) -> bool {
        self.is_optional && !self.met
    }

    pub fn has_unread_data(&self) -> bool {
        self.unread > 0
    }

    pub fn has_worked(&self) -> bool {
        self.has_worked
    }

    /// Lets the peer read a parcel's data; None: they go by the stream.
    pub fn lend(&mut self, parcel: &Parcel) -> Option<Place> {
        if !self.met || parcel.data.len() < SHORTEST {
            return None;
        }
        let place = self.offers.lend(&parcel.data);
        self.unread += u32::from(place.is_ok());
        place.inspect_err(|error| tracing::warn!(%error, "cannot send command data by RDMA; using TCP")).ok()
    }

    /// A parcel of the stream. Those that are not the connection's own come back by [`turn`](Self::turn).
    pub fn hear(&mut self, parcel: Parcel) -> io::Result<Heard> {
        match (parcel.head.body, self.met) {
            (Body::Meeting(peer), false) => {
                self.meet(&peer)?;
                return Ok(if self.asks { Heard::Open } else { Heard::Say(self.meeting()) });
            }
            (Body::Meeting(_), true) | (_, false) => {
                return Err(io::Error::other(
                    "the peer's RDMA handshake is missing or repeated; check that both machines use RDMA on this rail",
                ));
            }
            (Body::Place(place), true) => (self.place, self.unread) = (Some(place), self.unread.saturating_add(1)),
            (Body::Fetched(Fetched { places }), true) => {
                self.offers.take_back(places)?;
                (self.unread, self.has_worked) = (self.unread - places, true);
            }
            (body, true) => {
                let parcel = Parcel { head: Head { body, ..parcel.head }, ..parcel };
                self.fetches.push(parcel, self.place.take())?;
            }
        }
        Ok(Heard::Nothing)
    }

    /// Moves data, and gives the parcels that are whole. Returns what the peer is to be told.
    pub fn turn(&mut self, into: &mut Vec<Parcel>) -> io::Result<Option<Parcel>> {
        // Also when nothing is read: the word of the last one may come after it was taken, and would wake whoever waits for ever.
        self.collect()?;
        self.fetches.begin(&self.queue_pair)?;
        into.extend(std::iter::from_fn(|| self.fetches.next_whole()));
        let places = std::mem::take(&mut self.fetched);
        Ok((places > 0).then(|| of_connection(Body::Fetched(Fetched { places }))))
    }

    /// Takes the reads that have ended, until the queue will say when there are more.
    fn collect(&mut self) -> io::Result<()> {
        loop {
            self.completions.clear()?;
            self.completions.arm()?;
            if self.completions.poll(&mut self.polled)? == 0 {
                return Ok(());
            }
            for completion in self.polled.iter() {
                completion.result().map_err(io::Error::other)?;
                if let Some(buffer) = self.queue_pair.finish_read(&completion) {
                    self.fetches.landed(buffer);
                    self.fetched += 1;
                    (self.unread, self.has_worked) = (self.unread - 1, true);
                }
            }
        }
    }

    fn meet(&mut self, peer: &Meeting) -> io::Result<()> {
        let Meeting { gid, lid, mtu, queue_pair, first_packet } = *peer;
        let usual = self.port.route(mtu.min(self.ours.mtu));
        let retries = if self.is_optional { RETRIES_BEFORE_FALLBACK } else { usual.retries };
        let route = Route { reads: READS_IN_HARDWARE, remote_reads: true, retries, ..usual };
        self.queue_pair.connect(self.ours.first_packet, &Endpoint { queue_pair, first_packet, gid, lid }, &route)?;
        self.met = true;
        Ok(())
    }
}

/// Readable when a read has ended.
impl AsFd for Transfer {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.completions.as_fd()
    }
}

fn of_connection(body: Body) -> Parcel {
    Parcel { head: Head::of_connection(body), data: Bytes::new() }
}
