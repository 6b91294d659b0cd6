//! Bad input is refused with an error that names the problem; the state does not change, and no process crashes.

use std::io::Write;
use std::net::{Ipv4Addr, TcpStream, UdpSocket};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use twinrail_lab::{Lab, Layout};
use twinrail_proto::domain::Rail;

use crate::harness::{in_lab, with_cards, with_traffic};
use crate::steps::everybody_lives;

const ENDS_WITHIN: Duration = Duration::from_secs(5);
/// gRPC, metrics, the directors' own service.
const TCP_PORTS: [u16; 3] = [7_400, 7_401, 7_402];
const RAIL_PORT: u16 = 7_403;
/// Pieces of garbage for each port.
const PIECES: u64 = 40;

/// A command line that must be refused, and words of which one must be in the error.
const REFUSED: [(&str, &[&str]); 21] = [
    ("profile create x --vnic eth0,lan=prod,mac={mac}", &["mac"]),
    ("profile create x --vnic eth0,lan=prod,mac=03:00:00:00:00:01", &["multicast", "mac"]),
    ("profile create x --vnic eth0,lan=prod,mac=00:00:00:00:00:00", &["mac"]),
    ("profile create x --vnic eth0,lan=prod,mac=nonsense", &["mac"]),
    ("profile create x --vnic eth0,lan=prod,mac-pool=macs,vlan=0", &["vlan"]),
    ("profile create x --vnic eth0,lan=prod,mac-pool=macs,vlan=4095", &["vlan"]),
    ("profile create x --vnic eth0,lan=prod,mac-pool=macs,mtu=10", &["mtu"]),
    ("profile create x --vnic eth0,lan=prod,mac-pool=macs,mtu=70000", &["mtu"]),
    ("profile create x --vnic eth0,lan=nowhere,mac-pool=macs", &["nowhere", "lan"]),
    ("profile create x --vnic eth0,lan=prod,mac-pool=nowhere", &["nowhere", "pool"]),
    ("profile create x --vnic a-name-that-no-device-has,lan=prod,mac-pool=macs", &["name", "15"]),
    ("template create x --vnic eth0,lan=prod,mac-pool=macs,qos=gold", &["gold", "qos"]),
    ("profile create web-1", &["web-1", "exists"]),
    ("profile create Web_1", &["Web_1", "name"]),
    ("profile create web-1;reboot", &["name"]),
    ("profile deploy web-1 --server s2", &["s1", "bound"]),
    ("profile move web-1 --server s9", &["s9"]),
    ("profile move web-1 --server s3", &["full", "adapters"]),
    ("profile undeploy web-1 --if-match 1", &["changed", "read it again"]),
    ("pool create more --mac-range 02:54:57:00:10:00-02:54:57:00:20:00", &["macs", "overlap"]),
    ("director add d9 --id 1 --rail-a 10.71.1.9 --rail-b 10.72.1.9 --api 10.71.1.9:7400", &["id"]),
];

#[test]
fn bad_calls_are_refused_and_change_nothing() -> Result<()> {
    with_cards(Layout::one_director(3), &["s1"], |lab, cards| {
        let cli = lab.any_cli()?;
        cli.run("server update s3 --max-adapters 1")?;
        let before = (cli.last_change_of_people()?, cli.run("export")?);
        for (line, words) in REFUSED {
            let line = line.replace("{mac}", &cards[0].vnic.mac);
            let Err(error) = cli.run(&line) else { bail!("`{line}` was accepted") };
            let text = format!("{error:#}").to_lowercase();
            let answer = text.split_once("): ").map_or(text.as_str(), |(_, answer)| answer);
            let named = words.iter().any(|word| answer.contains(&word.to_lowercase()));
            ensure!(named, "the error of `{line}` names none of {words:?}: {answer}");
            ensure!(!answer.contains("panic"), "`{line}`: {answer}");
        }
        a_large_refused_command_stays_out_of_the_log(lab)?;
        ensure!((cli.last_change_of_people()?, cli.run("export")?) == before, "a refused call changed the state");
        cli.must_fail("profile show web1", "web-1").map(drop)
    })
}

