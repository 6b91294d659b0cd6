use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use twinrail_datapath_sys::verbs::{Domain, QueuePair, Region, RemoteSegment};
use twinrail_datapath_sys::{Buffer, Pages};
use twinrail_proto::rail::command::{MAX_DATA, Place};

use super::buffer_pool::{BufferPool, size_for};
use crate::commands::Parcel;

/// Reads of a connection that are under way at a time.
pub(super) const READS: u32 = 16;

/// Parcels that may wait for data: far more than credits allow.
const MOST_WAITING: usize = 4096;

/// Parcels in the order of the stream, with those whose data are still the peer's.
pub(super) struct Fetches {
    domain: Arc<Domain>,
    waiting: VecDeque<(Parcel, Data)>,
    /// Of those that are being read.
    reads: u32,
    bytes: usize,
    free: BufferPool<(Buffer, Arc<Region>)>,
}

/// Where a parcel's data are.
enum Data {
    There,
    At(Place),
    /// On their way to memory of this region.
    Coming(Arc<Region>),
}

impl Fetches {
    pub fn new(domain: &Arc<Domain>) -> Self {
        Self { domain: Arc::clone(domain), waiting: VecDeque::new(), reads: 0, bytes: 0, free: BufferPool::default() }
    }

    /// The next parcel of the stream.
    pub fn push(&mut self, parcel: Parcel, place: Option<Place>) -> io::Result<()> {
        if self.waiting.len() >= MOST_WAITING {
            return Err(io::Error::other("the peer exceeded its flow-control credits"));
        }
        let place = place.filter(|_| parcel.head.data_length() > 0);
        self.waiting.push_back((parcel, place.map_or(Data::There, Data::At)));
        Ok(())
    }

    /// Begins to read as much as may be under way.
    pub fn begin(&mut self, queue_pair: &QueuePair) -> io::Result<()> {
        for (parcel, data) in &mut self.waiting {
            let Data::At(place) = *data else { continue };
            let length = parcel.head.data_length();
            let size = size_for(length);
            if self.reads >= READS || self.bytes + size > MAX_DATA as usize {
                return Ok(());
            }
            let (buffer, region) = match self.free.take(size) {
                Some(landing) => landing,
                None => landing(&self.domain, size)?,
            };
            let from = RemoteSegment { address: place.address, key: place.key };
            queue_pair.read(&region, buffer, 0..length, from).map_err(|(_, error)| error)?;
            *data = Data::Coming(region);
            self.reads += 1;
            self.bytes += size;
        }
        Ok(())
    }

    /// A read has ended, with this in its buffer. They end in the order in which they began.
    pub fn landed(&mut self, buffer: Buffer) {
        let first = self.waiting.iter_mut().find(|(_, data)| matches!(data, Data::Coming(_)));
        let Some((parcel, data)) = first else { return };
        if let Data::Coming(region) = std::mem::replace(data, Data::There) {
            parcel.data = Bytes::copy_from_slice(&buffer[..parcel.head.data_length()]);
            let size = buffer.len();
            self.reads -= 1;
            self.bytes -= size;
            self.free.put(size, (buffer, region));
        }
    }

    /// The next parcel, when it is whole.
    pub fn next_whole(&mut self) -> Option<Parcel> {
        self.waiting.pop_front_if(|it| matches!(it.1, Data::There)).map(|it| it.0)
    }
}

fn landing(domain: &Arc<Domain>, size: usize) -> io::Result<(Buffer, Arc<Region>)> {
    let buffer = Pages::allocate(1, size)?.remove(0);
    let pages = buffer.pages().ok_or(io::ErrorKind::InvalidInput)?;
    let region = Region::new(domain, pages)?;
    Ok((buffer, region))
}
