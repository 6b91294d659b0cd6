use std::io::{self, ErrorKind, IoSlice, Read, Write};
use std::os::unix::net::UnixStream;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use bytes::Bytes;
use twinrail_datapath::Priority;
use twinrail_datapath_sys::{EventFd, Interest, awake_ns, wait_ready};

use crate::batching::Batching;
use crate::block::{BlockDevice, Errno, Ticket};
use crate::lock;
use crate::nbd::{End, Engine, Exports, Loan, Tag};
use crate::polling::SHALLOW;

/// Bytes taken from the socket at once.
const READ: usize = 256 << 10;

/// Pieces that the kernel is given at once.
const PIECES: usize = 64;

/// After so many light reads in a row the socket is lent. A loan's start and end cost as much as a few requests gain.
const LIGHT_READS: u32 = 16;

/// How long a client may take to accept the last replies when the server stops.
const FAREWELL: Duration = Duration::from_millis(500);

/// One client: its socket, its engine, and what wakes its thread.
///
/// Whoever completes a request sends its reply as far as the socket takes it, which saves a wake-up; the thread sends the
/// rest.
pub struct Connection {
    pub(super) stream: UnixStream,
    wake: EventFd,
    state: Mutex<State>,
}

struct State {
    engine: Engine,
    /// A thread is handing requests over, and will send what they bring itself.
    corked: bool,
    /// What the thread's last wait was told.
    waits_for_input: bool,
    /// How many reads in a row were small and left the queue shallow.
    light_reads: u32,
    /// There is a [`Loan`]: only its holder reads the socket and hands requests over.
    lent: bool,
    stop: bool,
}

/// What the thread does next.
enum Next {
    /// Replies that went out have made room for requests that had come before.
    HandOver,
    Lend {
        export: usize,
    },
    /// The socket is lent, and there is nothing to send.
    Sleep,
    Wait(Interest),
    End(End),
}

impl Connection {
    pub fn start(
        stream: UnixStream,
        exports: Arc<Exports>,
        devices: Vec<Arc<dyn BlockDevice>>,
    ) -> io::Result<(Arc<Self>, JoinHandle<()>)> {
        stream.set_nonblocking(true)?;
        let engine = Engine::new(exports);
        let state = State { engine, corked: false, waits_for_input: true, light_reads: 0, lent: false, stop: false };
        let connection = Arc::new(Self { stream, wake: EventFd::new()?, state: Mutex::new(state) });
        let for_thread = Arc::clone(&connection);
        let run = move || for_thread.run(&devices);
        let thread = std::thread::Builder::new().name("nbd-client".into()).spawn(run)?;
        Ok((connection, thread))
    }

    /// Tells the thread to end.
    pub fn stop(&self) {
        lock(&self.state).stop = true;
        self.wake.wake();
    }

    pub fn update(&self, exports: &Arc<Exports>) {
        lock(&self.state).engine.update(Arc::clone(exports));
    }

    /// Called by the thread that completed the request, which then calls [`Connection::send_replies`].
    pub fn complete(&self, tag: Tag, result: Result<Bytes, Errno>) {
        lock(&self.state).engine.complete(tag, result);
    }

    pub fn send_replies(&self) {
        let mut state = lock(&self.state);
        if state.corked {
            return;
        }
        let broken = state.send(&self.stream).is_err();
        let more = state.engine.has_requests() || state.engine.wants_input() != state.waits_for_input;
        let left = !state.engine.output().is_empty() || state.engine.end().is_some();
        drop(state);
        if broken || more || left {
            self.wake.wake();
        }
    }

    fn run(self: Arc<Self>, devices: &[Arc<dyn BlockDevice>]) {
        let mut room = vec![0; READ];
        match self.serve(devices, &mut room) {
            Ok(end) => tracing::debug!(%end, "nbd: connection closed"),
            Err(error) => tracing::debug!(%error, "nbd: connection failed"),
        }
        // Tickets may keep the socket open for long: the client is not to wait for them.
        let _ = self.stream.shutdown(std::net::Shutdown::Both);
        lock(&self.state).engine.shut_down();
    }

    fn serve(self: &Arc<Self>, devices: &[Arc<dyn BlockDevice>], room: &mut [u8]) -> io::Result<End> {
        let mut batching = Batching::on_server(Priority::Disks.take());
        loop {
            let in_flight = lock(&self.state).engine.in_flight();
            batching.before_wait(in_flight, awake_ns());
            match self.next()? {
                Next::HandOver => self.hand_over_unless_lent(devices),
                Next::Lend { export } => {
                    devices[export].offer(Loan { connection: Arc::clone(self), device: Arc::clone(&devices[export]) });
                }
                Next::Sleep => {
                    wait_ready([(&self.wake, Interest::READ)], None)?;
                    self.wake.clear();
                }
                Next::Wait(interest) if !self.wait(interest, room)? => return Ok(End::Left),
                Next::Wait(_) => self.hand_over_unless_lent(devices),
                Next::End(End::Shutdown) => return self.farewell(),
                Next::End(end) => return Ok(end),
            }
        }
    }

