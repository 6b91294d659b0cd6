//! The stage of a run: a lab with a cluster, cards with traffic, a disk under load beside a slow array, API clients and
//! observers. Clearing it returns all observations.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::array::Slowness;
use twinrail_lab::card::Watched;
use twinrail_lab::cluster::ClusterView;
use twinrail_lab::consistency::running::RunningLoad;
use twinrail_lab::layout::{IPOIB_MTU, LAN_HOST_NAME, RailFamily};
use twinrail_lab::measure::clock::{self, Nanos};
use twinrail_lab::scenario::{DEVICES, Scenario, eventually};
use twinrail_lab::storage::{PROFILE, VHBA, add_array};
use twinrail_lab::{Lab, Layout, interrupt, sick};
use twinrail_proto::domain::DirectorRole;

use super::clients::api::ApiClients;
use super::clients::spoof::Spoofer;
use super::evidence::{CardSeen, Evidence};
use super::faults::{SERVER_LOSS, Struck, outages, paths, servers};
use super::observation::Observers;
use super::options::{Length, Plan};
use super::quiet::{self, Service};
use super::schedule::Step;
use super::workload::Workload;
use super::world::{SMALL_DISK, SPARE_SERVER, World, wait};
use super::{bystanders, database, pager};

/// Profiles with network cards are on these, the one with the disk on the last.
pub(super) const CARD_SERVERS: [&str; 2] = ["s1", "s2"];
pub(super) const DISK_SERVER: &str = "s3";
const LUN: u16 = 1;
const MEBIBYTES: u64 = 16;
/// Between two turns of the block load, so that it leaves the machine to the others: some thousand commands a second.
const BLOCK_REST: Duration = Duration::from_millis(60);
/// All directors are at the same revision within this, once nobody changes anything.
const CONVERGE_WITHIN: Duration = Duration::from_secs(15);
/// How long a step takes about, where so many of them are to be done.
const STEP: Duration = Duration::from_secs(6);
/// TCP doubles its retransmission timeout, so a connection stalls for up to twice as long as an outage.
const LONG_TCP_TIMEOUT_S: u64 = 90;
/// Where the lab can limit that timeout to a second, the default of 15 retries would end a connection after 15 s.
const MORE_TCP_RETRIES: &str = "echo 90 > /proc/sys/net/ipv4/tcp_retries2";

/// The rest before a fault of a path. An earlier fault counts against its path for 10 s.
const BEFORE_PATH_FAULT: Duration = Duration::from_secs(10);

/// Everything that runs.
pub struct Stage {
    pub world: World,
    pub watched: Vec<Watched>,
    pub blocks: RunningLoad,
    pub api: ApiClients,
    observers: Observers,
    spoofer: Spoofer,
    /// Clusters that had been founded when the clients began.
    bootstraps: usize,
}

impl Stage {
    pub fn set(plan: &Plan) -> Result<Self> {
        let usual = plan.interface.enable(layout(plan));
        // An older build would refuse the setting that switches the grace off.
        let default_grace = plan.grace || plan.old_program.is_some();
        let layout =
            Layout { san: true, default_grace, small_disk: Some((SMALL_DISK.0.to_owned(), SMALL_DISK.1)), ..usual };
        let mut lab = Lab::build(layout)?;
        match Self::set_in(&mut lab, plan) {
            Ok(set) => Ok(set.with(lab, plan)),
            Err(error) => {
                lab.keep_logs();
                Err(error)
            }
        }
    }

