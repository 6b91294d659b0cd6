//! Grows a mounted file system when its LUN has grown.
//!
//! A mount with `format` owns its whole LUN, so it also fills one that grew while it was not mounted. Any other file
//! system may be smaller than its LUN on purpose, and follows only the growth that this server has seen.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use tokio::process::Command;
use tokio::time::Instant;
use twinrail_common::status::reason::problem;
use twinrail_proto::domain::{Memory, Name};
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::command::tool;
use super::logbook::Logbook;
use super::mounts::{self, Mounted};
use super::plan::Plan;

const RETRY_AFTER: Duration = Duration::from_secs(60);

#[derive(Default)]
pub struct Growth(BTreeMap<Name, Filled>);

struct Filled {
    mounted: Mounted,
    /// The size of the device that the file system was last made to fill.
    bytes: u64,
    failure: Option<(Instant, String)>,
}

impl Growth {
    pub async fn follow(&mut self, plan: &Plan, mounts: &BTreeMap<Name, Mounted>, logbook: &Logbook) {
        self.0.retain(|name, filled| mounts.get(name) == Some(&filled.mounted));
        for (name, mounted) in mounts {
            let known =
                if plan.owned.contains_key(name) || plan.formats.contains_key(name) { 0 } else { mounted.bytes };
            let new = || Filled { mounted: mounted.clone(), bytes: known, failure: None };
            let filled = self.0.entry(name.clone()).or_insert_with(new);
            let bytes = mounts::size_of(&mounted.device());
            if filled.bytes >= bytes || filled.failure.as_ref().is_some_and(|(at, _)| at.elapsed() < RETRY_AFTER) {
                continue;
            }
            filled.failure = grow(mounted).await.err().map(|cause| (Instant::now(), cause));
            if filled.failure.is_none() && std::mem::replace(&mut filled.bytes, bytes) > 0 {
                logbook.note(format!("mount {name} has grown to {}", Memory::roughly(bytes)));
            }
        }
    }

    pub fn problems(&self, plan: &Plan, mounts: &BTreeMap<Name, Mounted>) -> impl Iterator<Item = Problem> {
        let current = self.0.iter().filter(|(name, filled)| mounts.get(*name) == Some(&filled.mounted));
        current.filter_map(|(name, filled)| match (&filled.failure, plan.owned.get(name)) {
            (Some((_, cause)), _) => {
                Some(problem(Reason::FileSystemNotGrown, format!("cannot grow the file system of {name}: {cause}")))
            }
            (None, Some(&bytes)) if filled.bytes < bytes => Some(problem(
                Reason::FileSystemGrowing,
                format!("mount {name} is growing to {}", Memory::roughly(bytes)),
            )),
            (None, _) => None,
        })
    }
}

/// Both tools do nothing to a file system that fills its device. Other types are left to the operator.
async fn grow(mounted: &Mounted) -> Result<(), String> {
    let run = async |program, path: &Path| tool(Command::new(program).arg(path), "", mounts::TIMEOUT).await.map(drop);
    match mounted.kind.as_str() {
        _ if !mounted.is_writable_file_system() => Ok(()),
        "ext3" | "ext4" => run("resize2fs", &mounted.device()).await,
        "xfs" => run("xfs_growfs", &mounted.path).await,
        _ => Ok(()),
    }
}
