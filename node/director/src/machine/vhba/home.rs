//! One vHBA at its home: it executes the effects of `failover::takeover` in a SAN session, and reports the results
//! back.
//!
//! ```text
//!   table, lease, rounds ─▶ Takeover ── LogIn ──▶ San::log_in ──▶ a Target in TcpTargets (nobody is admitted yet)
//!                               ▲    ── ReportLuns, TestUnitReady, ResetLun, Admit, Withdraw, Hold, LogOut ──▶ Target
//!                               │    ── Stop ──▶ the Target is dropped, and its connections with it
//!                               └────────────────────────── News of the Target ─────────────────────────────────┘
//! ```
//!
//! Each login is a target of its own, with an instance of its own: the agent that attaches to it replays by itself. So the
//! replay of the takeover is over as soon as it begins.

mod facts;

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use twinrail_common::telemetry::error_text;
use twinrail_datapath::{Clock, Nanos};
use twinrail_failover::Moment;
use twinrail_failover::takeover::{
    Assignment, Effect, Event, FencedBy, Heard, Identity, LoginNumber, LoginRefusal, Phase, Report, ResetAnswer, Stay,
    Takeover,
};
use twinrail_proto::domain::{AdapterId, Epoch, Name};
use twinrail_proto::rail::ClusterTag;
use twinrail_proto::rail::command::{Credits, RefusalCause};
use twinrail_storage::commands::Target;
use twinrail_storage::commands::target::{Counters, News, TargetConfig, is_shown};
use twinrail_storage::commands::tcp::{Attaching, TcpTargets};
use twinrail_storage::san::{Identity as SanIdentity, STILL_RUNNING, SessionEnd, SessionId};
use twinrail_storage::scsi::Lun as ScsiLun;

use super::convert::{own, reset_answer, scsi};
use super::table::{HomedVhba, Port};
pub use facts::{Admission, Facts};

/// What all homes of a director use.
pub struct Place {
    pub targets: TcpTargets,
    pub clock: Clock,
    pub director: Name,
    pub cluster: ClusterTag,
    /// See [`Tempo::longest_pause`](twinrail_datapath::Tempo::longest_pause).
    pub longest_pause: Nanos,
    /// For proving that tests bite: LUNs are not reset.
    pub skip_fence: bool,
}

/// One vHBA of which this director is the home.
pub struct Home {
    adapter: AdapterId,
    takeover: Takeover,
    wanted: HomedVhba,
    lease: bool,
    /// When this director became the home or, with a grace, when the server's stay here began.
    since: Nanos,
    stay: Option<Stay>,
    /// A login has succeeded in this stay, so it has ended the session of any previous director.
    has_replaced: bool,
    /// The takeover knows the present assignment.
    assigned: bool,
    /// Commands may have gone out by another port or as another WWPN, of which a login here says nothing.
    port_changed: bool,
    login: LoginNumber,
    logged_in: bool,
    question: Option<Question>,
    admission: Option<Admission>,
    /// Why commands do not pass now.
    problem: String,
    /// Why the last session or login ended, until another login succeeds.
    last_end: String,
    luns: BTreeSet<ScsiLun>,
    /// Of targets that are gone.
    counted: Counters,
    logins: u64,
    sessions_lost: u64,
    phase: (&'static str, Nanos),
}

/// Asks for a quorum round that begins after `asked_at`.
#[derive(Clone, Copy, Debug)]
struct Question {
    number: u64,
    asked_at: Nanos,
}

impl Home {
    pub fn new(adapter: AdapterId, wanted: HomedVhba, lease: bool, place: &mut Place) -> Self {
        let mut home = Self {
            adapter,
            takeover: Takeover::default(),
            wanted,
            lease: false,
            since: place.clock.now(),
            stay: None,
            has_replaced: false,
            assigned: false,
            port_changed: false,
            login: LoginNumber(0),
            logged_in: false,
            question: None,
            admission: None,
            problem: String::new(),
            last_end: String::new(),
            luns: BTreeSet::new(),
            counted: Counters::default(),
            logins: 0,
            sessions_lost: 0,
            phase: ("idle", place.clock.now()),
        };
        home.set_lease(lease, place);
        home.follow(place);
        home
    }

    pub fn wanted(&self) -> &HomedVhba {
        &self.wanted
    }

    /// Whether the table says the same as before.
    pub fn has(&self, wanted: &HomedVhba) -> bool {
        self.wanted.is(wanted)
    }

