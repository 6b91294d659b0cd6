use std::io::{self, ErrorKind, IoSlice, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;

use rand::RngExt;
use twinrail_datapath::{GateProof, LeaseGate, Nanos};
use twinrail_datapath_sys::{Epoll, begin_connection, discard_on_close};
use twinrail_proto::domain::Wwn;

use super::engine::{Engine, Event, Failure, Patience};
use super::login::{Challenge, Chap, LoginError, LoginRefusal, LoginSettings, Offer, TargetAddress};

/// Reads in one poll: what comes faster waits for the next, so that a thread serves all its sessions.
const MOST_READS: usize = 32;

/// Pieces in one write.
const MOST_PIECES: usize = 64;

/// The one socket in its epoll.
const TOKEN: u64 = 0;

/// The address and the identity of a session's login.
#[derive(Clone, Debug)]
pub struct Endpoint {
    pub portal: SocketAddr,
    pub login: LoginSettings,
    /// RFC 7143, 10.9.1: with the initiator's name it identifies the session at the target.
    pub isid: [u8; 6],
    pub patience: Patience,
    /// Limits the connection to the lease of this vHBA.
    pub gate: Option<(Arc<LeaseGate>, Wwn)>,
}

impl Endpoint {
    /// Of a discovery session. Nobody keeps its identity, so the ISID is random (RFC 7143, 10.9.1: type 10b, 24 bits at random).
    pub(super) fn for_discovery(portal: SocketAddr, initiator: &str, chap: Option<Chap>) -> Self {
        let login = LoginSettings { initiator: initiator.into(), target: None, chap, offer: Offer::default() };
        let [a, b, c]: [u8; 3] = rand::random();
        Self { portal, login, isid: [0x80, a, b, c, 0, 0], patience: Patience::default(), gate: None }
    }
}

/// An [`Engine`] with its socket. No call waits; a redirect of the login is followed once, and a login that offered
/// SHA-256 and was refused is tried once more with MD5 alone.
///
/// It is polled when [`Connection::fd`] is readable or at [`Connection::next_deadline`]. What was handed to the engine is
/// written in the next poll, all of it at once.
pub struct Connection {
    endpoint: Endpoint,
    engine: Engine,
    /// None: the session has ended.
    socket: Option<TcpStream>,
    gate_proof: Option<GateProof>,
    /// Has one descriptor for the session's whole life, whatever its sockets are.
    epoll: Epoll,
    connected: bool,
    /// Bytes have come, by any of its sockets.
    has_heard: bool,
    /// When the connection is given up that is not there.
    connect_until: Nanos,
    redirected: bool,
    /// The socket takes no more bytes now, and the epoll waits until it does.
    blocked: bool,
}

impl Connection {
    /// Begins to connect and to log in. What fails is an event of the first poll.
    ///
    /// # Errors
    ///
    /// When the kernel has no more epoll descriptors.
    pub fn open(endpoint: Endpoint, now: Nanos) -> io::Result<Self> {
        let mut connection = Self {
            engine: start(&endpoint, now),
            endpoint,
            socket: None,
            gate_proof: None,
            epoll: Epoll::new()?,
            connected: false,
            has_heard: false,
            connect_until: 0,
            redirected: false,
            blocked: false,
        };
        connection.connect(now);
        Ok(connection)
    }

    pub fn engine(&mut self) -> &mut Engine {
        &mut self.engine
    }

    fn connect(&mut self, now: Nanos) {
        (self.connected, self.blocked) = (false, false);
        self.connect_until = now + self.endpoint.patience.connect.as_nanos() as Nanos;
        let socket = begin_connection(None, self.endpoint.portal).and_then(|socket| {
            socket.set_nodelay(true)?;
            // Writes that wait in the kernel must not come when another home has the disk.
            discard_on_close(&socket)?;
            if let Some((gate, wwpn)) = &self.endpoint.gate {
                self.gate_proof = Some(gate.cover(&socket, self.endpoint.portal.ip(), *wwpn)?);
            }
            self.epoll.add(&socket, TOKEN)?;
            Ok(socket)
        });
        match socket {
            Ok(socket) => self.socket = Some(socket),
            Err(error) => self.lost(&error),
        }
    }

    fn disconnect(&mut self) {
        self.gate_proof = None;
        if let Some(socket) = self.socket.take() {
            // It leaves the epoll when it is closed in any case.
            let _ = self.epoll.remove(&socket);
        }
    }

    /// Writes, reads, lets time pass, and adds what happened.
    pub fn poll(&mut self, now: Nanos, into: &mut Vec<Event>) {
        self.exchange(now);
        if self.is_connecting() && now >= self.connect_until {
            self.lost(&ErrorKind::TimedOut.into());
        }
        self.engine.on_time(now);
        self.flush();
        while let Some(event) = self.engine.poll_event() {
            match event {
                Event::Redirected(to) => self.follow(to, now),
                Event::Ended(failure) if self.may_be_for_sha256(&failure) => {
                    self.endpoint.login.offer.md5_only = true;
                    self.begin_again(now);
                }
                event => into.push(event),
            }
        }
        if self.engine.has_ended() {
            self.disconnect();
        }
    }

    /// tgt takes the number of SHA-256 for SHA-1, and so finds the proof wrong.
    fn may_be_for_sha256(&self, failure: &Failure) -> bool {
        let Failure::Login(LoginError::Refused(status)) = failure else { return false };
        let is_about_chap = matches!(status.refusal(), LoginRefusal::Authentication | LoginRefusal::BadRequest);
        is_about_chap && self.endpoint.login.chap.is_some() && !self.is_md5_only()
    }

    pub fn is_md5_only(&self) -> bool {
        self.endpoint.login.offer.md5_only
    }

    fn begin_again(&mut self, now: Nanos) {
        self.disconnect();
        self.engine = start(&self.endpoint, now);
        self.connect(now);
    }

    fn follow(&mut self, to: TargetAddress, now: Nanos) {
        let why = match (self.redirected, to.socket_address()) {
            (true, _) => "only one redirect is allowed",
            (_, None) => "host names are not supported; configure the target to redirect to an IP address",
            (false, Some(portal)) => {
                self.endpoint.portal = portal;
                self.redirected = true;
                return self.begin_again(now);
            }
        };
        // The engine that was redirected is over: the end is told by one that has not begun.
        self.engine = start(&self.endpoint, now);
        self.engine.end(Failure::Moved { to, why });
    }

    fn exchange(&mut self, now: Nanos) {
        for _ in 0..MOST_READS {
            self.flush();
            if !self.read(now) {
                return;
            }
        }
    }

    /// Whether there may be more to read.
    fn read(&mut self, now: Nanos) -> bool {
        let Some(socket) = &mut self.socket else { return false };
        let mut room = self.engine.room();
        let bytes: usize = room.iter().map(|it| it.len()).sum();
        match socket.read_vectored(&mut room) {
            Ok(0) => self.engine.closed(),
            Ok(count) => {
                (self.connected, self.has_heard) = (true, true);
                if let Some(proof) = &mut self.gate_proof {
                    proof.on_received(socket, now);
                }
                self.engine.received(count, now);
                return count == bytes && !self.engine.has_ended();
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(error) if error.kind() == ErrorKind::Interrupted => return true,
            Err(error) => self.lost(&error),
        }
        false
    }

    fn flush(&mut self) {
        let mut blocked = false;
        while self.engine.wants_write() && !blocked {
            let Some(socket) = &mut self.socket else { return };
            let mut slices = [IoSlice::new(&[]); MOST_PIECES];
            let count = self.engine.fill(&mut slices);
            match socket.write_vectored(&slices[..count]) {
                Ok(count) => {
                    self.connected = true;
                    self.engine.wrote(count);
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => blocked = true,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return self.lost(&error),
            }
        }
        self.set_blocked(blocked);
    }

    fn set_blocked(&mut self, blocked: bool) {
        let Some(socket) = &self.socket else { return };
        if self.blocked != blocked {
            match self.epoll.watch_writable(socket, TOKEN, blocked) {
                Ok(()) => self.blocked = blocked,
                Err(error) => self.lost(&error),
            }
        }
    }

    pub fn is_connecting(&self) -> bool {
        self.socket.is_some() && !self.connected
    }

    pub(super) fn was_connected(&self) -> bool {
        self.connected
    }

    pub(super) fn has_heard(&self) -> bool {
        self.has_heard
    }

    /// See [`Engine::unanswered_since`].
    pub(super) fn unanswered_since(&self) -> Option<Nanos> {
        self.engine.unanswered_since()
    }

    fn lost(&mut self, error: &io::Error) {
        let operation = if self.connected { "communicate with the target" } else { "connect to the portal" };
        self.engine.end(Failure::Connection { operation, reason: error.to_string() });
    }

    /// Readable when a poll would do something.
    pub fn fd(&self) -> BorrowedFd<'_> {
        self.epoll.as_fd()
    }

    /// When a poll would do something though nothing becomes readable; 0: at once.
    pub fn next_deadline(&self) -> Option<Nanos> {
        let at_once = self.engine.has_events() || self.engine.wants_write() && !self.blocked;
        let connecting = self.is_connecting().then_some(self.connect_until);
        if at_once { Some(0) } else { self.engine.next_deadline().into_iter().chain(connecting).min() }
    }
}

fn start(endpoint: &Endpoint, now: Nanos) -> Engine {
    let mut random = rand::rng();
    let challenge = Challenge { identifier: random.random(), bytes: random.random() };
    Engine::new(endpoint.login.clone(), endpoint.isid, challenge, endpoint.patience, now)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::time::Duration;

    use twinrail_datapath_sys::monotonic_ns;

    use super::*;
    use crate::san::iscsi::engine::tests::peer::login_response;
    use crate::san::iscsi::pdu::{FromTarget, LoginResponse, Stage};

    /// Takes a connection, reads the first request, and sends the initiator elsewhere.
    fn redirect(listener: &TcpListener, to: &str) -> TcpStream {
        let (mut stream, _) = listener.accept().unwrap();
        stream.read_exact(&mut [0; 48]).unwrap();
        let response =
            LoginResponse { session: 0, task_tag: 0, status: [1, 1], ..login_response(Stage::Security, false) };
        let mut text = format!("TargetAddress={to}\0").into_bytes();
        let header = FromTarget::Login(response).header().with_data_length(text.len() as u32);
        text.resize(text.len().next_multiple_of(4), 0);
        stream.write_all(&[&header.0[..], &text].concat()).unwrap();
        stream
    }

    /// Polls until there are events, or so many ms are over.
    fn events(connection: &mut Connection, within: Duration) -> Vec<Event> {
        let mut events = Vec::new();
        // Counted: a thread that comes late polls as often as others.
        for _ in 0..within.as_millis() {
            if events.is_empty() {
                connection.poll(monotonic_ns(), &mut events);
                std::thread::sleep(Duration::from_millis(1));
            }
        }
        events
    }

    fn open(portal: SocketAddr) -> Connection {
        let (initiator, target) = ("naa.5001438000000001".into(), Some("iqn.a".into()));
        let login = LoginSettings { initiator, target, chap: None, offer: Offer::default() };
        let endpoint =
            Endpoint { portal, login, isid: [0x80, 0, 0, 0, 0, 1], patience: Patience::default(), gate: None };
        Connection::open(endpoint, monotonic_ns()).unwrap()
    }

    #[test]
    fn a_redirect_is_followed_once() {
        let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let addresses = listeners.each_ref().map(|it| it.local_addr().unwrap());
        let mut connection = open(addresses[0]);
        assert_eq!(events(&mut connection, Duration::from_millis(20)), [], "it waits for an answer");
        let first = redirect(&listeners[0], &format!("{},1", addresses[1]));
        assert_eq!(events(&mut connection, Duration::from_millis(200)), [], "it goes on at the other portal");
        let second = redirect(&listeners[1], &addresses[0].to_string());
        let [Event::Ended(failure)] = &events(&mut connection, Duration::from_secs(10))[..] else { panic!("no end") };
        let expected = format!("cannot follow the target's redirect to {}: only one redirect is allowed", addresses[0]);
        assert_eq!(failure.to_string(), expected);
        drop((first, second));
    }

    #[test]
    fn a_redirect_to_a_name_is_not_followed() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut connection = open(listener.local_addr().unwrap());
        assert_eq!(events(&mut connection, Duration::from_millis(20)), []);
        let stream = redirect(&listener, "array.example:3260");
        let [Event::Ended(failure)] = &events(&mut connection, Duration::from_secs(10))[..] else { panic!("no end") };
        assert!(failure.to_string().ends_with("redirect to an IP address"), "{failure}");
        drop(stream);
    }
}
