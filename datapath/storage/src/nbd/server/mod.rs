//! The socket of a group of exports and its clients.

mod connection;
mod listen;
mod loan;

use std::io;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::JoinHandle;

use twinrail_datapath_sys::{EventFd, Interest, wait_ready};

pub use self::connection::Connection;
use self::listen::Listener;
pub use self::listen::{Owner, SocketError};
pub use self::loan::Loan;
use super::{Export, ExportError, Exports};
use crate::block::BlockDevice;
use crate::lock;

/// Where to listen, and who may come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerConfig {
    /// In a folder that is there. At most about 90 bytes: the kernel has room for 107, and a socket is made under a
    /// longer name first.
    pub path: PathBuf,
    /// Permissions of the socket's file: who may write to it may use the exports. 0o600 for the owner alone.
    pub mode: u32,
    /// None: whoever runs this process.
    pub owner: Option<Owner>,
    /// Clients at one time. One more is hung up on at once. Together with those that have left requests at the device,
    /// the limit is twice as high.
    pub clients: usize,
}

/// An export and what is behind it.
pub struct Offer {
    pub export: Export,
    pub device: Arc<dyn BlockDevice>,
}

/// Why exports are not served.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    #[error(transparent)]
    Export(#[from] ExportError),
    #[error(transparent)]
    Socket(#[from] SocketError),
    #[error("cannot create an eventfd for the NBD server at {path:?}")]
    Event { path: PathBuf, source: io::Error },
    #[error("cannot start a thread for the NBD server at {path:?}")]
    Thread { path: PathBuf, source: io::Error },
}

/// Serves exports until it is dropped: then requests in flight are answered with `Shutdown`, the threads end, and the
/// socket's file is removed.
pub struct Server {
    path: PathBuf,
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

struct Shared {
    exports: Mutex<Arc<Exports>>,
    devices: Vec<Arc<dyn BlockDevice>>,
    clients: Mutex<Clients>,
    most: usize,
    stop: EventFd,
}

type Clients = Vec<(Arc<Connection>, JoinHandle<()>)>;

impl Server {
    pub fn start(config: &ServerConfig, offers: Vec<Offer>) -> Result<Self, ServerError> {
        Self::start_for(config, offers, |_| true)
    }

    /// Serves only the clients that `admits` accepts.
    pub fn start_for(
        config: &ServerConfig,
        offers: Vec<Offer>,
        admits: impl Fn(&UnixStream) -> bool + Send + 'static,
    ) -> Result<Self, ServerError> {
        let (exports, devices): (Vec<_>, Vec<_>) = offers.into_iter().map(|it| (it.export, it.device)).unzip();
        let exports = Arc::new(Exports::new(exports)?);
        let path = config.path.clone();
        let stop = EventFd::new().map_err(|source| ServerError::Event { path: path.clone(), source })?;
        let listener = Listener::open(&path, config.mode, config.owner)?;
        let exports = Mutex::new(exports);
        let shared = Arc::new(Shared { exports, devices, clients: Mutex::default(), most: config.clients, stop });
        let for_thread = Arc::clone(&shared);
        let thread = std::thread::Builder::new().name("nbd".into()).spawn(move || for_thread.run(&listener, &admits));
        let thread = thread.map_err(|source| ServerError::Thread { path: path.clone(), source })?;
        Ok(Self { path, shared, thread: Some(thread) })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The exports, in the same order, are otherwise now: larger, say. Clients are not told, since NBD has no word for it; what they ask for is
    /// judged by it, and who connects anew sees it.
    pub fn update(&self, exports: Vec<Export>) -> Result<(), ExportError> {
        let exports = Arc::new(Exports::new(exports)?);
        let clients = self.shared.clients();
        *lock(&self.shared.exports) = Arc::clone(&exports);
        clients.iter().for_each(|(connection, _)| connection.update(&exports));
        Ok(())
    }

    /// Clients that are connected now.
    pub fn clients(&self) -> usize {
        connected(&self.shared.clients())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.shared.stop.wake();
        if let Some(thread) = self.thread.take() {
            // It ends by a panic only when there is a fault in here, which has been printed.
            let _ = thread.join();
        }
        // Only that thread lets clients in, so no more can come.
        let running = std::mem::take(&mut *self.shared.clients());
        running.iter().for_each(|(connection, _)| connection.stop());
        for (_, thread) in running {
            let _ = thread.join();
        }
    }
}

impl Shared {
    /// Until it is told to stop, or nobody can come any more.
    fn run(self: Arc<Self>, listener: &Listener, admits: &dyn Fn(&UnixStream) -> bool) {
        let both = |listener: &Listener| wait_ready([(listener, Interest::READ), (&self.stop, Interest::READ)], None);
        loop {
            match both(listener) {
                Ok([_, stop]) if stop.any() => return,
                Ok(_) => self.welcome(listener, admits),
                Err(error) => {
                    tracing::error!(%error, "nbd: cannot poll the socket; no longer accepting clients");
                    return;
                }
            }
        }
    }

    /// Gives a client its thread.
    fn welcome(&self, listener: &Listener, admits: &dyn Fn(&UnixStream) -> bool) {
        let stream = match listener.accept() {
            Ok(Some(stream)) if admits(&stream) => stream,
            Ok(_) => return,
            Err(error) => {
                // Out of descriptors, mostly: not again at once.
                tracing::warn!(%error, "nbd: cannot accept a connection");
                std::thread::sleep(std::time::Duration::from_millis(100));
                return;
            }
        };
        let mut clients = self.clients();
        let connected = connected(&clients);
        if connected >= self.most || clients.len() >= 2 * self.most {
            let left_with_requests = clients.len().saturating_sub(connected);
            tracing::warn!(
                most = self.most,
                connected,
                left_with_requests,
                "nbd: rejected a connection: too many clients"
            );
            return;
        }
        let exports = Arc::clone(&lock(&self.exports));
        match Connection::start(stream, exports, self.devices.clone()) {
            Ok(running) => clients.push(running),
            Err(error) => tracing::warn!(%error, "nbd: cannot serve a client"),
        }
    }

    /// The clients whose threads still run, or whose tickets the device still has.
    fn clients(&self) -> MutexGuard<'_, Clients> {
        let mut clients = lock(&self.clients);
        clients.retain(|(connection, thread)| !thread.is_finished() || Arc::strong_count(connection) > 1);
        clients
    }
}

fn connected(clients: &Clients) -> usize {
    clients.iter().filter(|(_, thread)| !thread.is_finished()).count()
}
