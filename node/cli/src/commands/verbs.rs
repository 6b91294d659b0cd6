//! The verbs that most nouns have: list, show, create, update, rename, delete. A noun gives its options and its help
//! texts by
//! implementing [`ResourceCommands`].
#![expect(async_fn_in_trait, reason = "no other crate implements or calls these traits")]

use std::fmt::Debug;

use clap::{Args, Subcommand};
use prost_types::FieldMask;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::update::changes;
use twinrail_proto::grpc::v1;

use super::task::await_volumes;
use crate::Precondition;
use crate::failure::Failure;
use crate::output::Readable;
use crate::session::{Session, act, change, list_all, send};
use crate::text::full;

#[derive(Subcommand, Debug)]
pub enum Verb<N: ResourceCommands> {
    #[command(about = N::ABOUT_LIST)]
    List,
    #[command(about = format!("Show the details of a {}", N::NOUN))]
    Show {
        #[arg(help = format!("Name of the {}", N::NOUN))]
        name: String,
    },
    #[command(name = N::CREATE.verb, about = summary(N::ABOUT_CREATE), long_about = N::ABOUT_CREATE)]
    Create {
        #[arg(help = format!("Name of the new {}", N::NOUN))]
        name: String,
        #[command(flatten)]
        options: N::Create,
    },
    #[command(about = summary(N::ABOUT_UPDATE), long_about = N::ABOUT_UPDATE)]
    Update {
        #[arg(help = format!("Name of the {}", N::NOUN))]
        name: String,
        #[command(flatten)]
        options: N::Update,
    },
    #[command(about = summary(N::ABOUT_RENAME), long_about = N::ABOUT_RENAME)]
    Rename {
        #[arg(help = format!("Current name of the {}", N::NOUN))]
        name: String,
        /// New name.
        new_name: String,
        #[command(flatten)]
        precondition: Precondition,
    },
    #[command(name = N::DELETE.verb, about = summary(N::ABOUT_DELETE), long_about = N::ABOUT_DELETE)]
    Delete {
        #[arg(help = format!("Name of the {}", N::NOUN))]
        name: String,
        #[command(flatten)]
        precondition: Precondition,
    },
}

impl<N: ResourceCommands> Verb<N> {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Self::List => {
                session.print_list(&N::all(session, session.stale_ok()).await?);
                Ok(())
            }
            Self::Show { name } => {
                let it = N::get(session, full(N::KIND, &name), session.stale_ok()).await?;
                session.print_one(&it);
                it.after_show(session).await
            }
            Self::Create { name, options } => options.build(session).await?.create(session, name).await,
            Self::Update { name, options } => options.run(session, &name).await,
            Self::Rename { name, new_name, precondition } => {
                N::rename(session, full(N::KIND, &name), new_name.clone(), precondition.etag()).await?;
                N::after_rename(session, &new_name).await
            }
            Self::Delete { name, precondition } => {
                N::run_delete(session, full(N::KIND, &name), precondition.etag()).await
            }
        }
    }
}

