//! Finds the uplinks or portals that are much worse than an alternative.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use twinrail_proto::domain::Grade;

use super::loss::Loss;
use super::probation::Probation;
use crate::Moment;

/// A fault that affects all alternatives is reported for each of them within this time.
pub const CONFIRM_AFTER: Duration = Duration::from_secs(4);
/// With these limits, chance practically never separates two paths with equal loss.
const MIN_PERMILLE: u16 = 30;
const MIN_RATIO: u16 = 20;

/// The paths that lose far more than the best one.
pub fn worse_than_best<K>(losses: &BTreeMap<K, Loss>) -> impl Iterator<Item = &K> {
    let is_worse = |loss: &Loss| losses.values().any(|other| is_far_worse(*loss, *other));
    losses.iter().filter(move |(_, loss)| is_worse(loss)).map(|(key, _)| key)
}

/// `links` has the loss from one member of a network to another. A member is at fault if all its links lose far more
/// than a link between two others.
pub fn lossy_ends<K: Ord + Copy>(links: &BTreeMap<(K, K), Loss>) -> BTreeSet<K> {
    let mut worse_directions = Vec::new();
    for (&(from, to), there) in links {
        let Some(back) = links.get(&(to, from)) else { continue };
        worse_directions.push((from, *std::cmp::max_by_key(there, back, |loss| loss.permille)));
    }
    let is_fine = |loss: Loss| !worse_directions.iter().any(|(_, other)| is_far_worse(loss, *other));
    let has_fine_link = |member: &K| worse_directions.iter().any(|(end, loss)| end == member && is_fine(*loss));
    worse_directions.iter().map(|(end, _)| *end).filter(|end| !has_fine_link(end)).collect()
}

fn is_far_worse(loss: Loss, other: Loss) -> bool {
    loss.persists && loss.permille >= MIN_PERMILLE.max(other.permille.saturating_mul(MIN_RATIO))
}

/// Turns suspicions that last into grades.
#[derive(Debug)]
pub struct Culprits<K> {
    suspected_since: BTreeMap<K, Moment>,
    confirmed: BTreeMap<K, Probation>,
}

impl<K> Default for Culprits<K> {
    fn default() -> Self {
        Self { suspected_since: BTreeMap::new(), confirmed: BTreeMap::new() }
    }
}

impl<K: Ord + Clone> Culprits<K> {
    /// Takes all current suspicions, and returns the grades that are not good.
    pub fn update(&mut self, suspects: impl IntoIterator<Item = (K, Grade)>, now: Moment) -> BTreeMap<K, Grade> {
        let before = std::mem::take(&mut self.suspected_since);
        for (key, grade) in suspects {
            let since = before.get(&key).copied().unwrap_or(now);
            let is_known = self.confirmed.get(&key).is_some_and(|probation| probation.grade(now).is_fault());
            if is_known || now >= since + CONFIRM_AFTER {
                self.confirmed.entry(key.clone()).or_default().observe(grade, now);
            }
            self.suspected_since.insert(key, since);
        }
        self.confirmed.retain(|_, probation| !probation.is_forgotten(now));
        let grades = self.confirmed.iter().map(|(key, probation)| (key.clone(), probation.grade(now)));
        grades.filter(|(_, grade)| *grade != Grade::Good).collect()
    }
}
