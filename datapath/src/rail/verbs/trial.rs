//! One verified RDMA transfer in each direction between two machines, for `doctor`. It uses a port as disk data do.

use std::io::{self, Read, Write};
use std::time::{Duration, Instant};

use twinrail_datapath_sys::Pages;
use twinrail_datapath_sys::verbs::{
    CompletionQueue, Completions, Domain, Endpoint, Exposed, QueuePair, QueuePairSize, Region, RemoteSegment, Route,
    SharedReceives,
};

use super::port::LocalPort;

/// Many packets of the largest MTU.
const BYTES: usize = 1 << 20;
const TIMEOUT: Duration = Duration::from_secs(3);

/// What one end tells the other.
struct Offer {
    endpoint: Endpoint,
    mtu: u8,
    data: RemoteSegment,
}

/// Both machines call this, with a connection between them. Each reads the other's buffer, and compares it. After an
/// error the connection is useless.
pub fn read_from_peer(port: &LocalPort, control: &mut (impl Read + Write)) -> io::Result<()> {
    let pattern: Vec<u8> = (0..BYTES).map(|index| (index % 251) as u8).collect();
    let domain = Domain::new(&port.context)?;
    let completions = CompletionQueue::new(&port.context, 1)?;
    let size = QueuePairSize { requests: 1, segments: 1, inline: 0 };
    let queue_pair = QueuePair::new([&completions, &completions], &SharedReceives::new(&domain, 1)?, size)?;
    let mut exposed = Exposed::new(&domain, Pages::allocate(1, BYTES)?.remove(0))?;
    exposed.fill(&pattern);
    let buffer = Pages::allocate(1, BYTES)?.remove(0);
    let region = Region::new(&domain, buffer.pages().ok_or(io::ErrorKind::InvalidInput)?)?;

    let link = port.link()?;
    let endpoint = Endpoint { queue_pair: queue_pair.number(), first_packet: 0, gid: port.gid, lid: link.lid };
    Offer { endpoint, mtu: link.mtu, data: exposed.remote() }.write(control)?;
    let peer = Offer::read(control)?;
    let route = Route { remote_reads: true, ..port.route(link.mtu.min(peer.mtu)) };
    queue_pair.connect(endpoint.first_packet, &peer.endpoint, &route)?;
    wait_for_peer(control)?;

    queue_pair.read(&region, buffer, 0..BYTES, peer.data).map_err(|(_, error)| error)?;
    let mut polled = Completions::with_room_for(1);
    let deadline = Instant::now() + TIMEOUT;
    while completions.poll(&mut polled)? == 0 && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(1));
    }
    // The peer may still be reading.
    let peer_is_done = wait_for_peer(control);
    let completion = polled.iter().next().ok_or_else(|| io::Error::other("the read did not complete"))?;
    completion.result().map_err(io::Error::other)?;
    match queue_pair.finish_read(&completion) {
        Some(read) if read[..BYTES] == pattern[..] => peer_is_done,
        _ => Err(io::Error::other("the data arrived changed")),
    }
}

fn wait_for_peer(control: &mut (impl Read + Write)) -> io::Result<()> {
    control.write_all(&[0])?;
    take::<1>(control).map(drop)
}

fn take<const LENGTH: usize>(control: &mut impl Read) -> io::Result<[u8; LENGTH]> {
    let mut bytes = [0; LENGTH];
    control.read_exact(&mut bytes).map_err(|_| io::Error::other("the other machine has failed; see its report"))?;
    Ok(bytes)
}

impl Offer {
    fn write(&self, control: &mut impl Write) -> io::Result<()> {
        let Self { endpoint: Endpoint { queue_pair, first_packet: _, gid, lid }, mtu, data } = self;
        let fields: [&[u8]; 6] = [
            &queue_pair.to_be_bytes(),
            gid,
            &lid.to_be_bytes(),
            &[*mtu],
            &data.address.to_be_bytes(),
            &data.key.to_be_bytes(),
        ];
        control.write_all(&fields.concat())
    }

    fn read(control: &mut impl Read) -> io::Result<Self> {
        let queue_pair = u32::from_be_bytes(take(control)?);
        let gid = take(control)?;
        let lid = u16::from_be_bytes(take(control)?);
        let [mtu] = take(control)?;
        let data =
            RemoteSegment { address: u64::from_be_bytes(take(control)?), key: u32::from_be_bytes(take(control)?) };
        Ok(Self { endpoint: Endpoint { queue_pair, first_packet: 0, gid, lid }, mtu, data })
    }
}
