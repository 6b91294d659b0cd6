//! A small lab: one namespace for the fabric (bridges for two rails and a LAN) and one for each machine. Everything in
//! it has a unique name and is removed when the value is dropped.

use std::io::{BufRead, BufReader, Write};
use std::os::fd::AsFd;
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Output, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

/// Tells labs of one process apart.
static NUMBER: AtomicU32 = AtomicU32::new(0);

pub struct Lab {
    prefix: String,
    namespaces: Vec<String>,
}

/// A running `static-machine`.
pub struct Machine {
    child: Child,
    input: Option<ChildStdin>,
    output: BufReader<ChildStdout>,
}

impl Lab {
    /// Panics, saying what is missing, without root or `ip`.
    pub fn new() -> Self {
        remove_orphans();
        let prefix = format!("twd{:x}-{}", std::process::id(), NUMBER.fetch_add(1, Ordering::Relaxed));
        let mut lab = Self { prefix, namespaces: Vec::new() };
        lab.add_namespace("fabric");
        for bridge in ["rail-a", "rail-b", "lan"] {
            lab.run("fabric", &format!("ip link add {bridge} type bridge"));
            lab.run("fabric", &format!("ip link set {bridge} type bridge mcast_snooping 0"));
            lab.run("fabric", &format!("ip link set {bridge} up"));
        }
        lab
    }

    /// A machine with its two rail devices, `10.1.0.number` and `10.2.0.number`.
    pub fn add_machine(&mut self, name: &str, number: u8, rail_mtu: u32) {
        self.add_namespace(name);
        for (rail, bridge, network) in [("a", "rail-a", 1), ("b", "rail-b", 2)] {
            self.plug(name, &format!("rail{rail}"), &format!("{name}-{rail}"), bridge, rail_mtu);
            self.run(name, &format!("ip addr add 10.{network}.0.{number}/24 dev rail{rail}"));
        }
    }

    pub fn add_namespace(&mut self, name: &str) {
        let namespace = self.namespace(name);
        let added = netns(&["add", &namespace]);
        assert!(added.status.success(), "ip netns add {namespace} (root is needed): {}", text(&added.stderr));
        self.namespaces.push(namespace);
        self.run(name, "ip link set lo up");
        self.run(name, "sysctl -q -w net.ipv6.conf.all.disable_ipv6=1 net.ipv6.conf.default.disable_ipv6=1");
    }

    /// A cable from a device of this machine to a bridge of the fabric; `port` is its other end.
    pub fn plug(&self, machine: &str, device: &str, port: &str, bridge: &str, mtu: u32) {
        let to = self.namespace(machine);
        self.run("fabric", &format!("ip link add {port} mtu {mtu} type veth peer name {device} mtu {mtu} netns {to}"));
        self.run("fabric", &format!("ip link set {port} master {bridge} up"));
        self.run(machine, &format!("ip link set {device} up"));
    }

    pub fn namespace(&self, name: &str) -> String {
        format!("{}-{name}", self.prefix)
    }

    /// Runs a command line in a namespace; panics with what it said when it fails.
    pub fn run(&self, name: &str, line: &str) -> String {
        let output = self.try_run(name, line);
        let said = format!("{}{}", text(&output.stdout), text(&output.stderr));
        assert!(output.status.success(), "{name}: {line}: {said}");
        said
    }

    pub fn try_run(&self, name: &str, line: &str) -> Output {
        self.command(name, line).output().expect("ip can be run")
    }

