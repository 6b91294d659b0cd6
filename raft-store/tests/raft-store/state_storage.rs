//! Managed volumes and snapshots, with a model of the leader and of an array.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use twinrail_proto::domain::{JobKind, LunNumber, MoveProblem, Name, Origin, Profile, VolumeStep};
use twinrail_raft_store::state::{JobStep, Operation, StepResult, StorageChange};

use super::state_support::{CLUSTER, Cluster};

/// `db` has written to its volume, `db-data-0`.
const SITE: &str = "
    update-san fast d1=fc0 d2=fc0 driver=tgt
    san plain d1=fc1
    pool more wwn=50:00:00:00:00:00:01:00-50:00:00:00:00:00:01:ff
    profile db vnic:eth0=prod,macs vhba:hba0=fast,more vhba:hba1=plain,more mount=data:hba0:1GiB
    profile other vnic:eth0=prod,macs,vlan=20 vhba:hba0=fast,more
";

/// A volume on the array. `data` stands for its contents.
#[derive(Clone, Default)]
struct Stored {
    data: u32,
    initiator: Option<String>,
    lun: u32,
}

struct Site {
    cluster: Cluster,
    array: BTreeMap<Name, Stored>,
    /// The source of new contents, LUNs and times.
    counter: u32,
}

/// What becomes of one of the leader's steps.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Fate {
    Works,
    /// The driver does its work, and the leader dies before it records that.
    IsLost,
    /// The driver does its work, and still reports a failure.
    Fails,
}

impl Site {
    fn new() -> Self {
        let mut site = Self { cluster: Cluster::new(&format!("{CLUSTER}{SITE}")), array: BTreeMap::new(), counter: 0 };
        site.settle();
        site.run("bind db s1 *=d1");
        let lun = site.array[&name("db-data-0")].lun;
        site.run(&format!("write db/hba0 {lun} naa.61"));
        site.write();
        site
    }

    /// Lines are separated by semicolons. `settle` lets the leader finish its work.
    fn run(&mut self, lines: &str) {
        for line in lines.split("; ").filter(|line| !line.is_empty()) {
            if line == "settle" { self.settle() } else { self.cluster.run(line) }
        }
    }

    fn profile(&self, profile: &str) -> Option<&Profile> {
        self.cluster.state.profiles().get(&name(profile)).map(|stored| &stored.value)
    }

    fn data_of(&self, profile: &str) -> Option<u32> {
        Some(self.array.get(&self.profile(profile)?.storage.volumes.get(&name("data"))?.volume)?.data)
    }

    /// The application of `db` changes its data.
    fn write(&mut self) {
        self.counter += 1;
        let attachment = self.profile("db").and_then(|db| db.storage.volumes.get(&name("data"))).cloned();
        if let Some(stored) = attachment.and_then(|attachment| self.array.get_mut(&attachment.volume)) {
            stored.data = self.counter;
        }
    }

    fn settle(&mut self) {
        let steps = (0..100).take_while(|_| self.step(0, Fate::Works)).count();
        assert!(steps < 100, "the work does not end");
    }

    fn commit(&mut self, change: StorageChange) {
        let mut command = self.cluster.command(&format!("recall at={}", self.counter));
        command.operation = Operation::ChangeStorage(change);
        // The state may refuse a step that is not due.
        _ = self.cluster.apply(&command);
        assert_eq!(self.cluster.state.validate(), Ok(()));
    }

    /// Takes one of the possible steps. Returns whether there was any.
    fn step(&mut self, choice: usize, fate: Fate) -> bool {
        self.counter += 1;
        let state = self.cluster.state.clone();
        let volumes = state.volumes().iter().filter_map(|(volume, it)| Some((volume, Some(it.next_step()?))));
        let jobs = state.profiles().iter().filter(|(_, it)| it.value.storage.job.is_some()).map(|(it, _)| (it, None));
        let steps: Vec<_> = volumes.chain(jobs).collect();
        let Some((subject, step)) = steps.get(choice % steps.len().max(1)) else { return false };
        let subject = (*subject).clone();
        let problem = MoveProblem { reason: "REASON_DRIVER_FAILED".to_owned(), text: "it failed".to_owned() };
        let change = match step {
            Some(step) => {
                let result = self.call_driver(&subject, step);
                let result = if fate == Fate::Fails { StepResult::Failed(problem) } else { result };
                StorageChange::RecordStep { volume: subject, result }
            }
            None => {
                let step = self.advance(&subject);
                let task = state.profiles()[&subject].value.storage.job.as_ref().unwrap().task;
                let step = if fate == Fate::Fails { JobStep::Abandon(problem) } else { step };
                StorageChange::AdvanceJob { profile: subject, task, step }
            }
        };
        if fate != Fate::IsLost {
            self.commit(change);
        }
        true
    }

