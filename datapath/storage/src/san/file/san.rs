use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use arc_swap::ArcSwap;
use twinrail_datapath::Nanos;
use twinrail_proto::domain::Wwn;

use super::config::FileSanConfig;
use super::error::FileSanError;
use super::nexus::Nexus;
use super::queue::{Arrival, Job};
use super::session::FileSession;
use super::unit::LogicalUnit;
use super::worker::Worker;
use crate::lock;
use crate::san::{Character, Identity, San, Session, SessionEnd, array_named};
use crate::scsi::{Lun, Response, Sense, SenseCode};

/// LUNs that one WWPN may be shown. A REPORT LUNS of all of them has 2 KiB.
const LUNS: usize = 256;

/// For each WWPN its LUNs, by number, and the disk behind each.
type Masks = BTreeMap<Wwn, Mask>;
type Mask = BTreeMap<u16, String>;

/// A SAN of files. A clone is the same one; its threads end with the last clone and the last session.
#[derive(Clone)]
pub struct FileSan {
    shared: Arc<Shared>,
}

/// What all sessions see.
pub(super) struct Shared {
    disks: BTreeMap<String, Worker>,
    masks: ArcSwap<Masks>,
    logins: Mutex<BTreeMap<Identity, Arc<Nexus>>>,
    memory: Mutex<Memory>,
}

/// What every LUN was last, also those that are not shown any more.
struct Memory {
    luns: Masks,
    /// Changes with each LUN that becomes another disk.
    number: u32,
}

impl FileSan {
    /// Opens, locks and, where they are missing, makes the files.
    pub fn open(config: &FileSanConfig) -> Result<Self, FileSanError> {
        check_names(config)?;
        check_masks(&config.masks, |name| config.disks.iter().any(|disk| disk.name == name))?;
        let mut disks = BTreeMap::new();
        for disk in &config.disks {
            let worker = Worker::start(&disk.name, LogicalUnit::open(disk)?);
            let failure = |source| FileSanError::Thread { name: disk.name.clone(), source };
            disks.insert(disk.name.clone(), worker.map_err(failure)?);
        }
        let masks = ArcSwap::from_pointee(config.masks.clone());
        let memory = Mutex::new(Memory { luns: config.masks.clone(), number: rand::random() });
        Ok(Self { shared: Arc::new(Shared { disks, masks, logins: Mutex::default(), memory }) })
    }

    /// Shows other LUNs. Those who are logged in learn of it by a unit attention; what waits for a disk that is not shown to
    /// them any more is not executed. Where a LUN gets another disk their session ends: what was sent for the former one must not reach it.
    pub fn set_masks(&self, masks: Masks) -> Result<(), FileSanError> {
        check_masks(&masks, |name| self.shared.disks.contains_key(name))?;
        let new = Arc::new(masks);
        let logins = lock(&self.shared.logins);
        let changed = lock(&self.shared.memory).learn(&new);
        for nexus in logins.iter().filter(|(identity, _)| changed.contains(&identity.wwpn)).map(|it| it.1) {
            nexus.end(SessionEnd::Closed);
        }
        let old = self.shared.masks.swap(Arc::clone(&new));
        for identity in logins.keys() {
            let (before, after) = (old.get(&identity.wwpn), new.get(&identity.wwpn));
            if before != after {
                self.shared.change(*identity, before, after);
            }
        }
        Ok(())
    }
}

impl San for FileSan {
    fn character(&self) -> Character {
        let disks = self.shared.disks.len();
        Character {
            shared_between_machines: false,
            login_fences: true,
            description: format!("{disks} disks in files of this machine; not shared between machines or processes"),
        }
    }

    fn log_in(&self, identity: Identity, _since: Nanos, _now: Nanos) -> Result<Box<dyn Session>, SessionEnd> {
        if !self.shared.masks.load().contains_key(&identity.wwpn) {
            return Err(SessionEnd::Denied(format!("no LUNs are mapped to {}", identity.wwpn)));
        }
        let nexus = Nexus::new(identity).map_err(|error| SessionEnd::Unavailable(error.to_string()))?;
        let nexus = Arc::new(nexus);
        self.shared.admit(&nexus);
        Ok(Box::new(FileSession::new(Arc::clone(&self.shared), nexus)))
    }

