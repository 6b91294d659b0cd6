//! `lab fault`: injects a fault into a lab that another process runs.

use std::io::{ErrorKind, Write};
use std::net::Shutdown;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::{Args, ValueEnum};
use serde::{Deserialize, Serialize};
use twinrail_proto::domain::Rail;

use super::{Lab, Segment};

const SOCKET: &str = "faults.sock";
const POLL: Duration = Duration::from_millis(10);

#[derive(Debug, Args, Serialize, Deserialize)]
pub struct FaultOptions {
    /// The directory with the lab's logs and configuration.
    directory: PathBuf,
    /// What happens to the machine.
    fault: Fault,
    /// A director or server, such as d1.
    machine: String,
}

#[derive(Clone, Copy, Debug, ValueEnum, Serialize, Deserialize)]
enum Fault {
    PowerCut,
    PowerOn,
    UnplugA,
    UnplugB,
    /// Restore all cables.
    PlugIn,
}

pub fn send(options: &FaultOptions) -> Result<()> {
    let stream = UnixStream::connect(options.directory.join(SOCKET))
        .with_context(|| format!("no lab is running in {}", options.directory.display()))?;
    serde_json::to_writer(&stream, options)?;
    stream.shutdown(Shutdown::Write)?;
    let problem = std::io::read_to_string(stream)?;
    ensure!(problem.is_empty(), problem);
    Ok(())
}

impl Lab {
    /// The start of a `lab fault` command for this lab.
    pub fn fault_command(&self) -> String {
        format!("{} fault {}", self.programs.lab().display(), self.run_dir.display())
    }

    /// Executes `lab fault` commands while `continues` returns true.
    pub fn serve_faults(&mut self, mut continues: impl FnMut() -> Result<bool>) -> Result<()> {
        let path = self.run_dir.join(SOCKET);
        let listener = UnixListener::bind(&path).context("could not listen for `lab fault`")?;
        listener.set_nonblocking(true)?;
        while continues()? {
            match listener.accept() {
                Ok((mut stream, _)) => _ = self.inject(&stream).map_err(|error| write!(stream, "{error:#}")),
                Err(error) if error.kind() == ErrorKind::WouldBlock => std::thread::sleep(POLL),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(std::fs::remove_file(path)?)
    }

    fn inject(&mut self, request: &UnixStream) -> Result<()> {
        let FaultOptions { fault, machine, .. } = serde_json::from_reader(request)?;
        let is_on = self.machine(&machine)?.process.is_some();
        ensure!(is_on != matches!(fault, Fault::PowerOn), "{machine} is {}", if is_on { "on" } else { "off" });
        match fault {
            Fault::PowerCut => self.power_cut(&machine).map(drop),
            Fault::PowerOn => self.power_on(&machine),
            Fault::UnplugA => self.cut_cable(&machine, Segment::Rail(Rail::A)).map(drop),
            Fault::UnplugB => self.cut_cable(&machine, Segment::Rail(Rail::B)).map(drop),
            Fault::PlugIn => self.reconnect(&machine),
        }
    }
}
