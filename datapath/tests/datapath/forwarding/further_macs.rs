//! Addresses behind vNICs, with each mixture of datapaths: who may use one, who gets its frames, and who announces it.

use std::time::Duration;

use twinrail_datapath_sys::ReceiveQueue;

use super::both_datapaths::{Adapter, MARK, MIXTURES, Site, mac};
use super::lab::eventually;

const ADAPTERS: [Adapter; 5] = [
    (0, "native", "carry"),
    (0, "native", "carry 00:00:5e:00:01:01"),
    (1, "native", "carry 00:00:5e:00:01:01 02:54:57:00:00:02"),
    (1, "native", "carry any"),
    (0, "trunk-10-20", "carry any"),
];

const LAN: usize = 0;
const ALL: [u8; 6] = [0xff; 6];
const HOST: [u8; 6] = [2, 9, 9, 9, 9, 9];
const ROUTER: [u8; 6] = [0, 0, 0x5e, 0, 1, 1];
const GUEST: [u8; 6] = [0x52, 0x54, 0, 0, 0, 1];

impl Site {
    /// Sends a frame from a place, and fails unless exactly these get it. A frame that came late fails the next step.
    #[track_caller]
    fn expect(&mut self, (from, vlan): (usize, u8), [source, to]: [[u8; 6]; 2], places: &[usize]) {
        let tag = if vlan == 0 { vec![] } else { vec![0x81, 0, 0, vlan] };
        self.sockets[from].send(&[&[0; 10][..], &to, &source, &tag, MARK, &[0; 50]].concat()).unwrap();
        let mut got = Vec::new();
        for _ in 0..1000 {
            std::thread::sleep(Duration::from_millis(30));
            self.receive();
            got = self.received.iter().enumerate().flat_map(|(place, it)| vec![place; it.len()]).collect();
            if got.len() >= places.len() {
                break;
            }
        }
        assert_eq!(got, places);
        self.received.iter_mut().for_each(Vec::clear);
    }

    /// Waits until a RARP request from this address that no director has signed arrives at the LAN.
    fn announcement_of(&self, source: [u8; 6]) -> [u8; 70] {
        let (mut queue, mut frame) = (ReceiveQueue::default(), [0; 70]);
        eventually("an announcement", || {
            let received = queue.receive(&self.sockets[LAN], std::iter::once(&mut frame[..])).is_ok();
            received && frame[16..22] == source && frame[22..24] == [0x80, 0x35] && frame[52..60] != *b"twinrail"
        });
        frame
    }

    fn begin_epoch_of_the_fourth(&mut self, epoch: u32) {
        self.director.obey(&format!("adapter 4 {epoch} 02:54:57:00:00:04 prod native s2 carry any\npublish"));
        self.servers[1].obey(&format!("adapter 4 {epoch} 02:54:57:00:00:04 1500 eth4 d1 further\npublish"));
    }

    fn with_each_mixture(test: impl Fn(&mut Self)) {
        for datapaths in MIXTURES {
            println!("{datapaths:?}");
            let mut site = Self::new(datapaths, &ADAPTERS);
            // The servers' first announcements are over.
            std::thread::sleep(Duration::from_millis(2500));
            test(&mut site);
        }
    }
}

