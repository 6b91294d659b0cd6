//! Which adapter has an address now. `bpf/director.c` does the same.
//!
//! An adapter without further MACs always has its own address. The addresses of the others move, as behind a bridge:
//! each one is where its last frame came from, at an adapter of this director or elsewhere on the LAN.

use twinrail_proto::domain::AdapterId;
use twinrail_proto::rail::{EthernetHeader, MacBytes, is_group};

use super::forwarding::{Adapter, Forwarding, Port};
use crate::learned::Station;

/// In place of an adapter's number.
const ELSEWHERE: u32 = u32::MAX;

impl Forwarding {
    pub fn locate(&self, port: &Port, vlan: u16, mac: &MacBytes) -> Option<u32> {
        let owner = port.station(vlan, mac);
        if !port.learns || owner.is_some_and(|it| !self.adapter(it).learns()) {
            return owner;
        }
        // The adapter's settings may have changed since.
        let still_may = |&index: &u32| {
            let adapter = self.adapter(index);
            adapter.may_use(*mac) && port.station(vlan, &adapter.mac.octets()) == Some(index)
        };
        match self.learned.get(station(port, vlan, *mac)) {
            Some(ELSEWHERE) => None,
            known => known.and_then(|id| self.index_of(AdapterId(id))).filter(still_may).or(owner),
        }
    }

    /// The adapter has sent a frame from this address.
    pub fn learn(&self, port: &Port, vlan: u16, source: MacBytes, adapter: &Adapter) {
        if adapter.learns() {
            self.learned.set(station(port, vlan, source), adapter.id.0);
        }
    }

    /// This frame has come from the LAN. If its source is at an adapter that uses the tunnel, the kernel's program has
    /// handed over what that one sent: the program has noted the frames of the LAN itself.
    pub fn learn_from_lan(&self, port: &Port, vlan: u16, ethernet: &EthernetHeader) {
        if !port.learns {
            return;
        }
        let source = station(port, vlan, ethernet.source);
        let moved = match self.learned.get(source) {
            Some(id) => self.index_of(AdapterId(id)).is_none_or(|it| !self.adapter(it).is_tunnelled()),
            None => {
                let owner = port.station(vlan, &ethernet.source).map(|it| self.adapter(it));
                is_group(&ethernet.destination) && owner.is_some_and(|it| it.learns() && it.is_in_user_space())
            }
        };
        if moved {
            self.learned.set(source, ELSEWHERE);
        }
    }

    /// Another director has announced this address for the adapter that owns it. Returns the adapter here that uses it
    /// now, as the active member of a bond does.
    pub fn borrower(&self, port: &Port, vlan: u16, mac: MacBytes) -> Option<u32> {
        let borrows = |it: &Adapter| it.carry && it.is_here() && it.mac.octets() != mac;
        self.locate(port, vlan, &mac).filter(|&it| borrows(self.adapter(it)))
    }

    /// The adapter is announced here: its own address is not elsewhere, unless somebody there says so again.
    pub fn learn_from_announcement(&self, port: &Port, adapter: &Adapter) {
        let own =
            adapter.membership.vlans().filter(|_| adapter.learns()).map(|it| station(port, it, adapter.mac.octets()));
        own.filter(|&it| self.learned.get(it) == Some(ELSEWHERE)).for_each(|it| self.learned.forget(it));
    }

    /// Forgets the addresses of adapters that the former table had and this one has not: they may move unseen.
    pub fn forget_those_that_left(&self, former: &Self) {
        let learns = |id| self.index_of(id).is_some_and(|it| self.adapter(it).learns());
        if former.adapters().iter().all(|it| !it.learns() || learns(it.id)) {
            return;
        }
        let has_left = |&it: &Station| self.learned.get(it).is_some_and(|id| id != ELSEWHERE && !learns(AdapterId(id)));
        self.learned.stations().into_iter().filter(has_left).for_each(|it| self.learned.forget(it));
    }
}

fn station(port: &Port, vlan: u16, mac: MacBytes) -> Station {
    Station { place: port.index().unwrap_or(port.token as u32), vlan, mac }
}
