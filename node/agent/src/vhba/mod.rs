//! The vHBAs of this server: each one's data path, and its LUNs as exports that programs attach.
//!
//! ```text
//!   assigned ──▶ Vhbas ──▶ Running, for each vHBA:
//!                            datapath::disks::Vhba    one thread: home, discovery, I/O
//!                            Exporter                 one thread: exports and memory follow what the discovery found
//! ```
//!
//! * Exports are there from the start on, as they were before ([`memory`]); their I/O waits for a home.
//! * A vHBA that is no longer assigned finishes its work, then its exports go, then [`Vhbas::profiles`] lacks its
//!   profile. Only then is a release acknowledged.
//! * Device nodes are adopted from a daemon that was killed ([`inheritance`]). Each vHBA is a new incarnation to its
//!   home, which first ends the predecessor's commands, and each volume is identified again.
//! * When they are dropped, device nodes are flushed, exports go and the memory of them stays.

mod assigned;
mod closes;
mod common;
mod exporter;
mod exports;
mod files;
mod inheritance;
pub mod keeper;
mod links;
mod loops;
mod memory;
mod needs;
mod nodes;
mod paths;
mod pin;
mod procfs;
mod report;
mod stack;
mod stale_guests;
#[cfg(test)]
mod tests;
pub mod usage;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::Notify;
use twinrail_common::config::VhbaSettings;
use twinrail_common::telemetry::error_text;
use twinrail_datapath::QosClass;
use twinrail_datapath::auth::{Keyring, Policy, RailKeys};
use twinrail_proto::domain::{AdapterId, DirectorId, Name, Rail, RailAddresses};
use twinrail_proto::grpc::internal::v1::device_report;
use twinrail_proto::rail::Incarnation;
use twinrail_proto::rail::command::COMMAND_PORT;
use twinrail_storage::commands::initiator::{Home, InitiatorConfig, Timeouts};
use twinrail_storage::commands::rdma::DataPorts;
use twinrail_storage::commands::tcp::AgentAddresses;
use twinrail_storage::disks::{Vhba, VhbaConfig};
use twinrail_storage::polling::PollPermit;

pub use assigned::Assigned;
pub use common::Common;
use exporter::Exporter;
use inheritance::Inheritance;
pub use memory::LunMemory;
use memory::Remembered;
pub use needs::MountedLuns;
use nodes::Nodes;
pub use procfs::{is_mount_point, mount_options, users_of};
pub use stack::{backing_file, disk_sequence, remaining_stack, stack};

/// How long a vHBA that is being removed waits for its home to accept the kernel's last writes.
const LAST_WRITES: Duration = Duration::from_secs(2);

/// A flush before disks are closed gives up when no director has served them for this long; the unwritten data is lost.
/// It is enough to reconnect over the other rail, and does not hold up a shutdown.
pub const FLUSH_WITHOUT_DIRECTOR: Duration = Duration::from_secs(10);

/// Where its commands go.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Way {
    pub home: Option<Home>,
    /// Whether each path to the home is up.
    pub up: [bool; 2],
    pub class: QosClass,
    /// On the target of a live move, until the guest resumes: the description of each LUN on the source.
    pub source_luns: Option<BTreeMap<u32, String>>,
    /// Replaces the timeouts of the server's `[vhba]`.
    pub timeouts: Option<Timeouts>,
    pub mounted: MountedLuns,
}

/// All vHBAs that this server has.
pub struct Vhbas {
    common: Arc<Common>,
    rails: RailAddresses,
    data: DataPorts,
    directors: BTreeMap<DirectorId, RailAddresses>,
    keyring: Keyring,
    poll_permit: PollPermit,
    wanted: BTreeMap<AdapterId, (Assigned, Way)>,
    running: BTreeMap<AdapterId, Running>,
    news: Arc<Notify>,
}

struct Running {
    assigned: Assigned,
    way: Way,
    vhba: Arc<Vhba>,
    exporter: Exporter,
    /// Since when it is going. There is no way back: it gets no other home.
    released: Option<Instant>,
}

impl Vhbas {
    /// Begins with those that are remembered. `news` is told when there is something new to report.
    pub fn start(common: Common, news: Arc<Notify>) -> Self {
        let remembered = common.memory.read_all();
        let mut inherited = Inheritance::by_owner(common.keeper.inherit());
        let mut has_leftovers = !inherited.is_empty();
        let mut starts = Vec::new();
        for (adapter, remembered) in remembered {
            let owner = nodes::owner(&common, adapter, &remembered.assigned);
            let inheritance = inherited.remove(&owner);
            has_leftovers |= inheritance.is_none() && nodes::clear(&owner.folder);
            starts.push((adapter, remembered, inheritance));
        }
        drop(inherited);
        let mut vhbas = Self {
            rails: common.rails,
            data: common.data.clone(),
            common: Arc::new(common),
            directors: BTreeMap::new(),
            keyring: Keyring::default(),
            poll_permit: PollPermit::default(),
            wanted: BTreeMap::new(),
            running: BTreeMap::new(),
            news,
        };
        let mut adopted = BTreeSet::new();
        for (adapter, remembered, inheritance) in starts {
            vhbas.wanted.insert(adapter, (remembered.assigned.clone(), Way::default()));
            adopted.extend(vhbas.begin(adapter, remembered, inheritance));
        }
        // No new device can exist yet, because no vHBA has a home.
        let prefix = nodes::prefix(&vhbas.common.machine_id);
        let is_abandoned = |name: &str| name.starts_with(&prefix) && !adopted.contains(name);
        twinrail_storage::tcmu::remove_abandoned(is_abandoned);
        if (vhbas.common.settings.device_nodes || has_leftovers)
            && let Err(error) = loops::clear(is_abandoned)
        {
            tracing::warn!(%error, "cannot remove the device nodes left by a previous device daemon");
        }
        vhbas
    }

