//! The web UI of a lab: for the Playwright tests in `node/web/tests`, and for a browser outside the namespaces.

use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::scenario::eventually;
use super::{Lab, Namespace, Process, shell};

const TOOLS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../node/web/run");
const PREFERRED_PORT: u16 = 7_480;
const STARTS_WITHIN: Duration = Duration::from_secs(20);

impl Lab {
    /// Runs the test files that match `filter`, and returns their output. `workstation` must be a server without an
    /// agent, because Chromium aborts its requests whenever a network device appears.
    pub fn run_playwright(&mut self, workstation: &str, filter: &str) -> Result<String> {
        shell::run(Command::new(TOOLS).arg("tools"))?;
        let mut command = self.command(workstation, Path::new(TOOLS), &["exec", "playwright", "test", filter])?;
        command.env("TWINRAIL_BIN", self.programs.twinrail()?).env("TWINRAIL_ENDPOINT", self.endpoint("d1")?);
        command.env("LAB_BIN", self.programs.lab()).env("LAB_DIR", self.run_dir());
        let mut tests = Process::spawn("playwright", command, self.run_dir())?;
        self.serve_faults(|| tests.is_running())?;
        let output = std::fs::read_to_string(tests.log())?;
        std::fs::remove_file(tests.log())?;
        ensure!(tests.wait(Duration::ZERO)?.success(), "the browser tests failed:\n{output}");
        Ok(output)
    }

    /// Runs `twinrail web` on a machine, and relays the same port of the host's loopback address to it. Returns the
    /// process, whose log has the later login links, and the first link.
    pub fn publish_ui(&self, machine: &str) -> Result<(Process, String)> {
        let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
        let listener = bind(PREFERRED_PORT).or_else(|_| bind(0)).context("could not listen for browsers")?;
        let arguments =
            ["web", "--port", &listener.local_addr()?.port().to_string(), "--endpoint", &self.endpoint("d1")?];
        let process = self.spawn(machine, "web", self.programs.twinrail()?, &arguments)?;
        let link = eventually(STARTS_WITHIN, "the login link of the web UI", || {
            Ok(std::fs::read_to_string(process.log())?.lines().find(|it| it.starts_with("http")).map(str::to_owned))
        })?;
        let namespace = self.namespace(machine)?.clone();
        std::thread::spawn(move || listener.incoming().flatten().for_each(|it| _ = relay(it, &namespace)));
        Ok((process, link))
    }
}

fn relay(outer: TcpStream, namespace: &Namespace) -> Result<()> {
    let inner = namespace.run(|| Ok(TcpStream::connect(outer.local_addr()?)?))?;
    for (mut from, mut to) in [(outer.try_clone()?, inner.try_clone()?), (inner, outer)] {
        to.set_nodelay(true)?;
        std::thread::spawn(move || {
            _ = std::io::copy(&mut from, &mut to);
            _ = to.shutdown(Shutdown::Both);
        });
    }
    Ok(())
}
