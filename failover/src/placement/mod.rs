//! Placement: the home of each adapter, and the successors that take over when the home fails.
//!
//! ```text
//!   View (directors, adapters, reach)
//!      │
//!      ▼                            choose: for each adapter that needs a home
//!   LoadTable: eligible       ───▶ even:     remove needless imbalance           ───▶ Plan
//!   directors and their loads      succession: order the successors, best first
//! ```
//!
//! | function | when | effect |
//! |---|---|---|
//! | [`place`] | a profile is bound | gives each adapter a home |
//! | [`keep_or_place`] | a released profile reaches its new server | keeps each home that can serve the new server |
//! | [`on_director_lost`], [`drain`] | a director has failed, or is drained | moves all its adapters |
//! | [`on_uplink_lost`] | an alive director's LAN or SAN port has failed | moves its adapters on that network |
//! | [`on_probes_failed`] | a LAN port lacks a VLAN, or drops long frames | moves the affected vNICs |
//! | [`on_degraded`] | an uplink loses packets, or a port is blocked | moves the affected adapters to better directors |
//! | [`on_paths_lost`] | a server lost all paths to an alive director | moves that server's adapters away from it |
//! | [`refresh`] | anything else changed | places adapters without a usable home, and updates successors |
//! | [`rebalance`] | the operator asks | evens out the load with the fewest moves, and empties spares |
//! | [`rebalance_traffic`] | the operator asks | evens out the measured traffic, whatever that does to the counts |
//! | [`move_to`] | the operator moves one adapter | moves it, or returns the reason for refusing |
//!
//! Guarantees, all of them tested as properties:
//! * **Fit**: no adapter goes to a witness, to a drained, failed or suspect director, to a director without a working
//!   uplink to the adapter's network, or to a director that the adapter's server is known not to reach.
//! * **Spares stand in**: a spare is chosen only for a network to which an active director has an uplink, and only
//!   while no such director can serve the adapter (failed, cut off, drained, uplink down).
//! * **Complete**: every adapter that some director can serve gets a home. The others keep their current home
//!   ([`Plan::stranded`]): removing it would gain nothing, and that director may return.
//! * **Guarantees first**: an adapter with guaranteed bandwidth goes to a director whose rail and port have room for
//!   it. After the loss of its home, that may even be a spare. If no director has room, it is placed like any other
//!   adapter.
//! * **Spread before load**: the adapters of one server prefer different homes, so that one failure does not affect
//!   them all. Ties go to the director with the lowest load, then to the first by name. If all directors are equivalent
//!   and this module placed every adapter, the loads differ by at most one.
//! * **Sticky**: an adapter whose home can serve it is moved only by a drain, a rebalance or [`move_to`].
//! * **Succession is kept**: when a home fails, each adapter goes to the first committed successor that can serve it,
//!   because its agent may already have switched there. It goes elsewhere only if the loads would be uneven.
//! * **Deterministic**: the order of the view does not matter. A second `refresh` or `rebalance` after the first was
//!   applied finds nothing to do.
//! * Adapters whose profile is being released are left alone: their homes are chosen when the release completes (safety
//!   rule "Release before activation").

mod choose;
mod fitness;
mod load_table;
mod moves;
mod room;
mod traffic;
mod view;

pub use fitness::Unfit;
pub use moves::{
    MoveRefused, drain, keep_or_place, move_to, on_degraded, on_director_lost, on_paths_lost, on_probes_failed,
    on_uplink_lost, place, rebalance, refresh,
};
pub use traffic::rebalance_traffic;
pub use view::{AdapterView, DirectorView, NetworkKey, Plan, Reach, Reservable, View};
