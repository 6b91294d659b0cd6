//! The lab of a scale test: its directors, its array, and the crowd of servers.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Args;
use tonic::transport::Channel;
use twinrail_lab::api::Api;
use twinrail_lab::layout::{ARRAY, ARRAY_NAME};
use twinrail_lab::scenario::network_lines;
use twinrail_lab::storage::POOL_LINE;
use twinrail_lab::{Lab, Layout, Process, config};

use crate::clients::{self, Adapter};
use crate::network::MACHINE;
use crate::{agents, array, check, network};

const TEMPLATE: &str = "crowd";
/// The agents' state is in memory, because real machines have a disk each.
const STATE_BYTES: u64 = 1 << 30;
const LOOK_AGAIN: Duration = Duration::from_millis(500);
/// The pause between two requests is at least this many times as long as a request. Listing 16,000 adapters without a
/// pause would take the CPU from the agents that the trial waits for.
const PAUSE_FACTOR: u32 = 10;
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, Args)]
pub struct Size {
    /// Number of servers.
    #[arg(long, default_value_t = 300)]
    pub servers: usize,
    /// Number of vNICs on each server of the crowd.
    #[arg(long, default_value_t = 2)]
    pub vnics: usize,
    /// Number of vHBAs on each server of the crowd.
    #[arg(long, default_value_t = 1)]
    pub vhbas: usize,
    /// Hello interval; the other timeouts are derived from it.
    #[arg(long, default_value_t = 10)]
    pub hello_interval_ms: u32,
    /// Timeout for each step, in seconds.
    #[arg(long, default_value_t = 600)]
    pub patience_s: u64,
}

impl Size {
    /// With 10 ms, these are the product's defaults.
    fn timing(&self) -> toml::Table {
        let interval = i64::from(self.hello_interval_ms);
        let (lost_after, lease) = (8 * interval, (80 * interval).max(1_500));
        toml::toml! {
            [timing]
            hello_interval_ms = interval
            director_lost_after_ms = lost_after
            lease_ms = lease
        }
    }

    /// The crowd is on s1.
    pub fn layout(&self) -> Layout {
        let layout = Layout {
            san: true,
            applications: true,
            flight_recorder: false,
            small_disk: Some((MACHINE.to_owned(), STATE_BYTES)),
            director_extra: self.timing(),
            server_extra: self.timing(),
            ..Layout::with_servers(3).short_timeouts()
        };
        layout.with_loop_devices()
    }
}

/// How the crowd shares the CPUs with the directors and the real servers.
#[derive(Clone, Copy)]
pub enum Priority {
    /// It gets what they leave, since real servers have their own CPUs.
    Idle,
    Normal,
}

pub struct Site<'a> {
    pub lab: &'a mut Lab,
    /// The program that this is a part of, to be started on machines of the lab.
    program: &'a Path,
    size: Size,
    started: Instant,
    _array: Process,
    agents: Vec<Process>,
    crowd: usize,
}

impl<'a> Site<'a> {
    /// Starts the array and the directors.
    pub fn start(lab: &'a mut Lab, program: &'a Path, size: Size) -> Result<Self> {
        network::connect(lab)?;
        let folder = lab.run_dir().join(ARRAY_NAME);
        std::fs::create_dir_all(&folder).context("could not create the array's directory")?;
        let portal = format!("{ARRAY}:3260");
        let arguments = ["array", "--listen", &portal, "--folder", &folder.display().to_string()];
        let array = lab.spawn(ARRAY_NAME, "array", program, &arguments)?;
        let vnics = (0..size.vnics).map(|number| format!("--vnic eth{number},lan=prod,mac-pool=macs"));
        let vhbas = (0..size.vhbas).map(|number| format!("--vhba fc{number},san=array,wwn-pool=wwns"));
        let adapters: Vec<String> = vnics.chain(vhbas).collect();
        let lines = [
            POOL_LINE.to_owned(),
            format!("san create array --port iscsi://{portal}/{}", array::TARGET),
            format!("template create {TEMPLATE} {}", adapters.join(" ")),
        ];
        lab.start_directors()?.run_all(network_lines().into_iter().chain(lines))?;
        Ok(Self { lab, program, size, started: Instant::now(), _array: array, agents: Vec::new(), crowd: 0 })
    }

    /// Adds servers until the crowd has this number, and deploys a profile on each.
    pub fn grow(&mut self, crowd: usize) -> Result<()> {
        let added = std::mem::replace(&mut self.crowd, crowd)..crowd;
        let known = self.any_director()?.run(clients::attached_servers)?;
        self.start_agents(added.clone(), Priority::Idle)?;
        let expected = known + added.len();
        self.wait("all servers to attach", async |channel| Ok(clients::attached_servers(channel).await? == expected))?;
        self.say(&format!("{expected} servers are attached"));
        let patience = Duration::from_secs(self.size.patience_s);
        self.lab.api(&self.lab.any_cli()?.leader()?)?.run(async |channel| {
            let deployed = tokio::time::timeout(patience, clients::deploy_all(channel, TEMPLATE, added));
            deployed.await.with_context(|| format!("not deployed within {patience:?}; increase --patience-s"))?
        })?;
        let adapters = self.wait_until_ready()?.len();
        self.say(&format!("{adapters} adapters are ready"));
        Ok(())
    }

