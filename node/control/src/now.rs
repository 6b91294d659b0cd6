use twinrail_failover::Moment;
use twinrail_proto::domain::UnixMillis;

/// The time on both clocks of a director. Decisions use the monotonic one; records use the wall clock.
#[derive(Clone, Copy, Debug)]
pub struct Now {
    pub moment: Moment,
    pub wall: UnixMillis,
}
