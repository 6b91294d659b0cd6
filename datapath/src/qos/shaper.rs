//! The shaper, which applies a table's classes to the machine's links. While QoS is on, its thread follows grants,
//! the lease and the servers' choices of director.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use twinrail_datapath_sys::{device_of_address, monotonic_ns};
use twinrail_proto::domain::{Rail, RailAddresses};

use super::classes::{Member, Owner};
use super::link::{Link, remove_abandoned_qdiscs};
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
    rail_devices: [Option<String>; 2],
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
            rail_devices: [None, None],
            links: BTreeMap::new(),
            untidy: true,
        };
        Self { thread: Mutex::default(), state: Arc::new(Mutex::new(state)), status: Arc::default() }
    }

    /// Creates the classes of a table. Call it before the table forwards its first frame.
    pub fn prepare(&self, classes: &Arc<Classes>) {
        let mut state = lock(&self.state);
        if classes.is_on() && !state.classes.is_on() {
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
        if std::mem::take(&mut state.untidy) {
            remove_abandoned_qdiscs();
        }
        let (is_on, grants) = (state.classes.is_on(), Arc::clone(&state.grants));
        drop(state);
        let mut thread = lock(&self.thread);
        if !is_on {
            *thread = None;
            *lock(&self.status) = QosStatus::default();
            Rail::ALL.into_iter().for_each(|rail| grants.set(rail, None));
        } else if thread.is_none() {
            *thread = self.start().inspect_err(|error| tracing::error!(%error, "cannot start the QoS thread")).ok();
        }
    }

    pub fn status(&self) -> QosStatus {
        lock(&self.status).clone()
    }

    fn start(&self) -> std::io::Result<Periodic> {
        let (state, status, mut next_audit) = (Arc::clone(&self.state), Arc::clone(&self.status), 0);
        Periodic::start("qos", ROUND, move |round| {
            if round == 0 {
                Priority::Serving.take();
            }
            let (mut state, now) = (lock(&state), monotonic_ns());
            if now >= next_audit {
                next_audit = now + AUDIT_INTERVAL;
                *lock(&status) = state.audit(now);
            }
            state.grant();
            state.apply(true);
        })
    }
}

/// A director removes its qdiscs. A server's traffic outlives its agent, so its classes stay, without the grants.
impl Drop for Shaper {
    fn drop(&mut self) {
        lock(&self.thread).take();
        let mut state = lock(&self.state);
        if state.lease.is_some() && !std::mem::take(&mut state.links).is_empty() {
            remove_abandoned_qdiscs();
        }
        state.apply(false);
    }
}

impl State {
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
            let rails =
                self.rails().filter(|it| it.2.is_none()).map(|it| (it.1, (QosLink::Rail(it.0), table.rail_mbps)));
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
            let link = device.as_ref().and_then(|it| self.links.get_mut(it));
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
        status
    }
}
