//! Leaders follow each other in Raft's order here: by term, then by id. If all directors that knew a term's leader are
//! gone, the others may elect a second leader with a higher id in that term. The first leader's writes then count as if
//! its term were over.

use std::collections::BTreeMap;

use crate::clock::{MILLI, Nanos};

/// A leader is asked now and then, and knows that it was elected when its disk has flushed: one that was first may say so second.
const LATE: Nanos = 250 * MILLI;

#[derive(Debug, Default)]
pub struct OneLeader {
    /// Who has led each term, and since when it says so, the newest last.
    leaders: BTreeMap<u64, Vec<(u8, Nanos)>>,
    /// Since when the newest leader's process is gone.
    vacant: Option<Nanos>,
    pub longest_vacancy: Nanos,
}

impl OneLeader {
    /// A director says that it leads.
    pub fn leads(&mut self, director: u8, term: u64, now: Nanos) -> Result<(), String> {
        let leaders = self.leaders.entry(term).or_default();
        if leaders.iter().any(|it| it.0 == director) {
            return Ok(());
        }
        if let Some((newest, _)) = leaders.iter().find(|&&(it, since)| it > director && since + LATE < now) {
            return Err(format!("d{director} was elected in term {term} after d{newest}"));
        }
        leaders.push((director, now));
        if let Some(since) = self.vacant.take() {
            self.longest_vacancy = self.longest_vacancy.max(now - since);
        }
        Ok(())
    }

    pub fn stopped(&mut self, director: u8, now: Nanos) {
        let newest = self.leaders.values().next_back().and_then(|it| it.iter().map(|it| it.0).max());
        if newest == Some(director) {
            self.vacant.get_or_insert(now);
        }
    }

    pub fn terms(&self) -> usize {
        self.leaders.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_term_s_leaders_have_growing_ids() {
        let mut it = OneLeader::default();
        assert!(it.leads(1, 5, 0).is_ok() && it.leads(1, 5, 0).is_ok() && it.leads(2, 6, 0).is_ok());
        assert!(it.leads(2, 5, 0).is_ok(), "those who knew of the first are gone");
        assert!(it.leads(1, 5, 10 * LATE).is_ok(), "it does not know yet");
        assert!(it.leads(1, 6, LATE).is_ok(), "it was elected first, and says so second");
        it.stopped(1, 5);
        assert_eq!((it.vacant, it.longest_vacancy), (None, 0), "another one leads");
        it.stopped(2, 5);
        it.stopped(2, 6);
        assert!(it.leads(1, 8, 9).is_ok() && it.longest_vacancy == 4);
        assert!(it.leads(2, 7, 0).is_ok() && it.leads(1, 7, LATE + 1).is_err());
    }
}
