use super::{Incarnation, ParseError, be16, be32, be64, require};
use crate::domain::PacketCounts;

pub const HELLO_LENGTH: usize = 54;
/// The hellos of releases before 0.5 are still read, so that their machines can connect and be told to upgrade.
pub const SHORTEST_HELLO: usize = 48;
/// The unit of the intervals in [`Pacing`], which take one byte each.
pub const PACING_STEP_NS: u64 = 4_000_000;

const GOING: u16 = 1;
const DIRECTOR: u16 = 2;
const TUNNEL: u16 = 4;
const HEARS_TUNNEL: u16 = 8;
const PROBES: u16 = 16;
const UDP_SUPER_FRAMES: u16 = 32;
/// Before 0.3, the bytes of the grant were the high half of the sequence number, which no release reads.
const GRANTS: u16 = 64;
const STANDS_BY: u16 = 128;
const FORWARDS: u16 = 256;
const PACED_BEACONS: u16 = 512;
const COUNTS: u16 = 1024;
const FOLLOWS_PROBE: u16 = 2048;
const LACKS_LEASE: u16 = 4096;
const ASKS: u16 = 8192;
const OTHER_RAIL_DOWN: u16 = 16384;
const SUSPECTS_LOSS: u16 = 32768;

/// What the sender of a hello says of the tunnel in which kernels carry frames, on this path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Tunnel {
    /// Its kernel carries nothing. Releases before the tunnel say this too.
    #[default]
    Absent,
    /// It has a tunnel, but none of the receiver's beacons came through it lately.
    Deaf,
    Hears,
}

/// How a director and a server agree on fewer hellos than are configured.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pacing {
    /// The longest interval that the sender accepts on this path; 0: only the configured one.
    pub accepted_ns: u64,
    /// The sender's next hello follows within this time; 0: within its configured interval.
    pub promised_ns: u64,
    /// The receiver is to answer at once.
    pub asks: bool,
    /// The sender's path to the receiver on the other rail is down.
    pub other_rail_down: bool,
    /// The sender has seen signs of packet loss on this path.
    pub suspects_loss: bool,
}

/// A sign of life on one path, and what the sender knows of the other direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Hello {
    pub sequence: u32,
    /// The sender's configured hello interval.
    pub interval_us: u32,
    /// The incarnation of the receiver that the sender hears on this path now; None: it does not hear it. More than a
    /// bit, so that a process just restarted is not told that its predecessor was heard.
    pub hears: Option<Incarnation>,
    /// The sender is about to stop: the path goes down now, not after the missed hellos.
    pub going: bool,
    /// The sender is a director. Those of releases before this flag do not say it.
    pub director: bool,
    pub tunnel: Tunnel,
    /// The sender's monotonic clock as it sent this, in ns. Means something only to the sender.
    pub sent: u64,
    /// `sent` of the last hello that the sender received on this path; 0 before the first one.
    pub echo: u64,
    /// How long ago it received that one, in µs.
    pub held_us: u32,
    /// The largest datagram that the sender's end of this path receives whole: the MTU of its side.
    pub receives: u32,
    /// The size of the largest MTU probe that the sender received recently, or 0. None: it does not probe this path.
    pub probed: Option<u16>,
    /// The sender's kernel accepts UDP frames that still have to be segmented.
    pub udp_super_frames: bool,
    /// The rate in kbit/s that each traffic class may send to the sender of the hello, above its guarantee.
    pub grant_kbps: Option<u32>,
    /// Set by a director whose user-space datapath follows a server's choices: whether its lease lets it forward now.
    pub forwards: Option<bool>,
    /// A director's beacons follow its hello interval, or a server allows for that. Up to 0.3, they came every 3 ms.
    pub paced_beacons: bool,
    /// The totals of the receiver's hellos and probes on this path. If set, `sequence` counts only this path's hellos.
    pub counts: Option<PacketCounts>,
    /// A probe was sent just before this hello.
    pub follows_probe: bool,
    /// The sender is a director that may not forward now, with either datapath.
    pub lacks_lease: bool,
    /// Its intervals are sent only with `counts`.
    pub pacing: Pacing,
}

