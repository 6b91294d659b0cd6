use std::collections::BTreeSet;
use std::time::Duration;

use super::fence::{Context, Fence};
use super::{
    Assignment, Effect, Fenced, Heard, LOG_OUT_WITHIN, LoginRefusal, Lun, MAX_RETRY, Phase, RETRY_DENIED, RETRY_LOGIN,
    Report, State, Stay, Takeover, Then,
};
use crate::Moment;

/// How sessions begin and end.
impl Takeover {
    pub(super) fn on_heard(&mut self, heard: Heard, now: Moment, effects: &mut Vec<Effect>) {
        let has_session = matches!(self.state, State::Open(_) | State::Finishing { .. } | State::LoggingOut { .. });
        self.drained |= heard == Heard::Drained && has_session;
        match self.state {
            State::Idle | State::Lapsed | State::Away { .. } | State::AwaitingServer => {}
            State::LoggingIn => self.on_login_heard(heard, now, effects),
            State::Open(_) if is_over(&heard) => self.on_lost(now, effects),
            State::Open(_) => self.in_fence(now, effects, |fence, context| fence.on_heard(heard, context)),
            State::Finishing { .. } if heard == Heard::Drained => self.log_out(Then::Release, now, effects),
            State::Finishing { .. } if is_over(&heard) => self.release(now, effects),
            State::Finishing { .. } => {}
            State::LoggingOut { then, .. } if is_over(&heard) => self.on_logged_out(then, now, effects),
            State::LoggingOut { .. } => {}
        }
    }

    fn on_login_heard(&mut self, heard: Heard, now: Moment, effects: &mut Vec<Effect>) {
        match heard {
            Heard::LoggedIn => {
                self.confirm(effects);
                self.state = State::Open(Fence::new(self.assignment().fenced_by, self.take_spared()));
                self.in_fence(now, effects, |fence, context| fence.begin(context));
            }
            Heard::LoginRefused { cause, retry_after } => {
                let retry = retry_after.unwrap_or(retry_of(cause)).min(MAX_RETRY);
                effects.push(Effect::Report(Report::LoginRefused { cause, retry }));
                self.go_away(now + retry, now, effects);
            }
            Heard::LoginTimedOut | Heard::LoggedOut | Heard::Lost => {
                effects.push(Effect::Report(Report::LoginUnanswered { retry: RETRY_LOGIN }));
                self.go_away(now + RETRY_LOGIN, now, effects);
            }
            _ => {}
        }
    }

    /// The LUNs that need no reset: those that the previous session had admitted, if it ended with every command
    /// answered. The epoch must have grown by at most one, which proves that there was no other home in between. It
    /// proves nothing about stand-ins.
    fn take_spared(&mut self) -> BTreeSet<Lun> {
        let Fenced { epoch, luns } = std::mem::take(&mut self.fenced);
        let is_clean = std::mem::take(&mut self.drained) && self.assigned() <= epoch.next();
        if is_clean && !self.server.is_followed { luns } else { BTreeSet::new() }
    }

    /// Handles the loss of the session. If it was serving LUNs, the next login needs no delay. If it broke during the
    /// fence, the next one may break too, so that login waits for [`RETRY_LOGIN`].
    pub(super) fn on_lost(&mut self, now: Moment, effects: &mut Vec<Effect>) {
        let State::Open(fence) = &self.state else { return };
        let (phase, carried) = (fence.phase(), fence.carries());
        effects.extend([Effect::Report(Report::SessionLost { phase }), Effect::Hold]);
        self.server.has_asked = false;
        self.times.restart(now);
        self.go_away(if carried { now } else { now + RETRY_LOGIN }, now, effects);
    }

    pub(super) fn in_fence(
        &mut self,
        now: Moment,
        effects: &mut Vec<Effect>,
        step: impl FnOnce(&mut Fence, &mut Context),
    ) {
        if let (State::Open(fence), Some(assignment)) = (&mut self.state, &self.assignment) {
            step(fence, &mut Context { times: &mut self.times, effects, now });
            self.fenced = Fenced { epoch: assignment.epoch, luns: fence.admitted().clone() };
        }
    }

