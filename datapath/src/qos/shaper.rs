//! The shaper, which applies a table's classes to the machine's links. Its thread follows grants, the lease and the
//! servers' choices of director. Without a policy, it also watches the load of the rails.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use twinrail_datapath_sys::{device_of_address, link_speed, monotonic_ns};
use twinrail_proto::domain::{Rail, RailAddresses};

use super::classes::{Member, Owner};
use super::link::{Link, remove_abandoned_qdiscs};
use super::load::{HOLD, Load};
use super::plan::Demand;
use super::{Bottleneck, Classes, NotEnforced, OwnGrants, QosLink, QosProblem, QosStatus};
use crate::config::RailsConfig;
use crate::kernel::lock;
use crate::lease::Lease;
use crate::parts::Shared;
use crate::periodic::Periodic;
use crate::priority::Priority;
use crate::rail::{Nanos, RailKind};
use crate::tempo::SharedTempo;

/// Half of the default hello interval, since each delay makes the grants oscillate more.
const ROUND: Duration = Duration::from_millis(5);
/// While no link is shaped.
const IDLE_ROUND: Duration = Duration::from_millis(250);
const AUDIT_INTERVAL: Nanos = 1_000_000_000;

pub(crate) struct Shaper {
    thread: Mutex<Option<Periodic>>,
    state: Arc<Mutex<State>>,
    status: Arc<Mutex<QosStatus>>,
}

struct State {
    addresses: RailAddresses,
    rdma: [bool; 2],
    rdma_disks: [bool; 2],
    /// None on a server.
    lease: Option<Arc<Lease>>,
    grants: Arc<OwnGrants>,
    tempo: Arc<SharedTempo>,
    classes: Arc<Classes>,
    /// No frame is forwarded by an earlier table any more, so its classes can be removed.
    settled: bool,
    /// QoS was switched on or off, or between policies and shaping on demand, since the last `settle`.
    has_new_mode: bool,
    rail_devices: [Option<String>; 2],
    /// Without a policy: the rails that are shaped now, and those of them that are full themselves.
    is_shaped: [bool; 2],
    is_full: [bool; 2],
    /// By device name.
    links: BTreeMap<String, Link>,
    /// A device may have an HTB that is no longer needed.
    untidy: bool,
}

impl Shaper {
    pub fn new(config: &RailsConfig, shared: &Shared, lease: Option<Arc<Lease>>) -> Self {
        let state = State {
            addresses: config.addresses,
            rdma: shared.rdma,
            rdma_disks: config.kinds.each_ref().map(|kind| matches!(kind, RailKind::RdmaDisks(_))),
            lease,
            grants: Arc::clone(&shared.grants),
            tempo: Arc::clone(&shared.tempo),
            classes: Arc::default(),
            settled: false,
            has_new_mode: false,
            rail_devices: [None, None],
            is_shaped: [false; 2],
            is_full: [false; 2],
            links: BTreeMap::new(),
            untidy: true,
        };
        Self { thread: Mutex::default(), state: Arc::new(Mutex::new(state)), status: Arc::default() }
    }

    /// Creates the classes of a table. Call it before the table forwards its first frame.
    pub fn prepare(&self, classes: &Arc<Classes>) {
        let mut state = lock(&self.state);
        if (classes.is_on(), classes.is_on_demand()) != (state.classes.is_on(), state.classes.is_on_demand()) {
            state.has_new_mode = true;
            state.find_rails();
        }
        (state.classes, state.settled) = (Arc::clone(classes), false);
        state.choose_links();
        state.apply(true);
    }

    /// Removes the classes of earlier tables, with their queued frames. Call it once those tables are out of use.
    pub fn settle(&self) {
        let mut state = lock(&self.state);
        state.settled = true;
        state.apply(true);
        state.tidy();
        let has_new_mode = std::mem::take(&mut state.has_new_mode);
        let (is_on, grants) = (state.classes.is_on(), Arc::clone(&state.grants));
        drop(state);
        let mut thread = lock(&self.thread);
        if has_new_mode {
            *thread = None;
            *lock(&self.status) = QosStatus::default();
            Rail::ALL.into_iter().for_each(|rail| grants.set(rail, None));
        }
        if is_on && thread.is_none() {
            *thread = self.start().inspect_err(|error| tracing::error!(%error, "cannot start the QoS thread")).ok();
        }
    }

    pub fn status(&self) -> QosStatus {
        lock(&self.status).clone()
    }

