//! RDMA verbs: one wrapper for each object, made in `new`, destroyed in `Drop`.
//!
//! ```text
//!   Context ◀── Domain ◀── Region (some Pages, for local use)     Exposed (a buffer that peers read)
//!      ▲           ▲
//!      │           ├────── SharedReceives ◀─┐
//!      └── CompletionQueue ◀────────────────┴── QueuePair        WorkList: what is posted to one, many at a time
//! ```
//!
//! An arrow is an `Arc`: an object outlives the objects that were made from it.
//!
//! Guarantees, whatever a caller does:
//! * The wrapper owns memory while the hardware may write it. A buffer posted for a receive or an RDMA read comes back
//!   with its [`Completion`], which cannot be forged. A peer cannot write any memory.
//! * Memory that the hardware may read stays mapped and registered as long as its [`Region`] lives. The hardware
//!   refuses a segment that outlives its region.
//! * Work requests carry the caller's token; [`OWNED`] marks the wrappers' own requests.

mod completion;
mod context;
mod domain;
mod event;
mod exposed;
mod queue_pair;
mod receives;
mod region;
mod slab;
mod work;

pub use completion::{Completion, CompletionQueue, Completions, WorkError};
pub use context::{Context, GidEntry, GidKind, Limits, LinkLayer, Port, device_names};
pub use domain::Domain;
pub use event::{AsyncEvent, QueuePairEvent};
pub use exposed::{Exposed, RemoteSegment};
pub use queue_pair::{Endpoint, QueuePair, QueuePairSize, Route};
pub use receives::SharedReceives;
pub use region::{Region, Segment};
pub use work::{WorkBatch, WorkList};

/// Set in the id of every work request whose buffer a wrapper owns. Tokens of callers do not have it.
pub const OWNED: u64 = 1 << 63;

/// Turns the result of a verb that returns an error number into the error it stands for.
fn check_number(result: std::os::raw::c_int) -> std::io::Result<()> {
    match result {
        0 => Ok(()),
        // Some verbs return -1 and leave the number in errno.
        number if number < 0 => Err(std::io::Error::last_os_error()),
        number => Err(std::io::Error::from_raw_os_error(number)),
    }
}

/// The same for a verb that returns a new object, or null.
fn check_object<T>(object: *mut T) -> std::io::Result<std::ptr::NonNull<T>> {
    std::ptr::NonNull::new(object).ok_or_else(std::io::Error::last_os_error)
}

/// Whether an object is gone, given the result of its destroy verb. EIO means that the kernel has detached this process
/// from a removed or reset device, which destroys all of its objects.
fn is_destroyed(result: std::os::raw::c_int) -> bool {
    result == 0 || result == libc::EIO
}
