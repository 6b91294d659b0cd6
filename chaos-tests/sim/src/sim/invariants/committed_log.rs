//! Every director applies the same entry at the same index, also after an absence; and a term has one leader.

use std::collections::BTreeMap;

use super::{Invariant, Nanos, Observation};

#[derive(Debug, Default)]
pub struct CommittedLog {
    entries: BTreeMap<u64, (u64, u8)>,
    leaders: BTreeMap<u64, u8>,
}

impl Invariant for CommittedLog {
    fn observe(&mut self, _: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        match *observation {
            Observation::Applied { director, index, entry, .. } => {
                let (known, first) = *self.entries.entry(index).or_insert((entry, director));
                if known != entry {
                    let (first, director) = (first + 1, director + 1);
                    return Err(format!("d{first} and d{director} applied different entries at index {index}"));
                }
            }
            Observation::Elected { director, term } => {
                let first = *self.leaders.entry(term).or_insert(director);
                if first != director {
                    return Err(format!("term {term} has two leaders: d{} and d{}", first + 1, director + 1));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
