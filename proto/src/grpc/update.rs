//! The merge of an update into a resource: all fields that were sent, or those that the mask names (AIP-134).
//!
//! ```text
//!   the resource as it is ─┐
//!   what was sent ─────────┼──▶ the resource as it shall be
//!   update_mask ───────────┘
//! ```
//!
//! Clients may be older than directors. A client that does not know a field omits it, but does not mean to clear it. So
//! a field added after the first release (`FIRST_RELEASE`) keeps its value unless it is sent or named by the mask; a
//! new field needs no code for this. The .proto files mark the fields that no client may change with
//! `google.api.field_behavior`: `OUTPUT_ONLY` or `IMMUTABLE`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use prost::{Message, Name};
use prost_reflect::{DescriptorPool, DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, ReflectMessage, Value};
use prost_types::FieldMask;

use super::behavior::{FieldBehavior, behaviors};
use super::convert::{Path, Problems};
use super::json::{POOL, dynamic};

const PACKAGE: &str = "twinrail.v1";
/// The mask of a client that means the whole resource, with what it does not send.
const WHOLE: &str = "*";
/// Where requests have their mask.
const MASK: Path<'static> = Path::Root("update_mask");

/// What clients of the first release could set. An update without a mask clears those that it does not send. Never add to this.
const FIRST_RELEASE: &[(&str, &str)] = &[
    ("Director", "role admin_state rails api_address"),
    ("Server", "machine_id rails spare max_adapters"),
    ("RailAddresses", "a b"),
    ("Lan", "uplinks"),
    ("LanUplink", "director port"),
    ("San", "uplinks fence chap header_digest data_digest disks masks"),
    ("SanUplink", "director port"),
    ("Chap", "user secret"),
    ("SanDisk", "octets block_length"),
    ("LunMask", "wwpn lun disk"),
    ("Pool", "mac wwn quarantine"),
    ("MacRanges", "ranges"),
    ("MacRange", "first last"),
    ("WwnRanges", "ranges"),
    ("WwnRange", "first last"),
    ("QosPolicy", "min_mbps max_mbps burst_kib priority"),
    ("Template", "mode vnics vhbas"),
    ("VnicTemplate", "lan vlan mtu qos_policy mac_pool"),
    ("VhbaTemplate", "san qos_policy wwn_pool lun_mask boot_lun"),
    ("Vnic", "mac_pool fixed_mac lan vlan mtu qos_policy"),
    ("Vlan", "native access trunk"),
    ("Vlan.Trunk", "vlans"),
    ("Vhba", "wwn_pool fixed_wwns san qos_policy lun_mask boot_lun"),
    ("FixedWwns", "wwpn wwnn"),
];

/// Messages that every client sends whole: a field that is missing in one is not taken from the old message.
const SENT_WHOLE: [&str; 4] = ["Mount", "IpRange", "Restrictions", "LanLimits"];

static FIELDS: LazyLock<Fields> = LazyLock::new(|| Fields::of(&POOL));

/// How much of a resource an update is about.
#[derive(Clone, Debug, PartialEq)]
pub enum Scope {
    /// All of it: what there is does not matter.
    Whole,
    /// What the client knows.
    Known,
    /// These fields, each from the resource down.
    Named(Vec<Vec<FieldDescriptor>>),
}

impl Scope {
    pub fn read<M: Name>(mask: Option<&FieldMask>, problems: &mut Problems) -> Option<Self> {
        let resource = POOL.get_message_by_name(&M::full_name()).expect("public messages are in the descriptor set");
        FIELDS.scope(&resource, mask, problems)
    }

    /// The resource as it shall be, from what it is and what was sent.
    pub fn merge<M: Message + Name + Default>(&self, present: &M, sent: &M) -> M {
        let merged = FIELDS.merge(dynamic(present), dynamic(sent), self);
        merged.transcode_to().expect("a message decodes by its own descriptor")
    }

    /// What an update asks for, without what the client has read beside it: the same when it is repeated later.
    pub fn asked<M: Message + Name + Default + Clone>(&self, sent: &M) -> M {
        if !matches!(self, Self::Named(_)) {
            return sent.clone();
        }
        let sent = dynamic(sent);
        let mut asked = FIELDS.merge(dynamic(&M::default()), sent.clone(), self);
        if let Some(name) = sent.get_field_by_name("name") {
            asked.set_field_by_name("name", name.into_owned());
        }
        asked.transcode_to().expect("a message decodes by its own descriptor")
    }
}