    fn array(&self, _wwpn: Wwn) -> u32 {
        array_named(&lock(&self.shared.memory).number.to_be_bytes())
    }
}

impl Shared {
    /// Ends the former login of this identity, and answers the new one when every disk has finished with it. All disks,
    /// not only those that it is shown: the former one may have been shown others.
    fn admit(&self, nexus: &Arc<Nexus>) {
        // Held to the end, so that two logins come to all disks in the same order.
        let mut logins = lock(&self.logins);
        if let Some(former) = logins.insert(nexus.identity, Arc::clone(nexus)) {
            former.end(SessionEnd::Replaced);
        }
        if self.disks.is_empty() {
            nexus.logged_in();
        }
        let arrival = Arc::new(Arrival::new(Arc::clone(nexus), self.disks.len()));
        for disk in self.disks.values() {
            disk.queue.push(Job::Arrival(Arc::clone(&arrival)));
        }
    }

    /// A session is over.
    pub fn forget(&self, nexus: &Arc<Nexus>) {
        let mut logins = lock(&self.logins);
        if logins.get(&nexus.identity).is_some_and(|it| Arc::ptr_eq(it, nexus)) {
            logins.remove(&nexus.identity);
            for disk in self.disks.values() {
                disk.queue.push(Job::Departure(nexus.identity));
            }
        }
    }

    /// The disk behind a LUN of this initiator.
    pub fn disk(&self, wwpn: Wwn, lun: Lun) -> Option<&Worker> {
        let masks = self.masks.load();
        let name = masks.get(&wwpn)?.get(&lun.number()?)?;
        self.disks.get(name)
    }

    /// What this initiator is shown.
    pub fn luns(&self, wwpn: Wwn) -> BTreeMap<u16, &Worker> {
        let masks = self.masks.load();
        let shown = masks.get(&wwpn).into_iter().flatten();
        shown.filter_map(|(number, name)| Some((*number, self.disks.get(name)?))).collect()
    }

    fn change(&self, identity: Identity, before: Option<&Mask>, after: Option<&Mask>) {
        let names = |mask: Option<&Mask>| -> BTreeSet<String> {
            mask.into_iter().flat_map(BTreeMap::values).cloned().collect()
        };
        for name in names(before).difference(&names(after)) {
            for task in self.disks[name].queue.withdraw(|it| it.nexus.identity == identity, |_| None) {
                let sense = Sense::illegal_request(SenseCode::LUN_NOT_SUPPORTED);
                task.nexus.complete(task.tag, Response::check_condition(sense));
            }
        }
        for name in names(after) {
            self.disks[&name].queue.push(Job::LunsChanged(identity));
        }
    }
}

impl Memory {
    /// These are shown from now on. Gives the initiators of which a LUN is another disk than it ever was.
    fn learn(&mut self, masks: &Masks) -> BTreeSet<Wwn> {
        let mut changed = BTreeSet::new();
        for (&wwpn, mask) in masks {
            for (&lun, name) in mask {
                let before = self.luns.entry(wwpn).or_default().insert(lun, name.clone());
                if before.is_some_and(|it| it != *name) {
                    changed.insert(wwpn);
                }
            }
        }
        self.number = self.number.wrapping_add(changed.len() as u32);
        changed
    }
}

fn check_names(config: &FileSanConfig) -> Result<(), FileSanError> {
    let mut names = BTreeSet::new();
    for disk in &config.disks {
        let printable = disk.name.bytes().all(|it| it.is_ascii_graphic() || it == b' ');
        if !printable || !(1..=64).contains(&disk.name.len()) {
            return Err(FileSanError::Name(disk.name.clone()));
        }
        if !names.insert(&disk.name) {
            return Err(FileSanError::SameName(disk.name.clone()));
        }
    }
    Ok(())
}

fn check_masks(masks: &Masks, is_disk: impl Fn(&str) -> bool) -> Result<(), FileSanError> {
    for (&wwpn, mask) in masks {
        if mask.len() > LUNS {
            return Err(FileSanError::TooManyLuns { wwpn, luns: mask.len(), limit: LUNS });
        }
        for (&lun, name) in mask {
            Lun::new(lun).map_err(|_| FileSanError::Lun { wwpn, lun })?;
            if !is_disk(name) {
                return Err(FileSanError::UnknownDisk { wwpn, name: name.clone() });
            }
        }
    }
    Ok(())
}
