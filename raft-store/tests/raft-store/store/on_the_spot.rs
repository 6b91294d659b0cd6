//! A store whose blocking work is done by tasks, for simulated disks.

use std::sync::Arc;

use openraft::storage::RaftLogStorage;
use tokio::sync::Semaphore;
use twinrail_raft_store::store::disk::ChaosDisk;
use twinrail_raft_store::store::{Checks, Settle, Store, Workers};

use super::support::{append, contents, identity, open, vote};

/// A disk that settles as often as it is told to.
fn settles() -> (Arc<Semaphore>, Settle) {
    let permits = Arc::new(Semaphore::new(0));
    let settle = permits.clone();
    let settle: Settle = Arc::new(move || {
        let permits = settle.clone();
        Box::pin(async move { permits.acquire().await.expect("it is never closed").forget() })
    });
    (permits, settle)
}

/// Lets every task come as far as it can.
async fn others_run() {
    for _ in 0..100 {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn nothing_is_acknowledged_before_the_disk_has_settled() {
    let (disk, (permits, settle)) = (ChaosDisk::new(), settles());
    let workers = Workers::OnTheSpot(settle);
    let store = Store::open_with(Arc::new(disk.clone()), identity(), Checks::EveryApply, workers).unwrap();
    let (mut log, before) = (store.log.clone(), disk.written());
    let saving = tokio::spawn(async move { log.save_vote(&vote(3)).await });
    others_run().await;
    assert!(disk.written() > before && !saving.is_finished(), "it is written, and may still be lost");
    permits.add_permits(1);
    saving.await.unwrap().unwrap();
}

#[tokio::test]
async fn a_store_that_was_dropped_is_found_as_it_was() {
    let (disk, (permits, settle)) = (ChaosDisk::new(), settles());
    permits.add_permits(100);
    let workers = Workers::OnTheSpot(settle);
    let mut store = Store::open_with(Arc::new(disk.clone()), identity(), Checks::EveryApply, workers).unwrap();
    store.log.save_vote(&vote(2)).await.unwrap();
    append(&mut store.log, 2, 0..20).await.unwrap();
    let kept = contents(&mut store.log).await;
    drop(store);
    let mut found = open(disk).unwrap();
    assert_eq!(contents(&mut found.log).await, kept);
}