    fn start(&self) -> std::io::Result<Periodic> {
        let (state, status) = (Arc::clone(&self.state), Arc::clone(&self.status));
        let mut loads = <[Load; 2]>::default();
        let mut next_look = 0;
        let mut next_audit = 0;
        Periodic::with_own_pace("qos", move |round| {
            if round == 0 {
                Priority::Serving.take();
            }
            let now = monotonic_ns();
            if now >= next_look {
                next_look = now + IDLE_ROUND.as_nanos() as Nanos;
                follow_load(&state, &mut loads, now);
            }
            let mut state = lock(&state);
            let is_idle = state.classes.is_on_demand() && state.is_shaped == [false; 2];
            if now >= next_audit {
                next_audit = now + AUDIT_INTERVAL;
                *lock(&status) = if is_idle { QosStatus::default() } else { state.audit(now) };
            }
            state.grant();
            state.apply(true);
            if is_idle { IDLE_ROUND } else { ROUND }
        })
    }
}

/// The counters are read without the lock, for which a failover's new table may be waiting.
fn follow_load(state: &Mutex<State>, loads: &mut [Load; 2], now: Nanos) {
    let (classes, addresses) = {
        let state = lock(state);
        (Arc::clone(&state.classes), state.addresses)
    };
    let Some(table) = classes.table.as_ref().filter(|table| table.on_demand) else { return };
    let has_disks = !table.vhbas.is_empty();
    let is_full =
        Rail::ALL.map(|rail| has_disks && loads[rail.index()].is_full(addresses.on(rail), table.rail_mbps, now));
    // Only a full rail states a grant. That of a machine that has lost power would last forever.
    let has_full_receiver = |rail: Rail| {
        let mut receivers = classes.members.values().filter_map(|member| (member.receiver)());
        receivers.any(|peer| {
            let path = &peer.paths[rail.index()];
            path.grant().is_some() && now < path.last_heard.load(Relaxed) + HOLD
        })
    };
    let is_shaped = Rail::ALL.map(|rail| is_full[rail.index()] || has_full_receiver(rail));
    lock(state).shape(is_shaped, is_full);
}

/// A director removes its qdiscs. A server's traffic outlives its agent, so the classes of policies stay, without
/// the grants.
impl Drop for Shaper {
    fn drop(&mut self) {
        lock(&self.thread).take();
        let mut state = lock(&self.state);
        let is_outlived = state.lease.is_none() && !state.classes.is_on_demand();
        if !is_outlived && !std::mem::take(&mut state.links).is_empty() {
            remove_abandoned_qdiscs();
        }
        state.apply(false);
    }
}

impl State {
    fn shape(&mut self, is_shaped: [bool; 2], is_full: [bool; 2]) {
        self.is_full = is_full;
        if std::mem::replace(&mut self.is_shaped, is_shaped) != is_shaped {
            self.find_rails();
            self.choose_links();
            self.apply(true);
            self.tidy();
        }
    }

    fn tidy(&mut self) {
        if std::mem::take(&mut self.untidy) {
            remove_abandoned_qdiscs();
        }
    }

    fn find_rails(&mut self) {
        for (rail, known) in Rail::ALL.into_iter().zip(&mut self.rail_devices) {
            *known = device_of_address(self.addresses.on(rail)).unwrap_or_default().or(known.take());
        }
    }

    /// Each rail with its device, and the reason why it cannot have a qdisc.
    fn rails(&self) -> impl Iterator<Item = (Rail, &String, Option<NotEnforced>)> {
        Rail::ALL.into_iter().filter_map(|rail| {
            let device = self.rail_devices[rail.index()].as_ref()?;
            let routed = (device == "lo").then(|| NotEnforced::Failed("its address is on the loopback device".into()));
            Some((rail, device, self.rdma[rail.index()].then_some(NotEnforced::Rdma).or(routed)))
        })
    }

