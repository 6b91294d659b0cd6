//! What the answering director knows about servers and about itself, beyond the replicated state.

use std::collections::BTreeMap;

use twinrail_common::clock;
use twinrail_common::status::reason::texts;
use twinrail_proto::domain::{Name, ResourceKind};
use twinrail_proto::grpc::convert::resource_name;
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{Link, PoolUsage, State};

use super::Api;
use super::device::parse;

/// A fault that all servers share must not fill the cluster's status. Each server shows its own.
const MOST_QOS_PROBLEMS: usize = 20;

impl Api {
    pub fn with_condition(&self, mut message: v1::Server) -> v1::Server {
        let known = |name| self.cluster.local_state().servers().get(&name).map(|it| it.value.clone());
        if let Some(server) = parse(ResourceKind::Server, &message.name).and_then(known) {
            message.set_state(self.cluster.core().reports.server_state(&server));
            message.paths =
                server.rails.map(|_| self.cluster.core().reports.server_paths(&server.name)).unwrap_or_default();
            message.bandwidth = Some(self.bandwidth(&Link::ServerRail(server.name.clone())));
            message.version = self.cluster.core().reports.agents.version(&server.name);
            message.watchdog = self.cluster.core().reports.agents.watchdog(&server.name);
            message.memory_bytes = self.cluster.core().reports.agents.memory(&server.name).unwrap_or(0);
            message.declared_memory_bytes = declared_memory(&self.cluster.local_state(), &server.name);
            message.applications = self.cluster.core().reports.server_applications(&server.name);
            message.confirmed_off = self.cluster.local_state().servers_off().contains_key(&server.name);
            message.problem_details = self.cluster.core().reports.server_problems(&server);
            message.problems = texts(&message.problem_details);
        }
        message
    }

    pub fn with_port_bandwidth(&self, lan: v1::Lan) -> v1::Lan {
        let entry = |v1::LanUplink { director, port }: &v1::LanUplink| {
            Some((director.clone(), self.bandwidth(&Link::port(&parse(ResourceKind::Director, director)?, port))))
        };
        v1::Lan { bandwidth: lan.uplinks.iter().filter_map(entry).collect(), ..lan }
    }

    pub fn with_usage(&self, pool: v1::Pool) -> v1::Pool {
        let state = self.cluster.local_state();
        let found = parse(ResourceKind::Pool, &pool.name).and_then(|name| state.pools().get(&name));
        let usage = found.map(|found| {
            let usage @ PoolUsage { total, used, quarantined, retired } =
                state.pool_usage(&found.value, clock::unix_millis());
            v1::PoolUsage { total, used, quarantined, retired, free: usage.free() }
        });
        v1::Pool { usage, ..pool }
    }

    /// A director knows the problems of its own machine only.
    pub fn with_version_and_problems(&self, mut director: v1::Director) -> v1::Director {
        director.version = self.cluster.core().reports.directors.of(director.id).version.clone();
        let name = parse(ResourceKind::Director, &director.name);
        director.bandwidth = name.clone().map(|it| self.bandwidth(&Link::DirectorRail(it)));
        director.confirmed_off = name.as_ref().is_some_and(|name| self.is_confirmed_off(name));
        if name.as_ref() == Some(self.cluster.own()) {
            director.problem_details = self.cluster.own_problems();
            director.problems = texts(&director.problem_details);
        }
        director
    }

    pub fn with_servers(&self, state: &State, mut cluster: v1::Cluster) -> v1::Cluster {
        let mut counts: BTreeMap<v1::ServerState, u32> = BTreeMap::new();
        for server in state.servers().values().map(|it| &it.value) {
            let condition = self.cluster.core().reports.server_state(server);
            *counts.entry(condition).or_default() += 1;
            if matches!(condition, v1::ServerState::Degraded | v1::ServerState::Offline) {
                cluster.unhealthy_servers.push(v1::ServerStatus {
                    server: resource_name(ResourceKind::Server, &server.name),
                    state: condition.into(),
                    paths: self.cluster.core().reports.server_paths(&server.name),
                    profiles: state.profiles_on(&server.name).count() as u32,
                });
            }
        }
        cluster.problem_list = Some(self.cluster.core().reports.problem_list(state, false));
        cluster.grace_status = Some(self.grace_status(state));
        let qos_problems = state.servers().keys().flat_map(|it| self.cluster.core().reports.server_qos_problems(it));
        cluster.server_qos_problems = qos_problems.take(MOST_QOS_PROBLEMS).collect();
        let count = |(state, servers): (v1::ServerState, u32)| v1::ServerCount { state: state.into(), servers };
        let (server_counts, spare_coverage) = (counts.into_iter().map(count).collect(), self.spare_coverage(state));
        v1::Cluster { server_counts, spare_coverage, ..cluster }
    }
}

fn declared_memory(state: &State, server: &Name) -> u64 {
    state.profiles_on(server).map(|profile| profile.application.settings.memory.bytes()).sum()
}
