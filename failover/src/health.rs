/// A director's health, as judged by the director that makes the decisions.
///
/// `Suspect` exists because a director that has just fallen silent must neither lose its adapters (the silence may be
/// brief) nor get more (it may be failing too: two directors often share a power supply).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Health {
    /// Reachable on at least one path. The director keeps its adapters and may get more.
    Alive,
    /// Not seen yet, briefly silent, or only just recovered. The director keeps its adapters but gets no new ones.
    Suspect,
    /// Silent on both rails for longer than the timeout. The director's adapters move to other directors.
    Failed,
}
