use std::collections::{BTreeMap, BTreeSet};

use super::{Effect, FencedBy, GIVE_UP_RESET, Heard, Lun, MAX_LUNS, Phase, RETRY_RESET, Report, ResetAnswer, Times};
use crate::Moment;

/// The fence within one session. LUNs pass through the phases in batches. The first batch has the LUNs of the first
/// REPORT LUNS response. LUNs that appear later wait until the current batch is admitted, and form the next batch.
#[derive(Clone, Debug, Hash)]
pub(super) struct Fence {
    fenced_by: FencedBy,
    /// LUNs that need no reset in the first batch, because no old command can be running on them.
    spared: BTreeSet<Lun>,
    phase: Phase,
    /// Whether a response to REPORT LUNS has arrived.
    listed: bool,
    /// Whether the first batch is finished. All further batches have LUNs that appeared later or were deferred.
    past_first: bool,
    /// Whether a quorum has confirmed, since this session began, that this director is still the home.
    confirmed: bool,
    batch: BTreeMap<Lun, Step>,
    later: BTreeSet<Lun>,
    admitted: BTreeSet<Lun>,
    /// LUNs that were reported as busy and have not been ready since, so that each is reported only once.
    busy: BTreeSet<Lun>,
}

/// What a LUN of the batch waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Step {
    /// The answer to TEST UNIT READY.
    Test,
    /// The answer to LUN RESET.
    Reset,
    /// The overdue answer to LUN RESET. The session may be abandoned at this time, see [`Fence::given_up_at`].
    LateReset(Moment),
    /// The time at which a rejected LUN RESET is sent again.
    ResetAgain(Moment),
    /// Nothing but the other LUNs of the batch.
    Done,
}

/// The outputs and the current time, for one step of the fence.
pub(super) struct Context<'a> {
    pub times: &'a mut Times,
    pub effects: &'a mut Vec<Effect>,
    pub now: Moment,
}

impl Fence {
    pub fn new(fenced_by: FencedBy, spared: BTreeSet<Lun>) -> Self {
        Self {
            fenced_by,
            spared,
            phase: Phase::UnitAttentions,
            listed: false,
            past_first: false,
            confirmed: false,
            batch: BTreeMap::new(),
            later: BTreeSet::new(),
            admitted: BTreeSet::new(),
            busy: BTreeSet::new(),
        }
    }

    /// Starts the fence after a successful login.
    pub fn begin(&mut self, context: &mut Context) {
        context.times.enter(Phase::UnitAttentions, context.now);
        context.effects.push(Effect::ReportLuns);
    }

    /// Whether at least one LUN is admitted.
    pub fn carries(&self) -> bool {
        !self.admitted.is_empty()
    }

    pub fn admitted(&self) -> &BTreeSet<Lun> {
        &self.admitted
    }

    /// Whether commands of the initiator may be in flight.
    pub fn has_commands(&self) -> bool {
        self.phase == Phase::Replay || self.carries()
    }

    pub fn phase(&self) -> Phase {
        self.phase
    }

    pub fn on_heard(&mut self, heard: Heard, context: &mut Context) {
        match heard {
            Heard::LunsReported(luns) => self.on_luns(luns, context),
            Heard::LunsChanged => context.effects.push(Effect::ReportLuns),
            Heard::UnitAttention(lun) => self.on_attention(lun, context),
            Heard::Ready(lun) => self.on_ready(lun),
            Heard::Busy(lun) => self.on_busy(lun, context),
            Heard::Reset { lun, answer } => self.on_reset(lun, answer, context),
            Heard::ResetUnanswered(lun) => self.on_reset_unanswered(lun, context),
            Heard::Replayed => self.on_replayed(context),
            Heard::LoggedIn
            | Heard::LoginRefused { .. }
            | Heard::LoginTimedOut
            | Heard::LoggedOut
            | Heard::Lost
            | Heard::Drained => {}
        }
        self.advance(context);
    }

