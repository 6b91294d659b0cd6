//! The API form of each type in the table of settings.

use crate::domain::{
    MAX_DEPENDENCIES, Memory, Name, OnFailure, OnServerLoss, Priority, ProfileNames, QuorumGrace, ResourceKind,
    RestartLimit,
};
use crate::grpc::v1;

use super::{Path, Problems, parse_name, parse_reference, read_grace, resource_name, write_grace};

pub trait ApiValue: Sized {
    type Api;
    fn write(&self) -> Self::Api;
    fn read(value: &Self::Api, at: &Path<'_>, problems: &mut Problems) -> Option<Self>;
}

impl ApiValue for bool {
    type Api = bool;

    fn write(&self) -> bool {
        *self
    }

    fn read(value: &bool, _: &Path<'_>, _: &mut Problems) -> Option<Self> {
        Some(*value)
    }
}

impl ApiValue for Option<Name> {
    type Api = String;

    fn write(&self) -> String {
        self.as_ref().map(Name::to_string).unwrap_or_default()
    }

    fn read(text: &String, at: &Path<'_>, problems: &mut Problems) -> Option<Self> {
        if text.is_empty() { Some(None) } else { parse_name(text, at, problems).map(Some) }
    }
}

impl ApiValue for ProfileNames {
    type Api = Vec<String>;

    fn write(&self) -> Vec<String> {
        self.iter().map(|name| resource_name(ResourceKind::Profile, name)).collect()
    }

    fn read(names: &Vec<String>, at: &Path<'_>, problems: &mut Problems) -> Option<Self> {
        if names.len() > MAX_DEPENDENCIES {
            problems.add(at, format!("has {} profiles; the limit is {MAX_DEPENDENCIES}", names.len()));
            return None;
        }
        names.iter().map(|name| parse_reference(ResourceKind::Profile, name, at, problems)).collect()
    }
}

impl ApiValue for RestartLimit {
    type Api = u32;

    fn write(&self) -> u32 {
        (*self).into()
    }

    fn read(limit: &u32, at: &Path<'_>, problems: &mut Problems) -> Option<Self> {
        problems.check(at, Self::try_from(*limit))
    }
}

impl ApiValue for Memory {
    type Api = u64;

    fn write(&self) -> u64 {
        self.bytes()
    }

    fn read(bytes: &u64, at: &Path<'_>, problems: &mut Problems) -> Option<Self> {
        problems.check(at, Self::try_from(*bytes))
    }
}

impl ApiValue for Option<QuorumGrace> {
    type Api = Option<prost_types::Duration>;

    fn write(&self) -> Self::Api {
        self.map(write_grace)
    }

    fn read(grace: &Self::Api, at: &Path<'_>, problems: &mut Problems) -> Option<Self> {
        grace.map_or(Some(None), |grace| read_grace(grace, at, problems).map(Some))
    }
}

impl ApiValue for OnFailure {
    type Api = i32;

    fn write(&self) -> i32 {
        i32::from(match self {
            Self::Nothing => v1::OnFailure::Nothing,
            Self::Restart => v1::OnFailure::Restart,
            Self::Move => v1::OnFailure::Move,
        })
    }

    fn read(value: &i32, at: &Path<'_>, problems: &mut Problems) -> Option<Self> {
        let value = match v1::OnFailure::try_from(*value) {
            Ok(v1::OnFailure::Unspecified | v1::OnFailure::Nothing) => Ok(Self::Nothing),
            Ok(v1::OnFailure::Restart) => Ok(Self::Restart),
            Ok(v1::OnFailure::Move) => Ok(Self::Move),
            Err(_) => Err("must be ON_FAILURE_NOTHING, ON_FAILURE_RESTART or ON_FAILURE_MOVE"),
        };
        problems.check(at, value)
    }
}

impl ApiValue for OnServerLoss {
    type Api = i32;

    fn write(&self) -> i32 {
        i32::from(match self {
            Self::Stay => v1::OnServerLoss::Stay,
            Self::Spare => v1::OnServerLoss::Spare,
        })
    }

    fn read(value: &i32, at: &Path<'_>, problems: &mut Problems) -> Option<Self> {
        let value = match v1::OnServerLoss::try_from(*value) {
            Ok(v1::OnServerLoss::Unspecified | v1::OnServerLoss::Stay) => Ok(Self::Stay),
            Ok(v1::OnServerLoss::Spare) => Ok(Self::Spare),
            Err(_) => Err("must be ON_SERVER_LOSS_STAY or ON_SERVER_LOSS_SPARE"),
        };
        problems.check(at, value)
    }
}

impl ApiValue for Priority {
    type Api = i32;

    /// The default is left out, as in the messages of a profile that never had a priority.
    fn write(&self) -> i32 {
        i32::from(match self {
            Self::High => v1::ProfilePriority::High,
            Self::Normal => v1::ProfilePriority::Unspecified,
            Self::Low => v1::ProfilePriority::Low,
        })
    }

    fn read(value: &i32, at: &Path<'_>, problems: &mut Problems) -> Option<Self> {
        let value = match v1::ProfilePriority::try_from(*value) {
            Ok(v1::ProfilePriority::High) => Ok(Self::High),
            Ok(v1::ProfilePriority::Unspecified | v1::ProfilePriority::Normal) => Ok(Self::Normal),
            Ok(v1::ProfilePriority::Low) => Ok(Self::Low),
            Err(_) => Err("must be PROFILE_PRIORITY_HIGH, PROFILE_PRIORITY_NORMAL or PROFILE_PRIORITY_LOW"),
        };
        problems.check(at, value)
    }
}
