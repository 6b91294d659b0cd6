//! The demo: the whole story on one machine, with real programs. It explains every step and checks every promise. It
//! ends with a table, and with status 0 only if all promises held.
//!
//! ```text
//!   story     what happens, step by step          narrator   how it is told
//!   disk      its part about a disk               site       its part about a web server
//!   neighbour its part about QoS                  spare      replaces `site` without root
//!   table     the end                             stay       the lab left up, and what to type
//! ```

mod disk;
mod narrator;
mod neighbour;
mod site;
mod spare;
mod stay;
mod story;
mod table;

use std::process::ExitCode;

use anyhow::{Context, Result};

use self::narrator::Narrator;
use self::story::Story;
use crate::{Lab, Layout, rootless};

const WITHOUT_ROOT: &str = "\
Without root, the demo runs in a user namespace and leaves out:
  - eBPF: vNICs use the slower user-space datapath, and directors have no lease gate
  - block devices and mounts: disks are NBD exports, and the steps with ext4 and a web server are skipped
  - raised thread priorities: timeouts are longer, traffic is lighter, and a busy machine can fail the timing checks
Run it as root to include them.";

/// Tells the story; `stay` leaves the lab up at its end until Ctrl-C.
pub fn run(stay: bool) -> ExitCode {
    if let Err(error) = rootless::enter() {
        eprintln!("error: {error:#}");
        return ExitCode::FAILURE;
    }
    let mut narrator = Narrator::start();
    if rootless::is_active() {
        println!("{WITHOUT_ROOT}\n");
    }
    let outcome = tell(&mut narrator, stay);
    match outcome {
        Ok(()) if narrator.all_held() => {
            println!("\nAll checks passed in {:.0} s.", narrator.elapsed().as_secs_f64());
            ExitCode::SUCCESS
        }
        Ok(()) => {
            narrator.print_broken();
            ExitCode::FAILURE
        }
        Err(error) => {
            println!("\nThe demo failed: {error:#}");
            narrator.print_broken();
            ExitCode::FAILURE
        }
    }
}

fn layout() -> Result<Layout> {
    let nodes = format!("[vhba]\ndevice_nodes = {}", disk::has_device_nodes());
    let server_extra = nodes.parse().context("the demo's server settings are not valid TOML")?;
    Ok(Layout { san: true, secure: true, applications: true, default_grace: true, server_extra, ..Layout::default() })
}

fn tell(narrator: &mut Narrator, stay: bool) -> Result<()> {
    let lab = narrator.step(
        "A data centre of network namespaces",
        "A LAN, a SAN, two rails, three directors, four servers, and a LAN host with DHCP, iperf3 and echo servers.",
        |_| Lab::build(layout()?),
    )?;
    let mut story = Story::new(lab);
    let told = story.tell(narrator);
    if told.is_err() || !narrator.all_held() {
        story.scenario.lab.keep_logs();
    }
    if rootless::is_active() {
        // The first notice has scrolled out of view by now.
        println!("{WITHOUT_ROOT}");
    }
    told?;
    if stay {
        stay::run(&mut story.scenario.lab)?;
    }
    Ok(())
}