    pub fn on_confirmed(&mut self, context: &mut Context) {
        self.confirmed = true;
        self.advance(context);
    }

    /// Resends the rejected resets whose retry delay has passed.
    pub fn on_time(&mut self, context: &mut Context) {
        for (&lun, step) in &mut self.batch {
            if matches!(step, Step::ResetAgain(at) if context.now >= *at) {
                *step = Step::Reset;
                context.effects.push(Effect::ResetLun(lun));
            }
        }
    }

    pub fn next_deadline(&self) -> Option<Moment> {
        let at = |step: &Step| if let Step::ResetAgain(at) = step { Some(*at) } else { None };
        self.batch.values().filter_map(at).chain(self.given_up_at()).min()
    }

    /// When to abandon the session because of an overdue reset. An array that lost a reset never answers it, and an
    /// array that is still working on it will be faster the next time. While the session serves other LUNs, it is never
    /// abandoned for this reason.
    pub fn given_up_at(&self) -> Option<Moment> {
        let late = |step: &Step| if let Step::LateReset(at) = step { Some(*at) } else { None };
        self.batch.values().filter_map(late).min().filter(|_| !self.carries())
    }

    fn on_luns(&mut self, shown: BTreeSet<Lun>, context: &mut Context) {
        let shown = limited(shown, context.effects);
        let withdrawn: BTreeSet<Lun> = self.admitted.difference(&shown).copied().collect();
        if !withdrawn.is_empty() {
            context.effects.push(Effect::Withdraw(withdrawn));
        }
        self.admitted.retain(|it| shown.contains(it));
        self.batch.retain(|it, _| shown.contains(it));
        let known = |it: &Lun| self.admitted.contains(it) || self.batch.contains_key(it);
        self.later = shown.into_iter().filter(|it| !known(it)).collect();
        if !self.listed {
            self.listed = true;
            self.begin_batch(context);
        }
    }

    fn begin_batch(&mut self, context: &mut Context) {
        self.batch = std::mem::take(&mut self.later).into_iter().map(|lun| (lun, Step::Test)).collect();
        context.effects.extend(self.batch.keys().map(|&lun| Effect::TestUnitReady(lun)));
    }

    fn on_attention(&self, lun: Lun, context: &mut Context) {
        if self.batch.get(&lun) == Some(&Step::Test) {
            context.effects.push(Effect::TestUnitReady(lun));
        }
    }

    fn on_ready(&mut self, lun: Lun) {
        if self.batch.get(&lun) != Some(&Step::Test) {
            return;
        }
        self.busy.remove(&lun);
        self.step_from(lun, Step::Test, Step::Done);
    }

    /// Defers a busy LUN, so that the other LUNs can proceed.
    fn on_busy(&mut self, lun: Lun, context: &mut Context) {
        if self.batch.get(&lun) != Some(&Step::Test) {
            return;
        }
        self.batch.remove(&lun);
        self.later.insert(lun);
        if self.busy.insert(lun) {
            context.effects.push(Effect::Report(Report::Busy(lun)));
        }
        if self.batch.is_empty() && !self.carries() {
            self.enter(Phase::UnitAttentions, context);
        }
    }

    /// A completed reset is followed by TEST UNIT READY, because it may leave a unit attention for its own sender too.
    fn on_reset(&mut self, lun: Lun, answer: ResetAnswer, context: &mut Context) {
        if !matches!(self.batch.get(&lun), Some(Step::Reset | Step::LateReset(_))) {
            return;
        }
        match answer {
            ResetAnswer::Complete => {
                self.batch.insert(lun, Step::Test);
                context.effects.push(Effect::TestUnitReady(lun));
            }
            ResetAnswer::Rejected => {
                self.batch.insert(lun, Step::ResetAgain(context.now + RETRY_RESET));
                context.effects.push(Effect::Report(Report::ResetRejected(lun)));
            }
            ResetAnswer::NoSuchLun => {
                self.batch.remove(&lun);
                context.effects.push(Effect::Report(Report::LunGone(lun)));
            }
        }
    }

