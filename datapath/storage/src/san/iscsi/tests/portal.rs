use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};

use crate::san::iscsi::engine::tests::peer::Peer;
use crate::san::iscsi::pdu::{FromInitiator, Stage};

/// A portal on loopback. It works only in [`Portal::serve`].
pub struct Portal {
    name: char,
    group: u16,
    listener: TcpListener,
    connections: Vec<(TcpStream, Peer)>,
    /// It has filled the listener's queue, so that the kernel answers no further one.
    blocker: Option<TcpStream>,
    /// Connections that it has taken.
    pub accepted: usize,
    /// So many of its first connections get no answers.
    pub stalled: usize,
    /// So many of its next connections are closed at once.
    pub closes: usize,
}

impl Portal {
    pub fn new(name: char, group: u16) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        Self { name, group, listener, connections: Vec::new(), blocker: None, accepted: 0, stalled: 0, closes: 0 }
    }

    pub fn address(&self) -> SocketAddr {
        self.listener.local_addr().unwrap()
    }

    /// From now on it neither answers nor takes or refuses connections.
    pub fn cut(&mut self) {
        rustix::net::listen(&self.listener, 0).unwrap();
        self.blocker = Some(TcpStream::connect(self.address()).unwrap());
    }

    pub fn close_all(&mut self) {
        self.connections.clear();
    }

    /// Answers what has come, and writes down who comes and goes.
    pub fn serve(&mut self, log: &mut Vec<String>) {
        if self.blocker.is_some() {
            return;
        }
        while let Ok((stream, _)) = self.listener.accept() {
            if let Some(left) = self.closes.checked_sub(1) {
                self.closes = left;
                continue;
            }
            stream.set_nonblocking(true).unwrap();
            stream.set_nodelay(true).unwrap();
            self.connections.push((stream, Peer::new(&format!("TargetPortalGroupTag={}", self.group))));
            self.accepted += 1;
        }
        for (stream, peer) in self.connections.iter_mut().skip(self.stalled) {
            let mut room = [0; 4096];
            while let Ok(count @ 1..) = stream.read(&mut room) {
                peer.hear(&room[..count]);
                let _gone = stream.write_all(&peer.take_bytes());
            }
            log.extend(peer.seen.drain(..).filter_map(|pdu| match pdu {
                FromInitiator::Login(it) if it.stage == Stage::Operational => Some(format!("{} in", self.name)),
                FromInitiator::Logout(_) => Some(format!("{} out", self.name)),
                _ => None,
            }));
        }
    }
}
