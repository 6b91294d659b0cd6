//! One director's view of which servers are lost.
//!
//! | the server | is lost after |
//! |---|---|
//! | fell silent | `lost_after` |
//! | has traffic, but neither answers nor refuses hellos: it hangs | [`HUNG_AFTER`], or `lost_after` if longer |
//! | announced an orderly stop | `lost_after` + [`LONG_GRACE`] |
//! | refuses hellos: its kernel runs, but its agent does not | the same, or `lost_after` after the last refusal |
//! | was not seen since this director started or regained quorum | the same, unless another director confirms it |
//! | vanished together with too many others | `lost_after` after enough of them have returned |

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_proto::domain::{MoveProblem, Name};

use crate::Moment;

/// The additional wait for a server that is probably rebooting or restarting its agent.
pub const LONG_GRACE: Duration = Duration::from_secs(300);

/// An agent that holds its socket but has been silent for this long means a hung server.
pub const HUNG_AFTER: Duration = Duration::from_secs(60);

/// The time that the directors need to agree on a loss. A replacement that takes longer counts as withheld.
const AGREED_WITHIN: Duration = Duration::from_secs(2);

/// A shorter interruption of the quorum is an election or a stall, and does not restart the wait.
const QUORUM_GAP: Duration = Duration::from_millis(1500);

/// A busy server misses some hellos. After this silence it counts as vanished.
const VANISHED_AFTER: Duration = Duration::from_secs(1);

/// Up to this many servers that vanish together are replaced in a cluster of any size. In a larger cluster, the limit
/// is a third of the running servers.
const ALWAYS_PLAUSIBLE: usize = 2;

/// A server's signs of life.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Signs {
    /// The last hello. `None`: nothing since this director started.
    pub heard: Option<Moment>,
    /// The last frame or SCSI command. A kernel sends these even if all its processes hang.
    pub traffic: Option<Moment>,
    /// The agent's last hello announced an orderly stop.
    pub goodbye: bool,
    /// When the server's kernel last reported that no process listens for hellos.
    pub refused: Option<Moment>,
    /// Since when `traffic` is observed. `None`: it is not, so the server gets no verdict.
    pub observed_since: Option<Moment>,
}

impl Signs {
    /// For a server whose protected profiles all need a [permit](crate::permit). Without an agent, their services have
    /// been killed, so its traffic is no reason to leave them there.
    pub fn with_permits(self) -> Self {
        if self.goodbye || self.refused > self.heard { Self { traffic: None, ..self } } else { self }
    }

    /// Since when the agent's socket may have been open without an answer.
    fn mute_since(&self) -> Option<Moment> {
        self.heard.max(self.refused)
    }

    /// When the server vanished. Traffic stops counting well before a verdict, so that servers that hang together form
    /// a group in time.
    fn last(&self, now: Moment) -> Option<Moment> {
        let hangs_since = self.mute_since().filter(|since| !self.goodbye && now.since(*since) >= HUNG_AFTER / 2);
        self.heard.max(self.traffic).map(|last| last.min(hangs_since.unwrap_or(last)))
    }
}

/// Why a server whose agent has been silent for longer than `lost_after` is not replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    Quorum,
    OrderlyStop,
    NoAgent,
    Unseen,
    TooMany,
    /// Its traffic has not been observed for long enough: see [`Signs::observed_since`].
    Restarted,
    /// This director or another one has signs of life.
    SignsOfLife,
    /// A failed director may have a [grace](crate::grace) for one of its protected profiles.
    Grace,
}

impl Wait {
    pub fn problem(self) -> MoveProblem {
        let cause = match self {
            Self::Quorum => "the directors have no quorum, or have only just regained it",
            Self::OrderlyStop => {
                "its agent stopped in order, as for a reboot. It is replaced after 5 minutes, unless a protected profile \
                 without a service has traffic"
            }
            Self::NoAgent => {
                "it is running without its agent. It is replaced after 5 minutes, unless a protected profile without a \
                 service has traffic"
            }
            Self::Unseen => {
                "it has not been seen since the directors started or regained their quorum, and gets 5 minutes to boot"
            }
            Self::Grace => {
                "a takeover would wait for the quorum grace of an unreachable director. If that director is powered \
                 off, run `twinrail director confirm-off`"
            }
            Self::TooMany => "too many servers vanished together, which suggests a network or power fault",
            Self::Restarted => {
                "the wait of `server-lost-after` has started again, because a director has failed or a profile has just \
                 become protected"
            }
            Self::SignsOfLife => {
                "its agent is silent, but its adapters have traffic or another director reaches it. It counts as \
                 hung when no director has heard the agent for 60 s"
            }
        };
        let text = format!("the server is not replaced yet: {cause}");
        MoveProblem { reason: "REASON_REPLACEMENT_WITHHELD".to_owned(), text }
    }
}

/// The servers that have been silent for long enough to get a verdict from this director.
pub type Report = BTreeMap<Name, Loss>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loss {
    pub verdict: Verdict,
    /// The time since the last sign of life or, without `was_heard`, since the wait began.
    pub silent: Duration,
    pub was_heard: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Lost,
    /// The director did not see the server vanish, so the server may be booting. Another director can confirm the loss.
    Unconfirmed,
    /// It is one of `vanished` servers, out of `running`, that vanished together.
    TooMany {
        vanished: usize,
        running: usize,
    },
}

impl Verdict {
    /// The verdict on each of `vanished` servers that fall silent together, out of `running`.
    pub fn of_group(vanished: usize, running: usize) -> Self {
        if vanished > ALWAYS_PLAUSIBLE && vanished * 3 > running {
            Self::TooMany { vanished, running }
        } else {
            Self::Lost
        }
    }
}

