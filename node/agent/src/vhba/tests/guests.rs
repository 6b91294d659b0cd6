//! Which guests may reconnect to a disk.

use std::os::unix::net::UnixStream;

use twinrail_storage::disks::Unit;

use super::*;

#[test]
fn a_guest_reconnects_only_to_the_same_volume() {
    let run_dir = tempfile::tempdir().unwrap();
    let (client, _peer) = UnixStream::pair().unwrap();
    let mut remembered = memory::tests::remembered();
    remembered.assigned.vm_user = Some(0);
    let (_, unit) = remembered.units.pop_first().unwrap();
    for (identity, fingerprint, is_admitted) in
        [("naa.3", "a", true), ("naa.4", "a", false), ("naa.3", "b", false), ("naa.3", "a", true)]
    {
        let unit = Unit { identity: identity.into(), fingerprint: fingerprint.into(), ..unit.clone() };
        assert_eq!(stale_guests::admits(&client, &remembered.assigned, &unit, run_dir.path()), is_admitted, "{unit:?}");
    }
}
