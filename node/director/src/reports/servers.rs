//! The state, paths and problems of each server, as this director sees them.

use std::time::Duration;

use twinrail_common::clock;
use twinrail_common::status::qos::is_fault;
use twinrail_common::status::reason::problem;
use twinrail_datapath::Machine;
use twinrail_failover::spares::Agents;
use twinrail_proto::domain::{Name, Prepared, Rail, ResourceKey, ResourceKind, Server};
use twinrail_proto::grpc::convert::{read_path_grades, resource_name, write_rail};
use twinrail_proto::grpc::v1::{Problem, Reason, ServerPath, ServerState};
use twinrail_raft_store::state::State;

use super::handle::Reports;

/// A busy server misses a few hellos now and then. That moves no adapter, and must not block a change either.
const SHORT_SILENCE: Duration = Duration::from_secs(1);

impl Reports {
    /// Whether the server answers on a rail. The agent's stream outlasts a power cut by many seconds; hellos do not.
    pub fn hears(&self, server: &Name) -> bool {
        self.silence_of(server).is_some_and(|it| it < SHORT_SILENCE)
    }

    /// For how long the server has been silent: zero while a path is up. None: this director has never heard it.
    pub fn silence_of(&self, server: &Name) -> Option<Duration> {
        let (paths, machine) = (self.links.paths().borrow(), Machine::Server(server.clone()));
        if paths.alive(&machine) {
            return Some(Duration::ZERO);
        }
        let heard = Rail::ALL.into_iter().filter_map(|rail| paths.last_heard(&machine, rail)).max()?;
        Some(clock::now().since(heard))
    }

    pub fn server_state(&self, Server { name: server, machine_id, .. }: &Server) -> ServerState {
        let has_low_mtu = || self.agents.problems(server).iter().any(|it| it.reason() == Reason::PathMtuTooLow);
        let has_bad_path = || has_low_mtu() || !bad_paths(self, server).is_empty();
        if machine_id.is_none() {
            ServerState::Unclaimed
        } else if !self.hears(server) {
            ServerState::Offline
        } else if self.agents.attached(server) && self.paths_down(server).is_empty() && !has_bad_path() {
            ServerState::Online
        } else {
            ServerState::Degraded
        }
    }

    pub fn server_applications(&self, server: &Name) -> Vec<String> {
        self.agents.offer(server).unwrap_or_default().applications.into_keys().map(String::from).collect()
    }

    pub fn server_paths(&self, server: &Name) -> Vec<ServerPath> {
        let path = |(director, rail, up)| ServerPath {
            director: resource_name(ResourceKind::Director, &director),
            rail: write_rail(rail).into(),
            up,
            quality: self.agents.path_quality(server, &director, rail).filter(|_| up),
        };
        self.paths_of(server).into_iter().map(path).collect()
    }

    pub fn server_problems(&self, server: &Server) -> Vec<Problem> {
        let name = &server.name;
        let former = server.renamed_from.as_ref().map(|it| {
            let text = format!(
                "its configuration still has `name = \"{it}\"`, which remains valid: set `name = \"{name}\"` there \
                 and restart its agent. Until then, no other server can be named '{it}'"
            );
            problem(Reason::OldNameInConfiguration, text)
        });
        let open = (self.security_mode.has_keys() && self.agents.is_open(name)).then(|| {
            let text = format!(
                "its agent is not authenticated: run `twinrail token create --server {name}`, then run `twinrail \
                 server join` on the server and restart the agent"
            );
            problem(Reason::AgentInsecure, text)
        });
        let copy = self.claims.copy_of(name).map(|text| problem(Reason::ServerCopied, text));
        let contact =
            server.machine_id.as_ref().and_then(|_| self.contact_problem(name).or_else(|| self.path_problem(name)));
        [former, contact, open, copy].into_iter().flatten().chain(self.agents.problems(name)).collect()
    }

