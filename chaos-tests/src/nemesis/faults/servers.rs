//! The loss of a server whose profile asks for a spare. Two more servers take turns as the victim and the spare.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result};
use twinrail_lab::layout::{ECHO_PORT, LAN_HOST};
use twinrail_lab::scenario::{DEVICES, wait_until};
use twinrail_lab::{Cli, Lab};

use super::{Fault, Interruption, Struck};
use crate::nemesis::world::{OBEYS_WITHIN, World, wait};

pub const PAIR: [&str; 2] = ["s5", "s6"];
const PROFILE: &str = "web-5";
/// After it is reconnected, a frozen server's kernel sends with its old epoch for this long before its agent resumes.
const STALE_FOR: Duration = Duration::from_millis(300);

/// The server returns before the step ends, because until then it has a device with the MAC of the spare's device.
pub const SERVER_LOSS: Fault = Fault {
    name: "server-loss",
    means: "a server loses power or freezes, a spare takes over its profile, and the server returns",
    inflict: |world, step| {
        let [victim, spare] = roles(&world.cli()?)?;
        let card = world.lab.address_cards(PROFILE, victim)?.remove(0);
        let target = SocketAddr::from((LAN_HOST, ECHO_PORT));
        let mut prober = world.lab.start_prober(victim, "prober-server-loss", card.address, target)?;
        prober.wait_for_answers(OBEYS_WITHIN)?;
        let freezes = step.draw.is_multiple_of(2);
        if freezes { freeze(world, victim, spare) } else { cut_power(world, victim, spare) }?;
        let has_device = || world.lab.namespace(victim)?.script(&format!("ip link show dev {}", DEVICES[0]));
        wait_until(OBEYS_WITHIN, "the old server to remove its vNICs", || Ok(has_device().is_err()))?;
        Ok(Struck::seen(format!("{victim} {}", if freezes { "freezes" } else { "loses power" }), Interruption::Planned))
    },
    heal: |world, _, _| {
        let is_covered = |it: &serde_json::Value| it["spareCoverage"]["serverLossesCovered"] == 1;
        world.cli()?.wait_until("cluster show", OBEYS_WITHIN, is_covered).map(drop)
    },
};

/// Deploys the protected profile. It stays protected during all other faults.
pub fn prepare(lab: &Lab, cli: &Cli) -> Result<()> {
    cli.run_all([
        "cluster update --server-lost-after 2s".to_owned(),
        format!("profile create {PROFILE} --template web --on-server-loss spare"),
        format!("profile deploy {PROFILE} --server {}", PAIR[0]),
    ])?;
    cli.run_all(PAIR.map(|it| format!("server update {it} --spare true")))?;
    lab.wait_for_device(PAIR[0], DEVICES[0])
}

/// The profile's server, and the other one.
fn roles(cli: &Cli) -> Result<[&'static str; 2]> {
    let profile = cli.json(&format!("profile show {PROFILE}"))?;
    let server = profile["binding"]["server"].as_str().with_context(|| format!("{PROFILE} is not deployed"))?;
    Ok(if server.ends_with(PAIR[0]) { PAIR } else { [PAIR[1], PAIR[0]] })
}

fn cut_power(world: &mut World, victim: &str, spare: &str) -> Result<()> {
    world.lab.power_cut(victim)?;
    wait_for_takeover(world, spare)?;
    world.lab.power_on(victim)
}

fn freeze(world: &mut World, victim: &str, spare: &str) -> Result<()> {
    world.lab.cut_off(victim)?;
    world.lab.pause(victim)?;
    wait_for_takeover(world, spare)?;
    world.lab.reconnect(victim)?;
    wait(STALE_FOR);
    world.lab.resume(victim)
}

fn wait_for_takeover(world: &World, spare: &str) -> Result<()> {
    let cli = world.cli()?;
    wait_until(OBEYS_WITHIN, "the spare to take over", || Ok(roles(&cli)?[0] == spare))?;
    world.lab.wait_for_device(spare, DEVICES[0])
}