impl Hello {
    pub fn encode(&self) -> [u8; HELLO_LENGTH] {
        let mut bytes = [0; HELLO_LENGTH];
        bytes[0..4].copy_from_slice(&self.grant_kbps.unwrap_or(0).to_be_bytes());
        bytes[4..8].copy_from_slice(&self.sequence.to_be_bytes());
        let tunnel = match self.tunnel {
            Tunnel::Absent => 0,
            Tunnel::Deaf => TUNNEL,
            Tunnel::Hears => TUNNEL | HEARS_TUNNEL,
        };
        let flags = [
            (GOING, self.going),
            (DIRECTOR, self.director),
            (PROBES, self.probed.is_some()),
            (UDP_SUPER_FRAMES, self.udp_super_frames),
            (GRANTS, self.grant_kbps.is_some()),
            (STANDS_BY, self.forwards.is_some()),
            (FORWARDS, self.forwards == Some(true)),
            (PACED_BEACONS, self.paced_beacons),
            (COUNTS, self.counts.is_some()),
            (FOLLOWS_PROBE, self.follows_probe),
            (LACKS_LEASE, self.lacks_lease),
            (ASKS, self.pacing.asks),
            (OTHER_RAIL_DOWN, self.pacing.other_rail_down),
            (SUSPECTS_LOSS, self.pacing.suspects_loss),
        ];
        let flags = flags.into_iter().filter(|it| it.1).fold(tunnel, |all, it| all | it.0);
        bytes[8..10].copy_from_slice(&flags.to_be_bytes());
        bytes[10..12].copy_from_slice(&self.probed.unwrap_or(0).to_be_bytes());
        bytes[12..16].copy_from_slice(&self.interval_us.to_be_bytes());
        bytes[16..24].copy_from_slice(&self.hears.map_or(0, Incarnation::get).to_be_bytes());
        bytes[24..32].copy_from_slice(&self.sent.to_be_bytes());
        bytes[32..40].copy_from_slice(&self.echo.to_be_bytes());
        bytes[40..44].copy_from_slice(&self.held_us.to_be_bytes());
        bytes[44..48].copy_from_slice(&self.receives.to_be_bytes());
        let counts = self.counts.unwrap_or_default();
        bytes[48..50].copy_from_slice(&counts.received.to_be_bytes());
        bytes[50..52].copy_from_slice(&counts.lost.to_be_bytes());
        let steps = |interval_ns: u64| u8::try_from(interval_ns / PACING_STEP_NS).unwrap_or(u8::MAX);
        bytes[52] = steps(self.pacing.accepted_ns);
        bytes[53] = steps(self.pacing.promised_ns);
        bytes
    }

    /// Bytes after those known here belong to a later version and are left alone.
    pub fn parse(body: &[u8]) -> Result<Self, ParseError> {
        require("a hello", body, SHORTEST_HELLO)?;
        let has_counts = be16(body, 8) & COUNTS != 0;
        if has_counts {
            require("a hello", body, HELLO_LENGTH)?;
        }
        let interval_ns = |at: usize| if has_counts { u64::from(body[at]) * PACING_STEP_NS } else { 0 };
        Ok(Self {
            grant_kbps: (be16(body, 8) & GRANTS != 0).then(|| be32(body, 0)),
            forwards: (be16(body, 8) & STANDS_BY != 0).then(|| be16(body, 8) & FORWARDS != 0),
            sequence: be32(body, 4),
            going: be16(body, 8) & GOING != 0,
            director: be16(body, 8) & DIRECTOR != 0,
            tunnel: match (be16(body, 8) & TUNNEL, be16(body, 8) & HEARS_TUNNEL) {
                (0, _) => Tunnel::Absent,
                (_, 0) => Tunnel::Deaf,
                _ => Tunnel::Hears,
            },
            interval_us: be32(body, 12),
            hears: Incarnation::from_wire(be64(body, 16)),
            sent: be64(body, 24),
            echo: be64(body, 32),
            held_us: be32(body, 40),
            receives: be32(body, 44),
            probed: (be16(body, 8) & PROBES != 0).then(|| be16(body, 10)),
            udp_super_frames: be16(body, 8) & UDP_SUPER_FRAMES != 0,
            paced_beacons: be16(body, 8) & PACED_BEACONS != 0,
            counts: has_counts.then(|| PacketCounts { received: be16(body, 48), lost: be16(body, 50) }),
            follows_probe: be16(body, 8) & FOLLOWS_PROBE != 0,
            lacks_lease: be16(body, 8) & LACKS_LEASE != 0,
            pacing: Pacing {
                accepted_ns: interval_ns(52),
                promised_ns: interval_ns(53),
                asks: be16(body, 8) & ASKS != 0,
                other_rail_down: be16(body, 8) & OTHER_RAIL_DOWN != 0,
                suspects_loss: be16(body, 8) & SUSPECTS_LOSS != 0,
            },
        })
    }
}
