//! The director through which one vNIC sends, from one choice to the next. No clock and no socket.

use twinrail_proto::domain::Epoch;
use twinrail_proto::rail::Choice;

use super::hearing::Way;
use super::ready::Word;
use crate::rail::Nanos;

/// The choice of one vNIC within one epoch. Directors are named by their cells, and 0 is no director.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Course {
    pub epoch: Epoch,
    pub home: u32,
    pub chosen: u32,
    /// The director that was chosen before, and until when its frames are taken.
    pub before: Option<(u32, Nanos)>,
    /// See [`Choice::number`].
    pub number: u8,
}

impl Course {
    pub fn at_home(epoch: Epoch, home: u32) -> Self {
        Self { epoch, home, chosen: home, before: None, number: 0 }
    }

    /// The course from which the next choice is made. Each epoch begins at its home.
    pub fn in_epoch(self, epoch: Epoch, home: u32) -> Self {
        if (self.epoch, self.home) == (epoch, home) { self } else { Self::at_home(epoch, home) }
    }

    /// Whether frames of this course may still be arriving when `next` begins.
    pub fn hands_over_to(&self, next: &Self, is_paused: bool) -> bool {
        next.epoch == self.epoch.next() && self.chosen != 0 && !is_paused
    }

    /// Adopts the epoch, the home and the choice of `next`. The director that is left counts for the time of `overlap`.
    pub fn change_to(self, next: Self, is_paused: bool, overlap: Nanos, now: Nanos) -> Self {
        let has_changed = next.chosen != self.chosen;
        let before = match has_changed || self.hands_over_to(&next, is_paused) {
            true => Some((self.chosen, now + overlap)),
            false => self.before,
        };
        let number = (self.number + u8::from(has_changed)) % 16;
        Self { before: before.filter(|(_, until)| now < *until), number, ..next }
    }

    /// The report for a candidate. A [`Way::Fixed`] director gets a report only if it is chosen. The previous director
    /// gets none, so that it serves the vNIC until the new director has announced it.
    pub fn word(&self, director: u32, chosen: bool, way: Way) -> Option<Word> {
        let is_left = self.before.is_some_and(|(before, _)| before == director);
        match way {
            Way::Steered(_) if !chosen && is_left => None,
            Way::Steered(rails) => Some(Word { director, choice: Some(Choice { chosen, rails, number: self.number }) }),
            Way::Fixed => chosen.then_some(Word { director, choice: None }),
        }
    }
}
