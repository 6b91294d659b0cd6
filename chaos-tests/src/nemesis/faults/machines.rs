//! Faults of a machine: its clock, its disk, or a copy of it.

use std::fs::File;
use std::io::{ErrorKind, Write};
use std::time::Duration;

use anyhow::Context;
use twinrail_lab::cluster::ELECTS_WITHIN;

use super::stores::copy;
use super::{Fault, Interruption, Struck};
use crate::nemesis::schedule::pick;
use crate::nemesis::stage::DISK_SERVER;
use crate::nemesis::world::{SMALL_DISK, SPARE_SERVER};

/// In seconds: small and large, ahead and back, and a day.
const JUMPS: [i64; 6] = [1, -1, 90, -90, -3_600, 86_400];
/// Longer than any fault lasts.
const STALL: Duration = Duration::from_secs(3_600);
const SLOW_MS: [u64; 3] = [100, 500, 2_000];
/// Beside the director's store.
const FILLER: &str = "filler";
const PIECE: usize = 1 << 20;
/// What the copy's agent remembers.
const FOLDER: &str = "copy";

/// One with vNICs under observation, and the one with the disk.
const WITHOUT_AGENTS: [&str; 2] = ["s1", DISK_SERVER];

/// The monotonic clock does not jump, because it cannot be set.
pub const CLOCK_JUMP: Fault = Fault {
    name: "clock-jump",
    means: "a director's wall clock jumps forward or back by up to a day, and is then corrected",
    inflict: |world, step| {
        let director = world.target(step)?;
        let jump = *pick(&JUMPS, step.draw)?;
        world.sick(&director)?.set_clock(jump)?;
        Ok(Struck::seen(format!("{director} by {jump} s"), Interruption::Planned))
    },
    heal: |world, _, _| world.sick.values().try_for_each(|it| it.set_clock(0)),
};

pub const DISK_FULL: Fault = Fault {
    name: "disk-full",
    means: "a director's disk fills up; if the director stops, it is restarted before space is freed",
    inflict: |world, _| {
        let (director, _) = SMALL_DISK;
        let path = world.lab.run_dir().join(director).join(FILLER);
        let mut file = File::create(&path).with_context(|| format!("could not create {}", path.display()))?;
        let piece = vec![0; PIECE];
        // Whole pieces, and then the last pages one by one.
        for piece in [&piece[..], &piece[..4_096]] {
            while let Err(error) = fill(&mut file, piece) {
                if error.kind() != ErrorKind::Interrupted {
                    break;
                }
            }
        }
        Ok(Struck::unreliable(director))
    },
    heal: |world, _, struck| {
        let ended = world.revive(&struck.subject)?;
        if ended {
            // Whoever starts services does not wait until there is room.
            world
                .lab
                .wait_for_end(&struck.subject, ELECTS_WITHIN)
                .context("the director kept running on a full disk")?;
        }
        let path = world.lab.run_dir().join(&struck.subject).join(FILLER);
        std::fs::remove_file(&path).with_context(|| format!("could not remove {}", path.display()))?;
        if ended { world.lab.start(&struck.subject) } else { world.revive_if_stopping(&struck.subject) }
    },
};

pub const FSYNC_ERROR: Fault = Fault {
    name: "fsync-error",
    means: "fsync fails with EIO on a director, which must stop because the state of its disk is unknown",
    inflict: |world, step| {
        let director = world.target(step)?;
        world.sick(&director)?.break_disk()?;
        Ok(Struck::disk_failed(&director))
    },
    heal: |world, _, struck| {
        world.sick(&struck.subject)?.mend_disk()?;
        world.revive_if_stopping(&struck.subject)
    },
};

pub const FSYNC_STALL: Fault = Fault {
    name: "fsync-stall",
    means: "fsync hangs on all directors but one, so nothing is committed; traffic must continue",
    inflict: |world, step| {
        let stalled = world.others(&world.target(step)?);
        stalled.iter().try_for_each(|director| world.sick(director)?.slow_disk(STALL))?;
        Ok(Struck::seen(stalled.join(" and "), Interruption::Planned))
    },
    heal: |world, _, _| world.sick.values().try_for_each(|machine| machine.mend_disk()),
};

pub const FSYNC_SLOW: Fault = Fault {
    name: "fsync-slow",
    means: "each fsync takes up to two seconds on all directors",
    inflict: |world, step| {
        let delay = Duration::from_millis(*pick(&SLOW_MS, step.draw)?);
        world.sick.values().try_for_each(|machine| machine.slow_disk(delay))?;
        Ok(Struck::seen(format!("all directors by {delay:?}"), Interruption::Planned))
    },
    ..FSYNC_STALL
};

pub const AGENT_KILL: Fault = Fault {
    name: "agent-kill",
    means: "two agents are killed and restarted while the kernel and the device daemon keep serving their adapters",
    inflict: |world, _| {
        WITHOUT_AGENTS.iter().try_for_each(|it| world.lab.kill(it))?;
        // The user-space datapath runs in the agent.
        let interruption =
            if world.lab.layout.is_in_user_space() { Interruption::Outage } else { Interruption::Planned };
        Ok(Struck::seen(format!("the agents of {}", WITHOUT_AGENTS.join(" and ")), interruption))
    },
    heal: |world, _, _| WITHOUT_AGENTS.iter().try_for_each(|it| world.lab.start(it)),
};

pub const COPIED_SERVER: Fault = Fault {
    name: "copied-server",
    means: "a clone of a server starts under the same name, and must not receive its adapters",
    inflict: |world, step| {
        let servers: Vec<String> = world.lab.layout.servers.iter().filter(|it| *it != SPARE_SERVER).cloned().collect();
        let server = pick(&servers, step.draw)?;
        let folder = world.lab.run_dir().join(FOLDER);
        copy(&world.lab.run_dir().join(server), &folder)?;
        world.lab.kill(SPARE_SERVER)?;
        world.lab.start_with(SPARE_SERVER, |file| {
            file.insert("name".to_owned(), server.clone().into());
            file.insert("state_dir".to_owned(), folder.display().to_string().into());
        })?;
        Ok(Struck::seen(format!("{server} on {SPARE_SERVER}"), Interruption::Planned))
    },
    heal: |world, _, _| {
        world.lab.kill(SPARE_SERVER)?;
        std::fs::remove_dir_all(world.lab.run_dir().join(FOLDER))?;
        world.lab.start(SPARE_SERVER)
    },
};

/// Writes until it fails.
fn fill(file: &mut File, piece: &[u8]) -> std::io::Result<()> {
    loop {
        file.write_all(piece)?;
    }
}
