//! The kernel's messages during a mount. `mount` itself reports almost every failure as "wrong fs type".

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};

use rustix::fs::{Mode, OFlags};

/// The longest record of `/dev/kmsg`. A smaller buffer makes the read fail.
const RECORD: usize = 8192;
/// The number of messages that an error quotes.
const QUOTED: usize = 3;

pub struct KernelLog(File);

impl KernelLog {
    /// `None`: the log cannot be read, as in a container.
    pub fn from_now() -> Option<Self> {
        let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let mut file = File::from(rustix::fs::open("/dev/kmsg", flags, Mode::empty()).ok()?);
        file.seek(SeekFrom::End(0)).ok()?;
        Some(Self(file))
    }

    /// The last messages of this type of file system. The drivers begin them with their name, and ext4's serves ext3.
    pub fn messages_of(mut self, kind: &str) -> Option<String> {
        let driver: String = kind.trim_start_matches('v').chars().take(3).collect();
        let mut record = [0; RECORD];
        let mut messages = Vec::new();
        while let Ok(length @ 1..) = self.0.read(&mut record) {
            let text = String::from_utf8_lossy(&record[..length]);
            let message = text.lines().next().and_then(|line| line.split_once(';')).map(|(_, message)| message);
            messages.extend(message.filter(|it| it.to_lowercase().starts_with(&driver)).map(str::to_owned));
        }
        (!messages.is_empty()).then(|| messages[messages.len().saturating_sub(QUOTED)..].join("; "))
    }
}
