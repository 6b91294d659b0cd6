//! A server's latest report on a vNIC: the epoch that it follows, whether it sends through this
//! director, and the rails that work. The engine and the kernel's programs read the same word.
//!
//! The server is the only source of the vNIC's frames, so a director follows it. The director goes on with the former
//! epoch until the server names the new one, and takes the next epoch if the server learns of a commit first. A frame
//! in the tunnel names its epoch and shows the choice too, and the programs write both here.
//!
//! A director that the server has left serves the vNIC until it hears the next one's announcement: until then the LAN's
//! switch sends the vNIC's frames here, and takes none for it from here. The server's farewell gives those frames the
//! epoch that the server takes.

use std::sync::atomic::Ordering;

use twinrail_proto::domain::Epoch;
use twinrail_proto::rail::{Choice, Incarnation};

use crate::kernel::Cell;

/// The layout is that of `bpf/director.c`.
const FOLLOWING: usize = 0;
/// The programs do not look at this word.
const LAST_CHOICE: usize = 1;
const LEFT_IN: usize = 2;
const RAILS: u64 = 3;
const CHOSEN: u64 = 4;
const NUMBER_SHIFT: u32 = 4;
const EPOCH_SHIFT: u32 = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Following {
    pub epoch: Epoch,
    pub choice: Choice,
}

impl Following {
    /// None: the server has made no choice.
    pub fn read(cell: &Cell) -> Option<Self> {
        let word = cell.word(FOLLOWING).load(Ordering::Acquire);
        let choice =
            Choice { chosen: word & CHOSEN != 0, rails: (word & RAILS) as u8, number: word as u8 >> NUMBER_SHIFT };
        (word != 0).then_some(Self { epoch: Epoch(word >> EPOCH_SHIFT), choice })
    }

    pub fn write(cell: &Cell, following: Option<Self>) {
        let word = following.map_or(0, |Self { epoch, choice }| {
            epoch.0 << EPOCH_SHIFT
                | if choice.chosen { CHOSEN } else { 0 }
                | u64::from(choice.rails | choice.number << NUMBER_SHIFT)
        });
        cell.word(FOLLOWING).store(word, Ordering::Release);
        cell.word(LEFT_IN).store(0, Ordering::Release);
    }

    /// The epoch of the server's farewell; 0 if it has said a word since.
    pub fn left_in(cell: &Cell) -> Epoch {
        Epoch(cell.word(LEFT_IN).load(Ordering::Acquire))
    }

    /// Notes which choice of which agent the server's word was about. Returns whether the one before was another one.
    pub fn is_another_choice(cell: &Cell, agent: Incarnation, choice: Choice) -> bool {
        let name = agent.get() << 8 | 0x80 | u64::from(choice.number);
        ![0, name].contains(&cell.word(LAST_CHOICE).swap(name, Ordering::Relaxed))
    }

    /// Another director has announced the vNIC. If the server has chosen this one all the same, it says so again.
    pub fn unchoose(cell: &Cell) {
        cell.word(FOLLOWING).fetch_and(!CHOSEN, Ordering::AcqRel);
    }

    /// The table has this epoch from now on. Only a director that carries the former epoch goes on with it. Another one
    /// stays unchosen, also as the new home: a server without its agent goes on by the former one.
    pub fn advance_to(cell: &Cell, epoch: Epoch) {
        let is_over = |word: u64| word != 0 && word & CHOSEN == 0 && word >> EPOCH_SHIFT < epoch.0;
        let advanced = |word: u64| is_over(word).then_some(epoch.0 << EPOCH_SHIFT | u64::from(word as u8));
        _ = cell.word(FOLLOWING).try_update(Ordering::AcqRel, Ordering::Acquire, advanced);
    }
}
