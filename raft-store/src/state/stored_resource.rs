//! The trait that all kinds of resource implement: each kind has a table in the record and an overlay in a draft.

use std::collections::BTreeMap;

use twinrail_proto::domain::{
    AccessList, Director, FailoverReceipt, Lan, MAX_DIRECTORS, Name, Pool, Profile, QosPolicy, Resource, ResourceKey,
    ResourceKind, San, Server, Template, User,
};

use super::effects::Described;
use super::limits::{
    MAX_ACCESS_LISTS, MAX_FAILOVERS, MAX_LANS, MAX_POOLS, MAX_PROFILES, MAX_QOS_POLICIES, MAX_SANS, MAX_SERVERS,
    MAX_TEMPLATES, MAX_USERS,
};
use super::record::{Record, Table};

/// A draft's changes to one kind of resource: name → the new value, or `None` if it was deleted.
pub(super) type Overlay<T> = BTreeMap<Name, Option<T>>;

#[derive(Debug, Default)]
pub(super) struct Overlays {
    directors: Overlay<Director>,
    servers: Overlay<Server>,
    lans: Overlay<Lan>,
    sans: Overlay<San>,
    pools: Overlay<Pool>,
    qos_policies: Overlay<QosPolicy>,
    templates: Overlay<Template>,
    profiles: Overlay<Profile>,
    failovers: Overlay<FailoverReceipt>,
    users: Overlay<User>,
    access_lists: Overlay<AccessList>,
}

/// Read access to the resources of a record or of a draft.
pub(super) trait Resources {
    fn get<T: StoredResource>(&self, name: &Name) -> Option<&T>;
    fn all<T: StoredResource>(&self) -> impl Iterator<Item = &T>;
}

impl Resources for Record {
    fn get<T: StoredResource>(&self, name: &Name) -> Option<&T> {
        T::table(self).get(name).map(|it| &it.value)
    }

    fn all<T: StoredResource>(&self) -> impl Iterator<Item = &T> {
        T::table(self).values().map(|it| &it.value)
    }
}

pub(super) trait StoredResource: Described + Clone + 'static {
    const KIND: ResourceKind;
    /// The maximum number of resources of this kind.
    const LIMIT: usize;
    fn name(&self) -> &Name;
    fn table(record: &Record) -> &Table<Self>;
    fn table_mut(record: &mut Record) -> &mut Table<Self>;
    fn overlay(overlays: &Overlays) -> &Overlay<Self>;
    fn overlay_mut(overlays: &mut Overlays) -> &mut Overlay<Self>;
    fn into_resource(self) -> Resource;

    fn key(name: &Name) -> ResourceKey {
        ResourceKey { kind: Self::KIND, name: name.clone() }
    }
}

macro_rules! stored {
    ($type:ident, $kind:ident, $table:ident, $limit:expr, $resource:expr) => {
        impl StoredResource for $type {
            const KIND: ResourceKind = ResourceKind::$kind;
            const LIMIT: usize = $limit;

            fn name(&self) -> &Name {
                &self.name
            }

            fn table(record: &Record) -> &Table<Self> {
                &record.$table
            }

            fn table_mut(record: &mut Record) -> &mut Table<Self> {
                &mut record.$table
            }

            fn overlay(overlays: &Overlays) -> &Overlay<Self> {
                &overlays.$table
            }

            fn overlay_mut(overlays: &mut Overlays) -> &mut Overlay<Self> {
                &mut overlays.$table
            }

            fn into_resource(self) -> Resource {
                $resource(self)
            }
        }
    };
}

stored!(Director, Director, directors, MAX_DIRECTORS, Resource::Director);
stored!(Server, Server, servers, MAX_SERVERS, Resource::Server);
stored!(Lan, Lan, lans, MAX_LANS, Resource::Lan);
stored!(San, San, sans, MAX_SANS, Resource::San);
stored!(Pool, Pool, pools, MAX_POOLS, Resource::Pool);
stored!(QosPolicy, QosPolicy, qos_policies, MAX_QOS_POLICIES, Resource::QosPolicy);
stored!(Template, Template, templates, MAX_TEMPLATES, Resource::Template);
stored!(Profile, Profile, profiles, MAX_PROFILES, |it| Resource::Profile(Box::new(it)));
stored!(FailoverReceipt, Failover, failovers, MAX_FAILOVERS, |it| Resource::Failover(Box::new(it)));
stored!(User, User, users, MAX_USERS, Resource::User);
stored!(AccessList, AccessList, access_lists, MAX_ACCESS_LISTS, Resource::AccessList);

/// Runs a statement once for each kind, in the order of [`ResourceKind`]. `$alias` names the kind's type in it.
macro_rules! for_each_kind {
    ($alias:ident => $statement:expr) => {
        for_each_kind!(
            $alias => $statement;
            Director, Server, Lan, San, Pool, QosPolicy, Template, Profile, FailoverReceipt, User, AccessList
        )
    };
    ($alias:ident => $statement:expr; $($type:ident),*) => {{
        $({
            type $alias = twinrail_proto::domain::$type;
            $statement;
        })*
    }};
}
pub(super) use for_each_kind;
