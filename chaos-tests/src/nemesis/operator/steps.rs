//! The commands of the random operator, and the faults between them.

use std::time::Duration;

use anyhow::{Context, Result};
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::site::{SERVERS, Site};
use crate::nemesis::world::wait;

const DIRECTORS: [&str; 3] = ["d1", "d2", "d3"];
/// Long enough for a server to count as silent, and for a pending move to notice that.
const SHORT_OUTAGE: Duration = Duration::from_secs(8);
/// Longer than any timeout that a disk is likely to have.
const LONG_OUTAGE: Duration = Duration::from_secs(70);

#[derive(Clone, Copy, Debug)]
pub struct Step {
    pub name: &'static str,
    pub means: &'static str,
    pub(super) perform: fn(&mut Site<'_>) -> Result<()>,
}

pub const COMMANDS: [Step; 7] = [
    Step { name: "move", means: "move a profile to the other server", perform: move_profile },
    Step { name: "undeploy", means: "undeploy a profile, and deploy it again later", perform: undeploy },
    Step { name: "rename", means: "rename a profile", perform: rename },
    Step { name: "remove-vhba", means: "try to delete a vHBA whose disk is mounted", perform: remove_vhba },
    Step { name: "restart-agent", means: "restart an agent", perform: |site| restart_agent(site, false) },
    Step {
        name: "edit-settings",
        means: "raise `io_timeout_s`, and restart the agent",
        perform: |site| restart_agent(site, true),
    },
    Step { name: "move-vhba", means: "give a vHBA another home", perform: move_vhba },
];

pub const FAULTS: [Step; 5] = [
    Step {
        name: "server-cut-off",
        means: "a server loses both rails for 8 s",
        perform: |site| cut_off(site, SHORT_OUTAGE),
    },
    Step { name: "server-outage", means: "the same for 70 s", perform: |site| cut_off(site, LONG_OUTAGE) },
    Step {
        name: "server-power-cut",
        means: "a server loses power, and may be confirmed off",
        perform: cut_server_power,
    },
    Step { name: "power-cut", means: "a director loses power", perform: cut_director_power },
    Step { name: "array-down", means: "the array loses power", perform: cut_array_power },
];

/// The named steps, or all. `none` selects none.
pub fn select(all: &[Step], names: &[String]) -> Result<Vec<Step>> {
    if names.is_empty() || names.iter().any(|name| name == "all") {
        return Ok(all.to_vec());
    }
    let known = || all.iter().map(|step| step.name).collect::<Vec<_>>().join(", ");
    let find = |name: &String| {
        let step = all.iter().copied().find(|step| step.name == name);
        step.with_context(|| format!("'{name}' is unknown with --operator; use none, {}", known()))
    };
    names.iter().filter(|name| *name != "none").map(find).collect()
}

fn any_user(site: &mut Site<'_>) -> usize {
    site.rng.random_range(0..site.users.len())
}

/// The server of a random profile.
fn any_server(site: &mut Site<'_>) -> usize {
    let user = any_user(site);
    SERVERS.iter().position(|server| site.users[user].is_on(server)).unwrap_or_default()
}

fn move_profile(site: &mut Site<'_>) -> Result<()> {
    let user = any_user(site);
    let user = &site.users[user];
    let target = SERVERS[usize::from(user.is_on(SERVERS[0]))];
    site.issue(&format!("profile move {} --to {target} --no-wait", user.profile)).map(drop)
}

fn undeploy(site: &mut Site<'_>) -> Result<()> {
    let user = any_user(site);
    site.issue(&format!("profile undeploy {} --no-wait", site.users[user].profile)).map(drop)
}

fn rename(site: &mut Site<'_>) -> Result<()> {
    let (user, name) = (any_user(site), format!("renamed-{}", site.rng.random::<u32>()));
    if site.issue(&format!("profile rename {} {name}", site.users[user].profile))? {
        site.users[user].profile = name;
    }
    Ok(())
}

fn remove_vhba(site: &mut Site<'_>) -> Result<()> {
    let user = site.rng.random_range(0..2);
    site.issue(&format!("vhba delete {}/hba0", site.users[user].profile)).map(drop)
}

fn move_vhba(site: &mut Site<'_>) -> Result<()> {
    let (user, director) = (any_user(site), any_director(site));
    site.issue(&format!("vhba move {}/hba0 --to {director}", site.users[user].profile)).map(drop)
}

fn any_director(site: &mut Site<'_>) -> &'static str {
    DIRECTORS.choose(&mut site.rng).expect("there are directors")
}

fn restart_agent(site: &mut Site<'_>, raises_timeout: bool) -> Result<()> {
    let server = any_server(site);
    if raises_timeout {
        site.io_timeouts[server] = Some(site.io_timeouts[server].unwrap_or_default() + 600);
    }
    println!(
        "  restart the agent of {}{}",
        SERVERS[server],
        if raises_timeout { " with a longer io_timeout_s" } else { "" }
    );
    site.lab.stop(SERVERS[server])?;
    site.start_agent(server)
}

/// The closed files are being written out meanwhile.
fn last_for(site: &Site<'_>, time: Duration) -> Result<()> {
    site.users.iter().try_for_each(|user| user.begin_writeback(site.lab))?;
    wait(time);
    Ok(())
}

fn cut_off(site: &mut Site<'_>, time: Duration) -> Result<()> {
    let server = SERVERS[any_server(site)];
    println!("  {server} loses both rails for {time:?}");
    site.lab.cut_off(server)?;
    last_for(site, time)?;
    site.lab.reconnect(server)
}

fn cut_server_power(site: &mut Site<'_>) -> Result<()> {
    let number = any_server(site);
    let server = SERVERS[number];
    println!("  {server} loses power");
    site.lab.power_cut(server)?;
    site.users.iter_mut().filter(|user| user.is_on(server)).for_each(|user| user.lose_power());
    wait(SHORT_OUTAGE / 2);
    if site.rng.random() {
        site.issue(&format!("server confirm-off {server}"))?;
    }
    wait(SHORT_OUTAGE / 2);
    site.lab.boot(server)?;
    site.lab.reconnect(server)?;
    site.start_agent(number)
}

fn cut_director_power(site: &mut Site<'_>) -> Result<()> {
    let director = any_director(site);
    println!("  {director} loses power");
    site.lab.power_cut(director)?;
    last_for(site, SHORT_OUTAGE)?;
    site.lab.power_on(director)
}

fn cut_array_power(site: &mut Site<'_>) -> Result<()> {
    println!("  the array loses power");
    site.array.power_cut()?;
    last_for(site, SHORT_OUTAGE)?;
    site.array.power_on()
}
