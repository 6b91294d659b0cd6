//! Conversions between the messages of `twinrail.v1` and the domain types. Wire types stop here.
//!
//! ```text
//!   message ──read_*(message, name, at, problems)──▶ Option<domain value>     None: `problems` says why
//!   domain value ──write_*(value, …)──▶ message                               cannot fail
//! ```
//!
//! * Every field of both sides is named in a destructuring without `..`: a new one does not compile until it is handled
//!   here. The exception is the settings of profiles and templates, which come from [`settings_table`](crate::settings_table).
//! * All wrong fields of a message are reported at once, each with its full path (`template.vnics[eth0].vlan.access`).
//! * Output fields are written, and ignored when read.
//! * Only checks that need no state are made here; the state machine makes the rest.

mod adapter;
mod application;
mod claims;
mod description;
mod director;
mod failover;
mod name;
mod network;
mod path;
mod pool;
mod profile;
mod qos_policy;
mod quality;
mod restrictions;
mod san;
mod server;
mod settings;
mod stamp;
mod template;
mod timing;
mod user;

pub use adapter::{
    read_each, read_mtu, read_vlan, read_vnic, read_vnic_template, read_wwn_source, vhba_like, vnic_like, write_vhba,
    write_vnic, write_vnic_template,
};
pub use application::{
    ApplicationFields, HasApplication, read_application, write_application, write_move_problem, write_profile_move,
};
pub use claims::{
    read_address_claims, read_lun_rules, read_volumes, write_address_claims, write_disk_claims, write_lun_rules,
    write_volumes,
};
pub use description::read_description;
pub use director::{read_director, write_admin_state, write_director, write_director_role};
pub use failover::write_failover;
pub use name::{
    adapter_name, parse_adapter, parse_name, parse_optional_reference, parse_reference, reference, resource_name,
};
pub use network::{read_lan, write_lan};
pub use path::{FieldError, Path, Problems, clip};
pub use pool::{DEFAULT_QUARANTINE_SECONDS, read_pool, write_pool};
pub use profile::write_profile;
pub use qos_policy::{read_qos_policy, write_qos_policy};
pub use quality::{read_grade, read_path_grades, write_grade, write_path_quality};
pub use restrictions::{
    read_access_list, read_lan_limits, read_restrictions, write_access_list, write_lan_limits, write_restrictions,
};
pub use san::{read_luns, read_san, write_lun_numbers, write_san};
pub use server::{read_rail_addresses, read_server, write_rail, write_rail_addresses, write_server};
pub use stamp::{Stamp, duration, etag, parse_etag, timestamp};
pub use template::{read_map, read_template, write_template};
pub use timing::{read_grace, read_millis, read_timing, write_grace, write_timing};
pub use user::{read_user, write_role, write_user};
