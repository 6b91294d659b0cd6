//! vNICs and vHBAs: resources below a profile, which share its etag.

use std::collections::BTreeMap;
use std::str::FromStr;

use prost_types::FieldMask;
use tonic::Status;
use twinrail_proto::domain::{AdapterId, AdapterKind, Name, NameError, Profile, ResourceKind, Revision, Vhba, Vnic};
use twinrail_proto::grpc::convert::{
    Path, Problems, adapter_name, parse_adapter, parse_etag, parse_name, parse_reference, resource_name, write_vhba,
    write_vnic,
};
use twinrail_proto::grpc::v1;
use twinrail_raft_store::state::{Operation, Shared, State, Versioned, VhbaSpec, VnicSpec};

use super::call::{ChangeHead, Head};
use super::input::{read_vhba, read_vnic};
use super::page::{Page, Pager};
use super::resource::{Changed, checked, event_of, not_found};
use super::update::Update;
use super::{Api, status};
use crate::raft::calls::{CallError, Intent};
use crate::serving::homes::{rescan_at_home, try_duplicate_login};

/// What stands for all profiles in a list (AIP-159).
const ALL_PROFILES: &str = "profiles/-";
/// Fields of the requests that name one adapter.
const NAME: Path<'_> = Path::Root("name");
const ETAG: Path<'_> = Path::Root("etag");

/// A kind of adapter.
pub trait AdapterResource: Sized {
    const KIND: AdapterKind;
    const NOUN: &'static str;
    /// The collection below the profile, the field of requests that holds one, and the field that gives its id.
    const LIST: &'static str;
    const FIELD: &'static str;
    const ID_FIELD: &'static str;
    type Message: prost::Message + prost::Name + Clone + Default + 'static;
    type Spec;
    fn of(profile: &Profile) -> &BTreeMap<Name, Self>;
    fn write(&self, profile: &Name, modified: Revision) -> Self::Message;
    fn read(message: Self::Message, at: &Path<'_>, problems: &mut Problems) -> Option<Self::Spec>;
    fn create(at: Address, spec: Self::Spec) -> Operation;
    fn update(at: Address, spec: Self::Spec) -> Operation;
    fn delete(at: Address) -> Operation;
    fn parts(message: &mut Self::Message) -> Parts<'_>;
    /// None: it is not a vHBA.
    fn as_vhba(message: &mut Self::Message) -> Option<&mut v1::Vhba>;
    /// Its resource name and etag, as the client gave them.
    fn addressed(message: &Self::Message) -> (&str, &str);
}

/// What is asked of an adapter's message, whatever its kind.
pub struct Parts<'a> {
    id: AdapterId,
    home: Option<&'a v1::Home>,
    /// The LAN or SAN.
    network: &'a str,
    device: &'a mut Option<v1::Device>,
}

/// One adapter, and the etag that its profile must have.
#[derive(Clone, Debug)]
pub struct Address {
    pub profile: Name,
    pub name: Name,
    pub if_match: Option<Revision>,
}

impl Address {
    /// The adapter as it is, and the revision that last changed its profile.
    pub fn present<T: AdapterResource>(&self, state: &State) -> Result<(T::Message, Revision), Status> {
        let (profile, adapter) = find::<T>(state, &self.profile, &self.name)?;
        Ok((adapter.write(&profile.value.name, profile.modified), profile.modified))
    }
}

macro_rules! adapter_resource {
    (
        $type:ident on $network:ident: $noun:literal, $list:literal, $field:literal, $id:literal, $table:ident, $Spec:ident,
        $write:ident, $read:ident, $create:ident, $update:ident, $delete:ident
    ) => {
        impl AdapterResource for $type {
            const KIND: AdapterKind = AdapterKind::$type;
            const NOUN: &'static str = $noun;
            const LIST: &'static str = $list;
            const FIELD: &'static str = $field;
            const ID_FIELD: &'static str = $id;
            type Message = v1::$type;
            type Spec = $Spec;

            fn of(profile: &Profile) -> &BTreeMap<Name, Self> {
                &profile.$table
            }

            fn write(&self, profile: &Name, modified: Revision) -> v1::$type {
                $write(profile, self, modified)
            }

            fn read(message: v1::$type, at: &Path<'_>, problems: &mut Problems) -> Option<$Spec> {
                $read(message, at, problems)
            }

            fn create(Address { profile, name, if_match }: Address, spec: $Spec) -> Operation {
                Operation::$create { profile, name, spec, if_match }
            }

            fn update(Address { profile, name, if_match }: Address, spec: $Spec) -> Operation {
                Operation::$update { profile, name, spec, if_match }
            }

            fn delete(Address { profile, name, if_match }: Address) -> Operation {
                Operation::$delete { profile, name, if_match }
            }

            fn parts(message: &mut v1::$type) -> Parts<'_> {
                let v1::$type { adapter_id, home, $network: network, device, .. } = message;
                Parts { id: AdapterId(*adapter_id), home: home.as_ref(), network, device }
            }

            fn as_vhba(message: &mut v1::$type) -> Option<&mut v1::Vhba> {
                (message as &mut dyn std::any::Any).downcast_mut()
            }

            fn addressed(message: &v1::$type) -> (&str, &str) {
                (&message.name, &message.etag)
            }
        }
    };
}

