//! The display of an adapter's current traffic.

use twinrail_proto::grpc::v1;

use crate::text::NOTHING;

/// The lines of `vnic show` and `vhba show`. `labels` name the directions from and to the server.
pub fn traffic_facts(device: Option<&v1::Device>, labels: [&'static str; 2]) -> Vec<(&'static str, String)> {
    let Some(traffic) = device.and_then(|it| it.traffic.as_deref()) else { return Vec::new() };
    let flow = |it: v1::Flow| match bottleneck(it) {
        Some(cause) => format!("{}, held back by {cause}", rate(it.bits_per_second)),
        None => rate(it.bits_per_second),
    };
    let mut facts: Vec<_> = labels.into_iter().zip(flows(traffic).map(flow)).collect();
    let bounds = [("minimum", traffic.min_mbps), ("maximum", traffic.max_mbps)];
    facts.extend(bounds.into_iter().filter(|it| it.1 > 0).map(|(label, it)| (label, mbps(it))));
    let (server, home) = (traffic.server_queue_drops, traffic.director_queue_drops);
    if server > 0 || home > 0 {
        facts.push(("queue drops", format!("{server} packets at the server, {home} at its current home")));
    }
    // A suspended guarantee has a line of its own.
    let problems = traffic.not_enforced.iter().filter(|it| it.reason() != v1::Reason::GuaranteeSuspended);
    facts.extend(problems.map(|it| ("not enforced", it.text.clone())));
    facts
}

/// From and to the server.
pub fn flows(traffic: &v1::AdapterTraffic) -> [v1::Flow; 2] {
    [traffic.from_server, traffic.to_server].map(Option::unwrap_or_default)
}

pub fn bottleneck(flow: v1::Flow) -> Option<&'static str> {
    match flow.bottleneck() {
        v1::Bottleneck::Unspecified => None,
        v1::Bottleneck::Maximum => Some("its maximum"),
        v1::Bottleneck::ServerRail => Some("the server's rail"),
        v1::Bottleneck::DirectorRail => Some("the director's rail"),
        v1::Bottleneck::LanPort => Some("the LAN port"),
    }
}

/// A rate with three significant digits: `48.3 Mb/s`, `2 Gb/s`.
pub fn rate(bits_per_second: u64) -> String {
    let step = 10u64.pow(bits_per_second.max(100).ilog10() - 2);
    let rounded = (bits_per_second as f64 / step as f64).round() * step as f64;
    let (unit, prefix) =
        [(1e9, "G"), (1e6, "M"), (1e3, "k")].into_iter().find(|it| rounded >= it.0).unwrap_or((1.0, ""));
    format!("{} {prefix}b/s", rounded / unit)
}

/// 0 means none.
pub fn mbps(mbps: u32) -> String {
    if mbps == 0 { NOTHING.to_owned() } else { rate(u64::from(mbps) * 1_000_000) }
}

#[cfg(test)]
mod tests {
    #[test]
    fn rates_are_rounded_before_the_unit_is_chosen() {
        let texts = [0, 999, 1234, 48_349_000, 999_600_000, 2_500_000_000].map(super::rate);
        assert_eq!(texts, ["0 b/s", "999 b/s", "1.23 kb/s", "48.3 Mb/s", "1 Gb/s", "2.5 Gb/s"]);
    }
}
