//! Converts the changes of an `ApplyConfiguration` request into a batch, as their own methods would convert each.

use std::any::Any;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use prost_types::FieldMask;
use tonic::Status;
use twinrail_proto::domain::{
    AccessList, AdapterKind, Lan, Name, OnFailure, Pool, Profile, QosPolicy, ResourceKey, ResourceKind, Role, San,
    Server, Template, Vhba, Vnic,
};
use twinrail_proto::grpc::convert::{Path, Problems, parse_etag, parse_name, parse_reference, read_each};
use twinrail_proto::grpc::v1::configuration_change::{Change, Deletion};
use twinrail_proto::grpc::v1::{self, ConfigurationChange};
use twinrail_raft_store::state::{Operation, State};

use super::adapter::{AdapterResource, Address, read_address, read_new_address};
use super::defaults::{Defaults, check_adapter_count, restart_in_copies};
use super::input::{Creation, read_creation, read_target};
use super::permissions::{roles_for_allowed_pool, roles_of};
use super::resource::{UpdatableResource, WritableResource, checked, stamp};
use super::status;
use super::update::Update;

/// What a source can list, each with its name in the names of methods.
pub const KINDS: [(ResourceKind, &str); 7] = [
    (ResourceKind::Lan, "Lan"),
    (ResourceKind::San, "San"),
    (ResourceKind::Pool, "Pool"),
    (ResourceKind::QosPolicy, "QosPolicy"),
    (ResourceKind::AccessList, "AccessList"),
    (ResourceKind::Template, "Template"),
    (ResourceKind::Profile, "Profile"),
];

/// The operations, and what the caller needs for them: one role of each entry.
pub type Converted = (Vec<Operation>, BTreeSet<&'static [Role]>);

pub fn convert(state: &State, changes: &[ConfigurationChange]) -> Result<Converted, Status> {
    // An omitted value may come from a network, a pool or a template that another change brings.
    let pass = |change: &ConfigurationChange| match change.change {
        Some(Change::CreateLan(_) | Change::CreateSan(_) | Change::CreatePool(_)) => 0,
        Some(Change::CreateTemplate(_) | Change::UpdateTemplate(_)) => 1,
        _ => 2,
    };
    let mut ordered: Vec<_> = changes.iter().enumerate().collect();
    ordered.sort_by_key(|(_, change)| pass(change));
    let (operations, needs, defaults, sets_on_failure) = Default::default();
    let mut converter = Converter { state, operations, needs, defaults, sets_on_failure };
    for (index, change) in ordered {
        converter
            .add(change.change.clone())
            .map_err(|refusal| status::of_part(&format!("changes[{index}]"), refusal))?;
    }
    Ok((converter.operations, converter.needs))
}

pub fn read_key(text: &str, at: &Path<'_>, problems: &mut Problems) -> Option<ResourceKey> {
    let collection = text.split('/').next();
    let kind = KINDS.iter().find(|(kind, _)| Some(kind.collection()) == collection).map(|(kind, _)| *kind);
    let expected = || format!("expected a LAN, SAN, pool, QoS policy, access list, template or profile, got {text:?}");
    let kind = problems.check(at, kind.ok_or_else(expected))?;
    Some(ResourceKey { kind, name: parse_reference(kind, text, at, problems)? })
}

struct Converter<'a> {
    state: &'a State,
    operations: Vec<Operation>,
    needs: BTreeSet<&'static [Role]>,
    defaults: OnceCell<Defaults>,
    /// By the name of a template that the batch creates or changes.
    sets_on_failure: BTreeMap<Name, bool>,
}

/// Unboxes a request, and refuses the fields that only the whole call can have.
macro_rules! part {
    ($request:ident $(, $force:ident)?) => {{
        check_part(&$request.request_id, $request.validate_only $(|| $request.$force)?)?;
        *$request
    }};
}

