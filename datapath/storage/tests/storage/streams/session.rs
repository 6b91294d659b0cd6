//! Fixtures for tests of command streams: addresses, and a session of the vHBA with the SAN.

use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};

use twinrail_proto::domain::{RailAddresses, Wwn};
use twinrail_storage::san::{Identity, Report, San, Session, SessionId, Tag};
use twinrail_storage::scsi::{Cdb, Command, Lun};

/// Returns loopback addresses derived from the process ID and a test number below 56. Use each number only once,
/// because another test's child process can keep a dropped listener open.
pub fn addresses(test: u8, machine: u8) -> RailAddresses {
    assert!(test < 56, "test {test} would share its addresses with another");
    let [_, _, high, low] = std::process::id().to_be_bytes();
    let on = |rail: u8| {
        IpAddr::V4(Ipv4Addr::new(127, ((test >> 3) + 1) << 5 | high & 0x1f, low, test << 5 | rail << 4 | machine))
    };
    RailAddresses { a: on(0), b: on(1) }
}

pub fn identity() -> Identity {
    let wwpn = Wwn::new(0x5001_4380_0000_0001).expect("a WWPN");
    Identity { wwpn, session: SessionId([0x80, 0, 0, 0, 0, 1]) }
}

/// Logged in, with the unit attentions of that cleared.
pub fn fenced_session(san: &dyn San) -> Box<dyn Session> {
    let mut session = san.log_in(identity(), 0, 0).expect("admitted");
    let (mut reports, mut tag, mut ready) = (Vec::new(), 0, false);
    let deadline = Instant::now() + Duration::from_secs(20);
    while !ready {
        assert!(Instant::now() < deadline, "the session never opens");
        session.poll(0, &mut reports);
        for report in reports.drain(..) {
            ready = matches!(&report, Report::Completed { response, .. } if response.is_good());
            if !ready {
                tag += 1;
                let command = Command::without_data(Lun::ZERO, Cdb::test_unit_ready());
                session.submit(Tag(u64::MAX - tag), command, 0).expect("taken");
            }
        }
        std::thread::sleep(Duration::from_micros(100));
    }
    session
}