#[test]
fn an_address_is_where_its_last_frame_came_from() {
    Site::with_each_mixture(|site| {
        site.expect((1, 0), [ROUTER, HOST], &[]);
        site.expect((2, 0), [GUEST, HOST], &[]);
        site.expect((4, 0), [ALL, HOST], &[]);
        site.expect((5, 30), [GUEST, HOST], &[]);
        eventually("they are counted", || site.director.counter("wrong_mac") == 3);
        site.expect((LAN, 0), [HOST, ROUTER], &[]);
        // VRRP between two vNICs, and then a host on the LAN.
        for (master, others) in [(2, [LAN, 1, 3, 4]), (3, [LAN, 1, 2, 4])] {
            site.expect((master, 0), [ROUTER, ALL], &others);
            site.expect((LAN, 0), [HOST, ROUTER], &[master]);
            site.expect((1, 0), [mac(1), ROUTER], &[master]);
            site.expect((master, 0), [mac(master), ROUTER], &[LAN]);
        }
        site.expect((LAN, 0), [ROUTER, ALL], &[1, 2, 3, 4]);
        site.expect((1, 0), [mac(1), ROUTER], &[LAN]);
        // A bond has the address of its first member. Its active member is at another director for a while.
        site.expect((3, 0), [mac(2), HOST], &[LAN]);
        site.expect((LAN, 0), [HOST, mac(2)], &[3]);
        site.expect((LAN, 0), [mac(2), ALL], &[1, 2, 3, 4]);
        site.expect((1, 0), [mac(1), mac(2)], &[LAN]);
        site.expect((LAN, 0), [HOST, mac(2)], &[2]);
        site.expect((2, 0), [mac(2), HOST], &[LAN]);
        site.expect((1, 0), [mac(1), mac(2)], &[2]);
        // A vNIC without further MACs keeps its own.
        site.expect((4, 0), [mac(1), HOST], &[LAN]);
        site.expect((LAN, 0), [HOST, mac(1)], &[1]);
        // Each VLAN has its own stations.
        site.expect((4, 0), [GUEST, HOST], &[LAN]);
        site.expect((5, 10), [GUEST, HOST], &[LAN]);
        for (vlan, places) in [(0, &[4][..]), (10, &[5]), (20, &[])] {
            site.expect((LAN, vlan), [HOST, GUEST], places);
        }
        // A frame of the LAN for one vNIC moves an address too.
        site.expect((3, 0), [ROUTER, HOST], &[LAN]);
        site.expect((LAN, 0), [ROUTER, mac(1)], &[1]);
        site.expect((1, 0), [mac(1), ROUTER], &[LAN]);
        // While a vNIC is away, its addresses may move unseen.
        site.expect((3, 0), [ROUTER, HOST], &[LAN]);
        site.director.obey("remove 3\npublish");
        site.director.obey("adapter 3 70000 02:54:57:00:00:03 prod native s2 carry any\npublish");
        site.expect((1, 0), [mac(1), ROUTER], &[LAN]);
        // What is not allowed any more is not delivered any more.
        site.director.obey("adapter 4 70000 02:54:57:00:00:04 prod native s2 carry 00:00:5e:00:01:01");
        site.director.obey("adapter 5 70000 02:54:57:00:00:05 prod trunk-20 s1 carry any\npublish");
        site.expect((LAN, 0), [HOST, GUEST], &[]);
        site.expect((LAN, 10), [HOST, GUEST], &[]);
        site.expect((LAN, 0), [HOST, mac(4)], &[4]);
    });
}

#[test]
fn in_a_new_epoch_a_server_announces_the_addresses_that_it_still_has() {
    Site::with_each_mixture(|site| {
        site.expect((4, 0), [GUEST, HOST], &[LAN]);
        site.expect((4, 0), [ROUTER, HOST], &[LAN]);
        site.expect((2, 0), [ROUTER, ALL], &[LAN, 1, 3, 4]);
        // The director forgets where the guest is, and its server does not hear of that.
        site.director.obey("remove 4\npublish");
        site.expect((3, 0), [mac(3), GUEST], &[LAN]);
        site.director.obey("adapter 1 70000 02:54:57:00:00:01 prod native s1 carry any\npublish");
        site.expect((1, 0), [GUEST, HOST], &[LAN]);
        site.begin_epoch_of_the_fourth(70001);
        eventually("it announces", || site.director.counter("4:from") >= 2);
        site.expect((LAN, 0), [HOST, GUEST], &[4]);
        site.expect((LAN, 0), [HOST, ROUTER], &[2]);
    });
}

/// A director that was slow sends it to the LAN after the server has chosen another one, which floods it.
#[test]
fn a_server_keeps_an_address_whose_announcement_comes_back() {
    Site::with_each_mixture(|site| {
        site.expect((4, 0), [GUEST, HOST], &[LAN]);
        site.begin_epoch_of_the_fourth(70001);
        let echo = site.announcement_of(GUEST);
        site.sockets[LAN].send(&echo).unwrap();
        std::thread::sleep(Duration::from_millis(2500));
        site.receive();
        site.begin_epoch_of_the_fourth(70002);
        site.announcement_of(GUEST);
    });
}

#[test]
fn a_director_takes_the_address_of_a_bond_back_when_its_owner_is_announced_elsewhere() {
    Site::with_each_mixture(|site| {
        site.expect((4, 0), [GUEST, HOST], &[LAN]);
        let request = [&[0x80, 0x35, 0, 1, 8, 0, 6, 4, 0, 3][..], &GUEST, &[0; 4], &GUEST, &[0; 4]].concat();
        site.sockets[LAN].send(&[&[0; 10][..], &ALL, &GUEST, &request, b"twinrail", &[7; 10]].concat()).unwrap();
        assert_eq!(site.announcement_of(GUEST)[22..52], request);
    });
}
