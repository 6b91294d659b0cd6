//! The last part of `make bench-failover`: a home of 4,000 vNICs loses its power. The LAN's host probes 50 of them, so each
//! must be announced by its successor before it answers again.

use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use anyhow::Result;
use rand::SeedableRng;
use rand::rngs::SmallRng;
use twinrail_proto::domain::DirectorRole::Active;

use super::table::median;
use crate::layout::{ECHO_PORT, LAN_HOST, LAN_HOST_NAME};
use crate::measure::clock::{self, milliseconds};
use crate::scenario::{network_lines, wait_until};
use crate::{Lab, Layout};

const SERVERS: usize = 16;
const PROFILES_A_SERVER: usize = 5;
const VNICS_A_PROFILE: usize = 50;
const VNICS_A_SERVER: usize = PROFILES_A_SERVER * VNICS_A_PROFILE;
const PROBED: usize = 50;
const SEED: u64 = 16;
/// Fifty probers of a millisecond would take more than a core.
const PROBE_EVERY: Duration = Duration::from_millis(10);
const DEPLOYED_WITHIN: Duration = Duration::from_secs(60);
/// The commit, and all that follows it, is over by then.
const WATCHED_FOR: Duration = Duration::from_secs(8);

pub fn run() -> Result<()> {
    let directors = [("d1", Active), ("d2", Active), ("d3", Active)];
    // Nineteen machines share two cores: the cluster forgives more, and so commits later. Beacons are as always.
    let layout = Layout { flight_recorder: false, ..Layout::of(&directors, SERVERS as u8).calm() };
    let gaps = Lab::with(layout, |lab| {
        deploy(lab)?;
        let probed = rand::seq::index::sample(&mut SmallRng::seed_from_u64(SEED), SERVERS * VNICS_A_SERVER, PROBED);
        let listen = format!("0.0.0.0:{ECHO_PORT}");
        let (mut programs, mut probers) = (Vec::new(), Vec::new());
        for (vnic, host) in probed.into_iter().zip(200..) {
            let (server, address) = (format!("s{}", vnic / VNICS_A_SERVER + 1), Ipv4Addr::new(10, 70, 0, host));
            let device = format!("v{}", vnic % VNICS_A_SERVER);
            lab.namespace(&server)?.script(&format!(
                "ip address add {address}/32 dev {device}; ip rule add from {address} table {host}; \
                 ip route add default dev {device} table {host}"
            ))?;
            let own = listen.replace("0.0.0.0", &address.to_string());
            programs.push(lab.spawn(
                &server,
                &format!("app-{host}"),
                lab.programs.lab(),
                &["responder", "--listen", &own],
            )?);
            let target = SocketAddr::from((address, ECHO_PORT));
            probers.push(lab.start_prober_every(
                PROBE_EVERY,
                LAN_HOST_NAME,
                &format!("prober-{host}"),
                LAN_HOST,
                target,
            )?);
        }
        probers.iter_mut().try_for_each(|it| it.wait_for_answers(DEPLOYED_WITHIN))?;
        let at = lab.power_cut("d1")?;
        std::thread::sleep(WATCHED_FOR);
        let to = clock::now();
        probers.iter_mut().map(|it| Ok(milliseconds(it.window(at, to)?.longest_gap))).collect::<Result<Vec<f64>>>()
    })?;
    let (middle, longest) = (median(gaps.iter().copied()), gaps.iter().copied().fold(0.0, f64::max));
    println!(
        "Power cut of a home with {} vNICs, {PROBED} probed every {PROBE_EVERY:?}: median {middle:.0} ms, longest {longest:.0} ms (gaps under three probes count as 0)",
        SERVERS * VNICS_A_SERVER
    );
    Ok(())
}

/// All at home on d1, and the others stand by.
fn deploy(lab: &mut Lab) -> Result<()> {
    for server in lab.layout.servers.clone() {
        // Each card would greet all others.
        lab.namespace(&server)?.script("echo 1 > /proc/sys/net/ipv6/conf/default/disable_ipv6")?;
    }
    let cli = lab.start_cluster()?;
    cli.run_all(&network_lines()[..2])?;
    cli.run_all(["director drain d2", "director drain d3"])?;
    for part in 0..PROFILES_A_SERVER {
        let mut line = format!("template create t{part}");
        for vnic in part * VNICS_A_PROFILE..(part + 1) * VNICS_A_PROFILE {
            write!(line, " --vnic v{vnic},lan=prod,mac-pool=macs")?;
        }
        cli.run(&line)?;
        for server in &lab.layout.servers {
            cli.run(&format!("profile create {server}-{part} --template t{part}"))?;
            cli.run(&format!("profile deploy {server}-{part} --server {server}"))?;
        }
    }
    cli.run_all(["director resume d2", "director resume d3"])?;
    let has_successors = |it: &crate::cluster::Vnic| it.home() == "d1" && it.home.successors.len() == 2;
    wait_until(DEPLOYED_WITHIN, "successors", || Ok(cli.vnics()?.iter().all(has_successors)))?;
    // The servers have stopped insisting by then.
    std::thread::sleep(Duration::from_secs(5));
    Ok(())
}
