//! A client for PostgreSQL's simple query protocol, without authentication.

use std::io::{BufReader, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result, bail};

const PORT: u16 = 5_432;
/// Protocol version 3.0, and the parameters.
const STARTUP: &[u8] = b"\0\x03\0\0user\0postgres\0\0";
/// The number of columns, and the length of the first.
const ROW_HEADER_BYTES: usize = 6;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Must be dropped after an error.
pub struct Connection(BufReader<TcpStream>);

impl Connection {
    /// Connects from the calling thread's network namespace.
    pub fn open(address: Ipv4Addr) -> Result<Self> {
        let stream = TcpStream::connect_timeout(&(address, PORT).into(), CONNECT_TIMEOUT)?;
        stream.set_read_timeout(Some(READ_TIMEOUT))?;
        let mut connection = Self(BufReader::new(stream));
        connection.request(b"", STARTUP)?;
        Ok(connection)
    }

    /// Runs and commits a statement whose result has at most one column.
    pub fn query(&mut self, statement: &str) -> Result<Vec<String>> {
        self.request(b"Q", format!("{statement}\0").as_bytes())
    }

    fn request(&mut self, kind: &[u8], body: &[u8]) -> Result<Vec<String>> {
        let length = u32::try_from(size_of::<u32>() + body.len())?;
        self.0.get_mut().write_all(&[kind, &length.to_be_bytes(), body].concat())?;
        let mut rows = Vec::new();
        loop {
            match self.receive()? {
                (b'D', row) => {
                    let value = row.get(ROW_HEADER_BYTES..).context("a row has no column")?;
                    rows.push(String::from_utf8_lossy(value).into_owned());
                }
                (b'E', error) => bail!("{}", String::from_utf8_lossy(&error).replace('\0', " ")),
                (b'Z', _) => return Ok(rows),
                _ => {}
            }
        }
    }

    fn receive(&mut self) -> Result<(u8, Vec<u8>)> {
        let mut header = [0; 5];
        self.0.read_exact(&mut header)?;
        let [kind, length @ ..] = header;
        let mut body = vec![0; (u32::from_be_bytes(length) as usize).saturating_sub(length.len())];
        self.0.read_exact(&mut body)?;
        Ok((kind, body))
    }
}
