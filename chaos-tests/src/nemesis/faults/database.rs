//! The faults of `--postgresql`. Ending a fault restores power, cables or CPU time, and never runs a Twinrail command.

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::time::Duration;

use anyhow::Result;
use anyhow::ensure;
use rustix::process::{Signal, kill_process};
use twinrail_lab::layout::ARRAY_NAME;
use twinrail_lab::postgresql::LUN;
use twinrail_lab::postgresql::{self, DatabaseProcess, ProcessFinder};
use twinrail_lab::scenario::eventually;
use twinrail_lab::storage::TARGET;

use super::compact::MACHINE_POWER_CUT;
use super::half_working::{ARRAY_BUSY, FILE_SYSTEM_FROZEN, GATEWAY_LOST, WRITES_HANG};
use super::outages::{ARRAY_FREEZE, TARGET_DELETED};
use super::site::SITE_POWER_CUT;
use super::{Fault, Interruption, Struck};
use crate::nemesis::schedule::Step;
use crate::nemesis::world::{OBEYS_WITHIN, World};

/// The schedule of a seed depends on this order.
pub const ALL: [Fault; 15] = [
    SERVER_POWER_CUT,
    SERVER_CUT_OFF,
    SERVER_HANG,
    SERVICE_CRASH,
    SERVICE_HANG,
    ARRAY_OUTAGE,
    QUORUM_LOSS,
    ARRAY_FREEZE,
    TARGET_DELETED,
    VOLUME_SWAPPED,
    SITE_POWER_CUT,
    ARRAY_BUSY,
    WRITES_HANG,
    FILE_SYSTEM_FROZEN,
    GATEWAY_LOST,
];

/// Added to the random duration of a generated step. A spare gets 35 s after the server counts as lost.
pub fn minimum_hold(fault: Fault) -> Duration {
    let seconds = [
        (SERVER_POWER_CUT, 45),
        (MACHINE_POWER_CUT, 45),
        (SERVER_CUT_OFF, 45),
        (SERVER_HANG, 95),
        (ARRAY_OUTAGE, 90),
        (QUORUM_LOSS, 90),
    ];
    let entry = seconds.into_iter().find(|(known, _)| *known == fault);
    entry.map_or(Duration::ZERO, |(_, seconds)| Duration::from_secs(seconds))
}

pub const SERVER_POWER_CUT: Fault = Fault {
    name: "server-power-cut",
    means: "the database's server loses power for 45 s",
    inflict: |world, _| strike_server(world, |world, server| world.lab.power_cut(server).map(drop)),
    heal: |world, _, struck| world.lab.power_on(victim(struck)),
};

pub const SERVER_CUT_OFF: Fault = Fault {
    name: "server-cut-off",
    means: "the database's server loses both rails for 45 s, and keeps running",
    inflict: |world, _| {
        let struck = strike_server(world, |world, server| world.lab.cut_off(server).map(drop))?;
        let away = world.lab.layout.director_beside(victim(&struck)).map(str::to_owned).into_iter().collect();
        Ok(Struck { away, ..struck })
    },
    heal: |world, _, struck| world.lab.reconnect(victim(struck)),
};

pub const SERVER_HANG: Fault = Fault {
    name: "server-hang",
    means: "all processes of the database's server freeze for 95 s, while its kernel answers pings",
    inflict: |world, _| {
        // The second pass finds the processes that were forked during the first.
        strike_server(world, |world, server| (0..2).try_for_each(|_| world.lab.signal_all(server, Signal::STOP)))
    },
    heal: |world, _, struck| world.lab.signal_all(victim(struck), Signal::CONT),
};

const SERVICE_CRASH: Fault = Fault {
    name: "service-crash",
    means: "PostgreSQL's main process is killed",
    inflict: |world, _| signal_service(world, Signal::KILL, |process| process.is_postmaster),
    heal: |_, _, _| Ok(()),
};

pub const SERVICE_HANG: Fault = Fault {
    name: "service-hang",
    means: "PostgreSQL's processes freeze, and never resume",
    inflict: |world, _| signal_service(world, Signal::STOP, |_| true),
    heal: |_, _, _| Ok(()),
};

pub const ARRAY_OUTAGE: Fault = Fault {
    name: "array-outage",
    means: "the array crashes or is unreachable for 90 s",
    inflict: |world, step| {
        if crashes(step) {
            world.array.power_cut()?;
            return Ok(Struck::seen("the array crashes", Interruption::Outage));
        }
        world.lab.cut_off(ARRAY_NAME)?;
        Ok(Struck::seen("the array is cut off", Interruption::Outage))
    },
    heal: |world, step, _| if crashes(step) { world.array.power_on() } else { world.lab.reconnect(ARRAY_NAME) },
};

pub const QUORUM_LOSS: Fault = Fault {
    name: "quorum-loss",
    means: "all directors but one lose power or are cut off for 90 s",
    inflict: |world, step| {
        let away = world.others(&world.target(step)?);
        for director in &away {
            if crashes(step) { world.lab.power_cut(director) } else { world.lab.cut_off(director) }?;
        }
        let subject = format!("{} {}", away.join(", "), if crashes(step) { "lose power" } else { "are cut off" });
        Ok(Struck { away, ..Struck::seen(subject, Interruption::Outage) })
    },
    heal: |world, step, struck| {
        for director in &struck.away {
            if crashes(step) { world.lab.power_on(director) } else { world.lab.reconnect(director) }?;
        }
        Ok(())
    },
};

fn crashes(step: &Step) -> bool {
    step.draw.is_multiple_of(2)
}

fn victim(struck: &Struck) -> &str {
    struck.server.as_deref().unwrap_or_default()
}

/// During a move, this is the old or the new server, depending on the move's progress.
fn strike_server(world: &mut World, strike: fn(&mut World, &str) -> Result<()>) -> Result<Struck> {
    let cli = world.cli()?;
    let server = eventually(OBEYS_WITHIN, "the profile to have a server", || Ok(postgresql::server(&cli).ok()))?;
    strike(world, &server)?;
    Ok(Struck { server: Some(server.clone()), ..Struck::seen(server, Interruption::Outage) })
}

/// During a move, this may have to wait for the start on the new server.
fn signal_service(world: &World, signal: Signal, selects: fn(&DatabaseProcess) -> bool) -> Result<Struck> {
    let finder = ProcessFinder::new(&world.lab)?;
    eventually(OBEYS_WITHIN, "a PostgreSQL process", || {
        let mut struck = None;
        for process in finder.find()?.into_iter().filter(selects) {
            if kill_process(process.pid, signal).is_ok() {
                struck = Some(Struck::seen(process.server, Interruption::Outage));
            }
        }
        Ok(struck)
    })
}

pub const VOLUME_SWAPPED: Fault = Fault {
    name: "volume-swapped",
    means: "the array restarts with a blank volume in the place of the database's, and nothing may be written to it",
    inflict: |world, _| {
        let other = world.array.medium("other", LUN);
        File::create(&other)?.set_len(world.array.medium(TARGET, LUN).metadata()?.len())?;
        world.array.restart_without(TARGET, LUN, Some(&other))?;
        Ok(Struck::seen("the array", Interruption::Outage))
    },
    heal: |world, _, _| {
        world.array.present(TARGET, LUN)?;
        ensure!(world.array.medium("other", LUN).metadata()?.blocks() == 0, "the database wrote to another volume");
        Ok(())
    },
};
