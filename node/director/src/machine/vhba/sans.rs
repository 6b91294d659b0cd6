//! The SANs that a director uses: one object each, built from the SAN's record and kept while that is unchanged.
//!
//! A disk may be slow, so a SAN of files is opened outside the carrying thread and the task that enforces tables. While
//! it is not open, its port is unusable and reports why.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use twinrail_common::telemetry::error_text;
use twinrail_datapath::LeaseGate;
use twinrail_proto::domain::{
    ChapSecret, IscsiLogin, IscsiPort, LunNumber, Name, San, SanDisk, SanFence, SanFiles, SanKind, Wwn,
};
use twinrail_storage::san::fc::{FcSan, NpivPorts};
use twinrail_storage::san::file::{DiskConfig, FileSan, FileSanConfig};
use twinrail_storage::san::iscsi::engine::Patience;
use twinrail_storage::san::iscsi::login::{Chap, DigestOffer, Offer, Secret, TargetProof};
use twinrail_storage::san::iscsi::{IscsiSan, Portals, Ungated, VhbaChap};

use super::table::Port;

/// When files that could not be opened are tried again: they may be in use by a session that is just ending.
const REOPEN: Duration = Duration::from_millis(500);

/// For each WWPN its LUNs by number, and the disk behind each.
type Masks = BTreeMap<Wwn, BTreeMap<u16, String>>;

/// Requests a rebuild of the table.
pub type Renew = Arc<dyn Fn() + Send + Sync>;

#[derive(Default)]
pub struct Sans {
    inner: Arc<Mutex<Inner>>,
    /// `None` in a simulation.
    pub npiv: Option<Arc<NpivPorts>>,
    /// `None` in a simulation, or if the kernel has refused it.
    pub gate: Option<Arc<LeaseGate>>,
    /// For proving that tests bite: a former home's session at another portal group is left alone.
    skip_fence: bool,
}

#[derive(Default)]
struct Inner {
    used: BTreeMap<Name, Used>,
    generations: u64,
    /// What was learnt of the portals of each SAN's target. A spare needs it at its first takeover.
    portals: BTreeMap<(Name, IscsiPort), Portals>,
    /// When a director that was replaced has certainly stopped.
    stopped_after: Option<Duration>,
    ungated: Vec<Ungated>,
    /// Closed when no table names them any more: their threads are waited for.
    closing: Vec<FileSan>,
}

struct Used {
    settings: San,
    generation: u64,
    masks: Masks,
    port: Port,
    files: Option<FileSan>,
    /// Of an iSCSI array.
    portals: Portals,
    vhba_chap: VhbaChap,
}

impl Sans {
    pub fn new(npiv: Arc<NpivPorts>, gate: Option<Arc<LeaseGate>>, skip_fence: bool) -> Self {
        Self { inner: Arc::default(), npiv: Some(npiv), gate, skip_fence }
    }

    /// The ports by which `own` reaches these SANs; a SAN without an uplink here has no port. `renew` is called when
    /// there is something new to be had.
    pub fn ports(&self, sans: &[&San], own: &Name, renew: &Renew) -> BTreeMap<Name, Port> {
        let mut inner = self.inner.lock();
        let Inner { used, closing, .. } = &mut *inner;
        rename(used, sans, own);
        let wanted: Vec<San> = sans.iter().map(|san| settings(san, own)).collect();
        let same = |it: &Used| wanted.contains(&it.settings);
        closing.extend(used.extract_if(.., |_, it| !same(it)).filter_map(|(_, it)| it.files));
        for san in sans {
            if !inner.used.contains_key(&san.name) && san.is_reached_by(own) {
                self.begin(&mut inner, san, own, renew);
            }
            if let Some(used) = inner.used.get_mut(&san.name) {
                used.set_masks(masks(san));
                if !self.skip_fence {
                    set_other_portals(&used.portals, san, own);
                }
                used.vhba_chap.set(vhba_chap(san));
            }
        }
        inner.used.iter().map(|(name, it)| (name.clone(), it.port.clone())).collect()
    }

    pub fn set_stopped_after(&self, stopped_after: Duration) {
        self.npiv.iter().for_each(|it| it.set_stopped_after(stopped_after));
        let mut inner = self.inner.lock();
        inner.stopped_after = Some(stopped_after);
        inner.portals.values().for_each(|it| it.set_stopped_after(stopped_after));
    }

