//! A director builds no table for a change that leaves [`Served`] as it is, so that must cover all that a table has.

use proptest::prelude::*;
use twinrail_control::Served;
use twinrail_proto::domain::ResourceKind;
use twinrail_raft_store::state::State;

use super::state_support::{CLUSTER, Cluster, random};
use crate::machine::members::Members;
use crate::serving::table::director_table;

fn served(state: &State) -> Vec<Served> {
    state.profiles().values().filter_map(|stored| Served::of(&stored.value)).collect()
}

proptest! {
    #[test]
    fn the_same_served_parts_give_the_same_table(lines in prop::collection::vec(random::line(), 60)) {
        let mut cluster = Cluster::new(CLUSTER);
        cluster.run("finalize 16");
        cluster.run(random::AT_WORK);
        for line in lines {
            let before = cluster.state.clone();
            let Ok(applied) = cluster.tell_unchecked(&line) else { continue };
            let is_of_profiles = applied.events.iter().all(|event| event.key.kind == ResourceKind::Profile);
            if is_of_profiles && served(&before) == served(&cluster.state) {
                for director in before.directors().keys() {
                    let table = |state| director_table(state, &Members::default(), director, true);
                    prop_assert_eq!(table(&before), table(&cluster.state), "{}", line);
                }
            }
        }
    }
}