    /// Whether all block devices would wait for a successor if this process were killed now.
    pub fn survive(&self) -> bool {
        self.common.keeper.holds_all()
    }

    pub fn allow_polling(&self, allowed: bool) {
        self.poll_permit.allow(allowed);
    }

    /// Changes this server's addresses without closing a disk. Call [`Self::set_directors`] next: keys depend on addresses.
    pub fn set_rails(&mut self, rails: RailAddresses) {
        if rails == self.rails {
            return;
        }
        match DataPorts::open(rails, &self.common.kinds) {
            Ok(data) => (self.rails, self.data) = (rails, data),
            Err(error) => {
                return tracing::error!(error = error_text(&error), "disks cannot use the new rail addresses");
            }
        }
        tracing::info!(a = %rails.a, b = %rails.b, "disks use the new rail addresses");
        self.running.values().for_each(|it| it.vhba.set_own(rails, self.data.clone()));
    }

    /// With a key, new connections are authenticated.
    pub fn set_directors(
        &mut self,
        directors: BTreeMap<DirectorId, RailAddresses>,
        keys: Option<RailKeys>,
        policy: Policy,
    ) {
        self.keyring.set_policy(policy);
        self.keyring.set(self.rails, directors.values().filter_map(|it| Some((*it, keys?))));
        if self.directors != directors {
            self.running.values().for_each(|it| it.vhba.set_directors(directors.clone()));
            self.directors = directors;
        }
    }

    /// These it has from now on, and no others.
    pub fn set(&mut self, wanted: BTreeMap<AdapterId, (Assigned, Way)>) {
        self.wanted = wanted;
        self.reconcile();
    }

    /// The profiles of which something is still there.
    pub fn profiles(&self) -> impl Iterator<Item = &Name> {
        self.running.values().map(|it| &it.assigned.profile)
    }

    pub fn way(&self, adapter: AdapterId) -> Option<Way> {
        self.wanted.get(&adapter).map(|(_, way)| way.clone())
    }

    /// Takes note of those that have gone, and begins what had to wait for that. Call it now and then while one is going.
    pub fn reconcile(&mut self) {
        self.running.retain(|_, it| !it.exporter.has_ended());
        for (adapter, running) in &mut self.running {
            match self.wanted.get(adapter).filter(|(it, _)| it.same_stay(&running.assigned)) {
                Some((assigned, way)) if running.released.is_none() => {
                    running.adopt(assigned, way.clone(), &self.common.settings)
                }
                _ => running.release(),
            }
        }
        // A new vHBA with the name of an old one waits until the old one is gone.
        let is_free = |place: &Assigned| !self.running.values().any(|it| it.assigned.same_place(place));
        let absent = self.wanted.iter().filter(|(adapter, (it, _))| !self.running.contains_key(adapter) && is_free(it));
        let absent: Vec<_> = absent.map(|(&adapter, wanted)| (adapter, wanted.clone())).collect();
        for (adapter, (assigned, way)) in absent {
            // A prepared vHBA cannot ask the array, so it waits for the description of its LUNs.
            match way.source_luns.as_ref().map(memory::described) {
                Some(units) if units.is_empty() => {}
                units => _ = self.begin(adapter, Remembered { assigned, units: units.unwrap_or_default() }, None),
            }
        }
    }

    /// What is to be told of them. `names`: of the directors.
    pub fn reports(&self, names: &BTreeMap<DirectorId, Name>) -> impl Iterator<Item = device_report::Device> {
        self.running.iter().map(|(&adapter, Running { assigned, vhba, exporter, .. })| {
            report::device((adapter, assigned), &exporter.told(), &vhba.path(), vhba.counts(), names)
        })
    }

