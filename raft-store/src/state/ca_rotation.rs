//! The progress of a CA rotation: who has completed which step, and when the next one may begin.

use twinrail_proto::domain::{CaMember, CaRotation, CaStep, Director, KeyId, ResourceKey, Server, User};

use super::stored_resource::StoredResource;
use super::{CaChange, Command, Operation, Rejection, State};

impl State {
    /// The current or last rotation.
    pub fn last_ca_rotation(&self) -> Option<&CaRotation> {
        self.record.ca_rotation.as_ref()
    }

    /// The rotation that is in progress.
    pub fn ca_rotation(&self) -> Option<&CaRotation> {
        self.last_ca_rotation().filter(|rotation| rotation.finished.is_none())
    }

    /// The members that must still complete the current step.
    pub fn awaited_by_ca_rotation(&self) -> Vec<(ResourceKey, CaMember)> {
        let Some(rotation) = self.ca_rotation() else { return Vec::new() };
        let directors =
            self.directors().iter().map(|(name, it)| (Director::key(name), CaMember::Director(it.value.id)));
        let servers = self.server_keys().filter(|_| rotation.step >= CaStep::Reissue);
        let users = self.user_keys().filter(|_| rotation.step == CaStep::Reissue);
        let others = servers.chain(users).filter(|(_, key)| !rotation.left_behind.contains(key));
        let members = directors.chain(others.map(|(name, key)| (name, CaMember::Key(key))));
        members.filter(|(_, member)| rotation.completed(*member) < Some(rotation.step)).collect()
    }

    /// The servers and users that the last rotation has left with a certificate of the old CA.
    pub fn locked_out_by_ca_rotation(&self) -> Vec<ResourceKey> {
        let Some(rotation) = self.last_ca_rotation() else { return Vec::new() };
        let members = self.server_keys().chain(self.user_keys());
        members.filter(|(_, key)| rotation.left_behind.contains(key)).map(|(name, _)| name).collect()
    }

    /// The fingerprint of the new CA, if the state does not know yet that this key has a certificate from it.
    pub fn ca_unconfirmed_for(&self, key: KeyId) -> Option<&str> {
        let rotation = self.last_ca_rotation()?;
        let is_awaited = rotation.step == CaStep::Reissue && !rotation.keys.contains_key(&key);
        (is_awaited || rotation.left_behind.contains(&key)).then_some(rotation.fingerprint.as_str())
    }

    fn server_keys(&self) -> impl Iterator<Item = (ResourceKey, KeyId)> {
        self.servers().iter().filter_map(|(name, server)| Some((Server::key(name), server.value.key?)))
    }

    /// A user who only logs in with tokens has no certificate.
    fn user_keys(&self) -> impl Iterator<Item = (ResourceKey, KeyId)> {
        let keys = self.users().iter().filter_map(|(name, user)| Some((User::key(name), user.value.key?)));
        keys.filter(|(_, key)| !key.is_placeholder())
    }

    pub(super) fn check_ca_change(&self, change: &CaChange) -> Result<(), Rejection> {
        let problem = match (change, self.ca_rotation()) {
            (CaChange::Begin { fingerprint, .. }, Some(rotation)) if rotation.fingerprint != *fingerprint => {
                "a rotation to another CA is in progress; let it finish first"
            }
            (CaChange::Cancel | CaChange::Advance { .. }, None) => "no rotation of the CA is in progress",
            (CaChange::Cancel, Some(rotation)) if rotation.step > CaStep::Trust => {
                "cannot cancel the rotation: the new CA may have issued certificates; let it finish"
            }
            (CaChange::Advance { fingerprint, step }, Some(rotation)) => {
                let must_wait = |member: &CaMember| !rotation.is_forced || matches!(member, CaMember::Director(_));
                let is_current = rotation.fingerprint == *fingerprint && rotation.step == *step;
                if is_current && !self.awaited_by_ca_rotation().iter().any(|(_, member)| must_wait(member)) {
                    return Ok(());
                }
                "the rotation is not ready for this step"
            }
            (CaChange::Begin { .. } | CaChange::Cancel | CaChange::Report { .. }, _) => return Ok(()),
        };
        Err(Rejection::CaRotationRefused { problem: problem.to_owned() })
    }

    pub(super) fn commit_ca_change(&mut self, command: &Command) {
        if let (Operation::DeleteDirector { name, .. }, Some(rotation)) =
            (&command.operation, &mut self.record.ca_rotation)
            && rotation.finished.is_none()
            && !rotation.removed_directors.contains(name)
        {
            rotation.removed_directors.push(name.clone());
        }
        let Operation::ChangeCa(change) = &command.operation else { return };
        let now = self.last_at();
        let awaited = matches!(change, CaChange::Advance { .. }).then(|| self.awaited_by_ca_rotation());
        match (change, &mut self.record.ca_rotation) {
            (CaChange::Begin { force, .. }, Some(rotation)) if rotation.finished.is_none() => {
                rotation.is_forced |= force
            }
            (CaChange::Begin { fingerprint, force }, last) => {
                *last = Some(CaRotation {
                    fingerprint: fingerprint.clone(),
                    step: CaStep::Trust,
                    is_forced: *force,
                    started: now,
                    finished: None,
                    directors: Default::default(),
                    keys: Default::default(),
                    removed_directors: Vec::new(),
                    left_behind: last.take().map(|last| last.left_behind).unwrap_or_default(),
                });
            }
            (CaChange::Cancel, last) => *last = None,
            (CaChange::Report { fingerprint, completed }, Some(rotation)) if rotation.fingerprint == *fingerprint => {
                completed.iter().for_each(|&(member, step)| record(rotation, member, step));
            }
            (CaChange::Advance { .. }, Some(rotation)) => advance(rotation, &awaited.unwrap_or_default(), now),
            (CaChange::Report { .. } | CaChange::Advance { .. }, _) => {}
        }
    }
}

fn record(rotation: &mut CaRotation, member: CaMember, step: CaStep) {
    let completed = match member {
        CaMember::Director(id) => rotation.directors.entry(id).or_insert(step),
        CaMember::Key(_) if step < CaStep::Reissue => return,
        CaMember::Key(key) => {
            rotation.left_behind.retain(|other| *other != key);
            rotation.keys.entry(key).or_insert(step)
        }
    };
    *completed = step.max(*completed);
}

fn advance(rotation: &mut CaRotation, awaited: &[(ResourceKey, CaMember)], now: u64) {
    if rotation.step == CaStep::Reissue {
        rotation.left_behind.extend(awaited.iter().filter_map(|(_, member)| match member {
            CaMember::Key(key) => Some(*key),
            CaMember::Director(_) => None,
        }));
    }
    match rotation.step.next() {
        Some(next) => rotation.step = next,
        None => {
            rotation.finished = Some(now);
            rotation.directors.clear();
            rotation.keys.clear();
        }
    }
}
