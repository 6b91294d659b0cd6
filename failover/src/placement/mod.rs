//! Placement: the home of each adapter, and the successors that take over when the home fails.
//!
//! ```text
//!   View (directors, adapters, reach)
//!      │
//!      ▼                            choose: for each adapter that needs a home
//!   LoadTable: who may carry  ───▶ even:     undo what is needlessly uneven      ───▶ Plan
//!   what, how much all have        succession: who comes next, best first
//! ```
//!
//! | function | when | moves |
//! |---|---|---|
//! | [`place`] | a profile is bound | gives each adapter a home |
//! | [`keep_or_place`] | a released profile comes to its new server | keeps the home where it can carry there too |
//! | [`on_director_lost`], [`drain`] | a director has failed, or is drained | all that it has |
//! | [`on_uplink_lost`] | an alive director's port on a LAN or SAN does not work | what it has there |
//! | [`on_paths_lost`] | a server lost all paths to an alive director | what that server has there |
//! | [`refresh`] | anything else changed | what has no home, or one that cannot serve; successors out of date |
//! | [`rebalance`] | the operator asks | as few as make it even, and those on spares |
//! | [`move_to`] | the operator moves one adapter | that one, or says why not |
//!
//! Guarantees, all of them tested as properties:
//! * **Fit**: nothing goes to a witness, a drained, failed or suspect director, one without a working uplink to the
//!   adapter's network, or one that the adapter's server is known not to reach.
//! * **Spares stand in**: a spare is chosen only for a network that an active director serves, and only while no such
//!   director can carry (failed, cut off, drained, uplink down).
//! * **Complete**: what can be carried is carried. What cannot keeps the home that it has ([`Plan::stranded`]): taking it
//!   away would help nobody, and its director may come back.
//! * **Guarantees first**: an adapter with guaranteed bandwidth goes to a director whose rail and port have room for it; if it
//!   loses its home, even to a spare. If no director has room, it is placed like any other adapter.
//! * **Spread before load**: the adapters of one server prefer different homes, so that one loss does not take
//!   all; then the director with the least load; then the first by name. Where all directors are alike, loads end within one of
//!   each other if everything was placed here.
//! * **Sticky**: what has a home that can serve is not moved, except by [`drain`], [`rebalance`] and [`move_to`].
//! * **Succession is kept**: when a home fails, the first successor in the committed list that can carry gets the
//!   adapter (an agent may have switched to it already), and only what makes the loads uneven goes elsewhere.
//! * **Deterministic**: the order of the view does not matter. A second `refresh` or `rebalance` after the first was
//!   applied finds nothing to do.
//! * Adapters whose profile is being released are left alone: only the end of the release says where they go
//!   (safety rule "Release before activation").

mod choose;
mod fitness;
mod load_table;
mod moves;
mod room;
mod view;

pub use fitness::Unfit;
pub use moves::{
    MoveRefused, drain, keep_or_place, move_to, on_director_lost, on_paths_lost, on_uplink_lost, place, rebalance,
    refresh,
};
pub use view::{AdapterView, DirectorView, NetworkKey, Plan, Reach, Reservable, View};
