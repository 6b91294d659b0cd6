//! Ends a test program in which a test hangs, and prints what the machine's processes wait for.

use std::io::Write;
use std::process::Command;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

use super::{janitor, shell};

/// The number of seconds that a test may take. Without it, there is no limit.
const LIMIT_VARIABLE: &str = "TWINRAIL_LAB_LIMIT_S";
const TEARS_DOWN_WITHIN: Duration = Duration::from_secs(30);
/// As after a failed test.
const EXIT_STATUS: i32 = 101;
/// The threads that are blocked or stopped, and then the test program's own threads and children. It reads no command
/// lines, because that can block too.
const LIST_PROCESSES: &str = r#"
ps -eLo pid,stat,etimes,wchan:30,comm | awk 'NR == 1 || $2 ~ /^[DT]/'
ps -Lo pid,stat,etimes,wchan:30,comm --pid "$0"
ps -o pid,stat,etimes,wchan:30,comm --ppid "$0"
"#;

/// Watches the current test until it is dropped.
pub struct Watchdog {
    _alive: Sender<()>,
}

impl Watchdog {
    pub fn start() -> Option<Self> {
        let limit = Duration::from_secs(std::env::var(LIMIT_VARIABLE).ok()?.parse().ok()?);
        let test = std::thread::current().name().unwrap_or_default().to_owned();
        let (alive, ended) = channel();
        std::thread::spawn(move || {
            if ended.recv_timeout(limit) == Err(RecvTimeoutError::Timeout) {
                abort(&test, limit);
            }
        });
        Some(Self { _alive: alive })
    }
}

/// The report has the form of a failed test, so that the summary repeats it. `eprintln!` would be captured.
fn abort(test: &str, limit: Duration) -> ! {
    let processes = shell::run(Command::new("sh").args(["-c", LIST_PROCESSES, &std::process::id().to_string()]));
    let processes = processes.unwrap_or_else(|error| format!("{error:#}"));
    let report =
        format!("\nfailures:\n---- {test} stdout ----\nHang: no end after {limit:?}\n{processes}\nfailures:\n");
    _ = std::io::stderr().write_all(report.as_bytes());
    std::thread::spawn(janitor::tear_down_all);
    std::thread::sleep(TEARS_DOWN_WITHIN);
    std::process::exit(EXIT_STATUS)
}
