//! `lab tcp-stream`: one long TCP connection. The responder verifies the stream, and this end verifies the echo.

use std::io::{ErrorKind, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use clap::Args;
use tokio::net::TcpSocket;

use super::clock::{self, Nanos};
use super::pattern::{BLOCK, Checker, Writer};
use super::report::TcpReport;
use super::responder::{StopFlag, stop_flag};

pub const DEFAULT_TIMEOUT_S: u64 = 20;
const CONNECT_WITHIN: Duration = Duration::from_secs(10);

#[derive(Debug, Args)]
pub struct TcpStreamOptions {
    /// Address and port of the responder.
    #[arg(long)]
    target: SocketAddr,
    /// Source address.
    #[arg(long, default_value = "0.0.0.0")]
    source: IpAddr,
    /// Sending rate in Mbit/s. Data is echoed and verified in 16 KiB blocks.
    #[arg(long, default_value_t = 8)]
    rate_mbit: u64,
    /// Stop after this number of seconds. By default, run until SIGTERM.
    #[arg(long)]
    seconds: Option<u64>,
    /// Consider the connection dead after this number of seconds without progress.
    #[arg(long, default_value_t = DEFAULT_TIMEOUT_S)]
    timeout_s: u64,
}

struct Transfer {
    stream: TcpStream,
    writer: Writer,
    checker: Checker,
    last_progress: Nanos,
    longest_stall: (Nanos, Nanos),
}

pub fn run(options: &TcpStreamOptions) -> Result<()> {
    let stop = stop_flag()?;
    let mut transfer = Transfer::connect(options)?;
    let outcome = transfer.run(options, &stop);
    let report = TcpReport {
        lived: outcome.is_ok(),
        error: outcome.err().map(|error| format!("{error:#}")),
        verified_bytes: transfer.checker.verified(),
        longest_stall: transfer.longest_stall.0,
        longest_stall_at: transfer.longest_stall.1,
    };
    println!("{}", serde_json::to_string(&report).context("could not write the report as JSON")?);
    Ok(())
}

impl Transfer {
    fn connect(options: &TcpStreamOptions) -> Result<Self> {
        let stream = connect_from(options.source, options.target)
            .with_context(|| format!("could not connect to {} from {}", options.target, options.source))?;
        stream.set_nodelay(true).context("could not set TCP_NODELAY")?;
        let timeout = Duration::from_secs(options.timeout_s);
        stream.set_read_timeout(Some(timeout)).context("could not set a timeout")?;
        stream.set_write_timeout(Some(timeout)).context("could not set a timeout")?;
        let (writer, checker) = (Writer::default(), Checker::default());
        Ok(Self { stream, writer, checker, last_progress: clock::now(), longest_stall: (0, 0) })
    }

    fn run(&mut self, options: &TcpStreamOptions, stop: &StopFlag) -> Result<()> {
        let pause = Duration::from_nanos(BLOCK as u64 * 8 * 1_000 / options.rate_mbit.max(1));
        let end = options.seconds.map(|seconds| Instant::now() + Duration::from_secs(seconds));
        let mut block = [0; BLOCK];
        let mut next = Instant::now();
        while !stop.is_set() && end.is_none_or(|end| Instant::now() < end) {
            self.exchange(&mut block)?;
            next = (next + pause).max(Instant::now());
            std::thread::sleep(next - Instant::now());
            self.last_progress = clock::now();
        }
        Ok(())
    }

    /// Sends one block and reads it back. Waiting inside an exchange is a stall; the pause between blocks is not.
    fn exchange(&mut self, block: &mut [u8; BLOCK]) -> Result<()> {
        self.writer.fill(block);
        self.stream.write_all(block).context("could not send")?;
        let mut left = BLOCK;
        while left > 0 {
            let length = match self.stream.read(&mut block[..left]) {
                Ok(0) => bail!("the connection was closed"),
                Ok(length) => length,
                // The signal that asks us to end.
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    bail!("no progress within the timeout: {}", self.kernel_state()?)
                }
                Err(error) => return Err(error).context("the connection broke"),
            };
            self.checker.check(&block[..length])?;
            self.note_progress();
            left -= length;
        }
        Ok(())
    }

    /// The retransmission timer and its backoff show whether the network still loses data, or TCP is only waiting.
    fn kernel_state(&self) -> Result<String> {
        let source = self.stream.local_addr()?.to_string();
        let output = Command::new("ss").args(["-Htnoi", "src", &source]).output().context("could not run ss")?;
        Ok(String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" "))
    }

    fn note_progress(&mut self) {
        let now = clock::now();
        let stall = now - self.last_progress;
        if stall > self.longest_stall.0 {
            self.longest_stall = (stall, self.last_progress);
        }
        self.last_progress = now;
    }
}

/// std cannot bind a stream before it connects.
fn connect_from(source: IpAddr, target: SocketAddr) -> Result<TcpStream> {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().context("could not start a runtime")?;
    let stream = runtime.block_on(async {
        let socket = if target.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }
            .context("could not create a socket")?;
        socket.bind((source, 0).into()).context("could not bind")?;
        let connected = tokio::time::timeout(CONNECT_WITHIN, socket.connect(target)).await;
        connected
            .context("connection timed out")?
            .context("refused")?
            .into_std()
            .context("could not convert the tokio stream")
    })?;
    stream.set_nonblocking(false).context("could not make the stream blocking")?;
    Ok(stream)
}
