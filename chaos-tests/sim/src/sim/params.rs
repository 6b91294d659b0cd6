//! A world's size and storage behaviour, drawn from the seed before the run.

use twinrail_proto::domain::QuorumGrace;

use super::network::Node;
use super::queue::{MILLI, Nanos, SECOND};
use super::rng::{Rng, Stream};

/// How long faults may come.
pub const SAFETY: Nanos = 14 * SECOND;
/// Before the first fault: the cluster starts.
pub const WARM_UP: Nanos = 3 * SECOND;
/// After the faults everything must serve again within this: `takeover::FINISH_WITHIN` for a vHBA that is let go, the gathering
/// of directors, a lease's end and an election, one after the other, and some more.
pub const HEAL_WITHIN: Nanos = 12 * SECOND;
/// A home that dies in a calm cluster is replaced, and what was its own serves again, within this: 80 ms of detection, an
/// election if it led (disks stall for 50 ms now and then), a commit, an announcement; vHBAs are not in it.
pub const FAILOVER_WITHIN: Nanos = 1500 * MILLI;
/// The machine ID of a server's replacement.
pub const NEW_MACHINE: &str = "new-machine";

/// The cluster's `server_lost_after` in worlds with spare servers: the minimum, so that faults outlast it.
pub const SERVER_LOST_AFTER: Nanos = 2 * SECOND;
/// How long a released identity rests, in seconds of the state's own time.
pub const QUARANTINE_SECONDS: u64 = 6;
/// A quorum grace that ends during a fault, and one that outlasts the run, in seconds.
pub const GRACES: [u32; 2] = [2, 3_600];

pub const LAN: &str = "prod";
pub const SAN: &str = "array";
/// The application that every server defines.
pub const SERVICE: &str = "service";

#[derive(Clone, Debug)]
pub struct Params {
    pub directors: u8,
    pub spares: u8,
    pub witnesses: u8,
    pub servers: u8,
    /// The last of the `servers`.
    pub spare_servers: u8,
    /// All servers are shared spares, and each shares its machine with the director of the same number.
    pub compact: bool,
    pub profiles: u8,
    /// The first of the `profiles`: virtual machines, which also move live.
    pub vms: u8,
    /// All profiles but the second have a service. It needs a permit if its profile asks for a spare.
    pub services: bool,
    /// Services and actions do not fail at random, so that a service keeps running on a server that is cut off.
    pub steady_services: bool,
    /// Of a thousand writes of the array, how many are slow; a fault makes it more.
    pub slow_writes: u64,
    /// The array answers a login only when the former session's writes have ended.
    pub login_waits: bool,
    pub quarantine_seconds: u64,
    /// One bit for each machine whose kernel carries its vNICs.
    pub kernels: u64,
    /// All machines use the user-space datapath, and switch ahead of the commit.
    pub user_space_switches: bool,
    /// The cluster's initial setting. If it has one, clients also change it.
    pub grace: QuorumGrace,
}

impl Params {
    pub fn draw(rng: &mut Rng, mac_rests: bool) -> Self {
        let (directors, spares, witnesses) =
            *rng.pick(&[(3, 0, 0), (3, 0, 0), (3, 0, 0), (3, 0, 1), (5, 1, 1), (4, 1, 0)]);
        Self {
            directors,
            spares,
            witnesses,
            servers: rng.between(2, 3) as u8,
            spare_servers: 0,
            compact: false,
            profiles: rng.between(3, 5) as u8,
            vms: 0,
            services: false,
            steady_services: false,
            slow_writes: rng.between(5, 40),
            login_waits: rng.permille(200),
            quarantine_seconds: if mac_rests { QUARANTINE_SECONDS } else { 0 },
            kernels: 0,
            user_space_switches: false,
            grace: QuorumGrace::NONE,
        }
    }

    /// Odd seeds use the kernel datapath on all machines, and multiples of four on most machines. The remaining seeds
    /// use the user-space datapath, and alternate between switching ahead and waiting for the commit.
    pub fn with_kernels(self, seed: u64) -> Self {
        let mut rng = Rng::new(seed, Stream::Kernels);
        let kernels = match seed % 4 {
            0 => rng.next() | rng.next(),
            2 => 0,
            _ => u64::MAX,
        };
        Self { kernels, user_space_switches: seed % 8 == 2, ..self }
    }

    /// Adds the features that the seed selects.
    pub fn varied_by(self, seed: u64) -> Self {
        self.with_kernels(seed).with_spare_servers(seed).with_services(seed).with_vms(seed).with_grace(seed)
    }

    /// Every fifth world has two spare servers, and every tenth has shared ones. Their profiles ask for a spare.
    pub fn with_spare_servers(self, seed: u64) -> Self {
        let spare_servers = if seed % 5 == 2 { 2 } else { 0 };
        Self { servers: self.servers + spare_servers, spare_servers, compact: matches!(seed % 20, 8 | 19), ..self }
    }

    /// These seeds include every mix of datapaths, and worlds with spare servers.
    pub fn with_services(self, seed: u64) -> Self {
        Self { services: matches!(seed % 10, 2 | 6 | 9), steady_services: seed % 20 == 12 || seed % 40 == 19, ..self }
    }

    /// These seeds include every mix of datapaths, and worlds with spare servers.
    pub fn with_vms(self, seed: u64) -> Self {
        Self { vms: if matches!(seed % 10, 0 | 3 | 7) { 2 } else { 0 }, ..self }
    }

    /// These seeds include every combination of the other choices.
    pub fn with_grace(self, seed: u64) -> Self {
        let seconds = match seed % 7 {
            3 => GRACES[0],
            6 => GRACES[1],
            _ => 0,
        };
        Self { grace: seconds.try_into().expect("a valid grace"), ..self }
    }

    /// Whether the grace outlasts the run.
    pub fn has_long_grace(&self) -> bool {
        self.grace.duration().as_secs() == u64::from(GRACES[1])
    }

    pub fn has_spares(&self) -> bool {
        self.spare_servers > 0 || self.compact
    }

    pub fn ordinary_servers(&self) -> u8 {
        self.servers - self.spare_servers
    }

    pub fn has_kernel(&self, node: Node) -> bool {
        self.kernels >> node.slot() & 1 == 1
    }

    /// Whether the switch ahead of the commit applies between these two.
    pub fn switches_ahead(&self, server: u8, director: u8) -> bool {
        self.user_space_switches || self.kernels_forward(server, director)
    }

    /// Whether both machines use the kernel datapath, which forwards frames while their processes are stopped.
    pub fn kernels_forward(&self, server: u8, director: u8) -> bool {
        self.has_kernel(Node::Server(server)) && self.has_kernel(Node::Director(director))
    }
}