/// The mask of an update that makes one of these the other: the fields that differ, but for those that no client changes.
pub fn changes<M: Message + Name>(before: &M, after: &M) -> FieldMask {
    let (before, after) = (dynamic(before), dynamic(after));
    let differs = |field: &FieldDescriptor| {
        !FIELDS.fixed.contains_key(field.full_name())
            && (before.has_field(field) != after.has_field(field) || before.get_field(field) != after.get_field(field))
    };
    let paths = before.descriptor().fields().filter(differs).map(|field| field.name().to_owned()).collect();
    FieldMask { paths }
}

/// What the descriptors say of the fields of the public package, by full name.
struct Fields {
    /// Added after the first release, for clients to set.
    later: BTreeSet<String>,
    /// Not for clients to change, and why.
    fixed: BTreeMap<String, &'static str>,
}

/// What a message is made of, but for lists, maps and Protobuf's own types, which change as a whole.
fn inner(field: &FieldDescriptor) -> Option<MessageDescriptor> {
    match field.kind() {
        Kind::Message(inner) if !field.is_list() && !field.is_map() && inner.package_name() == PACKAGE => Some(inner),
        _ => None,
    }
}

impl Fields {
    fn of(pool: &DescriptorPool) -> Self {
        let first: BTreeSet<String> = FIRST_RELEASE
            .iter()
            .flat_map(|(message, fields)| fields.split(' ').map(move |field| format!("{PACKAGE}.{message}.{field}")))
            .collect();
        let (mut later, mut fixed) = (BTreeSet::new(), BTreeMap::new());
        let messages = pool.all_messages().filter(|it| it.package_name() == PACKAGE && !it.is_map_entry());
        for field in messages.flat_map(|message| message.fields().collect::<Vec<_>>()) {
            let name = field.full_name().to_owned();
            if let Some(why) = why_fixed(&field) {
                fixed.insert(name, why);
            } else if !first.contains(&name) {
                later.insert(name);
            }
        }
        Self { later, fixed }
    }

    fn scope(&self, resource: &MessageDescriptor, mask: Option<&FieldMask>, problems: &mut Problems) -> Option<Scope> {
        let Some(FieldMask { paths }) = mask else {
            return Some(if self.grown(resource, &mut BTreeSet::new()) { Scope::Known } else { Scope::Whole });
        };
        if paths.iter().any(|path| path == WHOLE) {
            if paths.len() > 1 {
                problems.add(
                    &MASK,
                    format!("{WHOLE:?} selects the whole resource and cannot be combined with other paths"),
                );
                return None;
            }
            return Some(Scope::Whole);
        }
        // All of them are read, so that all problems are found.
        let named: Vec<_> = paths.iter().map(|path| problems.check(&MASK, self.resolve(resource, path))).collect();
        named.into_iter().collect::<Option<_>>().map(Scope::Named)
    }

    /// Whether it has, at whatever depth, a field that clients of the first release do not know.
    fn grown(&self, message: &MessageDescriptor, seen: &mut BTreeSet<String>) -> bool {
        let settable = |field: &FieldDescriptor| !self.fixed.contains_key(field.full_name());
        seen.insert(message.full_name().to_owned())
            && message.fields().filter(settable).any(|field| {
                self.later.contains(field.full_name())
                    || matches!(field.kind(), Kind::Message(inner) if inner.package_name() == PACKAGE && self.grown(&inner, seen))
            })
    }

    /// `rails.a`, from the resource down.
    fn resolve(&self, resource: &MessageDescriptor, path: &str) -> Result<Vec<FieldDescriptor>, String> {
        let mut message = Some(resource.clone());
        let mut fields: Vec<FieldDescriptor> = Vec::new();
        for part in path.split('.') {
            let Some(within) = &message else {
                let whole = fields.last().map_or("", |it| it.name());
                return Err(format!(
                    "{path:?} cannot be updated separately; use the path {whole:?} to replace the whole field"
                ));
            };
            let field = within.get_field_by_name(part);
            let field = field.ok_or_else(|| format!("{path:?}: a {} has no field {part:?}", within.name()))?;
            if let Some(why) = self.fixed.get(field.full_name()) {
                return Err(format!("{path:?} cannot be changed: {why}"));
            }
            message = inner(&field);
            fields.push(field);
        }
        Ok(fields)
    }

    fn merge(&self, mut present: DynamicMessage, mut sent: DynamicMessage, scope: &Scope) -> DynamicMessage {
        match scope {
            Scope::Whole => sent,
            Scope::Known => {
                self.keep_later(&present, &mut sent);
                sent
            }
            Scope::Named(paths) => {
                paths.iter().for_each(|path| self.put(&mut present, &sent, path));
                present
            }
        }
    }