    /// What the table says now.
    pub fn set(&mut self, wanted: HomedVhba, place: &mut Place) {
        let before = std::mem::replace(&mut self.wanted, wanted);
        let now = &self.wanted;
        let same_epoch = before.epoch == now.epoch;
        let (port, former_port) = (now.port.generation(), before.port.generation());
        let other_nexus = port != former_port || before.wwpn != now.wwpn;
        let kept_after_all = same_epoch && before.letting_go && !now.letting_go;
        if !same_epoch {
            (self.since, self.stay) = (place.clock.now(), None);
        }
        let has_new_grace = now.follows_server && !before.follows_server;
        let news = !same_epoch || other_nexus || before.letting_go != now.letting_go || port.is_none() || has_new_grace;
        self.port_changed |= other_nexus && former_port.is_some();
        if self.assigned && (other_nexus || kept_after_all) {
            self.begin_again(place);
        }
        self.share_credits(before.credits, place);
        self.follow_server(&before.server, place);
        self.follow_mask(&before.mask, place);
        if news {
            self.follow(place);
        }
    }

    /// A lease that has ended takes everything away; one that lives again begins with a new session.
    pub fn set_lease(&mut self, live: bool, place: &mut Place) {
        if self.lease != live {
            self.lease = live;
            self.tell(if live { Event::LeaseLive } else { Event::LeaseLapsed }, place);
        }
    }

    /// A lease was granted that had been asked for then, and everything that the round found committed is in the table.
    pub fn granted(&mut self, asked_at: Nanos, place: &mut Place) {
        if let Some(Question { number, .. }) = self.question.take_if(|it| it.asked_at < asked_at) {
            self.tell(Event::Confirmed { number }, place);
        }
    }

    /// Returns whether the request can have begun a login.
    pub fn on_attaching(&mut self, request: &Attaching, place: &mut Place) -> bool {
        if request.epoch != self.wanted.epoch || request.server != self.wanted.server {
            return false;
        }
        let stay = Stay(request.incarnation.get());
        if self.stay.replace(stay) != Some(stay) && self.wanted.follows_server {
            (self.since, self.has_replaced) = (place.clock.now(), false);
        }
        self.tell(Event::Attaching(stay), place);
        self.wanted.follows_server
    }

    /// Since when a quorum round is waited for, if one is.
    pub fn asked_at(&self) -> Option<Nanos> {
        self.question.map(|it| it.asked_at)
    }

    /// The session in which what is heard now was said.
    pub fn login(&self) -> LoginNumber {
        self.login
    }

    pub fn hear(&mut self, news: News, place: &mut Place) {
        let heard = self.heard(news);
        self.tell(Event::Session { login: self.login, heard }, place);
    }

    pub fn tick(&mut self, place: &mut Place) {
        self.tell(Event::Tick, place);
    }

    pub fn next_deadline(&self) -> Option<Nanos> {
        self.takeover.next_deadline().map(Moment::as_nanos)
    }

    /// Called when this director is no longer the home.
    pub fn close(mut self, place: &mut Place) {
        self.drop_target(RefusalCause::NotHome, place);
    }

    pub fn admission(&self) -> Option<&Admission> {
        self.admission.as_ref()
    }

    /// Tells the takeover what the table wants.
    fn follow(&mut self, place: &mut Place) {
        let HomedVhba { epoch, wwpn, fenced_by, letting_go, .. } = self.wanted;
        if let Port::Unusable { problem } = &self.wanted.port {
            self.problem = problem.clone();
            return self.set_phase(place);
        }
        if self.wanted.follows_server {
            self.tell(Event::FollowServer, place);
        }
        if letting_go {
            return self.tell(Event::LetGo(epoch), place);
        }
        self.assigned = true;
        let fenced_by = if self.port_changed { FencedBy::LunReset } else { fenced_by };
        let identity = Identity { wwpn, session: SessionId::of(self.adapter).0 };
        self.tell(Event::Assigned(Assignment { epoch, identity, fenced_by }), place);
    }

    /// With nothing of what there was.
    fn begin_again(&mut self, place: &mut Place) {
        self.drop_target(RefusalCause::Fencing, place);
        self.takeover = Takeover::default();
        (self.assigned, self.question, self.admission) = (false, None, None);
        if std::mem::take(&mut self.lease) {
            self.set_lease(true, place);
        }
    }

    fn share_credits(&mut self, before: Credits, place: &mut Place) {
        if before != self.wanted.credits
            && let Some(target) = place.targets.target(self.adapter)
        {
            target.set_credits(self.wanted.credits);
        }
    }

