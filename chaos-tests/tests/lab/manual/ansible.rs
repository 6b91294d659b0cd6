//! The shipped Ansible play, on bare machines with a real systemd.

use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::scenario::wait_until;
use twinrail_lab::setting::Timeouts;
use twinrail_lab::web::Site;
use twinrail_lab::{Lab, Layout, remnants, shell};

use super::container::{Container, Containers, boot_all};
use super::{SOURCE, array_for, read_page};

const WITHIN: Duration = Duration::from_secs(300);
/// Replaces ssh. Its last two arguments are the host, here the process ID of a container's systemd, and the command.
const ENTER: &str = r#"#!/bin/bash
exec env -i HOME=/root PATH=/usr/sbin:/usr/bin:/sbin:/bin \
    nsenter --mount --net --pid --uts --ipc --root --target "${@: -2:1}" sh -c "cd; ${@: -1}"
"#;

#[test]
#[ignore = "it downloads Debian and boots five containers: `make test-long` runs it"]
fn a_second_run_of_the_play_changes_nothing_even_after_a_takeover() -> Result<()> {
    let _turn = remnants::turn()?;
    Lab::with(Layout { san: true, ..Layout::with_servers(2) }, |lab| {
        let mut build = Command::new(format!("{SOURCE}/node/debian/build"));
        build.arg(lab.programs.twinrail()?).arg(lab.run_dir().join("share"));
        shell::run(build.env("DPKG_DEB_COMPRESSOR_TYPE", "none"))?;
        let array = array_for(lab, &read_page("how-to/ansible.md")?, 16)?;
        let mut machines = boot_all(lab, Lab::boot)?;
        prepare(lab, &machines)?;
        let d1 = &machines["d1"];
        let changes = std::thread::scope(|scope| {
            scope.spawn(|| lengthen_timeouts(d1));
            play(lab, "first")
        })?;
        ensure!(changes > 0, "the recap was not understood");
        machines["s1"].run("echo kept > /mnt/twinrail/shop/data/index.html; sync -f /mnt/twinrail/shop/data")?;
        let site =
            Site { profile: "shop".to_owned(), address: [10, 70, 0, 10].into(), medium: array.medium("disks", 1) };
        let serves_page =
            || wait_until(WITHIN, "the page", || Ok(site.get(lab, "").is_ok_and(|page| page == "kept\n")));
        serves_page()?;
        ensure!(play(lab, "second")? == 0, "the second run changed something");

        machines.get_mut("s1").context("no s1")?.cut_power(lab)?;
        serves_page()?;
        machines.get_mut("s1").context("no s1")?.power_on(lab)?;
        lab.reconnect("s1")?;
        prepare(lab, &machines)?;
        ensure!(play(lab, "third")? == 0, "the run after the takeover changed something");
        machines["d1"].run("twinrail profile list --server s2 | grep 'shop.*running'").map(drop)
    })
}

/// Writes the variables with which Ansible reaches the containers.
fn prepare(lab: &Lab, machines: &Containers) -> Result<()> {
    let enter = lab.run_dir().join("enter");
    std::fs::write(&enter, ENTER)?;
    std::fs::set_permissions(&enter, PermissionsExt::from_mode(0o755))?;
    let mut inventory = String::new();
    for (name, machine) in machines {
        inventory += &format!("{name} ansible_host={}\n", machine.init()?);
    }
    Ok(std::fs::write(lab.run_dir().join("containers.ini"), inventory)?)
}

/// The default timeouts are too short for unoptimised processes beside Ansible.
fn lengthen_timeouts(d1: &Container) -> Result<()> {
    let option = |(key, value): (String, toml::Value)| match key.strip_suffix("_ms") {
        Some(key) => format!(" --{}={value}ms", key.replace('_', "-")),
        None => format!(" --{}={value}", key.replace('_', "-")),
    };
    let options: String = Timeouts::Calm.settings().into_iter().map(option).collect();
    let update = format!("systemctl is-active twinrail-director && twinrail cluster update{options}");
    wait_until(WITHIN, "the first director", || Ok(d1.run(&update).is_ok()))
}

/// Returns the number of tasks that changed something.
fn play(lab: &Lab, name: &str) -> Result<u32> {
    let directory = lab.run_dir();
    let mut command = Command::new("sh");
    let script = r#"ansible-playbook site.yml -i inventory.ini -i "$0/containers.ini" -e packages="$0/share" > "$0/$1.log" 2>&1
        status=$?; cat "$0/$1.log"; exit $status"#;
    command.args(["-c", script]).arg(directory).arg(name).current_dir(format!("{SOURCE}/docs/examples/ansible"));
    command.env("ANSIBLE_SSH_EXECUTABLE", directory.join("enter")).env("ANSIBLE_SSH_TRANSFER_METHOD", "piped");
    command.env("ANSIBLE_PIPELINING", "1").env("ANSIBLE_HOME", directory.join("ansible")).env("LC_ALL", "C.UTF-8");
    let output = shell::run(&mut command)?;
    let recap = output.split_once("PLAY RECAP").context("no recap")?.1;
    recap
        .split_whitespace()
        .filter_map(|word| word.strip_prefix("changed="))
        .map(|count| Ok(count.parse::<u32>()?))
        .sum()
}
