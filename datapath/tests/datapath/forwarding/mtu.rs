//! Frames that do not fit a rail or a LAN port, and kernels that lack an offload.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use twinrail_datapath_sys::SendQueue;

use super::lab::{Machine, eventually};
use super::{MAC_1, PATIENT_KERNEL, PATIENT_USER, Site, number_after};

const TIMEOUT: Option<Duration> = Some(Duration::from_secs(30));

impl Site {
    fn socket(&self, machine: &str, address: &str) -> UdpSocket {
        let socket = self.lab.within(machine, || UdpSocket::bind(address).unwrap());
        socket.set_read_timeout(TIMEOUT).and_then(|()| socket.set_broadcast(true)).unwrap();
        socket
    }

    /// Sixteen flows, so that both rails get some.
    fn assert_passes_full_size(&self, from: &str, (to, address): (&str, &str)) {
        eventually("small frames pass", || self.pings(from, address));
        // A fixed port may still be in use: a child of another test inherits each socket until it calls exec.
        let receiver = self.socket(to, "0.0.0.0:0");
        let port = receiver.local_addr().unwrap().port();
        for _ in 0..16 {
            self.socket(from, "0.0.0.0:0").send_to(&[7; 1472], (address, port)).unwrap();
            assert_eq!(receive(&receiver), [7; 1472], "from {from} to {to}");
        }
    }

    fn assert_exchanges_full_size(&self) {
        self.assert_passes_full_size("s1", ("host", "10.9.0.1"));
        self.assert_passes_full_size("host", ("s1", "10.9.0.11"));
        self.assert_passes_full_size("s2", ("s1", "10.9.0.11"));
    }

    /// Checksums are then really computed and verified.
    fn without_checksum_offload(&self) {
        self.lab.run("d1", "ethtool -K lan0 tx off");
        self.lab.run("host", "ethtool -K eth0 rx off");
    }
}

#[track_caller]
fn receive(socket: &UdpSocket) -> Vec<u8> {
    let mut buffer = [0; 2000];
    let length = socket.recv(&mut buffer).expect("a datagram arrives");
    buffer[..length].to_vec()
}

fn send_super_frame(socket: &UdpSocket, to: &str, data: &[u8], segment: u16) {
    let mut queue = SendQueue::default();
    let mut batch = queue.start();
    batch.message(Some(to.parse().unwrap()), Some(segment));
    batch.part(data);
    batch.send(socket, 0).unwrap();
}

#[test]
fn full_size_frames_pass_small_rails_once_and_without_ip_fragments() {
    let mut site = Site::with_options(1500, [PATIENT_KERNEL; 2]);
    site.wait_until_tunnelled();
    site.assert_exchanges_full_size();
    let sockets = ["host", "s1", "s2"].map(|it| site.socket(it, "0.0.0.0:9"));
    // The tunnel takes at most 1422 bytes of UDP. A duplicate would arrive in place of the next broadcast.
    for (sender, length) in [(0, 1472), (0, 1423), (0, 1422), (1, 1472), (1, 1423), (1, 1422), (0, 1471)] {
        sockets[sender].send_to(&vec![0; length], "10.9.0.255:9").unwrap();
        assert_eq!(sockets.each_ref().map(|it| receive(it).len()), [length; 3]);
    }
    for machine in ["s1", "d1"] {
        let counters = site.lab.run(machine, "nstat -asz IpFragCreates");
        assert_eq!(number_after(&counters, "#kernel", "IpFragCreates"), 0.0, "on {machine}");
    }
    assert!(site.servers[0].counter("fragmented") > 0);
}

