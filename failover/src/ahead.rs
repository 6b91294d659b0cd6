//! Switching ahead of the commit: the choice of the director through which a server sends a vNIC's frames within one
//! epoch (safety rule "Switch without waiting").
//!
//! ```text
//!              the home is silent, a successor is steady
//!   at home ─────────────────────────────────────────────▶ at a successor ──┐ it is silent too:
//!      ▲                                                      │   ▲         │ the first steady candidate
//!      └──────── the home was heard for RETURN_AFTER, ────────┘   └─────────┘
//!                or a commit has made a new epoch
//! ```
//!
//! The *candidates* of an epoch are its home and the successors that the committed state lists. Each candidate may
//! serve the vNIC under its lease, but only for the bound server. The server is the only source of the vNIC's frames,
//! so its choice needs no agreement and changes no epoch. A commit confirms the choice or overrules it. If no commit
//! follows, the home was not lost, and the server returns to it.
//!
//! vHBAs need a fence (safety rule "Storage fence"), so they switch by the stricter rules of [`crate::grace::Consents`].

use std::time::Duration;

/// How long a candidate must be continuously reachable before it is chosen. After the server itself has stalled, all
/// candidates look silent, and the first to respond is no better than the home.
pub const STEADY: Duration = Duration::from_millis(10);

/// How long a home must be continuously reachable before a server returns to it. This limits how often the LAN's switch
/// sees the MAC move between two working directors.
pub const RETURN_AFTER: Duration = Duration::from_millis(500);

/// The index of the home among the candidates. Each epoch starts with this choice.
pub const HOME: usize = 0;

/// Returns the index of the candidate to use from now on. `heard_for` lists the home and then the successors in their
/// committed order. Each entry is the time for which that candidate has been continuously reachable, or `None` if it is
/// silent.
pub fn choose(current: usize, heard_for: &[Option<Duration>]) -> usize {
    let heard = |place: usize, at_least| heard_for.get(place).copied().flatten().is_some_and(|it| it >= at_least);
    if heard(HOME, RETURN_AFTER) {
        return HOME;
    }
    if heard(current, Duration::ZERO) {
        return current;
    }
    let stay = if current < heard_for.len() { current } else { HOME };
    (0..heard_for.len()).find(|&place| heard(place, STEADY)).unwrap_or(stay)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SILENT: Option<Duration> = None;
    const JUST_BACK: Option<Duration> = Some(Duration::ZERO);
    const BACK: Option<Duration> = Some(STEADY);
    const LONG: Option<Duration> = Some(RETURN_AFTER);

    #[test]
    fn a_server_leaves_only_a_silent_director_and_only_for_a_steady_one() {
        assert_eq!(choose(HOME, &[JUST_BACK, LONG, LONG]), HOME);
        assert_eq!(choose(HOME, &[SILENT, LONG, LONG]), 1);
        assert_eq!(choose(HOME, &[SILENT, JUST_BACK, BACK]), 2);
        assert_eq!(choose(HOME, &[SILENT, JUST_BACK, SILENT]), HOME);
        assert_eq!(choose(2, &[SILENT, LONG, JUST_BACK]), 2, "a better successor is no reason to move");
        assert_eq!(choose(1, &[SILENT, SILENT, SILENT]), 1);
        assert_eq!(choose(1, &[BACK, SILENT, LONG]), HOME);
    }

    #[test]
    fn a_server_returns_to_a_home_that_was_heard_for_a_while() {
        assert_eq!(choose(1, &[BACK, LONG]), 1);
        assert_eq!(choose(1, &[LONG, LONG]), HOME);
    }

    #[test]
    fn a_successor_that_is_not_listed_any_more_is_left() {
        assert_eq!(choose(2, &[SILENT, LONG]), 1);
        assert_eq!(choose(2, &[SILENT, SILENT]), HOME);
    }
}
