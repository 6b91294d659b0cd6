//! Authenticated command streams, and what somebody gets who has recorded one.

use std::io::{Read, Write};
use std::net::{IpAddr, Shutdown, SocketAddr, TcpStream};

use proptest::prelude::*;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use twinrail_datapath::auth::{Cipher, Demands, HANDSHAKE_LENGTH, Handshake, Policy, StreamAuth};
use twinrail_proto::rail::command::{Body, COMMAND_PORT, Command, CommandNumber, Head, TaskAttribute};
use twinrail_storage::commands::Parcel;
use twinrail_storage::commands::stream::{Inbox, Outbox};

use super::world::{BLOCKS, World, addresses, keyring};

const CIPHERS: [Cipher; 2] = [Cipher::Aegis, Cipher::AesGcm];

fn policy(cipher: Cipher) -> Policy {
    Policy { demands: Demands::Control, cipher }
}

/// One end's, on rail A.
fn handshake(test: u8, (own, peer): (u8, u8), cipher: Cipher) -> Handshake {
    keyring(test, own, policy(cipher)).handshake(addresses(test, peer).a).expect("a key")
}

fn finish(own: &Handshake, peer: &[u8]) -> (StreamAuth, StreamAuth) {
    own.finish(peer.try_into().expect("a whole handshake")).expect("the same key")
}

/// The bytes of so many writes.
fn writes(auth: StreamAuth, count: u64) -> Vec<Vec<u8>> {
    let mut outbox = Outbox::default();
    outbox.auth = Some(auth);
    let write = |number| {
        let command = Command {
            number: CommandNumber(number),
            lun: [0; 8],
            cdb: [0x8a; 16],
            cdb_length: 16,
            attribute: TaskAttribute::Simple,
            data_in_length: 0,
            data_out_length: 64,
        };
        let mut bytes = Vec::new();
        outbox.push(Parcel { head: Head::of_connection(Body::Command(command)), data: vec![number as u8; 64].into() });
        outbox.flush(&mut bytes).expect("written");
        assert!(!bytes.ends_with(&[number as u8; 16]), "the data are readable");
        bytes
    };
    (1..=count).map(write).collect()
}

/// How many parcels are taken before the stream ends.
fn taken(auth: StreamAuth, mut bytes: &[u8]) -> usize {
    let (mut inbox, mut count) = (Inbox::default(), 0);
    inbox.auth = Some(auth);
    loop {
        match inbox.take() {
            Ok(Some(_)) => count += 1,
            Ok(None) if inbox.fill(&mut bytes).expect("read") > 0 => {}
            Ok(None) | Err(_) => return count,
        }
    }
}

#[test]
fn a_director_follows_the_cipher_of_the_server() {
    for (test, ciphers) in (20..).zip([[0, 1], [1, 0], [1, 1]]) {
        let mut world = World::authenticated(test, Default::default(), ciphers.map(|it| policy(CIPHERS[it])));
        world.write(BLOCKS, 1);
        world.holds(BLOCKS, 1);
    }
    let (server, mut director) = (handshake(0, (9, 1), Cipher::Aegis), handshake(0, (1, 9), Cipher::AesGcm));
    director.follow(server.message()[..].try_into().expect("a whole handshake"));
    assert!(director.message().starts_with(b"STC1"), "a holder of an older release takes no other answer");
}

mod properties {
    use super::*;

    /// With the 2,000 cases of `make test-long` they are a million.
    const ATTACKS_A_CASE: usize = 500;

    proptest! {
        #[test]
        fn a_command_that_is_repeated_cut_altered_or_from_another_stream_is_not_taken(seed: u64, cipher in 0..2_usize) {
            let (cipher, mut random) = (CIPHERS[cipher], SmallRng::seed_from_u64(seed));
            let (server, director) = (handshake(0, (9, 1), cipher), handshake(0, (1, 9), cipher));
            let opening = server.message();
            let sent = writes(finish(&server, &director.message()).0, 3);
            let elsewhere = writes(finish(&server, &handshake(0, (1, 9), cipher).message()).0, 3);
            prop_assert_eq!(taken(finish(&director, &opening).1, &sent.concat()), 3);
            for _ in 0..ATTACKS_A_CASE {
                let (mut stream, at) = (sent.clone(), random.random_range(0..sent[1].len()));
                match random.random_range(0..5) {
                    0 => stream[1] = sent[0].clone(),
                    1 => stream[1].truncate(at),
                    2 => stream[1][at] ^= 1 << random.random_range(0..8),
                    3 => stream[1] = elsewhere[1].clone(),
                    _ => stream.swap(1, 2),
                }
                // The bytes that follow a cut may happen to equal the encrypted ones that are missing.
                let is_whole = stream[1..].concat().starts_with(&sent[1]);
                prop_assert_eq!(taken(finish(&director, &opening).1, &stream.concat()), 1 + usize::from(is_whole));
            }
        }
    }
}

fn connect(world: &mut World, from: IpAddr, to: IpAddr) -> TcpStream {
    let stream = twinrail_datapath_sys::begin_connection(Some(from), SocketAddr::new(to, COMMAND_PORT)).expect("begun");
    world.until(|_| stream.peer_addr().is_ok());
    stream
}

/// What the director says until it closes the connection.
fn answer(world: &mut World, mut stream: &TcpStream) -> Vec<u8> {
    let mut said = Vec::new();
    world.until(|_| !stream.read_to_end(&mut said).is_err_and(|it| it.kind() == std::io::ErrorKind::WouldBlock));
    said
}

#[test]
fn a_director_answers_no_command_of_a_recorded_connection_and_counts_each() {
    const TEST: u8 = 15;
    let mut world = World::authenticated(TEST, Default::default(), [Policy::default(), policy(Cipher::Aegis)]);
    world.write(1, 1);
    let (own, director, server) = (addresses(TEST, 9), addresses(TEST, 1), handshake(TEST, (9, 1), Cipher::Aegis));
    let (mut stream, mut heard) = (connect(&mut world, own.a, director.a), [0; HANDSHAKE_LENGTH]);
    stream.write_all(&server.message()).expect("written");
    world.until(|_| stream.read(&mut heard).is_ok());
    let write = writes(finish(&server, &heard).0, 1).remove(0);
    stream.write_all(&write).expect("written");
    assert!(!answer(&mut world, &stream).is_empty(), "the genuine command is answered, as one for no vHBA");

    let (recorded, refusals) = ([server.message(), write].concat(), world.directors[&1].refusals());
    let mut attacks =
        vec![(own.a, recorded.clone()), (own.b, recorded.clone()), (addresses(TEST, 2).a, recorded.clone())];
    for at in 0..recorded.len() {
        let mut altered = recorded.clone();
        altered[at] ^= 1 << (at % 8);
        attacks.push((own.a, altered));
        // There it has sent no part of a message.
        attacks.extend((![0, HANDSHAKE_LENGTH].contains(&at)).then(|| (own.a, recorded[..at].to_vec())));
    }
    for (count, (from, bytes)) in (1..).zip(attacks) {
        let mut stream = connect(&mut world, from, director.a);
        _ = stream.write_all(&bytes).and_then(|()| stream.shutdown(Shutdown::Write));
        assert!(answer(&mut world, &stream).len() <= HANDSHAKE_LENGTH, "attack {count}");
        assert_eq!(refusals.counts().map(|it| it.1).sum::<u64>(), count, "{bytes:?}");
    }
    world.holds(1, 1);
}
