//! Disks as NBD exports on a unix socket, for fio, QEMU, nbdcopy and the kernel's nbd client. The protocol is
//! `doc/proto.md` of NetworkBlockDevice/nbd: fixed newstyle, simple and structured replies.
//!
//! ```text
//!   client ══ socket ══ thread ── Engine ──▶ BlockDevice::submit(request, ticket)
//!     ...                  ▲                         │ any time, any thread
//!   client ══ socket ══    └──── Ticket::complete ◀──┘
//! ```
//!
//! * **A device may hold a request for any time**, for example while directors change. The socket stays up, and the
//!   client waits.
//! * **Every request is answered once.** A dropped ticket answers with an input/output error.
//! * **Each client has its own thread**, so one client never delays another. While its load is light, the device's
//!   thread may read its requests instead ([`Loan`]).
//! * [`Engine`] is the protocol without I/O; [`Server`] is the socket and the threads; [`crate::translate`] turns requests into
//!   commands for a LUN.

mod client;
mod engine;
mod export;
pub mod limits;
mod server;
mod wire;

pub(crate) use client::Client;
pub use engine::{End, Engine, Output, Tag};
pub use export::{Export, ExportError, Exports};
pub(crate) use server::Connection;
pub use server::{Loan, Offer, Owner, Server, ServerConfig, ServerError, SocketError};
