//! The beginning of a connection: the [`Handshake`] of its authentication tags, where the two machines have a key.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{IpAddr, TcpStream};

use twinrail_datapath::auth::{Demands, HANDSHAKE_LENGTH, Handshake, Keyring, StreamAuth};

use super::wire::WireError;

pub struct Opening {
    /// None: the peer has no key.
    handshake: Option<Handshake>,
    /// It speaks first.
    is_server: bool,
    admits_open: bool,
    heard: Vec<u8>,
}

#[expect(clippy::large_enum_variant, reason = "it is returned, never stored")]
pub enum Opened {
    NotYet,
    Open,
    /// For sending and for receiving.
    Authenticated(StreamAuth, StreamAuth),
}

impl Opening {
    /// None: the server has no key, and the stream has no authentication tags.
    pub fn of_server(keyring: &Keyring, director: IpAddr) -> Option<Self> {
        let handshake = Some(keyring.handshake(director)?);
        Some(Self { handshake, is_server: true, admits_open: false, heard: Vec::new() })
    }

    pub fn of_director(keyring: &Keyring, server: IpAddr) -> Self {
        let (handshake, admits_open) = (keyring.handshake(server), keyring.demands() == Demands::Nothing);
        Self { handshake, is_server: false, admits_open, heard: Vec::new() }
    }

    /// Whether data may go by RDMA, where no authentication tag covers them.
    pub fn may_lend(&self) -> bool {
        self.handshake.as_ref().is_none_or(|it| !it.demands_authenticated_data())
    }

    /// A new connection has room for so few bytes.
    pub fn speak(&self, mut stream: &TcpStream) -> io::Result<()> {
        self.handshake.as_ref().map_or(Ok(()), |it| stream.write_all(&it.message()))
    }

    /// Reads no further than to the end of the handshake.
    pub fn listen(&mut self, mut stream: &TcpStream) -> Result<Opened, WireError> {
        let mut room = [0; HANDSHAKE_LENGTH];
        let room = &mut room[self.heard.len()..];
        match stream.peek(room) {
            Ok(0) if self.heard.is_empty() => return Err(WireError::Closed),
            Ok(0) => return Err(WireError::CutShort),
            Ok(_) if self.heard.is_empty() && room[0] != Handshake::FIRST_BYTE => {
                return if self.admits_open { Ok(Opened::Open) } else { Err(WireError::Unauthenticated) };
            }
            Ok(_) => {}
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {
                return Ok(Opened::NotYet);
            }
            Err(error) => return Err(error.into()),
        }
        let count = stream.read(room)?;
        self.heard.extend(&room[..count]);
        let Ok(message) = self.heard[..].try_into() else { return Ok(Opened::NotYet) };
        if let Some(handshake) = self.handshake.as_mut().filter(|_| !self.is_server) {
            handshake.follow(message);
        }
        let (sending, receiving) =
            self.handshake.as_ref().and_then(|it| it.finish(message)).ok_or(WireError::Forged)?;
        if !self.is_server {
            self.speak(stream)?;
        }
        Ok(Opened::Authenticated(sending, receiving))
    }
}
