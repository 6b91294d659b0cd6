//! The model's actions: which are possible in a state, and the line of text for each.

use std::fmt::Write as _;

use super::candidate::Word;
use super::failover::Failover;
use super::rules::Rule;
use super::state::{Answer, DIRECTORS, Id, Preparation, Request, Session, State};

type DirectorId = Id;
type ServerId = Id;
/// Which of the frames, writes, resets, commands or completions that are under way.
type Place = usize;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    ChangeHome(DirectorId),
    ChangeSuccessor(DirectorId),
    /// Its server is to let go, for this one.
    Release(ServerId),
    /// The leader looks whether a release is over, and completes it.
    LookAtRelease,
    /// The acknowledgement of a server reaches the leader.
    Acknowledge(ServerId),
    Prepare(ServerId),
    Cancel,
    /// The guest sends or writes on a prepared server, whose agent requests the switch.
    Resume(Preparation),
    /// A switch request reaches the log.
    RequestSwitch(Preparation),

    Apply(DirectorId),
    /// It makes one table of several changes.
    ApplyAll(DirectorId),
    /// A quorum round grants it a lease; the grant is on its way.
    Round(DirectorId),
    TakeGrant(DirectorId),
    /// Its lease, or the one that is on its way, is over.
    Lapse(DirectorId),
    Kill(DirectorId),
    Restart(DirectorId),
    /// Its process is killed and starts again, while its machine runs.
    RestartProcess(DirectorId),
    Announce(DirectorId),

    /// A director tells a server what it has.
    Assign {
        director: DirectorId,
        server: ServerId,
    },
    /// The wait for the new home's message is over, or there is no path to the old home.
    Follow(ServerId),
    /// A server chooses another candidate.
    Switch {
        server: ServerId,
        to: DirectorId,
    },
    /// A candidate admits a server's word.
    Hear(Word),
    RestartAgent {
        server: ServerId,
        lost: bool,
    },
    RestartDaemon(ServerId),

    Send(ServerId),
    PassUp(Place),
    SendDown(DirectorId),
    PassDown(Place),

    /// The array takes the next request of a connection.
    AtArray(Session),
    /// A director hears the next answer.
    FromArray(Session),
    Execute(Place),
    FinishReset(Place),
    /// The network or the array ends a session.
    Break(Session),
    /// The time comes that the takeover has set itself.
    Retry(DirectorId),
    Attach(ServerId),
    Write(ServerId),
    PassCommand(Place),
    PassCompletion(Place),
}

impl Failover {
    pub(super) fn possible(&self, state: &State) -> Vec<Action> {
        let mut actions = Vec::new();
        if state.violated.is_some() {
            return actions;
        }
        self.of_record(state, &mut actions);
        self.of_live_move(state, &mut actions);
        (0..self.lagging()).for_each(|director| self.of_director(state, director, &mut actions));
        (0..self.bounds.servers).for_each(|server| self.of_server(state, server, &mut actions));
        if self.bounds.vnic {
            actions.extend((0..state.ups.len()).map(Action::PassUp));
            actions.extend((0..state.downs.len()).map(Action::PassDown));
        }
        if self.bounds.vhba {
            self.of_storage(state, &mut actions);
        }
        actions
    }

    fn of_record(&self, state: &State, actions: &mut Vec<Action>) {
        let entry = state.newest();
        if state.spent.home_changes < self.bounds.home_changes {
            let others = (0..DIRECTORS).filter(|it| *it != entry.home);
            actions.extend(others.map(Action::ChangeHome));
        }
        if state.spent.list_changes < self.bounds.list_changes {
            let others = (0..DIRECTORS).filter(|it| ![entry.home, entry.successor].contains(it));
            actions.extend(others.map(Action::ChangeSuccessor));
        }
        if entry.releasing_to.is_some() {
            actions.push(Action::LookAtRelease);
        } else if state.spent.moves < self.bounds.moves {
            let others = (0..self.bounds.servers).filter(|it| *it != entry.server);
            actions.extend(others.map(Action::Release));
        }
    }

