//! The busiest adapters, servers and ports. Equal entries keep a fixed order, so that an idle display stands still.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::grpc::v1::{AdapterTraffic, ServerTraffic, Traffic};

/// One home's part. It has all servers, because a server may be among the busiest only in the sum of several homes.
pub fn summarize(adapters: Vec<AdapterTraffic>, limit: usize) -> Traffic {
    let servers = sum(adapters.iter().map(|it| (&it.server, rates(it))));
    Traffic { servers, adapters: busiest(adapters, limit), ..Traffic::default() }
}

pub fn merge(parts: Vec<Traffic>, limit: usize) -> Traffic {
    let shares = parts.iter().flat_map(|it| &it.servers);
    let servers = sum(shares.map(|it| (&it.server, [it.sent_bits_per_second, it.received_bits_per_second])));
    let mut all = Traffic { servers, ..Traffic::default() };
    for Traffic { adapters, servers: _, ports, missing_directors } in parts {
        all.adapters.extend(adapters);
        all.ports.extend(ports);
        all.missing_directors.extend(missing_directors);
    }
    all.servers.sort_by_key(|it| Reverse(it.sent_bits_per_second + it.received_bits_per_second));
    all.servers.truncate(limit);
    all.ports
        .sort_by_key(|it| Reverse((it.utilization_percent(), it.sent_bits_per_second + it.received_bits_per_second)));
    all.ports.truncate(limit);
    Traffic { adapters: busiest(all.adapters, limit), ..all }
}

fn busiest(mut adapters: Vec<AdapterTraffic>, limit: usize) -> Vec<AdapterTraffic> {
    adapters.sort_by_key(|it| (Reverse(rates(it).iter().sum::<u64>()), it.adapter_id));
    // During a move, two directors may report the same adapter.
    let mut seen = BTreeSet::new();
    adapters.into_iter().filter(|it| seen.insert(it.adapter_id)).take(limit).collect()
}

fn rates(adapter: &AdapterTraffic) -> [u64; 2] {
    [adapter.from_server, adapter.to_server].map(|it| it.unwrap_or_default().bits_per_second)
}

fn sum<'a>(shares: impl Iterator<Item = (&'a String, [u64; 2])>) -> Vec<ServerTraffic> {
    let mut servers = BTreeMap::new();
    for (name, [sent, received]) in shares {
        let server = servers.entry(name).or_insert_with(|| ServerTraffic { server: name.clone(), ..<_>::default() });
        server.sent_bits_per_second += sent;
        server.received_bits_per_second += received;
    }
    servers.into_values().collect()
}

#[cfg(test)]
mod tests {
    use twinrail_proto::grpc::v1::Flow;

    use super::*;

    #[test]
    fn a_server_counts_with_the_adapters_that_are_not_listed() {
        let adapter = |(adapter_id, server, bits_per_second): (u32, &str, u64)| {
            let to_server = Some(Flow { bits_per_second, bottleneck: 0 });
            AdapterTraffic { adapter_id, server: server.into(), to_server, ..AdapterTraffic::default() }
        };
        let homes = [[(1, "s3", 40), (2, "s1", 50)], [(3, "s3", 40), (4, "s2", 60)], [(4, "s2", 0), (5, "s1", 0)]];
        let top = |limit| merge(homes.map(|it| summarize(it.map(adapter).into(), limit)).into(), limit);
        let s3 = ServerTraffic { server: "s3".into(), sent_bits_per_second: 0, received_bits_per_second: 80 };
        assert_eq!((top(1).adapters, top(1).servers), (vec![adapter((4, "s2", 60))], vec![s3]));
        assert_eq!(top(9).adapters.iter().map(|it| it.adapter_id).collect::<Vec<_>>(), [4, 2, 1, 3, 5]);
    }
}
