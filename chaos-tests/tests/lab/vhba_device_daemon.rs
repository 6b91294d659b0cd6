//! A server's disks and TAP devices outlive its agent: a second process holds them, and the next agent takes that over.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use twinrail_lab::card::Watched;
use twinrail_lab::files::FileWriter;
use twinrail_lab::fio::Fio;
use twinrail_lab::layout::LAN_HOST;
use twinrail_lab::peer::{nbd, qemu_io};
use twinrail_lab::scenario::{deploy_lines, network_lines, wait_until};
use twinrail_lab::storage::{PROFILE, Storage, VHBA};
use twinrail_lab::{Lab, Layout, Process, remnants};

use crate::harness::{with_cards, with_disk};

const DONE_WITHIN: Duration = Duration::from_secs(20);
const TAKEN_OVER: &str = "connected to the device daemon";

#[test]
fn programs_do_not_notice_restarts_of_the_agent() -> Result<()> {
    restart_under_load(Layout::with_servers(1).short_timeouts(), 4, Absence::WhileFilesAreWritten)
}

#[test]
fn tap_devices_outlive_the_agent_too() -> Result<()> {
    restart_under_load(Layout::with_servers(1).in_user_space().short_timeouts(), 2, Absence::WhileFilesAreWritten)
}

#[test]
#[ignore = "the same, more often: `make test-long` runs it"]
fn programs_do_not_notice_many_restarts_of_the_agent_or_the_daemon() -> Result<()> {
    restart_under_load(Layout::with_servers(1).short_timeouts(), 20, Absence::AsWithSystemd)?;
    restart_under_load(Layout::with_servers(1).in_user_space().short_timeouts(), 20, Absence::AsWithSystemd)?;
    crate::vhba_crashes::disks_survive_200_crashes_and_20_upgrades()
}

/// How long no agent runs.
#[derive(Clone, Copy)]
enum Absence {
    WhileFilesAreWritten,
    /// The `RestartSec` of `node/samples/twinrail-server.service`.
    AsWithSystemd,
}

fn restart_under_load(mut layout: Layout, times: usize, absence: Absence) -> Result<()> {
    let _place = remnants::place()?;
    layout.server_extra.extend("[vhba]\ndevice_nodes = true".parse::<toml::Table>()?);
    Storage::deployed(layout, None, &[(1, 128), (2, 32)])?.check(|storage| {
        let (cli, lab) = (storage.cli()?, &mut storage.lab);
        let device = cli.wait_for_device_node(1, DONE_WITHIN)?;
        let mut writer = FileWriter::start(lab, "s1", &device)?;
        let mut fio = Fio::start(lab, "s1", &lab.export(&cli, 2)?)?;
        cli.run_all(network_lines().into_iter().chain(deploy_lines("web-1", "s1")))?;
        let mut traffic = Watched::start(lab, lab.address_cards("web-1", "s1")?.remove(0))?;
        let before = cards(lab)?;
        let is_connected =
            || Ok(lab.namespace("s1")?.script("ss -Htn state established")?.contains(&LAN_HOST.to_string()));
        wait_until(DONE_WITHIN, "the TCP connection", is_connected)?;
        for time in 0..times {
            traffic.wait_for_answers()?;
            if time % 2 == 0 { lab.kill("s1") } else { lab.stop("s1") }?;
            match absence {
                Absence::WhileFilesAreWritten => {
                    ensure!(cards(lab)? == before, "the cards were {before}");
                    writer.wait_for_files(8)?;
                }
                Absence::AsWithSystemd => std::thread::sleep(Duration::from_millis(100)),
            }
            start_agent(lab)?;
            writer.wait_for_files(8)?;
            fio.check()?;
        }
        println!("{times} restarts: the longest request took {:?}", fio.finish()?);
        let transfer = traffic.finish()?.transfer;
        println!("{transfer:?}");
        ensure!(transfer.lived && cards(lab)? == before, "the cards were {before}: {transfer:?}");
        // The last agent steers the daemon that the first one started.
        let home = cli.vhba(VHBA)?.home().to_owned();
        lab.power_cut(&home)?;
        writer.wait_for_files(8)?;
        ensure!(lab.any_cli()?.wait_for_device_node(1, DONE_WITHIN)? == device, "the device node is another one");
        writer.finish().map(drop)
    })
}

