//! `doctor --listen` and `doctor --peer`: a test of both rails between two machines on which Twinrail is not running.
//!
//! The two machines go through the same steps, and keep in step over a TCP connection on each rail. Each reports what
//! has reached it. Nothing is configured, and the listener serves one test.

use std::io::{self, Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6, TcpListener, TcpStream, UdpSocket};
use std::time::{Duration, Instant};

use rustix::net::sockopt::{self, Ipv4PathMtuDiscovery, Ipv6PathMtuDiscovery};
use twinrail_common::config::INTERNAL_PORT;
use twinrail_datapath::rail::verbs::VerbsConfig;
use twinrail_datapath::{
    beacon_group, beacon_group_v6, device_of_address, interface_index, mark_control, mtu_of_address,
};
use twinrail_proto::domain::{Rail, RailAddresses};
use twinrail_proto::rail::command::COMMAND_PORT;
use twinrail_proto::rail::{ClusterTag, TUNNEL_PORT, UDP_RAIL_PORT};

use super::findings::{Findings, Status};
use super::rdma;

const GREETING: &[u8; 16] = b"twinrail doctor1";
/// The time for the operator to start the other machine's command.
const LISTEN_FOR: Duration = Duration::from_secs(300);
/// The longest step of the other machine, and the wait for its second rail.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Each kind of datagram is sent in each round, so that a switch has time to learn the multicast group.
const ROUNDS: u32 = 20;
const PAUSE: Duration = Duration::from_millis(50);
/// The connections that are examined on one rail before the other rail has its turn.
const MAX_STRANGERS: usize = 256;
const SHORT_BYTES: usize = 64;

/// The first byte of a datagram.
#[derive(Clone, Copy)]
enum Datagram {
    Hello,
    Tunnel,
    FullSize,
    Beacon,
}

/// `10.71.1.1,10.72.1.1`, for clap.
pub fn addresses(text: &str) -> Result<RailAddresses, String> {
    let parse = |(a, b): (&str, &str)| Some(RailAddresses { a: a.trim().parse().ok()?, b: b.trim().parse().ok()? });
    text.split_once(',')
        .and_then(parse)
        .ok_or_else(|| "expected the addresses on both rails, such as 10.71.1.1,10.72.1.1".to_owned())
}

pub fn listen(own: RailAddresses) -> Findings {
    let mut findings = Findings::default();
    let bind = |rail, port| {
        let address = SocketAddr::new(own.on(rail), port);
        TcpListener::bind(address).map_err(|error| cannot_bind(address, &error))
    };
    let listeners = Rail::ALL.map(|rail| Ok::<_, io::Error>([bind(rail, INTERNAL_PORT)?, bind(rail, COMMAND_PORT)?]));
    if listeners.iter().any(Result::is_ok) {
        eprintln!("waiting; on the other machine, run: twinrail doctor --peer {},{}", own.a, own.b);
    }
    let mut untested: Vec<(Rail, [TcpListener; 2])> = Vec::new();
    for (rail, bound) in Rail::ALL.into_iter().zip(listeners) {
        match bound {
            Ok(listeners) => untested.push((rail, listeners)),
            Err(error) => report(&mut findings, rail, Err(error)),
        }
    }
    let mut deadline = Instant::now() + LISTEN_FOR;
    while !untested.is_empty() && Instant::now() < deadline {
        untested.retain(|(rail, [listener, _])| {
            let Some(control) = accept_tester(listener) else { return true };
            let result = test(&mut findings, *rail, control);
            report(&mut findings, *rail, result);
            deadline = Instant::now() + STEP_TIMEOUT;
            false
        });
        std::thread::sleep(PAUSE);
    }
    for (rail, _) in untested {
        report(&mut findings, rail, Err(io::Error::other(format!("no machine has connected to {INTERNAL_PORT}/tcp"))));
    }
    findings
}

