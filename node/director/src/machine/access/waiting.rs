//! The diskless machines that ask this director for approval. Anyone on a rail can add to the list, so it is bounded, kept
//! in memory only, and its texts are cleaned.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use parking_lot::Mutex;
use twinrail_failover::Moment;
use twinrail_proto::domain::{KeyId, MacAddress, UnixMillis};
use twinrail_proto::grpc::convert::timestamp;
use twinrail_proto::grpc::internal::v1::EnrolRequest;
use twinrail_proto::grpc::v1;

/// A machine asks every two seconds. One that has not asked for this long is off.
const LISTED_FOR: Duration = Duration::from_secs(10);
/// Further machines are not listed until others leave.
const MAX_WAITING: usize = 1024;
const LONGEST_HARDWARE: usize = 100;

#[derive(Default)]
pub struct WaitingMachines(Mutex<BTreeMap<IpAddr, Waiting>>);

struct Waiting {
    key: KeyId,
    asked_at: Moment,
    listed: v1::WaitingMachine,
}

impl WaitingMachines {
    /// Each address has one entry, so that one machine cannot fill the list with keys.
    pub fn note(&self, key: KeyId, from: IpAddr, request: &EnrolRequest, now: Moment, wall: UnixMillis) {
        let mut all = self.0.lock();
        let before = all.extract_if(.., |_, waiting| waiting.key == key).next();
        all.retain(|address, waiting| *address != from && now.since(waiting.asked_at) < LISTED_FOR);
        if all.len() >= MAX_WAITING {
            return;
        }
        let macs = request.macs.iter().take(2).filter_map(|mac| mac.parse::<MacAddress>().ok());
        let printable = request.hardware.chars().filter(|character| character.is_ascii_graphic() || *character == ' ');
        let listed = v1::WaitingMachine {
            key: key.to_string(),
            address: from.to_string(),
            macs: macs.map(|mac| mac.to_string()).collect(),
            hardware: printable.take(LONGEST_HARDWARE).collect(),
            start_time: before.map_or(Some(timestamp(wall)), |(_, waiting)| waiting.listed.start_time),
        };
        all.insert(from, Waiting { key, asked_at: now, listed });
    }

    pub fn list(&self, now: Moment) -> BTreeMap<KeyId, v1::WaitingMachine> {
        let all = self.0.lock();
        let recent = all.values().filter(|waiting| now.since(waiting.asked_at) < LISTED_FOR);
        recent.map(|waiting| (waiting.key, waiting.listed.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    fn ask(waiting: &WaitingMachines, key: u128, from: u32, second: u64) {
        let request = EnrolRequest {
            macs: vec!["02:00:00:00:00:01".into(), "<b>".into()],
            hardware: "R640\x1b[2J\n".into(),
            ..EnrolRequest::default()
        };
        let now = Moment::from_millis(second * 1_000);
        waiting.note(KeyId(key.to_be_bytes()), Ipv4Addr::from(from).into(), &request, now, second * 1_000);
    }

    fn listed(waiting: &WaitingMachines, second: u64) -> Vec<v1::WaitingMachine> {
        waiting.list(Moment::from_millis(second * 1_000)).into_values().collect()
    }

    #[test]
    fn a_machine_is_listed_once_for_as_long_as_it_asks() {
        let waiting = WaitingMachines::default();
        ask(&waiting, 7, 1, 100);
        ask(&waiting, 7, 2, 105);
        let [machine] = &listed(&waiting, 114)[..] else { panic!("one machine is waiting") };
        assert_eq!((machine.address.as_str(), machine.start_time), ("0.0.0.2", Some(timestamp(100_000))));
        assert_eq!((machine.hardware.as_str(), &machine.macs[..]), ("R640[2J", &["02:00:00:00:00:01".to_owned()][..]));
        assert_eq!(listed(&waiting, 115), []);
    }

    #[test]
    fn the_list_is_bounded() {
        let waiting = WaitingMachines::default();
        (0..10).for_each(|key| ask(&waiting, key, 1, 100));
        assert_eq!(listed(&waiting, 100).len(), 1, "one address has one entry");
        (0..2 * MAX_WAITING as u32).for_each(|address| ask(&waiting, address.into(), address, 100));
        assert_eq!(listed(&waiting, 100).len(), MAX_WAITING);
    }
}