    /// The machine of a renamed server knows its new name since its agent was started again.
    fn follow_server(&self, before: &Name, place: &mut Place) {
        if *before != self.wanted.server
            && let Some(target) = place.targets.target(self.adapter)
        {
            target.set_server(self.wanted.server.clone());
        }
    }

    fn follow_mask(&mut self, before: &BTreeSet<u16>, place: &mut Place) {
        let now = place.clock.now();
        if *before != self.wanted.mask
            && let Some(target) = place.targets.target(self.adapter)
        {
            target.set_mask(self.wanted.mask.clone(), now);
        }
    }

    /// Tells the takeover, and does what it says, until nothing is left.
    fn tell(&mut self, event: Event, place: &mut Place) {
        let mut events = VecDeque::from([event]);
        while let Some(event) = events.pop_front() {
            let now = Moment::from_nanos(place.clock.now());
            let late = matches!(event, Event::Tick);
            for effect in self.takeover.on_event(event, now) {
                if late
                    && matches!(effect, Effect::Stop)
                    && let Some(target) = place.targets.target(self.adapter)
                {
                    target.give_up();
                }
                events.extend(self.act(effect, place));
            }
        }
        self.set_phase(place);
    }

    /// Does it. What is known at once is told next.
    fn act(&mut self, effect: Effect, place: &mut Place) -> Option<Event> {
        match effect {
            Effect::LogIn { login, identity } => return self.log_in(login, identity, place),
            Effect::Confirm { number } => {
                self.question = Some(Question { number, asked_at: place.clock.now() });
            }
            Effect::ResetLun(lun) if place.skip_fence => {
                return Some(self.said(Heard::Reset { lun, answer: ResetAnswer::Complete }));
            }
            Effect::Replay(_) => return Some(self.said(Heard::Replayed)),
            Effect::Stop => self.drop_target(self.cause(), place),
            Effect::Released(epoch) => self.released(epoch, place),
            Effect::Report(report) => self.report(report, place),
            of_session => return self.act_in_session(of_session, place),
        }
        None
    }

    fn act_in_session(&mut self, effect: Effect, place: &mut Place) -> Option<Event> {
        let now = place.clock.now();
        if matches!(effect, Effect::Hold) {
            self.admission = None;
        }
        let Some(target) = place.targets.target(self.adapter) else {
            return matches!(effect, Effect::LogOut).then(|| self.said(Heard::LoggedOut));
        };
        match effect {
            Effect::ReportLuns => target.report_luns(now),
            Effect::TestUnitReady(lun) => target.test_unit_ready(scsi(lun), now),
            Effect::ResetLun(lun) => target.reset(scsi(lun), now),
            Effect::Admit(luns) => {
                target.admit(&luns.into_iter().map(scsi).collect(), now);
                self.admitted(place);
            }
            Effect::Withdraw(luns) => target.withdraw(&luns.into_iter().map(scsi).collect(), now),
            Effect::Hold => target.hold(),
            Effect::LogOut => target.log_out(now),
            other => unreachable!("{other:?} is not about the session"),
        }
        None
    }

    fn log_in(&mut self, login: LoginNumber, identity: Identity, place: &mut Place) -> Option<Event> {
        self.drop_target(RefusalCause::Fencing, place);
        (self.login, self.logged_in) = (login, false);
        let Port::Usable { san, .. } = &self.wanted.port else { return Some(self.said(Heard::Lost)) };
        let wwpn = identity.wwpn;
        let identity = SanIdentity { wwpn, session: SessionId(identity.session) };
        let since = if self.wanted.is_stand_in && !self.has_replaced { STILL_RUNNING } else { self.since };
        let session = match san.log_in(identity, since, place.clock.now()) {
            Ok(session) => session,
            Err(end) => return Some(self.ended(end)),
        };
        let config = TargetConfig {
            cluster: place.cluster,
            adapter: self.adapter,
            epoch: self.wanted.epoch,
            server: self.wanted.server.clone(),
            instance: rand::random(),
            array: san.array(wwpn),
            credits: self.wanted.credits,
            mask: self.wanted.mask.clone(),
            skip_fence: place.skip_fence,
        };
        let mut target = Target::new(config, session);
        target.expect_luns(self.luns.clone());
        match place.targets.insert(self.adapter, target) {
            Ok(()) => None,
            Err(error) => Some(self.ended(SessionEnd::Unavailable(error.to_string()))),
        }
    }