pub fn connect(peer: RailAddresses) -> Findings {
    let mut findings = Findings::default();
    for rail in Rail::ALL {
        let connect = |port| {
            TcpStream::connect_timeout(&SocketAddr::new(peer.on(rail), port), CONNECT_TIMEOUT).map_err(|error| {
                let advice = "Check that `doctor --listen` runs there, and the cables and firewalls";
                io::Error::other(format!("cannot reach {port}/tcp of {}: {error}. {advice}", peer.on(rail)))
            })
        };
        let closed = connect(COMMAND_PORT).err().map(|error| format!("rail {rail}: {error}"));
        findings.report(Status::Error, "ports", &format!("rail {rail}: {COMMAND_PORT}/tcp is open"), closed);
        let result = connect(INTERNAL_PORT).and_then(greet).and_then(|control| {
            findings.add(Status::Ok, "ports", format!("rail {rail}: {INTERNAL_PORT}/tcp is open"));
            test(&mut findings, rail, control)
        });
        report(&mut findings, rail, result);
    }
    findings
}

/// The agents of a running cluster also connect to a stopped director's port.
fn accept_tester(listener: &TcpListener) -> Option<TcpStream> {
    listener.set_nonblocking(true).ok()?;
    std::iter::from_fn(|| listener.accept().ok()).take(MAX_STRANGERS).find_map(|(control, _)| greet(control).ok())
}

fn greet(mut control: TcpStream) -> io::Result<TcpStream> {
    let peer = control.peer_addr()?.ip();
    control.set_read_timeout(Some(STEP_TIMEOUT))?;
    match swap(&mut control, *GREETING).is_ok_and(|answer| answer == *GREETING) {
        true => Ok(control),
        false => Err(io::Error::other(format!("{peer} is not running `doctor --listen`"))),
    }
}

fn report(findings: &mut Findings, rail: Rail, result: io::Result<()>) {
    if let Err(error) = result {
        findings.add(Status::Error, "rails", format!("rail {rail} was not tested: {error}"));
    }
}

fn test(findings: &mut Findings, rail: Rail, mut control: TcpStream) -> io::Result<()> {
    let own = control.local_addr()?.ip();
    let peer = control.peer_addr()?.ip();
    let sockets = Sockets::open(own)?;
    let own_mtu = mtu_of_address(own)?.unwrap_or_default().min(u16::MAX.into());
    let peer_mtu = swap(&mut control, own_mtu.to_be_bytes())
        .map_err(|_| io::Error::other(format!("{peer} has given up; see its report")))?;
    let mtu = own_mtu.min(u32::from_be_bytes(peer_mtu));
    let arrived = sockets.exchange(peer, mtu);
    let [sent] = swap(&mut control, [arrived])?;

    let firewalls = "Check the firewalls and the switches' access lists";
    for (kind, status, check, what, advice) in [
        (Datagram::Hello, Status::Error, "ports", format!("datagrams to {UDP_RAIL_PORT}/udp"), firewalls),
        (Datagram::Tunnel, Status::Error, "ports", format!("datagrams to {TUNNEL_PORT}/udp"), firewalls),
        (Datagram::FullSize, Status::Error, "MTU", format!("packets of {mtu} bytes"), "Check the MTU of the switches"),
        (Datagram::Beacon, Status::Warning, "multicast", "multicast beacons".to_owned(), "Directors will use unicast"),
    ] {
        let directions =
            [("from", arrived), ("to", sent)].into_iter().filter(|(_, kinds)| kinds >> kind as u8 & 1 == 0);
        let lost =
            directions.map(|(direction, _)| format!("rail {rail}: {what} {direction} {peer} are lost. {advice}"));
        findings.report(status, check, &format!("rail {rail}: {what} pass in both directions"), lost);
    }

    let config = VerbsConfig::default();
    let port = rdma::try_port(own, &config, None);
    let [peer_has_port] = swap(&mut control, [port.is_ok().into()])?;
    let (status, text) = match port {
        Err(error) => (Status::Warning, format!("not tested, and only `rail = \"udp\"` works: {error}")),
        Ok(_) if peer_has_port == 0 => (Status::Warning, format!("not tested, because {peer} has no usable port")),
        Ok(port) => match rdma::try_port(own, &config, Some(&mut control)) {
            Ok(_) => (Status::Ok, format!("read and verified 1 MiB through {port}")),
            Err(error) => (Status::Error, format!("cannot read from {peer} through {port}: {error}")),
        },
    };
    findings.add(status, "RDMA", format!("rail {rail}: {text}"));
    Ok(())
}