    fn choose_links(&mut self) {
        let mut former = std::mem::take(&mut self.links);
        if let Some(table) = &self.classes.table {
            // HTB puts all queues of a device behind one lock. A rail needs it in any case, to follow the grants.
            let ports = self.classes.ports.iter().filter(|port| self.classes.has_rates_on(port));
            let ports = ports.map(|it| (it, (QosLink::Port, table.port_mbps.get(it).copied())));
            let is_shaped = |rail: Rail| !table.on_demand || self.is_shaped[rail.index()];
            let rails = self.rails().filter(|(rail, _, obstacle)| obstacle.is_none() && is_shaped(*rail));
            // Without guarantees to keep, a director and a server on one machine need not halve their NIC.
            let mbps = |device: &str| table.rail_mbps.or_else(|| table.on_demand.then(|| link_speed(device))?);
            let rails = rails.map(|(rail, device, _)| (device, (QosLink::Rail(rail), mbps(device))));
            let open = |(device, (role, mbps)): (&String, _)| {
                let mut link = former.remove(device).unwrap_or_else(|| Link::open(device, role));
                (link.role, link.configured_mbps) = (role, mbps);
                (device.clone(), link)
            };
            self.links = ports.chain(rails).collect::<BTreeMap<_, _>>().into_iter().map(open).collect();
        }
        self.untidy |= !former.is_empty();
    }

    fn apply(&mut self, with_grants: bool) {
        let leased = self.lease.as_ref().is_none_or(|it| monotonic_ns() < it.until());
        // LAN ports are flushed first: on the rails, the receiver still checks each frame's epoch.
        let (ports, rails): (Vec<_>, _) = self.links.iter_mut().partition(|it| it.1.role == QosLink::Port);
        for (device, link) in ports.into_iter().chain(rails) {
            let demand = |(owner, Member { class, port, receiver }): (&Owner, &Member)| {
                let receiver = (link.role != QosLink::Port || port.as_ref() == Some(device)).then(receiver)?;
                let grant = match link.role {
                    QosLink::Rail(rail) => receiver.as_ref().and_then(|it| it.paths[rail.index()].grant()),
                    QosLink::Port => None,
                };
                // A standby vNIC needs its class in advance only if it has a guarantee or a limit.
                (receiver.is_some() || class.has_rates()).then_some(Demand {
                    class: class.id,
                    policy: class.policy,
                    grant: grant.filter(|_| with_grants),
                    active: leased && receiver.is_some(),
                    under_esp: self.classes.esp && matches!(owner, Owner::Peer(_)),
                })
            };
            link.apply(self.classes.members.iter().filter_map(demand).collect(), self.settled);
        }
    }

    fn grant(&mut self) {
        for (rail, device) in Rail::ALL.into_iter().zip(&self.rail_devices) {
            // A rail that is shaped for a receiver's sake states no grant, or two machines would keep each other shaped.
            let grants = !self.classes.is_on_demand() || self.is_full[rail.index()];
            let link = device.as_ref().filter(|_| grants).and_then(|it| self.links.get_mut(it));
            self.grants.set(rail, link.and_then(|it| it.grant(self.tempo.hello_interval())));
        }
    }

    /// Repairs the qdiscs and reads their counters.
    fn audit(&mut self, now: Nanos) -> QosStatus {
        self.find_rails();
        self.choose_links();
        let mut status = QosStatus::default();
        let problem =
            |link, device: &String, cause: Option<_>| Some(QosProblem { link, device: device.clone(), cause: cause? });
        for (rail, device, cause) in self.rails() {
            let cause = cause.or(self.rdma_disks[rail.index()].then_some(NotEnforced::RdmaDisks));
            status.problems.extend(problem(QosLink::Rail(rail), device, cause));
        }
        for (device, link) in &mut self.links {
            status.problems.extend(problem(link.role, device, link.problem()));
            for (class, bottleneck, rate, drops) in link.sample(now) {
                let Some(&Owner::Adapter(id)) = self.classes.owners.get(&class) else { continue };
                let queue = status.adapters.entry(id).or_default();
                let (known, sum) = match link.role {
                    QosLink::Port => (&mut queue.on_port, &mut queue.port_rate),
                    QosLink::Rail(_) => (&mut queue.on_rails, &mut queue.rail_rate),
                };
                *sum += rate;
                *known = known.or(bottleneck);
                queue.dropped += u64::from(drops);
            }
            link.repair(device);
        }
        for (owner, member) in &self.classes.members {
            if let (Owner::Adapter(id), Some(1..)) = (owner, member.class.pacer.as_ref().map(|it| it.delay(now))) {
                status.adapters.entry(*id).or_default().on_rails = Some(Bottleneck::Limit);
            }
        }
        if self.classes.is_on_demand() {
            // They are about policies. An operator's own qdisc or an unknown speed is no fault without one.
            status.problems.clear();
        }
        status
    }
}
