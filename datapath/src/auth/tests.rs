use std::collections::BTreeMap;
use std::net::IpAddr;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use twinrail_proto::domain::RailAddresses;
use twinrail_proto::rail::HEADER_LENGTH;

use super::*;
use crate::Cause;
use crate::head::Head;

const HELLO: [u8; 64] = [1; 64];
const HEADER: [u8; HEADER_LENGTH] = [5; HEADER_LENGTH];

fn rails(machine: u8) -> RailAddresses {
    RailAddresses { a: [10, 1, 0, machine].into(), b: [10, 2, 0, machine].into() }
}

struct Machine {
    address: IpAddr,
    keyring: Keyring,
}

impl Machine {
    /// With the key that it shares with each peer.
    fn start(number: u8, demands: Demands, peers: &[(u8, u8)]) -> Self {
        Self::with(number, Policy { demands, cipher: Cipher::Aegis }, peers)
    }

    fn with(number: u8, policy: Policy, peers: &[(u8, u8)]) -> Self {
        let keyring = Keyring::new(policy);
        keyring.set(rails(number), peers.iter().map(|&(peer, key)| (rails(peer), RailKey([key; 32]))));
        Self { address: rails(number).a, keyring }
    }

    fn hello(&self, to: &Self) -> Vec<u8> {
        self.keyring.sign_greeting(to.address, Head::EMPTY.with(&HELLO)).unwrap().bytes().to_vec()
    }

    fn records(&self, to: &Self, control: bool) -> Option<Vec<u8>> {
        let auth = self.keyring.sign_records(to.address, control, &HEADER, [b"a record", b", and its frame"])?;
        Some([&HEADER[..], &auth, b"a record, and its frame"].concat())
    }

    fn take(&self, from: IpAddr, message: &[u8], is_hello: bool) -> Result<Proof, Cause> {
        match is_hello {
            true => self.keyring.open_greeting(from, message, HELLO.len()),
            false => self.keyring.open_records(from, message, true),
        }
    }

    fn greet(&self, to: &Self) -> Result<Proof, Cause> {
        to.take(self.address, &self.hello(to), true)
    }

    /// Returns this machine's sending end, and the other's receiving end.
    fn open_stream(&self, to: &Self) -> (StreamAuth, StreamAuth) {
        let first = self.keyring.handshake(to.address).unwrap();
        let answer = to.keyring.handshake(self.address).unwrap();
        let (sending, _) = first.finish(&answer.message().try_into().unwrap()).unwrap();
        let (_, receiving) = answer.finish(&first.message().try_into().unwrap()).unwrap();
        (sending, receiving)
    }

    fn meet(&self, other: &Self) {
        _ = self.greet(other);
        assert_eq!((other.greet(self), self.greet(other)), (Ok(Proof::Trusted), Ok(Proof::Trusted)));
    }
}

#[derive(Clone)]
struct Message {
    head: &'static [u8],
    data: Vec<u8>,
    tag: [u8; TAG_LENGTH],
}

impl Message {
    fn sent(sending: &mut StreamAuth, data: &[u8]) -> Self {
        let mut sent = vec![0; data.len()];
        let tag = sending.protect(b"head", data, &mut sent);
        Self { head: b"head", data: sent, tag }
    }

    fn opened(&self, receiving: &mut StreamAuth) -> Option<Vec<u8>> {
        let mut data = self.data.clone();
        receiving.open(self.head, &mut data, &self.tag).then_some(data)
    }
}

#[test]
fn of_a_million_recorded_messages_repeated_cut_altered_or_sent_from_elsewhere_none_is_taken() {
    none_is_taken(Cipher::Aegis, 1_000_000);
}

#[test]
fn nor_is_one_taken_from_a_machine_with_the_other_cipher() {
    none_is_taken(Cipher::AesGcm, 100_000);
}

