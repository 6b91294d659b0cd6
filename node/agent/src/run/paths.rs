//! The agent's reaction to paths that go up or down, or change their grade.

use std::collections::BTreeSet;
use std::sync::Arc;

use twinrail_common::clock;
use twinrail_common::link::PathTable;
use twinrail_datapath::Machine;
use twinrail_proto::domain::{Name, Rail};

use super::Runner;

impl Runner {
    pub(super) fn look_at_paths(&mut self) {
        let states = self.datapath.paths();
        let mut up = BTreeSet::new();
        for state in states.iter().filter(|it| it.up) {
            if let Machine::Director(name) = &state.peer {
                up.insert((name.clone(), state.rail));
            }
        }
        let table = Arc::new(PathTable::new(states));
        let low_mtus = table.mtu_problems();
        self.path_table.send_replace(table);
        let changes: Vec<(Name, Rail)> = self.up.symmetric_difference(&up).cloned().collect();
        self.met.extend(up.iter().cloned());
        self.up = up;
        let sessions = self.attacher.sessions.lock().clone();
        for (director, session) in &sessions {
            let has_path = self.path_table.borrow().alive(&Machine::Director(director.clone()));
            let is_reachable = has_path && session.is_ok();
            self.consents.set_reachable(director, is_reachable, clock::now());
            // A director whose paths return without its session stays unreachable. The answer to an earlier probe says
            // nothing about the next loss of those paths.
            let has_lost_last_path = !has_path && changes.iter().any(|(changed, _)| changed == director);
            if is_reachable {
                self.probes.remove(director);
            } else if has_lost_last_path || self.consents.needs_probe(director) {
                self.probe(director);
            }
        }
        self.look_at_probes();
        for (director, rail) in changes {
            let now_up = self.up.contains(&(director.clone(), rail));
            let effects = self.agent.on_path(&director, rail, now_up, clock::now());
            self.act(effects);
            self.follow_vhbas();
        }
        if self.low_mtus != low_mtus {
            self.low_mtus = low_mtus;
            self.follow_vhbas();
            self.report_network();
        }
    }
}
