//! The home's own operations in the session. It lists the LUNs, clears unit attentions, resets LUNs before it admits
//! commands to them, holds commands back, and logs out. It reports the results as [`News`].

use std::collections::BTreeSet;
use std::time::Duration;

use twinrail_datapath::Nanos;
use twinrail_proto::rail::command::{Notice, RefusalCause};

use super::executions::State;
use super::fence_commands::{self, FenceCommand, Meaning, Waiting, parse_luns};
use super::{Effect, Flight, News, Owner, Target};
use crate::commands::initiator::outcome_unknown;
use crate::san::{NoSession, SessionEnd, Tag};
use crate::scsi::{Lun, Response, TaskAnswer, TaskFunction, TaskManagement};

/// A LUN RESET that is unanswered for this long is reported. The target still waits for the response.
pub const RESET_WITHIN: Nanos = 5_000_000_000;

/// Whether the server of a vHBA with this mask gets the LUN.
pub fn is_shown(lun: Lun, mask: &BTreeSet<u16>) -> bool {
    mask.is_empty() || lun.number().is_some_and(|it| mask.contains(&it))
}

impl Target {
    /// Asks what is shown: [`News::LunsReported`].
    pub fn report_luns(&mut self, now: Nanos) {
        self.begin_fence_command(FenceCommand::ReportLuns, now);
    }

    /// What was listed in the session before. A list that lacks some of them is not believed at once.
    pub fn expect_luns(&mut self, luns: BTreeSet<Lun>) {
        self.listed = luns;
    }

    /// Asks what is shown, and has the agent look again whatever comes out.
    pub fn rescan(&mut self, now: Nanos) {
        self.rescanning = true;
        self.report_luns(now);
    }

    /// [`News::Ready`], [`News::UnitAttention`] or [`News::Busy`].
    pub fn test_unit_ready(&mut self, lun: Lun, now: Nanos) {
        let test = FenceCommand::TestUnitReady(lun);
        let mut pending = self.own_flights().filter(|(_, fence_command, _)| *fence_command == test);
        // A second test is sent in case the first was lost. Further ones would only pile up in the driver.
        let second = pending.nth(1).map(|(tag, ..)| tag).filter(|_| self.session.hides_busy());
        drop(pending);
        match second.and_then(|tag| Some((tag, self.tags.get_mut(&tag)?))) {
            Some((tag, flight)) => {
                flight.since = now;
                self.told_late.remove(&tag);
            }
            None => self.begin_fence_command(test, now),
        }
    }

    /// [`News::Reset`]. What the agent has in flight at this LUN is dead then, and its outcome unknown.
    pub fn reset(&mut self, lun: Lun, now: Nanos) {
        self.begin_fence_command(FenceCommand::Reset(lun), now);
    }

    /// The fence of these LUNs is over: commands to them go out. From the first time on, the agent is admitted.
    pub fn admit(&mut self, luns: &BTreeSet<Lun>, now: Nanos) {
        self.admission.admit(luns);
        if self.closed == Some(RefusalCause::Fencing) && !self.stopped {
            self.closed = None;
        }
        self.pump(now);
    }

    /// These LUNs are not shown any more.
    pub fn withdraw(&mut self, luns: &BTreeSet<Lun>, now: Nanos) {
        self.admission.withdraw(luns);
        self.pump(now);
    }

    /// Nothing of the agent goes out any more; what is at the SAN goes on and is answered. [`News::Drained`] when there is
    /// nothing.
    pub fn hold(&mut self) {
        self.admission.hold();
        self.notify(Notice::HomeLeaving);
        self.tell_if_drained();
    }

    /// [`News::Ended`] follows.
    pub fn log_out(&mut self, now: Nanos) {
        self.admission.hold();
        self.fence_commands.clear();
        self.session.log_out(now);
    }

    fn begin_fence_command(&mut self, fence_command: FenceCommand, now: Nanos) {
        self.fence_commands.push(fence_command, now, now);
        self.pump(now);
    }

    /// Hands over what is due of the home's own. False: the session takes no more now.
    pub(super) fn run_fence_commands(&mut self, now: Nanos) -> bool {
        while let Some(waiting) = self.fence_commands.take_due(now) {
            if !self.run_fence_command(waiting, now) {
                self.fence_commands.give_back(waiting);
                return false;
            }
        }
        true
    }

    fn run_fence_command(&mut self, Waiting { fence_command, since, .. }: Waiting, now: Nanos) -> bool {
        let tag = self.tag();
        let taken = match fence_command.command() {
            Some(command) => self.session.submit(tag, command, now).is_ok(),
            None => {
                let request = TaskManagement { lun: fence_command.lun(), function: TaskFunction::LunReset };
                self.session.manage(tag, request, now).is_ok()
            }
        };
        if taken {
            // Its time is another one ([`Target::check_fence_commands`]).
            self.fly(tag, Owner::Home(fence_command), fence_command.lun(), since, Nanos::MAX);
        }
        taken
    }

    pub(super) fn fence_command_completed(
        &mut self,
        fence_command: FenceCommand,
        since: Nanos,
        response: &Response,
        now: Nanos,
    ) {
        match (fence_command, fence_command.meaning(response)) {
            (FenceCommand::TestUnitReady(lun), Meaning::Done) => self.tell(News::Ready(lun)),
            (FenceCommand::TestUnitReady(lun), Meaning::UnitAttention) => self.tell(News::UnitAttention(lun)),
            (FenceCommand::ReportLuns, Meaning::Done) => {
                self.luns_reported(parse_luns(&response.data_in).collect(), now);
            }
            (FenceCommand::TestUnitReady(lun), Meaning::Later) if now >= since + fence_commands::BUSY_FOR => {
                self.tell(News::Busy(lun));
            }
            (_, Meaning::UnitAttention) => self.fence_commands.push(fence_command, since, now),
            (_, Meaning::Later) => self.fence_commands.push(fence_command, since, now + fence_commands::RETRY),
            (FenceCommand::Reset(_), Meaning::Done) => unreachable!("a function is not a command"),
        }
    }

