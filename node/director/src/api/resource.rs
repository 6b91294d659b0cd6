//! List, get, create, update and delete, once for all kinds of resource.

use prost_types::FieldMask;
use tonic::Status;
use twinrail_proto::domain::{
    AccessList, Application, Description, Director, FailoverReceipt, Lan, Name, Pool, Profile, QosPolicy, Resource,
    ResourceKey, ResourceKind, Revision, San, SanSpec, Server, Template, User,
};
use twinrail_proto::grpc::convert::{
    Path, Problems, Stamp, parse_etag, parse_name, parse_reference, read_access_list, read_application,
    read_description, read_director, read_lan, read_pool, read_qos_policy, read_san, read_server, read_template,
    read_user, resource_name, write_access_list, write_director, write_failover, write_lan, write_pool, write_profile,
    write_qos_policy, write_san, write_server, write_template, write_user,
};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{Applied, Operation, Shared, State, Table, Versioned};

use super::call::{ChangeHead, Head};
use super::page::{Page, Pager};
use super::permissions::roles_for_allowed_pool;
use super::update::Update;
use super::{Api, event, status};
use crate::raft::calls::Intent;

/// A kind of resource that the API shows.
pub trait ReadableResource: Sized {
    const KIND: ResourceKind;
    type Message: prost::Message + prost::Name + Clone + Default + 'static;
    fn table(state: &State) -> &Table<Self>;
    fn write(&self, stamp: Stamp) -> Self::Message;
    /// The message with what the answering director observes, if the kind has a status that needs the whole value.
    fn show(&self, _api: &Api, _state: &State, stamp: Stamp) -> Self::Message {
        self.write(stamp)
    }
    /// The value in an event's resource, if that is of this kind.
    fn of(resource: &Resource) -> Option<&Self>;
}

/// A kind of resource that clients update.
pub trait UpdatableResource: ReadableResource {
    /// The field of requests that holds one.
    const FIELD: &'static str;
    /// What a command says of one.
    type Spec;
    fn read(message: Self::Message, name: Name, at: &Path<'_>, problems: &mut Problems) -> Option<Self::Spec>;
    fn update(spec: Self::Spec, if_match: Option<Revision>) -> Operation;
    /// Its resource name and etag, as the client gave them.
    fn addressed(message: &Self::Message) -> (&str, &str);
}

/// A kind of resource that is created from the same values that an update sets.
pub trait WritableResource: UpdatableResource {
    /// The field of requests that gives its id.
    const ID_FIELD: &'static str;
    fn create(spec: Self::Spec) -> Operation;
}

macro_rules! readable {
    ($($type:ident, $kind:ident, $table:ident, $write:ident $(, $show:ident)?;)*) => {$(
        impl ReadableResource for $type {
            const KIND: ResourceKind = ResourceKind::$kind;
            type Message = v1::$kind;

            fn table(state: &State) -> &Table<Self> {
                state.$table()
            }

            fn write(&self, stamp: Stamp) -> v1::$kind {
                $write(self, stamp)
            }

            $(fn show(&self, api: &Api, state: &State, stamp: Stamp) -> v1::$kind {
                api.$show(state, self, stamp)
            })?

            fn of(resource: &Resource) -> Option<&Self> {
                match resource {
                    Resource::$kind(it) => Some(it),
                    _ => None,
                }
            }
        }
    )*};
}

readable! {
    Director, Director, directors, write_director;
    Server, Server, servers, write_server;
    Lan, Lan, lans, write_lan;
    San, San, sans, write_san;
    Pool, Pool, pools, write_pool;
    QosPolicy, QosPolicy, qos_policies, write_qos_policy;
    Template, Template, templates, write_template;
    Profile, Profile, profiles, write_profile, show_profile;
    FailoverReceipt, Failover, failovers, write_failover;
    User, User, users, write_user;
    AccessList, AccessList, access_lists, write_access_list;
}

macro_rules! writable {
    ($($type:ident, $spec:ident, $field:literal, $id:literal, $read:ident, $create:ident, $update:ident { $as:ident };)*) => {$(
        impl WritableResource for $type {
            const ID_FIELD: &'static str = $id;

            fn create(spec: $spec) -> Operation {
                Operation::$create(spec)
            }
        }

        impl UpdatableResource for $type {
            const FIELD: &'static str = $field;
            type Spec = $spec;

            fn read(message: Self::Message, name: Name, at: &Path<'_>, problems: &mut Problems) -> Option<$spec> {
                $read(message, name, at, problems)
            }

            fn update(spec: $spec, if_match: Option<Revision>) -> Operation {
                Operation::$update { $as: spec, if_match }
            }

            fn addressed(message: &Self::Message) -> (&str, &str) {
                (&message.name, &message.etag)
            }
        }
    )*};
}

writable! {
    Director, Director, "director", "director_id", read_director, CreateDirector, UpdateDirector { director };
    Server, Server, "server", "server_id", read_server, CreateServer, UpdateServer { server };
    Lan, Lan, "lan", "lan_id", read_lan, CreateLan, UpdateLan { lan };
    San, SanSpec, "san", "san_id", read_san, CreateSan, UpdateSan { san };
    Pool, Pool, "pool", "pool_id", read_pool, CreatePool, UpdatePool { pool };
    QosPolicy, QosPolicy, "qos_policy", "qos_policy_id", read_policy, CreateQosPolicy, UpdateQosPolicy { policy };
    Template, Template, "template", "template_id", read_template, CreateTemplate, UpdateTemplate { template };
    User, User, "user", "user_id", read_user, CreateUser, UpdateUser { user };
    AccessList, AccessList, "access_list", "access_list_id", read_access_list, CreateAccessList, UpdateAccessList { list };
}

/// A new policy is enforced. An update leaves that as it is.
fn read_policy(message: v1::QosPolicy, name: Name, at: &Path<'_>, problems: &mut Problems) -> Option<QosPolicy> {
    Some(QosPolicy { enforced: true, ..read_qos_policy(message, name, at, problems)? })
}

impl UpdatableResource for Profile {
    const FIELD: &'static str = "profile";
    type Spec = (Name, Description, Application);