    /// Puts one field of what was sent into what there is.
    fn put(&self, present: &mut DynamicMessage, sent: &DynamicMessage, path: &[FieldDescriptor]) {
        let Some((field, below)) = path.split_first() else { return };
        let value = sent.has_field(field).then(|| sent.get_field(field).into_owned());
        match (below.is_empty(), value) {
            (true, Some(mut value)) => {
                self.keep_below(&present.get_field(field), &mut value);
                present.set_field(field, value);
            }
            (true, None) => present.clear_field(field),
            // Neither has it: nothing is to be cleared in there.
            (false, None) if !present.has_field(field) => {}
            (false, value) => {
                let value = value.unwrap_or_else(|| field.default_value());
                if let (Some(present), Some(sent)) = (present.get_field_mut(field).as_message_mut(), value.as_message())
                {
                    self.put(present, sent, below);
                }
            }
        }
    }

    /// Gives what was sent the later fields that it does not set.
    fn keep_later(&self, present: &DynamicMessage, sent: &mut DynamicMessage) {
        for field in present.descriptor().fields().filter(|field| present.has_field(field)) {
            let value = present.get_field(&field);
            if sent.has_field(&field) {
                self.keep_below(&value, sent.get_field_mut(&field));
            } else if self.later.contains(field.full_name()) && !another_way(sent, &field) {
                sent.set_field(&field, value.into_owned());
            }
        }
    }

    fn keep_below(&self, present: &Value, sent: &mut Value) {
        match (present, sent) {
            (Value::Message(present), _) if SENT_WHOLE.contains(&present.descriptor().name()) => {}
            (Value::Message(present), Value::Message(sent)) => self.keep_later(present, sent),
            (Value::Map(present), Value::Map(sent)) => {
                for (key, value) in sent {
                    present.get(key).into_iter().for_each(|present| self.keep_below(present, value));
                }
            }
            (Value::List(present), Value::List(sent)) => {
                for value in sent {
                    let same = present.iter().find(|present| self.alike(present, value));
                    same.into_iter().for_each(|present| self.keep_below(present, value));
                }
            }
            _ => {}
        }
    }

    /// Whether two entries of a list are one for a client that knows no later field.
    fn alike(&self, one: &Value, other: &Value) -> bool {
        let (Value::Message(one), Value::Message(other)) = (one, other) else { return one == other };
        let known =
            one.descriptor().fields().filter(|field| !self.later.contains(field.full_name())).collect::<Vec<_>>();
        known.iter().all(|field| self.alike(&one.get_field(field), &other.get_field(field)))
    }
}

/// Whether another field of the same `oneof` was sent.
fn another_way(sent: &DynamicMessage, field: &FieldDescriptor) -> bool {
    field.containing_oneof().is_some_and(|oneof| oneof.fields().any(|other| sent.has_field(&other)))
}