    fn luns_reported(&mut self, luns: BTreeSet<Lun>, now: Nanos) {
        let again = *self.lacking_since.get_or_insert(now) + fence_commands::LIST_AGAIN;
        if !self.listed.is_subset(&luns) && now < again {
            return self.fence_commands.push(FenceCommand::ReportLuns, now, again);
        }
        (self.listed, self.lacking_since) = (luns.clone(), None);
        let shown: BTreeSet<Lun> = luns.iter().copied().filter(|&it| is_shown(it, &self.config.mask)).collect();
        if std::mem::take(&mut self.rescanning) || *self.admission.shown() != shown {
            self.notify(Notice::LunsChanged);
        }
        self.admission.set_shown(shown);
        self.tell(News::LunsReported(luns));
    }

    pub(super) fn luns_changed(&mut self) {
        self.rescanning = true;
        self.admission.doubt();
        self.tell(News::LunsChanged);
    }

    pub(super) fn reset_answered(&mut self, lun: Lun, answer: TaskAnswer) {
        if answer.is_complete() {
            self.end_flights(lun);
        }
        self.tell(News::Reset { lun, answer });
    }

    /// What was at this LUN is dead or finished, and nobody says which.
    fn end_flights(&mut self, lun: Lun) {
        for number in self.executions.unfinished(lun) {
            if let Some(&State::Running(tag)) = self.executions.state(number) {
                self.tags.remove(&tag);
                self.answer(number, outcome_unknown());
            }
        }
        self.tags.retain(|_, it| it.lun != lun || !matches!(it.owner, Owner::Nobody));
    }

    /// A function has ended all commands of a LUN, and perhaps the home's own with them.
    pub(super) fn repeat_fence_commands(&mut self, lun: Lun) {
        let own = |it: &Flight| match it.owner {
            Owner::Home(fence_command) => it.lun == lun && fence_command.command().is_some(),
            _ => false,
        };
        for (_, Flight { owner, since, .. }) in self.tags.extract_if(.., |_, it| own(it)) {
            if let Owner::Home(fence_command) = owner {
                self.fence_commands.push(fence_command, since, since);
            }
        }
    }

    /// Ends the session if the target has lost a command of the fence. Reports a slow LUN RESET or a busy LUN once.
    pub(super) fn check_fence_commands(&mut self, now: Nanos) {
        let flying = self.own_flights().filter(|(_, fence_command, _)| self.late_after(*fence_command).is_none());
        let flying = flying.map(|(_, fence_command, since)| (fence_command, since));
        let lost = |(fence_command, since): (FenceCommand, Nanos)| {
            fence_command.command().is_some() && now >= since + fence_commands::WITHIN
        };
        if self.fence_commands.waiting().chain(flying).any(lost) {
            return self.session_ended(SessionEnd::Silent(Duration::from_nanos(fence_commands::WITHIN)));
        }
        let is_late = |(tag, fence_command, since): &(Tag, FenceCommand, Nanos)| {
            !self.told_late.contains(tag) && self.late_after(*fence_command).is_some_and(|limit| now >= since + limit)
        };
        for (tag, fence_command, _) in self.own_flights().filter(is_late).collect::<Vec<_>>() {
            self.told_late.insert(tag);
            self.tell(match fence_command {
                FenceCommand::Reset(lun) => News::ResetUnanswered(lun),
                test => News::Busy(test.lun()),
            });
        }
    }

    /// When an unanswered command is reported as late. `None` if it ends the session instead.
    fn late_after(&self, fence_command: FenceCommand) -> Option<Nanos> {
        match fence_command {
            FenceCommand::Reset(_) => Some(RESET_WITHIN),
            FenceCommand::TestUnitReady(_) if self.session.hides_busy() => Some(fence_commands::BUSY_FOR),
            FenceCommand::TestUnitReady(_) | FenceCommand::ReportLuns => None,
        }
    }

    pub(super) fn next_fence_deadline(&self) -> Option<Nanos> {
        let flying = self.own_flights().filter(|(tag, ..)| !self.told_late.contains(tag));
        let flying = flying
            .map(|(_, fence_command, since)| since + self.late_after(fence_command).unwrap_or(fence_commands::WITHIN));
        flying.chain(self.fence_commands.next_deadline()).min()
    }

    fn own_flights(&self) -> impl Iterator<Item = (Tag, FenceCommand, Nanos)> + '_ {
        self.tags.iter().filter_map(|(&tag, it)| match it.owner {
            Owner::Home(fence_command) => Some((tag, fence_command, it.since)),
            _ => None,
        })
    }

    pub(super) fn tell_if_drained(&mut self) {
        let busy = self.tags.values().any(|it| !matches!(it.owner, Owner::Home(_)));
        if self.admission.is_holding() && !busy && !std::mem::replace(&mut self.told_drained, true) {
            self.tell(News::Drained);
        }
    }

    pub(super) fn session_ended(&mut self, end: SessionEnd) {
        if end == SessionEnd::SentAway {
            self.admission.hold();
            self.tell_if_drained();
        }
        self.give_up();
        self.stop(RefusalCause::Fencing);
        // What the array still has to say is not heard, and wakes nobody.
        self.session = Box::new(NoSession);
        self.tell(News::Ended(end));
    }

    pub(super) fn tell(&mut self, news: News) {
        self.effects.push(Effect::News(news));
    }
}