#[test]
fn tcp_fits_the_tunnel_on_small_rails_and_needs_no_agent() {
    let mut site = Site::with_options(1500, [PATIENT_KERNEL; 2]);
    site.wait_until_tunnelled();
    site.add_ipv6();
    site.without_checksum_offload();
    site.servers.iter_mut().for_each(Machine::kill);
    for (address, mss, offload) in
        [("10.9.0.1:9", 1398, "on"), ("[fd09::1]:9", 1378, "on"), ("10.9.0.1:10", 1398, "off")]
    {
        site.lab.run("s1", &format!("ethtool -K eth0 tx {offload}"));
        let listener = site.lab.within("host", || TcpListener::bind(address).unwrap());
        let client = site.lab.within("s1", || TcpStream::connect(address).unwrap());
        let server = listener.accept().unwrap().0;
        for (machine, mut from, mut to) in [("s1", &client, &server), ("host", &server, &client)] {
            let connection = site.lab.run(machine, "ss -ti state established");
            assert!(connection.contains(&format!(" mss:{mss} ")), "{connection}");
            to.set_read_timeout(TIMEOUT).unwrap();
            for length in [1448, 30_000] {
                from.write_all(&vec![0; length]).and_then(|()| to.read_exact(&mut vec![0; length])).unwrap();
            }
        }
    }
}

#[test]
fn a_path_that_drops_full_size_packets_is_the_last_resort() {
    for options in [PATIENT_KERNEL, PATIENT_USER] {
        let mut site = Site::with_options(9216, [options; 2]);
        for (port, mtu, paths) in [
            ("s1-a", 1500, "A=up:1500 d1/B=up"),
            ("s1-b", 1500, "A=up:1500 d1/B=up:1500"),
            ("s1-a", 9216, "A=up d1/B=up:1500"),
        ] {
            site.lab.run("fabric", &format!("ip link set {port} mtu {mtu}"));
            eventually(paths, || site.servers[0].tell("paths").ends_with(paths));
            eventually("the director agrees", || {
                site.director.tell("paths").contains(&(paths.replace("d1", "s1") + " "))
            });
            // The server's choice of rails takes a moment to reach the director.
            std::thread::sleep(Duration::from_millis(500));
            site.assert_exchanges_full_size();
        }
    }
}

#[test]
fn segments_that_are_too_long_for_the_lan_port_are_refused() {
    for options in [PATIENT_KERNEL, PATIENT_USER] {
        let mut site = Site::with_options(9216, [options; 2]);
        site.servers[0].obey(&format!("adapter 1 1 {MAC_1} 9000 eth0 d1\npublish"));
        if options == PATIENT_KERNEL {
            site.wait_until_tunnelled();
        }
        eventually("small frames pass", || site.pings("s1", "10.9.0.1"));
        let (sender, receiver) = (site.socket("s1", "0.0.0.0:9"), site.socket("host", "0.0.0.0:9"));
        send_super_frame(&sender, "10.9.0.1:9", &[0; 2 * 1473], 1473);
        send_super_frame(&sender, "10.9.0.1:9", &[0; 2 * 1472], 1472);
        assert_eq!(receive(&receiver).len(), 1472);
        eventually("the drop is counted", || site.director.counter("1:uplink_refused") > 0);
    }
}

#[test]
fn udp_super_frames_are_segmented_for_a_peer_that_refuses_them() {
    let mut site = Site::with_options(1500, [&["--patient", "yes", "--udp-super-frames", "no"], PATIENT_USER]);
    site.add_ipv6();
    site.without_checksum_offload();
    let data: Vec<u8> = (0..40_001).map(|it| (it % 251) as u8).collect();
    for (from, to) in [("10.9.0.11:9", "10.9.0.1:9"), ("[fd09::11]:9", "[fd09::1]:9")] {
        let (receiver, before) = (site.socket("host", to), site.director.counter("1:from"));
        send_super_frame(&site.socket("s1", from), to, &data, 1000);
        data.chunks(1000).for_each(|datagram| assert_eq!(receive(&receiver), datagram));
        assert!(site.director.counter("1:from") - before >= 41, "the director received a super-frame");
    }
}

/// `UDP_SEGMENT` fails there on the guest's Linux 6.1.
#[test]
fn fragments_pass_rails_without_checksum_offload() {
    let site = Site::with_options(1500, [PATIENT_USER; 2]);
    for (machine, device) in [("s1", "raila"), ("s1", "railb"), ("d1", "raila"), ("d1", "railb")] {
        site.lab.run(machine, &format!("ethtool -K {device} tx off"));
    }
    site.assert_exchanges_full_size();
}
