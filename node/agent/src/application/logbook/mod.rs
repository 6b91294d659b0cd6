//! The log of each profile: the agent's steps, and the output of the service.
//!
//! ```text
//!   the agent's steps ───────────────────────────▶ a ring of steps  ─┐
//!   a script's files ── each round, and query ──┐                    ├─▶ an excerpt, in the order of time
//!   a unit's journal ── at each query ──────────┴▶ a ring of output ─┘
//! ```
//!
//! The rings are in memory. They are separate, so that a flood of output cannot displace the steps.

mod sources;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use parking_lot::Mutex;
use twinrail_failover::application::Action;
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::{LogExcerpt, LogQuery};
use twinrail_proto::grpc::v1::{LogEntry, LogSource};

use sources::{Journal, Line, ScriptOutput};

/// Beyond either limit, a ring drops its oldest lines.
const MAX_LINES: usize = 1_000;
const MAX_BYTES: usize = 128 << 10;
/// The rest of a line is dropped.
const MAX_LINE_BYTES: usize = 4_096;
/// The logs of this number of profiles are kept after they have left the server.
const MAX_DEPARTED: usize = 16;

#[derive(Default)]
pub struct Logbooks(Mutex<BTreeMap<Name, Arc<Logbook>>>);

pub struct Logbook {
    content: Mutex<Content>,
    /// Locked during a query, so that no line is added twice.
    journal: tokio::sync::Mutex<Journal>,
}

struct Content {
    /// The position of the newest line. It starts at the time in microseconds, so it also grows across restarts.
    position: u64,
    steps: Ring,
    output: Ring,
    of_start: ScriptOutput,
    of_stop: ScriptOutput,
    /// The service's unit, and since when it belongs to this profile.
    unit: Option<(String, SystemTime)>,
    departed: Option<SystemTime>,
}

#[derive(Default)]
struct Ring {
    lines: VecDeque<(u64, Line)>,
    bytes: usize,
    /// The position of the last line that was dropped.
    dropped: u64,
}

impl Logbooks {
    /// `directory` has the output of scripts.
    pub fn open(&self, profile: &Name, directory: &Path) -> Arc<Logbook> {
        let mut books = self.0.lock();
        let book = books.entry(profile.clone()).or_insert_with(|| Logbook::new(profile, directory).into()).clone();
        {
            // Another profile may have used the unit meanwhile.
            let mut content = book.content.lock();
            content.departed = None;
            content.unit = None;
        }
        let mut departures: Vec<_> = books.values().filter_map(|book| book.content.lock().departed).collect();
        departures.sort();
        if let Some(too_old) = departures.iter().nth_back(MAX_DEPARTED) {
            books.retain(|_, book| book.content.lock().departed.is_none_or(|time| time > *too_old));
        }
        book
    }

    pub async fn read(&self, query: LogQuery) -> LogExcerpt {
        let book = query.profile.parse().ok().and_then(|profile: Name| self.0.lock().get(&profile).cloned());
        let Some(book) = book else {
            let problem = "the agent has not set up an address, a mount or a service for this profile".to_owned();
            return LogExcerpt { problem, position: query.after, ..LogExcerpt::default() };
        };
        let problem = book.collect_journal().await.err().unwrap_or_default();
        let mut content = book.content.lock();
        content.collect_files(false);
        LogExcerpt { problem, ..content.excerpt(query.after, query.limit as usize) }
    }
}

impl Logbook {
    fn new(profile: &Name, directory: &Path) -> Self {
        let content = Content {
            position: SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64,
            steps: Ring::default(),
            output: Ring::default(),
            of_start: ScriptOutput::new(super::logs::path(directory, profile, "start")),
            of_stop: ScriptOutput::new(super::logs::path(directory, profile, "stop")),
            unit: None,
            departed: None,
        };
        Self { content: Mutex::new(content), journal: Default::default() }
    }

