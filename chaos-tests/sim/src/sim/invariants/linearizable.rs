//! Each register behaves as if every call happened at one moment between its start and its end. A call of unknown
//! outcome may happen at any moment after its start, or never. The nemesis's checker judges the registers one by one,
//! which is sufficient (Herlihy and Wing 1990).

use std::collections::BTreeMap;

use twinrail_harness::history::{Act, Answer, Operation};
use twinrail_harness::linear::{self, Contradiction};

use super::Invariant;
use crate::sim::observation::{CallEnd, CallKind, Observation};
use crate::sim::queue::Nanos;

/// Values of the registers before anybody wrote to them.
const INITIAL: u32 = 1;

#[derive(Debug, Default)]
pub struct Linearizable {
    under_way: BTreeMap<(u8, u64), (usize, Operation)>,
    registers: BTreeMap<usize, Vec<Operation>>,
}

impl Invariant for Linearizable {
    fn observe(&mut self, at: Nanos, observation: &Observation<'_>) -> Result<(), String> {
        match observation {
            Observation::CallBegan { client, number, what } => {
                let (register, act) = match *what {
                    CallKind::Write { register, value } => (register, Act::Write(value)),
                    CallKind::Read { register } => (register, Act::Read),
                    CallKind::Change { .. } => return Ok(()),
                };
                let call = operation(format!("client {client}"), register, act, Answer::Unknown, at..at);
                self.under_way.insert((*client, *number), (register, call));
            }
            Observation::CallEnded { client, number, end } => {
                let Some((register, call)) = self.under_way.remove(&(*client, *number)) else { return Ok(()) };
                let answer = match end {
                    CallEnd::Done { .. } => Answer::Done,
                    CallEnd::Value(value) => Answer::Found(*value),
                    CallEnd::Rejected => return Ok(()),
                    CallEnd::Unknown => Answer::Unknown,
                };
                self.history(register).push(Operation { answer, to: at, ..call });
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), String> {
        for (register, call) in std::mem::take(&mut self.under_way).into_values() {
            self.history(register).push(call);
        }
        for (register, history) in &self.registers {
            if let Err(wrong) = linear::check(history) {
                let Contradiction { explained, value, stuck } = *wrong;
                let all = history.len();
                return Err(format!(
                    "register r{register}: {explained} of {all} calls linearize, leaving {value:?}; stuck at {stuck:?}"
                ));
            }
        }
        Ok(())
    }
}

impl Linearizable {
    fn history(&mut self, register: usize) -> &mut Vec<Operation> {
        let made = || vec![operation("set-up".to_owned(), register, Act::Create(INITIAL), Answer::Done, 0..0)];
        self.registers.entry(register).or_insert_with(made)
    }
}

fn operation(who: String, register: usize, act: Act, answer: Answer, time: std::ops::Range<Nanos>) -> Operation {
    let register = format!("r{register}");
    Operation { director: who, register, act, answer, from: time.start, to: time.end, revision: None }
}
