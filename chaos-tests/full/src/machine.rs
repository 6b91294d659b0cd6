//! A director's machine: its disk, and the director that starts at every power-on. The director is the product's, with
//! all its services; it runs on the twins.

use std::future::pending;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Result;
use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::mpsc;
use tokio::time::Instant;
use twinrail_common::clock::unix_millis;
use twinrail_common::config::{
    DirectorConfig, DirectorSecurity, INTERNAL_PORT, InitialDirector, Rails, TimingSettings,
};
use twinrail_director::{Cluster, Director, Environment, RaftSettings, Vhbas};
use twinrail_proto::domain::{DirectorId, DirectorRole, Name, Rail};
use twinrail_raft_store::store::{Backup, Checks, Compacted, Identity, StateView, Store, Workers};

use super::bugs::Bug;
use super::clock;
use super::disk::SimDisk;
use super::frames::Frames;
use super::invariants;
use super::record::{Record, digest};
use super::wire::{self, API_PORT, host, listen, rail_port};

pub const CLUSTER: &str = "sim";
const NEWS: usize = 4096;
/// How often it is looked at who leads.
const LOOK_EVERY: std::time::Duration = std::time::Duration::from_millis(5);
const BACKUP_WITHIN: std::time::Duration = std::time::Duration::from_secs(3);
/// Every so many looks there is something new to see, with [`Bug::OldShow`].
const OLD_SHOW: u64 = 4_000;
/// Every so many looks the state is looked at as a whole.
const DIGEST_EVERY: u64 = 20;

/// Clones are the same machine.
#[derive(Clone)]
pub struct Machine {
    pub number: u8,
    pub disk: SimDisk,
    /// All directors of the world, this one among them.
    directors: Vec<u8>,
    bug: Option<Bug>,
    record: Record,
    raft: RaftSettings,
    own: Arc<Mutex<Own>>,
}

struct Own {
    id: u64,
    join: bool,
    installed_anew: bool,
    /// Of its configuration.
    timing: TimingSettings,
    random: SmallRng,
    /// What the running director has applied.
    state: Option<StateView>,
    leads: bool,
    backup: Backing,
}

/// How far the backup is that this director was asked for.
#[derive(Default)]
enum Backing {
    #[default]
    Nothing,
    Wanted,
    Made(Vec<u8>),
}

impl Machine {
    pub fn new(
        number: u8,
        directors: Vec<u8>,
        seed: u64,
        bug: Option<Bug>,
        raft: RaftSettings,
        record: Record,
    ) -> Self {
        let random = SmallRng::seed_from_u64(seed);
        let own = Own {
            id: u64::from(number),
            join: false,
            installed_anew: false,
            timing: TimingSettings::default(),
            random,
            state: None,
            leads: false,
            backup: Backing::Nothing,
        };
        let disk = SimDisk::new(seed.wrapping_add(1), bug);
        Self { number, disk, directors, bug, record, raft, own: Arc::new(Mutex::new(own)) }
    }

    /// The director is to be another one from the next start on: a new id, and a store that knows nothing.
    pub fn replace(&self, id: u64) {
        self.disk.wipe();
        let mut own = self.own.lock();
        (own.id, own.join, own.installed_anew) = (id, true, false);
    }

    /// Revision and digest of what the running director has applied.
    pub fn state(&self) -> Option<(u64, u64)> {
        let own = self.own.lock();
        let state = own.state.as_ref()?.read();
        Some((state.revision().0, state.hash()))
    }

    /// The director is to start on a store that knows nothing, under the id that it had.
    pub fn install_anew(&self) {
        self.disk.wipe();
        self.own.lock().installed_anew = true;
    }

    /// What its configuration says from the next start on.
    pub fn set_timing(&self, timing: TimingSettings) {
        self.own.lock().timing = timing;
    }

    /// Whether the running director knows the cluster's timing: before that its own may become it.
    pub fn has_timing(&self) -> bool {
        self.own.lock().state.as_ref().is_some_and(|it| it.read().timing().is_some())
    }