    fn admitted(&mut self, place: &Place) {
        let (adapter, epoch) = (self.adapter, self.wanted.epoch);
        self.problem.clear();
        self.port_changed = false;
        if self.admission.is_none() {
            let phases = self.phases(place.clock.now());
            tracing::info!(director = %place.director, %adapter, %epoch, ?phases, "the vHBA accepts commands");
            self.admission = Some(Admission { epoch, phases });
        }
    }

    fn released(&mut self, epoch: Epoch, place: &mut Place) {
        tracing::info!(director = %place.director, adapter = %self.adapter, %epoch, "vHBA released");
        self.drop_target(RefusalCause::NotHome, place);
    }

    fn report(&mut self, report: Report, place: &Place) {
        self.problem = match (&report, self.problem.is_empty()) {
            // It says why the login is tried again, where the session has said more.
            (Report::LoginRefused { .. } | Report::LoginUnanswered { .. } | Report::SessionLost { .. }, false) => {
                std::mem::take(&mut self.problem)
            }
            (Report::Slow { .. }, _) if !self.last_end.is_empty() => {
                format!("{}; the last attempt failed: {}", error_text(&report), self.last_end)
            }
            _ => error_text(&report),
        };
        let (adapter, epoch, problem, report) = (self.adapter, self.wanted.epoch, &self.problem, error_text(&report));
        tracing::warn!(director = %place.director, %adapter, %epoch, problem, report, "vHBA problem");
    }

    /// With its session and its connections.
    fn drop_target(&mut self, cause: RefusalCause, place: &mut Place) {
        self.admission = None;
        if let Some(target) = place.targets.target(self.adapter) {
            self.counted = self.counted + target.counters();
            place.targets.remove(self.adapter, cause);
        }
    }

    fn cause(&self) -> RefusalCause {
        if self.lease { RefusalCause::Fencing } else { RefusalCause::NoLease }
    }

    fn heard(&mut self, news: News) -> Heard {
        match news {
            News::LoggedIn => {
                self.logged_in = true;
                self.has_replaced = true;
                self.logins += 1;
                self.problem.clear();
                self.last_end.clear();
                Heard::LoggedIn
            }
            News::LunsReported(luns) => {
                self.luns.clone_from(&luns);
                let shown = luns.into_iter().filter(|&it| is_shown(it, &self.wanted.mask));
                Heard::LunsReported(shown.map(own).collect())
            }
            News::LunsChanged => Heard::LunsChanged,
            News::UnitAttention(lun) => Heard::UnitAttention(own(lun)),
            News::Ready(lun) => Heard::Ready(own(lun)),
            News::Busy(lun) => Heard::Busy(own(lun)),
            News::Reset { lun, answer } => Heard::Reset { lun: own(lun), answer: reset_answer(answer) },
            News::ResetUnanswered(lun) => Heard::ResetUnanswered(own(lun)),
            News::Drained => Heard::Drained,
            News::Ended(end) => self.heard_end(&end),
        }
    }

    fn ended(&mut self, end: SessionEnd) -> Event {
        let heard = self.heard_end(&end);
        self.said(heard)
    }

    fn heard_end(&mut self, end: &SessionEnd) -> Heard {
        if *end == SessionEnd::LoggedOut {
            return Heard::LoggedOut;
        }
        self.problem = error_text(end);
        self.last_end.clone_from(&self.problem);
        let refused = |cause| Heard::LoginRefused { cause, retry_after: None };
        match end {
            SessionEnd::Denied(_) if !self.logged_in => refused(LoginRefusal::Denied),
            SessionEnd::Unavailable(_) if !self.logged_in => refused(LoginRefusal::Unavailable),
            _ => {
                self.sessions_lost += u64::from(self.logged_in);
                Heard::Lost
            }
        }
    }

    fn said(&self, heard: Heard) -> Event {
        Event::Session { login: self.login, heard }
    }

    fn phases(&self, now: Nanos) -> Vec<(Phase, Duration)> {
        let now = Moment::from_nanos(now);
        let times = self.takeover.times();
        let taken = Phase::ALL.into_iter().filter(|it| *it != Phase::Admitted);
        taken.filter_map(|phase| Some((phase, times.span(phase)?.duration(now)))).collect()
    }

    fn set_phase(&mut self, place: &Place) {
        let phase = match self.takeover.phase() {
            Some(phase) => phase.name(),
            None if self.assigned && !self.lease => "lapsed",
            None => "idle",
        };
        if phase != self.phase.0 {
            self.phase = (phase, place.clock.now());
        }
    }
}
