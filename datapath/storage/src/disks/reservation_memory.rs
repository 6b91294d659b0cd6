//! A disk's reservation key, in memory that a successor of this process can be given.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use twinrail_datapath_sys::memory_file;

/// See [`Reservation::to_bytes`](super::reservation::Reservation::to_bytes). All zeros mean that there is no key.
pub(super) type Saved = [u8; 16];

/// Its one file is written with one system call, which a kill cannot split.
#[derive(Clone, Debug)]
pub struct ReservationMemory(pub Arc<[File]>);

impl ReservationMemory {
    pub fn new() -> io::Result<Self> {
        Ok(Self(Arc::new([memory_file("twinrail-reservation", size_of::<Saved>())?])))
    }

    pub(super) fn load(&self) -> Saved {
        let mut saved = Saved::default();
        if let Err(error) = self.file().and_then(|file| file.read_exact_at(&mut saved, 0)) {
            tracing::error!(%error, "cannot read a reservation key; the disk loses its registration");
        }
        saved
    }

    pub(super) fn save(&self, saved: Saved) {
        if let Err(error) = self.file().and_then(|file| file.write_all_at(&saved, 0)) {
            tracing::error!(%error, "cannot save a reservation key; it would not survive a crash");
        }
    }

    fn file(&self) -> io::Result<&File> {
        self.0.first().ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}