    fn of_director(&self, state: &State, director: Id, actions: &mut Vec<Action>) {
        let it = state.director(director);
        if !it.alive {
            return actions.push(Action::Restart(director));
        }
        if it.applied < state.last() {
            actions.push(Action::Apply(director));
        }
        if self.bounds.ahead && it.applied + 1 < state.last() {
            actions.push(Action::ApplyAll(director));
        }
        if self.may_announce(state, director) {
            actions.push(Action::Announce(director));
        }
        // A renewal of a lease that lives, and answers nothing, changes nothing.
        let asks = it.vhba.as_ref().is_some_and(|it| it.question.is_some());
        let tells = state.newest().releasing_to.is_some() && it.applied == state.last();
        let renews = !it.lease || asks || tells || self.without(Rule::ConfirmationOrder);
        if it.grant.is_none() && renews {
            actions.push(Action::Round(director));
        }
        if it.grant.is_some() {
            actions.push(Action::TakeGrant(director));
        }
        // The lease of a director that carries nothing matters to releases alone.
        let carries = state.shown(director).home == director || self.has_entry(state, director);
        let matters = carries || state.newest().releasing_to.is_some();
        if matters && (it.lease || it.grant.is_some()) && state.spent.lapses < self.bounds.lapses {
            actions.push(Action::Lapse(director));
        }
        if state.spent.kills < self.bounds.kills {
            actions.push(Action::Kill(director));
            actions.extend(self.bounds.ahead.then_some(Action::RestartProcess(director)));
        }
        if self.bounds.vnic && state.downs.len() < usize::from(self.bounds.downs) {
            actions.push(Action::SendDown(director));
        }
        if it.vhba.as_ref().is_some_and(|it| it.takeover.next_deadline().is_some()) {
            actions.push(Action::Retry(director));
        }
    }

    fn of_server(&self, state: &State, server: Id, actions: &mut Vec<Action>) {
        actions.extend((0..DIRECTORS).map(|director| Action::Assign { director, server }));
        let it = state.server(server);
        if it.agent.next_deadline().is_some() {
            actions.push(Action::Follow(server));
        }
        if it.acknowledged.is_some() && state.newest().releasing_to.is_some() {
            actions.push(Action::Acknowledge(server));
        }
        if self.bounds.ahead {
            actions.extend(self.switches(state, server).into_iter().map(|to| Action::Switch { server, to }));
            actions.extend(self.words(state, server).into_iter().map(Action::Hear));
        }
        if state.spent.agent_restarts < self.bounds.agent_restarts {
            actions.push(Action::RestartAgent { server, lost: false });
            if self.bounds.lost_saves && it.saved != it.saved_before {
                actions.push(Action::RestartAgent { server, lost: true });
            }
        }
        if state.spent.daemon_restarts < self.bounds.daemon_restarts {
            actions.push(Action::RestartDaemon(server));
        }
        if self.bounds.vnic && state.ups.len() < usize::from(self.bounds.ups) {
            actions.push(Action::Send(server));
        }
        if self.bounds.vhba {
            actions.extend([Action::Attach(server), Action::Write(server)]);
        }
    }

    fn of_storage(&self, state: &State, actions: &mut Vec<Action>) {
        let storage = &state.storage;
        for it in &storage.connections {
            let session = it.session;
            if !it.requests.is_empty() {
                actions.push(Action::AtArray(session));
            }
            if !it.answers.is_empty() {
                actions.push(Action::FromArray(session));
            }
            if state.spent.breaks < self.bounds.breaks && storage.sessions.contains(&session) && !it.cut {
                actions.push(Action::Break(session));
            }
        }
        actions.extend((0..storage.taken.len()).map(Action::Execute));
        actions.extend((0..storage.resets.len()).map(Action::FinishReset));
        actions.extend((0..storage.commands.len()).map(Action::PassCommand));
        actions.extend((0..storage.completions.len()).map(Action::PassCompletion));
    }
}

