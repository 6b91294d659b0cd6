//! One vHBA's thread for slow work: sockets, files, devices.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tokio::sync::Notify;
use twinrail_proto::domain::AdapterId;
use twinrail_storage::disks::{DiskState, Vhba};

use super::exports::{Access, Exports, Place};
use super::memory::Remembered;
use super::needs::{self, MountedLuns};
use super::nodes::{self, Nodes};
use super::{Assigned, Common, paths, stale_guests};

/// How soon what did not work is tried again, and how often the pins of device nodes are checked.
const RETRY: Duration = Duration::from_secs(1);

/// What the thread is to do next.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Wish {
    #[default]
    Nothing,
    /// See what there is, and follow it.
    Look,
    /// Close the exports, and keep the memory.
    Stop,
    /// The server has lost the vHBA: end what has begun, close, forget.
    Release,
}

/// Rings for the thread.
#[derive(Clone, Default)]
pub struct Bell {
    shared: Arc<(Mutex<Wish>, Condvar)>,
}

impl Bell {
    pub fn look(&self) {
        self.wish(Wish::Look);
    }

    /// A greater wish takes the place of a smaller one.
    fn wish(&self, wish: Wish) {
        let mut state = self.shared.0.lock();
        *state = wish.max(*state);
        self.shared.1.notify_one();
    }

    /// Waits for a wish. Returns [`Wish::Nothing`] at the end of the timeout.
    fn wait(&self, timeout: Option<Duration>) -> Wish {
        let (mut state, rung) = (self.shared.0.lock(), &self.shared.1);
        let is_idle = |wish: &mut Wish| *wish == Wish::Nothing;
        match timeout {
            None => rung.wait_while(&mut state, is_idle),
            Some(timeout) => _ = rung.wait_while_for(&mut state, is_idle, timeout),
        }
        std::mem::take(&mut *state)
    }
}

/// Keeps the exports and the memory of one vHBA in step with what its discovery has found. Dropping it closes the exports.
pub struct Exporter {
    bell: Bell,
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

struct Shared {
    assigned: Mutex<Assigned>,
    mounted: Mutex<MountedLuns>,
    told: Mutex<Told>,
}

/// What is reported.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Told {
    pub disks: BTreeMap<u16, DiskState>,
    pub places: BTreeMap<u16, Place>,
    /// What keeps the vHBA as a whole from being remembered. Empty: nothing.
    pub problem: String,
    /// `disks` is the result of a discovery.
    pub has_discovered: bool,
    ended: bool,
}

struct Thread {
    adapter: AdapterId,
    common: Arc<Common>,
    folder: PathBuf,
    vhba: Arc<Vhba>,
    /// The LUN mask that the vHBA has been given.
    mask: BTreeSet<u16>,
    exports: Exports,
    /// None: device nodes are not asked for.
    nodes: Option<Nodes>,
    written: Option<Remembered>,
    problem: String,
    shared: Arc<Shared>,
    news: Arc<Notify>,
}

impl Exporter {
    /// `nodes`: those that were adopted.
    pub fn start(
        adapter: AdapterId,
        assigned: Assigned,
        common: &Arc<Common>,
        (vhba, nodes): (Arc<Vhba>, Option<Nodes>),
        bell: Bell,
        news: Arc<Notify>,
    ) -> std::io::Result<Self> {
        let folder = assigned.folder(&common.settings.run_dir);
        let mask = assigned.mask.clone();
        let shared =
            Arc::new(Shared { assigned: Mutex::new(assigned), mounted: Mutex::default(), told: Mutex::default() });
        let mut thread = Thread {
            adapter,
            common: Arc::clone(common),
            folder,
            vhba,
            mask,
            exports: Exports::default(),
            nodes,
            written: None,
            problem: String::new(),
            shared: Arc::clone(&shared),
            news,
        };
        let rings = bell.clone();
        let thread = std::thread::Builder::new().name("vhba-exporter".into()).spawn(move || thread.run(&rings))?;
        bell.look();
        Ok(Self { bell, shared, thread: Some(thread) })
    }

    pub fn assign(&self, assigned: Assigned) {
        *self.shared.assigned.lock() = assigned;
        self.bell.look();
    }

    pub fn set_mounted(&self, mounted: MountedLuns) {
        *self.shared.mounted.lock() = mounted;
        self.bell.look();
    }

    /// Starts what dropping it waits for.
    pub fn stop(&self) {
        self.bell.wish(Wish::Stop);
    }

    pub fn release(&self) {
        self.bell.wish(Wish::Release);
    }

    /// It was released, and nothing of it is left.
    pub fn has_ended(&self) -> bool {
        self.shared.told.lock().ended
    }

    pub fn told(&self) -> Told {
        self.shared.told.lock().clone()
    }
}

impl Drop for Exporter {
    fn drop(&mut self) {
        self.stop();
        if self.thread.take().is_some_and(|it| it.join().is_err()) {
            tracing::error!("a vHBA's export thread panicked");
        }
    }
}

impl Thread {
    fn run(&mut self, bell: &Bell) {
        let mut retry = None;
        loop {
            match bell.wait(retry) {
                Wish::Nothing | Wish::Look => retry = self.look().then_some(RETRY),
                Wish::Stop => return self.close(),
                Wish::Release => return self.release(),
            }
        }
    }