fn cards(lab: &Lab) -> Result<String> {
    lab.namespace("s1")?
        .script("ip -o -4 address; ip route; cat /sys/class/net/eth?/ifindex /sys/class/net/eth?/carrier")
}

#[test]
fn tap_devices_go_with_their_profile_at_leave_and_when_the_kernel_carries() -> Result<()> {
    with_cards(Layout::one_director(1).in_user_space().short_timeouts(), &["s1"], |lab, _| {
        let cli = lab.any_cli()?;
        let stop = |lab: &mut Lab| {
            wait_until(DONE_WITHIN, "a holder of both", || Ok(taps_of_device_daemon(lab) == 2))?;
            lab.stop("s1")
        };
        stop(lab)?;
        cli.run("profile undeploy web-1")?;
        cli.run_all(deploy_lines("web-2", "s1").map(|it| it.replace("--server s1", "--server s1 --no-wait")))?;
        start_agent(lab)?;
        let card = cli.vnic("web-2", "eth0")?;
        wait_until(DONE_WITHIN, "the card of the next profile", || Ok(lab.check_mac("s1", &card).is_ok()))?;
        stop(lab)?;
        ensure!(lab.cli("s1")?.json("server leave")?["removedVnics"] == 2, "it does not say what it removed");
        ensure!(lab.mac_of("s1", "eth0").is_err(), "a device is left");
        start_agent(lab)?;
        stop(lab)?;
        lab.start_with("s1", |file| _ = file.insert("carrier".into(), "auto".into()))?;
        wait_until(DONE_WITHIN, "a holder without devices", || Ok(taps_of_device_daemon(lab) == 0))?;
        wait_until(DONE_WITHIN, "the veth pair", || Ok(lab.check_mac("s1", &card).is_ok()))
    })
}

fn taps_of_device_daemon(lab: &Lab) -> usize {
    let Ok(Some(pid)) = lab.device_daemon("s1") else { return 0 };
    let fds = std::fs::read_dir(format!("/proc/{}/fd", pid.as_raw_nonzero())).into_iter().flatten().flatten();
    fds.filter(|it| it.path().read_link().is_ok_and(|it| it == Path::new("/dev/net/tun"))).count()
}

#[test]
fn a_profile_leaves_a_holder_without_an_agent_and_the_next_agent_ends_it() -> Result<()> {
    with_disk(Layout::with_servers(2).short_timeouts(), |storage| {
        let (cli, lab) = (storage.cli()?, &mut storage.lab);
        ensure!(lab.device_daemon("s2")?.is_none(), "a server without vHBAs has a holder");
        let former = lab.export(&cli, 1)?;
        // The first write needs the agent for its claim.
        qemu_io(lab.namespace("s1")?, &nbd(&former), &["write -P 0xa5 0 64k"])?;
        lab.kill("s1")?;
        qemu_io(lab.namespace("s1")?, &nbd(&former), &["write -P 0x5a 0 64k", "flush"])?;
        let mut late = move_away_and_write(lab, &former)?;
        start_agent(lab)?;
        ensure!(!late.wait(DONE_WITHIN)?.success(), "the former server has written to the disk");
        wait_until(DONE_WITHIN, "the end of the former export", || Ok(!former.exists()))?;
        qemu_io(lab.namespace("s2")?, &nbd(&lab.export(&cli, 1)?), &["read -P 0x5a 0 64k"])?;
        lab.stop("s1")?;
        wait_until(DONE_WITHIN, "the end of a holder without vHBAs", || Ok(lab.device_daemon("s1")?.is_none()))
    })
}

/// The server hears nothing of the first move, and the same vHBA comes back.
#[test]
fn a_write_that_waited_while_the_profile_was_elsewhere_fails() -> Result<()> {
    with_disk(Layout::with_servers(2).short_timeouts(), |storage| {
        let (cli, lab) = (storage.cli()?, &mut storage.lab);
        let former = lab.export(&cli, 1)?;
        lab.kill("s1")?;
        let mut late = move_away_and_write(lab, &former)?;
        qemu_io(lab.namespace("s2")?, &nbd(&lab.export(&cli, 1)?), &["write -P 0x5a 0 64k", "flush"])?;
        // Without --force, the move would wait for the agent of s1.
        cli.run(&format!("profile move {PROFILE} --server s1 --no-wait --force"))?;
        cli.wait_until(&format!("profile show {PROFILE}"), DONE_WITHIN, |it| it["binding"]["server"] == "servers/s1")?;
        start_agent(lab)?;
        ensure!(!late.wait(DONE_WITHIN)?.success(), "the write has overwritten a newer one");
        let read = || qemu_io(lab.namespace("s1")?, &nbd(&former), &["read -P 0x5a 0 64k"]);
        wait_until(DONE_WITHIN, "the disk on s1", || Ok(read().is_ok()))
    })
}