adapter_resource!(Vnic on lan: "vNIC", "vnics", "vnic", "vnic_id", vnics, VnicSpec, write_vnic, read_vnic, CreateVnic, UpdateVnic, DeleteVnic);
adapter_resource!(Vhba on san: "vHBA", "vhbas", "vhba", "vhba_id", vhbas, VhbaSpec, write_vhba, read_vhba, CreateVhba, UpdateVhba, DeleteVhba);

/// Orders adapters by profile, then by name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, derive_more::Display)]
#[display("{_0}/{_1}")]
struct Cursor(Name, Name);

impl FromStr for Cursor {
    type Err = NameError;
    fn from_str(text: &str) -> Result<Self, NameError> {
        let (profile, adapter) = text.split_once('/').unwrap_or((text, ""));
        Ok(Self(profile.parse()?, adapter.parse()?))
    }
}

impl<M: prost::Message + prost::Name + Default + Clone> Update<M> {
    pub fn of_adapter<T: AdapterResource<Message = M>>(
        message: M,
        mask: Option<&FieldMask>,
    ) -> Result<(Address, Self), Status> {
        let at = Path::Root(T::FIELD);
        checked(|problems| {
            let (name, etag) = T::addressed(&message);
            let address = read_address(T::KIND, (name, &at.field("name")), (etag, &at.field("etag")), problems);
            if mask.is_none() {
                // Only for what is wrong with it, so that all problems are told at once.
                T::read(message.clone(), &at, problems);
            }
            let address = address?;
            let update = Self::read(message, mask, address.if_match, problems);
            Some((address, update?))
        })
    }
}

impl Api {
    pub(crate) async fn list_adapters<T: AdapterResource>(
        &self,
        head: &Head,
        parent: &str,
        (page_size, page_token, stale_ok): (i32, &str, bool),
    ) -> Result<(Page<T::Message>, u64), Status> {
        let (pager, only) = checked(|problems| {
            let pager = Pager::<Cursor>::read(T::LIST, page_size, page_token, problems);
            let only = match parent {
                ALL_PROFILES => Some(None),
                one => parse_reference(ResourceKind::Profile, one, &Path::Root("parent"), problems).map(Some),
            };
            Some((pager?, only?))
        })?;
        let state = self.read(head, stale_ok).await?;
        if let Some(name) = only.as_ref().filter(|name| !state.profiles().contains_key(*name)) {
            return Err(not_found::<Profile>(name));
        }
        let profiles = state.profiles().values().filter(|it| only.as_ref().is_none_or(|only| *only == it.value.name));
        let all = profiles.flat_map(|it| T::of(&it.value).iter().map(move |(name, adapter)| (it, name, adapter)));
        let cursor = |(profile, name, _): &(&Shared<Versioned<Profile>>, &Name, &T)| {
            Cursor(profile.value.name.clone(), (*name).clone())
        };
        let write = |(profile, _, adapter): (&Shared<Versioned<Profile>>, &Name, &T)| {
            self.show(&state, &profile.value, adapter, profile.modified)
        };
        Ok((pager.cut(all, cursor, write), state.revision().0))
    }

    pub(crate) async fn get_adapter<T: AdapterResource>(
        &self,
        head: &Head,
        name: &str,
        stale_ok: bool,
    ) -> Result<T::Message, Status> {
        let (profile, name) = checked(|problems| parse_adapter(T::KIND, name, &NAME, problems))?;
        let mut message = self.find_adapter::<T>(head, &profile, &name, stale_ok).await?;
        let Parts { id, home, network, device } = T::parts(&mut message);
        self.explain_homeless(device, network);
        self.add_traffic(id, home, device).await;
        if T::KIND == AdapterKind::Vnic {
            self.add_lan_restrictions(device, network);
            self.add_drops(id, home, device).await;
        }
        if let Some(vhba) = T::as_vhba(&mut message) {
            self.add_shared_disks(vhba);
            self.add_session(vhba).await;
        }
        Ok(message)
    }

