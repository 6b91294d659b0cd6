//! A blocking NBD client with one request at a time.

use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use super::wire::{FIXED_NEWSTYLE, INIT_PASSWD, NO_ZEROES, OPTION_MAGIC, REQUEST_MAGIC, command, option};

/// After an `io::Error`, the connection is unusable. If the disk fails a request, the result is `None` or
/// `false`.
pub struct Client(UnixStream);

impl Client {
    /// Attaches to the default export of a socket. `timeout` applies to each reply.
    pub fn connect(socket: &Path, timeout: Duration) -> io::Result<Self> {
        let mut client = Self(UnixStream::connect(socket)?);
        client.0.set_read_timeout(Some(timeout))?;
        if client.receive(18)?[..8] != INIT_PASSWD.to_be_bytes() {
            return Err(io::Error::other("not an NBD server"));
        }
        let flags = u32::from(FIXED_NEWSTYLE | NO_ZEROES).to_be_bytes();
        let empty_name = [option::EXPORT_NAME, 0].map(u32::to_be_bytes);
        client.0.write_all(&[&flags[..], &OPTION_MAGIC.to_be_bytes(), empty_name.as_flattened()].concat())?;
        // The export's size and flags.
        client.receive(10)?;
        Ok(client)
    }

    pub fn read(&mut self, offset: u64, length: usize) -> io::Result<Option<Vec<u8>>> {
        self.request(command::READ, offset, length, &[])?.then(|| self.receive(length)).transpose()
    }

    pub fn write(&mut self, offset: u64, data: &[u8]) -> io::Result<bool> {
        self.request(command::WRITE, offset, data.len(), data)
    }

    /// Returns whether the request has succeeded.
    fn request(&mut self, kind: u16, offset: u64, length: usize, data: &[u8]) -> io::Result<bool> {
        let flags_and_kind = u32::from(kind).to_be_bytes();
        let cookie = [0; 8];
        let length = (length as u32).to_be_bytes();
        let header = [&REQUEST_MAGIC.to_be_bytes()[..], &flags_and_kind, &cookie, &offset.to_be_bytes(), &length];
        self.0.write_all(&[&header.concat(), data].concat())?;
        Ok(self.receive(16)?[4..8] == [0; 4])
    }

    fn receive(&mut self, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.0.read_exact(&mut bytes).map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => io::Error::new(io::ErrorKind::TimedOut, "the disk does not answer"),
            io::ErrorKind::UnexpectedEof => io::Error::other("the export was closed"),
            _ => error,
        })?;
        Ok(bytes)
    }
}