/// Each was recorded in this session, before the sender's restart, or before the receiver's.
fn none_is_taken(cipher: Cipher, attacks: u32) {
    let director = || Machine::start(1, Demands::Control, &[(11, 1), (12, 2)]);
    let server = || Machine::with(11, Policy { demands: Demands::Control, cipher }, &[(1, 1)]);
    let (mut director_now, mut server_now, mut recorded) = (director(), server(), Vec::new());
    for start in 0..3 {
        match start {
            1 => director_now = director(),
            2 => server_now = server(),
            _ => {}
        }
        server_now.meet(&director_now);
        for _ in 0..100 {
            let sent =
                [(server_now.hello(&director_now), true), (server_now.records(&director_now, true).unwrap(), false)];
            for (message, is_hello) in &sent {
                assert_eq!(director_now.take(server_now.address, message, *is_hello), Ok(Proof::Trusted));
            }
            recorded.extend(sent);
            director_now.greet(&server_now).unwrap();
        }
    }
    Machine::start(12, Demands::Control, &[(1, 2)]).meet(&director_now);
    // These were lost on their way: only a change of them is an attack.
    let lost = [(server_now.hello(&director_now), true), (server_now.records(&director_now, true).unwrap(), false)];
    let (mut random, mut causes) = (SmallRng::seed_from_u64(18), BTreeMap::<Cause, u32>::new());
    for _ in 0..attacks {
        let attack = random.random_range(0..4);
        let from = if attack > 0 && random.random() { &lost[..] } else { &recorded[..] };
        let ((mut message, is_hello), mut sender) =
            (from[random.random_range(0..from.len())].clone(), server_now.address);
        let at = random.random_range(0..message.len());
        match attack {
            0 => {}
            1 => message.truncate(at.max(HEADER_LENGTH)),
            2 => message[at] ^= 1 << random.random_range(0..8),
            _ => sender = [rails(12).a, rails(11).b, rails(99).a][at % 3],
        }
        *causes.entry(director_now.take(sender, &message, is_hello).unwrap_err()).or_default() += 1;
    }
    let expected = [Cause::CutShort, Cause::Unauthenticated, Cause::Forged, Cause::Replayed, Cause::OtherSession];
    assert!(expected.iter().all(|it| causes.contains_key(it)), "{causes:?}");
    assert_eq!(server_now.greet(&director_now), Ok(Proof::Trusted), "the session goes on");
}

#[test]
fn a_message_is_not_taken_back_by_its_sender_nor_from_another_key() {
    let (director, server) =
        (Machine::start(1, Demands::Control, &[(11, 1)]), Machine::start(11, Demands::Control, &[(1, 1)]));
    server.meet(&director);
    assert_eq!(server.take(director.address, &server.hello(&director), true), Err(Cause::Forged));
    assert_eq!(Machine::start(11, Demands::Control, &[(1, 2)]).greet(&director), Err(Cause::Forged));
    director.keyring.set::<RailKey>(rails(1), []);
    assert_eq!(server.greet(&director), Err(Cause::Unauthenticated));
    assert!(director.keyring.sign_greeting(server.address, Head::EMPTY).is_none(), "it says nothing to a stranger");
}

#[test]
fn frames_have_seals_where_one_end_demands_them() {
    for (demands, plain) in [(Demands::Control, Ok(Proof::FramesOnly)), (Demands::Frames, Err(Cause::Unauthenticated))]
    {
        let (director, server) =
            (Machine::start(1, demands, &[(11, 1)]), Machine::start(11, Demands::Control, &[(1, 1)]));
        server.meet(&director);
        for (from, to) in [(&server, &director), (&director, &server)] {
            assert_eq!(from.records(to, false).is_some(), demands == Demands::Frames);
            assert_eq!(to.keyring.open_records(from.address, &HEADER, false), plain);
        }
    }
}

#[test]
fn a_machine_that_demands_nothing_speaks_with_open_and_with_secure_ones() {
    let director = Machine::start(1, Demands::Nothing, &[(11, 1)]);
    let (secure, open) = (Machine::start(11, Demands::Control, &[(1, 1)]), Machine::start(11, Demands::Nothing, &[]));
    secure.meet(&director);
    assert!(director.records(&secure, true).is_some());
    open.meet(&director);
    assert!(director.records(&open, true).is_none());
}

#[test]
fn a_machine_that_was_set_back_is_heard_again() {
    let (director, server) =
        (Machine::start(1, Demands::Control, &[(11, 1)]), Machine::start(11, Demands::Control, &[(1, 1)]));
    server.meet(&director);
    let round = || server.keyring.with(director.address, |path| path.agreement().unwrap().round);
    let session = || server.keyring.with(director.address, |path| path.session());
    let before = (round(), session());
    server.keyring.with(director.address, |path| path.set_back());
    assert_eq!(server.greet(&director), Err(Cause::Replayed));
    director.greet(&server).unwrap();
    assert_eq!(server.greet(&director), Ok(Proof::Trusted));
    assert_ne!(round(), before.0, "ESP's sequence numbers were set back too");
    assert_ne!(session(), before.1, "the key under which a nonce was used twice goes on");
}

#[test]
fn a_stream_takes_each_message_once_unaltered_and_in_its_place() {
    let (server, director) =
        (Machine::start(1, Demands::Control, &[(2, 7)]), Machine::start(2, Demands::Control, &[(1, 7)]));
    let begin = |own: &Machine, peer: &Machine| own.keyring.handshake(peer.address).unwrap();
    let (first, answer) = (begin(&server, &director), begin(&director, &server));
    let opening = first.message().try_into().unwrap();
    let (mut sending, _) = first.finish(&answer.message().try_into().unwrap()).unwrap();
    let [one, two] = [b"one", b"two"].map(|data| Message::sent(&mut sending, data));
    let takes = |end: &Handshake, messages: &[&Message]| {
        let (_, mut receiving) = end.finish(&opening).unwrap();
        messages.iter().all(|message| message.opened(&mut receiving).is_some())
    };
    assert!(takes(&answer, &[&one, &two]));
    assert!(!takes(&answer, &[&one, &one]), "repeated");
    assert!(!takes(&answer, &[&two]), "left out");
    assert!(!takes(&answer, &[&Message { head: b"heat", ..one.clone() }]), "altered");
    assert!(!takes(&answer, &[&Message { data: one.data[..2].to_vec(), ..one.clone() }]), "cut");
    assert!(!takes(&begin(&director, &server), &[&one]), "recorded");
    assert!(first.finish(&opening).is_none(), "sent back");
    assert!(begin(&Machine::start(2, Demands::Control, &[(1, 8)]), &server).finish(&opening).is_none(), "another key");
}

