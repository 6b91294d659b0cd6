//! Requests to a block device and their answers, whether they come from [`crate::nbd`] or from a loop device.

mod device;
mod errno;
#[cfg(feature = "testing")]
mod memory;
mod request;

pub use device::{BlockDevice, Replies, Ticket};
pub use errno::Errno;
#[cfg(feature = "testing")]
pub use memory::MemoryDevice;
pub use request::{Request, Zeroing};
