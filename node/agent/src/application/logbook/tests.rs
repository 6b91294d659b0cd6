use std::io::Write;

use super::*;
use crate::application::logs;

struct Shop {
    directory: tempfile::TempDir,
    books: Logbooks,
    book: Arc<Logbook>,
    position: u64,
}

impl Shop {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let books = Logbooks::default();
        let book = books.open(&"shop".parse().unwrap(), directory.path());
        Self { directory, books, book, position: 0 }
    }

    fn start(&self) -> std::fs::File {
        self.book.note_action(Action::Start, false);
        logs::open(&self.directory.path().join("shop.start.log")).unwrap()
    }

    async fn next(&mut self) -> LogExcerpt {
        let excerpt = self.books.read(LogQuery { profile: "shop".into(), after: self.position, limit: 1_000 }).await;
        self.position = excerpt.position;
        excerpt
    }

    async fn next_texts(&mut self) -> Vec<String> {
        self.next().await.entries.into_iter().map(|entry| entry.text).collect()
    }
}

#[tokio::test]
async fn a_follower_gets_each_line_once_and_the_output_of_a_crash_outlasts_the_restart() {
    let mut shop = Shop::new();
    let mut output = shop.start();
    output.write_all(b"  max_restarts <b>\x1b[1m\xff\nout of").unwrap();
    assert_eq!(shop.next_texts().await, ["starting the service", "  max_restarts <b>\x1b[1m\u{fffd}"]);
    output.write_all(b" memory").unwrap();
    shop.start().write_all(b"ready\n").unwrap();
    assert_eq!(shop.next_texts().await, ["out of memory", "starting the service", "ready"]);
    assert_eq!(shop.next_texts().await, [""; 0]);
}

#[tokio::test]
async fn a_flood_is_bounded_and_displaces_no_step() {
    let mut shop = Shop::new();
    shop.start().write_all(format!("{}\n", "€".repeat(1_500)).repeat(200).as_bytes()).unwrap();
    let excerpt = shop.next().await;
    assert!(excerpt.truncated && excerpt.entries[0].source() == LogSource::Twinrail);
    assert!(excerpt.entries[1..].iter().map(|entry| entry.text.len()).sum::<usize>() <= MAX_BYTES);
    assert!(!shop.next().await.truncated);
}

#[tokio::test]
async fn what_a_long_line_costs_is_marked() {
    let mut shop = Shop::new();
    shop.start().write_all(format!("before\n{}\n", "x".repeat(3 * MAX_BYTES)).as_bytes()).unwrap();
    let excerpt = shop.next().await;
    assert!(excerpt.truncated && excerpt.entries[1].text.ends_with("x [truncated]"));
}

#[tokio::test]
async fn only_the_last_departures_are_kept() {
    let mut shop = Shop::new();
    for number in 0..2 * MAX_DEPARTED {
        shop.books
            .open(&format!("p{number}").parse().unwrap(), shop.directory.path())
            .note_action(Action::Leave, false);
    }
    assert_eq!(shop.books.0.lock().len(), MAX_DEPARTED + 2);
    assert_eq!(shop.next().await.problem, "");
}

#[test]
fn journal_entries_of_the_same_time_are_read_once() {
    let entry =
        |cursor, message| format!(r#"{{"__CURSOR":"{cursor}","__REALTIME_TIMESTAMP":"7","MESSAGE":{message}}}"#);
    let entries = [entry(3, "[27,104,105]"), entry(2, r#""b\nc""#), entry(1, r#""a""#)];
    let mut journal = Journal::default();
    let mut read =
        |from: usize| Vec::from_iter(journal.take_new(&entries[from..].join("\n")).into_iter().map(|line| line.text));
    assert_eq!(read(1), ["a", "b", "c"]);
    assert_eq!(read(0), ["\x1bhi"]);
}
