//! The probes of the iSCSI arrays that deployed vHBAs use. A successor has no session there, so loss is measured with
//! pings. An array that answers none gives no evidence.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use twinrail_common::clock;
use twinrail_datapath::Pinger;
use twinrail_failover::quality::{Culprits, Loss, LossWindow, Saturation, worse_than_best};
use twinrail_proto::domain::{Grade, IscsiPort, Name, Revision, SanKind, initiator_name};
use twinrail_proto::grpc::internal::v1::SanProbes;
use twinrail_raft_store::state::State;

use super::discovery::Discovery;
use super::handle::Uplinks;
use super::loss::{is_saturated, write_loss};
use super::portals::waited_for;

/// The pings in a round. They are few until one is lost, because an array may limit its replies.
const USUAL_PINGS: usize = 5;
const ALERT_PINGS: usize = 20;
const ALERT_ROUNDS: u32 = 20;
/// After this number of rounds without a reply, the portals are checked by TCP.
const DOUBT_AFTER: u32 = 2;
/// The socket is opened again at this interval of silent rounds, because the route or address may have changed.
const REOPEN_EVERY: u32 = 20;

#[derive(Default)]
pub(super) struct Arrays {
    revision: Option<Revision>,
    arrays: BTreeMap<Name, Array>,
    /// SANs may share portals.
    hosts: BTreeMap<IpAddr, Host>,
}

struct Array {
    port: IscsiPort,
    /// The name of one vHBA, which is the same on all directors.
    initiator: String,
    discovery: Discovery,
    lossy_portals: Culprits<SocketAddr>,
}

#[derive(Default)]
struct Host {
    pinger: Option<Pinger>,
    device: Option<String>,
    saturation: Saturation,
    window: LossWindow,
    alert_rounds: u32,
    silent_rounds: u32,
}

impl Arrays {
    /// `listings` has the results of all directors' discovery. Returns this director's report.
    pub fn round(
        &mut self,
        uplinks: &Uplinks,
        listings: &BTreeMap<Name, BTreeMap<Name, bool>>,
    ) -> BTreeMap<String, SanProbes> {
        self.follow(&uplinks.state.read(), &uplinks.own);
        self.hosts.iter_mut().for_each(|(address, host)| host.round(*address));
        let waiting = waited_for(uplinks);
        let mut reports = BTreeMap::new();
        for (san, array) in &mut self.arrays {
            let portals = uplinks.vhbas.portals(san, &array.port);
            let hosts: Vec<_> = array.port.portals.iter().map(|portal| (*portal, &self.hosts[&portal.ip()])).collect();
            let losses = hosts.iter().filter_map(|(portal, host)| Some((*portal, host.window.loss()?))).collect();
            let lossy = array.lossy_portals(&losses);
            let lossy_portals = lossy.iter().map(SocketAddr::to_string).collect();
            portals.set_lossy(lossy);

            let is_unreachable = array.discovery.finish(&portals);
            if is_unreachable || hosts.iter().any(|(_, host)| host.silent_rounds == DOUBT_AFTER) {
                uplinks.doubted_sans.lock().insert(san.clone());
            }
            if array.discovery.is_due(listings.get(san), waiting.contains(san), clock::now()) {
                array.discovery.start(&array.port, &array.initiator, clock::now());
            }
            let loss = losses.into_values().min_by_key(|loss| loss.permille).map(write_loss);
            reports
                .insert(san.to_string(), SanProbes { loss, lossy_portals, lists_target: array.discovery.lists_target });
        }
        reports
    }

    fn follow(&mut self, state: &State, own: &Name) {
        if self.revision.replace(state.revision()) == Some(state.revision()) {
            return;
        }
        let mut known = std::mem::take(&mut self.arrays);
        let deployed = state.profiles().values().filter(|profile| profile.value.binding.is_some());
        for vhba in deployed.flat_map(|profile| profile.value.vhbas.values()) {
            if !self.arrays.contains_key(&vhba.san)
                && let Some(SanKind::Iscsi { ports, login }) = state.sans().get(&vhba.san).map(|san| &san.value.kind)
                && let Some(port) = ports.get(own)
            {
                let initiator = initiator_name(login.initiator_prefix.as_deref(), vhba.wwpn);
                let same = known.remove(&vhba.san).filter(|array| array.port == *port && array.initiator == initiator);
                self.arrays.insert(vhba.san.clone(), same.unwrap_or_else(|| Array::new(port.clone(), initiator)));
            }
        }
        let portals = self.arrays.values().flat_map(|array| &array.port.portals);
        let addresses: BTreeSet<IpAddr> = portals.map(SocketAddr::ip).collect();
        self.hosts =
            addresses.into_iter().map(|address| (address, self.hosts.remove(&address).unwrap_or_default())).collect();
    }
}

impl Array {
    fn new(port: IscsiPort, initiator: String) -> Self {
        Self { port, initiator, discovery: Discovery::default(), lossy_portals: Culprits::default() }
    }

    fn lossy_portals(&mut self, losses: &BTreeMap<SocketAddr, Loss>) -> BTreeSet<SocketAddr> {
        let suspects = worse_than_best(losses).map(|portal| (*portal, Grade::Marginal));
        let grades = self.lossy_portals.update(suspects, clock::now());
        grades.into_iter().filter(|(_, grade)| grade.is_fault()).map(|(portal, _)| portal).collect()
    }
}

impl Host {
    fn round(&mut self, address: IpAddr) {
        let counts = self.pinger.as_mut().map(Pinger::receive).unwrap_or_default();
        self.window.add(counts);
        self.silent_rounds = if counts.received > 0 { 0 } else { self.silent_rounds.wrapping_add(1) };
        self.alert_rounds = if counts.lost > 0 { ALERT_ROUNDS } else { self.alert_rounds.saturating_sub(1) };
        if self.pinger.is_none() || self.silent_rounds % REOPEN_EVERY == REOPEN_EVERY - 1 {
            self.pinger = Pinger::open(address).ok();
            self.device = self.pinger.as_ref().and_then(Pinger::device);
        }
        if self.device.as_ref().is_some_and(|device| is_saturated(&mut self.saturation, device)) {
            self.window = LossWindow::default();
        }
        if let Some(pinger) = &mut self.pinger {
            let count = if self.alert_rounds > 0 { ALERT_PINGS } else { USUAL_PINGS };
            (0..count).for_each(|_| pinger.send());
        }
    }
}
