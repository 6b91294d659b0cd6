//! Exactly-once retries: stores the response to each request ID, up to [`MAX_ANSWERS`] of them.

use twinrail_proto::domain::{ResourceKey, Revision};

use super::draft::Changes;
use super::limits::{MAX_ANSWERS, MAX_REQUEST_ID, MAX_TOUCHED_PER_ANSWER};
use super::outcome::{Applied, Change, Event};
use super::record::Answer;
use super::stored_resource::{StoredResource, for_each_kind};
use super::{Command, Operation, Rejection, RequestId, State};

impl State {
    /// The stored response to an accepted request, so that a retry needs no planning.
    pub fn answered(&self, request_id: &RequestId) -> Option<Applied> {
        self.answer_to(request_id).map(|(revision, answer)| self.replay(revision, answer))
    }

    /// The digest of an earlier accepted request with this ID: see [`Command::intent`].
    pub fn answered_intent(&self, request_id: &RequestId) -> Option<u64> {
        self.answer_to(request_id).map(|(_, answer)| answer.intent)
    }

    fn answer_to(&self, request_id: &RequestId) -> Option<(Revision, &Answer)> {
        let &revision = self.index.answers.get(request_id)?;
        Some((revision, &**self.record.answers.get(&revision)?))
    }

    /// Returns `None` for a new request.
    pub(super) fn answered_before(&self, command: &Command) -> Result<Option<Applied>, Rejection> {
        let Some(request_id) = &command.request_id else { return Ok(None) };
        check_request_id(request_id)?;
        let Some((revision, answer)) = self.answer_to(request_id) else { return Ok(None) };
        if answer.intent != command.intent {
            return Err(Rejection::RequestIdReused { request_id: request_id.0.clone(), revision });
        }
        Ok(Some(self.replay(revision, answer)))
    }

    fn replay(&self, revision: Revision, answer: &Answer) -> Applied {
        let events = answer.touched.iter().map(|(key, change)| self.event_now(revision, key, *change)).collect();
        Applied { revision, replayed: true, events, effects: Vec::new() }
    }

    /// An event with the original kind of change, but the current value of the resource.
    fn event_now(&self, revision: Revision, key: &ResourceKey, change: Change) -> Event {
        let (created, modified) = (revision, revision);
        let mut event =
            Event { key: key.clone(), change, resource: None, created, modified, created_at: 0, modified_at: 0 };
        for_each_kind!(T => self.fill_in::<T>(&mut event));
        event
    }

    /// Copies the current resource into the event, unless the resource is not a `T` or no longer exists.
    fn fill_in<T: StoredResource>(&self, event: &mut Event) {
        if event.key.kind == T::KIND
            && let Some(now) = T::table(&self.record).get(&event.key.name)
        {
            event.resource = Some(now.value.clone().into_resource());
            (event.created, event.created_at) = (now.created, now.created_at);
            (event.modified, event.modified_at) = (now.modified, now.modified_at);
        }
    }

    pub(super) fn remember(&mut self, command: &Command, changes: &Changes) {
        let Some(request_id) = &command.request_id else { return };
        let touched = changes.events.iter().take(MAX_TOUCHED_PER_ANSWER);
        let touched = touched.map(|event| (event.key.clone(), event.change)).collect();
        let answer = Answer { request_id: request_id.clone(), intent: command.intent, touched };
        self.record.answers.insert(changes.revision, answer.into());
        self.index.answers.insert(request_id.clone(), changes.revision);
        if self.record.answers.len() > MAX_ANSWERS
            && let Some(&(revision, _)) = self.record.answers.get_min()
            && let Some(oldest) = self.record.answers.remove(&revision)
        {
            self.index.answers.remove(&oldest.request_id);
        }
    }
}

/// The rejection of an [`Operation::RepeatAnswer`] whose request ID is missing or no longer stored.
pub(super) fn not_remembered(command: &Command) -> Rejection {
    debug_assert_eq!(command.operation, Operation::RepeatAnswer);
    match &command.request_id {
        Some(request_id) => Rejection::NotRemembered { request_id: request_id.0.clone() },
        None => Rejection::RequestIdMalformed { problem: "is missing".to_owned() },
    }
}

fn check_request_id(RequestId(text): &RequestId) -> Result<(), Rejection> {
    let malformed = |problem: String| Err(Rejection::RequestIdMalformed { problem });
    if text.is_empty() {
        return malformed("is empty".to_owned());
    }
    if let Some(odd) = text.chars().find(|c| !c.is_ascii_graphic() && *c != ' ') {
        return malformed(format!("contains the invalid character {odd:?}"));
    }
    if text.len() > MAX_REQUEST_ID {
        return malformed(format!("has {} characters", text.len()));
    }
    Ok(())
}