    /// Whether the running director's state has no director of this number.
    pub fn lacks_director(&self, number: u8) -> bool {
        self.own.lock().state.as_ref().is_some_and(|it| !it.read().directors().contains_key(&name(number)))
    }

    pub fn leads(&self) -> bool {
        self.own.lock().leads
    }

    pub fn back_up(&self) {
        self.own.lock().backup = Backing::Wanted;
    }

    /// The backup, when it is there.
    pub fn backup(&self) -> Option<Vec<u8>> {
        let backup = &mut self.own.lock().backup;
        match std::mem::take(backup) {
            Backing::Made(file) => Some(file),
            other => {
                *backup = other;
                None
            }
        }
    }

    /// What `twinrail cluster restore` does on a machine without a store.
    pub fn restore(&self, backup: &[u8]) -> Result<()> {
        let identity = {
            let mut own = self.own.lock();
            identity(own.id, own.random.random())
        };
        Backup::read(backup)?.restore_on(&self.disk, &identity, unix_millis())?;
        self.disk.sync();
        Ok(())
    }

    pub fn stopped(&self) {
        (self.own.lock().state, self.own.lock().leads) = (None, false);
        super::frames::stopped(&self.record, self.number);
    }

    /// Runs the director; when it ends by itself, notes why, and waits to be switched off.
    pub(crate) async fn run(self) -> turmoil::Result {
        let why = match self.live().await {
            Ok(()) => "shutdown requested".to_owned(),
            Err(error) => format!("{error:#}"),
        };
        self.record.note(|| format!("d{} ended: {why}", self.number));
        self.record.with(|seen| seen.ends.push((clock::now(), self.number, why)));
        pending().await
    }

    async fn live(&self) -> Result<()> {
        let (id, join, alone, incarnation) = {
            let mut own = self.own.lock();
            let alone = own.installed_anew && self.bug == Some(Bug::FoundsAlone);
            (own.id, own.join && !alone, alone, own.random.random())
        };
        self.disk.started();
        self.record.note(|| format!("d{} starts as {id}", self.number));
        let wanted = identity(id, incarnation);
        let workers = Workers::OnTheSpot(self.disk.settle());
        let store = Store::open_with(Arc::new(self.disk.clone()), wanted, Checks::EveryApply, workers)?;
        let (news, heard) = mpsc::channel(NEWS);
        let frames = Frames::new(self.number, incarnation, self.bug, self.record.clone(), news);
        let environment = Environment {
            stays: false,
            bulk: tokio::runtime::Handle::current(),
            store,
            frames: frames.clone(),
            news: heard,
            vhbas: Vhbas::idle(name(self.number))?,
            dial: twinrail_common::link::Dial::new(wire::dial),
            security: twinrail_director::Security::open(twinrail_common::config::Mode::Open),
            raft: self.raft,
        };
        let mut director = Director::start(self.config(id, join, alone), environment).await?;
        for rail in Rail::ALL {
            director.serve_internal(listen(rail_port(INTERNAL_PORT, rail)).await?);
            tokio::spawn(frames.clone().run(rail));
        }
        director.serve_public(listen(API_PORT).await?);
        self.own.lock().state = Some(director.state());
        tokio::spawn(follow(self.number, director.state(), self.record.clone()));
        tokio::spawn(look(self.clone(), director.cluster(), director.state()));
        Ok(director.run(Box::pin(pending())).await?)
    }