    pub fn portals(&self, san: &Name, port: &IscsiPort) -> Portals {
        let mut inner = self.inner.lock();
        // A SAN in use keeps its portals when it is renamed.
        let is_same = |used: &&Used| used.settings.directors().any(|own| used.settings.iscsi_port(own) == Some(port));
        let in_use = inner.used.get(san).filter(is_same).map(|used| used.portals.clone());
        in_use.unwrap_or_else(|| inner.portals.entry((san.clone(), port.clone())).or_default().clone())
    }

    pub fn set_ungated(&self, ungated: Vec<Ungated>) {
        let mut inner = self.inner.lock();
        inner.portals.values().for_each(|portals| portals.set_ungated(ungated.clone()));
        inner.ungated = ungated;
    }

    /// Closes retired SANs once their table is no longer in use. Their threads are joined in the background.
    pub fn close(&self) {
        let closing = std::mem::take(&mut self.inner.lock().closing);
        if !closing.is_empty() {
            tokio::task::spawn_blocking(move || drop(closing));
        }
    }

    /// `own` reaches the SAN.
    fn begin(&self, inner: &mut Inner, san: &San, own: &Name, renew: &Renew) {
        inner.generations += 1;
        let (generation, vhba_chap) = (inner.generations, VhbaChap::default());
        let (port, portals) = match &san.kind {
            SanKind::Iscsi { ports, login } => {
                let portals = inner.portals.entry((san.name.clone(), ports[own].clone())).or_default().clone();
                inner.stopped_after.iter().for_each(|it| portals.set_stopped_after(*it));
                portals.set_ungated(inner.ungated.clone());
                let array = iscsi(&ports[own], login, san.fence, portals.clone(), vhba_chap.clone());
                let array = IscsiSan { gate: self.gate.clone(), ..array };
                (Port::Usable { generation, san: Arc::new(array) }, portals)
            }
            SanKind::Fc { ports } => {
                let Some(npiv) = self.npiv.clone() else { return };
                let fabric = FcSan { port: ports[own].clone(), ports: npiv };
                (Port::Usable { generation, san: Arc::new(fabric) }, Portals::default())
            }
            SanKind::Files { folder, files, .. } => {
                let config = FileSanConfig { disks: disks(files, folder), masks: masks(san) };
                tokio::spawn(open(self.inner.clone(), generation, config, renew.clone()));
                let problem = format!("the files in {} are being opened", folder.display());
                (Port::Unusable { problem }, Portals::default())
            }
            SanKind::Unreached { .. } => return,
        };
        let (settings, masks) = (settings(san, own), masks(san));
        let used = Used { settings, generation, masks, port, files: None, portals, vhba_chap };
        inner.used.insert(san.name.clone(), used);
    }
}

impl Used {
    fn set_masks(&mut self, masks: Masks) {
        if masks != self.masks {
            self.masks = masks;
            self.show();
        }
    }

    /// Shows what the masks say, once the files are open.
    fn show(&self) {
        if let Some(Err(error)) = self.files.as_ref().map(|it| it.set_masks(self.masks.clone())) {
            let (san, error) = (&self.settings.name, error_text(&error));
            tracing::error!(%san, error, "cannot update the LUN masks of a file-backed SAN");
        }
    }

    fn opened(&mut self, files: FileSan) {
        self.port = Port::Usable { generation: self.generation, san: Arc::new(files.clone()) };
        self.files = Some(files);
        self.show();
    }

    fn failed(&mut self, problem: String) {
        tracing::warn!(san = %self.settings.name, problem, "cannot open a file-backed SAN");
        self.port = Port::Unusable { problem };
    }
}

/// A SAN that was only renamed keeps its open resources.
fn rename(used: &mut BTreeMap<Name, Used>, sans: &[&San], own: &Name) {
    for san in sans {
        let (wanted, free) = (settings(san, own), !used.contains_key(&san.name));
        let former = |(name, it): (&Name, &Used)| {
            let same = San { name: san.name.clone(), ..it.settings.clone() } == wanted;
            (same && !sans.iter().any(|it| it.name == *name)).then(|| name.clone())
        };
        if let Some(mut it) = used.iter().filter(|_| free).find_map(former).and_then(|name| used.remove(&name)) {
            it.settings.name = san.name.clone();
            used.insert(san.name.clone(), it);
        }
    }
}

