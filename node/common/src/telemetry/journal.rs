//! Logging in the journal's native protocol. Each field of an event becomes a journal field, such as `TWINRAIL_PEER`.
//! Unlike `tracing-journald`, this layer also appends the fields to the message, which is all that `journalctl` shows.

use std::fmt::{self, Write as _};
use std::io::Write as _;
use std::os::unix::net::UnixDatagram;

use tracing::field::Field;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

const SOCKET: &str = "/run/systemd/journal/socket";

pub struct Journal(UnixDatagram);

impl Journal {
    /// `None` unless standard error leads to the journal.
    pub fn connect() -> Option<Self> {
        let stream = rustix::fs::fstat(std::io::stderr()).ok()?;
        std::env::var("JOURNAL_STREAM").ok().filter(|it| *it == format!("{}:{}", stream.st_dev, stream.st_ino))?;
        UnixDatagram::unbound().ok().filter(|it| it.set_nonblocking(true).is_ok()).map(Self)
    }
}

impl<S: Subscriber> Layer<S> for Journal {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let (mut entry, mut message) = (Vec::new(), String::new());
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| match (field.name(), format!("{value:?}")) {
            ("message", text) => message.insert_str(0, &text),
            (name, text) => {
                _ = write!(message, " {name}={text}");
                append(
                    &mut entry,
                    &format!("TWINRAIL_{}", name.to_uppercase().replace('.', "_")),
                    text.trim_matches('"'),
                );
            }
        });
        let priority = match *event.metadata().level() {
            Level::ERROR => "3",
            Level::WARN => "4",
            Level::INFO => "6",
            _ => "7",
        };
        for (name, value) in [("MESSAGE", message.as_str()), ("PRIORITY", priority), ("SYSLOG_IDENTIFIER", "twinrail")]
        {
            append(&mut entry, name, value);
        }
        // The socket's queue is full, or the entry is too large for it.
        if self.0.send_to(&entry, SOCKET).is_err() {
            _ = writeln!(std::io::stderr(), "<{priority}>{message}");
        }
    }
}

/// Uses the binary form, so that a value with line breaks cannot add fields.
fn append(entry: &mut Vec<u8>, name: &str, value: &str) {
    entry.extend([name.as_bytes(), b"\n", &(value.len() as u64).to_le_bytes(), value.as_bytes(), b"\n"].concat());
}
