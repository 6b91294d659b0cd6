//! Every resource is read and written back by a client with each release's descriptors.

use prost_reflect::MapKey;

use super::tests::resources;
use super::*;

/// The descriptors in `releases/`.
fn releases() -> Vec<(Release, DescriptorPool)> {
    let entries = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/releases")).unwrap().map(Result::unwrap);
    let read = |entry: std::fs::DirEntry| {
        let release = Release::parse(entry.file_name().to_str()?.strip_suffix(".protoset")?);
        Some((release, DescriptorPool::decode(&std::fs::read(entry.path()).unwrap()[..]).unwrap()))
    };
    let releases: Vec<_> = entries.filter_map(read).collect();
    assert!(!releases.is_empty());
    releases
}

/// A message in which every settable field is set. `choice` selects the member of each `oneof`.
fn filled(descriptor: &MessageDescriptor, choice: usize) -> DynamicMessage {
    let mut message = DynamicMessage::new(descriptor.clone());
    for field in descriptor.fields().filter(|field| FIELDS.is_settable(field)) {
        let chosen = field.containing_oneof().and_then(|oneof| oneof.fields().nth(choice % oneof.fields().len()));
        if chosen.is_none_or(|chosen| chosen == field) {
            message.set_field(&field, sample(&field, choice));
        }
    }
    message
}

fn sample(field: &FieldDescriptor, choice: usize) -> Value {
    let value = match field.kind() {
        Kind::Message(entry) if field.is_map() => {
            Value::Map([(MapKey::String("key".into()), sample(&entry.map_entry_value_field(), choice))].into())
        }
        Kind::Message(message) => Value::Message(filled(&message, choice)),
        Kind::Enum(_) => Value::EnumNumber(1),
        Kind::String => Value::String("text".into()),
        Kind::Bool => Value::Bool(true),
        Kind::Int32 => Value::I32(1),
        Kind::Int64 => Value::I64(1),
        Kind::Uint32 => Value::U32(1),
        Kind::Uint64 => Value::U64(1),
        other => panic!("add a sample for {other:?}"),
    };
    if field.is_list() { Value::List(vec![value]) } else { value }
}

/// JSON drops the fields that the client does not know, as grpcurl and prost do.
fn as_written_back(message: &DynamicMessage, known: &MessageDescriptor) -> DynamicMessage {
    let read = DynamicMessage::decode(known.clone(), &message.encode_to_vec()[..]).unwrap();
    DynamicMessage::deserialize(message.descriptor(), serde_json::to_value(&read).unwrap()).unwrap()
}

#[test]
fn a_client_never_erases_a_field_that_it_does_not_know() {
    for (release, pool) in releases() {
        for (resource, choice) in resources().flat_map(|resource| (0..3).map(move |choice| (resource.clone(), choice)))
        {
            let Some(known) = pool.get_message_by_name(resource.full_name()) else { continue };
            let present = filled(&resource, choice);
            let sent = as_written_back(&present, &known);
            let paths = resource.fields().filter(|field| known.get_field(field.number()).is_some());
            for scope in paths.map(|field| Scope::Named(vec![vec![field]])).chain([Scope::Known, Scope::Whole]) {
                let merged = FIELDS.merge(present.clone(), sent.clone(), &scope);
                let erased = FIELDS.differences(&present, &merged);
                let erased: Vec<_> = erased.iter().map(FieldDescriptor::full_name).collect();
                assert!(erased.is_empty(), "a client of {release:?} has changed {erased:?}");
            }
        }
    }
}

#[test]
fn the_list_of_fields_agrees_with_each_release() {
    let releases = releases();
    let mut messages: Vec<_> = resources().collect();
    while let Some(message) = messages.pop() {
        for field in message.fields() {
            let parts = field.kind().as_message().cloned();
            messages.extend(parts.filter(|parts| FIELDS.is_settable(&field) && parts.package_name() == PACKAGE));
            for (release, pool) in releases.iter().filter(|_| !message.is_map_entry()) {
                let released =
                    pool.get_message_by_name(message.full_name()).and_then(|old| old.get_field(field.number()));
                assert_eq!(Release::of(&field) <= *release, released.is_some(), "{}, {release:?}", field.full_name());
            }
        }
    }
}