    pub(crate) async fn rescan_vhba(&self, head: &Head, name: &str) -> Result<v1::Vhba, Status> {
        let mut vhba = self.get_adapter::<Vhba>(head, name, false).await?;
        let home = vhba.session.as_ref().map(|it| it.director.clone()).unwrap_or_default();
        let at = Path::Root("home.director");
        let Some(home) = parse_reference(ResourceKind::Director, &home, &at, &mut Problems::default()) else {
            let problem = format!("{name} has no home: its profile is not deployed, or no director can serve it");
            return Err(status::of_call(CallError::InvalidTarget(problem)));
        };
        rescan_at_home(&self.cluster, AdapterId(vhba.adapter_id), &home).await.map_err(status::of_call)?;
        self.add_session(&mut vhba).await;
        Ok(vhba)
    }

    pub(crate) async fn test_duplicate_login(
        &self,
        head: &Head,
        name: &str,
        director: &str,
    ) -> Result<v1::TestDuplicateLoginResponse, Status> {
        let ((profile, name), director) = checked(|problems| {
            let adapter = parse_adapter(AdapterKind::Vhba, name, &NAME, problems);
            let director = parse_reference(ResourceKind::Director, director, &Path::Root("director"), problems);
            adapter.zip(director)
        })?;
        let mut vhba = self.find_adapter::<Vhba>(head, &profile, &name, false).await?;
        self.add_session(&mut vhba).await;
        let refuse = |problem: String| Err(status::of_call(CallError::InvalidTarget(problem)));
        if !self.cluster.local_state().directors().contains_key(&director) {
            return refuse(format!("there is no director '{director}'"));
        }
        // The login could displace the port of a hung home, and a takeover would then not wait for that home.
        if vhba.session.is_none_or(|session| session.phase != "admitted") {
            return refuse(format!(
                "{profile}/{name} has no working session; see `twinrail vhba show {profile}/{name}`"
            ));
        }
        try_duplicate_login(&self.cluster, AdapterId(vhba.adapter_id), &director).await.map_err(status::of_call)
    }

    async fn find_adapter<T: AdapterResource>(
        &self,
        head: &Head,
        profile: &Name,
        name: &Name,
        stale_ok: bool,
    ) -> Result<T::Message, Status> {
        let state = self.read(head, stale_ok).await?;
        let (profile, adapter) = find::<T>(&state, profile, name)?;
        Ok(self.show(&state, &profile.value, adapter, profile.modified))
    }

    pub(crate) async fn create_adapter<T: AdapterResource>(
        &self,
        head: &ChangeHead,
        address: (&str, &str, &str),
        message: Option<T::Message>,
    ) -> Result<Changed<T::Message>, Status> {
        let message = self.with_defaults(head.head(), message).await?;
        let (address, spec) = checked(|problems| {
            let address = read_new_address::<T>(address, problems);
            address.zip(T::read(message, &Path::Root(T::FIELD), problems))
        })?;
        self.change_adapter::<T>(head, address.clone(), Intent::Apply(T::create(address, spec))).await
    }

    pub(crate) async fn update_adapter<T: AdapterResource>(
        &self,
        head: &ChangeHead,
        message: Option<T::Message>,
        mask: Option<&FieldMask>,
    ) -> Result<Changed<T::Message>, Status> {
        let message = message.unwrap_or_default();
        let at = Path::Root(T::FIELD);
        let (address, update) = Update::of_adapter::<T>(message, mask)?;
        let present = |state: &State| address.present::<T>(state);
        let read = |message, if_match| {
            let spec = checked(|problems| T::read(message, &at, problems))?;
            Ok(T::update(Address { if_match, ..address.clone() }, spec))
        };
        let head = update.head(head);
        // All adapters of a profile share its etag.
        let _turn = self.turns.take(resource_name(ResourceKind::Profile, &address.profile), &update, &head).await;
        loop {
            let (head, operation) = self.merge(&head, &update, present, read).await?;
            match self.change_adapter::<T>(&head, address.clone(), Intent::Apply(operation)).await {
                Err(status) if update.try_again(&head, &status) => {}
                answer => return answer,
            }
        }
    }