#[test]
fn the_data_of_a_stream_are_encrypted_unless_one_end_runs_release_0_5() {
    const SECRET: &[u8] = b"the contents of a file, longer than one block of either cipher";
    for cipher in [Cipher::Aegis, Cipher::AesGcm] {
        for old_end in [None, Some(0), Some(1)] {
            let machine = |own, peer| Machine::with(own, Policy { demands: Demands::Control, cipher }, &[(peer, 7)]);
            let begin = |own, peer| machine(own, peer).keyring.handshake(machine(peer, own).address).unwrap();
            let mut ends = [begin(1, 2), begin(2, 1)];
            if let Some(end) = old_end {
                ends[end].nonce = rand::random();
            }
            let (mut sending, _) = ends[0].finish(&ends[1].message().try_into().unwrap()).unwrap();
            let (_, mut receiving) = ends[1].finish(&ends[0].message().try_into().unwrap()).unwrap();
            let message = Message::sent(&mut sending, SECRET);
            assert_eq!(message.data == SECRET, old_end.is_some(), "{cipher:?}, {old_end:?}");
            assert_eq!(message.opened(&mut receiving).unwrap(), SECRET);
        }
    }
}

#[test]
fn frames_of_a_delayed_class_are_accepted_once_but_a_delayed_hello_is_not() {
    let (server, director) =
        (Machine::start(1, Demands::Frames, &[(2, 7)]), Machine::start(2, Demands::Frames, &[(1, 7)]));
    server.meet(&director);
    let frames = || server.records(&director, false).unwrap();
    let (delayed, hello) = (frames(), server.hello(&director));
    for _ in 0..100_000 {
        assert_eq!(director.take(server.address, &frames(), false), Ok(Proof::Trusted));
    }
    assert_eq!(director.take(server.address, &delayed, false), Ok(Proof::FramesOnly));
    assert_eq!(director.take(server.address, &delayed, false), Err(Cause::Replayed));
    assert_eq!(director.take(server.address, &hello, true), Err(Cause::Replayed));
}

#[test]
fn a_change_of_the_key_loses_no_message_and_then_excludes_the_old_key() {
    let [old, new] = [7, 8].map(|byte| RailKey([byte; 32]));
    let server = Machine::start(1, Demands::Frames, &[(2, 7)]);
    let director = Machine::start(2, Demands::Frames, &[(1, 7)]);
    server.meet(&director);
    let (mut sending, mut receiving) = server.open_stream(&director);

    for keys in [RailKeys { signing: old, other: Some(new) }, RailKeys { signing: new, other: Some(old) }, new.into()] {
        for (machine, own, peer) in [(&director, 2, 1), (&server, 1, 2)] {
            machine.keyring.set(rails(own), [(rails(peer), keys)]);
            for (from, to) in [(&server, &director), (&director, &server)] {
                assert_eq!(to.take(from.address, &from.records(to, false).unwrap(), false), Ok(Proof::Trusted));
                assert_eq!(from.greet(to), Ok(Proof::Trusted));
            }
            assert_eq!(Message::sent(&mut sending, b"data").opened(&mut receiving).unwrap(), b"data");
        }
    }

    let thief = Machine::start(1, Demands::Frames, &[(2, 7)]);
    assert_eq!(thief.greet(&director), Err(Cause::Forged));
    let opening = thief.keyring.handshake(director.address).unwrap().message();
    let answer = director.keyring.handshake(thief.address).unwrap();
    assert!(answer.finish(&opening.try_into().unwrap()).is_none());
}

#[test]
fn a_session_that_still_uses_the_retired_key_ends() {
    let [old, new] = [7, 8].map(|byte| RailKey([byte; 32]));
    let thief = Machine::start(1, Demands::Frames, &[(2, 7)]);
    let director = Machine::start(2, Demands::Frames, &[(1, 7)]);
    thief.meet(&director);
    let (mut sending, mut receiving) = thief.open_stream(&director);
    for keys in [RailKeys { signing: new, other: Some(old) }, new.into()] {
        director.keyring.set(rails(2), [(rails(1), keys)]);
    }
    assert!(director.take(thief.address, &thief.records(&director, false).unwrap(), false).is_err());
    assert_eq!(Message::sent(&mut sending, b"data").opened(&mut receiving), None);
}
