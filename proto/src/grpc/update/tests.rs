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

pub(super) fn resources() -> impl Iterator<Item = MessageDescriptor> {
    let requests = POOL.all_messages().filter(|it| it.get_field_by_name("update_mask").is_some());
    requests.filter_map(|request| inner(&request.get_field(1).expect("the resource is the first field")))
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
    let present = v1::Server { machine_id: "m".into(), rails: rails("1", "2"), max_adapters: 7, ..Default::default() };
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
    let refused = read::<v1::Director>(&["colour", "etag", "role.x", "name", "api_address"]).unwrap_err();
    let lan = read::<v1::Lan>(&["uplinks.port", "*"]).unwrap_err();
    insta::assert_snapshot!([refused, lan, read::<v1::Lan>(&["uplinks.port", ""]).unwrap_err()].concat().join("\n"));
}

/// The public package with one more field in a LAN, one in its uplinks and one more way to get a MAC.
fn grown() -> (DescriptorPool, Fields) {
    let mut files = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).unwrap();
    for (message, name, oneof) in [("Lan", "colour", None), ("LanUplink", "speed", None), ("Vnic", "mac_rule", Some(0))]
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
    assert_eq!(merged("Lan", red, "{}", Some("*")), red);
    assert_eq!(merged("Lan", red, "{}", Some("uplinks")), red);

    let present = r#"{"uplinks":[{"director":"d1","port":"a","speed":"1"},{"director":"d2","port":"a","speed":"2"}]}"#;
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

#[test]
fn a_client_that_knows_a_field_can_clear_it() {
    let present = r#"{"mounts":{"data":{"options":["sync"]}},"onFailure":"ON_FAILURE_NOTHING"}"#;
    let cleared = r#"{"mounts":{"data":{}},"onFailure":"ON_FAILURE_NOTHING"}"#;
    for mask in [None, Some("mounts"), Some("*")] {
        assert_eq!(merged("Profile", present, cleared, mask), cleared);
    }
    assert_eq!(merged("Profile", present, r#"{"mounts":{"data":{}}}"#, Some("mounts.*.options")), cleared);
}

#[test]
fn an_update_needs_the_present_resource_only_for_the_fields_that_it_keeps() {
    let policy = |description: &str| v1::QosPolicy { description: description.into(), ..Default::default() };
    assert!(!Scope::Known.is_complete(&policy("")));
    assert!(Scope::Known.is_complete(&policy("gold")));
    let template = v1::Template {
        vnics: [("a".into(), Default::default())].into(),
        on_failure: 1,
        own_network: true,
        ..Default::default()
    };
    assert!(!Scope::Known.is_complete(&template));
    assert!(Scope::Whole.is_complete(&template));
}
