//! The files of events. Each day has a file, with one line of JSON for each event that was recorded on that day. The
//! replicated state keeps only the latest few hundred.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Write};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{Severity, UnixMillis};

use super::{Query, create_directory, keep_newest, numbered_files, read_text};

const DAY: UnixMillis = 86_400_000;
/// Today, and 30 whole days.
const FILES: usize = 31;
/// Further events of the day are dropped. That is about 30,000.
const MAX_FILE_BYTES: u64 = 8 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    Change,
    Move,
    Failover,
    Problem(Severity),
}

/// A problem is recorded when it opens, and again when it spreads or clears.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Event {
    pub time: UnixMillis,
    pub end: Option<UnixMillis>,
    /// The problem has left the list without clearing, so its end is a guess.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_lapsed: bool,
    pub kind: Kind,
    /// The problem, the failover, or the resource that was changed.
    pub resource: String,
    pub text: String,
    /// Resource names.
    pub concerns: BTreeSet<String>,
}

pub struct Journal(pub PathBuf);

impl Event {
    /// `end`: the last time at which the event is known to have lasted.
    pub fn matches(&self, query: &Query, end: UnixMillis) -> bool {
        self.time < query.until && end >= query.since && !self.concerns.is_disjoint(&query.resources)
    }
}

impl Journal {
    pub fn append(&self, events: &[Event], now: UnixMillis) -> io::Result<()> {
        if events.is_empty() {
            return Ok(());
        }
        create_directory(&self.0)?;
        let mut file = File::options().create(true).append(true).open(self.0.join((now / DAY).to_string()))?;
        if file.metadata()?.len() >= MAX_FILE_BYTES {
            return Err(io::Error::other("today's file of events is full"));
        }
        // Each line begins with its break, because a power cut may have torn the previous one.
        let lines = events.iter().map(|event| serde_json::to_string(event).map(|line| format!("\n{line}")));
        file.write_all(lines.collect::<Result<String, _>>()?.as_bytes())?;
        file.sync_data()?;
        keep_newest(&self.0, FILES)
    }

    /// An event is never recorded before it has happened, so earlier days are not read.
    pub fn read(&self, query: &Query) -> Vec<Event> {
        let mut events = Vec::new();
        for day in numbered_files(&self.0).into_iter().filter(|day| u64::from(*day) >= query.since / DAY) {
            let text = read_text(&self.0, day);
            let lines = text.lines().filter(|line| query.resources.iter().any(|resource| line.contains(resource)));
            let found = lines.flat_map(serde_json::from_str::<Event>);
            let found = found.filter(|event| event.matches(query, event.end.unwrap_or(event.time)));
            events.extend(found.map(|event| Event { concerns: BTreeSet::new(), ..event }));
        }
        events
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_finds_the_events_of_its_resources_that_overlap_its_period() {
        let directory = tempfile::tempdir().unwrap();
        let journal = Journal(directory.path().to_owned());
        let stored = r#"{"time":1,"end":172800005,"kind":{"problem":"critical"},"resource":"problems/p-1","text":"long","concerns":["profiles/db"]}"#;
        std::fs::write(directory.path().join("2"), format!("{stored}\n{{\"time\":17,\"concerns\":[\"profiles/db"))
            .unwrap();
        let change = |time, text: &str, resource: &str| {
            let (text, concerns) = (text.to_owned(), [resource.to_owned()].into());
            Event {
                time,
                end: None,
                has_lapsed: false,
                kind: Kind::Change,
                resource: resource.to_owned(),
                text,
                concerns,
            }
        };
        let events = [
            change(DAY, "within", "profiles/db"),
            change(DAY, "of another", "profiles/db-2"),
            change(DAY - 1, "before", "profiles/db"),
            change(DAY + 9, "after", "profiles/db"),
        ];
        journal.append(&events, 2 * DAY).unwrap();
        let (profile, resources) = ("db".parse().unwrap(), ["profiles/db".to_owned()].into());
        let found = journal.read(&Query { profile, tier: 0, since: DAY, until: DAY + 9, resources });
        assert_eq!(found.iter().map(|event| &event.text).collect::<Vec<_>>(), ["long", "within"]);
    }
}