    /// The reset is not resent in this session. A second reset might execute after the first was answered, and abort
    /// the session's own commands.
    fn on_reset_unanswered(&mut self, lun: Lun, context: &mut Context) {
        if self.batch.get(&lun) == Some(&Step::Reset) {
            context.effects.push(Effect::Report(Report::ResetUnanswered(lun)));
            self.batch.insert(lun, Step::LateReset(context.now + GIVE_UP_RESET));
        }
    }

    fn on_replayed(&mut self, context: &mut Context) {
        if self.phase == Phase::Replay {
            let luns: BTreeSet<Lun> = std::mem::take(&mut self.batch).into_keys().collect();
            self.admitted.extend(&luns);
            context.effects.push(Effect::Admit(luns));
            self.enter(Phase::Admitted, context);
        }
    }

    fn step_from(&mut self, lun: Lun, from: Step, to: Step) {
        if let Some(step) = self.batch.get_mut(&lun).filter(|it| **it == from) {
            *step = to;
        }
    }

    /// Advances through the phases until one has to wait.
    fn advance(&mut self, context: &mut Context) {
        while let Some(next) = self.next_phase() {
            self.enter(next, context);
        }
    }

    fn next_phase(&self) -> Option<Phase> {
        let batch_done = || self.listed && self.batch.values().all(|it| *it == Step::Done);
        match self.phase {
            phase if phase < Phase::Replay && self.is_later_batch_gone() => Some(Phase::Admitted),
            Phase::Login => None,
            Phase::UnitAttentions => batch_done().then_some(Phase::Reset),
            Phase::Reset => batch_done().then_some(Phase::Reservations),
            Phase::Reservations => Some(Phase::Confirmation),
            Phase::Confirmation => self.confirmed.then_some(Phase::Replay),
            Phase::Replay => None,
            Phase::Admitted => (!self.later.is_empty()).then_some(Phase::UnitAttentions),
        }
    }

    /// Whether other LUNs are already admitted and the current batch has become empty, because its LUNs have
    /// disappeared or were deferred.
    fn is_later_batch_gone(&self) -> bool {
        self.batch.is_empty() && self.carries()
    }

    fn enter(&mut self, phase: Phase, context: &mut Context) {
        self.phase = phase;
        context.times.enter(phase, context.now);
        match phase {
            Phase::UnitAttentions => self.begin_batch(context),
            Phase::Reset if self.needs_reset() => {
                let spared = |lun: &Lun| !self.past_first && self.spared.contains(lun);
                for (&lun, step) in self.batch.iter_mut().filter(|(lun, _)| !spared(lun)) {
                    *step = Step::Reset;
                    context.effects.push(Effect::ResetLun(lun));
                }
            }
            Phase::Replay => context.effects.push(Effect::Replay(self.batch.keys().copied().collect())),
            Phase::Admitted => self.past_first = true,
            Phase::Login | Phase::Reset | Phase::Reservations | Phase::Confirmation => {}
        }
    }

    /// A fence by login ends only the commands from before the login, so later batches always need a reset. A LUN that
    /// disappeared and returned may still have commands of this session, which must end before they are replayed.
    fn needs_reset(&self) -> bool {
        self.fenced_by == FencedBy::LunReset || self.past_first
    }
}

fn limited(mut shown: BTreeSet<Lun>, effects: &mut Vec<Effect>) -> BTreeSet<Lun> {
    if let Some(&first_beyond) = shown.iter().nth(MAX_LUNS) {
        effects.push(Effect::Report(Report::TooManyLuns { shown: shown.len(), limit: MAX_LUNS }));
        shown.split_off(&first_beyond);
    }
    shown
}
