//! The cluster of the random operator: two servers, and a profile for each way to use a disk.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use rand::rngs::SmallRng;
use serde_json::Value;
use twinrail_lab::array::Array;
use twinrail_lab::scenario::eventually;
use twinrail_lab::storage::POOL_LINE;
use twinrail_lab::{Cli, Lab, shell};

use super::users::{Access, User};

pub const SERVERS: [&str; 2] = ["s1", "s2"];
const DISK_BYTES: u64 = 256 << 20;
const SETTLES_WITHIN: Duration = Duration::from_secs(90);

pub struct Site<'a> {
    pub lab: &'a mut Lab,
    pub array: Array,
    pub users: Vec<User>,
    pub rng: SmallRng,
    /// The `io_timeout_s` that the operator has set on each server.
    pub io_timeouts: [Option<i64>; 2],
}

impl<'a> Site<'a> {
    pub fn create(lab: &'a mut Lab, rng: SmallRng) -> Result<Self> {
        let cli = lab.start_cluster()?;
        let mut array = Array::start(lab, None)?;
        cli.run(POOL_LINE)?;
        let users = [(Access::Mount, "mounted"), (Access::HandMount, "by-hand"), (Access::Nbd, "guest")];
        for (access, name) in users {
            array.add_target(name, &[(1, DISK_BYTES)])?;
            if access != Access::Nbd {
                shell::run(Command::new("mkfs.ext4").arg("-q").arg(array.medium(name, 1)))?;
            }
            let mount = if access == Access::Mount { "--mount data,vhba=hba0,lun=1" } else { "" };
            cli.run(&format!("san create {name} --port {}", array.uri(name)))?;
            cli.run(&format!("profile create {name} --vhba hba0,san={name},wwn-pool=wwns {mount}"))?;
            array.admit(name, &cli.vhba(&format!("{name}/hba0"))?.wwpn)?;
            cli.run(&format!("profile deploy {name} --server {}", SERVERS[0]))?;
        }
        let users = users.map(|(access, name)| User::new(access, name)).into();
        let mut site = Self { lab, array, users, rng, io_timeouts: [None; 2] };
        site.settle().map(|()| site)
    }

    /// Issues a command. The cluster may refuse it: that is how it keeps an operator safe.
    pub fn issue(&self, line: &str) -> Result<bool> {
        let result = self.lab.any_cli()?.run(line);
        println!("  twinrail {line}{}", if result.is_ok() { "" } else { ": refused" });
        Ok(result.is_ok())
    }

    /// Starts an agent with the settings that the operator has given it.
    pub fn start_agent(&mut self, server: usize) -> Result<()> {
        let timeout = self.io_timeouts[server];
        self.lab.start_with(SERVERS[server], |config| {
            if let (Some(seconds), Some(vhba)) = (timeout, config["vhba"].as_table_mut()) {
                vhba.insert("io_timeout_s".to_owned(), seconds.into());
            }
        })
    }

    pub fn write(&mut self) -> Result<()> {
        self.for_each_user(User::write)
    }

    pub fn verify(&mut self) -> Result<()> {
        self.for_each_user(User::verify)
    }

    fn for_each_user(&mut self, action: impl Fn(&mut User, &Lab) -> Result<()>) -> Result<()> {
        let lab = &*self.lab;
        self.users
            .iter_mut()
            .try_for_each(|user| action(user, lab).with_context(|| format!("profile {}", user.profile)))
    }

    /// Waits until each profile works, wherever that is, and opens its disk there.
    pub fn settle(&mut self) -> Result<()> {
        let cli = self.lab.any_cli()?;
        for user in &mut self.users {
            let server = settled_server(self.lab, &cli, user)?;
            user.open(self.lab, &cli, &server).with_context(|| format!("profile {}", user.profile))?;
        }
        Ok(())
    }
}

/// If a change waits for the unmount of a hand-mounted disk, the operator unmounts it. An undeployed profile is deployed again.
fn settled_server(lab: &Lab, cli: &Cli, user: &mut User) -> Result<String> {
    let (profile, mut shown) = (user.profile.clone(), Value::Null);
    let server = eventually(SETTLES_WITHIN, &format!("profile {profile} to settle"), || {
        // A director does not answer during an election.
        let Ok(answer) = cli.poll(&format!("profile show {profile}")) else { return Ok(None) };
        shown = answer;
        let binding = &shown["binding"];
        let is_waiting = binding["blockers"].as_array().is_some_and(|blockers| !blockers.is_empty());
        if binding.is_null() || binding["blockers"].to_string().contains("REASON_DISK_MOUNTED") {
            user.close(lab)?;
        }
        if binding.is_null() {
            _ = cli.run(&format!("profile deploy {profile} --server {} --no-wait", SERVERS[0]));
        }
        let is_active = binding["state"] == "BINDING_STATE_ACTIVE" && binding["pending"] != true && !is_waiting;
        let is_up = shown["vhbas"]["hba0"]["device"]["state"] == "DEVICE_STATE_UP";
        let is_running = user.access != Access::Mount || shown["application"]["state"] == "APPLICATION_STATE_RUNNING";
        let server = binding["server"].as_str().map(|server| server.trim_start_matches("servers/").to_owned());
        Ok(server.filter(|_| is_active && is_up && is_running))
    });
    server.with_context(|| format!("last seen: {shown}"))
}
