//! An independent initiator (QEMU with libiscsi) reads at the SAN what the server wrote through its vHBA, and vice
//! versa.

use anyhow::{Result, ensure};
use twinrail_lab::Layout;
use twinrail_lab::peer::{SanPeer, nbd, qemu_io};
use twinrail_lab::storage::TARGET;

use crate::harness::with_disk;

const PEER: &str = "50:01:43:80:00:0f:00:01";

#[test]
fn server_and_san_see_the_same() -> Result<()> {
    with_disk(Layout::one_director(1), |storage| {
        storage.array.admit(TARGET, PEER)?;
        let socket = storage.lab.export(&storage.cli()?, 1)?;
        let (peer, server) =
            (SanPeer::new(&storage.lab, &storage.array, TARGET, 1, PEER)?, storage.lab.namespace("s1")?);
        let patterns =
            ["write -P 0x11 0 64k", "write -P 0x22 64k 512", "write -P 0x33 1M 1M", "write -z 1088k 64k", "flush"];
        qemu_io(server, &nbd(&socket), &patterns)?;
        peer.io(&["read -P 0x11 0 64k", "read -P 0x22 64k 512", "read -P 0x33 1M 64k", "read -P 0 1088k 64k"])?;
        peer.equals(&socket)?;
        peer.io(&["write -P 0x44 2M 1M", "flush"])?;
        qemu_io(server, &nbd(&socket), &["read -P 0x44 2M 1M"])?;
        peer.equals(&socket)?;
        qemu_io(server, &nbd(&socket), &["write -P 0x55 3M 512", "flush"])?;
        ensure!(peer.io(&["read -P 0x44 3M 512"]).is_err(), "the peer's comparison is blind");
        Ok(())
    })
}
