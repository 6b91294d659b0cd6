//! Receives the directors' beacons once for all agents of a process, in place of each server's eBPF program.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use anyhow::{Context, Result};
use rustix::net::{self, AddressFamily, SocketType, sockopt};
use twinrail_datapath::edge::memory::MemoryEdges;
use twinrail_datapath::edge::{Device, DeviceSpec, Devices};
use twinrail_datapath::{BeaconSource, EdgeError, Nanos, beacon_group, monotonic_ns};
use twinrail_proto::rail::{ClusterTag, TUNNEL_PORT};

const LOOK_EVERY: Duration = Duration::from_millis(2);

type Waker = Box<dyn Fn() + Send + Sync>;

#[derive(Default)]
pub struct SharedBeacons {
    /// For each address, the time of its last beacon if it has been silent since.
    silences: RwLock<BTreeMap<IpAddr, Option<Nanos>>>,
    wakers: Mutex<Vec<Waker>>,
}

impl SharedBeacons {
    /// `own` has this machine's address on each rail. The thread runs until the process ends.
    pub fn start(cluster: &str, hello_interval: Duration, own: [Ipv4Addr; 2]) -> Result<Arc<Self>> {
        let socket = join(beacon_group(ClusterTag::of(cluster)), own).context("could not listen for beacons")?;
        // Three beacons are missing within one hello interval.
        let silent_after = hello_interval.as_nanos() as Nanos;
        let beacons = Arc::new(Self::default());
        let receiver = Arc::clone(&beacons);
        std::thread::Builder::new()
            .name("beacons".to_owned())
            .spawn(move || receiver.receive(&socket, silent_after))?;
        Ok(beacons)
    }

    fn receive(&self, socket: &UdpSocket, silent_after: Nanos) {
        let mut heard = BTreeMap::new();
        let mut pending = None;
        loop {
            std::thread::sleep(LOOK_EVERY);
            let now = monotonic_ns();
            while let Ok((_, from)) = socket.recv_from(&mut [0]) {
                heard.insert(from.ip(), now);
            }
            let silence = |last: Nanos| (now >= last + silent_after).then_some(last);
            let silences: BTreeMap<_, _> = heard.iter().map(|(from, last)| (*from, silence(*last))).collect();
            // After a pause of the whole machine, the directors need a moment to send again.
            let is_confirmed = pending.replace(silences.clone()).as_ref() == Some(&silences);
            if is_confirmed && *self.silences.read().unwrap_or_else(PoisonError::into_inner) != silences {
                *self.silences.write().unwrap_or_else(PoisonError::into_inner) = silences;
                self.wakers.lock().unwrap_or_else(PoisonError::into_inner).iter().for_each(|wake| wake());
            }
        }
    }
}

impl BeaconSource for SharedBeacons {
    fn heard(&self, from: IpAddr, now: Nanos) -> Nanos {
        let silences = self.silences.read().unwrap_or_else(PoisonError::into_inner);
        silences.get(&from).map_or(0, |silent_since| silent_since.unwrap_or(now))
    }

    fn subscribe(&self, wake: Waker) {
        self.wakers.lock().unwrap_or_else(PoisonError::into_inner).push(wake);
    }
}

fn join(group: Ipv4Addr, own: [Ipv4Addr; 2]) -> std::io::Result<UdpSocket> {
    let socket = net::socket(AddressFamily::INET, SocketType::DGRAM, None)?;
    // Each process of agents has such a socket.
    sockopt::set_socket_reuseaddr(&socket, true)?;
    net::bind(&socket, &SocketAddr::from((Ipv4Addr::UNSPECIFIED, TUNNEL_PORT)))?;
    let socket = UdpSocket::from(socket);
    own.iter().try_for_each(|address| socket.join_multicast_v4(&group, address))?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

/// One agent's network devices, which are in memory.
pub struct StandInDevices {
    pub edges: MemoryEdges,
    pub beacons: Arc<SharedBeacons>,
}

impl Devices for StandInDevices {
    fn create(&self, spec: &DeviceSpec) -> Result<Arc<dyn Device>, EdgeError> {
        self.edges.create(spec)
    }

    fn change(&self, spec: &DeviceSpec) -> Result<(), EdgeError> {
        self.edges.change(spec)
    }

    fn beacon_source(&self) -> Option<Arc<dyn BeaconSource>> {
        Some(self.beacons.clone())
    }
}
