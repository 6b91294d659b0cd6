//! The trial from the first director to the verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context, Result, ensure};
use clap::Args;
use comfy_table::{Table, presets};
use twinrail_lab::layout::ARRAY_NAME;
use twinrail_lab::measure::usage::Usage;
use twinrail_lab::{Lab, Layout, Process, config};
use twinrail_proto::grpc::v1;

use crate::clients::{self, Adapter};
use crate::network::MACHINE;
use crate::{agents, array, check, network, web};

/// The adapters of each server: what a blade had with the systems that Twinrail is like.
pub const VNICS: usize = 14;
pub const VHBAS: usize = 2;
const TEMPLATE: &str = "full";
/// The agents' state: on a disk of theirs, since a thousand real machines have a disk each.
const STATE_BYTES: u64 = 1 << 30;
const LOOK_AGAIN: Duration = Duration::from_millis(500);
/// The pause between two requests is at least this many times as long as a request. Listing 16,000 adapters without a
/// pause would take the CPU from the agents that the trial waits for.
const PAUSE_FACTOR: u32 = 10;
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// How large, and how fast.
#[derive(Clone, Copy, Debug, Args)]
pub struct Size {
    /// Number of servers.
    #[arg(long, default_value_t = 100)]
    pub servers: usize,
    /// Hello interval; the other timeouts are derived from it. Increase it if the machine is overloaded.
    #[arg(long, default_value_t = 100)]
    pub hello_interval_ms: u32,
    /// Seconds to measure the idle cluster, before and after the failover.
    #[arg(long, default_value_t = 10)]
    pub quiet_s: u64,
    /// Timeout for each stage, in seconds.
    #[arg(long, default_value_t = 600)]
    pub patience_s: u64,
}

/// What the trial saw.
#[derive(Debug)]
pub struct Report {
    size: Size,
    deployed: Duration,
    /// Of each adapter that was lost, from the power cut until its new home carried it.
    pub moved: Vec<Duration>,
    /// Each director idle before, and over the failover and a quiet time after it.
    usages: Vec<(String, Taken, Option<Taken>)>,
}

/// By a director, and how many processors it kept busy.
type Taken = (Usage, f64);

impl Size {
    fn patience(&self) -> Duration {
        Duration::from_secs(self.patience_s)
    }

    /// As many hellos may be missing as by default; a director is lost after eight, and leases are the shortest that this allows.
    fn timing(&self) -> toml::Table {
        let interval = i64::from(self.hello_interval_ms);
        let keys = [
            ("hello_interval_ms", interval),
            ("director_lost_after_ms", 8 * interval),
            ("lease_ms", (80 * interval).max(1_500)),
        ];
        let timing: toml::Table = keys.into_iter().map(|(key, value)| (key.to_owned(), value.into())).collect();
        [("timing".to_owned(), timing.into())].into_iter().collect()
    }
}

/// `program`: the one that this is a part of, to be started on machines of the lab.
pub fn run(program: &Path, size: Size) -> Result<Report> {
    Lab::with(layout(size), |lab| Trial { program, size, started: Instant::now() }.tell(lab))
}

pub fn run_web(program: &Path, size: Size) -> Result<String> {
    Lab::with(layout(size), |lab| {
        let trial = Trial { program, size, started: Instant::now() };
        let _processes = trial.start(lab)?;
        trial.deploy(lab)?;
        web::measure_frames(lab, size.servers)
    })
}

fn layout(size: Size) -> Layout {
    let extra = size.timing();
    Layout {
        san: true,
        flight_recorder: false,
        small_disk: Some((MACHINE.to_owned(), STATE_BYTES)),
        director_extra: extra.clone(),
        server_extra: extra,
        ..Layout::with_servers(2).short_timeouts()
    }
}

struct Trial<'a> {
    program: &'a Path,
    size: Size,
    started: Instant,
}

