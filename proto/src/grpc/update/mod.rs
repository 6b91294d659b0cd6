//! The merge of an update into a resource: all fields that were sent, or those that the mask names (AIP-134).
//!
//! ```text
//!   the resource as it is ─┐
//!   what was sent ─────────┼──▶ the resource as it shall be
//!   update_mask ───────────┘
//! ```
//!
//! A client that is older than a field omits it, but does not mean to clear it. So an omitted field is cleared only if:
//!
//! * the mask names it, or
//! * every client knows it, because it is in the first release, or
//! * the mask is `*` or its message is one of `SENT_WHOLE`, and the request shows that the client knows it.
//!
//! A new field needs no code for this. The .proto files mark the fields that no client may change with
//! `google.api.field_behavior`: `OUTPUT_ONLY` or `IMMUTABLE`.

#[cfg(test)]
mod older_clients;
mod releases;
mod sent;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use prost::{Message, Name};
use prost_reflect::{DescriptorPool, DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, ReflectMessage, Value};
use prost_types::FieldMask;

use super::behavior::{FieldBehavior, behaviors};
use super::convert::{Path, Problems};
use super::json::{POOL, dynamic};
use releases::Release;
pub use sent::sent_paths;

const PACKAGE: &str = "twinrail.v1";
/// As a mask, the whole resource. In a path, each entry of a map (AIP-161).
const WHOLE: &str = "*";
const IMMUTABLE: &str = "it is immutable";
/// Where requests have their mask.
const MASK: Path<'static> = Path::Root("update_mask");

/// Messages that every client sends whole, as far as it knows them.
const SENT_WHOLE: [&str; 4] = ["Mount", "IpRange", "Restrictions", "LanLimits"];

static FIELDS: LazyLock<Fields> = LazyLock::new(|| Fields::of(&POOL));

/// How much of a resource an update is about.
#[derive(Clone, Debug, PartialEq)]
pub enum Scope {
    /// All fields that the client knows.
    Whole,
    /// The fields that were sent, and those of the first release.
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

    /// Whether the result is certainly the same, whatever the resource is now.
    pub fn is_complete<M: Message + Name>(&self, sent: &M) -> bool {
        if matches!(self, Self::Named(_)) {
            return false;
        }
        let sent = dynamic(sent);
        let merge = FIELDS.merge_of(&sent, self);
        let is_kept = |field: &FieldDescriptor| {
            if sent.has_field(field) { merge.keeps_part_of(field) } else { merge.keeps(field) }
        };
        !sent.descriptor().fields().any(|field| is_kept(&field))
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
    let changed = FIELDS.differences(&before, &after);
    let mut paths: Vec<String> = changed.iter().map(|field| field.name().to_owned()).collect();
    // The path of a map does not clear the newer fields of its entries, so those get paths of their own.
    let scope = Scope::Named(changed.iter().map(|field| vec![field.clone()]).collect());
    let merged = FIELDS.merge(before, after.clone(), &scope);
    for map in changed.iter().filter(|field| entry_of(field).is_some()) {
        let [merged, wanted] = [&merged, &after].map(|message| message.get_field(map));
        let pairs = wanted.as_map().into_iter().flatten();
        let pairs = pairs.filter_map(|(key, entry)| merged.as_map()?.get(key)?.as_message().zip(entry.as_message()));
        let kept = pairs.flat_map(|(merged, wanted)| FIELDS.differences(merged, wanted));
        paths.extend(kept.map(|field| format!("{}.{WHOLE}.{}", map.name(), field.name())).collect::<BTreeSet<_>>());
    }
    FieldMask { paths }
}

/// What the descriptors say of the fields of the public package, by full name.
struct Fields {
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

/// The type of a map's values, if they are messages.
fn entry_of(field: &FieldDescriptor) -> Option<MessageDescriptor> {
    inner(&field.kind().as_message().filter(|_| field.is_map())?.map_entry_value_field())
}

impl Fields {
    fn of(pool: &DescriptorPool) -> Self {
        let messages = pool.all_messages().filter(|message| message.package_name() == PACKAGE);
        let fields = messages.flat_map(|message| message.fields().collect::<Vec<_>>());
        Self { fixed: fields.filter_map(|field| Some((field.full_name().to_owned(), why_fixed(&field)?))).collect() }
    }

    fn is_settable(&self, field: &FieldDescriptor) -> bool {
        !self.fixed.contains_key(field.full_name())
    }

    fn differences(&self, one: &DynamicMessage, other: &DynamicMessage) -> Vec<FieldDescriptor> {
        let differs = |field: &FieldDescriptor| {
            one.has_field(field) != other.has_field(field) || one.get_field(field) != other.get_field(field)
        };
        one.descriptor().fields().filter(|field| self.is_settable(field) && differs(field)).collect()
    }

