//! The traffic of the adapters whose home is this director.

use twinrail_common::status::reason::problem;
use twinrail_proto::domain::{AdapterKind, ResourceKind};
use twinrail_proto::grpc::convert::{adapter_name, resource_name};
use twinrail_proto::grpc::internal::v1::ReadTrafficRequest;
use twinrail_proto::grpc::v1::{AdapterTraffic, Reason, Traffic};

use super::diagnosis::Observed;
use super::ranking::summarize;
use crate::cluster::core::Core;

pub(crate) fn own_traffic(core: &Core, ReadTrafficRequest { limit, adapter }: ReadTrafficRequest) -> Traffic {
    let ports = core.reports.rates.ports.lock().clone();
    Traffic { ports, ..summarize(served_traffic(core, adapter), limit as usize) }
}

pub(crate) fn served_traffic(core: &Core, only: Option<u32>) -> Vec<AdapterTraffic> {
    let (rates, at_home) = (core.reports.rates.adapters.lock().clone(), core.frames.qos_status());
    let state = core.state.read();
    let adapters = state.profiles().values().flat_map(|it| it.value.adapters().map(|adapter| (&it.value, adapter)));
    let adapters = adapters.filter(|(_, it)| only.is_none_or(|id| id == it.id.0));
    let homed = adapters.filter(|(_, it)| it.home.director.as_ref() == Some(&core.own));
    let traffic = homed.filter_map(|(profile, adapter)| {
        let server = &profile.binding.as_ref()?.server;
        let lan = state.lans().get(adapter.network).filter(|_| adapter.kind == AdapterKind::Vnic);
        let observed = Observed {
            id: adapter.id,
            policy: core.frames.qos_class(adapter.id).policy,
            rates: rates.get(&adapter.id).copied().unwrap_or_default(),
            port: lan.and_then(|it| it.value.uplinks.get(&core.own)),
            home: &core.own,
            at_home: &at_home,
            at_server: &core.reports.agents.qos(server),
        };
        let mut traffic = observed.diagnose();
        if state.suspended_guarantees().contains_key(&adapter.id) {
            traffic.not_enforced.push(problem(Reason::GuaranteeSuspended, "the guarantee does not fit".to_owned()));
        }
        Some(AdapterTraffic {
            adapter: adapter_name(&profile.name, adapter.kind, adapter.name),
            server: resource_name(ResourceKind::Server, server),
            director: resource_name(ResourceKind::Director, &core.own),
            ..traffic
        })
    });
    traffic.collect()
}