    /// Starts the first login of an assignment. It needs no prior confirmation: the assignment reflects the applied
    /// state, and the confirmation after the login reveals any newer epoch.
    pub(super) fn begin(&mut self, now: Moment, effects: &mut Vec<Effect>) {
        if self.lease {
            self.log_in(now, effects);
        } else {
            self.state = State::Lapsed;
        }
    }

    pub(super) fn log_in_if_due(&mut self, now: Moment, effects: &mut Vec<Effect>) {
        if matches!(self.state, State::Away { until, confirmed: true } if now >= until) {
            self.log_in(now, effects);
        }
    }

    /// A fence that is under way may have begun while the server was elsewhere, so it starts again.
    pub(super) fn follow_server(&mut self, now: Moment, effects: &mut Vec<Effect>) {
        let is_fencing = match &self.state {
            State::Open(fence) => !fence.carries(),
            other => matches!(other, State::LoggingIn),
        };
        if !std::mem::replace(&mut self.server.is_followed, true) && is_fencing {
            self.restart(now, effects);
        }
    }

    pub(super) fn on_attaching(&mut self, stay: Stay, now: Moment, effects: &mut Vec<Effect>) {
        let is_new_stay = self.server.stay.replace(stay) != Some(stay);
        if !self.server.is_followed {
            return;
        }
        self.server.has_asked = true;
        match self.state {
            State::AwaitingServer => self.log_in(now, effects),
            State::LoggingIn | State::Open(_) if is_new_stay => self.restart(now, effects),
            _ => {}
        }
    }

    fn restart(&mut self, now: Moment, effects: &mut Vec<Effect>) {
        effects.push(Effect::Stop);
        self.times.restart(now);
        self.begin(now, effects);
    }

    fn log_in(&mut self, now: Moment, effects: &mut Vec<Effect>) {
        if self.server.is_followed && !std::mem::take(&mut self.server.has_asked) {
            self.times.leave(now);
            self.state = State::AwaitingServer;
            return;
        }
        self.login.0 += 1;
        self.times.enter(Phase::Login, now);
        self.state = State::LoggingIn;
        effects.push(Effect::LogIn { login: self.login, identity: self.assignment().identity });
    }

    /// Enters the state without a session. The next login waits until `until`, and for a new confirmation.
    pub(super) fn go_away(&mut self, until: Moment, now: Moment, effects: &mut Vec<Effect>) {
        self.times.enter(Phase::Login, now);
        self.state = State::Away { until, confirmed: false };
        self.confirm(effects);
    }

    pub(super) fn log_out(&mut self, then: Then, now: Moment, effects: &mut Vec<Effect>) {
        self.times.leave(now);
        self.state = State::LoggingOut { deadline: now + LOG_OUT_WITHIN, then };
        effects.push(Effect::LogOut);
    }

    pub(super) fn on_logged_out(&mut self, then: Then, now: Moment, effects: &mut Vec<Effect>) {
        match then {
            Then::Release => self.release(now, effects),
            Then::LogIn => self.begin(now, effects),
        }
    }

    pub(super) fn release(&mut self, now: Moment, effects: &mut Vec<Effect>) {
        self.times.leave(now);
        self.state = State::Idle;
        effects.push(Effect::Released(self.assigned()));
    }

    fn confirm(&mut self, effects: &mut Vec<Effect>) {
        self.confirmation += 1;
        effects.push(Effect::Confirm { number: self.confirmation });
    }

    fn assignment(&self) -> &Assignment {
        self.assignment.as_ref().expect("only what is assigned logs in")
    }
}

fn is_over(heard: &Heard) -> bool {
    matches!(heard, Heard::LoggedOut | Heard::Lost)
}

fn retry_of(cause: LoginRefusal) -> Duration {
    match cause {
        LoginRefusal::Denied => RETRY_DENIED,
        LoginRefusal::Unavailable => RETRY_LOGIN,
    }
}
