//! The check that this machine's rails match the directors'. If `a` and `b` are swapped in `[rails]`, each rail uses
//! the other's device, which works until one cable fails. This is only a warning, because a rail may be routed.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use twinrail_datapath::{Detour, detour, is_address_missing};
use twinrail_proto::domain::{Name, Rail, RailAddresses};
use twinrail_proto::grpc::v1::{Problem, Reason};

use crate::status::reason::problem;

/// How often the ways are looked at: people change them.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// What is wrong with this machine's rail addresses, and with its routes to the directors.
pub fn check(own: RailAddresses, directors: &BTreeMap<Name, RailAddresses>) -> Vec<Problem> {
    let missing = Rail::ALL.into_iter().filter(|&rail| is_address_missing(own.on(rail))).map(|rail| {
        let text =
            format!("rail {rail}: no network device has the address {}. Add it, or correct `[rails]`", own.on(rail));
        problem(Reason::RailAddressMissing, text)
    });
    let misrouted = problems(own, directors, |from, to| detour(from, to).unwrap_or_default());
    missing.chain(misrouted.into_iter().map(|text| problem(Reason::RailMisrouted, text))).collect()
}

/// One for each rail and device by which it leaves: it names the first director that is reached so.
fn problems(
    own: RailAddresses,
    directors: &BTreeMap<Name, RailAddresses>,
    detour: impl Fn(IpAddr, IpAddr) -> Option<Detour>,
) -> BTreeSet<String> {
    let mut found = BTreeMap::new();
    for (rail, (name, rails)) in Rail::ALL.into_iter().flat_map(|rail| directors.iter().map(move |it| (rail, it))) {
        let (from, to) = (own.on(rail), rails.on(rail));
        if let Some(Detour { own, by }) = detour(from, to).filter(|_| from != to) {
            found.entry((rail, by.clone())).or_insert_with(|| {
                format!(
                    "rail {rail}: packets from {from} ({own}) to director {name} ({to}) leave by {by}, so one cable \
                     failure could take down both rails. Check whether the cables, or `a` and `b` in `[rails]`, are \
                     swapped. Ignore this if the rail is routed"
                )
            });
        }
    }
    found.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rails(a: u8, b: u8) -> RailAddresses {
        RailAddresses { a: [10, 71, 1, a].into(), b: [10, 72, 1, b].into() }
    }

    /// Two cables, each with a network of its own.
    fn by_network(from: IpAddr, to: IpAddr) -> Option<Detour> {
        let device = |address: IpAddr| if address.to_string().starts_with("10.71.") { "railA" } else { "railB" };
        (device(from) != device(to)).then(|| Detour { own: device(from).into(), by: device(to).into() })
    }

    #[test]
    fn swapped_rails_are_told_once_for_each_rail() {
        let directors = BTreeMap::from([1, 2, 3].map(|it| (Name::new(format!("d{it}")).unwrap(), rails(it, it))));
        let own = rails(101, 101);
        assert_eq!(problems(own, &directors, by_network), BTreeSet::new());
        let swapped = RailAddresses { a: own.b, b: own.a };
        let told = problems(swapped, &directors, by_network);
        let parts = ["rail A: packets from 10.72.1.101 (railB) to director d1 (10.71.1.1) leave by railA", "rail B: "];
        assert_eq!(told.len(), 2, "{told:?}");
        assert!(told.iter().zip(parts).all(|(told, part)| told.starts_with(part)), "{told:?}");
    }
}
