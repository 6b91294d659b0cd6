//! Snapshots and managed volumes.

use twinrail_proto::domain::VlanId;
use twinrail_raft_store::state::{CloneSpec, StorageChange};

use super::line::{Line, name, parse};

pub fn storage_change(verb: &str, words: &mut Line<'_>) -> Option<StorageChange> {
    Some(match verb {
        "snapshot" => StorageChange::CreateSnapshot { profile: words.name(), snapshot: words.name() },
        "restore" => StorageChange::RestoreSnapshot { profile: words.name(), snapshot: words.name() },
        "delete-snapshot" => StorageChange::DeleteSnapshot { profile: words.name(), snapshot: words.name() },
        "clone" => StorageChange::CloneProfile(CloneSpec {
            lan: words.option("lan").map(|lan| name(&lan)),
            vlan: words.option("vlan").map(|vlan| VlanId::new(parse(&vlan)).unwrap()),
            force: words.flag("force"),
            original: words.name(),
            snapshot: words.name(),
            name: words.name(),
        }),
        "attach-volume" => StorageChange::AttachVolume {
            volume: words.name(),
            unknown: None,
            profile: words.name(),
            mount: words.name(),
            raw: false,
        },
        "delete-volume" => StorageChange::DeleteVolume { volume: words.name(), unknown: None },
        _ => return None,
    })
}
