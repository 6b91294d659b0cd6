//! The virtual time of the world, as the product's clocks and our own records see it.

use std::cell::Cell;
use std::sync::atomic::{AtomicI64, Ordering};

use twinrail_common::clock::Clocks;
use twinrail_failover::Moment;
use twinrail_proto::domain::UnixMillis;

/// Nanoseconds since the world began.
pub type Nanos = u64;

pub const MILLI: Nanos = 1_000_000;
pub const SECOND: Nanos = 1_000 * MILLI;

/// A machine that starts has been up for a while: zero means "never" in many places.
const UP_FOR: Nanos = 1_000 * SECOND;
/// When the world begins, on everybody's wall: 2026-11-01.
const EPOCH_MILLIS: i64 = 1_793_491_200_000;

thread_local! {
    /// Nobody runs while tasks are dropped in a crash: then it is as late as it was last.
    static LAST: Cell<Nanos> = const { Cell::new(0) };
}

static WALL_OFFSET_MILLIS: AtomicI64 = AtomicI64::new(0);

pub fn now() -> Nanos {
    if let Some(elapsed) = turmoil::sim_elapsed() {
        LAST.set(elapsed.as_nanos() as Nanos);
    }
    LAST.get()
}

/// Moves everybody's wall clock.
pub fn jump(millis: i64) {
    WALL_OFFSET_MILLIS.fetch_add(millis, Ordering::Relaxed);
}

/// Makes the product go by this time.
pub fn install() {
    Clocks { monotonic, wall }.install();
}

fn monotonic() -> Moment {
    Moment::from_nanos(UP_FOR + now())
}

fn wall() -> UnixMillis {
    let millis = EPOCH_MILLIS + (now() / MILLI) as i64 + WALL_OFFSET_MILLIS.load(Ordering::Relaxed);
    millis.unsigned_abs()
}
