//! Conversions between the model's numbers and the deciding code's names.

use std::sync::LazyLock;

use twinrail_proto::domain::{AdapterId, Name};

use super::state::Id;

pub const VNIC: AdapterId = AdapterId(1);
pub const VHBA: AdapterId = AdapterId(2);

static DIRECTORS: LazyLock<[Name; 3]> = LazyLock::new(|| ["d1", "d2", "d3"].map(name));
static SERVERS: LazyLock<[Name; 3]> = LazyLock::new(|| ["s1", "s2", "s3"].map(name));
static PROFILE: LazyLock<Name> = LazyLock::new(|| name("web"));

fn name(text: &str) -> Name {
    text.parse().expect("a valid name")
}

pub fn director(id: Id) -> &'static Name {
    &DIRECTORS[usize::from(id)]
}

pub fn server(id: Id) -> &'static Name {
    &SERVERS[usize::from(id)]
}

pub fn profile() -> &'static Name {
    &PROFILE
}

/// Of a director or a server.
pub fn id(name: &Name) -> Id {
    name.as_str().as_bytes()[1] - b'1'
}
