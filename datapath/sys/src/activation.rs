//! The socket that systemd passes to a service (sd_listen_fds(3)).

use std::io;
use std::net::TcpListener;
use std::os::fd::{BorrowedFd, RawFd};

const FIRST: RawFd = 3;

/// A copy of the first socket. The original stays open, for the program that this process may execute next.
pub fn passed_listener() -> io::Result<Option<TcpListener>> {
    let number = |name| std::env::var(name).ok()?.parse::<u32>().ok();
    if number("LISTEN_PID") != Some(std::process::id()) || number("LISTEN_FDS").unwrap_or(0) == 0 {
        return Ok(None);
    }
    // SAFETY: the variables say that this process was started with the descriptor open. Nothing owns or closes it.
    let socket = unsafe { BorrowedFd::borrow_raw(FIRST) };
    let listener = TcpListener::from(socket.try_clone_to_owned()?);
    listener.set_nonblocking(true)?;
    Ok(Some(listener))
}