impl Trial<'_> {
    /// Returns the agents and the array.
    fn start(&self, lab: &mut Lab) -> Result<(Vec<Process>, Process)> {
        let Size { servers, .. } = self.size;
        network::connect(lab)?;
        let array = self.start_array(lab)?;
        self.found(lab)?;
        let agents = self.start_agents(lab)?;
        self.wait(lab, "all servers to attach", async |channel| {
            Ok(clients::attached_servers(channel).await? == servers)
        })?;
        self.say("all servers are attached");
        Ok((agents, array))
    }

    fn deploy(&self, lab: &Lab) -> Result<BTreeMap<String, Adapter>> {
        let (leader, servers) = (lab.any_cli()?.leader()?, self.size.servers);
        let patience = self.size.patience();
        let slowest = lab.api(&leader)?.run(async |channel| {
            let deployed = tokio::time::timeout(patience, clients::deploy_all(channel, TEMPLATE, servers));
            deployed
                .await
                .with_context(|| format!("profiles not deployed within {patience:?}; increase --patience-s"))?
        })?;
        self.say(&format!("all profiles are deployed, the slowest in {slowest:.1?}"));
        self.wait_until_in_force(lab)
    }

    fn tell(&self, lab: &mut Lab) -> Result<Report> {
        let _processes = self.start(lab)?;
        let start = Instant::now();
        let before = self.deploy(lab)?;
        let deployed = start.elapsed();
        self.say("all adapters are ready");
        let (idle, lost) = (self.quiet(lab)?, busiest(&before)?);

        let start = usages(lab)?;
        let at = SystemTime::now();
        lab.power_cut(&lost)?;
        self.say(&format!("cut the power of {lost}"));
        let moved = self.follow(lab, &lost, at)?;
        let after = self.wait_until_in_force(lab)?;
        self.say("all adapters are ready again");
        self.quiet(lab)?;
        let end = usages(lab)?;
        check::same_identities(&before, &after)?;
        self.check_homes(lab)?;
        let over = |name: &str| Some((end.get(name)?.to_owned(), end.get(name)?.cores_since(start.get(name)?)));
        let usages = idle.into_iter().map(|(name, taken)| (name.clone(), taken, over(&name)));
        Ok(Report { size: self.size, deployed, moved, usages: usages.collect() })
    }

    fn start_array(&self, lab: &Lab) -> Result<Process> {
        let folder = lab.run_dir().join(ARRAY_NAME);
        std::fs::create_dir_all(&folder).context("could not create the array's directory")?;
        let (listen, folder) = (listen(), folder.display().to_string());
        lab.spawn(ARRAY_NAME, "array", self.program, &["array", "--listen", &listen, "--folder", &folder])
    }

    fn found(&self, lab: &mut Lab) -> Result<()> {
        let cli = lab.start_directors()?;
        let vnics = (0..VNICS).map(|number| format!("--vnic eth{number},lan=prod,mac-pool=macs"));
        let vhbas = (0..VHBAS).map(|number| format!("--vhba fc{number},san=array,wwn-pool=wwns"));
        let adapters: Vec<String> = vnics.chain(vhbas).collect();
        let lines = [
            "lan create prod --port lan0".to_owned(),
            "pool create macs --mac-range 02:54:57:00:00:00-02:54:57:00:ff:ff".to_owned(),
            "pool create wwns --wwn-range 50:01:43:80:00:00:00:00-50:01:43:80:00:00:ff:ff".to_owned(),
            format!("san create array --port iscsi://{}/{}", listen(), array::TARGET),
            format!("template create {TEMPLATE} {}", adapters.join(" ")),
        ];
        lines.iter().try_for_each(|line| cli.run(line).map(drop))
    }

    fn start_agents(&self, lab: &Lab) -> Result<Vec<Process>> {
        let config = config::write(&lab.layout, lab.id(), MACHINE, lab.machine(MACHINE)?.kind)?;
        let (config, folder) = (config.display().to_string(), lab.run_dir().join(MACHINE).display().to_string());
        let program = self.program.to_str().context("the program's path is not UTF-8")?;
        // Real agents have their own CPUs. A nice value would not do: a thousand runnable threads still outweigh a director.
        let arguments = [
            "--idle",
            "0",
            "setpriv",
            "--bounding-set",
            "-sys_nice",
            program,
            "agents",
            "--config",
            &config,
            "--folder",
            &folder,
        ];
        let start = |first: usize| {
            let (servers, first) = (agents::AT_MOST.min(self.size.servers - first).to_string(), first.to_string());
            let arguments = [&arguments[..], &["--first", &first, "--servers", &servers]].concat();
            lab.spawn(MACHINE, &format!("agents-{first}"), Path::new("chrt"), &arguments)
        };
        (0..self.size.servers).step_by(agents::AT_MOST).map(start).collect()
    }

    /// Asks a director that runs until it is so.
    fn wait(
        &self,
        lab: &Lab,
        what: &str,
        mut ask: impl AsyncFnMut(tonic::transport::Channel) -> Result<bool> + Send,
    ) -> Result<()> {
        let end = Instant::now() + self.size.patience();
        loop {
            let asked = Instant::now();
            let answer = any_director(lab)?.run(async |channel| ask(channel).await);
            if matches!(answer, Ok(true)) {
                return Ok(());
            }
            ensure!(
                Instant::now() < end,
                "timed out after {:?} waiting for {what}; last response: {answer:?}",
                self.size.patience()
            );
            std::thread::sleep((asked.elapsed() * PAUSE_FACTOR).clamp(LOOK_AGAIN, LONGEST_PAUSE));
        }
    }

    fn wait_until_in_force(&self, lab: &Lab) -> Result<BTreeMap<String, Adapter>> {
        let (expected, mut last) = (self.size.servers * (VNICS + VHBAS), BTreeMap::new());
        let outcome = self.wait(lab, "all adapters to be ready", async |channel| {
            last = clients::adapters(channel).await?;
            Ok(last.len() == expected && last.values().all(|it| it.in_force))
        });
        let waiting = last.values().filter(|it| !it.in_force).count();
        outcome.with_context(|| format!("{waiting} of {} adapters are not ready", last.len()))?;
        Ok(last)
    }

    /// Waits until new homes carry what a director had; how long that took for each.
    fn follow(&self, lab: &Lab, lost: &str, at: SystemTime) -> Result<Vec<Duration>> {
        let mut moves: Vec<v1::AdapterMove> = Vec::new();
        self.wait(lab, "the new homes to serve", async |channel| {
            moves = clients::failovers(channel, lost).await?.into_iter().flat_map(|it| it.moves).collect();
            Ok(!moves.is_empty() && moves.iter().all(|it| it.carry_time.is_some()))
        })?;
        let took = |it: &v1::AdapterMove| {
            let carried = SystemTime::try_from(it.carry_time.context("a moved adapter is not served")?)?;
            Ok(carried.duration_since(at).unwrap_or_default())
        };
        let mut took = moves.iter().map(took).collect::<Result<Vec<Duration>>>()?;
        took.sort_unstable();
        Ok(took)
    }

    /// What each director takes while nothing happens.
    fn quiet(&self, lab: &Lab) -> Result<BTreeMap<String, Taken>> {
        let before = usages(lab)?;
        std::thread::sleep(Duration::from_secs(self.size.quiet_s));
        let after = usages(lab)?;
        Ok(after.into_iter().map(|(name, it)| (name.clone(), (it, it.cores_since(&before[&name])))).collect())
    }

    /// Asks all directors at once what they carry.
    fn check_homes(&self, lab: &Lab) -> Result<()> {
        let adapters = self.wait_until_in_force(lab)?;
        let carried = running(lab).map(|name| Ok((name.clone(), check::carried(&lab.metrics(&name)?))));
        check::one_home_each(&adapters, &carried.collect::<Result<BTreeMap<String, BTreeSet<u32>>>>()?)
    }

    fn say(&self, what: &str) {
        println!("{:7.1} s  {what}", self.started.elapsed().as_secs_f64());
    }
}

