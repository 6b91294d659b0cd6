//! Which machines belong to the cluster: tokens, diskless enrolment, the check on the internal port, and the CA's rotation.

pub mod enrol;
pub mod join;
pub mod peer_check;
pub mod rotation;
