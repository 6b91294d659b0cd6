//! Events that traffic should hardly notice: planned changes and the loss of one rail. Probers measure the pause.
//!
//! vNICs that do not move show the stalls of the machine itself during the same time. Only the additional pause of a
//! moving vNIC counts for the move.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::layout::{ECHO_PORT, LAN_HOST, LAN_HOST_NAME};
use super::probes::Window;
use super::scenario::{AFTERMATH, Scenario, wait_until};
use super::{Cli, Lab, Layout};
use crate::measure::clock;

const DONE_WITHIN: Duration = Duration::from_secs(5);
const CUT_FOR: Duration = Duration::from_secs(1);

impl Scenario {
    /// Runs the command and waits until its aim is reached, as the homes of the watched vNICs tell. What those saw that moved.
    pub fn plan(&mut self, line: &str, reached: impl Fn(&[String], &Cli) -> Result<bool>) -> Result<Vec<Window>> {
        let before = self.homes()?;
        let at = clock::now();
        let cli = self.cli()?;
        cli.run(line)?;
        wait_until(DONE_WITHIN, line, || reached(&self.homes()?, &cli))?;
        std::thread::sleep(AFTERMATH);
        let windows = self.windows(at)?;
        let (stayed, moved): (Vec<_>, Vec<_>) = windows
            .into_iter()
            .zip(before.iter().zip(self.homes()?))
            .partition(|(_, (before, after))| *before == after);
        let everybody = median(&stayed.iter().map(|it| it.0).collect::<Vec<_>>());
        Ok(moved.iter().map(|(window, _)| beyond(window, &everybody)).collect())
    }

    /// Cuts something for a second and restores it, while traffic goes on. What every vNIC saw; no home may change.
    pub fn without(
        &mut self,
        cut: impl Fn(&Lab) -> Result<()>,
        restore: impl Fn(&Lab) -> Result<()>,
    ) -> Result<Vec<Window>> {
        let homes = self.homes()?;
        let at = clock::now();
        cut(&self.lab)?;
        std::thread::sleep(CUT_FOR);
        self.wait_for_answers()?;
        restore(&self.lab)?;
        std::thread::sleep(AFTERMATH);
        let windows = self.windows(at)?;
        let after = self.homes()?;
        ensure!(after == homes, "homes changed from {homes:?} to {after:?}");
        Ok(windows)
    }
}

/// A profile moves to another server, in a lab of its own: what the LAN saw of it.
pub fn move_profile() -> Result<Window> {
    let (scenario, cards) = Scenario::deployed(Layout::default(), &["s1"])?;
    scenario.check(|scenario| {
        let card = cards.first().context("no vNIC was deployed")?;
        let lab = &scenario.lab;
        // The application on the old server, and on the new one what answers from the card's first frame on: its kernel would
        // take its time to give the card its address.
        let listen = format!("0.0.0.0:{ECHO_PORT}");
        let _old = lab.spawn("s1", "app-s1", lab.programs.lab(), &["responder", "--listen", &listen])?;
        let (address, port) = (card.address.to_string(), ECHO_PORT.to_string());
        let arguments =
            ["raw-responder", "--device", "eth0", "--mac", &card.vnic.mac, "--address", &address, "--port", &port];
        let _new = lab.spawn("s4", "app-s4", lab.programs.lab(), &arguments)?;
        let target = SocketAddr::from((card.address, ECHO_PORT));
        let mut prober = lab.start_prober(LAN_HOST_NAME, "prober-lan", LAN_HOST, target)?;
        prober.wait_for_answers(DONE_WITHIN)?;

        let at = clock::now();
        scenario.cli()?.run("profile move web-1 --server s4")?;
        prober.wait_for_answers(DONE_WITHIN)?;
        std::thread::sleep(AFTERMATH);
        let window = prober.window(at, clock::now())?;
        lab.check_mac("s4", &card.vnic)?;
        ensure!(lab.mac_of("s1", "eth0").is_err(), "s1 still has its vNIC");
        lab.check_flights()?;
        Ok(window)
    })
}

/// The median of each value; 0 for an empty list.
fn median(windows: &[Window]) -> Window {
    let middle = |value: fn(&Window) -> u64| {
        let mut values: Vec<u64> = windows.iter().map(value).collect();
        values.sort_unstable();
        values.get(values.len() / 2).copied().unwrap_or_default()
    };
    Window {
        longest_gap: middle(|it| it.longest_gap),
        lost: middle(|it| it.lost),
        own_stall: middle(|it| it.own_stall),
    }
}

/// What a vNIC saw that the others did not see.
fn beyond(window: &Window, others: &Window) -> Window {
    Window {
        longest_gap: window.longest_gap.saturating_sub(others.longest_gap),
        lost: window.lost.saturating_sub(others.lost),
        own_stall: window.own_stall.saturating_sub(others.own_stall),
    }
}