impl Converter<'_> {
    fn add(&mut self, change: Option<Change>) -> Result<(), Status> {
        macro_rules! create {
            ($Type:ty, $request:ident.$id:ident, $one:ident) => {{
                let request = part!($request);
                self.create::<$Type>(&request.$id, request.$one)
            }};
        }
        macro_rules! update {
            ($Type:ty, $request:ident.$one:ident $(, $force:ident)?) => {{
                let request = part!($request $(, $force)?);
                self.update::<$Type>(request.$one, request.update_mask)
            }};
        }
        match checked(|problems| problems.check(&Path::Root("change"), change.ok_or("is missing, or unknown")))? {
            Change::CreateLan(request) => create!(Lan, request.lan_id, lan),
            Change::UpdateLan(request) => update!(Lan, request.lan),
            Change::CreateSan(request) => create!(San, request.san_id, san),
            Change::UpdateSan(request) => update!(San, request.san, force),
            Change::CreatePool(request) => create!(Pool, request.pool_id, pool),
            Change::UpdatePool(request) => update!(Pool, request.pool),
            Change::CreateQosPolicy(request) => create!(QosPolicy, request.qos_policy_id, qos_policy),
            Change::UpdateQosPolicy(request) => update!(QosPolicy, request.qos_policy),
            Change::CreateAccessList(request) => create!(AccessList, request.access_list_id, access_list),
            Change::UpdateAccessList(request) => update!(AccessList, request.access_list),
            Change::CreateTemplate(request) => create!(Template, request.template_id, template),
            Change::UpdateTemplate(request) => update!(Template, request.template, force),
            Change::CreateProfile(request) => self.create_profile(part!(request)),
            Change::UpdateProfile(request) => update!(Profile, request.profile, force),
            Change::CreateVnic(request) => {
                let v1::CreateVnicRequest { parent, vnic_id, vnic, etag, .. } = part!(request);
                self.create_adapter::<Vnic>((&parent, &vnic_id, &etag), vnic)
            }
            Change::UpdateVnic(request) => {
                let v1::UpdateVnicRequest { vnic, update_mask, .. } = part!(request);
                self.update_vnic(vnic.unwrap_or_default(), update_mask)
            }
            Change::CreateVhba(request) => {
                let v1::CreateVhbaRequest { parent, vhba_id, vhba, etag, .. } = part!(request);
                self.create_adapter::<Vhba>((&parent, &vhba_id, &etag), vhba)
            }
            Change::UpdateVhba(request) => {
                let v1::UpdateVhbaRequest { vhba, update_mask, .. } = part!(request, force);
                self.update_adapter::<Vhba>(vhba.unwrap_or_default(), update_mask)
            }
            Change::UpdateServer(request) => update!(Server, request.server, force),
            Change::DeployProfile(request) => {
                let v1::DeployProfileRequest { name, server, etag, .. } = part!(request);
                let (profile, server, if_match) = read_target(&name, &server, &etag)?;
                self.push("Deploy", "Profile", Operation::BindProfile { profile, server, homes: Vec::new(), if_match });
                Ok(())
            }
            Change::Delete(deletion) => self.delete(*deletion),
        }
    }

    fn push(&mut self, verb: &str, noun: &str, operation: Operation) {
        self.needs.insert(roles_of(verb, noun));
        match &operation {
            Operation::UpdatePool { pool, .. } => self.needs.extend(roles_for_allowed_pool(self.state, &pool.name)),
            Operation::CreateTemplate(template) | Operation::UpdateTemplate { template, .. } => {
                self.sets_on_failure.insert(template.name.clone(), template.sets_on_failure());
            }
            _ => {}
        }
        self.operations.push(operation);
    }

    fn completed<M: Any + Default>(&self, message: Option<M>) -> Result<M, Status> {
        let mut message = message.unwrap_or_default();
        check_adapter_count(&message)?;
        if Defaults::are_needed(&message) {
            self.defaults.get_or_init(|| Defaults::of(self.state, &self.operations)).complete(&mut message);
        }
        Ok(message)
    }

    fn create<T: WritableResource>(&mut self, id: &str, message: Option<T::Message>) -> Result<(), Status> {
        let mut message = self.completed(message)?;
        restart_in_copies(&mut message);
        let spec = checked(|problems| {
            let name = parse_name(id, &Path::Root(T::ID_FIELD), problems)?;
            T::read(message, name, &Path::Root(T::FIELD), problems)
        })?;
        self.push("Create", <T::Message as prost::Name>::NAME, T::create(spec));
        Ok(())
    }

    /// A profile that the batch creates can be updated too, which removes settings of its template.
    fn update<T: UpdatableResource>(
        &mut self,
        sent: Option<T::Message>,
        mask: Option<FieldMask>,
    ) -> Result<(), Status> {
        let (name, update) = Update::of_resource::<T>(self.completed(sent)?, mask.as_ref())?;
        let message = match T::table(self.state).get(&name) {
            Some(stored) => update.applied_to(&stored.value.write(stamp(stored)))?,
            None => update.sent().clone(),
        };
        let spec = checked(|problems| T::read(message, name, &Path::Root(T::FIELD), problems))?;
        self.push("Update", <T::Message as prost::Name>::NAME, T::update(spec, update.if_match()));
        Ok(())
    }

    fn create_profile(&mut self, mut request: v1::CreateProfileRequest) -> Result<(), Status> {
        request.profile = Some(self.completed(request.profile)?);
        let Creation { name, server, mut spec, omits_on_failure } = read_creation(request)?;
        let sets_on_failure = |template: &Name| {
            let stored = || self.state.templates().get(template).is_some_and(|stored| stored.value.sets_on_failure());
            self.sets_on_failure.get(template).copied().unwrap_or_else(stored)
        };
        if omits_on_failure && (spec.listed_only || !spec.template.as_ref().is_some_and(sets_on_failure)) {
            spec.application.settings.on_failure = OnFailure::Restart;
        }
        self.push("Create", "Profile", Operation::CreateProfile { name: name.clone(), spec });
        if let Some(server) = server {
            let deployment = Operation::BindProfile { profile: name, server, homes: Vec::new(), if_match: None };
            self.push("Deploy", "Profile", deployment);
        }
        Ok(())
    }

    fn create_adapter<T: AdapterResource>(
        &mut self,
        address: (&str, &str, &str),
        message: Option<T::Message>,
    ) -> Result<(), Status> {
        let message = self.completed(message)?;
        let (address, spec) = checked(|problems| {
            let address = read_new_address::<T>(address, problems);
            address.zip(T::read(message, &Path::Root(T::FIELD), problems))
        })?;
        self.push("Create", <T::Message as prost::Name>::NAME, T::create(address, spec));
        Ok(())
    }

    /// The vNIC may be new, or get its other settings from a template in the same batch.
    fn update_vnic(&mut self, vnic: v1::Vnic, mask: Option<FieldMask>) -> Result<(), Status> {
        let paths = mask.as_ref().map_or(&[][..], |mask| &mask.paths);
        if paths.is_empty() || paths.iter().any(|path| path != "addresses" && path != "device_name") {
            return self.update_adapter::<Vnic>(vnic, mask);
        }
        let names = |field: &str| paths.iter().any(|path| path == field);
        let at = Path::Root(Vnic::FIELD);
        let (Address { profile, name, if_match }, addresses) = checked(|problems| {
            let (name, etag) = ((&*vnic.name, &at.field("name")), (&*vnic.etag, &at.field("etag")));
            let address = read_address(AdapterKind::Vnic, name, etag, problems);
            address.zip(read_each(&vnic.addresses, &at.field("addresses"), problems))
        })?;
        let addresses = names("addresses").then_some(addresses);
        let device_name = names("device_name").then_some(vnic.device_name);
        self.push("Update", "Vnic", Operation::SetVnicAddresses { profile, name, addresses, device_name, if_match });
        Ok(())
    }

    fn update_adapter<T: AdapterResource>(&mut self, sent: T::Message, mask: Option<FieldMask>) -> Result<(), Status> {
        let (address, update) = Update::of_adapter::<T>(sent, mask.as_ref())?;
        let message = update.applied_to(&address.present::<T>(self.state)?.0)?;
        let spec = checked(|problems| T::read(message, &Path::Root(T::FIELD), problems))?;
        self.push("Update", <T::Message as prost::Name>::NAME, T::update(address, spec));
        Ok(())
    }

    fn delete(&mut self, Deletion { name, etag }: Deletion) -> Result<(), Status> {
        let (at_name, at_etag) = (Path::Root("name"), Path::Root("etag"));
        let adapter = |kind| checked(|problems| read_address(kind, (&name, &at_name), (&etag, &at_etag), problems));
        match name.split('/').nth(2) {
            Some("vnics") => self.push("Delete", "Vnic", Vnic::delete(adapter(AdapterKind::Vnic)?)),
            Some("vhbas") => self.push("Delete", "Vhba", Vhba::delete(adapter(AdapterKind::Vhba)?)),
            _ => {
                let (key, if_match) =
                    checked(|problems| read_key(&name, &at_name, problems).zip(parse_etag(&etag, &at_etag, problems)))?;
                let (_, noun) =
                    KINDS.into_iter().find(|(kind, _)| *kind == key.kind).expect("the key is of these kinds");
                self.push("Delete", noun, Operation::Delete { key, if_match });
            }
        }
        Ok(())
    }
}

/// To ignore `validate_only` would make a change that the client has tried to prevent.
fn check_part(request_id: &str, has_flag: bool) -> Result<(), Status> {
    let problem = "`request_id`, `validate_only` and `force` apply to the whole call; set them there";
    let verdict = if request_id.is_empty() && !has_flag { Ok(()) } else { Err(problem) };
    checked(|problems| problems.check(&Path::Root("change"), verdict))
}