    /// Records a step of the agent, after the output that has preceded it.
    pub fn note(&self, text: impl Into<String>) {
        let content = &mut *self.content.lock();
        content.collect_files(true);
        content.steps.push(&mut content.position, Line { time: SystemTime::now(), text: text.into() });
    }

    /// A line of a script gets the time of the file's last change, so the files are also read when nobody asks.
    pub fn collect_output(&self) {
        self.content.lock().collect_files(false);
    }

    /// Call this before the action, because each run of a script replaces the output of the previous one.
    pub fn note_action(&self, action: Action, has_service: bool) {
        self.note(match action {
            Action::Start => "starting the service",
            Action::Stop { .. } | Action::Remove { .. } if has_service => "stopping the service",
            Action::Fence if has_service => "stopping the service, because it may no longer run on this server",
            Action::Leave => "the profile has left this server",
            _ => return,
        });
        let mut content = self.content.lock();
        match action {
            Action::Start => content.of_start.clear(),
            Action::Leave => content.departed = Some(SystemTime::now()),
            _ => content.of_stop.clear(),
        }
    }

    pub fn follow_unit(&self, unit: Option<String>, since: SystemTime) {
        let followed = &mut self.content.lock().unit;
        if followed.as_ref().map(|(name, _)| name) != unit.as_ref() {
            *followed = unit.map(|name| (name, since));
        }
    }

    async fn collect_journal(&self) -> Result<(), String> {
        let mut journal = self.journal.lock().await;
        let Some((unit, since)) = self.content.lock().unit.clone() else { return Ok(()) };
        let until = self.content.lock().departed;
        let lines = journal.read(&unit, since, until).await?;
        self.content.lock().add_output(lines);
        Ok(())
    }
}

impl Content {
    fn collect_files(&mut self, with_unfinished: bool) {
        let mut lines = self.of_start.read(with_unfinished).unwrap_or_default();
        lines.extend(self.of_stop.read(with_unfinished).unwrap_or_default());
        if self.of_start.take_gap() | self.of_stop.take_gap() {
            self.position += 1;
            self.output.dropped = self.position;
        }
        // The time of a file is coarse, and must not put output before the step that caused it.
        if let Some((_, step)) = self.steps.lines.back() {
            lines.iter_mut().for_each(|line| line.time = line.time.max(step.time));
        }
        self.add_output(lines);
    }

    fn add_output(&mut self, lines: Vec<Line>) {
        lines.into_iter().for_each(|line| self.output.push(&mut self.position, line));
    }

    fn excerpt(&self, after: u64, limit: usize) -> LogExcerpt {
        let mut found = Vec::new();
        for (ring, source) in [(&self.steps, LogSource::Twinrail), (&self.output, LogSource::Service)] {
            let later = ring.lines.iter().filter(|(position, _)| *position > after);
            found.extend(later.map(|(position, line)| (line.time, *position, source, &line.text)));
        }
        found.sort();
        let omitted = found.len().saturating_sub(limit);
        let entries = found.into_iter().skip(omitted).map(|(time, _, source, text)| LogEntry {
            time: Some(time.into()),
            source: source.into(),
            text: text.clone(),
        });
        LogExcerpt {
            entries: entries.collect(),
            position: self.position,
            truncated: omitted > 0 || self.steps.dropped.max(self.output.dropped) > after,
            problem: String::new(),
        }
    }
}

impl Ring {
    fn push(&mut self, position: &mut u64, mut line: Line) {
        if line.text.len() > MAX_LINE_BYTES {
            line.text.replace_range(line.text.floor_char_boundary(MAX_LINE_BYTES).., " [truncated]");
        }
        line.text.shrink_to_fit();
        *position += 1;
        self.bytes += line.text.len();
        self.lines.push_back((*position, line));
        while (self.bytes > MAX_BYTES || self.lines.len() > MAX_LINES)
            && let Some((dropped, line)) = self.lines.pop_front()
        {
            self.bytes -= line.text.len();
            self.dropped = self.dropped.max(dropped);
        }
    }
}