    /// Kills all agents of the crowd, and starts them together. Returns the time from then until all are ready.
    pub fn restart_crowd(&mut self, priority: Priority) -> Result<Duration> {
        self.agents.drain(..).try_for_each(|mut process| process.kill())?;
        self.wait("the crowd to be missed", async |channel| {
            Ok(clients::adapters(channel).await?.values().any(|adapter| !adapter.in_force))
        })?;
        let start = Instant::now();
        self.start_agents(0..self.crowd, priority)?;
        self.wait_until_ready()?;
        Ok(start.elapsed())
    }

    fn start_agents(&mut self, servers: Range<usize>, priority: Priority) -> Result<()> {
        let lab = &*self.lab;
        let config = config::write(&lab.layout, lab.id(), MACHINE, lab.machine(MACHINE)?.kind)?;
        let (config, folder) = (config.display().to_string(), lab.run_dir().join(MACHINE).display().to_string());
        let program = self.program.to_str().context("the program's path is not UTF-8")?;
        // A nice value would not do: a thousand runnable threads still outweigh a director.
        let policy = match priority {
            Priority::Idle => "--idle",
            Priority::Normal => "--other",
        };
        let launcher = [policy, "0", "setpriv", "--bounding-set", "-sys_nice", program];
        for first in servers.clone().step_by(agents::AT_MOST) {
            let (count, first) = (agents::AT_MOST.min(servers.end - first).to_string(), first.to_string());
            let options = ["agents", "--config", &config, "--folder", &folder, "--first", &first, "--servers", &count];
            let arguments = [&launcher[..], &options].concat();
            self.agents.push(lab.spawn(MACHINE, &format!("agents-{first}"), Path::new("chrt"), &arguments)?);
        }
        Ok(())
    }

    /// Asks a running director until the answer is yes.
    pub fn wait(&self, what: &str, mut ask: impl AsyncFnMut(Channel) -> Result<bool> + Send) -> Result<()> {
        let patience = Duration::from_secs(self.size.patience_s);
        let end = Instant::now() + patience;
        loop {
            let asked = Instant::now();
            let answer = self.any_director()?.run(async |channel| ask(channel).await);
            if matches!(answer, Ok(true)) {
                return Ok(());
            }
            ensure!(Instant::now() < end, "timed out after {patience:?} waiting for {what}; last response: {answer:?}");
            std::thread::sleep((asked.elapsed() * PAUSE_FACTOR).clamp(LOOK_AGAIN, LONGEST_PAUSE));
        }
    }

    /// Waits until every adapter is ready at a director that runs.
    pub fn wait_until_ready(&self) -> Result<BTreeMap<String, Adapter>> {
        let running = self.running_directors();
        let is_ready = |adapter: &Adapter| adapter.in_force && running.contains(&adapter.home);
        let mut last = BTreeMap::new();
        let outcome = self.wait("all adapters to be ready", async |channel| {
            last = clients::adapters(channel).await?;
            Ok(last.values().all(is_ready))
        });
        let waiting = last.values().filter(|adapter| !is_ready(adapter)).count();
        outcome.with_context(|| format!("{waiting} of {} adapters are not ready", last.len()))?;
        Ok(last)
    }

    /// Waits until each adapter is ready, and only its home serves it.
    pub fn wait_for_homes(&self) -> Result<()> {
        let end = Instant::now() + Duration::from_secs(self.size.patience_s);
        loop {
            let adapters = self.wait_until_ready()?;
            let served = |name: String| Ok((name.clone(), check::carried(&self.lab.metrics(&name)?)));
            let served: Result<BTreeMap<_, BTreeSet<_>>> = self.running_directors().into_iter().map(served).collect();
            match check::one_home_each(&adapters, &served?) {
                Err(_) if Instant::now() < end => std::thread::sleep(2 * LOOK_AGAIN),
                result => return result,
            }
        }
    }

    pub fn running_directors(&self) -> Vec<String> {
        let mut names = self.lab.layout.director_names();
        names.retain(|name| self.lab.machine(name).is_ok_and(|machine| machine.process.is_some()));
        names
    }

    fn any_director(&self) -> Result<Api> {
        self.lab.api(self.running_directors().first().context("no director is running")?)
    }

    pub fn say(&self, what: &str) {
        println!("{:7.1} s  {what}", self.started.elapsed().as_secs_f64());
    }
}
