//! Correction of the state's time. This time normally never goes back, so that quarantines last long enough. If a
//! leader's clock was years ahead, quarantines would not end for years without a correction.

use imbl::OrdMap;
use twinrail_proto::domain::UnixMillis;

use super::State;
use super::index::Index;
use super::stored_resource::{StoredResource, for_each_kind};

impl State {
    /// Sets the state's time back to `now`. Quarantines keep their remaining duration, and later timestamps become
    /// `now`. Changes nothing if the state's time is not ahead.
    pub(super) fn correct_time(&mut self, now: UnixMillis) {
        let Some(ahead) = self.record.last_at.checked_sub(now).filter(|&ahead| ahead > 0) else { return };
        self.record.last_at = now;
        nearer(&mut self.record.quarantined_macs, now, ahead);
        nearer(&mut self.record.quarantined_wwns, now, ahead);
        for_each_kind!(T => self.no_later_than::<T>(now));
        if let Some(timing) = &mut self.record.timing {
            timing.changed_at = timing.changed_at.min(now);
        }
        self.record.audit.iter_mut().for_each(|entry| entry.at = entry.at.min(now));
        self.record.tasks.values_mut().for_each(|task| task.began = task.began.min(now));
        self.index = Index::build(&self.record);
    }

    fn no_later_than<T: StoredResource>(&mut self, now: UnixMillis) {
        for (_, versioned) in T::table_mut(&mut self.record) {
            versioned.created_at = versioned.created_at.min(now);
            versioned.modified_at = versioned.modified_at.min(now);
        }
    }
}

fn nearer<I: Ord + Clone>(quarantine: &mut OrdMap<I, UnixMillis>, now: UnixMillis, ahead: UnixMillis) {
    quarantine.iter_mut().for_each(|(_, until)| *until = until.saturating_sub(ahead).max(now));
}