    /// Waits, and takes what the client has sent. False: the client has left.
    fn wait(&self, interest: Interest, room: &mut [u8]) -> io::Result<bool> {
        let [client, woken] = wait_ready([(&self.stream, interest), (&self.wake, Interest::READ)], None)?;
        if woken.any() {
            self.wake.clear();
        }
        if client.readable { self.receive(room) } else { Ok(!client.closed) }
    }

    /// Reads once. False: the client has left.
    pub(super) fn receive(&self, room: &mut [u8]) -> io::Result<bool> {
        match (&self.stream).read(room) {
            Ok(0) => return Ok(false),
            Ok(length) => lock(&self.state).receive(&room[..length]),
            Err(error) if is_passing(&error) => {}
            Err(error) => return Err(error),
        }
        Ok(true)
    }

    pub(super) fn is_light(&self) -> bool {
        lock(&self.state).light_reads >= LIGHT_READS
    }

    pub(super) fn end_loan(&self) {
        let mut state = lock(&self.state);
        (state.lent, state.light_reads) = (false, 0);
        drop(state);
        self.wake.wake();
    }

    /// Sends what can be sent, and says what else there is to do.
    fn next(&self) -> io::Result<Next> {
        let mut state = lock(&self.state);
        if state.stop {
            state.engine.shut_down();
        }
        state.send(&self.stream)?;
        let write = !state.engine.output().is_empty();
        state.waits_for_input = state.engine.wants_input();
        Ok(match (state.engine.end(), state.engine.export()) {
            (Some(End::Shutdown), _) => Next::End(End::Shutdown),
            (Some(end), _) if !write => Next::End(end.clone()),
            _ if state.lent && write => Next::Wait(Interest { read: false, write }),
            _ if state.lent => Next::Sleep,
            (_, Some(_)) if state.engine.has_requests() => Next::HandOver,
            (_, Some(export)) if state.light_reads >= LIGHT_READS => {
                state.lent = true;
                Next::Lend { export }
            }
            _ => Next::Wait(Interest { read: state.waits_for_input, write }),
        })
    }

    fn hand_over_unless_lent(self: &Arc<Self>, devices: &[Arc<dyn BlockDevice>]) {
        let state = lock(&self.state);
        if let Some(export) = state.engine.export().filter(|_| !state.lent) {
            drop(state);
            self.hand_over(&*devices[export]);
        }
    }

    /// Gives all requests to the device, until none is left. What it completes at once goes out together.
    pub(super) fn hand_over(self: &Arc<Self>, device: &dyn BlockDevice) {
        let mut state = lock(&self.state);
        while let Some((tag, request)) = state.engine.next_request() {
            state.corked = true;
            drop(state);
            device.submit(request, Ticket::new(Arc::clone(self), tag));
            state = lock(&self.state);
        }
        state.corked = false;
    }

    /// The last replies.
    fn farewell(&self) -> io::Result<End> {
        let deadline = std::time::Instant::now() + FAREWELL;
        loop {
            let mut state = lock(&self.state);
            state.send(&self.stream)?;
            let left = deadline.saturating_duration_since(std::time::Instant::now());
            if state.engine.output().is_empty() || left.is_zero() {
                return Ok(End::Shutdown);
            }
            drop(state);
            wait_ready([(&self.stream, Interest { read: false, write: true })], Some(left))?;
        }
    }
}

impl State {
    fn receive(&mut self, bytes: &[u8]) {
        self.engine.receive(bytes);
        let is_light = bytes.len() < Loan::BULK && self.engine.in_flight() <= SHALLOW && self.engine.wants_input();
        self.light_reads = if is_light { self.light_reads.saturating_add(1) } else { 0 };
    }

    /// As much as the socket takes now.
    fn send(&mut self, mut stream: &UnixStream) -> io::Result<()> {
        while !self.engine.output().is_empty() {
            let mut room = [IoSlice::new(&[]); PIECES];
            let pieces = self.engine.output().slices(&mut room);
            match stream.write_vectored(&room[..pieces]) {
                Ok(sent) => self.engine.sent(sent),
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

fn is_passing(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted)
}