/// Opens the files of a SAN, however often it takes, until they are not wanted any more.
async fn open(inner: Arc<Mutex<Inner>>, generation: u64, config: FileSanConfig, renew: Renew) {
    loop {
        let attempt = config.clone();
        let result = match tokio::task::spawn_blocking(move || FileSan::open(&attempt)).await {
            Ok(result) => result.map_err(|error| error_text(&error)),
            Err(error) => Err(error.to_string()),
        };
        let opened = {
            let mut inner = inner.lock();
            let Some(used) = inner.used.values_mut().find(|it| it.generation == generation) else { return };
            let opened = result.is_ok();
            match result {
                Ok(files) => used.opened(files),
                Err(problem) => used.failed(problem),
            }
            opened
        };
        renew();
        if opened {
            return;
        }
        tokio::time::sleep(REOPEN).await;
    }
}

/// Records where the other directors log in.
fn set_other_portals(portals: &Portals, san: &San, own: &Name) {
    let (SanKind::Iscsi { ports, .. }, Some(used)) = (&san.kind, san.iscsi_port(own)) else { return };
    let others = ports.iter().filter(|(director, _)| *director != own);
    let others = others.flat_map(|(_, port)| port.portals.iter().map(|portal| (*portal, port.target.clone())));
    let (same_target, other_targets): (BTreeSet<_>, _) = others.partition(|(_, target)| *target == used.target);
    portals.set_others(same_target.into_iter().map(|(portal, _)| portal).collect());
    portals.set_other_targets(other_targets);
}

/// An iSCSI array as this director reaches it, for sessions that serve no vHBA.
pub fn for_test(san: &San, own: &Name) -> Option<IscsiSan> {
    let SanKind::Iscsi { ports, login } = &san.kind else { return None };
    let chap = VhbaChap::default();
    chap.set(vhba_chap(san));
    Some(iscsi(ports.get(own)?, login, san.fence, Portals::default(), chap))
}

fn iscsi(port: &IscsiPort, login: &IscsiLogin, fence: SanFence, portals: Portals, vhba_chap: VhbaChap) -> IscsiSan {
    let digest = |wanted| if wanted { DigestOffer::Require } else { DigestOffer::Prefer };
    let (header_digest, data_digest) = (digest(login.digests.header), digest(login.digests.data));
    IscsiSan {
        addresses: port.portals.clone(),
        target: port.target.clone(),
        initiator_prefix: login.initiator_prefix.clone(),
        patience: Patience::default(),
        chap: login.chap.as_ref().map(|it| chap(it, login)),
        vhba_chap,
        offer: Offer { header_digest, data_digest, ..Offer::default() },
        portals,
        login_fences: fence == SanFence::Login,
        gate: None,
    }
}

fn chap(own: &ChapSecret, login: &IscsiLogin) -> Chap {
    let proof = |it: &ChapSecret| TargetProof { name: it.user.clone(), secret: Secret::new(it.secret.clone()) };
    let target = login.target_chap.as_ref().map(proof);
    Chap { name: own.user.clone(), secret: Secret::new(own.secret.clone()), target }
}

fn vhba_chap(san: &San) -> BTreeMap<Wwn, Chap> {
    let SanKind::Iscsi { login, .. } = &san.kind else { return BTreeMap::new() };
    login.vhba_chap.iter().map(|(wwpn, it)| (*wwpn, chap(it, login))).collect()
}

fn disks(files: &SanFiles, folder: &Path) -> Vec<DiskConfig> {
    let disk = |(name, disk): (&Name, &SanDisk)| {
        let SanDisk { octets, block_length } = *disk;
        DiskConfig { name: name.to_string(), path: folder.join(name.as_str()), bytes: octets, block_length }
    };
    files.disks.iter().map(disk).collect()
}

fn masks(san: &San) -> Masks {
    let SanKind::Files { files, .. } = &san.kind else { return Masks::new() };
    let mask =
        |luns: &BTreeMap<LunNumber, Name>| luns.iter().map(|(lun, disk)| (lun.get(), disk.to_string())).collect();
    files.masks.iter().map(|(wwpn, luns)| (*wwpn, mask(luns))).collect()
}