    /// Returns whether to look again after [`RETRY`].
    fn look(&mut self) -> bool {
        self.apply_mask();
        // Before the disks, which must not be older.
        let has_discovered = self.vhba.path().has_discovered;
        let (disks, assigned) = (self.vhba.disks(), self.shared.assigned.lock().clone());
        // Whether a remembered vHBA is a virtual machine's is known only with its home, which confirms the disks.
        let is_confirmed = disks.values().any(|it| it.confirmed);
        if self.nodes.is_none() && is_confirmed && assigned.has_device_nodes(self.common.settings.has_block_devices()) {
            self.nodes = Some(Nodes::new(&self.common, nodes::owner(&self.common, self.adapter, &assigned)));
        }
        let is_new = |lun: u16| {
            self.exports.socket(lun).is_none() && self.nodes.as_ref().is_some_and(|it| it.device(lun).is_none())
        };
        let fresh: BTreeSet<_> = disks
            .iter()
            .filter(|(lun, disk)| disk.confirmed && is_new(**lun))
            .map(|(&lun, disk)| (lun, disk.generation))
            .collect();
        self.exports.follow(&disks, &self.vhba, &self.folder, &self.access());
        if let Some(user) = assigned.vm_user {
            self.exports.hand_to(user);
        }
        if let Some(nodes) = &mut self.nodes {
            // The kernel reads a new device's partition table in this thread, which must not wait for a LUN that has gone.
            let has_fresh = !fresh.is_empty();
            if has_fresh {
                self.vhba.set_fresh(fresh);
            }
            nodes.follow(&disks, &self.vhba);
            if has_fresh {
                self.vhba.set_fresh(BTreeSet::new());
            }
        }
        self.remember(&disks);
        let places = disks.keys().map(|&lun| (lun, self.place(lun))).collect();
        let has_outage = disks.values().any(needs::lacks_volume);
        if has_outage {
            let mounted = self.shared.mounted.lock().clone();
            self.vhba.set_expendable(needs::expendable(&disks, &places, &mounted));
        }
        self.tell(Told { disks, places, problem: self.problem.clone(), has_discovered, ended: false });
        has_outage || self.nodes.is_some() || !self.exports.problems.is_empty() || !self.problem.is_empty()
    }

    fn access(&self) -> Access {
        let (shared, run_dir) = (Arc::clone(&self.shared), self.common.settings.run_dir.clone());
        let admits =
            Arc::new(move |client: &_, unit: &_| stale_guests::admits(client, &shared.assigned.lock(), unit, &run_dir));
        Access { mode: self.common.settings.socket_mode.0, admits }
    }

    /// A LUN takes no writes once the mask hides it, so it is flushed first.
    fn apply_mask(&mut self) {
        let mask = self.shared.assigned.lock().mask.clone();
        if mask == self.mask {
            return;
        }
        if let Some(nodes) = &self.nodes {
            nodes.flush(|lun| !mask.is_empty() && !mask.contains(&lun), &self.vhba);
        }
        self.vhba.set_mask(mask.clone());
        self.mask = mask;
    }

    fn place(&self, lun: u16) -> Place {
        let nodes = self.nodes.as_ref();
        let problem =
            self.exports.problems.get(&lun).or_else(|| nodes?.problems.get(&lun)).cloned().unwrap_or_default();
        let socket = self.exports.socket(lun).map(Into::into);
        Place { socket, device: nodes.and_then(|it| it.device(lun)).map(Into::into), problem }
    }

    fn close(&mut self) {
        self.nodes.iter_mut().for_each(|it| it.close(&self.vhba));
        self.exports.close();
        self.nodes = None;
    }

    fn remember(&mut self, disks: &BTreeMap<u16, DiskState>) {
        let units = disks.iter().filter_map(|(&lun, it)| Some((lun, it.unit.clone()?))).collect();
        let remembered = Remembered { assigned: self.shared.assigned.lock().clone(), units };
        if self.written.as_ref() == Some(&remembered) {
            return;
        }
        match self.common.memory.write(self.adapter, &remembered) {
            Ok(()) => (self.written, self.problem) = (Some(remembered), String::new()),
            Err(error) => {
                tracing::warn!(adapter = self.adapter.0, %error, "cannot save a vHBA's LUN list");
                self.problem = error.to_string();
            }
        }
    }

    /// Flushes the device nodes while I/O still works, then waits for outstanding commands.
    fn release(&mut self) {
        self.nodes.iter_mut().for_each(|it| it.close(&self.vhba));
        self.vhba.quiesce();
        self.close();
        if let Err(error) = self.common.memory.forget(self.adapter) {
            tracing::warn!(adapter = self.adapter.0, %error, "cannot delete a vHBA's saved LUN list");
        }
        paths::clear(&self.folder);
        tracing::info!(adapter = self.adapter.0, "vHBA removed");
        self.tell(Told { ended: true, ..Told::default() });
    }

    fn tell(&self, told: Told) {
        *self.shared.told.lock() = told;
        self.news.notify_one();
    }
}