/// One line of a story. In one state no two actions have the same.
pub fn tell(state: &State, action: Action) -> String {
    let d = |id: Id| format!("d{}", id + 1);
    let s = |id: Id| format!("s{}", id + 1);
    let owner =
        |session: Session| state.storage.connection(session).map_or("a dead home".to_owned(), |it| d(it.director));
    match action {
        Action::ChangeHome(to) => format!("commit: {} is the home", d(to)),
        Action::ChangeSuccessor(to) => format!("commit: {} is the successor", d(to)),
        Action::Release(to) => format!("commit: release from {}, move to {}", s(state.newest().server), s(to)),
        Action::LookAtRelease => "the leader checks whether the release is complete".to_owned(),
        Action::Acknowledge(server) => format!("the leader receives {}'s release acknowledgement", s(server)),
        Action::Prepare(to) => format!("commit: preparation {} on {}", state.spent.preparations + 1, s(to)),
        Action::Cancel => "commit: cancel the live move".to_owned(),
        Action::Resume(it) => format!("the guest of preparation {} resumes on {}", it.number, s(it.server)),
        Action::RequestSwitch(it) => format!("the leader receives the switch request of preparation {}", it.number),
        Action::Apply(director) => {
            let next = state.record[usize::from(state.director(director).applied) + 1];
            let mut line =
                format!("{} applies: home {}, epoch {}, {}", d(director), d(next.home), next.epoch, s(next.server));
            if let Some(to) = next.releasing_to {
                let _ = write!(line, " releasing to {}", s(to));
            }
            if let Some(it) = next.prepared {
                let _ = write!(line, ", {} prepared", s(it.server));
            }
            line
        }
        Action::ApplyAll(director) => format!("{} applies all committed entries in one table", d(director)),
        Action::Round(director) => format!("a quorum round grants {} a lease", d(director)),
        Action::TakeGrant(director) => format!("{} accepts its grant", d(director)),
        Action::Lapse(director) => format!("the lease of {} expires", d(director)),
        Action::Kill(director) => format!("{} loses power", d(director)),
        Action::Restart(director) => format!("{} restarts", d(director)),
        Action::RestartProcess(director) => format!("the process of {} is killed and restarts", d(director)),
        Action::Announce(director) => format!("{} announces the vNIC", d(director)),
        Action::Assign { director, server } => {
            let it = state.shown(director);
            format!("{} notifies {}: home {}, epoch {}, {}", d(director), s(server), d(it.home), it.epoch, s(it.server))
        }
        Action::Follow(server) => format!("{} stops waiting for its new home to confirm", s(server)),
        Action::Switch { server, to } => format!("{} chooses {}", s(server), d(to)),
        Action::Hear(Word { server, director, epoch, chosen, late }) => {
            let (late, not) = (if late { ", late" } else { "" }, if chosen { "" } else { "not " });
            format!("{} receives from {}{late}: epoch {epoch}, {not}chosen", d(director), s(server))
        }
        Action::RestartAgent { server, lost: false } => format!("the agent of {} restarts", s(server)),
        Action::RestartAgent { server, lost: true } => {
            format!("the agent of {} restarts without its last saved state", s(server))
        }
        Action::RestartDaemon(server) => format!("the device daemon of {} is replaced", s(server)),
        Action::Send(server) => format!("{} sends a frame", s(server)),
        Action::PassUp(frame) => {
            let it = state.ups[frame];
            format!("the frame of {} in epoch {} reaches {}{}", s(it.server), it.epoch, d(it.director), number(frame))
        }
        Action::SendDown(director) => format!("{} forwards a LAN frame to its server", d(director)),
        Action::PassDown(frame) => {
            let it = state.downs[frame];
            format!("the frame of {} in epoch {} reaches {}{}", d(it.director), it.epoch, s(it.server), number(frame))
        }
        Action::AtArray(session) => {
            let request = state.storage.connection(session).and_then(|it| it.requests.first());
            let what = match request {
                Some(Request::LogIn) => "login".to_owned(),
                Some(Request::ResetLun) => "LUN RESET".to_owned(),
                Some(Request::Write(it)) => format!("write {} in epoch {}", it.value, it.epoch),
                Some(Request::LogOut) => "logout".to_owned(),
                Some(Request::End) | None => "disconnect".to_owned(),
            };
            format!("the array receives {what} from {}{}", owner(session), number(session.into()))
        }
        Action::FromArray(session) => {
            let answer = state.storage.connection(session).and_then(|it| it.answers.first());
            let what = match answer {
                Some(Answer::Heard(heard)) => format!("{heard:?}"),
                Some(Answer::Written(value)) => format!("write {value} is done"),
                None => "nothing".to_owned(),
            };
            let what = what.split(" {").next().unwrap_or_default().to_owned();
            format!("{} receives from the array: {what}{}", owner(session), number(session.into()))
        }
        Action::Execute(write) => {
            let it = state.storage.taken[write];
            format!("the array executes write {} of epoch {}{}", it.value, it.epoch, number(write))
        }
        Action::FinishReset(reset) => {
            let it = &state.storage.resets[reset];
            format!("the array completes the LUN RESET of {}{}", owner(it.session), number(reset))
        }
        Action::Break(session) => format!("the session of {} breaks{}", owner(session), number(session.into())),
        Action::Retry(director) => format!("the retry timer of {} fires", d(director)),
        Action::Attach(server) => format!("{} attaches to its home", s(server)),
        Action::Write(server) => format!("{} writes {}", s(server), state.storage.issued + 1),
        Action::PassCommand(command) => {
            let it = state.storage.commands[command];
            format!(
                "write {} of {} reaches {} in epoch {}{}",
                it.value,
                s(it.server),
                d(it.to.home),
                it.to.epoch,
                number(command)
            )
        }
        Action::PassCompletion(completion) => {
            let it = state.storage.completions[completion];
            format!(
                "{} receives from {}: write {} is done{}",
                s(it.server),
                d(it.from.home),
                it.value,
                number(completion)
            )
        }
    }
}

/// Tells those apart that are otherwise alike.
fn number(place: usize) -> String {
    if place == 0 { String::new() } else { format!(" #{place}") }
}