fn listen() -> String {
    format!("{}:3260", twinrail_lab::layout::ARRAY)
}

fn running(lab: &Lab) -> impl Iterator<Item = String> {
    let names = lab.layout.director_names().into_iter();
    names.filter(|name| lab.machine(name).is_ok_and(|it| it.process.is_some()))
}

fn any_director(lab: &Lab) -> Result<twinrail_lab::api::Api> {
    lab.api(&running(lab).next().context("no director is running")?)
}

fn usages(lab: &Lab) -> Result<BTreeMap<String, Usage>> {
    let of = |name: String| {
        let process = lab.machine(&name)?.process.as_ref().context("the process is not running")?;
        Ok((name, Usage::of(process.pid())?))
    };
    running(lab).map(of).collect()
}

/// The director that carries most.
fn busiest(adapters: &BTreeMap<String, Adapter>) -> Result<String> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    adapters.values().for_each(|it| *counts.entry(&it.home).or_default() += 1);
    Ok(counts.into_iter().max_by_key(|it| it.1).context("there are no adapters")?.0.to_owned())
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { size, deployed, moved, usages } = self;
        let adapters = size.servers * (VNICS + VHBAS);
        writeln!(
            f,
            "{} servers with {adapters} adapters, deployed in {deployed:.1?}; {}",
            size.servers,
            size.timing()
        )?;
        let (median, longest) =
            (moved.get(moved.len() / 2).copied().unwrap_or_default(), moved.last().copied().unwrap_or_default());
        writeln!(f, "{} adapters failed over in {median:.2?} (median), {longest:.2?} (max)", moved.len())?;
        let mut table = Table::new();
        table.load_preset(presets::UTF8_HORIZONTAL_ONLY);
        table.set_header([
            "",
            "cores idle",
            "MiB",
            "threads",
            "descriptors",
            "cores after",
            "MiB after",
            "peak MiB",
            "descriptors after",
        ]);
        for (name, (idle, cores), after) in usages {
            let mut row = vec![
                name.clone(),
                format!("{cores:.2}"),
                idle.mebibytes.to_string(),
                idle.threads.to_string(),
                idle.descriptors.to_string(),
            ];
            row.extend(match after {
                Some((it, cores)) => [
                    format!("{cores:.2}"),
                    it.mebibytes.to_string(),
                    it.most_mebibytes.to_string(),
                    it.descriptors.to_string(),
                ],
                None => ["lost", "", "", ""].map(str::to_owned),
            });
            table.add_row(row);
        }
        write!(f, "{table}")
    }
}
