use std::sync::Arc;

use twinrail_proto::domain::{AdapterId, Epoch};
use twinrail_proto::rail::RecordHeader;

use super::way::WayWord;
use crate::Cause;
use crate::counters::AdapterTally;
use crate::driver::FIRST_EDGE;
use crate::edge::{Device, DeviceSpec};
use crate::fast_map::FastMap;
use crate::kernel::{Cell, label};
use crate::peer::{Machine, PeerTable};
use crate::qos::{Classes, Receiver};

/// The table as the threads use it: made by the control plane, never changed, swapped as a whole.
#[derive(Default)]
pub(crate) struct Forwarding {
    pub peers: PeerTable,
    pub classes: Arc<Classes>,
    adapters: Vec<Adapter>,
    by_id: FastMap<u32, u32>,
}

#[derive(Clone)]
pub(crate) struct Adapter {
    pub id: AdapterId,
    pub epoch: Epoch,
    /// The director that carries it.
    pub home: Option<u32>,
    pub successors: Vec<u32>,
    pub avoided: Vec<u32>,
    pub paused: bool,
    pub further_macs: bool,
    pub spec: DeviceSpec,
    /// None: it could not be made.
    pub device: Option<Arc<dyn Device>>,
    pub tally: Arc<AdapterTally>,
    /// None: no cell was left.
    pub cell: Option<Cell>,
    /// It may use the tunnel: no adapter with a lower number has its label, and its QoS policy can be enforced there.
    pub has_label: bool,
}

impl Forwarding {
    pub fn new(peers: PeerTable, mut adapters: Vec<Adapter>, classes: Arc<Classes>) -> Self {
        let mut lowest = FastMap::default();
        for id in adapters.iter().map(|it| it.id) {
            lowest.entry(label(id)).and_modify(|it| *it = id.min(*it)).or_insert(id);
        }
        for it in &mut adapters {
            it.has_label = it.cell.is_some() && lowest[&label(it.id)] == it.id && !classes.needs_user_space(it.id);
        }
        let by_id = adapters.iter().zip(0..).map(|(it, index)| (it.id.0, index)).collect();
        Self { peers, classes, adapters, by_id }
    }

    pub fn adapters(&self) -> &[Adapter] {
        &self.adapters
    }

    pub fn find(&self, id: AdapterId) -> Option<&Adapter> {
        self.by_id.get(&id.0).map(|&it| &self.adapters[it as usize])
    }

    pub fn of_token(&self, token: u64) -> Option<&Adapter> {
        let id = u32::try_from(token.checked_sub(FIRST_EDGE)?).ok()?;
        self.find(AdapterId(id))
    }

    /// Whether the adapter has left this director, whose frames are still taken.
    pub fn is_former(&self, peer: u32, adapter: &Adapter) -> bool {
        let cells = adapter.cell.as_ref().zip(self.peers.entry(peer).cell.as_ref());
        cells.is_some_and(|(cell, director)| WayWord::read(cell).director() != director.slot())
    }

    /// The adapter that a record from this peer is for, if the peer may deliver to it now.
    pub fn admit(&self, peer: u32, header: &RecordHeader) -> Result<&Adapter, (Option<&Adapter>, Cause)> {
        let adapter = self.find(header.adapter).ok_or((None, Cause::UnknownAdapter))?;
        let refused = |cause| Err((Some(adapter), cause));
        // Older and newer epochs first: after a change of home the former one is refused as stale, whoever it was.
        match header.epoch {
            epoch if epoch < adapter.epoch => refused(Cause::StaleEpoch),
            epoch if epoch > adapter.epoch => refused(Cause::FutureEpoch),
            _ if matches!(self.peers.entry(peer).machine, Machine::Server(_)) || header.ready => {
                refused(Cause::WrongRole)
            }
            epoch => match adapter.cell.as_ref().zip(self.peers.entry(peer).cell.as_ref()) {
                Some((cell, from)) => {
                    WayWord::read(cell).admit(epoch, from.slot()).map_or_else(refused, |()| Ok(adapter))
                }
                None if adapter.home == Some(peer) => Ok(adapter),
                None => refused(Cause::WrongHome),
            },
        }
    }
}

impl Adapter {
    /// The home, and then its successors. An adapter without a home has none.
    pub fn candidates(&self) -> impl Iterator<Item = u32> + '_ {
        self.home.into_iter().flat_map(|home| std::iter::once(home).chain(self.successors.iter().copied()))
    }

    pub fn receiver(&self, peers: &PeerTable) -> Receiver {
        let candidates: Vec<_> = self.candidates().map(|it| Arc::clone(peers.entry(it))).collect();
        let cell = self.cell.clone();
        Box::new(move || {
            let chosen = cell.as_ref().map(|it| WayWord::read(it).director());
            candidates.iter().find(|it| it.cell.as_ref().map(Cell::slot) == chosen).or(candidates.first()).cloned()
        })
    }

    /// By what its device's readiness is told from others'.
    pub fn token(&self) -> u64 {
        FIRST_EDGE + u64::from(self.id.0)
    }
}
