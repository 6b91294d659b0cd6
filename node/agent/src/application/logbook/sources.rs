//! Reads the new lines of a script's output and of a unit's journal. Each read returns a little more than a ring holds at
//! most, so that the ring notices the loss.

#![expect(clippy::disallowed_methods, reason = "the agent's records")]

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use serde_json::Value;

use super::{MAX_BYTES, MAX_LINES};
use crate::application::command::query;
use crate::application::systemctl::journal_time;

pub struct Line {
    pub time: SystemTime,
    pub text: String,
}

pub struct ScriptOutput {
    path: PathBuf,
    offset: u64,
    has_gap: bool,
}

#[derive(Default)]
pub struct Journal {
    /// The cursor and the time of the last entry that was read.
    last: Option<(Value, SystemTime)>,
}

impl ScriptOutput {
    pub fn new(path: PathBuf) -> Self {
        Self { path, offset: 0, has_gap: false }
    }

    /// `with_unfinished`: also return a last line that has no newline yet.
    pub fn read(&mut self, with_unfinished: bool) -> io::Result<Vec<Line>> {
        let file = File::open(&self.path)?;
        let metadata = file.metadata()?;
        // A file that has shrunk was trimmed.
        let unread = if metadata.len() < self.offset { 0 } else { self.offset };
        let start = unread.max(metadata.len().saturating_sub(2 * MAX_BYTES as u64));
        self.has_gap |= start > unread;
        let mut bytes = vec![0; (metadata.len() - start) as usize];
        file.read_exact_at(&mut bytes, start)?;
        if !with_unfinished {
            bytes.truncate(bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1));
        }
        self.offset = start + bytes.len() as u64;
        let time = metadata.modified()?;
        let text = String::from_utf8_lossy(&bytes);
        let newest = text.lines().rev().take(MAX_LINES + 1);
        let mut lines: Vec<Line> = newest.map(|text| Line { time, text: text.to_owned() }).collect();
        lines.reverse();
        Ok(lines)
    }

    /// Whether output was skipped since the last call.
    pub fn take_gap(&mut self) -> bool {
        std::mem::take(&mut self.has_gap)
    }

    pub fn clear(&mut self) {
        _ = File::options().write(true).truncate(true).open(&self.path);
        self.offset = 0;
    }
}

impl Journal {
    pub async fn read(
        &mut self,
        unit: &str,
        since: SystemTime,
        until: Option<SystemTime>,
    ) -> Result<Vec<Line>, String> {
        let since = self.last.as_ref().map_or(since, |(_, time)| since.max(*time));
        let since = format!("--since={}", journal_time(since));
        let until = until.map(|time| format!("--until={}", journal_time(time)));
        let lines = format!("--lines={}", MAX_LINES + 1);
        let mut arguments = vec!["--quiet", "--output=json", "--output-fields=MESSAGE", "--reverse", "--unit", unit];
        arguments.extend([since.as_str(), lines.as_str()].into_iter().chain(until.as_deref()));
        Ok(self.take_new(&query("journalctl", &arguments).await?))
    }

    /// `output` has the newest entry first.
    pub(super) fn take_new(&mut self, output: &str) -> Vec<Line> {
        let is_new = |entry: &Value| self.last.as_ref().is_none_or(|(cursor, _)| entry["__CURSOR"] != *cursor);
        let entries: Vec<Value> = output.lines().flat_map(serde_json::from_str).take_while(is_new).collect();
        let mut lines = Vec::new();
        for entry in entries.iter().rev() {
            let micros = entry["__REALTIME_TIMESTAMP"].as_str().and_then(|text| text.parse().ok());
            let time = SystemTime::UNIX_EPOCH + Duration::from_micros(micros.unwrap_or_default());
            lines.extend(message(&entry["MESSAGE"]).lines().map(|text| Line { time, text: text.to_owned() }));
            self.last = Some((entry["__CURSOR"].clone(), time));
        }
        lines
    }
}

/// journalctl(1) writes a message with control characters as an array of bytes, and one above 4,096 bytes as null.
fn message(field: &Value) -> String {
    match field {
        Value::String(text) => text.clone(),
        Value::Array(numbers) => {
            let bytes: Vec<u8> = numbers.iter().filter_map(Value::as_u64).map(|byte| byte as u8).collect();
            String::from_utf8_lossy(&bytes).into_owned()
        }
        _ => "[a long message; read it with journalctl on the server]".to_owned(),
    }
}
