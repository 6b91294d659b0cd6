//! Failures at run time that leave all frames to the user-space datapath. Peers are told that there is no tunnel.

use std::sync::Mutex;

use super::{Cell, lock};
use crate::error::KernelError;

#[derive(Clone, Copy)]
pub(super) enum Part {
    Tables,
    Tunnel,
}

pub(super) struct Bypass {
    machine: Cell,
    /// By [`Part`].
    failures: Mutex<[Option<String>; 2]>,
}

impl Bypass {
    pub fn new(machine: Cell) -> Self {
        Self { machine, failures: Mutex::default() }
    }

    pub fn note(&self, part: Part, result: Result<(), KernelError>) {
        let (failure, mut failures) = (result.err().map(|it| it.to_string()), lock(&self.failures));
        if let Some(reason) = failure.as_ref().filter(|_| failures[part as usize] != failure) {
            tracing::warn!(reason, "switching to the user-space datapath");
        }
        failures[part as usize] = failure;
        self.machine.set_bypass(failures.iter().any(Option::is_some));
    }

    pub fn reason(&self) -> Option<String> {
        lock(&self.failures).iter().flatten().next().cloned()
    }
}
