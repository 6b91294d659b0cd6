//! Diskless servers: QEMU machines with OVMF that boot by PXE, and run Debian 12 from a vHBA.

mod approval;
mod machine;
mod site;

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rustix::process::Signal;
use twinrail_lab::storage::{PROFILE, VHBA};

use site::{Site, in_site};

/// For an emulated machine, from the firmware to the system's answer.
const BOOTS_WITHIN: Duration = Duration::from_secs(180);

const IDENTITY: &str =
    "cat /sys/class/net/eth0/address /etc/machine-id; ip -brief -4 address show eth0 | grep -o '10[^ ]*'";

/// Leaves 150 MiB of memory, and writes twice as much to the root disk, so that the kernel must reclaim dirty pages.
const MEMORY_PRESSURE: &str = "
    available=$(awk '/MemAvailable/ { print $2 }' /proc/meminfo)
    mount -t ramfs ballast /mnt
    dd if=/dev/zero of=/mnt/ballast bs=1M count=$((available / 1024 - 150)) status=none
    dd if=/dev/zero of=/var/large bs=1M count=300 conv=fsync status=none
    rm /var/large
    umount /mnt";

/// Installs the program, whose libraries are only in the image, and waits until the device daemon runs it.
const UPGRADE: &str = "
    program=/run/initramfs/usr/bin/twinrail
    ln $program /run/initramfs/former
    dpkg --install --force-depends /var/cache/twinrail.deb
    [ ! $program -ef /run/initramfs/former ]
    until [ $program -ef /proc/$(busybox pidof twinrail-disks)/exe ]; do sleep 1; done";

/// BusyBox's `pidof` does not find a name of 15 characters.
const KILL_BOTH: &str =
    "kill -KILL $(grep -lx twinrail-keeper /proc/[0-9]*/comm | cut -d/ -f3) $(busybox pidof twinrail-disks)";

fn deploy(site: &Site<'_>) -> Result<String> {
    site.run(&format!("profile update {PROFILE} --service os"))?;
    site.boot_by(&format!("profile deploy {PROFILE} --server m1"))?;
    site.synced()
}

#[test]
#[ignore = "it downloads Debian and boots two emulated machines: `make test-long` runs it"]
fn a_system_survives_faults_under_its_root_disk_and_moves_in_order() -> Result<()> {
    in_site(|site| {
        let warning = site.run(&format!("profile deploy {PROFILE} --server m1 --dry-run"))?;
        ensure!(warning.contains("--service os"), "{warning}");
        let first = deploy(site)?;
        let facts = site.shell(
            "systemctl is-system-running; findmnt -no SOURCE /; cd /sys/firmware/efi/efivars; stat -c %a TwinrailM*",
        )?;
        ensure!(facts == "running\n/dev/loop0\n600", "{facts}");
        let identity = site.shell(IDENTITY)?;

        site.boot_by(&format!("profile move {PROFILE} --server m2"))?;
        ensure!(site.shell(IDENTITY)? == identity, "the system has changed");
        site.await_waiting(0, 2)?;

        let second = site.synced()?;
        let home = site.lab.any_cli()?.vhba(VHBA)?.home().to_owned();
        site.lab.power_cut(&home)?;
        site.check_writer(&second)?;
        site.lab.return_director(&home)?;
        site.lab.fabric.ip("link set m2-railA down\n")?;
        site.check_writer(&second)?;
        site.lab.fabric.ip("link set m2-railA up\n")?;
        site.shell("kill -KILL $(cat /run/initramfs/var/agent.pid)")?;
        site.shell(MEMORY_PRESSURE)?;
        site.check_writer(&second)?;
        site.await_running(1)?;

        site.boot_by(&format!("profile move {PROFILE} --server m1"))?;
        ensure!(site.shell(IDENTITY)? == identity, "the system has changed");

        let last = site.synced()?;
        site.shell("systemctl --no-block start reboot.target")?;
        site.await_new_boot(&last)?;
        site.await_running(0)?;
        ensure!(site.machines[0].joins()? == 2, "the reboot went through the firmware");
        ensure!(site.shell("wc -l < /var/stops")? == "3", "a shutdown was not orderly");
        site.check_disk(&[&first, &second, &last])
    })
}

#[test]
#[ignore = "it downloads Debian and boots two emulated machines: `make test-long` runs it"]
fn a_spare_takes_over_from_a_machine_that_loses_power_or_freezes() -> Result<()> {
    in_site(|site| {
        site.run("server update m2 --spare")?;
        // An emulated CPU does nothing else for up to 20 s while it loads a kernel, which the permit must outlast.
        site.run("cluster update --server-lost-after 45s")?;
        site.run(&format!("profile update {PROFILE} --on-server-loss spare --spare-old-server"))?;
        let first = deploy(site)?;

        site.machines[0].qemu.kill()?;
        let is_decided = |profile: &serde_json::Value| profile["lastMove"]["serverLost"] == true;
        site.lab.any_cli()?.wait_until(&format!("profile show {PROFILE}"), BOOTS_WITHIN, is_decided)?;
        let decided = Instant::now();
        site.await_new_boot(&first)?;
        println!("the spare answered {:.1?} after the decision", decided.elapsed());
        site.await_running(1)?;
        // The machine comes back with one rail.
        site.lab.fabric.ip("link set m1-railB nomaster\n")?;
        site.machines[0].power_on(site.lab)?;
        site.await_waiting(0, 2)?;

        let second = site.synced()?;
        site.machines[1].qemu.signal(Signal::STOP)?;
        let third = site.await_new_boot(&second)?;
        site.await_running(0)?;
        site.machines[1].qemu.signal(Signal::CONT)?;
        site.await_waiting(1, 2)?;
        site.check_writer(&third)?;

        site.run(&format!("profile update {PROFILE} --maintenance"))?;
        site.machines[0].qemu.kill()?;
        site.machines[0].power_on(site.lab)?;
        let powered = Instant::now();
        site.await_new_boot(&third)?;
        println!("through the firmware, the system answered after {:.1?}", powered.elapsed());
        site.await_running(0)?;
        site.check_disk(&[&first, &second, &third])
    })
}

#[test]
#[ignore = "it downloads Debian and boots two emulated machines: `make test-long` runs it"]
fn a_failed_boot_is_reported_and_a_forgotten_machine_asks_again() -> Result<()> {
    in_site(|site| {
        let first = deploy(site)?;
        let cli = site.lab.any_cli()?;
        let show = format!("profile show {PROFILE}");
        let shows = |words: &str| cli.wait_until(&show, BOOTS_WITHIN, |profile| profile.to_string().contains(words));

        site.shell(
            "mkdir /etc/twinrail; printf '#!/bin/sh\\necho no orders; false' | install /dev/stdin /etc/twinrail/check",
        )?;
        shows("no orders")?;
        site.shell("rm /etc/twinrail/check; sync")?;
        site.await_running(0)?;

        site.shell("kill -KILL $(busybox pidof twinrail-disks)")?;
        site.check_writer(&first)?;
        site.shell(UPGRADE)?;
        site.check_writer(&first)?;
        site.await_running(0)?;

        site.shell(KILL_BOTH)?;
        site.await_new_boot(&first)?;
        site.await_running(0)?;

        site.shell("echo rdinit=/bin/false > /etc/kernel/cmdline")?;
        cli.run(&format!("profile restart {PROFILE} --no-wait"))?;
        shows("the machine was reset before the system had booted")?;

        let key = site.machines[1].new_key("")?;
        cli.run("server update m2 --forget-machine")?;
        site.approve(1, &key)
    })
}