    fn read(message: v1::Profile, name: Name, at: &Path<'_>, problems: &mut Problems) -> Option<Self::Spec> {
        let description = read_description(&message.description, at, problems)?;
        Some((name, description, read_application(&message, at, problems)?))
    }

    fn update((name, description, application): Self::Spec, if_match: Option<Revision>) -> Operation {
        Operation::UpdateProfile { name, application, if_match, description }
    }

    fn addressed(message: &v1::Profile) -> (&str, &str) {
        (&message.name, &message.etag)
    }
}

/// The message of a resource, and what was done.
pub type Changed<M> = (Option<M>, v1::Outcome);

/// Runs a reader of a request's fields; what is wrong with them becomes a status.
pub fn checked<T>(read: impl FnOnce(&mut Problems) -> Option<T>) -> Result<T, Status> {
    let mut problems = Problems::default();
    let value = read(&mut problems);
    problems.finish(value).map_err(status::of_fields)
}

/// The name of the resource to delete, deploy, …, and the etag that it must have.
pub fn addressed(kind: ResourceKind, name: &str, etag: &str) -> Result<(Name, Option<Revision>), Status> {
    checked(|problems| {
        let name = parse_reference(kind, name, &Path::Root("name"), problems);
        let if_match = parse_etag(etag, &Path::Root("etag"), problems);
        Some((name?, if_match?))
    })
}

pub fn not_found<T: ReadableResource>(name: &Name) -> Status {
    status::not_found(T::KIND.noun(), name.as_str(), &resource_name(T::KIND, name))
}

pub fn stamp<T>(versioned: &Versioned<T>) -> Stamp {
    let Versioned { value: _, created: _, modified, created_at, modified_at } = versioned;
    Stamp { modified: *modified, created_at: *created_at, modified_at: *modified_at }
}

/// The resource after a change. None: it was not touched. An inner None: it is gone (a call was repeated, and the
/// resource was deleted in between).
pub fn event_of<'a, T: ReadableResource>(applied: &'a Applied, name: &Name) -> Option<(Option<&'a T>, Stamp)> {
    let found = applied.events.iter().find(|event| event.key.kind == T::KIND && event.key.name == *name)?;
    Some((found.resource.as_ref().and_then(T::of), event::stamp(found)))
}

impl<M: prost::Message + prost::Name + Default + Clone> Update<M> {
    pub fn of_resource<T: UpdatableResource<Message = M>>(
        message: M,
        mask: Option<&FieldMask>,
    ) -> Result<(Name, Self), Status> {
        let at = Path::Root(T::FIELD);
        checked(|problems| {
            let (name, etag) = T::addressed(&message);
            let name = parse_reference(T::KIND, name, &at.field("name"), problems);
            let if_match = parse_etag(etag, &at.field("etag"), problems);
            let update = Self::read(message, mask, if_match?, problems);
            name.zip(update)
        })
    }
}

impl Api {
    pub(crate) async fn get<T: ReadableResource>(
        &self,
        head: &Head,
        name: &str,
        stale_ok: bool,
    ) -> Result<T::Message, Status> {
        let name = checked(|problems| parse_reference(T::KIND, name, &Path::Root("name"), problems))?;
        self.find::<T>(head, &name, stale_ok).await
    }

    async fn find<T: ReadableResource>(&self, head: &Head, name: &Name, stale_ok: bool) -> Result<T::Message, Status> {
        let state = self.read(head, stale_ok).await?;
        let found = T::table(&state).get(name).ok_or_else(|| not_found::<T>(name))?;
        Ok(found.value.show(self, &state, stamp(found)))
    }

