//! The word in a vNIC's cell that says where its frames go and from where they are taken. The programs of
//! `bpf/server.c` and the engine read the same word, so both change epochs at the same moment.
//!
//! A second word hands a vNIC over to its next epoch without a loss. Frames are under way from the director that was
//! chosen until then. The programs take them until the first frame of the new epoch has come, so the device never gets
//! an older epoch after a newer one.

use std::sync::atomic::Ordering;

use twinrail_proto::domain::Epoch;

use crate::Cause;
use crate::kernel::Cell;

const WAY: usize = 0;
const EPOCH: usize = 1;
const FORMER: usize = 2;
/// The programs do not look at this bit.
const TUNNELLED: u64 = 4;

/// In place of the director that was chosen before: an earlier agent chose it, so it is not known.
pub(super) const ANY_DIRECTOR: u32 = 0xffff;

/// Directors are named by their cells; 0 is nobody.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct WayWord(u64);

/// Call it before the way of the next epoch is written.
pub(super) fn begin_handover(cell: &Cell, director: u32, epoch: Epoch) {
    cell.word(FORMER).store(u64::from(director) << 16 | epoch.0 & 0xffff, Ordering::SeqCst);
}

/// Returns whether there was one.
pub(super) fn end_handover(cell: &Cell) -> bool {
    cell.word(FORMER).load(Ordering::Acquire) != 0 && cell.word(FORMER).swap(0, Ordering::SeqCst) != 0
}

impl WayWord {
    /// `rails`: 0 for a way through user space. Frames of a vNIC that is `paused` wait in its socket.
    pub fn new(epoch: Epoch, (director, before): (u32, u32), rails: u8, paused: bool) -> Self {
        let rails = if rails == 0 { 0 } else { TUNNELLED } | if paused { 0 } else { u64::from(rails) };
        Self(rails | (epoch.0 & 0xffff) << 16 | u64::from(director) << 32 | u64::from(before) << 48)
    }

    pub fn read(cell: &Cell) -> Self {
        Self(cell.word(WAY).load(Ordering::Acquire))
    }

    /// Returns whether the director or the datapath is another one now.
    pub fn write(self, cell: &Cell, epoch: Epoch) -> bool {
        let former = Self::read(cell);
        if former != self {
            cell.word(EPOCH).store(epoch.0, Ordering::Relaxed);
            cell.word(WAY).store(self.0, Ordering::Release);
        }
        (former.director(), former.is_tunnelled()) != (self.director(), self.is_tunnelled())
    }

    pub fn director(self) -> u32 {
        (self.0 >> 32) as u16 as u32
    }

    /// A bit for each rail that the tunnel uses.
    pub fn rails(self) -> u8 {
        self.0 as u8 & 3
    }

    pub fn is_tunnelled(self) -> bool {
        self.0 & TUNNELLED != 0
    }

    /// Whether a frame of this epoch is taken from this director.
    pub fn admit(self, epoch: Epoch, director: u32) -> Result<(), Cause> {
        match (epoch.0 as u16).wrapping_sub((self.0 >> 16) as u16) as i16 {
            ..0 => Err(Cause::StaleEpoch),
            1.. => Err(Cause::FutureEpoch),
            0 if director == self.director() || [director, ANY_DIRECTOR].contains(&((self.0 >> 48) as u32)) => Ok(()),
            0 => Err(Cause::WrongHome),
        }
    }
}
