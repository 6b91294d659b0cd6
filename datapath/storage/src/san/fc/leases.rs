//! The leases that cover a director's NPIV ports. The director and its guard each keep a copy.

use std::collections::BTreeMap;

use twinrail_datapath::Nanos;
use twinrail_proto::domain::Wwn;

#[derive(Debug, Default)]
pub(super) struct Leases {
    pub quorum_end: Nanos,
    pub ports: BTreeMap<Wwn, PortLease>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct PortLease {
    pub server_end: Nanos,
    /// A quorum lease does not cover a stand-in.
    pub is_stand_in: bool,
}

/// Three words: a WWPN, the end of its server lease, and whether it is a stand-in. The WWPN 0 stands for the quorum lease.
pub(super) type Message = [[u8; 8]; 3];

impl Leases {
    pub fn end_of(&self, wwpn: Wwn) -> Nanos {
        let PortLease { server_end, is_stand_in } = self.ports.get(&wwpn).copied().unwrap_or_default();
        if is_stand_in { server_end } else { server_end.max(self.quorum_end) }
    }

    /// Whether any port can be without a lease.
    pub fn may_have_ended(&self, now: Nanos) -> bool {
        now >= self.quorum_end || self.ports.values().any(|port| port.is_stand_in)
    }

    pub fn quorum_message(&self) -> Message {
        [0, self.quorum_end, 0].map(u64::to_ne_bytes)
    }

    pub fn port_message(&self, wwpn: Wwn) -> Message {
        let port = self.ports.get(&wwpn).copied().unwrap_or_default();
        [wwpn.to_u64(), port.server_end, port.is_stand_in.into()].map(u64::to_ne_bytes)
    }

    pub fn apply(&mut self, message: Message) {
        let [wwpn, end, is_stand_in] = message.map(u64::from_ne_bytes);
        match Wwn::new(wwpn) {
            Ok(wwpn) => _ = self.ports.insert(wwpn, PortLease { server_end: end, is_stand_in: is_stand_in != 0 }),
            Err(_) => self.quorum_end = end,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_guard_gets_the_deadline_of_each_port() {
        let [plain, in_grace, stand_in] = [1, 2, 3].map(|number| Wwn::new(0x5001_4380_0000_0000 + number).unwrap());
        let mut own = Leases { quorum_end: 100, ..Leases::default() };
        own.ports.insert(in_grace, PortLease { server_end: 200, is_stand_in: false });
        own.ports.insert(stand_in, PortLease { server_end: 50, is_stand_in: true });
        let mut guard = Leases::default();
        guard.apply(own.quorum_message());
        assert!(!guard.may_have_ended(99) && guard.may_have_ended(100));
        guard.apply(own.port_message(in_grace));
        guard.apply(own.port_message(stand_in));
        assert_eq!([plain, in_grace, stand_in].map(|wwpn| guard.end_of(wwpn)), [100, 200, 50]);
        assert!(guard.may_have_ended(60));
    }
}
