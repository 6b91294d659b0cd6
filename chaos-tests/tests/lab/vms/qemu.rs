//! QEMU alone, as an unprivileged user.

use std::io::Write;
use std::os::unix::net::UnixStream;

use anyhow::{Result, ensure};
use twinrail_lab::layout::{LAN_HOST, LAN_HOST_NAME};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::{Lab, Layout, Process};

use super::guest::Guest;
use super::{WITHIN, block, boot_disk, is_on, layout, shell, start};
use crate::harness::in_lab;
use crate::vhba_crashes::upgrade_daemon;

#[test]
fn a_guest_boots_from_its_vhba_and_migrates_to_the_other_datapath() -> Result<()> {
    let mut layout = Layout { directors: Layout::one_director(0).directors, ..layout(2) };
    layout.server_extra.insert("vm_user".into(), "nobody".into());
    in_lab(layout, |lab| {
        let (_array, cli) = (start(lab)?, lab.any_cli()?);
        lab.stop("s2")?;
        lab.start_with("s2", |it| _ = it.insert("carrier".into(), "user".into()))?;
        boot_disk::build(lab.run_dir())?;
        shell(lab, "s1", &format!("install -d -o nobody qemu; {}", block("profile deploy")?))?;
        let _source = qemu(lab, "s1", "-monitor unix:monitor,server,nowait")?;
        let guest = Guest::booted(lab, "vm1")?;
        let transfer = lab.start_transfer(LAN_HOST_NAME, "transfer", LAN_HOST, guest.echo())?;
        lab.restart_agent("s1", "vm1", true)?;
        upgrade_daemon(lab)?;
        guest.verify_disk()?;
        let addresses = lab.script("s1", "ip -o address show tap025457000000; ip -o address show twr_v1")?;
        ensure!(addresses.is_empty(), "the server has {addresses}");
        // The server would answer ARP requests for any of its addresses.
        let answers = guest.run("arping -c 1 -w 1 -I eth0 10.71.1.101")?;
        ensure!(answers.contains("Received 0 response"), "the guest reaches its server: {answers}");

        cli.run("profile move vm1 --server s2 --live")?;
        let _target = qemu(lab, "s2", "-incoming unix:incoming")?;
        wait_until(WITHIN, "QEMU on s2", || Ok(lab.run_dir().join("qemu/incoming").exists()))?;
        cli.must_fail("profile cancel vm1", "a virtual machine is using tap025457000000")?;
        is_on(lab, "s1")?;
        let mut monitor = UnixStream::connect(lab.run_dir().join("qemu/monitor"))?;
        monitor.write_all(b"migrate unix:incoming\n")?;
        is_on(lab, "s2")?;
        guest.verify_disk()?;
        ensure!(guest.run("head -c 4000000 /dev/zero")?.len() == 4_000_000, "a download from the guest was cut short");
        let report = transfer.finish()?;
        ensure!(report.lived, "{report:?}");
        lab.check_flights().map(drop)
    })
}

fn qemu(lab: &Lab, server: &str, more: &str) -> Result<Process> {
    // Without udev, only root can open /dev/net/tun. At normal priority, the directors of other labs starve QEMU.
    let tun = "mount -t tmpfs net /dev/net; mknod -m 666 /dev/net/tun c 10 200";
    let script = format!("{tun}; exec nice -n -10 setpriv --reuid nobody {} {more}", block("qemu-system")?);
    let command =
        lab.command(server, "sh".as_ref(), &["-ec", &format!("cd {}/qemu; {script}", lab.run_dir().display())])?;
    Process::spawn(&format!("{server}-qemu"), command, lab.run_dir())
}