    /// Panics where a real driver would refuse the call.
    fn call_driver(&mut self, volume: &Name, step: &VolumeStep) -> StepResult {
        let exists = StepResult::Exists { bytes: self.cluster.state.volumes()[volume].wanted_bytes };
        match step {
            VolumeStep::Create => _ = self.array.entry(volume.clone()).or_default(),
            VolumeStep::Copy { source } => {
                let data = self.array.get(volume).or(self.array.get(source)).expect("the source exists").data;
                self.array.entry(volume.clone()).or_insert(Stored { data, ..Default::default() });
            }
            VolumeStep::Grow => assert!(self.array.contains_key(volume)),
            VolumeStep::Map { initiator } => {
                let stored = self.array.get_mut(volume).expect("the volume exists");
                if stored.initiator.is_none() {
                    *stored = Stored { initiator: Some(initiator.clone()), lun: self.counter, ..*stored };
                }
                assert_eq!(stored.initiator.as_ref(), Some(initiator), "{volume} would have two initiators");
                let lun = LunNumber::new(stored.lun).unwrap();
                return StepResult::Mapped { initiator: initiator.clone(), lun, is_visible_to_all: true };
            }
            VolumeStep::Unmap { initiator } => {
                self.array.get_mut(volume).and_then(|stored| stored.initiator.take_if(|it| it == initiator));
                return StepResult::Unmapped { initiator: initiator.clone() };
            }
            VolumeStep::Delete => {
                assert!(
                    self.array.remove(volume).is_none_or(|stored| stored.initiator.is_none()),
                    "{volume} is mapped"
                );
                return StepResult::Deleted;
            }
        }
        exists
    }

    fn advance(&mut self, profile: &Name) -> JobStep {
        let stored = &self.cluster.state.profiles()[profile];
        let (storage, if_match) = (&stored.value.storage, stored.modified);
        let job = storage.job.as_ref().unwrap();
        let is_interrupted = job.volumes.values().any(|part| self.array.contains_key(part));
        match job.kind {
            JobKind::Snapshot { attempts } if attempts == 0 || is_interrupted => JobStep::Attempt,
            JobKind::Snapshot { .. } => {
                for (mount, part) in &job.volumes {
                    let data = self.array[&storage.volumes[mount].volume].data;
                    self.array.insert(part.clone(), Stored { data, ..Default::default() });
                }
                let bytes = job.volumes.keys().map(|mount| (mount.clone(), storage.volumes[mount].bytes)).collect();
                JobStep::Complete { bytes, pause_ms: 1, if_match }
            }
            JobKind::Restore { halted_since: None } => JobStep::Halt,
            JobKind::Restore { .. } => JobStep::Switch { if_match },
        }
    }

    fn contents(&self) -> BTreeSet<u32> {
        self.array.values().map(|stored| stored.data).collect()
    }
}

fn name(text: &str) -> Name {
    text.parse().unwrap()
}

#[test]
fn a_refusal_names_its_cause() {
    const TAKEN: &str = "snapshot db s; settle";
    for (before, line, cause) in [
        ("", "update-profile db mount=data:hba0:512MiB", "cannot shrink"),
        ("", "update-profile db mount=data:hba0:7", "another disk"),
        ("update-profile other mount=data:hba0:200", "update-profile other mount=data:hba0:1GiB", "another disk"),
        ("", "update-profile db mount=data:hba1:1GiB", "needs a vHBA there"),
        ("", "update-profile db mount=data:hba0:1GiB mount=log:hba1:1GiB", "has no driver"),
        ("update-profile db mount=data:hba0:1GiB mount=log:hba1:1", "snapshot db s", "covers all mounts"),
        ("update-profile db mount=data:hba0:1GiB mount=log:hba0:1GiB", "snapshot db s", "is not ready"),
        ("snapshot db s", "snapshot db t", "is taking the snapshot 's'"),
        ("snapshot db s", "update-profile db mount=data:hba0:2GiB", "is taking the snapshot 's'"),
        (TAKEN, "snapshot db s", "already has a snapshot"),
        (TAKEN, "restore db t", "snapshot 't'"),
        (TAKEN, "clone db s test", "the original is on the native VLAN"),
        (TAKEN, "clone db s test force", "the original is on the native VLAN"),
        (TAKEN, "clone db s test vlan=20", "would reach profile 'other'"),
        ("snapshot db s; settle; lan twin d1=lan0", "clone db s test lan=twin", "the original is on"),
        ("snapshot db s; settle; clone db s test vlan=9", "delete-snapshot db s", "is being copied"),
        (
            "snapshot db s; settle; clone db s test vlan=9",
            "update-profile test mount=data:hba0:1GiB",
            "its own network",
        ),
        ("", "delete-volume db-data-0", "belongs to the mount 'data'"),
        // The server has not unmounted it yet.
        ("update-profile db", "delete-volume db-data-0", "belongs to the mount 'data'"),
        ("", "attach-volume db-data-0 other data", "belongs to the mount 'data'"),
        ("", "delete-volume foreign", "volume 'foreign'"),
    ] {
        let mut site = Site::new();
        site.run(before);
        let rejection = site.cluster.tell(line).expect_err(line).to_string();
        assert!(rejection.contains(cause), "{line}: {rejection}");
    }
}