#[test]
fn a_holder_ends_with_its_state_folder() -> Result<()> {
    with_disk(Layout::one_director(1).short_timeouts(), |storage| {
        let (lab, folder) = (&mut storage.lab, |lab: &Lab| lab.run_dir().join("s1"));
        lab.kill("s1")?;
        std::fs::rename(folder(lab), folder(lab).with_extension("old"))?;
        std::fs::create_dir(folder(lab))?;
        wait_until(DONE_WITHIN, "the end of the holder", || Ok(lab.device_daemon("s1")?.is_none()))
    })
}

#[test]
fn a_holder_ends_at_leave_and_at_other_settings_and_one_that_dies_is_replaced() -> Result<()> {
    with_disk(Layout::one_director(1).short_timeouts(), |storage| {
        let (cli, lab) = (storage.cli()?, &mut storage.lab);
        let socket = lab.export(&cli, 1)?;
        let io = |lab: &Lab, command| qemu_io(lab.namespace("s1")?, &nbd(&socket), &[command]);
        let is_served = |lab: &Lab| wait_until(DONE_WITHIN, "the disk", || Ok(io(lab, "read -P 0x5a 0 64k").is_ok()));
        io(lab, "write -P 0x5a 0 64k")?;
        lab.kill_device_daemon("s1")?;
        is_served(lab)?;

        lab.cli("s1")?.must_fail("server leave", "an agent is running on this machine; stop it first")?;
        lab.stop("s1")?;
        ensure!(lab.cli("s1")?.run("server leave")?.contains("the disks of 1 vHBA"), "it does not say what it removed");
        ensure!(!socket.exists(), "the export is left");

        start_agent(lab)?;
        is_served(lab)?;
        let (daemon, taken_over) = (lab.device_daemon("s1")?, lab.log("s1")?.matches(TAKEN_OVER).count());
        restart_without(lab, "poll")?;
        wait_until(DONE_WITHIN, TAKEN_OVER, || Ok(lab.log("s1")?.matches(TAKEN_OVER).count() > taken_over))?;
        ensure!(lab.device_daemon("s1")? == daemon, "`poll` needs no other holder");

        restart_without(lab, "holder")?;
        wait_until(DONE_WITHIN, "the end of the holder", || Ok(lab.device_daemon("s1")?.is_none()))?;
        is_served(lab)?;
        lab.stop("s1")?;
        ensure!(!socket.exists(), "the export outlives an agent without a holder");
        Ok(())
    })
}

/// With this setting of `[vhba]` turned off.
fn restart_without(lab: &mut Lab, setting: &str) -> Result<()> {
    lab.stop("s1")?;
    lab.start_with("s1", |file| _ = file["vhba"].as_table_mut().map(|it| it.insert(setting.into(), false.into())))
}

/// Returns the program on s1, whose write waits.
fn move_away_and_write(lab: &Lab, former: &Path) -> Result<Process> {
    let cli = lab.any_cli()?;
    cli.run(&format!("profile move {PROFILE} --server s2 --force"))?;
    wait_until(DONE_WITHIN, "the disk on s2", || Ok(lab.export(&cli, 1)? != former))?;
    let arguments = ["-oL", "qemu-io", "-f", "raw", "-c", "length", "-c", "write -P 0xee 0 64k", &nbd(former)];
    let late = lab.spawn("s1", "late", Path::new("stdbuf"), &arguments)?;
    wait_until(DONE_WITHIN, "the export is open", || Ok(lab.log("late")?.contains("16 MiB")))?;
    Ok(late)
}

fn start_agent(lab: &mut Lab) -> Result<()> {
    let before = lab.log("s1")?.matches(TAKEN_OVER).count();
    lab.start("s1")?;
    wait_until(DONE_WITHIN, TAKEN_OVER, || Ok(lab.log("s1")?.matches(TAKEN_OVER).count() > before))
}
