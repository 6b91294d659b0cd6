//! Reads the cluster's current resources and converts them to the file's representation.

use std::collections::BTreeMap;

use twinrail_proto::domain::Name;
use twinrail_proto::grpc::v1;

use super::entries::{AccessList, Lan, Pool, Profile, Qos, San, Template, each, own};
use super::{ClusterFile, Failure};
use crate::session::{Session, list_all};

/// The resources, by short name.
#[derive(Debug, Default)]
pub struct Present {
    /// All lists are at least as new.
    pub revision: u64,
    pub directors: BTreeMap<Name, v1::Director>,
    pub servers: BTreeMap<Name, v1::Server>,
    pub lans: BTreeMap<Name, v1::Lan>,
    pub sans: BTreeMap<Name, v1::San>,
    pub pools: BTreeMap<Name, v1::Pool>,
    pub qos_policies: BTreeMap<Name, v1::QosPolicy>,
    pub access_lists: BTreeMap<Name, v1::AccessList>,
    pub templates: BTreeMap<Name, v1::Template>,
    pub profiles: BTreeMap<Name, v1::Profile>,
}

impl Present {
    pub async fn read(session: &Session, stale_ok: bool) -> Result<Self, Failure> {
        macro_rules! read {
            ($client:ident.$method:ident($Request:ident), $field:ident) => {{
                let items = list_all!(session, $client.$method($Request { stale_ok }), $field);
                each(items, |item| Ok((own(&item.name)?, item)))?
            }};
        }
        let first = v1::ListDirectorsRequest { page_size: 1, stale_ok, ..Default::default() };
        Ok(Self {
            revision: session.directors().list_directors(session.ask(first)).await?.into_inner().revision,
            access_lists: read!(access_lists.list_access_lists(ListAccessListsRequest), access_lists),
            directors: read!(directors.list_directors(ListDirectorsRequest), directors),
            servers: read!(servers.list_servers(ListServersRequest), servers),
            lans: read!(lans.list_lans(ListLansRequest), lans),
            sans: read!(sans.list_sans(ListSansRequest), sans),
            pools: read!(pools.list_pools(ListPoolsRequest), pools),
            qos_policies: read!(qos_policies.list_qos_policies(ListQosPoliciesRequest), qos_policies),
            templates: read!(templates.list_templates(ListTemplatesRequest), templates),
            profiles: read!(profiles.list_profiles(ListProfilesRequest), profiles),
        })
    }

    /// Converts all resources. Each adapter has both its identity and the pool that contains it.
    pub fn describe(&self) -> Result<ClusterFile, Failure> {
        let pool = all(&self.pools, Pool::describe)?;
        let profile = all(&self.profiles, |it| Profile::describe(it, &pool))?;
        Ok(ClusterFile {
            name: None,
            lan: all(&self.lans, Lan::describe)?,
            san: all(&self.sans, San::describe)?,
            qos: all(&self.qos_policies, |it| Ok(Qos::describe(it)))?,
            access_list: all(&self.access_lists, AccessList::describe)?,
            template: all(&self.templates, Template::describe)?,
            pool,
            profile,
            server: BTreeMap::new(),
        })
    }
}

fn all<M, E>(
    messages: &BTreeMap<Name, M>,
    describe: impl Fn(&M) -> Result<E, Failure>,
) -> Result<BTreeMap<Name, E>, Failure> {
    each(messages, |(name, message)| Ok((name.clone(), describe(message)?)))
}
