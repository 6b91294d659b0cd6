//! Peers that break the protocol. Their paths are closed and counted; a good peer's path is not affected.

use twinrail_datapath::{Cause, monotonic_ns};
use twinrail_proto::rail::{Connection, HEADER_LENGTH, Offer, QueuePairOffer};

use super::machine::{Machine, address, connect, connected_pair, connection, devices, message, until};
use super::raw_peer::{RawPeer, WINDOW};

const BAD: u8 = 9;

/// A machine with a good peer and a path to a bad one, which does something; then the cause is counted, the bad peer's path is
/// refused and only it, and the good peer still gets what is sent to it.
fn misbehave(receives: usize, act: impl FnOnce(&mut Machine, &mut RawPeer), causes: &[Cause]) {
    let (mut machine, mut good) = connected_pair(128);
    let mut bad = RawPeer::new(BAD, &devices()[1], receives);
    bad.accept(&mut machine);
    assert_eq!((&machine.causes[..], &machine.refused[..]), (&[][..], &[][..]));
    act(&mut machine, &mut bad);
    until("the cause", || {
        // The bad one is sent something all the time, as it is in life: hellos.
        machine.greet(&[good.address, address(BAD)]);
        good.greet(&[machine.address]);
        machine.receive();
        good.receive();
        bad.next_result();
        !machine.refused.is_empty() && !machine.causes.is_empty()
    });
    assert!(causes.contains(&machine.causes[0]), "{:?} and not one of {causes:?}", machine.causes);
    assert!(machine.refused.iter().all(|&it| it == address(BAD)), "{:?}", machine.refused);
    let mut number = 1000;
    for lane in [0, 1] {
        for _ in 0..100 {
            number += 1;
            let sent = message(number, 500);
            until("a message for the good peer", || machine.send(lane, good.address, &sent, 0));
            until("it", || good.receive().iter().any(|it| it.1 == sent));
            machine.receive();
        }
    }
    assert!(good.causes.is_empty(), "{:?}", good.causes);
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn a_message_larger_than_its_buffer() {
    misbehave(64, |_, bad| bad.send(100_000, Some(0)), &[Cause::TooLarge]);
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn a_message_that_does_not_count() {
    misbehave(64, |_, bad| bad.send(100, None), &[Cause::RailCredit]);
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn a_count_of_messages_that_were_never_sent() {
    misbehave(64, |_, bad| bad.send(100, Some(5000 << 16)), &[Cause::RailCredit]);
}

/// Fewer than a window, so that the count alone could be true.
#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn a_count_of_a_few_more_than_were_sent() {
    misbehave(64, |_, bad| bad.send(100, Some(16)), &[Cause::RailCredit]);
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn a_write_to_a_stale_key() {
    misbehave(64, |_, bad| bad.reach(true), &[Cause::RailAccess, Cause::RailRequest, Cause::RailBroken]);
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn a_read_of_a_stale_key() {
    misbehave(64, |_, bad| bad.reach(false), &[Cause::RailAccess, Cause::RailRequest, Cause::RailBroken]);
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn a_peer_that_posts_no_receives() {
    misbehave(0, |_, _| {}, &[Cause::RailStalled]);
}

/// As they are when a rail's switch has died: until the hardware gives up, the other rail must live on with the buffers that are left.
#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn many_peers_that_take_nothing_leave_buffers_for_the_others() {
    const SLOTS: u16 = 512;
    let [first, second] = devices();
    let mut machine = Machine::with_slots(1, &first, 128, SLOTS);
    // A slow machine would give these paths up, and free their buffers, before the last message is sent.
    machine.stopped_clock = Some(monotonic_ns());
    let numbers = 10..26;
    let connect = |number| {
        // For what is said until there is a path.
        let mut peer = RawPeer::new(number, &second, 8);
        peer.accept(&mut machine);
        peer
    };
    let _peers: Vec<RawPeer> = numbers.clone().map(connect).collect();
    for number in (0..WINDOW).flat_map(|_| numbers.clone()) {
        machine.send(1, address(number), &message(1, 1000), 0);
    }
    let free = machine.arenas[1].free_slots();
    assert!(free > usize::from(SLOTS) / 2, "{free} of {SLOTS} buffers are left");
    assert!(free < usize::from(SLOTS) * 3 / 4, "the peers took what was sent: {free} buffers are free");
}

#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn datagrams_that_make_no_sense_are_counted_and_change_nothing() {
    let (mut machine, mut good) = connected_pair(128);
    machine.bad_peers.clear();
    let bad = RawPeer::new(BAD, &devices()[1], 0);
    let offer = Offer {
        number: 1,
        gid: [1; 16],
        lid: 0,
        mtu: 5,
        window: 4,
        queue_pairs: [QueuePairOffer { number: 1, first_packet: 1 }; 2],
    };
    let mut unknown_request = connection(Connection::Call);
    unknown_request[HEADER_LENGTH] = 77;
    let cut = connection(Connection::Accept(offer));
    let mut foreign = connection(Connection::Call);
    foreign[4] ^= 1;
    let cases = [
        (connection(Connection::Call), Cause::UnknownPeer),
        (connection(Connection::Connect(offer)), Cause::UnknownPeer),
        (unknown_request, Cause::BadConnection),
        (cut[..40].to_vec(), Cause::CutShort),
        (b"something else altogether".to_vec(), Cause::NotOurs),
        (message(1, 200), Cause::OtherRail),
        (foreign, Cause::OtherCluster),
    ];
    for (bytes, cause) in cases {
        bad.say(&machine, &bytes);
        until(cause.name(), || {
            machine.receive();
            !machine.causes.is_empty()
        });
        assert_eq!(std::mem::take(&mut machine.causes), [cause]);
    }
    assert!(machine.refused.is_empty());
    assert_eq!(machine.bad_peers, [address(BAD)].into());
    let sent = message(1, 5000);
    until("room", || machine.send(1, good.address, &sent, 16));
    until("it", || good.receive().iter().any(|it| it.1 == sent));
}

/// It has the address of a peer, and asks for a connection or is asked for one.
#[test]
#[ignore = "needs RDMA devices: the guest runs it"]
fn a_stranger_without_the_key_gets_no_connection() {
    let [first, second] = devices();
    for peer in [1, BAD] {
        let mut machine = Machine::secure(5, &first, peer, 7);
        for cause in [Cause::Unauthenticated, Cause::Forged] {
            let mut stranger = match cause {
                Cause::Unauthenticated => Machine::new(peer, &second, 128),
                _ => Machine::secure(peer, &second, 5, 8),
            };
            until(cause.name(), || {
                machine.greet(&[stranger.address]);
                stranger.greet(&[machine.address]);
                stranger.send(0, machine.address, &message(1, 100), 0);
                assert!(!machine.send(0, stranger.address, &message(1, 100), 0), "there is a path");
                assert_eq!((machine.receive(), stranger.receive()), (vec![], vec![]));
                machine.count_of(cause) >= 5
            });
        }
        connect(&mut machine, &mut Machine::secure(peer, &second, 5, 7));
    }
}