    /// Returns the [names](Nodes::names) of what it has adopted.
    fn begin(&mut self, adapter: AdapterId, remembered: Remembered, inheritance: Option<Inheritance>) -> Vec<String> {
        let Remembered { assigned, mut units } = remembered;
        units.extend(inheritance.iter().flat_map(Inheritance::units));
        let initiator = InitiatorConfig {
            cluster: self.common.cluster,
            server: self.common.server.clone(),
            adapter,
            // A restarted vHBA numbers its attempts and commands from the beginning.
            incarnation: Incarnation::from_random(rand::random()),
            timeouts: configured_timeouts(&self.common.settings).unwrap_or(Timeouts::NONE),
        };
        let addresses = AgentAddresses {
            own: self.rails,
            directors: self.directors.clone(),
            port: COMMAND_PORT,
            data: self.data.clone(),
            keyring: self.keyring.clone(),
        };
        let config = VhbaConfig {
            initiator,
            addresses,
            mask: assigned.mask.clone(),
            remembered: units,
            labels: inheritance.as_ref().map(Inheritance::labels).unwrap_or_default(),
            poll_permit: self.poll_permit.clone(),
            scsi_disks: self.common.settings.scsi_disks
                || inheritance.as_ref().is_some_and(Inheritance::has_scsi_disks),
        };
        match self.try_begin(adapter, &assigned, config, inheritance) {
            Ok((vhba, exporter, adopted)) => {
                tracing::info!(adapter = adapter.0, profile = %assigned.profile, vhba = %assigned.name, "vHBA started");
                vhba.set_rules(assigned.lun_rules.clone());
                let way = Way { up: [true; 2], ..Way::default() };
                let mut running = Running { assigned, way, vhba, exporter, released: None };
                if let Some((assigned, way)) = self.wanted.get(&adapter) {
                    running.adopt(assigned, way.clone(), &self.common.settings);
                }
                self.running.insert(adapter, running);
                adopted
            }
            Err(error) => {
                tracing::error!(adapter = adapter.0, %error, "cannot start a vHBA");
                Vec::new()
            }
        }
    }

    fn try_begin(
        &self,
        adapter: AdapterId,
        assigned: &Assigned,
        config: VhbaConfig,
        inheritance: Option<Inheritance>,
    ) -> std::io::Result<(Arc<Vhba>, Exporter, Vec<String>)> {
        let bell = exporter::Bell::default();
        let rings = bell.clone();
        let vhba = Arc::new(Vhba::start(config, Box::new(move || rings.look()))?);
        let nodes = inheritance.map(|inheritance| {
            let mut nodes = Nodes::new(&self.common, nodes::owner(&self.common, adapter, assigned));
            nodes.adopt(inheritance, &vhba);
            nodes
        });
        let adopted = nodes.iter().flat_map(Nodes::names).collect();
        let disks = (Arc::clone(&vhba), nodes);
        let exporter = Exporter::start(adapter, assigned.clone(), &self.common, disks, bell, Arc::clone(&self.news))?;
        Ok((vhba, exporter, adopted))
    }
}

impl Drop for Vhbas {
    /// All vHBAs flush at the same time.
    fn drop(&mut self) {
        self.running.values().for_each(|it| it.exporter.stop());
    }
}

impl Running {
    fn release(&mut self) {
        self.exporter.release();
        // The exporter may wait for the kernel, which waits for I/O that no home will take.
        if self.released.get_or_insert_with(Instant::now).elapsed() >= LAST_WRITES
            && self.vhba.path().attached.is_none()
        {
            self.vhba.abandon();
        }
    }

    fn adopt(&mut self, assigned: &Assigned, way: Way, settings: &VhbaSettings) {
        if self.way.mounted != way.mounted {
            self.vhba.set_awaited(way.mounted.kept.clone());
            self.exporter.set_mounted(way.mounted.clone());
        }
        if self.way.timeouts != way.timeouts {
            self.vhba.set_timeouts(way.timeouts.or(configured_timeouts(settings)).unwrap_or(Timeouts::NONE));
        }
        // Before the home, so that no command precedes them.
        if self.assigned.lun_rules != assigned.lun_rules {
            self.vhba.set_rules(assigned.lun_rules.clone());
        }
        if self.assigned != *assigned {
            self.exporter.assign(assigned.clone());
            self.assigned = assigned.clone();
        }
        // Before the home, so that the first command is already in the class.
        if self.way.class != way.class {
            self.vhba.set_class(way.class);
        }
        if self.way.source_luns.is_some() != way.source_luns.is_some() {
            self.vhba.set_prepared(way.source_luns.is_some());
        }
        if self.way.home != way.home {
            self.vhba.set_home(way.home);
        }
        for rail in Rail::ALL.into_iter().filter(|it| way.up[it.index()] != self.way.up[it.index()]) {
            self.vhba.set_path(rail, way.up[rail.index()]);
        }
        self.way = way;
    }
}

/// Removes the SCSI disks of a killed device daemon. Their I/O hangs until then.
pub fn remove_abandoned_disks(machine_id: &str) {
    let prefix = nodes::prefix(machine_id);
    twinrail_storage::tcmu::remove_abandoned(|name| name.starts_with(&prefix));
}

pub fn configured_timeouts(settings: &VhbaSettings) -> Option<Timeouts> {
    settings.timeouts_s().map(|(director, array)| Timeouts::from_seconds(director, array))
}
