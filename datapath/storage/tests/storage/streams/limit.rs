//! A director closes connections beyond its limit, and keeps those that it has.

use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::time::{Duration, Instant};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use twinrail_datapath::auth::Handshake;
use twinrail_datapath::monotonic_ns;
use twinrail_proto::rail::command::COMMAND_PORT;
use twinrail_storage::commands::tcp::{Listening, MAX_CONNECTIONS, TcpTargets};

use super::world::addresses;

fn is_closed(mut stream: &TcpStream) -> bool {
    stream.set_nonblocking(true).unwrap();
    stream.read(&mut [0]).map_err(|it| it.kind()) != Err(ErrorKind::WouldBlock)
}

#[test]
fn a_connection_beyond_the_limit_is_closed() {
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap();
    let (addresses, servers) = (addresses(13, 1), [(Ipv4Addr::LOCALHOST.into(), "s1".parse().unwrap())].into());
    let listening =
        Listening { addresses, port: COMMAND_PORT, data: Default::default(), servers, keyring: <_>::default() };
    let mut director = TcpTargets::listen(listening).unwrap();
    let mut turn = || director.turn(monotonic_ns(), &mut Vec::new()).unwrap();
    let connect = || {
        let mut stream = TcpStream::connect((addresses.a, COMMAND_PORT)).expect("two descriptors for each connection");
        // Silent connections would be accepted later, and in any order.
        stream.write_all(&[Handshake::FIRST_BYTE]).unwrap();
        stream
    };
    let within: Vec<TcpStream> = (0..MAX_CONNECTIONS).map(|_| connect()).inspect(|_| turn()).collect();
    let (beyond, deadline) = (connect(), Instant::now() + Duration::from_secs(60));
    while !is_closed(&beyond) {
        assert!(Instant::now() < deadline, "the connection beyond the limit stays open");
        turn();
    }
    assert_eq!(within.iter().filter(|it| is_closed(it)).count(), 0);
}