    fn set_in(lab: &mut Lab, plan: &Plan) -> Result<Parts> {
        let library = sick::compile(lab.run_dir())?;
        let mut sick = BTreeMap::new();
        for name in lab.layout.director_names() {
            sick.insert(name.clone(), lab.make_mortal(&name, &library)?);
        }
        let cards = Scenario::deploy_in(lab, &CARD_SERVERS)?;
        let cli = lab.any_cli()?;
        if !plan.grace && lab.layout.default_grace {
            cli.run("cluster update --quorum-grace 0")?;
        }
        if plan.includes(SERVER_LOSS) {
            servers::prepare(lab, &cli)?;
        }
        if has_long_outages(plan) {
            for machine in CARD_SERVERS.into_iter().chain([LAN_HOST_NAME]) {
                lab.script(machine, MORE_TCP_RETRIES)?;
            }
        }
        let has_bystanders = bystanders::FAULTS.into_iter().any(|fault| plan.includes(fault));
        let mut luns = vec![(LUN, MEBIBYTES)];
        luns.extend(has_bystanders.then_some((bystanders::LUN, MEBIBYTES)));
        let mut array = add_array(lab, &cli, Some(Slowness::usual(plan.seed)), &luns)?;
        if has_bystanders {
            bystanders::deploy(&cli, &mut array)?;
        }
        cli.run(&format!("profile deploy {PROFILE} --server {DISK_SERVER}"))?;
        let disk = plan.interface.path(lab, &cli, LUN)?;
        let macs =
            cards.iter().map(|it| it.vnic.mac.parse().context("invalid vNIC MAC")).collect::<Result<Vec<_>>>()?;
        let [own, .., foreign] = macs[..] else { anyhow::bail!("at least two vNICs are required") };
        let blocks = RunningLoad::start_paced(&disk, plan.seed, BLOCK_REST)?;
        blocks.shared.set_epoch(cli.vhba(VHBA)?.epoch()?);
        let watched = cards.into_iter().map(|card| Watched::start(lab, card)).collect::<Result<Vec<_>>>()?;
        // Where isolation is broken, it takes the traffic of a card: that one connects first.
        let spoofer = Spoofer::start(lab, CARD_SERVERS[0], DEVICES[0], own, foreign)?;
        let observers = Observers::start(lab)?;
        let run = match plan.length {
            Length::Time(time) => time,
            Length::Rounds(rounds) => STEP * u32::try_from(rounds).context("too many rounds")?,
        };
        let api = ApiClients::start(lab, plan.seed, run)?;
        Ok(Parts { sick, array, watched, blocks, api, observers, spoofer, bootstraps: lab.bootstraps()? })
    }
}

impl Workload for Stage {
    fn world(&mut self) -> &mut World {
        &mut self.world
    }

    fn wait_for_clients(&mut self) -> Result<()> {
        self.watched.iter_mut().try_for_each(|it| it.wait_for_answers())
    }

    fn inflict(&mut self, step: &Step) -> Result<Struck> {
        let rate = if paths::ALL.contains(&step.fault) { disk_rate(&self.blocks, BEFORE_PATH_FAULT)? } else { None };
        let mut struck = (step.fault.inflict)(&mut self.world, step)?;
        struck.detour.iter_mut().for_each(|detour| detour.disk_rate_before = rate.unwrap_or_default());
        Ok(struck)
    }

    fn hold(&mut self, step: &Step, struck: &mut Struck) -> Result<()> {
        match struck.detour.as_mut().filter(|detour| detour.within < step.hold) {
            Some(detour) => {
                wait(detour.within);
                detour.disk_rate_after = disk_rate(&self.blocks, step.hold - detour.within)?;
            }
            None => wait(step.hold),
        }
        Ok(())
    }

    fn observe(&mut self, evidence: &mut Evidence) -> Result<()> {
        evidence.devices.push(quiet::devices(&self.world)?);
        Ok(())
    }

    fn serves_again(&mut self, healed: Nanos) -> Result<Service> {
        quiet::serves_again(self, healed)
    }

    fn clear(self, evidence: &mut Evidence) -> Result<World> {
        let Self { mut world, watched, blocks, api, observers, spoofer, bootstraps } = self;
        evidence.to = clock::now();
        evidence.spoofed = spoofer.finish()?;
        evidence.directors = world.directors();
        // One after the other, and what is seen is kept even where a later one fails.
        let runs = |it: &&String| world.lab.is_running(it).unwrap_or(false);
        let reader = evidence.directors.iter().find(runs).context("no director is running")?;
        let history = api.finish(&world.lab.api(reader)?, reader);
        let states = last_states(&world);
        evidence.founded_again = world.lab.bootstraps()? - bootstraps;
        let blocks = blocks.finish();
        let cards = watched.into_iter().map(finish).collect::<Result<Vec<_>>>();
        evidence.observed = observers.finish()?;
        evidence.flights = world.lab.flights()?;
        evidence.cards = cards?;
        evidence.history = history.context("the API clients failed")?;
        evidence.blocks = blocks.context("the disk load failed")?;
        (evidence.last_states, evidence.last_votes) = states?;
        Ok(world)
    }
}

