//! What holds an adapter back and where its policy is not enforced, from the queues at both of its ends.

use twinrail_common::status::qos::{write_bottleneck, write_problem};
use twinrail_datapath::{AdapterQos, QosLink, QosProblem, QosStatus};
use twinrail_proto::domain::{AdapterId, Name};
use twinrail_proto::grpc::internal::v1::QosReport;
use twinrail_proto::grpc::v1::Bottleneck::{self, DirectorRail, LanPort, Maximum, ServerRail, Unspecified};
use twinrail_proto::grpc::v1::{AdapterTraffic, Flow, Problem, Reason};

/// From this share of its limit on, an adapter counts as limited even if no queue reports it. Pacing has no queue.
const AT_LIMIT_PERCENT: u64 = 90;

pub struct Observed<'a> {
    pub id: AdapterId,
    pub policy: AdapterQos,
    /// Bits per second from and to the server.
    pub rates: [u64; 2],
    /// The home's LAN port. None for a vHBA.
    pub port: Option<&'a String>,
    pub home: &'a Name,
    pub at_home: &'a QosStatus,
    pub at_server: &'a QosReport,
}

impl Observed<'_> {
    /// Everything but the names.
    pub fn diagnose(&self) -> AdapterTraffic {
        let home = self.at_home.adapters.get(&self.id).copied().unwrap_or_default();
        let server = self.at_server.queues.get(&self.id.0).copied().unwrap_or_default();
        // Of two congested queues in a row, the second determines the rate.
        let at_port = home.on_port.map(|it| write_bottleneck(it, LanPort, LanPort));
        let to_server = home.on_rails.map(|it| write_bottleneck(it, DirectorRail, ServerRail));
        let sent = passed(self.rates[0], at_port.map(|_| home.port_rate));
        let received = passed(self.rates[1], to_server.map(|_| home.rail_rate));
        AdapterTraffic {
            adapter_id: self.id.0,
            from_server: Some(self.flow(sent, at_port.unwrap_or(server.bottleneck()))),
            to_server: Some(self.flow(received, to_server.unwrap_or_default())),
            min_mbps: self.policy.min_mbps,
            max_mbps: self.policy.max_mbps,
            not_enforced: self.not_enforced(),
            server_queue_drops: server.dropped,
            director_queue_drops: home.dropped,
            ..AdapterTraffic::default()
        }
    }

    fn flow(&self, bits_per_second: u64, reported: Bottleneck) -> Flow {
        let is_paced = self.at_server.not_enforced.iter().any(|it| it.reason() == Reason::QosRdmaRail);
        let percent = bits_per_second.checked_div(u64::from(self.policy.max_mbps) * 10_000);
        let at_limit = is_paced && reported == Unspecified && percent >= Some(AT_LIMIT_PERCENT);
        Flow { bits_per_second, bottleneck: if at_limit { Maximum } else { reported }.into() }
    }

    fn not_enforced(&self) -> Vec<Problem> {
        let is_used = |it: &&QosProblem| matches!(it.link, QosLink::Rail(_)) || Some(&it.device) == self.port;
        let at_home = self.at_home.problems.iter().filter(is_used).map(write_problem);
        let at_home = at_home.map(|it| Problem { text: format!("director {}: {}", self.home, it.text), ..it });
        let (has_min, has_max) = (self.policy.min_mbps > 0, self.policy.max_mbps > 0);
        let matters = |it: &Problem| match it.reason() {
            Reason::QosRdmaRail | Reason::QosSpeedUnknown => has_min,
            Reason::QosDeviceDaemonOutdated if self.port.is_some() => false,
            _ => has_min || has_max,
        };
        self.at_server.not_enforced.iter().cloned().chain(at_home).filter(matters).collect()
    }
}

/// The home counts frames before its queues, and a congested queue may drop most of them. Pacing reports a rate of 0.
fn passed(counted: u64, congested_queue: Option<u64>) -> u64 {
    congested_queue.filter(|it| *it > 0).map_or(counted, |it| it.min(counted))
}

