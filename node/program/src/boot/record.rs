//! The record of the last boot. A kernel that panics takes the agent with it, so only the next boot image can report that.

use anyhow::{Result, bail};
use serde::{Deserialize, Serialize};
use twinrail_agent::Continuity;
use twinrail_agent::system::Stay;
use twinrail_common::config::ServerConfig;
use twinrail_proto::domain::Name;

use super::variable;

const VARIABLE: &str = "TwinrailBoot";

#[derive(Serialize, Deserialize)]
struct Record {
    continuity: Continuity,
    is_booting: bool,
}

pub fn store(config: &ServerConfig, profile: Name, is_booting: bool) -> Result<()> {
    variable::write(VARIABLE, &Record { continuity: Continuity::read(config, profile), is_booting })
}

/// Reports a failed boot once, so that the next start tries again.
pub fn verify(config: &ServerConfig, profile: Name) -> Result<()> {
    let stay = Continuity::read(config, profile).stay;
    if !variable::read::<Record>(VARIABLE)?.is_some_and(|last| last.is_booting && last.continuity.stay == stay) {
        return Ok(());
    }
    store(config, stay.profile, false)?;
    bail!("the machine was reset before the system had booted; watch its console during the next attempt")
}

/// Passes the last boot's counts on to the agent, and returns for which profile that boot was.
pub fn restore(config: &ServerConfig) -> Result<Option<Stay>> {
    let Some(Record { continuity, .. }) = variable::read(VARIABLE)? else { return Ok(None) };
    continuity.restore(config);
    Ok(Some(continuity.stay))
}
