//! Tests of verbs rails on two real RDMA devices that reach each other. They run in the guest (`rdma_rxe` at both ends
//! of a veth pair), one at a time. `TWINRAIL_TEST_RDMA` names the devices, as in `rxe_1,rxe_2`.
//!
//! Because they need RDMA, all of them are ignored by default.

mod bad_peers;
mod cycles;
mod delivery;
mod liveness;
mod machine;
mod raw_peer;
mod recovery;