#[cfg(test)]
mod tests {
    use twinrail_common::status::qos::write_report;
    use twinrail_datapath::Bottleneck::{Limit, Link, Receiver};
    use twinrail_datapath::{NotEnforced, QueueStatus};
    use twinrail_proto::domain::Rail;

    use super::*;

    const ID: AdapterId = AdapterId(7);

    fn diagnose(server: &QosStatus, at_home: &QosStatus, [min_mbps, max_mbps]: [u32; 2], port: &str) -> AdapterTraffic {
        let (policy, home) = (AdapterQos { min_mbps, max_mbps, ..AdapterQos::default() }, &"d1".parse().unwrap());
        let (rates, at_server) = ([48_000_000, 1000], &write_report(server));
        Observed { id: ID, policy, rates, port: Some(&port.to_owned()), home, at_home, at_server }.diagnose()
    }

    fn bottlenecks(it: AdapterTraffic) -> [Bottleneck; 2] {
        [it.from_server, it.to_server].map(|it| it.unwrap().bottleneck())
    }

    fn with_problem(link: QosLink, device: &str, cause: NotEnforced) -> QosStatus {
        QosStatus { problems: vec![QosProblem { link, device: device.into(), cause }], ..QosStatus::default() }
    }

    #[test]
    fn a_bottleneck_is_named_after_the_link_that_is_full() {
        let status = |on_rails, on_port| QosStatus {
            adapters: [(ID, QueueStatus { on_rails, on_port, ..QueueStatus::default() })].into(),
            ..QosStatus::default()
        };
        for (rails, port, expected) in [
            (None, None, [Unspecified; 2]),
            (Some(Limit), None, [Maximum; 2]),
            (Some(Link), None, [ServerRail, DirectorRail]),
            (Some(Receiver), None, [DirectorRail, ServerRail]),
            (Some(Limit), Some(Link), [LanPort, Maximum]),
        ] {
            assert_eq!(bottlenecks(diagnose(&status(rails, None), &status(rails, port), [0, 50], "lan0")), expected);
        }
        assert_eq!(write_report(&status(None, None)), QosReport::default(), "an idle server reports nothing");
        let verbs = with_problem(QosLink::Rail(Rail::A), "ib0", NotEnforced::Rdma);
        assert_eq!(bottlenecks(diagnose(&verbs, &verbs, [0, 50], "lan0")), [Maximum, Unspecified]);
        assert_eq!(bottlenecks(diagnose(&verbs, &verbs, [50, 0], "lan0")), [Unspecified; 2]);
    }

    #[test]
    fn frames_that_the_home_drops_do_not_count() {
        let queue = QueueStatus { on_port: Some(Link), port_rate: 7000, rail_rate: 5, ..QueueStatus::default() };
        let home = QosStatus { adapters: [(ID, queue)].into(), ..QosStatus::default() };
        let it = diagnose(&QosStatus::default(), &home, [0, 0], "lan0");
        assert_eq!([it.from_server, it.to_server].map(|it| it.unwrap().bits_per_second), [7000, 1000]);
    }

    #[test]
    fn a_problem_is_shown_only_for_the_adapters_that_it_affects() {
        let server = with_problem(QosLink::Rail(Rail::A), "ib0", NotEnforced::Rdma);
        let home = with_problem(QosLink::Port, "lan0", NotEnforced::ForeignQdisc("tbf".into()));
        let reasons = |policy, port| -> Vec<Reason> {
            diagnose(&server, &home, policy, port).not_enforced.iter().map(Problem::reason).collect()
        };
        assert_eq!(reasons([10, 0], "lan0"), [Reason::QosRdmaRail, Reason::QosForeignQdisc]);
        assert_eq!(reasons([0, 50], "lan0"), [Reason::QosForeignQdisc]);
        assert_eq!(reasons([0, 50], "lan1"), []);
        assert_eq!(reasons([0, 0], "lan0"), []);
    }
}