    /// A page of all, in the order of their names, and the revision at which they were read.
    pub(crate) async fn list<T: ReadableResource>(
        &self,
        head: &Head,
        (page_size, page_token, stale_ok): (i32, &str, bool),
    ) -> Result<(Page<T::Message>, u64), Status> {
        let list = T::KIND.collection();
        let pager = checked(|problems| Pager::<Name>::read(list, page_size, page_token, problems))?;
        let state = self.read(head, stale_ok).await?;
        let write = |(_, found): (&Name, &Shared<Versioned<T>>)| found.value.show(self, &state, stamp(found));
        Ok((pager.cut(T::table(&state).iter(), |(name, _)| (*name).clone(), write), state.revision().0))
    }

    pub(crate) async fn create<T: WritableResource>(
        &self,
        head: &ChangeHead,
        id: &str,
        message: Option<T::Message>,
    ) -> Result<Changed<T::Message>, Status> {
        let mut message = self.with_defaults(head.head(), message).await?;
        super::defaults::restart_in_copies(&mut message);
        let (name, value) = checked(|problems| {
            let name = parse_name(id, &Path::Root(T::ID_FIELD), problems)?;
            let value = T::read(message, name.clone(), &Path::Root(T::FIELD), problems);
            Some((name, value?))
        })?;
        self.change_resource::<T>(head, name, Intent::Apply(T::create(value))).await
    }

    pub(crate) async fn update<T: UpdatableResource>(
        &self,
        head: &ChangeHead,
        message: Option<T::Message>,
        mask: Option<&FieldMask>,
    ) -> Result<Changed<T::Message>, Status> {
        let message = self.with_defaults(head.head(), message).await?;
        let at = Path::Root(T::FIELD);
        let (name, update) = Update::of_resource::<T>(message, mask)?;
        let present = |state: &State| {
            let found = T::table(state).get(&name).ok_or_else(|| not_found::<T>(&name))?;
            Ok((found.value.write(stamp(found)), found.modified))
        };
        let read = |message, if_match| {
            let value = checked(|problems| T::read(message, name.clone(), &at, problems))?;
            Ok(T::update(value, if_match))
        };
        let mut head = update.head(head);
        if T::KIND == ResourceKind::Pool
            && head.head().permit().is_some()
            && let Some(roles) = roles_for_allowed_pool(&*self.read(head.head(), false).await?, &name)
        {
            head = head.requiring(roles);
        }
        let _turn = self.turns.take(resource_name(T::KIND, &name), &update, &head).await;
        loop {
            let (head, operation) = self.merge(&head, &update, present, read).await?;
            match self.change_resource::<T>(&head, name.clone(), Intent::Apply(operation)).await {
                Err(status) if update.try_again(&head, &status) => {}
                answer => return answer,
            }
        }
    }

    /// Whatever the kind, if it can be deleted.
    pub(crate) async fn delete<T: ReadableResource>(
        &self,
        head: &ChangeHead,
        name: &str,
        etag: &str,
    ) -> Result<v1::Outcome, Status> {
        let (name, if_match) = addressed(T::KIND, name, etag)?;
        let operation = match T::KIND {
            ResourceKind::Director => Operation::DeleteDirector { name, if_match },
            ResourceKind::Server => Operation::DeleteServer { name, if_match },
            ResourceKind::Profile => Operation::DeleteProfile { name, if_match },
            kind => Operation::Delete { key: ResourceKey { kind, name }, if_match },
        };
        Ok(head.outcome(self.change(head, Intent::Apply(operation)).await?))
    }

    /// Whatever the kind, if it can have another name.
    pub(crate) async fn rename<T: ReadableResource>(
        &self,
        head: &ChangeHead,
        (name, new_id, etag): (&str, &str, &str),
    ) -> Result<Changed<T::Message>, Status> {
        let (key, to, if_match) = checked(|problems| {
            let name = parse_reference(T::KIND, name, &Path::Root("name"), problems);
            let to = parse_name(new_id, &Path::Root("new_id"), problems);
            let if_match = parse_etag(etag, &Path::Root("etag"), problems);
            Some((ResourceKey { kind: T::KIND, name: name? }, to?, if_match?))
        })?;
        let operation = Operation::Rename { key, to: to.clone(), if_match };
        self.change_resource::<T>(head, to, Intent::Apply(operation)).await
    }

    /// Does what is wanted, and answers with the resource `name` as it is then.
    pub(crate) async fn change_resource<T: ReadableResource>(
        &self,
        head: &ChangeHead,
        name: Name,
        intent: Intent,
    ) -> Result<Changed<T::Message>, Status> {
        let checked = self.change(head, intent).await?;
        let resource = match event_of::<T>(&checked.applied, &name) {
            Some((value, stamp)) => value.map(|value| value.show(self, &self.cluster.local_state(), stamp)),
            // The change changed nothing: the resource was so already.
            None => Some(self.find::<T>(head.head(), &name, false).await?),
        };
        Ok((resource, head.outcome(checked)))
    }
}
