//! Only a granted lease is held. A director acts only within the lease time after its request, whether a leader or
//! the adapter's server has granted it. A leader grants only requests made before a newer leader was elected. A lease
//! that the leader declares ended has really ended.

use std::collections::BTreeMap;

use twinrail_proto::domain::AdapterId;

use super::{Invariant, Nanos, Observation};

/// Of a time on one clock seen on another.
const ROUNDING: Nanos = 100;

#[derive(Debug, Default)]
pub struct Lease {
    asked: BTreeMap<(u8, u64), (Nanos, Nanos)>,
    /// Until when each director may act at most, by what was granted.
    until: BTreeMap<u8, Nanos>,
    /// The same for each adapter, by what its server has granted.
    consented: BTreeMap<(u8, AdapterId), Nanos>,
    /// (term, when) of the newest leader.
    elected: (u64, Nanos),
}

impl Invariant for Lease {
    fn observe(&mut self, at: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        match *observation {
            Observation::Elected { term, .. } if term > self.elected.0 => self.elected = (term, at),
            Observation::Started { director } => {
                self.asked.retain(|(it, _), _| *it != director);
                self.until.remove(&director);
                self.consented.retain(|(it, _), _| *it != director);
            }
            Observation::LeaseAsked { director, sequence, lease_ns } => {
                self.asked.insert((director, sequence), (at, at + lease_ns));
                self.asked.retain(|_, (asked, _)| at < *asked + 5_000_000_000);
            }
            Observation::LeaseGranted { leader, term, director, sequence } => {
                let Some(&(asked, until)) = self.asked.get(&(director, sequence)) else { return Ok(()) };
                let (newest, since) = self.elected;
                if term < newest && asked > since {
                    let (leader, director) = (leader + 1, director + 1);
                    return Err(format!(
                        "d{leader}, leader of term {term}, granted a lease that d{director} requested after term {newest} had a leader"
                    ));
                }
                let known = self.until.entry(director).or_insert(until);
                *known = until.max(*known);
            }
            Observation::Consented { director, adapter, until } => {
                _ = self.consented.insert((director, adapter), until)
            }
            Observation::Acted { director, adapter } => {
                let until = self.until.get(&director).max(self.consented.get(&(director, adapter)));
                let until = until.copied().unwrap_or_default();
                if at > until {
                    return Err(format!("d{} acted {} us after its lease expired", director + 1, (at - until) / 1000));
                }
            }
            Observation::LeaseHeld { director, until } => {
                let granted = self.until.get(&director).copied().unwrap_or_default();
                if until > granted + ROUNDING {
                    let longer = (until - granted) / 1000;
                    return Err(format!("d{} overestimates its lease by {longer} us", director + 1));
                }
            }
            Observation::LeaseEnded { term, director } if term == self.elected.0 => {
                let until = self.until.get(&director).copied().unwrap_or_default();
                if at < until {
                    return Err(format!(
                        "the lease of d{} was declared expired {} us too early",
                        director + 1,
                        (until - at) / 1000
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
