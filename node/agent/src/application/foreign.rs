//! Work on files that others own, such as an application's script. Their file server may stop answering, which must
//! block neither the agent's runtime nor its exit. `clippy.toml` keeps such calls out of the other modules.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::{Builder, Runtime};

const ANSWERS_WITHIN: Duration = Duration::from_secs(5);

/// It only lends its threads. It is never dropped, so nothing waits for one that is blocked.
static POOL: LazyLock<Runtime> =
    LazyLock::new(|| Builder::new_current_thread().build().expect("a runtime without drivers needs no resources"));
/// By subject. A thread holds the lock, so a subject that hangs costs only one thread.
static TURNS: Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<()>>>> = Mutex::new(BTreeMap::new());

/// `subject` names the files in the error. After a timeout, the work may still be done later.
pub async fn run<T: Send + 'static>(subject: String, work: impl FnOnce() -> T + Send + 'static) -> Result<T, String> {
    let turn = TURNS.lock().entry(subject.clone()).or_default().clone();
    let done = async {
        let turn = turn.lock_owned().await;
        POOL.spawn_blocking(move || (work(), drop(turn)).0).await.expect("the work does not panic")
    };
    let silent = |_| format!("the file system of {subject} does not answer");
    tokio::time::timeout(ANSWERS_WITHIN, done).await.map_err(silent)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_subject_that_hangs_gets_no_second_thread_and_delays_no_other() {
        let (release, released) = mpsc::channel::<()>();
        let hung = run("a".to_owned(), move || released.recv()).await;
        assert_eq!(hung.unwrap_err(), "the file system of a does not answer");
        assert!(run("a".to_owned(), || unreachable!("a second thread")).await.is_err());
        tokio::time::resume();
        assert_eq!(run("b".to_owned(), || 1).await, Ok(1));
        drop(release);
        assert_eq!(run("a".to_owned(), || 2).await, Ok(2));
    }
}
