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

use std::ops::RangeInclusive;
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
pub struct Following {
    pub epoch: Epoch,
    pub choice: Choice,
}

/// The rules. `None` stands for a server that has made no choice.
impl Following {
    /// Whether the vNIC is reached through this director.
    pub fn is_here(following: Option<Self>, is_standby: bool) -> bool {
        following.map_or(!is_standby, |following| following.choice.chosen)
    }

    /// The epochs in which a server that chooses among directors may send and report, if the table has `epoch`.
    pub fn admitted_epochs(following: Option<Self>, epoch: Epoch) -> RangeInclusive<Epoch> {
        following.map_or(epoch, |following| following.epoch)..=epoch.next()
    }

    /// The table has this epoch from now on. Only a chosen director continues with the former epoch. Any other stays
    /// unchosen, also as the new home: a server without its agent keeps sending through the former one.
    pub fn advanced_to(self, epoch: Epoch) -> Self {
        if self.choice.chosen { self } else { Self { epoch: self.epoch.max(epoch), ..self } }
    }
}

/// The words of a vNIC's cell.
impl Following {
    pub(crate) fn read(cell: &Cell) -> Option<Self> {
        Self::decode(cell.word(FOLLOWING).load(Ordering::Acquire))
    }

    pub(crate) fn write(cell: &Cell, following: Option<Self>) {
        cell.word(FOLLOWING).store(following.map_or(0, Self::encode), Ordering::Release);
        cell.word(LEFT_IN).store(0, Ordering::Release);
    }

    /// The epoch of the server's farewell; 0 if it has said a word since.
    pub(crate) fn left_in(cell: &Cell) -> Epoch {
        Epoch(cell.word(LEFT_IN).load(Ordering::Acquire))
    }

    /// Notes which choice of which agent the server's word was about. Returns whether the one before was another one.
    pub(crate) fn is_another_choice(cell: &Cell, agent: Incarnation, choice: Choice) -> bool {
        let name = agent.get() << 8 | 0x80 | u64::from(choice.number);
        ![0, name].contains(&cell.word(LAST_CHOICE).swap(name, Ordering::Relaxed))
    }

    /// Another director has announced the vNIC. If the server has chosen this one all the same, it says so again.
    pub(crate) fn unchoose(cell: &Cell) {
        cell.word(FOLLOWING).fetch_and(!CHOSEN, Ordering::AcqRel);
    }

    pub(crate) fn advance_to(cell: &Cell, epoch: Epoch) {
        let advanced = |word: u64| Some(Self::decode(word)?.advanced_to(epoch).encode());
        _ = cell.word(FOLLOWING).try_update(Ordering::AcqRel, Ordering::Acquire, advanced);
    }

    fn decode(word: u64) -> Option<Self> {
        let choice =
            Choice { chosen: word & CHOSEN != 0, rails: (word & RAILS) as u8, number: word as u8 >> NUMBER_SHIFT };
        (word != 0).then_some(Self { epoch: Epoch(word >> EPOCH_SHIFT), choice })
    }

    fn encode(self) -> u64 {
        let Self { epoch, choice } = self;
        epoch.0 << EPOCH_SHIFT
            | if choice.chosen { CHOSEN } else { 0 }
            | u64::from(choice.rails | choice.number << NUMBER_SHIFT)
    }
}
