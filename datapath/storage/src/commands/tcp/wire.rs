use std::io;
use std::net::TcpStream;

use bytes::Bytes;
use twinrail_datapath_sys::{Epoll, set_priority, tune_tcp};
use twinrail_proto::rail::command::{Body, CommandError, Head, Meeting};

use super::opening::{Opened, Opening};
use crate::commands::Parcel;
use crate::commands::rdma::{Heard, Transfer};
use crate::commands::stream::{Inbox, Outbox};

/// Reads of one connection in one turn: the others have their turn too.
const READS: usize = 16;

/// One end of a connection.
pub struct Wire {
    stream: TcpStream,
    token: u64,
    inbox: Inbox,
    outbox: Outbox,
    /// What moves the data, on an RDMA rail.
    transfer: Option<Transfer>,
    may_lend: bool,
    /// A director without RDMA declines the handshake only once.
    may_decline: bool,
    connecting: bool,
    /// None: the handshake is over, or there is none.
    opening: Option<Opening>,
    is_server: bool,
    watches_writable: bool,
    priority: u32,
}

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
pub enum WireError {
    #[error("connection lost: {0}")]
    Lost(#[from] io::Error),
    #[error("the peer closed the connection")]
    Closed,
    #[error("the connection closed in the middle of a message")]
    CutShort,
    #[error("the peer violated the protocol: {0}")]
    Message(#[from] CommandError),
    #[error("cannot transfer command data by RDMA: {0}")]
    Data(io::Error),
    #[error("the peer uses RDMA on this rail, but this machine does not")]
    OtherRail,
    #[error("authentication failed: the peer has no rail key")]
    Unauthenticated,
    #[error("authentication failed: the peer has a different rail key")]
    Forged,
}

/// What a look at a connection has shown.
#[derive(Debug, Default)]
pub struct Seen {
    pub opened: bool,
    /// The director has answered that it does not use RDMA here.
    pub rdma_declined: bool,
    pub parcels: Vec<Parcel>,
}

impl Wire {
    /// `connecting`: this is the server's end, and the connection is being made.
    pub fn new(
        stream: TcpStream,
        epoll: &Epoll,
        token: u64,
        (connecting, opening): (bool, Option<Opening>),
        transfer: Option<Transfer>,
    ) -> io::Result<Self> {
        tune_tcp(&stream)?;
        let (inbox, outbox) = (Inbox::default(), Outbox::default());
        let wire = Self {
            stream,
            token,
            inbox,
            outbox,
            transfer,
            may_lend: opening.as_ref().is_none_or(Opening::may_lend),
            may_decline: !connecting,
            connecting,
            opening,
            is_server: connecting,
            watches_writable: connecting,
            priority: 0,
        };
        wire.watch(epoll).map(|()| wire)
    }

    pub fn watch(&self, epoll: &Epoll) -> io::Result<()> {
        epoll.add(&self.stream, self.token)?;
        epoll.watch_writable(&self.stream, self.token, self.watches_writable)?;
        self.transfer.as_ref().map_or(Ok(()), |it| epoll.add(it, self.token))
    }

    pub fn unwatch(&self, epoll: &Epoll) -> io::Result<()> {
        epoll.remove(&self.stream)?;
        self.transfer.as_ref().map_or(Ok(()), |it| epoll.remove(it))
    }

    /// Selects the QoS class of what this end sends. After a failure, the connection keeps working in its former class.
    pub fn set_priority(&mut self, priority: u32) {
        if std::mem::replace(&mut self.priority, priority) != priority
            && let Err(error) = set_priority(&self.stream, priority)
        {
            tracing::warn!(%error, "cannot set the QoS class of a vHBA's connection; its policy is not enforced");
        }
    }

    pub fn uses_rdma(&self) -> bool {
        self.transfer.is_some()
    }

    pub fn transfer(&self) -> Option<&Transfer> {
        self.transfer.as_ref()
    }

    pub fn send(&mut self, parcel: Parcel) {
        match self.transfer.as_mut().filter(|_| self.may_lend).and_then(|it| it.lend(&parcel)) {
            Some(place) => {
                self.outbox.push(Parcel { head: Head::of_connection(Body::Place(place)), data: Bytes::new() });
                self.outbox.push(Parcel { head: parcel.head, data: Bytes::new() });
            }
            None => self.outbox.push(parcel),
        }
    }

    /// Writes what can be written, and has the rest waited for.
    pub fn flush(&mut self, epoll: &Epoll) -> Result<(), WireError> {
        if !self.connecting {
            self.outbox.flush(&mut self.stream)?;
        }
        let wanted = self.connecting || !self.outbox.is_empty();
        if wanted != self.watches_writable {
            epoll.watch_writable(&self.stream, self.token, wanted)?;
            self.watches_writable = wanted;
        }
        Ok(())
    }

    /// Something happened to the connection: says what. What came before an error is in `seen`.
    pub fn look(&mut self, seen: &mut Seen) -> Result<(), WireError> {
        if self.connecting {
            self.stream.take_error()?.map_or(Ok(()), Err)?;
            if self.stream.peer_addr().is_err() {
                return Ok(());
            }
            self.connecting = false;
            match &self.opening {
                Some(opening) => opening.speak(&self.stream)?,
                None => self.begin(seen),
            }
        }
        if let Some(opening) = &mut self.opening {
            match opening.listen(&self.stream)? {
                Opened::NotYet => return Ok(()),
                Opened::Open => {}
                Opened::Authenticated(sending, receiving) => {
                    (self.outbox.auth, self.inbox.auth) = (Some(sending), Some(receiving))
                }
            }
            self.opening = None;
            self.begin(seen);
        }
        let result = self.read(seen);
        self.fetch(seen)?;
        result
    }

    /// The server has the first word.
    fn begin(&mut self, seen: &mut Seen) {
        match &self.transfer {
            _ if !self.is_server => {}
            Some(transfer) => self.outbox.push(transfer.meeting()),
            None => seen.opened = true,
        }
    }

    fn read(&mut self, seen: &mut Seen) -> Result<(), WireError> {
        for _ in 0..READS {
            match self.inbox.fill(&mut self.stream) {
                Ok(0) if self.inbox.is_within_parcel() => return Err(WireError::CutShort),
                Ok(0) => return Err(WireError::Closed),
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(()),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error.into()),
            }
            while let Some(parcel) = self.inbox.take()? {
                self.take(parcel, seen)?;
            }
            if self.inbox.is_drained() {
                break;
            }
        }
        Ok(())
    }

    fn take(&mut self, parcel: Parcel, seen: &mut Seen) -> Result<(), WireError> {
        let is_of_connection = matches!(parcel.head.body, Body::Meeting(_) | Body::Place(_) | Body::Fetched(_));
        let is_meeting = matches!(parcel.head.body, Body::Meeting(_));
        let declines =
            if self.is_server { parcel.head.body == Body::Meeting(Meeting::DECLINED) } else { !is_of_connection };
        if self.transfer.take_if(|transfer| declines && transfer.may_be_declined()).is_some() && self.is_server {
            (seen.opened, seen.rdma_declined) = (true, true);
            return Ok(());
        }
        match &mut self.transfer {
            Some(transfer) => match transfer.hear(parcel) {
                Ok(Heard::Nothing) => {}
                Ok(Heard::Say(answer)) => self.outbox.push(answer),
                Ok(Heard::Open) => seen.opened = true,
                // The server would take a closed connection for a fault of the rail, and try RDMA again without end.
                Err(error) if is_meeting && !self.is_server && transfer.may_be_declined() => {
                    tracing::warn!(%error, "cannot connect a vHBA's RDMA queue pair; its data use TCP");
                    self.transfer = None;
                    self.decline();
                }
                Err(error) => return Err(WireError::Data(error)),
            },
            None if is_meeting && self.may_decline => self.decline(),
            None if is_of_connection => return Err(WireError::OtherRail),
            None => seen.parcels.push(parcel),
        }
        Ok(())
    }

    fn decline(&mut self) {
        self.may_decline = false;
        self.outbox.push(Parcel { head: Head::of_connection(Body::Meeting(Meeting::DECLINED)), data: Bytes::new() });
    }

    /// Moves data, where they are apart from the stream.
    fn fetch(&mut self, seen: &mut Seen) -> Result<(), WireError> {
        if let Some(transfer) = &mut self.transfer {
            let told = transfer.turn(&mut seen.parcels).map_err(WireError::Data)?;
            told.into_iter().for_each(|it| self.outbox.push(it));
        }
        Ok(())
    }
}
