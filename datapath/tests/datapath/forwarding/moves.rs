//! Planned moves where the kernel carries, as a neighbour sees them that shares the old or the new home. The LAN's switch
//! sends no frame back to its port, so such a neighbour depends on its own director.

use std::net::UdpSocket;
use std::time::Duration;

use super::lab::{Machine, eventually};
use super::{MAC_1, MAC_2, Site};

/// Its kernel goes on when its process is killed, as it does while the process waits for a processor.
const LONG_LEASE: &[&str] = &["--carrier", "kernel", "--lease-ms", "60000"];

/// On a busy machine a server must not leave its home before the test says so.
const PATIENT: &[&str] = &["--carrier", "kernel", "--lease-ms", "3000", "--missed-hellos", "200"];

/// Adapter 1 at d1 with d2 as its successor. It gets datagrams, and sends nothing.
struct Move {
    next: Machine,
    site: Site,
    receiver: UdpSocket,
    neighbour: UdpSocket,
    host: UdpSocket,
}

impl Move {
    fn new() -> Self {
        Self::with_server_options(PATIENT)
    }

    /// The server accepts frames from the former home until the test ends, instead of for 100 ms.
    fn with_long_overlap() -> Self {
        Self::with_server_options(&[PATIENT, &["--overlap-ms", "60000"]].concat())
    }

    fn with_server_options(options: &[&str]) -> Self {
        let mut site = Site::with_options(65_535, [LONG_LEASE, options]);
        let mut next = site.add_successor();
        let server = &mut site.servers[0];
        eventually("the server and its successor hear each other", || {
            server.tell("paths") == "d1/A=up d1/B=up d2/A=up d2/B=up" && next.tell("paths") == "s1/A=up s1/B=up"
        });
        site.wait_until_tunnelled();
        // A successor gets the server's word when the tunnel to it works, and a server sends only four beacons a second.
        std::thread::sleep(Duration::from_millis(600));
        for sender in ["host", "s2"] {
            site.lab.run(sender, &format!("ip neigh replace 10.9.0.11 lladdr {MAC_1} dev eth0"));
        }
        let [receiver, neighbour, host] =
            ["s1", "s2", "host"].map(|it| site.lab.within(it, || UdpSocket::bind("0.0.0.0:9").unwrap()));
        receiver.set_read_timeout(Some(Duration::from_secs(5))).unwrap();
        Self { next, site, receiver, neighbour, host }
    }

    fn arrives(&self, from: &UdpSocket) -> bool {
        from.send_to(&[0], "10.9.0.11:9").and_then(|_| self.receiver.recv(&mut [0])).is_ok()
    }

    fn tell_old_home(&mut self) {
        self.site.director.obey(&format!("adapter 1 2 {MAC_1} prod native s1 standby\npublish"));
    }

    fn tell_new_home(&mut self) {
        self.next.obey(&format!("adapter 1 2 {MAC_1} prod native s1 carry\npublish"));
    }

    fn tell_server(&mut self, candidates: &str) {
        self.site.servers[0].obey(&format!("adapter 1 2 {MAC_1} 1500 eth0 {candidates}\npublish"));
    }
}

#[test]
fn the_old_home_serves_a_neighbour_until_the_lan_knows_the_new_one() {
    let mut it = Move::with_long_overlap();
    it.site.lab.run("fabric", "ip link set d2-lan nomaster");
    it.tell_old_home();
    it.tell_new_home();
    it.tell_server("d2+d1");
    std::thread::sleep(Duration::from_millis(20));
    assert!(it.arrives(&it.neighbour));
}

#[test]
fn the_old_home_has_the_new_epoch_before_its_process_has_run() {
    let mut it = Move::with_long_overlap();
    it.site.servers[0].obey(&format!("adapter 1 1 {MAC_1} 1500 eth0 d1\npublish"));
    it.site.director.kill();
    it.tell_new_home();
    it.tell_server("d2");
    eventually("the new home announces the vNIC", || it.site.port_of_the_mac().contains("d2-lan"));
    // The first datagram ends the former epoch at the server.
    assert!(it.arrives(&it.host), "from the LAN");
    assert!(it.arrives(&it.neighbour), "from a neighbour at the old home");
}

#[test]
fn a_server_without_its_agent_is_reached_by_the_old_home_after_a_move() {
    let mut it = Move::new();
    it.next.obey(&format!("peer server s2 10.1.0.12,10.2.0.12\nadapter 2 1 {MAC_2} prod native s2 standby\npublish"));
    it.site.servers[0].kill();
    it.tell_old_home();
    it.tell_new_home();
    // Longer than a home waits for a server's word.
    std::thread::sleep(Duration::from_millis(300));
    assert!(it.arrives(&it.host), "from the LAN");
    assert!(it.arrives(&it.neighbour), "from a neighbour at the old home");
    it.site.director.obey(&format!("adapter 2 2 {MAC_2} prod native s2 standby\npublish"));
    it.next.obey(&format!("adapter 2 2 {MAC_2} prod native s2 carry\npublish"));
    let moved = format!("peer director d2 10.1.0.2,10.2.0.2\nadapter 2 2 {MAC_2} 1500 eth0 d2\npublish");
    it.site.servers[1].obey(&moved);
    eventually("the neighbour has moved", || it.site.pings("s2", "10.9.0.1") && it.next.counter("2:from") > 0);
    assert!(it.arrives(&it.neighbour), "from a neighbour at the new home");
}

/// The server's frames teach the LAN's switch at once.
#[test]
fn the_new_home_serves_a_neighbour_from_the_server_s_first_frame_on() {
    let mut it = Move::new();
    it.tell_old_home();
    it.site.director.obey(&format!("adapter 2 2 {MAC_2} prod native s2 standby\npublish"));
    it.next.obey(&format!("peer server s2 10.1.0.12,10.2.0.12\nadapter 2 2 {MAC_2} prod native s2 carry\npublish"));
    let moved = format!("peer director d2 10.1.0.2,10.2.0.2\nadapter 2 2 {MAC_2} 1500 eth0 d2\npublish");
    it.site.servers[1].obey(&moved);
    eventually("the neighbour has moved", || it.site.pings("s2", "10.9.0.1") && it.next.counter("2:from") > 0);
    it.site.wait_until_tunnelled();
    it.tell_new_home();
    it.next.kill();
    it.tell_server("d2");
    assert!(it.site.pings("s1", "10.9.0.12"));
}