    /// Starts a program in a namespace, to be ended by the caller.
    pub fn start(&self, name: &str, line: &str) -> Child {
        let mut command = self.command(name, line);
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).stdin(Stdio::null()).spawn().expect("ip can be run")
    }

    /// Does the work on a thread in a namespace: the sockets that it opens stay there.
    pub fn within<T: Send>(&self, name: &str, work: impl FnOnce() -> T + Send) -> T {
        let file = std::fs::File::open(format!("/run/netns/{}", self.namespace(name))).expect("it was made");
        let entered = || {
            move_into_link_name_space(file.as_fd(), Some(LinkNameSpaceType::Network)).expect("root may enter it");
            work()
        };
        std::thread::scope(|scope| scope.spawn(entered).join().expect("the work succeeds"))
    }

    fn command(&self, name: &str, line: &str) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.namespace(name)]).args(line.split_whitespace());
        command
    }

    /// Starts the datapath of a machine. `more`: further arguments.
    pub fn machine(&self, role: &str, name: &str, number: u8, more: &[&str]) -> Machine {
        let mut command = Command::new("ip");
        let addresses = format!("10.1.0.{number},10.2.0.{number}");
        command.args(["netns", "exec", &self.namespace(name), env!("CARGO_BIN_EXE_static-machine"), role, name]);
        command.arg(addresses).args(more).stdin(Stdio::piped()).stdout(Stdio::piped());
        if is_emulated() {
            // Hellos at their usual pace leave its kernel no time for its queues of frames, which then overflow.
            command.args(["--hello-ms", "100"]);
        }
        let mut child = command.spawn().expect("static-machine can be started");
        let (input, output) = (child.stdin.take(), child.stdout.take().expect("its output is piped"));
        Machine { child, input, output: BufReader::new(output) }
    }
}

/// Removes what a test that was ended by a signal left: namespaces whose process is gone.
fn remove_orphans() {
    let listed = text(&netns(&["list"]).stdout);
    for name in listed.lines().filter_map(|line| line.split_whitespace().next()) {
        let owner = name.strip_prefix("twd").and_then(|rest| u32::from_str_radix(rest.split('-').next()?, 16).ok());
        if owner.is_some_and(|pid| !Path::new(&format!("/proc/{pid}")).exists()) {
            netns(&["del", name]);
        }
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        for namespace in &self.namespaces {
            let _ = Command::new("ip").args(["netns", "del", namespace]).output();
        }
    }
}

impl Machine {
    /// Gives a command and returns the answer.
    pub fn tell(&mut self, line: &str) -> String {
        let input = self.input.as_mut().expect("it runs");
        if let Err(error) = writeln!(input, "{line}") {
            panic!("it takes no commands ({error}): {:?}", self.child.wait());
        }
        let mut answer = String::new();
        self.output.read_line(&mut answer).expect("it answers");
        answer.trim().into()
    }

    /// Gives commands that must all be obeyed.
    pub fn obey(&mut self, lines: &str) {
        for line in lines.lines().map(str::trim).filter(|it| !it.is_empty()) {
            assert_eq!(self.tell(line), "ok", "{line}");
        }
    }

    /// One number of its counters, 0 when it is not there.
    pub fn counter(&mut self, name: &str) -> u64 {
        let counters = self.tell("counters");
        let word = counters.split_whitespace().find_map(|it| it.strip_prefix(name)?.strip_prefix('='));
        word.map_or(0, |it| it.parse().expect("a counter is a number"))
    }

    /// Kills it, as kill -9 does.
    pub fn kill(&mut self) {
        self.child.kill().expect("it is ours to kill");
        self.child.wait().expect("it ends");
    }

    /// `ip netns exec` becomes the program that it starts, so the child's pid is the machine's own.
    pub fn signal(&self, name: &str) {
        let status = Command::new("kill").args([format!("-{name}"), self.child.id().to_string()]).status();
        assert!(status.is_ok_and(|it| it.success()), "kill -{name}");
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        drop(self.input.take());
        let until = Instant::now() + HANGS_AFTER;
        while Instant::now() < until {
            if let Ok(Some(_)) = self.child.try_wait() {
                return;
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        let _ = self.child.kill();
    }
}

/// What takes longer hangs: on a machine that does nothing else it is there in a second.
const HANGS_AFTER: Duration = Duration::from_secs(60);

/// Asks again and again until it is so.
pub fn eventually(what: &str, mut is_so: impl FnMut() -> bool) {
    let until = Instant::now() + HANGS_AFTER;
    while !is_so() {
        assert!(Instant::now() < until, "not within {HANGS_AFTER:?}: {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

fn netns(words: &[&str]) -> Output {
    Command::new("ip").arg("netns").args(words).output().expect("ip can be run")
}

pub fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Whether the tests run under emulation, as in the guest.
pub fn is_emulated() -> bool {
    std::env::var_os("TWINRAIL_LAB_EMULATED").is_some()
}
