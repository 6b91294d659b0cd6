//! The level of a value, and how the levels of its parts combine.

use std::collections::BTreeMap;

use crate::state::compatibility::Vocabulary;

pub(super) trait Level {
    /// The vocabulary that a director needs to decode and apply this value.
    fn level(&self) -> Vocabulary;
}

pub(super) fn highest(levels: impl IntoIterator<Item = Vocabulary>) -> Vocabulary {
    levels.into_iter().fold(Vocabulary::OLDEST, Ord::max)
}

impl Vocabulary {
    /// The level of an optional feature: this level if it is used, and the lowest level otherwise.
    pub(super) fn when(self, is_used: bool) -> Self {
        if is_used { self } else { Self::OLDEST }
    }
}

impl<T: Level> Level for Option<T> {
    fn level(&self) -> Vocabulary {
        highest(self.iter().map(T::level))
    }
}

impl<T: Level> Level for Box<T> {
    fn level(&self) -> Vocabulary {
        T::level(self)
    }
}

impl<T: Level> Level for Vec<T> {
    fn level(&self) -> Vocabulary {
        highest(self.iter().map(T::level))
    }
}

impl<K: Level, V: Level> Level for BTreeMap<K, V> {
    fn level(&self) -> Vocabulary {
        highest(self.iter().map(|(key, value)| key.level().max(value.level())))
    }
}

impl<A: Level, B: Level> Level for (A, B) {
    fn level(&self) -> Vocabulary {
        self.0.level().max(self.1.level())
    }
}