    pub fn server_qos_problems(&self, server: &Name) -> impl Iterator<Item = Problem> {
        self.agents.qos(server).not_enforced.into_iter().filter(is_fault)
    }

    /// Why this director has no current reports from the server.
    pub fn contact_problem(&self, server: &Name) -> Option<Problem> {
        let own = &self.own;
        let text = format!("the agent of server {server} is not attached to director {own}");
        if !self.hears(server) {
            let text = format!("{text}, and the server does not answer: check its power, its agent and its cables");
            return Some(problem(Reason::ServerOffline, text));
        }
        (!self.agents.attached(server))
            .then(|| problem(Reason::AgentNotAttached, format!("{text}: see `twinrail server status` there")))
    }

    fn path_problem(&self, server: &Name) -> Option<Problem> {
        let list = |paths: Vec<(Name, Rail)>| {
            let names: Vec<String> =
                paths.iter().map(|(director, rail)| format!("{director} on rail {rail}")).collect();
            (!names.is_empty()).then(|| names.join(", "))
        };
        if let Some(down) = list(self.paths_down(server)) {
            return Some(problem(Reason::PathDown, format!("no path to {down}")));
        }
        let bad = list(bad_paths(self, server))?;
        let text = format!("packets are lost, delayed or blocked on the path to {bad}: see `twinrail problem list`");
        Some(problem(Reason::PathDegraded, text))
    }

    /// Paths to a director that is off are not the server's problem.
    fn paths_down(&self, server: &Name) -> Vec<(Name, Rail)> {
        let runs = |director: &Name| director == &self.own || self.control.is_alive(director);
        let down = self.paths_of(server).into_iter().filter(|(director, _, up)| !up && runs(director));
        down.map(|(director, rail, _)| (director, rail)).collect()
    }

    pub fn paths_of(&self, server: &Name) -> Vec<(Name, Rail, bool)> {
        let reported = if self.hears(server) { self.agents.paths(server) } else { Vec::new() };
        if !reported.is_empty() {
            return reported;
        }
        let (paths, machine) = (self.links.paths().borrow(), Machine::Server(server.clone()));
        Rail::ALL.map(|rail| (self.own.clone(), rail, paths.up(&machine, rail))).into()
    }

    /// The servers that can take a profile now, with their applications.
    pub(crate) fn running_agents(&self, state: &State) -> Agents {
        let running = state.servers().keys().filter(|it| self.hears(it) && !self.agents.is_leaving(it));
        running.filter_map(|it| Some((it.clone(), self.agents.offer(it)?))).collect()
    }

    /// Why the target of a live move is not ready.
    pub fn preparation_problem(&self, target: &Prepared) -> Option<Problem> {
        let server = &target.server;
        let cause = match self.agents.prepared(target) {
            _ if !self.agents.attached(server) || !self.hears(server) => {
                problem(Reason::ServerOffline, "it is offline or its agent is not attached")
            }
            Some(report) => report.problem?,
            None => problem(Reason::DeviceNotReported, "it has not created the devices yet"),
        };
        Some(Problem { text: format!("server {server}: {}", cause.text.replace(char::is_control, "?")), ..cause })
    }

    /// Whether a director or a server answers on a rail.
    pub fn reaches(&self, machine: &ResourceKey) -> bool {
        match machine.kind {
            ResourceKind::Director => machine.name == self.own || self.control.is_alive(&machine.name),
            _ => self.hears(&machine.name),
        }
    }
}

/// The paths that are up, but lose or delay packets or block a port.
fn bad_paths(reports: &Reports, server: &Name) -> Vec<(Name, Rail)> {
    let is_bad = |director: &Name, rail| {
        let quality = reports.agents.path_quality(server, director, rail);
        quality.is_some_and(|quality| read_path_grades(&quality).worst().is_fault())
    };
    let bad = reports.paths_of(server).into_iter().filter(|(director, rail, up)| *up && is_bad(director, *rail));
    bad.map(|(director, rail, _)| (director, rail)).collect()
}
