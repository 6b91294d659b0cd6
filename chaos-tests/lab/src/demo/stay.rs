//! `STAY=1`: keeps the lab up and prints commands to try.

use std::path::Path;

use anyhow::Result;

use crate::layout::LAN_HOST_NAME;
use crate::{Lab, rootless, shell, storage};

/// Runs until a signal ends the process.
pub fn run(lab: &mut Lab) -> Result<()> {
    lab.stay();
    let (ui, link) = lab.publish_ui("s2")?;
    print(lab)?;
    println!("\nThe web UI, which runs on s2, for a browser on this machine:\n");
    println!("  log in, once          {link}");
    println!("  the next link         tail -n 1 {}", ui.log().display());
    println!("  watch a failover      {} power-cut d2", lab.fault_command());
    println!("                        {} power-on d2", lab.fault_command());
    lab.serve_faults(|| Ok(true))
}

fn print(lab: &Lab) -> Result<()> {
    let director = lab.namespace("d1")?.name();
    let server = lab.namespace("s1")?.name();
    let host = lab.namespace(LAN_HOST_NAME)?.name();
    let twinrail = lab.programs.twinrail()?.display();
    if rootless::is_active() {
        println!("\nThe lab stays up until Ctrl-C. In another terminal, as the same user:\n");
        println!("  enter the lab         {}", rootless::shell_command());
    } else {
        println!("\nThe lab stays up until Ctrl-C. In another terminal, as root:\n");
    }
    println!("  first                 export {}", lab.cli("d1")?.environment());
    println!("  the command line      {twinrail} cluster show");
    println!("                        {twinrail} vnic list");
    println!("                        {twinrail} failover list");
    println!("                        {twinrail} director drain d2");
    if rootless::is_active() {
        println!("                        {twinrail} profile move {} --server s1", storage::PROFILE);
        println!("  the disk's NBD export {twinrail} vhba show {}", storage::VHBA);
    } else {
        println!("                        {twinrail} profile move shop --server s1");
        println!("  the web server        ip netns exec {host} busybox wget -qO- 10.70.0.10/starts");
    }
    println!("  the API               target/tools/grpcurl -plaintext $TWINRAIL_ENDPOINT list");
    println!(
        "                        target/tools/grpcurl -plaintext $TWINRAIL_ENDPOINT twinrail.v1.ProfileService/ListProfiles"
    );
    println!("  inside server s1      {}", shell::line(&lab.command("s1", Path::new("bash"), &[])?));
    println!("                        ip netns exec {server} ping -I eth0 10.70.0.1");
    println!("  metrics               ip netns exec {director} curl -s 127.0.0.1:7401/metrics");
    println!("  logs and settings     {}", lab.run_dir().display());
    Ok(())
}