fn summary(about: &'static str) -> &'static str {
    about.lines().next().unwrap_or_default()
}

/// The name of a verb, and the word that reports its success.
pub struct Spelling {
    pub verb: &'static str,
    pub done: &'static str,
}

/// The options, help texts and hooks of one resource type. The short help shows the first line of each `ABOUT_` text.
pub trait ResourceCommands: Resource {
    type Create: Args + Debug + Create<Self>;
    type Update: Args + Debug + Update;
    const CREATE: Spelling = Spelling { verb: "create", done: "created" };
    const DELETE: Spelling = Spelling { verb: "delete", done: "deleted" };
    const NOUN: &str;
    const ABOUT_LIST: &str;
    const ABOUT_CREATE: &str;
    const ABOUT_UPDATE: &str;
    const ABOUT_RENAME: &str;
    const ABOUT_DELETE: &str;

    async fn after_show(&self, _session: &Session) -> Result<(), Failure> {
        Ok(())
    }

    async fn after_rename(_session: &Session, _new_name: &str) -> Result<(), Failure> {
        Ok(())
    }

    async fn run_delete(session: &Session, name: String, etag: String) -> Result<(), Failure> {
        Self::delete(session, name, etag).await
    }
}

/// The options of `create`.
pub trait Create<R> {
    async fn build(self, session: &Session) -> Result<R, Failure>;
}

/// The options of `update`.
pub trait Update {
    async fn run(self, session: &Session, name: &str) -> Result<(), Failure>;
}

/// Options that set fields of a message and leave the other fields alone.
pub trait Content {
    type Message: Default;
    fn write_into(self, message: &mut Self::Message) -> Result<(), Failure>;
}

impl<C: Content> Create<C::Message> for C {
    async fn build(self, _session: &Session) -> Result<C::Message, Failure> {
        let mut message = C::Message::default();
        self.write_into(&mut message)?;
        Ok(message)
    }
}

/// The options of an `update` that only sets fields.
#[derive(Args, Debug)]
pub struct Change<C: Args> {
    #[command(flatten)]
    content: C,
    #[command(flatten)]
    precondition: Precondition,
}

impl<C: Args + Content<Message: Resource>> Update for Change<C> {
    async fn run(self, session: &Session, name: &str) -> Result<(), Failure> {
        let present: C::Message = present(session, name).await?;
        let mut wanted = present.clone();
        self.content.write_into(&mut wanted)?;
        update(session, &present, wanted, self.precondition).await
    }
}

/// A resource type and its API methods. The write methods print their outcome.
pub trait Resource: Readable + Clone + Default {
    const KIND: ResourceKind;
    fn etag(&mut self) -> &mut String;
    async fn all(session: &Session, stale_ok: bool) -> Result<Vec<Self>, Failure>;
    async fn get(session: &Session, name: String, stale_ok: bool) -> Result<Self, Failure>;
    async fn create(self, session: &Session, id: String) -> Result<(), Failure>;
    async fn update(self, session: &Session, mask: FieldMask) -> Result<(), Failure>;
    async fn rename(session: &Session, name: String, new_id: String, etag: String) -> Result<(), Failure>;
    async fn delete(session: &Session, name: String, etag: String) -> Result<(), Failure>;
}

macro_rules! resources {
    ($(
        $Message:ident $one:ident $id:ident $many:ident: $list:ident $ListRequest:ident, $get:ident $GetRequest:ident,
        $create:ident $CreateRequest:ident, $update:ident $UpdateRequest:ident $({ $force:ident })?, $rename:ident $RenameRequest:ident,
        $delete:ident $DeleteRequest:ident;
    )*) => {$(
        impl Resource for v1::$Message {
            const KIND: ResourceKind = ResourceKind::$Message;

            fn etag(&mut self) -> &mut String {
                &mut self.etag
            }

            async fn all(session: &Session, stale_ok: bool) -> Result<Vec<Self>, Failure> {
                Ok(list_all!(session, $many.$list($ListRequest { stale_ok }), $many))
            }

            async fn get(session: &Session, name: String, stale_ok: bool) -> Result<Self, Failure> {
                Ok(session.$many().$get(session.ask(v1::$GetRequest { name, stale_ok })).await?.into_inner())
            }

            async fn create(self, session: &Session, id: String) -> Result<(), Failure> {
                change!(session, $many.$create($CreateRequest { $id: id, $one: Some(self) }), $one, Self::CREATE.done);
                Ok(())
            }

            async fn update(self, session: &Session, mask: FieldMask) -> Result<(), Failure> {
                let update_mask = Some(mask);
                let response = send!(session, $many.$update($UpdateRequest { $one: Some(self), update_mask $(, $force: session.force())? }));
                await_volumes(session, response.outcome.as_ref()).await?;
                session.print_changed(&response, response.$one.as_ref(), response.outcome.as_ref(), "updated");
                Ok(())
            }

            async fn rename(session: &Session, name: String, new_id: String, etag: String) -> Result<(), Failure> {
                change!(session, $many.$rename($RenameRequest { name, new_id, etag }), $one, "renamed");
                Ok(())
            }

            async fn delete(session: &Session, name: String, etag: String) -> Result<(), Failure> {
                act!(session, $many.$delete($DeleteRequest { name, etag }), Self::DELETE.done);
                Ok(())
            }
        }
    )*};
}

resources! {
    Director director director_id directors: list_directors ListDirectorsRequest, get_director GetDirectorRequest,
        create_director CreateDirectorRequest, update_director UpdateDirectorRequest,
        rename_director RenameDirectorRequest, delete_director DeleteDirectorRequest;
    Server server server_id servers: list_servers ListServersRequest, get_server GetServerRequest,
        create_server CreateServerRequest, update_server UpdateServerRequest { force }, rename_server RenameServerRequest,
        delete_server DeleteServerRequest;
    Lan lan lan_id lans: list_lans ListLansRequest, get_lan GetLanRequest, create_lan CreateLanRequest,
        update_lan UpdateLanRequest, rename_lan RenameLanRequest, delete_lan DeleteLanRequest;
    San san san_id sans: list_sans ListSansRequest, get_san GetSanRequest, create_san CreateSanRequest,
        update_san UpdateSanRequest { force }, rename_san RenameSanRequest, delete_san DeleteSanRequest;
    Pool pool pool_id pools: list_pools ListPoolsRequest, get_pool GetPoolRequest, create_pool CreatePoolRequest,
        update_pool UpdatePoolRequest, rename_pool RenamePoolRequest, delete_pool DeletePoolRequest;
    QosPolicy qos_policy qos_policy_id qos_policies: list_qos_policies ListQosPoliciesRequest,
        get_qos_policy GetQosPolicyRequest, create_qos_policy CreateQosPolicyRequest,
        update_qos_policy UpdateQosPolicyRequest, rename_qos_policy RenameQosPolicyRequest,
        delete_qos_policy DeleteQosPolicyRequest;
    AccessList access_list access_list_id access_lists: list_access_lists ListAccessListsRequest,
        get_access_list GetAccessListRequest, create_access_list CreateAccessListRequest,
        update_access_list UpdateAccessListRequest, rename_access_list RenameAccessListRequest,
        delete_access_list DeleteAccessListRequest;
    Template template template_id templates: list_templates ListTemplatesRequest, get_template GetTemplateRequest,
        create_template CreateTemplateRequest, update_template UpdateTemplateRequest { force },
        rename_template RenameTemplateRequest, delete_template DeleteTemplateRequest;
    User user user_id users: list_users ListUsersRequest, get_user GetUserRequest, create_user CreateUserRequest,
        update_user UpdateUserRequest, rename_user RenameUserRequest, delete_user DeleteUserRequest;
}

/// Reads the resource with a quorum.
pub async fn present<R: Resource>(session: &Session, name: &str) -> Result<R, Failure> {
    R::get(session, full(R::KIND, name), false).await
}

/// Updates only the fields in which `wanted` differs from `present`.
pub async fn update<R: Resource>(
    session: &Session,
    present: &R,
    mut wanted: R,
    precondition: Precondition,
) -> Result<(), Failure> {
    let mask = changes(present, &wanted);
    let read = std::mem::take(wanted.etag());
    *wanted.etag() = precondition.or(read);
    wanted.update(session, mask).await
}
