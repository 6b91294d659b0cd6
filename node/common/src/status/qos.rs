//! The datapath's QoS status in the terms of the API.

use twinrail_datapath::{Bottleneck, NotEnforced, QosProblem, QosStatus};
use twinrail_proto::grpc::internal::v1::{QosReport, qos_report::Queue};
use twinrail_proto::grpc::v1::{self, Problem, Reason};

use crate::status::reason::problem;

pub fn write_problem(it: &QosProblem) -> Problem {
    let reason = match it.cause {
        NotEnforced::Rdma | NotEnforced::RdmaDisks => Reason::QosRdmaRail,
        NotEnforced::UnknownSpeed => Reason::QosSpeedUnknown,
        NotEnforced::ForeignQdisc(_) => Reason::QosForeignQdisc,
        NotEnforced::Failed(_) => Reason::QosSetupFailed,
    };
    problem(reason, it.to_string())
}

/// Whether it counts among the machine's problems. An RDMA rail is a choice, not a fault.
pub fn is_fault(problem: &Problem) -> bool {
    problem.reason() != Reason::QosRdmaRail
}

/// For a queue that sends through the link `own` to the link `peer`.
pub fn write_bottleneck(it: Bottleneck, own: v1::Bottleneck, peer: v1::Bottleneck) -> v1::Bottleneck {
    match it {
        Bottleneck::Limit => v1::Bottleneck::Maximum,
        Bottleneck::Link => own,
        Bottleneck::Receiver => peer,
    }
}

/// What a server reports. It does not change while no queue is congested.
pub fn write_report(status: &QosStatus) -> QosReport {
    let queues = status.adapters.iter().map(|(id, queue)| {
        let write = |it| write_bottleneck(it, v1::Bottleneck::ServerRail, v1::Bottleneck::DirectorRail);
        (id.0, Queue { bottleneck: queue.on_rails.map(write).unwrap_or_default().into(), dropped: queue.dropped })
    });
    QosReport {
        queues: queues.filter(|(_, it)| *it != Queue::default()).collect(),
        not_enforced: status.problems.iter().map(write_problem).collect(),
    }
}