/// Sends a value, and returns the other machine's.
fn swap<const LENGTH: usize>(control: &mut TcpStream, mut value: [u8; LENGTH]) -> io::Result<[u8; LENGTH]> {
    control.write_all(&value)?;
    control.read_exact(&mut value).map(|()| value)
}

fn cannot_bind(address: SocketAddr, error: &io::Error) -> io::Error {
    let advice = if error.kind() == io::ErrorKind::AddrInUse {
        "; stop the director, or stop the agent and run `server leave`"
    } else {
        ""
    };
    io::Error::other(format!("cannot listen on {address}: {error}{advice}"))
}

struct Sockets {
    receivers: [UdpSocket; 2],
    /// It has another port, so that a stateful firewall does not take the peer's datagrams for replies.
    sender: UdpSocket,
    group: SocketAddr,
}

impl Sockets {
    fn open(own: IpAddr) -> io::Result<Self> {
        let bind = |address: SocketAddr| UdpSocket::bind(address).map_err(|error| cannot_bind(address, &error));
        let any = if own.is_ipv4() { IpAddr::from(Ipv4Addr::UNSPECIFIED) } else { Ipv6Addr::UNSPECIFIED.into() };
        let tunnel = bind((any, TUNNEL_PORT).into())?;
        let sender = bind((own, 0).into())?;
        // The table that an agent has left lets only such datagrams reach the tunnel's port.
        mark_control(&sender)?;
        let cluster = ClusterTag(0);
        let group = match own {
            IpAddr::V4(own) => {
                sockopt::set_ip_mtu_discover(&sender, Ipv4PathMtuDiscovery::PROBE)?;
                tunnel.join_multicast_v4(&beacon_group(cluster), &own)?;
                SocketAddr::from((beacon_group(cluster), TUNNEL_PORT))
            }
            IpAddr::V6(_) => {
                sockopt::set_ipv6_mtu_discover(&sender, Ipv6PathMtuDiscovery::PROBE)?;
                let device = interface_index(&device_of_address(own)?.unwrap_or_default())? as u32;
                tunnel.join_multicast_v6(&beacon_group_v6(cluster), device)?;
                SocketAddrV6::new(beacon_group_v6(cluster), TUNNEL_PORT, 0, device).into()
            }
        };
        let receivers = [bind((own, UDP_RAIL_PORT).into())?, tunnel];
        receivers.iter().try_for_each(|socket| socket.set_nonblocking(true))?;
        Ok(Self { receivers, sender, group })
    }

    /// Returns a bit for each kind of datagram that has arrived from the peer.
    fn exchange(&self, peer: IpAddr, mtu: u32) -> u8 {
        let full_size = (mtu as usize).saturating_sub(if peer.is_ipv4() { 28 } else { 48 });
        let mut arrived = 0;
        for _ in 0..ROUNDS {
            for (kind, destination, length) in [
                (Datagram::Hello, (peer, UDP_RAIL_PORT).into(), SHORT_BYTES),
                (Datagram::Tunnel, (peer, TUNNEL_PORT).into(), SHORT_BYTES),
                (Datagram::FullSize, (peer, UDP_RAIL_PORT).into(), full_size),
                (Datagram::Beacon, self.group, SHORT_BYTES),
            ] {
                // A datagram that this machine's firewall refuses is lost like any other.
                _ = self.sender.send_to(&vec![kind as u8; length], destination);
            }
            std::thread::sleep(PAUSE);
            for socket in &self.receivers {
                let mut kind = [0];
                while let Ok((_, source)) = socket.recv_from(&mut kind) {
                    arrived |= 1_u8.checked_shl(kind[0].into()).filter(|_| source.ip() == peer).unwrap_or(0);
                }
            }
        }
        arrived
    }
}