#[test]
fn a_restore_keeps_the_replaced_data_and_a_clone_has_its_own() {
    let mut site = Site::new();
    let old = site.data_of("db");
    site.run("snapshot db s; settle");
    site.write();
    let new = site.data_of("db");
    site.run("restore db s; settle");
    assert_eq!(site.data_of("db"), old);
    let kept = site.profile("db").unwrap().storage.snapshots.keys().next().unwrap().clone();
    site.run(&format!("clone db {kept} test vlan=9; settle"));
    site.write();
    assert_eq!(site.data_of("test"), new);
    let (db, test) = (site.profile("db").unwrap(), site.profile("test").unwrap());
    assert_ne!(db.vhbas[&name("hba0")].wwpn, test.vhbas[&name("hba0")].wwpn);
    assert_ne!(db.vnics[&name("eth0")].mac, test.vnics[&name("eth0")].mac);
    assert!(test.application.settings.own_network && !test.storage.volumes[&name("data")].is_new);
}

#[test]
fn the_volume_of_a_deleted_profile_can_serve_another() {
    let mut site = Site::new();
    let data = site.data_of("db");
    site.run("release db; complete db .; delete-profile db; attach-volume db-data-0 other data; settle");
    assert_eq!(site.data_of("other"), data);
}

/// None of them may delete data.
const LINES: [&str; 17] = [
    "snapshot db s",
    "snapshot db t",
    "restore db s",
    "restore db t",
    "clone db s test vlan=9",
    "restore test s",
    "delete-profile test",
    "update-profile db mount=data:hba0:2GiB",
    "update-profile db mount=data:hba0:2GiB mount=log:hba0:1GiB",
    "update-profile db",
    "release db",
    "complete db .",
    "delete-profile db",
    "attach-volume db-data-0 other data",
    "update-profile other",
    "batch update-profile other | source=file listed=profiles/db,profiles/other",
    "batch update-profile other | source=file listed=profiles/other prune",
];

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, rng_seed: RngSeed::Fixed(113), ..Default::default() })]

    #[test]
    fn no_failure_loses_data_or_leaves_an_unlisted_volume(
        events in prop::collection::vec((0..2 * LINES.len(), 0..8usize, 0..6u8), 0..60),
    ) {
        let mut site = Site::new();
        for (line, choice, luck) in events {
            let contents = site.contents();
            match LINES.get(line) {
                Some(line) if line.starts_with("complete") && site.profile("db").is_none_or(|db| db.binding.is_none()) => {}
                Some(line) => _ = site.cluster.tell(&format!("{line} at={}", site.counter)),
                None => _ = site.step(choice, match luck { 0 => Fate::IsLost, 1 => Fate::Fails, _ => Fate::Works }),
            }
            let volumes = site.cluster.state.volumes();
            prop_assert!(site.array.keys().all(|volume| volumes.contains_key(volume)));
            let is_promised = |volume: &Name| !volumes[volume].is_doomed;
            let promised: BTreeSet<u32> = site.array.iter().filter(|it| is_promised(it.0)).map(|it| it.1.data).collect();
            prop_assert!(contents.is_subset(&promised), "{contents:?} became {promised:?}");
        }
        site.settle();
        for (volume, record) in site.cluster.state.volumes() {
            let exists = record.bytes > 0 || record.origin == Origin::Snapshot;
            prop_assert!(!exists || site.array.contains_key(volume), "{volume} is missing");
            prop_assert_eq!(site.array.get(volume).and_then(|it| it.initiator.as_ref()), record.wanted_initiator.as_ref());
        }
    }
}
