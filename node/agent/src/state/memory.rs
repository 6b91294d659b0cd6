//! The agent's persistent memory, a small JSON file that is replaced as a whole. The cluster, its newest revision and the
//! highest epochs keep an outdated director from setting the agent back. [`Learnt`] is what the agent needs before any
//! director has answered.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};
use twinrail_failover::agent::Memory;
use twinrail_proto::domain::{AdapterId, Epoch, Name, RailAddresses, Revision, UnixMillis};
use twinrail_proto::grpc::internal::v1::HeldAdapter;

use super::directory::{StateError, cannot, replace};

const FILE: &str = "epochs.json";

#[derive(Serialize, Deserialize)]
struct Stored {
    /// Not there in what an older build wrote.
    #[serde(default)]
    founded: UnixMillis,
    revision: Revision,
    epochs: BTreeMap<AdapterId, Epoch>,
    #[serde(default)]
    learnt: Learnt,
}

pub type Directors = BTreeMap<Name, RailAddresses>;

/// From the newest assignment.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Learnt {
    pub directors: Directors,
    /// The `[[directors]]` of the configuration at that time.
    pub configured: Directors,
    /// A restored cluster asks which profiles run here.
    pub has: Vec<HeldAdapter>,
}

impl Learnt {
    /// The directors to call at startup. If two entries share a name or an address, the more recent one wins: an entry that
    /// the operator has edited since, then a learnt one, then an unchanged entry of the configuration.
    pub fn directors_to_call(&self, configured: &Directors) -> Directors {
        let edited = configured.iter().filter(|(name, rails)| self.configured.get(*name) != Some(*rails));
        let mut all = Directors::new();
        for (name, rails) in edited.chain(&self.directors).chain(configured) {
            if !all.iter().any(|(other, known)| other == name || known.a == rails.a || known.b == rails.b) {
                all.insert(name.clone(), *rails);
            }
        }
        all
    }
}

/// Whether an agent with this state directory has been attached to a cluster.
pub fn remembers_cluster(folder: &Path) -> bool {
    folder.join(FILE).exists()
}

pub fn read(folder: &Path) -> Result<(Memory, Learnt), StateError> {
    let path = folder.join(FILE);
    let text = match std::fs::read(&path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Default::default()),
        read => read.map_err(cannot("read", &path))?,
    };
    let stored = serde_json::from_slice(&text).map_err(|source| StateError::DamagedMemory { path, source })?;
    let Stored { founded, revision, epochs, learnt } = stored;
    Ok((Memory { founded, revision, epochs }, learnt))
}

/// Durable when it returns.
pub fn write(
    folder: &Path,
    (Memory { founded, revision, epochs }, learnt): (Memory, Learnt),
) -> Result<(), StateError> {
    let text =
        serde_json::to_vec(&Stored { founded, revision, epochs, learnt }).expect("all keys are numbers or names");
    Ok(replace(folder, FILE, &text)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_written_is_read() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(read(folder.path()).unwrap(), Default::default());
        let memory = Memory { founded: 5, revision: Revision(7), epochs: BTreeMap::from([(AdapterId(3), Epoch(9))]) };
        let has = vec![HeldAdapter { adapter: 3, mac: vec![2, 0, 0, 0, 0, 1], bound_since: 6, ..Default::default() }];
        let both = (memory, Learnt { directors: directors(&[("d2", 2)]), has, ..Default::default() });
        write(folder.path(), both.clone()).unwrap();
        assert_eq!(read(folder.path()).unwrap(), both);
    }

    fn directors(all: &[(&str, u8)]) -> Directors {
        let rails = |last| RailAddresses { a: [10, 71, 1, last].into(), b: [10, 72, 1, last].into() };
        all.iter().map(|(name, last)| (Name::new(*name).unwrap(), rails(*last))).collect()
    }

    #[test]
    fn learnt_and_configured_directors_are_called_and_the_more_recent_entry_wins() {
        let call = |learnt: &[(&str, u8)], now: &[(&str, u8)]| {
            let learnt = Learnt { directors: directors(learnt), configured: directors(&[("d1", 1)]), has: Vec::new() };
            learnt.directors_to_call(&directors(now))
        };
        assert_eq!(call(&[("d2", 2)], &[("d1", 1)]), directors(&[("d1", 1), ("d2", 2)]), "added");
        assert_eq!(call(&[("d1", 9)], &[("d1", 1)]), directors(&[("d1", 9)]), "readdressed");
        assert_eq!(call(&[("edge", 1)], &[("d1", 1)]), directors(&[("edge", 1)]), "renamed");
        assert_eq!(call(&[("d1", 9)], &[("d1", 5)]), directors(&[("d1", 5)]), "edited");
    }

    #[test]
    fn damage_is_named_and_kept() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join(FILE), "{").unwrap();
        assert!(matches!(read(folder.path()), Err(StateError::DamagedMemory { .. })));
    }
}
