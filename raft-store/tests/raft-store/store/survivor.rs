//! Tests of recovery from the last store: its data is kept, it votes alone, and its numbers are ahead of the lost
//! stores'.

use std::net::Ipv4Addr;
use std::path::Path;

use openraft::storage::{RaftLogStorage, RaftLogStorageExt, RaftStateMachine};
use twinrail_proto::domain::{AdminState, Director, DirectorId, DirectorRole, Name, RailAddresses, Revision};
use twinrail_raft_store::state::{Command, Operation};
use twinrail_raft_store::store::disk::SledDisk;
use twinrail_raft_store::store::{Backup, Checks, Identity, Store, StoreError, go_on_alone};

use super::support::{entry_with, identity, log_id, open, vote};

const PARTS: [&str; 3] = ["sled", "mark", "files"];
const NOW: u64 = 2;

/// Makes a store whose log founds a cluster. None of it is known to be committed.
async fn found(path: &Path) {
    let rails = RailAddresses { a: Ipv4Addr::new(10, 1, 0, 1).into(), b: Ipv4Addr::new(10, 2, 0, 1).into() };
    let director = Director {
        name: Name::new("d1").unwrap(),
        id: identity().director,
        role: DirectorRole::Active,
        admin_state: AdminState::Enabled,
        rails,
        api_address: "d1:7400".to_owned(),
        store_id: Some("gone".to_owned()),
        server: None,
        labels: Default::default(),
        rail_mbps: None,
        description: Default::default(),
    };
    let operations = [Operation::CreateDirector(director), Operation::Found { cluster: "blue".to_owned() }];
    let entry = |(index, operation)| {
        let command = Command {
            request_id: None,
            intent: 0,
            at: 1,
            actor: "test".to_owned(),
            rules: 0,
            operation,
            premise: None,
        };
        entry_with(3, index, command)
    };
    let mut store = Store::open_directory(path, identity(), Checks::None).unwrap();
    store.log.save_vote(&vote(3)).await.unwrap();
    store.log.blocking_append((0..).zip(operations).map(entry)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_last_store_had_goes_on_alone() {
    let directory = tempfile::tempdir().unwrap();
    found(directory.path()).await;

    let survivor = go_on_alone(directory.path(), NOW).unwrap();
    assert_eq!(survivor.revision, Revision(1));
    let mut store = open(SledDisk::open(directory.path()).unwrap()).unwrap();
    assert_eq!(store.identity, identity());
    assert!(store.view.read().cluster().is_some());
    let claimed = store.view.read().directors().values().map(|it| it.value.store_id.clone()).collect::<Vec<_>>();
    assert_eq!(claimed, [Some(identity().store_id)], "it may speak for itself");
    let (applied, membership) = store.machine.applied_state().await.unwrap();
    assert!(applied > Some(log_id(100, 1_000)), "{applied:?}");
    assert_eq!(membership.membership().voter_ids().collect::<Vec<_>>(), [1]);
    let state = store.log.get_log_state().await.unwrap();
    assert_eq!((state.last_purged_log_id, state.last_log_id), (applied, applied));
    drop(store);

    // The former one is whole, and a second time changes nothing that is there.
    let former = open(SledDisk::open(&survivor.kept).unwrap()).unwrap();
    assert!(former.view.read().cluster().is_none(), "nothing was committed there");
    assert!(go_on_alone(directory.path(), NOW).unwrap().revision > Revision(1));
}

/// The power goes between any two of its steps: the store does not open with a part of it, and the next call ends what was begun.
#[tokio::test(flavor = "multi_thread")]
async fn a_recovery_that_was_cut_short_is_ended_by_the_next() {
    for steps in 0..=6 {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        found(path).await;
        // Its folder cannot be made: it gets no further than to the new store.
        let kept = path.join("before-recovery-1");
        std::os::unix::fs::symlink("/nowhere", &kept).unwrap();
        go_on_alone(path, NOW).unwrap_err();
        std::fs::remove_file(&kept).unwrap();
        std::fs::create_dir(&kept).unwrap();
        let fresh = path.join("recovered");
        let moves = PARTS.iter().flat_map(|part| {
            [(path, kept.as_path()), (&fresh, path)].map(|(from, to)| (from.join(part), to.join(part)))
        });
        moves.take(steps).for_each(|(from, to)| std::fs::rename(from, to).unwrap());

        let refused = Store::open_directory(path, identity(), Checks::None).err().map(|it| it.to_string());
        assert!(refused.is_some_and(|it| it.contains("run `twinrail cluster recover` again")), "after {steps} steps");
        assert_eq!(go_on_alone(path, NOW).unwrap().kept, kept);
        let store = Store::open_directory(path, identity(), Checks::None).unwrap();
        assert!(store.view.read().cluster().is_some(), "after {steps} steps");
    }
}

/// The same where there was no store before: what was restored is not put aside.
#[tokio::test(flavor = "multi_thread")]
async fn a_restore_that_was_cut_short_is_ended_by_the_next_start() {
    let source = tempfile::tempdir().unwrap();
    found(source.path()).await;
    go_on_alone(source.path(), NOW).unwrap();
    let backup = Store::open_directory(source.path(), identity(), Checks::None).unwrap().view.backup().unwrap();
    for cut_off in [&backup[..0], &backup[..5]] {
        let error = Backup::read(cut_off).err().expect("a part of one").to_string();
        assert!(error.contains("empty"), "{error}");
    }
    for steps in 0..=PARTS.len() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        // No directory can take the place of a link: it gets no further than to the new store.
        std::os::unix::fs::symlink("/nowhere", path.join("sled")).unwrap();
        assert!(Backup::read(&backup).unwrap().restore(path, &identity(), NOW).is_err());
        std::fs::remove_file(path.join("sled")).unwrap();
        let fresh = path.join("recovered");
        PARTS.iter().take(steps).for_each(|part| std::fs::rename(fresh.join(part), path.join(part)).unwrap());

        go_on_alone(path, NOW).unwrap();
        let store = Store::open_directory(path, identity(), Checks::None).unwrap();
        assert!(store.view.read().cluster().is_some(), "after {steps} steps");
    }
}

#[test]
fn nothing_is_made_of_a_store_without_a_state() {
    let directory = tempfile::tempdir().unwrap();
    assert!(matches!(go_on_alone(directory.path(), NOW), Err(StoreError::Empty { .. })));
    let wanted = Identity { cluster: "blue".to_owned(), director: DirectorId(1), store_id: "new".to_owned() };
    drop(Store::open_directory(directory.path(), wanted, Checks::None).unwrap());
    assert!(matches!(go_on_alone(directory.path(), NOW), Err(StoreError::Empty { .. })));
}