#[derive(Debug, Default)]
pub struct Watch {
    /// The first and the last moment of the current period with a quorum.
    quorum: Option<(Moment, Moment)>,
    held: BTreeMap<Name, Held>,
    withheld: BTreeMap<Name, Wait>,
}

/// A server whose replacement is held back, because it recently vanished together with too many others.
#[derive(Clone, Copy, Debug)]
struct Held {
    /// Kept across a short return, so that flapping servers remain in their group.
    vanished_at: Option<Moment>,
    at: Moment,
    verdict: Verdict,
}

impl Watch {
    /// Call this at least once a second while the director is part of a quorum.
    pub fn on_quorum(&mut self, now: Moment) {
        self.quorum = Some((self.quorum_since(now).unwrap_or(now), now));
    }

    /// Returns this director's verdicts. `servers` must list every server that a machine has claimed.
    pub fn judge(&mut self, servers: &[(&Name, Signs)], lost_after: Duration, now: Moment) -> Report {
        if self.quorum_since(now).is_some() {
            self.hold_large_groups(servers, lost_after, now);
        }
        let waits = servers
            .iter()
            .filter_map(|&(server, signs)| Some((server.clone(), self.wait(server, signs, lost_after, now)?)));
        self.withheld = waits.collect();
        servers
            .iter()
            .filter_map(|&(server, signs)| Some((server.clone(), self.loss(server, signs, lost_after, now)?)))
            .collect()
    }

    /// The servers that a power cut would have had replaced by the last judgement, each with the reason to wait.
    pub fn withheld(&self) -> &BTreeMap<Name, Wait> {
        &self.withheld
    }

    fn loss(&self, server: &Name, signs: Signs, lost_after: Duration, now: Moment) -> Option<Loss> {
        let quorum_since = self.quorum_since(now)?;
        let last_sign = signs.heard.max(signs.traffic);
        let silent_since = last_sign.unwrap_or_default().max(quorum_since).max(signs.observed_since?);
        let mute_since = signs.mute_since().unwrap_or_default().max(quorum_since).max(signs.observed_since?);
        let is_hung = now >= mute_since + HUNG_AFTER.max(lost_after);
        let is_grace_over = now >= silent_since + lost_after + LONG_GRACE;
        let is_rebooting = signs.goodbye || signs.refused.is_some_and(|it| now < it + lost_after);
        if now < silent_since + lost_after && !is_hung || is_rebooting && !is_grace_over {
            return None;
        }
        let verdict = match self.held.get(server) {
            _ if last_sign < Some(quorum_since) && !is_grace_over => Verdict::Unconfirmed,
            Some(held) if held.at == now => held.verdict,
            Some(_) => return None,
            None => Verdict::Lost,
        };
        let vanished_at = if is_hung { signs.last(now) } else { last_sign };
        let silent = now.since(vanished_at.unwrap_or(silent_since));
        Some(Loss { verdict, silent, was_heard: last_sign.is_some() })
    }

    fn wait(&self, server: &Name, signs: Signs, lost_after: Duration, now: Moment) -> Option<Wait> {
        if now < signs.heard.unwrap_or(signs.observed_since?) + lost_after + AGREED_WITHIN {
            return None;
        }
        let has_restarted = |since: Moment| signs.traffic < Some(since) && now < since + lost_after + AGREED_WITHIN;
        Some(match self.quorum_since(now).filter(|since| now >= *since + lost_after) {
            None => Wait::Quorum,
            _ if self.held.contains_key(server) => Wait::TooMany,
            _ if signs.goodbye => Wait::OrderlyStop,
            _ if signs.refused.is_some_and(|refused| now < refused + lost_after) => Wait::NoAgent,
            since if signs.heard.max(signs.traffic) < since => Wait::Unseen,
            _ if signs.observed_since.is_some_and(has_restarted) => Wait::Restarted,
            Some(_) => Wait::SignsOfLife,
        })
    }

    fn quorum_since(&self, now: Moment) -> Option<Moment> {
        self.quorum.filter(|(_, last)| now.since(*last) <= QUORUM_GAP).map(|(since, _)| since)
    }

    /// Servers vanish together if each follows the previous one within `lost_after`. Servers that vanished before a
    /// group were not running, and count neither for nor against it. The passing of time changes no group.
    fn hold_large_groups(&mut self, servers: &[(&Name, Signs)], lost_after: Duration, now: Moment) {
        let silent = servers.iter().filter(|(_, it)| it.last(now).is_none_or(|at| now.since(at) >= VANISHED_AFTER));
        let vanished_at = |server, signs: &Signs| self.held.get(server).map_or(signs.last(now), |it| it.vanished_at);
        let mut silent: Vec<_> = silent.map(|(server, signs)| (vanished_at(*server, signs), *server)).collect();
        silent.sort();
        let together = |one: Option<Moment>, next: Option<Moment>| match one.zip(next) {
            Some((one, next)) => next.since(one) <= lost_after,
            None => one == next,
        };
        let mut running = servers.len();
        for group in silent.chunk_by(|one, next| together(one.0, next.0)) {
            let vanished = group.len();
            let verdict = Verdict::of_group(vanished, running);
            if verdict != Verdict::Lost {
                let held = |vanished_at| Held { vanished_at, at: now, verdict };
                self.held.extend(group.iter().map(|&(at, server)| (server.clone(), held(at))));
            }
            running -= vanished;
        }
        self.held.retain(|_, it| now < it.at + lost_after);
    }
}
