//! The addresses behind a server's vNICs, and their announcements. `bpf/server.c` notes them in the same way.
//!
//! A director learns a further MAC from its frames, so the next director does not know it, and the LAN's switch has it at
//! the former one. The server therefore sends a frame from each address when a vNIC's director changes. It forgets an
//! address that it hears from the LAN: a standby of VRRP must not take it back.

use std::collections::BTreeMap;

use twinrail_proto::domain::{AdapterId, Epoch};
use twinrail_proto::rail::{EthernetHeader, OFFLOAD_LENGTH, VlanTag, is_group};

use super::forwarding::{Adapter, Forwarding};
use crate::Cause;
use crate::announcement::is_announced_behind;
use crate::director::Pace;
use crate::learned::{Learned, Station};
use crate::rail::Nanos;

/// The way of each vNIC with further MACs: its epoch and its director's place in the table. And its announcements there.
#[derive(Default)]
pub(super) struct Announcer(BTreeMap<AdapterId, ((Epoch, u32), Pace)>);

impl Announcer {
    /// The stations to announce now. `director`: by which a vNIC sends, if it reaches that one.
    pub fn due(
        &mut self,
        (table, learned): (&Forwarding, &Learned),
        now: Nanos,
        director: impl Fn(&Adapter) -> Option<u32>,
    ) -> Vec<Station> {
        let (mut former, mut due) = (std::mem::take(&mut self.0), Vec::new());
        for adapter in table.adapters().iter().filter(|it| it.further_macs && !it.paused) {
            let Some(way) = director(adapter).map(|it| (adapter.epoch, it)) else { continue };
            let mut pace = former.remove(&adapter.id).filter(|it| it.0 == way).map(|it| it.1).unwrap_or_default();
            due.extend(pace.is_due(Some(now), now).then_some(adapter.id.0));
            self.0.insert(adapter.id, (way, pace));
        }
        let stations = if due.is_empty() { Vec::new() } else { learned.stations() };
        stations.into_iter().filter(|it| due.contains(&it.place)).collect()
    }
}

/// The vNIC sends this offload header and frame.
pub(super) fn note_sent(learned: &Learned, adapter: &Adapter, body: &[u8]) {
    if let Some((_, source)) = source(adapter, body) {
        learned.set(source, 1);
    }
}

/// The vNIC gets them. Whoever takes an address over tells everybody, so other frames are not looked up. What a former
/// director floods is refused: it may be the vNIC's own frame, and a bridge behind it would take the sender to have left.
/// So is the vNIC's own announcement, which a slow director has sent after the server chose another one.
pub(super) fn note_received(learned: &Learned, adapter: &Adapter, body: &[u8], from_former: bool) -> Result<(), Cause> {
    let Some((ethernet, source)) = source(adapter, body).filter(|(it, _)| is_group(&it.destination)) else {
        return Ok(());
    };
    let from_the_type_on = &body[OFFLOAD_LENGTH + ethernet.length() - size_of_val(&ethernet.ether_type)..];
    if from_former || is_announced_behind(from_the_type_on, adapter.id) {
        return Err(Cause::WrongHome);
    }
    learned.forget(source);
    Ok(())
}

fn source(adapter: &Adapter, body: &[u8]) -> Option<(EthernetHeader, Station)> {
    let ethernet = EthernetHeader::parse(body.get(OFFLOAD_LENGTH..).filter(|_| adapter.further_macs)?).ok()?;
    Some((ethernet, Station { place: adapter.id.0, vlan: ethernet.tag.map_or(0, VlanTag::vlan), mac: ethernet.source }))
}
