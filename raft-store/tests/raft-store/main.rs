//! Tests of the replicated state and its store, from outside.

mod state_applications;
mod state_bandwidth;
mod state_batches;
mod state_ca_rotation;
mod state_delegation;
mod state_displacements;
mod state_golden;
mod state_grace;
mod state_limits;
mod state_luns;
mod state_neighbours;
mod state_pools;
mod state_properties;
mod state_rejections;
mod state_renames;
mod state_storage;
mod state_support;
mod store;
mod stored_form;
