//! `make bench-lan`: traffic from a server to the LAN, by each datapath, beside kernel VXLAN + bridge and one veth
//! pair.

use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use serde::de::DeserializeOwned;
use serde_json::Value;
use twinrail_proto::domain::{DirectorRole, MAX_RULES};

use super::Sides;
use super::table::{median, ratio, table};
use crate::baseline::vxlan::{self, Way};
use crate::layout::{ECHO_PORT, IPERF_PORT, LAN_HOST, LAN_HOST_NAME};
use crate::measure::report::{FramesReport, RoundTripReport};
use crate::scenario::Scenario;
use crate::{Lab, Layout, shell};

/// Every way is measured so often, in turn, and the median counts.
const ROUNDS: usize = 5;
const TCP_SECONDS: &str = "2";
const FRAME_SECONDS: &str = "2";
/// Datagrams that nobody reads go here: a socket is open, so that the kernel does not answer each with an error.
const DISCARD_PORT: u16 = 9;

/// What one round over one way gave.
#[derive(Clone, Copy, Debug)]
struct Figures {
    one_stream_gbit: f64,
    four_streams_gbit: f64,
    small_frames_kpps: f64,
    round_trip_us: [f64; 2],
    /// With four streams: of all cores, for everything on the way.
    processor_ms_a_gbit: f64,
}

pub fn run(sides: Sides) -> Result<()> {
    let jumbo = Layout::of(&[("d1", DirectorRole::Active)], 1);
    compare(sides, &jumbo)?;
    compare(sides, &jumbo.plain())
}

fn compare(sides: Sides, layout: &Layout) -> Result<()> {
    println!("Server to LAN over {}, median of {ROUNDS} rounds", layout.describe_rails());
    let one_director = || layout.clone();
    // Two labs, because a director's port cannot be in a bridge too. One director: the others would run on machines of
    // their own, and here they would only take turns on the cores that carry the traffic.
    let kernel = Lab::build(one_director())?;
    let mut ways = Vec::new();
    if sides.others {
        ways.extend([(&kernel, vxlan::pair(&kernel)?), (&kernel, vxlan::tunnel(&kernel)?)]);
    }
    let authenticated = || one_director().in_user_space().with_authenticated_frames();
    let carriers = [
        ("twinrail", one_director()),
        ("twinrail, user space", one_director().in_user_space()),
        ("twinrail, security off", Layout { secure: false, ..one_director() }),
        ("twinrail, authenticated frames", authenticated()),
        ("the same with AES-GCM", Layout { cipher: Some("aes-gcm"), ..authenticated() }),
    ];
    // The cost of security is measured on one layout. Another build may not know the settings.
    let count = if layout.plain { 2 } else { carriers.len() };
    let carriers = carriers.into_iter().take(if std::env::var_os("TWINRAIL_BIN").is_some() { 1 } else { count });
    let twinrail = carriers.filter(|_| sides.twinrail).map(twinrail).collect::<Result<Vec<_>>>()?;
    ways.extend(twinrail.iter().map(|(scenario, way)| (&scenario.lab, way.clone())));
    let mut rounds: Vec<Vec<Figures>> = vec![Vec::new(); ways.len()];
    for _ in 0..ROUNDS {
        for ((lab, way), figures) in ways.iter().zip(&mut rounds) {
            figures.push(measure(lab, way).with_context(|| format!("over {}", way.name))?);
        }
    }
    let names: Vec<&str> = ways.iter().map(|(_, way)| way.name).collect();
    print(&names, &rounds);
    Ok(())
}

/// The same vNIC with and without restrictions, in turns.
pub fn filters() -> Result<()> {
    let denials = (0..MAX_RULES - 2).map(|rule| format!("deny {} tcp port {}", ["in", "out"][rule % 2], rule + 1));
    let rules: Vec<String> = denials.chain(["allow in", "allow out"].map(str::to_owned)).collect();
    let layout = Layout::of(&[("d1", DirectorRole::Active)], 1);
    println!("Server to LAN with enforced addresses and 64 rules, of which the last match; median of {ROUNDS} rounds");
    let mut out = table(&["", "TCP 1 stream Gbit/s", "4 streams", "64-byte kpps"]);
    for datapath in [("kernel", layout.clone()), ("user space", layout.in_user_space())] {
        let (scenario, way) = twinrail(datapath)?;
        let (lab, cli) = (&scenario.lab, scenario.cli()?);
        cli.set_access_list("create", "long", &rules)?;
        let measure = |options: &str| {
            cli.run(&format!("vnic update web-1/eth0 --allow-source {} {options}", way.source))?;
            anyhow::Ok([tcp(lab, &way, "1")?, tcp(lab, &way, "4")?, small_frames(lab, &way)?])
        };
        let round = |_| {
            let without = measure("--enforce-addresses=false --access-list none")?;
            Ok([without, measure("--enforce-addresses --access-list long")?])
        };
        let rounds = (0..ROUNDS).map(round).collect::<Result<Vec<_>>>()?;
        let cell = |column: usize| {
            let [without, with] = [0, 1].map(|side| median(rounds.iter().map(|round| round[side][column])));
            format!("{with:.1} ({})", ratio(with, without))
        };
        out.add_row([way.name.to_owned(), cell(0), cell(1), cell(2)]);
    }
    println!("{out}\nIn brackets: ratio to the same vNIC without restrictions.");
    Ok(())
}

