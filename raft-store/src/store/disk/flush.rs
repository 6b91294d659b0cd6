//! The only safe way to flush sled 0.34.7.
//!
//! sled's `flush` loads the pointer to the current write buffer, and then counts its reference. It does not pin the epoch
//! in between, so sled's background threads can replace and free the buffer. That corrupts the heap.

/// Writes sled's buffers to its file. This does not sync the file.
#[expect(clippy::disallowed_methods, reason = "the epoch is pinned")]
pub fn flush(database: &sled::Db) -> sled::Result<()> {
    let _pinned = sled::pin();
    database.flush().map(drop)
}