    fn config(&self, own_id: u64, join: bool, alone: bool) -> DirectorConfig {
        let rails = wire::rails(self.number);
        let listed = self.directors.iter().filter(|it| !alone || **it == self.number);
        let directors = listed.map(|&number| {
            let rails = wire::rails(number);
            let id = if number == self.number { own_id } else { u64::from(number) };
            let api = format!("{}:{API_PORT}", host(number));
            InitialDirector {
                name: name(number),
                id,
                role: DirectorRole::Active,
                rail_a: rails.a,
                rail_b: rails.b,
                api,
            }
        });
        DirectorConfig {
            path: Default::default(),
            cluster: CLUSTER.to_owned(),
            name: name(self.number),
            data_dir: PathBuf::new(),
            rails: Rails { a: rails.a, b: rails.b, protect: Default::default(), cipher: Default::default() },
            rail: Default::default(),
            verbs: Default::default(),
            threads: None,
            carrier: Default::default(),
            directors: directors.collect(),
            join,
            // The invariants describe a cluster without a grace.
            initial_quorum_grace: Default::default(),
            listen: Default::default(),
            security: Some(DirectorSecurity { insecure: true, ..Default::default() }),
            timing: self.own.lock().timing,
            telemetry: Default::default(),
            backup: Default::default(),
            webhook: None,
            namespace: None,
            trial: Default::default(),
            vhba: Default::default(),
            name_in_file: None,
        }
    }
}

fn identity(id: u64, incarnation: u64) -> Identity {
    let store_id = format!("store-{id}-{incarnation:x}");
    Identity { cluster: CLUSTER.to_owned(), director: DirectorId(id), store_id }
}

fn name(number: u8) -> Name {
    Name::new(host(number)).expect("a letter and a number are a name")
}

/// Notes what each revision changed here.
async fn follow(director: u8, state: StateView, record: Record) {
    let mut notices = state.subscribe();
    loop {
        match notices.next().await {
            Ok(changed) => {
                let (revision, changes) = (changed.revision.0, digest(&format!("{:?}", changed.events)));
                record.note(|| format!("d{director} applied {revision} {changes:016x}"));
                record.observe(invariants::APPLIED_ALIKE, |seen| seen.applied.changed(director, revision, changes));
            }
            Err(Compacted { oldest: revision }) => {
                record.note(|| format!("d{director} restored {revision}"));
                record.with(|seen| seen.counts.snapshots_installed += 1);
            }
        }
    }
}

/// With all that was acknowledged, as for `twinrail cluster backup`. Without a quorum it is asked again.
async fn back_up(machine: &Machine, cluster: &Cluster, state: &StateView) {
    if cluster.read(false, Instant::now() + BACKUP_WITHIN).await.is_ok()
        && let Ok(file) = state.backup()
    {
        machine.own.lock().backup = Backing::Made(file);
    }
}

/// Looks at who leads and at what is said of the cluster, and now and then at the whole state.
async fn look(machine: Machine, cluster: Cluster, state: StateView) {
    let Machine { number: director, record, bug, .. } = machine.clone();
    let (mut led, own) = (None, name(director));
    let mut said = cluster.status();
    for number in 1_u64..=u64::MAX {
        tokio::time::sleep(LOOK_EVERY).await;
        let status = cluster.status();
        if bug != Some(Bug::OldShow) || number.is_multiple_of(OLD_SHOW) {
            said = status.clone();
        }
        record.observe(invariants::SHOWN_IS_TRUE, |seen| seen.shown.shown(director, &said, clock::now()));
        if let Some(founded) = state.read().founded_at() {
            record.observe(invariants::FOUNDED_ONCE, |seen| seen.founded.founded(director, founded));
        }
        let leads = (status.leader == Some(own.clone())).then_some(status.term);
        if let Some(term) = leads {
            record.observe(invariants::ONE_LEADER, |seen| seen.one_leader.leads(director, term, clock::now()));
        }
        machine.own.lock().leads = leads.is_some();
        if matches!(machine.own.lock().backup, Backing::Wanted) {
            back_up(&machine, &cluster, &state).await;
        }
        if leads != led {
            record.note(|| format!("d{director} leads: {leads:?}"));
            led = leads;
        }
        if number.is_multiple_of(DIGEST_EVERY) {
            let (revision, hash) = {
                let state = state.read();
                (state.revision().0, state.hash())
            };
            record.observe(invariants::APPLIED_ALIKE, |seen| seen.applied.state(director, revision, hash));
        }
    }
}