fn twinrail((name, layout): (&'static str, Layout)) -> Result<(Scenario, Way)> {
    let (scenario, cards) = Scenario::deployed(Layout { flight_recorder: false, ..layout }, &["s1"])?;
    let source = cards.first().context("no vNIC was deployed")?.address;
    Ok((scenario, Way { name, source, target: LAN_HOST, far_device: "lan0" }))
}

/// The figures, and each as a ratio to VXLAN's. Of round trips and processor time, less is better.
fn print(names: &[&str], rounds: &[Vec<Figures>]) {
    let columns: [fn(&Figures) -> f64; 6] = [
        |it| it.one_stream_gbit,
        |it| it.four_streams_gbit,
        |it| it.processor_ms_a_gbit,
        |it| it.small_frames_kpps,
        |it| it.round_trip_us[0],
        |it| it.round_trip_us[1],
    ];
    let medians = rounds.iter().map(|figures| columns.map(|column| median(figures.iter().map(column))));
    let medians: Vec<[f64; 6]> = medians.collect();
    let vxlan = names.iter().position(|name| *name == vxlan::NAME);
    let yardstick = vxlan.map_or([0.0; 6], |index| medians[index]);
    let header = ["", "TCP 1 stream Gbit/s", "4 streams", "CPU ms/Gbit", "64-byte kpps", "round trip p50 us", "p99"];
    let mut out = table(&header);
    for (name, figures) in names.iter().zip(&medians) {
        let cell = |index: usize| format!("{:.1} ({})", figures[index], ratio(figures[index], yardstick[index]));
        out.add_row(std::iter::once((*name).to_owned()).chain((0..columns.len()).map(cell)));
    }
    println!("{out}\nIn brackets: ratio to kernel VXLAN + bridge.");
}

fn measure(lab: &Lab, way: &Way) -> Result<Figures> {
    let one_stream_gbit = tcp(lab, way, "1")?;
    let (start, idle) = (Instant::now(), idle_seconds()?);
    let four_streams_gbit = tcp(lab, way, "4")?;
    let cores = std::thread::available_parallelism()?.get() as f64;
    let busy = cores - (idle_seconds()? - idle) / start.elapsed().as_secs_f64();
    Ok(Figures {
        one_stream_gbit,
        four_streams_gbit,
        processor_ms_a_gbit: 1e3 * busy / four_streams_gbit,
        small_frames_kpps: small_frames(lab, way)?,
        round_trip_us: round_trip(lab, way)?,
    })
}

/// Of all cores together, since the machine started.
fn idle_seconds() -> Result<f64> {
    let uptime = std::fs::read_to_string("/proc/uptime")?;
    uptime.split_whitespace().nth(1).and_then(|it| it.parse().ok()).context("/proc/uptime has no idle time")
}

fn tcp(lab: &Lab, way: &Way, streams: &str) -> Result<f64> {
    iperf(lab, &format!("-c {} -B {} -P {streams}", way.target, way.source))
}

/// Runs the client on s1, and returns the throughput in Gb/s.
pub(super) fn iperf(lab: &Lab, options: &str) -> Result<f64> {
    let text = lab.script("s1", &format!("iperf3 {options} -p {IPERF_PORT} -t {TCP_SECONDS} -O 1 --json"))?;
    let report: Value = serde_json::from_str(&text).context("iperf3 printed invalid JSON")?;
    let bits = report["end"]["sum_received"]["bits_per_second"].as_f64();
    Ok(bits.context("iperf3 did not report the amount received")? / 1e9)
}

fn small_frames(lab: &Lab, way: &Way) -> Result<f64> {
    let host = lab.namespace(LAN_HOST_NAME)?;
    let target = SocketAddr::from((way.target, DISCARD_PORT));
    let _sink = host.run(|| UdpSocket::bind(target).context("could not open the sink"))?;
    let received = || -> Result<u64> {
        let count = host.script(&format!("cat /sys/class/net/{}/statistics/rx_packets", way.far_device))?;
        count.trim().parse().context("the kernel's counter is not a number")
    };
    let before = received()?;
    let report: FramesReport = program(lab, way, &["frames", "--seconds", FRAME_SECONDS], DISCARD_PORT)?;
    // What is still in queues belongs to it.
    std::thread::sleep(Duration::from_millis(50));
    Ok((received()? - before) as f64 / report.seconds / 1e3)
}

fn round_trip(lab: &Lab, way: &Way) -> Result<[f64; 2]> {
    let report: RoundTripReport = program(lab, way, &["round-trip"], ECHO_PORT)?;
    Ok([report.p50, report.p99].map(|it| it as f64 / 1e3))
}

fn program<T: DeserializeOwned>(lab: &Lab, way: &Way, what: &[&str], port: u16) -> Result<T> {
    let (source, target) = (way.source.to_string(), SocketAddr::from((way.target, port)).to_string());
    let arguments = [what, &["--source", &source, "--target", &target]].concat();
    let text = shell::run(&mut lab.namespace("s1")?.command(lab.programs.lab(), &arguments))?;
    serde_json::from_str(&text).with_context(|| format!("{what:?} printed an invalid report: {text}"))
}