fn why_fixed(field: &FieldDescriptor) -> Option<&'static str> {
    let behaviors = behaviors(field);
    match field.name() {
        "name" if field.parent_message().get_field_by_name("etag").is_some() => Some("it identifies the resource"),
        _ if behaviors.contains(&FieldBehavior::OutputOnly) => Some("it is output only"),
        _ if behaviors.contains(&FieldBehavior::Immutable) => Some("it is immutable"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use prost_types::field_descriptor_proto::{Label, Type};
    use prost_types::{FieldDescriptorProto, FileDescriptorSet};

    use super::*;
    use crate::grpc::{FILE_DESCRIPTOR_SET, v1};

    fn mask(paths: &[&str]) -> FieldMask {
        FieldMask { paths: paths.iter().map(ToString::to_string).collect() }
    }

    fn read<M: Name>(paths: &[&str]) -> Result<Scope, Vec<String>> {
        let mut problems = Problems::default();
        let scope = Scope::read::<M>(Some(&mask(paths)), &mut problems);
        problems.finish(scope).map_err(|errors| errors.iter().map(ToString::to_string).collect())
    }

    fn resources() -> impl Iterator<Item = MessageDescriptor> {
        let requests = POOL.all_messages().filter(|it| it.get_field_by_name("update_mask").is_some());
        requests.filter_map(|request| inner(&request.get_field(1).expect("the resource is the first field")))
    }

    /// A field of the first release that is gone or has another name would be one that clients lose.
    #[test]
    fn the_fields_of_the_first_release_are_there() {
        for (message, fields) in FIRST_RELEASE {
            let found = POOL.get_message_by_name(&format!("{PACKAGE}.{message}")).expect(message);
            for field in fields.split(' ') {
                let field = found.get_field_by_name(field).unwrap_or_else(|| panic!("{message} has no {field}"));
                assert_eq!(why_fixed(&field), None, "{}", field.full_name());
            }
        }
    }

    /// What a mask may name, and what not: a new field appears here by itself.
    #[test]
    fn what_masks_may_name() {
        let mut lines = Vec::new();
        for resource in resources() {
            let fields = |settable: bool| {
                let wanted = move |it: &FieldDescriptor| FIELDS.fixed.contains_key(it.full_name()) != settable;
                let names: Vec<String> = resource.fields().filter(wanted).map(|it| it.name().to_owned()).collect();
                names.join(" ")
            };
            lines.push(format!("{}: {}\n  never {}", resource.name(), fields(true), fields(false)));
        }
        assert_eq!(lines.len(), 13);
        insta::assert_snapshot!(lines.join("\n"));
    }

    #[test]
    fn a_repeated_update_asks_for_the_same_whatever_was_read_beside_it() {
        let sent = |name: &str, etag: &str, spare| {
            let (name, etag) = (name.to_owned(), etag.to_owned());
            read::<v1::Server>(&["spare"]).unwrap().asked(&v1::Server { name, etag, spare, ..Default::default() })
        };
        assert_eq!(sent("servers/a", "7", true), sent("servers/a", "8", true));
        assert_ne!(sent("servers/a", "7", true), sent("servers/b", "7", true));
        assert_ne!(sent("servers/a", "7", true), sent("servers/a", "7", false));
    }

    #[test]
    fn only_what_is_named_changes() {
        let rails = |a: &str, b: &str| Some(v1::RailAddresses { a: a.into(), b: b.into() });
        let present =
            v1::Server { machine_id: "m".into(), rails: rails("1", "2"), max_adapters: 7, ..Default::default() };
        let sent = v1::Server { spare: true, rails: rails("3", "4"), ..Default::default() };
        let merged = |paths: &[&str]| read::<v1::Server>(paths).unwrap().merge(&present, &sent);
        assert_eq!(merged(&["spare"]), v1::Server { spare: true, ..present.clone() });
        assert_eq!(merged(&["rails.b"]), v1::Server { rails: rails("1", "4"), ..present.clone() });
        let cleared = v1::Server { machine_id: String::new(), max_adapters: 0, ..present.clone() };
        assert_eq!(merged(&["machine_id", "max_adapters"]), cleared);
        assert_eq!(merged(&[]), present);
        assert_eq!(merged(&["*"]), sent);
    }

    #[test]
    fn the_mask_of_a_change_makes_it() {
        let present = v1::Vnic {
            mac_source: Some(v1::vnic::MacSource::MacPool("p".into())),
            lan: "a".into(),
            mtu: Some(9000),
            etag: "1".into(),
            ..Default::default()
        };
        let mac_source = Some(v1::vnic::MacSource::FixedMac("m".into()));
        let wanted = v1::Vnic { mac_source, mtu: None, etag: "1".into(), lan: "a".into(), ..Default::default() };
        let mask = changes(&present, &v1::Vnic { etag: "2".into(), ..wanted.clone() });
        assert_eq!(mask.paths, ["mac_pool", "fixed_mac", "mtu"]);
        let scope = Scope::read::<v1::Vnic>(Some(&mask), &mut Problems::default()).unwrap();
        assert_eq!(scope.merge(&present, &wanted), wanted);
        assert!(changes(&present, &present).paths.is_empty());
    }

    #[test]
    fn of_several_ways_one_is_taken() {
        let from = |source| v1::Vnic { mac_source: Some(source), mtu: Some(9000), ..Default::default() };
        let (pool, fixed) = (v1::vnic::MacSource::MacPool("p".into()), v1::vnic::MacSource::FixedMac("m".into()));
        let sent = v1::Vnic { mac_source: Some(fixed.clone()), ..Default::default() };
        assert_eq!(read::<v1::Vnic>(&["fixed_mac"]).unwrap().merge(&from(pool), &sent), from(fixed));
        let vlan = |mode| v1::Vnic { vlan: Some(v1::Vlan { mode: Some(mode) }), ..Default::default() };
        let (native, access) = (v1::vlan::Mode::Native(v1::vlan::Native {}), v1::vlan::Mode::Access(7));
        let merged = read::<v1::Vnic>(&["vlan.access"]).unwrap().merge(&vlan(native), &vlan(access.clone()));
        assert_eq!(merged, vlan(access));
        let none = v1::Vnic::default();
        assert_eq!(read::<v1::Vnic>(&["vlan.access"]).unwrap().merge(&none, &none), none);
    }

    #[test]
    fn a_path_that_cannot_be_changed_is_named_with_why() {
        let refused = read::<v1::Director>(&["colour", "id", "etag", "role.x", "name", "api_address"]).unwrap_err();
        let lan = read::<v1::Lan>(&["uplinks.port", "*"]).unwrap_err();
        insta::assert_snapshot!(
            [refused, lan, read::<v1::Lan>(&["uplinks.port", ""]).unwrap_err()].concat().join("\n")
        );
    }

    /// The public package with one more field in a LAN, one in its uplinks and one more way to get a MAC.
    fn grown() -> (DescriptorPool, Fields) {
        let mut files = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).unwrap();
        for (message, name, oneof) in
            [("Lan", "colour", None), ("LanUplink", "speed", None), ("Vnic", "mac_rule", Some(0))]
        {
            let mut messages = files.file.iter_mut().flat_map(|it| &mut it.message_type);
            let message = messages.find(|it| it.name() == message).unwrap();
            message.field.push(FieldDescriptorProto {
                name: Some(name.to_owned()),
                number: Some(1000),
                label: Some(Label::Optional.into()),
                r#type: Some(Type::String.into()),
                oneof_index: oneof,
                ..Default::default()
            });
        }
        let pool = DescriptorPool::from_file_descriptor_set(files).unwrap();
        let fields = Fields::of(&pool);
        (pool, fields)
    }

    /// All in JSON; `mask` None: the client sent no mask.
    fn merged(message: &str, present: &str, sent: &str, mask: Option<&str>) -> String {
        let (pool, fields) = grown();
        let message = pool.get_message_by_name(&format!("{PACKAGE}.{message}")).unwrap();
        let read = |text: &str| {
            DynamicMessage::deserialize(message.clone(), &mut serde_json::Deserializer::from_str(text)).unwrap()
        };
        let mask = mask.map(|path| FieldMask { paths: vec![path.to_owned()] });
        let scope = fields.scope(&message, mask.as_ref(), &mut Problems::default()).unwrap();
        serde_json::to_string(&fields.merge(read(present), read(sent), &scope)).unwrap()
    }

    #[test]
    fn a_client_that_is_older_than_a_field_does_not_clear_it() {
        let red = r#"{"colour":"red"}"#;
        assert_eq!(merged("Lan", red, "{}", None), red);
        assert_eq!(merged("Lan", red, r#"{"colour":"blue"}"#, None), r#"{"colour":"blue"}"#);
        assert_eq!(merged("Lan", red, "{}", Some("colour")), "{}");
        assert_eq!(merged("Lan", red, "{}", Some("*")), "{}");
        assert_eq!(merged("Lan", red, "{}", Some("uplinks")), red);

        let present =
            r#"{"uplinks":[{"director":"d1","port":"a","speed":"1"},{"director":"d2","port":"a","speed":"2"}]}"#;
        let sent = r#"{"uplinks":[{"director":"d2","port":"a"},{"director":"d1","port":"b"}]}"#;
        let expected = r#"{"uplinks":[{"director":"d2","port":"a","speed":"2"},{"director":"d1","port":"b"}]}"#;
        for mask in [None, Some("uplinks")] {
            assert_eq!(merged("Lan", present, sent, mask), expected);
        }

        let (rule, fixed) = (r#"{"macRule":"r"}"#, r#"{"fixedMac":"m"}"#);
        assert_eq!(merged("Vnic", rule, "{}", None), rule);
        assert_eq!(merged("Vnic", rule, fixed, None), fixed);
    }

    #[test]
    fn fields_of_the_first_release_are_cleared_by_who_does_not_send_them() {
        let present = r#"{"maxAdapters":7,"machineId":"m","rails":{"a":"1","b":"2"}}"#;
        assert_eq!(merged("Server", present, r#"{"rails":{"a":"3"}}"#, None), r#"{"rails":{"a":"3"}}"#);
        let long = r#"{"quarantine":"600s"}"#;
        assert_eq!(merged("Pool", long, r#"{"quarantine":"0s"}"#, None), r#"{"quarantine":"0s"}"#);
    }
}
