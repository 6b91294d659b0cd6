//! The bounds of a model. The check is exhaustive only within them, so they are part of the claim.

use super::state::Value;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    pub vnic: bool,
    pub vhba: bool,
    /// A second one is where the profile moves to.
    pub servers: u8,
    pub home_changes: u8,
    /// Another successor, without a new epoch.
    pub list_changes: u8,
    pub moves: u8,
    /// Live moves that are prepared. Each may be cancelled or switch.
    pub preparations: u8,
    /// After a live move, the first server may be prepared in turn.
    pub returns: bool,
    /// Only the home lags and holds a lease; the other directors apply each commit at once. Excludes home changes.
    pub only_home_lags: bool,
    /// Directors that die and come back.
    pub kills: u8,
    /// Leases that lapse, or grants that come too late. `u8::MAX`: any number.
    pub lapses: u8,
    /// Sessions that the array or the network ends.
    pub breaks: u8,
    /// Each director reaches only its own controller, so a login cannot end another director's session.
    pub own_controllers: bool,
    pub agent_restarts: u8,
    /// The next device daemon repeats the unanswered write.
    pub daemon_restarts: u8,
    /// An agent that restarts may find on its disk what was there before its last change.
    pub lost_saves: bool,
    /// Kernels carry the vNIC, and servers switch ahead of the commit.
    pub ahead: bool,
    /// A server's words may be late or doubled. They may always be lost.
    pub late_words: bool,
    /// With the LAN's switch and the announcements. A home serves only when the switch has learned its port.
    pub lan: bool,
    /// Frames under way at a time.
    pub ups: u8,
    pub downs: u8,
    pub writes: Value,
}

impl Bounds {
    pub const NONE: Self = Self {
        vnic: false,
        vhba: false,
        servers: 1,
        home_changes: 0,
        list_changes: 0,
        moves: 0,
        preparations: 0,
        returns: false,
        only_home_lags: false,
        kills: 0,
        lapses: 0,
        breaks: 0,
        own_controllers: false,
        agent_restarts: 0,
        daemon_restarts: 0,
        lost_saves: false,
        ahead: false,
        late_words: false,
        lan: false,
        ups: 0,
        downs: 0,
        writes: 0,
    };
}
