//! The table of the settings that profiles and templates share.
//!
//! The stored form, inheritance, the API's conversions, the audit trail and the cluster file are all generated from it.
//! `CONTRIBUTING.md` walks through adding a setting.

use std::collections::BTreeSet;

use derive_more::Display;
use serde::{Deserialize, Serialize};

use super::{Memory, Name, OnServerLoss, QuorumGrace};

pub const DEFAULT_RESTARTS: u32 = 3;
pub const MAX_RESTARTS: u32 = 100;
/// The number of profiles that one profile can start after. Each is part of its server's assignment.
pub const MAX_DEPENDENCIES: usize = 8;

/// Calls the macro `$generate` with its arguments, followed by one row for each setting.
///
/// A row is `name: Type => field of the API`. The name is the key in the store, the audit trail and the cluster file.
/// A new row needs `skip_serializing_if`, so that a profile without the setting is stored as before.
#[macro_export]
macro_rules! settings_table {
    ($generate:ident!($($arguments:tt)*)) => {
        $generate! {
            ($($arguments)*)
            on_failure: OnFailure => on_failure,
            max_restarts: RestartLimit => max_restarts,
            /// The cluster never puts two profiles of this group on one server.
            apart: Option<Name> => apart,
            /// After an automatic move, the old server becomes a spare if it is empty.
            spare_old_server: bool => spare_old_server,
            maintenance: bool => maintenance,
            /// `None`: see [`Application::quorum_grace`](super::Application::quorum_grace).
            #[serde(skip_serializing_if = "Setting::is_unset")]
            quorum_grace: Option<QuorumGrace> => quorum_grace,
            /// The profiles that the service needs.
            #[serde(skip_serializing_if = "Setting::is_unset")]
            after: ProfileNames => after,
            /// What the profile needs on a server.
            #[serde(skip_serializing_if = "Setting::is_unset")]
            memory: Memory => memory_bytes,
            #[serde(skip_serializing_if = "Setting::is_unset")]
            priority: Priority => priority,
            /// The vNICs and the service have a network namespace of their own.
            #[serde(skip_serializing_if = "Setting::is_unset")]
            own_network: bool => own_network,
        }
    };
}

macro_rules! define_settings {
    (() $($(#[$attribute:meta])* $name:ident: $type:ty => $api:ident,)*) => {
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(default)]
        pub struct Settings {
            $($(#[$attribute])* pub $name: $type,)*
        }

        /// The settings that a command line or an entry of a cluster file states. It may state a default.
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub struct StatedSettings {
            $(pub $name: Option<$type>,)*
        }

        impl Settings {
            /// These settings, overridden by all that `other` sets.
            pub(super) fn with(self, other: &Self) -> Self {
                Self { $($name: self.$name.with(&other.$name),)* }
            }

            /// These settings, without those that `other` sets.
            pub(super) fn without(self, other: &Self) -> Self {
                Self { $($name: self.$name.without(&other.$name),)* }
            }

            /// The name and text of each value that is set, in the order of the table.
            pub fn fields(&self) -> Vec<(String, String)> {
                let mut fields = Vec::new();
                $(if !self.$name.is_unset() {
                    fields.extend(self.$name.fields(stringify!($name)));
                })*
                fields
            }

            /// States the values that are set, and no others.
            pub fn stated(self) -> StatedSettings {
                StatedSettings { $($name: Some(self.$name).filter(|value| !value.is_unset()),)* }
            }
        }

        impl StatedSettings {
            /// `settings`, with each stated value in place of its own.
            pub fn over(self, settings: Settings) -> Settings {
                Settings { $($name: self.$name.unwrap_or(settings.$name),)* }
            }

            /// Whether a default is stated, which removes an inherited value.
            pub fn removes_any(&self) -> bool {
                [$(self.$name.as_ref().is_some_and(Setting::is_unset)),*].contains(&true)
            }
        }
    };
}

settings_table!(define_settings!());

impl Settings {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// `None`: a failed service is not restarted.
    pub fn restart_limit(&self) -> Option<u32> {
        (self.on_failure != OnFailure::Nothing).then(|| self.max_restarts.0.unwrap_or(DEFAULT_RESTARTS))
    }

    /// Whether two profiles with these settings belong on different servers.
    pub fn is_apart_from(&self, other: &Self) -> bool {
        self.apart.is_some() && self.apart == other.apart
    }
}

/// The type of a setting. Its default means that the setting is not set, so a profile can inherit it.
pub(super) trait Setting: Clone + Default + PartialEq {
    /// How a value that is set appears in dry runs and in the audit trail.
    fn fields(&self, name: &str) -> Vec<(String, String)>;

    fn is_unset(&self) -> bool {
        *self == Self::default()
    }

    fn with(self, other: &Self) -> Self {
        if other.is_unset() { self } else { other.clone() }
    }

    fn without(self, other: &Self) -> Self {
        if other.is_unset() { self } else { Self::default() }
    }
}

macro_rules! plain_settings {
    ($($type:ty),*) => {$(
        impl Setting for $type {
            fn fields(&self, name: &str) -> Vec<(String, String)> {
                vec![(name.to_owned(), self.to_string())]
            }
        }
    )*};
}

plain_settings!(bool, Memory, OnFailure, OnServerLoss, Priority);

impl<T: Clone + PartialEq + ToString> Setting for Option<T> {
    fn fields(&self, name: &str) -> Vec<(String, String)> {
        self.iter().map(|value| (name.to_owned(), value.to_string())).collect()
    }
}

/// A profile's own names add to those of its template.
pub type ProfileNames = BTreeSet<Name>;

impl Setting for ProfileNames {
    fn fields(&self, name: &str) -> Vec<(String, String)> {
        self.iter().map(|profile| (format!("{name}[{profile}]"), true.to_string())).collect()
    }

    fn with(self, other: &Self) -> Self {
        &self | other
    }

    fn without(self, other: &Self) -> Self {
        &self - other
    }
}

/// The maximum number of automatic restarts on one server. `None`: [`DEFAULT_RESTARTS`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RestartLimit(pub Option<u32>);

impl Setting for RestartLimit {
    fn fields(&self, name: &str) -> Vec<(String, String)> {
        self.0.fields(name)
    }
}

impl TryFrom<u32> for RestartLimit {
    type Error = String;

    fn try_from(limit: u32) -> Result<Self, String> {
        match limit {
            0 => Ok(Self(None)),
            1..=MAX_RESTARTS => Ok(Self(Some(limit))),
            _ => Err(format!("{limit} is out of range; use 1 to {MAX_RESTARTS}, or 0 for the default")),
        }
    }
}

impl From<RestartLimit> for u32 {
    fn from(limit: RestartLimit) -> Self {
        limit.0.unwrap_or_default()
    }
}

/// The order in which profiles get the room on spares. The first sorts lowest.
#[derive(Clone, Copy, Debug, Default, Display, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Priority {
    #[display("high")]
    High,
    #[default]
    #[display("normal")]
    Normal,
    #[display("low")]
    Low,
}

impl Priority {
    pub const ALL: [Self; 3] = [Self::High, Self::Normal, Self::Low];

    pub fn is_normal(&self) -> bool {
        *self == Self::Normal
    }
}

#[derive(Clone, Copy, Debug, Default, Display, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnFailure {
    #[default]
    #[display("nothing")]
    Nothing,
    #[display("restart")]
    Restart,
    /// Restart, and then move to a spare.
    #[display("move")]
    Move,
}