/// What an object is made of. Masks and the vHBAs' own CHAP change while it is in use, and other directors' ports are nothing to it.
fn settings(san: &San, own: &Name) -> San {
    let mut settings = San { description: Default::default(), ..san.clone() };
    match &mut settings.kind {
        SanKind::Iscsi { ports, login } => {
            ports.retain(|director, _| director == own);
            login.vhba_chap.clear();
        }
        SanKind::Fc { ports } => {
            ports.retain(|director, _| director == own);
            // Only placement uses the limit.
            ports.values_mut().for_each(|it| it.max_ports = u8::MAX);
        }
        SanKind::Files { files, .. } | SanKind::Unreached { files, .. } => files.masks.clear(),
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn san(folder: &Path) -> San {
        let disks = [("root".parse().unwrap(), SanDisk { octets: 1 << 20, block_length: 512 })].into();
        let files = SanFiles { disks, masks: BTreeMap::new() };
        let kind = SanKind::Files { director: "d1".parse().unwrap(), folder: folder.to_owned(), files };
        San {
            name: "store".parse().unwrap(),
            fence: SanFence::default(),
            kind,
            allowed_wwn_pools: Default::default(),
            description: Default::default(),
            driver: None,
        }
    }

    fn files_of(san: &mut San) -> &mut SanFiles {
        let SanKind::Files { files, .. } = &mut san.kind else { panic!("not a SAN of files") };
        files
    }

    fn port(sans: &Sans, san: &San) -> Port {
        let renew: Renew = Arc::new(|| {});
        sans.ports(&[san], &"d1".parse().unwrap(), &renew)[&san.name].clone()
    }

    /// The first that is usable, or says this of what is wrong.
    async fn wait_for(sans: &Sans, san: &San, problem: &str) -> Port {
        for _ in 0..200 {
            match port(sans, san) {
                Port::Unusable { problem: said } if !said.contains(problem) => {
                    tokio::time::sleep(REOPEN / 10).await;
                }
                found => return found,
            }
        }
        panic!("neither usable nor {problem:?}")
    }

    #[tokio::test]
    async fn files_are_opened_once_and_again_when_their_disks_change() {
        let folder = tempfile::tempdir().unwrap();
        let sans = Sans::default();
        let mut san = san(folder.path());
        let first = wait_for(&sans, &san, "cannot").await.generation();
        assert!(first.is_some());
        let wwpn = "5001438000000001".parse().unwrap();
        files_of(&mut san).masks.insert(wwpn, [(LunNumber::new(0).unwrap(), "root".parse().unwrap())].into());
        assert_eq!(port(&sans, &san).generation(), first, "masks change while it is open");
        san.description = "rack 7".parse().unwrap();
        assert_eq!(port(&sans, &san).generation(), first, "a new description ends no session");
        files_of(&mut san).disks.insert("more".parse().unwrap(), SanDisk { octets: 1 << 20, block_length: 512 });
        let busy = wait_for(&sans, &san, "in use").await;
        assert_eq!(busy.generation(), None, "as long as the former one is not closed");
        sans.close();
        let again = wait_for(&sans, &san, "no such thing").await.generation();
        assert!(again > first);
    }

    #[tokio::test]
    async fn a_renamed_san_goes_on_with_its_files() {
        let folder = tempfile::tempdir().unwrap();
        let sans = Sans::default();
        let mut san = san(folder.path());
        assert_eq!(port(&sans, &san).generation(), None, "they are being opened");
        san.name = "disks".parse().unwrap();
        let first = wait_for(&sans, &san, "cannot").await.generation();
        san.name = "store".parse().unwrap();
        assert_eq!((first, port(&sans, &san).generation()), (Some(1), Some(1)));
    }

    #[tokio::test]
    async fn a_folder_that_is_not_there_is_a_problem_that_the_port_says() {
        let folder = tempfile::tempdir().unwrap();
        let sans = Sans::default();
        let san = san(&folder.path().join("missing"));
        let Port::Unusable { problem } = wait_for(&sans, &san, "could not").await else {
            panic!("there is no such folder")
        };
        assert!(problem.contains("missing"), "{problem}");
    }
}