    pub(crate) async fn delete_adapter<T: AdapterResource>(
        &self,
        head: &ChangeHead,
        name: &str,
        etag: &str,
    ) -> Result<v1::Outcome, Status> {
        let address = checked(|problems| read_address(T::KIND, (name, &NAME), (etag, &ETAG), problems))?;
        Ok(head.outcome(self.change(head, Intent::Apply(T::delete(address))).await?))
    }

    pub(crate) async fn rename_adapter<T: AdapterResource>(
        &self,
        head: &ChangeHead,
        (name, new_id, etag): (&str, &str, &str),
    ) -> Result<Changed<T::Message>, Status> {
        let (Address { profile, name, if_match }, to) = checked(|problems| {
            let address = read_address(T::KIND, (name, &NAME), (etag, &ETAG), problems);
            let to = parse_name(new_id, &Path::Root("new_id"), problems);
            Some((address?, to?))
        })?;
        let renamed = Address { profile: profile.clone(), name: to.clone(), if_match };
        let operation = Operation::RenameAdapter { profile, kind: T::KIND, name, to, if_match };
        self.change_adapter::<T>(head, renamed, Intent::Apply(operation)).await
    }

    pub(crate) async fn move_home<T: AdapterResource>(
        &self,
        head: &ChangeHead,
        (name, director, etag): (&str, &str, &str),
    ) -> Result<Changed<T::Message>, Status> {
        let (address, to) = checked(|problems| {
            let address = read_address(T::KIND, (name, &NAME), (etag, &ETAG), problems);
            let to = parse_reference(ResourceKind::Director, director, &Path::Root("director"), problems);
            Some((address?, to?))
        })?;
        let Address { profile, name: adapter, if_match } = address.clone();
        self.change_adapter::<T>(head, address, Intent::MoveHome { profile, kind: T::KIND, adapter, to, if_match })
            .await
    }

    async fn change_adapter<T: AdapterResource>(
        &self,
        head: &ChangeHead,
        Address { profile, name, if_match: _ }: Address,
        intent: Intent,
    ) -> Result<Changed<T::Message>, Status> {
        let checked = self.change(head, intent).await?;
        let adapter = match event_of::<Profile>(&checked.applied, &profile) {
            Some((after, stamp)) => after
                .and_then(|it| Some(self.show(&self.cluster.local_state(), it, T::of(it).get(&name)?, stamp.modified))),
            // The change changed nothing: the adapter was so already.
            None => Some(self.find_adapter::<T>(head.head(), &profile, &name, false).await?),
        };
        Ok((adapter, head.outcome(checked)))
    }

    /// An adapter with its device.
    fn show<T: AdapterResource>(
        &self,
        state: &State,
        profile: &Profile,
        adapter: &T,
        modified: Revision,
    ) -> T::Message {
        let mut message = adapter.write(&profile.name, modified);
        let Parts { id, device, .. } = T::parts(&mut message);
        *device = self.device(state, profile, id);
        if let Some(vhba) = T::as_vhba(&mut message) {
            self.add_disks(state, profile, vhba);
        }
        message
    }
}

pub fn read_new_address<T: AdapterResource>(
    (parent, id, etag): (&str, &str, &str),
    problems: &mut Problems,
) -> Option<Address> {
    let profile = parse_reference(ResourceKind::Profile, parent, &Path::Root("parent"), problems);
    let name = parse_name(id, &Path::Root(T::ID_FIELD), problems);
    let if_match = parse_etag(etag, &ETAG, problems);
    Some(Address { profile: profile?, name: name?, if_match: if_match? })
}

pub fn read_address(
    kind: AdapterKind,
    (name, at_name): (&str, &Path<'_>),
    (etag, at_etag): (&str, &Path<'_>),
    problems: &mut Problems,
) -> Option<Address> {
    let address = parse_adapter(kind, name, at_name, problems);
    let if_match = parse_etag(etag, at_etag, problems);
    let ((profile, name), if_match) = (address?, if_match?);
    Some(Address { profile, name, if_match })
}

fn find<'s, T: AdapterResource + 's>(
    state: &'s State,
    profile: &Name,
    name: &Name,
) -> Result<(&'s Versioned<Profile>, &'s T), Status> {
    let found = state.profiles().get(profile).ok_or_else(|| not_found::<Profile>(profile))?;
    let adapter = T::of(&found.value).get(name).ok_or_else(|| {
        status::not_found(T::NOUN, &format!("{profile}/{name}"), &adapter_name(profile, T::KIND, name))
    })?;
    Ok((found, adapter))
}