/// Only the state counts a pool's ranges.
fn a_large_refused_command_stays_out_of_the_log(lab: &Lab) -> Result<()> {
    let logged_bytes = || -> Result<u64> {
        let metrics = lab.metrics("d1")?;
        let value = metrics.lines().find_map(|line| line.strip_prefix(r#"twinrail_store_total{what="bytes"} "#));
        Ok(value.context("the store counts no bytes")?.parse()?)
    };
    let range = |number: u16| {
        let [high, low] = number.to_be_bytes();
        format!(" --mac-range 02:99:{high:02x}:{low:02x}:00:00-02:99:{high:02x}:{low:02x}:00:ff")
    };
    let before = logged_bytes()?;
    let line = format!("pool create wide{}", (0..8_000).map(range).collect::<String>());
    lab.any_cli()?.must_fail(&line, "ranges of one pool")?;
    let logged = logged_bytes()? - before;
    ensure!(logged < 64 << 10, "the log grew by {logged} bytes");
    Ok(())
}

#[test]
fn garbage_on_every_port_is_survived() -> Result<()> {
    with_traffic(Layout::with_servers(2), &["s1"], |scenario| {
        let cli = scenario.cli()?;
        let before = (cli.last_change_of_people()?, cli.run("export")?);
        for director in scenario.lab.layout.director_names() {
            let address = scenario.lab.rail_address(&director, Rail::A)?;
            scenario.lab.namespace("s2")?.run(|| throw_garbage(address))?;
        }
        for server in scenario.lab.layout.servers.clone() {
            let address = scenario.lab.rail_address(&server, Rail::A)?;
            scenario.lab.namespace("s2")?.run(|| throw_datagrams(address))?;
        }
        scenario.wait_for_answers()?;
        ensure!((cli.last_change_of_people()?, cli.run("export")?) == before, "garbage changed the state");
        everybody_lives(&mut scenario.lab)
    })
}

#[test]
fn a_configuration_with_a_mistake_is_refused_by_name() -> Result<()> {
    in_lab(Layout::default(), |lab| {
        lab.start_cluster()?;
        let good = std::fs::read_to_string(lab.run_dir().join("d1.toml"))?;
        for (what, bad, word) in [
            ("a key with a typo", good.replacen("data_dir", "data_dri", 1), "data_dri"),
            ("two directors with one id", good.replace("id = 2", "id = 1"), "id"),
            ("a name that is not listed", good.replacen("\"d1\"", "\"d8\"", 1), "d8"),
            ("a role that there is not", good.replacen("\"active\"", "\"boss\"", 1), "boss"),
            ("an address that is none", good.replacen("\"10.71.1.1\"", "\"10.71.1.300\"", 1), "10.71.1.300"),
            ("no TOML at all", "hello".to_owned(), "hello"),
        ] {
            let text = refused(lab, "s4", &bad).with_context(|| what.to_owned())?;
            ensure!(text.contains(word), "{what}: the error does not say {word}: {text}");
        }
        everybody_lives(lab)
    })
}

/// Starts a director with this configuration; it must end with an error, which is given.
fn refused(lab: &Lab, machine: &str, configuration: &str) -> Result<String> {
    let path = lab.run_dir().join("bad.toml");
    std::fs::write(&path, configuration)?;
    std::fs::write(lab.run_dir().join("bad.log"), "")?;
    let path = path.to_str().context("the run folder's path is not UTF-8")?;
    let mut process = lab.spawn(machine, "bad", lab.programs.twinrail()?, &["director", "--config", path])?;
    let status = process.wait(ENDS_WITHIN)?;
    ensure!(!status.success(), "it was accepted");
    let text = std::fs::read_to_string(process.log())?;
    ensure!(!text.contains("panicked"), "it panicked: {text}");
    Ok(text)
}

fn throw_garbage(address: Ipv4Addr) -> Result<()> {
    for port in TCP_PORTS {
        for seed in 0..PIECES {
            let mut stream =
                TcpStream::connect((address, port)).with_context(|| format!("{address}:{port} is deaf"))?;
            // It may hang up in the middle: that is an answer too.
            stream.write_all(&garbage(seed + u64::from(port))).ok();
        }
    }
    throw_datagrams(address)
}

fn throw_datagrams(address: Ipv4Addr) -> Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:0")?;
    for seed in 0..PIECES {
        socket.send_to(&garbage(seed), (address, RAIL_PORT))?;
    }
    Ok(())
}

/// Bytes of a seed, 1 to 1024 of them (xorshift).
fn garbage(seed: u64) -> Vec<u8> {
    let mut word = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    let mut next = || {
        word ^= word << 13;
        word ^= word >> 7;
        word ^= word << 17;
        word
    };
    let length = next() % 1_024 + 1;
    (0..length).map(|_| next().to_le_bytes()[3]).collect()
}