/// Waits, and returns the responses per second. `None` if the run was interrupted.
fn disk_rate(load: &RunningLoad, time: Duration) -> Result<Option<f64>> {
    let before = load.progress()?;
    wait(time);
    Ok((!interrupt::was_told()).then_some((load.progress()? - before) as f64 / time.as_secs_f64()))
}

fn has_long_outages(plan: &Plan) -> bool {
    paths::ALL.into_iter().chain([outages::MAJORITY_DOWN]).any(|fault| plan.includes(fault))
}

struct Parts {
    sick: BTreeMap<String, sick::SickMachine>,
    array: twinrail_lab::array::Array,
    watched: Vec<Watched>,
    blocks: RunningLoad,
    api: ApiClients,
    observers: Observers,
    spoofer: Spoofer,
    bootstraps: usize,
}

impl Parts {
    fn with(self, lab: Lab, plan: &Plan) -> Stage {
        let Self { sick, array, watched, blocks, api, observers, spoofer, bootstraps } = self;
        let vnics = watched.iter().map(|it| it.card.short_name()).collect();
        let mut world = World::new(lab, array, sick, vnics);
        world.old_program = plan.old_program.clone();
        world.has_grace = plan.grace;
        world.changes = api.changes();
        Stage { world, watched, blocks, api, observers, spoofer, bootstraps }
    }
}

/// Six consecutive seeds cover jumbo, plain and IPoIB-like rails, each with IPv4 and IPv6.
pub(super) fn layout(plan: &Plan) -> Layout {
    let directors = (1..=plan.directors).map(|number| (format!("d{number}"), DirectorRole::Active)).collect();
    let pair = servers::PAIR.into_iter().filter(|_| plan.includes(SERVER_LOSS));
    let servers = CARD_SERVERS.into_iter().chain([DISK_SERVER, SPARE_SERVER]).chain(pair).map(str::to_owned).collect();
    let mut jumbo = Layout { directors, servers, full_size_probes: 4, ..Layout::default().short_timeouts() };
    if has_long_outages(plan) {
        jumbo.tcp_timeout_s = LONG_TCP_TIMEOUT_S;
    }
    jumbo.director_extra.extend(pager::settings());
    let layout = match plan.seed % 3 {
        1 => jumbo.plain(),
        2 => jumbo,
        _ => Layout { rail_mtu: IPOIB_MTU, ..jumbo.plain() },
    };
    let layout = if plan.postgresql { database::layout(Layout { compact: plan.compact, ..layout }) } else { layout };
    let layout = if plan.user_space { layout.in_user_space() } else { layout };
    let ipv6 = plan.seed % 2 == 1;
    Layout { rail_family: if ipv6 { RailFamily::V6 } else { RailFamily::V4 }, ..layout }
}

fn finish(mut watched: Watched) -> Result<CardSeen> {
    let (name, events) = (watched.card.short_name(), watched.events()?.to_vec());
    Ok(CardSeen { name, events, transfer: watched.finish()?.transfer })
}

/// What each director says in the end: revision and digest of its state, and whose votes count.
type LastWords = (BTreeMap<String, (u64, String)>, BTreeMap<String, Vec<String>>);

/// Waits until all directors are at the same revision and count on each other.
fn last_states(world: &World) -> Result<LastWords> {
    let (mut states, mut votes) = (BTreeMap::new(), BTreeMap::new());
    let same = eventually(CONVERGE_WITHIN, "all directors to reach the same revision", || {
        for director in world.directors() {
            let Ok(cluster) = world.lab.cli(&director)?.json("cluster show --state-hash") else { return Ok(None) };
            let word = |field: &str| cluster[field].as_str().map(str::to_owned);
            let state = word("stateRevision").and_then(|it| it.parse().ok()).zip(word("stateHash"));
            let view: ClusterView = serde_json::from_value(cluster)?;
            let counted = world.directors().into_iter().filter(|it| view.is_alive(it)).collect::<Vec<_>>();
            votes.insert(director.clone(), counted);
            states.insert(director, state.context("a director returned no digest")?);
        }
        let mut revisions: Vec<u64> = states.values().map(|it| it.0).collect();
        revisions.dedup();
        let all_count = votes.values().all(|it| it.len() == votes.len());
        Ok((revisions.len() == 1 && all_count).then_some(()))
    });
    ensure!(same.is_ok() || !states.is_empty(), "no director returned a digest: {same:?}");
    Ok((states, votes))
}