    fn scope(&self, resource: &MessageDescriptor, mask: Option<&FieldMask>, problems: &mut Problems) -> Option<Scope> {
        let Some(FieldMask { paths }) = mask else {
            return Some(Scope::Known);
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

    /// `rails.a` or `vnics.*.routes`, from the resource down.
    fn resolve(&self, resource: &MessageDescriptor, path: &str) -> Result<Vec<FieldDescriptor>, String> {
        let mut message = Some(resource.clone());
        let mut fields: Vec<FieldDescriptor> = Vec::new();
        for part in path.split('.') {
            if part == WHOLE
                && message.is_none()
                && let Some(entry) = fields.last().and_then(entry_of)
            {
                message = Some(entry);
                continue;
            }
            let Some(within) = &message else {
                let whole = fields.last().map_or("", |it| it.name());
                return Err(format!(
                    "{path:?} cannot be updated separately; use the path {whole:?} to replace the whole field"
                ));
            };
            let field = within.get_field_by_name(part);
            let field = field.ok_or_else(|| format!("{path:?}: a {} has no field {part:?}", within.name()))?;
            // The update checks that an immutable field of the resource keeps its value.
            let is_checked_later = |why: &&&str| **why == IMMUTABLE && fields.is_empty();
            if let Some(why) = self.fixed.get(field.full_name()).filter(|why| !is_checked_later(why)) {
                return Err(format!("{path:?} cannot be changed: {why}"));
            }
            message = inner(&field);
            fields.push(field);
        }
        Ok(fields)
    }

    fn merge(&self, mut present: DynamicMessage, mut sent: DynamicMessage, scope: &Scope) -> DynamicMessage {
        let merge = self.merge_of(&sent, scope);
        match scope {
            Scope::Whole | Scope::Known => {
                merge.keep_later(&present, &mut sent);
                sent
            }
            Scope::Named(paths) => {
                paths.iter().for_each(|path| merge.put(&mut present, &sent, path));
                present
            }
        }
    }

    fn merge_of(&self, sent: &DynamicMessage, scope: &Scope) -> Merge<'_> {
        let is_whole = *scope == Scope::Whole;
        let oldest = if is_whole { Release::OLDEST_CLIENT } else { Release::FIRST };
        Merge { fields: self, client: Release::needed_for(sent, self).max(oldest), is_whole }
    }
}

/// The merge of one request.
struct Merge<'a> {
    fields: &'a Fields,
    /// The oldest release whose clients can have sent the request.
    client: Release,
    is_whole: bool,
}

impl Merge<'_> {
    /// Whether the field keeps its value if the request omits it.
    fn keeps(&self, field: &FieldDescriptor) -> bool {
        let is_sent_whole = self.is_whole || SENT_WHOLE.contains(&field.parent_message().name());
        self.fields.is_settable(field) && Release::of(field) > if is_sent_whole { self.client } else { Release::FIRST }
    }

    fn keeps_part_of(&self, field: &FieldDescriptor) -> bool {
        let Kind::Message(message) = field.kind() else { return false };
        self.fields.is_settable(field) && message.fields().any(|part| self.keeps(&part) || self.keeps_part_of(&part))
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
                self.put_below(present.get_field_mut(field), &value, below);
            }
        }
    }

    fn put_below(&self, present: &mut Value, sent: &Value, path: &[FieldDescriptor]) {
        match (present, sent) {
            (Value::Message(present), Value::Message(sent)) => self.put(present, sent, path),
            (Value::Map(present), Value::Map(sent)) => {
                for (key, sent) in sent {
                    self.put_below(present.entry(key.clone()).or_insert_with(|| sent.clone()), sent, path);
                }
            }
            _ => {}
        }
    }

    /// Gives what was sent the later fields that it does not set.
    fn keep_later(&self, present: &DynamicMessage, sent: &mut DynamicMessage) {
        for field in
            present.descriptor().fields().filter(|field| present.has_field(field) && self.fields.is_settable(field))
        {
            let value = present.get_field(&field);
            if sent.has_field(&field) {
                self.keep_below(&value, sent.get_field_mut(&field));
            } else if self.keeps(&field) && !another_way(sent, &field) {
                sent.set_field(&field, value.into_owned());
            }
        }
    }

    fn keep_below(&self, present: &Value, sent: &mut Value) {
        match (present, sent) {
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
        let known = one.descriptor().fields().filter(|field| !self.keeps(field)).collect::<Vec<_>>();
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
        _ if behaviors.contains(&FieldBehavior::Immutable) => Some(IMMUTABLE),
        _ => None,
    }
}
