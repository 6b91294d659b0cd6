//! A SAN that wraps another and injects the array faults that a takeover must survive. The faults are seeded, and may
//! change while it runs.
//!
//! ```text
//!   login 1 ─▶ branch 1: inner session 1 ── held: WRITE … WRITE        still executed when login 1 is long over,
//!   login 2 ─▶ branch 2: inner session 2                                unless a LUN RESET comes first
//! ```
//!
//! A slow array accepts a write, holds it, and executes it late, even after another login. So each login gets its own
//! inner session (with another session id), which lives until its held commands are executed. As on an array without a
//! fence, a new login ends the former session but not its held commands. ABORT TASK (SET) reaches the held commands of
//! its own session; CLEAR TASK SET and LOGICAL UNIT RESET reach all of them. Persistent registrations that the inner
//! SAN ties to a session are lost with it.
//!
//! A poll of any session, or [`ChaosSan::drive`], executes the commands that are due.

mod branch;
mod session;
mod state;

use std::sync::{Arc, Mutex};

use twinrail_datapath::Nanos;
use twinrail_proto::domain::Wwn;

use self::session::ChaosSession;
use self::state::State;
use super::{Character, Identity, San, Session, SessionEnd, SessionId};
use crate::lock;

/// What goes wrong. Chances are from 0 to 1.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct SanFaults {
    /// A write is held up before it is executed.
    pub slow_write: f64,
    /// For so long.
    pub slow_write_for: Nanos,
    /// A login is answered so much later.
    pub login_after: Nanos,
    /// A login is answered only when nothing of the former session is held any more, as some arrays have it.
    pub login_waits_for_writes: bool,
    /// The session ends with this command. The command was taken.
    pub end_session: f64,
    /// A command is executed, and its answer never comes.
    pub lose_answer: f64,
}

/// The SAN that misbehaves. A clone is the same one.
#[derive(Clone)]
pub struct ChaosSan {
    inner: Arc<dyn San>,
    state: Arc<Mutex<State>>,
}

impl ChaosSan {
    pub fn new(inner: Arc<dyn San>, seed: u64, faults: SanFaults) -> Self {
        Self { inner, state: Arc::new(Mutex::new(State::new(seed, faults))) }
    }

    /// From now on these.
    pub fn set(&self, faults: SanFaults) {
        lock(&self.state).faults = faults;
    }

    /// Executes what is due of sessions that are over, and says when to come again.
    pub fn drive(&self, now: Nanos) -> Option<Nanos> {
        let mut state = lock(&self.state);
        state.drive_ghosts(now);
        state.next_deadline(None)
    }

    /// Writes that are held up now.
    pub fn held(&self) -> usize {
        lock(&self.state).held()
    }
}

impl San for ChaosSan {
    /// A login is not a fence here, whatever the inner SAN promises.
    fn character(&self) -> Character {
        let inner = self.inner.character();
        let description = format!("{}; with fault injection", inner.description);
        Character { login_fences: false, description, ..inner }
    }

    fn log_in(&self, identity: Identity, since: Nanos, now: Nanos) -> Result<Box<dyn Session>, SessionEnd> {
        let mut state = lock(&self.state);
        let number = state.next_number();
        let [_, _, session @ ..] = number.to_be_bytes();
        let inner = self.inner.log_in(Identity { session: SessionId(session), ..identity }, since, now)?;
        let (epoll, event) = session::waiting(&*inner).map_err(|error| SessionEnd::Unavailable(error.to_string()))?;
        state.admit(number, identity, inner, Arc::clone(&event), now);
        Ok(Box::new(ChaosSession { state: Arc::clone(&self.state), number, epoll, event }))
    }

    fn array(&self, wwpn: Wwn) -> u32 {
        self.inner.array(wwpn)
    }
}
