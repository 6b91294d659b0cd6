//! The API reference, from the comments in the descriptor set.

use anyhow::Result;
use prost::Message;
use prost_types::field_descriptor_proto::Label;
use prost_types::{DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, FileDescriptorSet};
use twinrail_proto::grpc::FILE_DESCRIPTOR_SET;
use twinrail_proto::grpc::behavior::{FieldBehavior, behaviors_by_name};

use super::page;

const INTRODUCTION: &str = "# API reference\n\n\
    The gRPC package `twinrail.v1`, by [source file](../../proto/proto/twinrail/v1). See also\n\
    [API conventions](api-conventions.md) and [Write an API client](../how-to/api-clients.md).\n\n";

// Field numbers in descriptor.proto. A comment is addressed by a path of field numbers and indexes.
const FILE_MESSAGES: i32 = 4;
const FILE_ENUMS: i32 = 5;
const FILE_SERVICES: i32 = 6;
const NESTED_MESSAGES: i32 = 3;
const NESTED_ENUMS: i32 = 4;
const ONEOFS: i32 = 8;
/// The methods of a service, the fields of a message or the values of an enum.
const MEMBERS: i32 = 2;

#[test]
fn the_page_is_current() -> Result<()> {
    let mut files = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET)?.file;
    files.retain(|it| it.package() == "twinrail.v1");
    files.sort_by(|a, b| a.name.cmp(&b.name));
    let services: Vec<_> = files.iter().flat_map(|it| &it.service).map(|it| link(it.name())).collect();
    let mut text = format!("{INTRODUCTION}Services: {}\n\n", services.join(", "));
    for file in &files {
        let root = Location { file, path: Vec::new() };
        text += &format!("## {}\n\n", file.name());
        for (at, service) in root.children(FILE_SERVICES, &file.service) {
            let rows = at.children(MEMBERS, &service.method).map(|(at, it)| {
                let response = if it.server_streaming() { "stream " } else { "" }.to_owned() + &link(it.output_type());
                [format!("`{}`", it.name()), link(it.input_type()), response, at.comment()]
            });
            text +=
                &(at.heading(service.name()) + &page::table(["method", "request", "response", "description"], rows));
        }
        text.extend(root.children(FILE_MESSAGES, &file.message_type).map(|(at, it)| describe_message(&at, "", it)));
        text.extend(root.children(FILE_ENUMS, &file.enum_type).map(|(at, it)| describe_enum(&at, "", it)));
    }
    page::check("api.md", &text)
}

struct Location<'a> {
    file: &'a FileDescriptorProto,
    path: Vec<i32>,
}

impl Location<'_> {
    fn children<'a, T>(&self, field: i32, items: &'a [T]) -> impl Iterator<Item = (Self, &'a T)> {
        let child = move |index| Self { file: self.file, path: [&self.path[..], &[field, index]].concat() };
        (0..).map(child).zip(items)
    }

    fn comment(&self) -> String {
        let found = self.file.source_code_info.iter().flat_map(|it| &it.location).filter(|it| it.path == self.path);
        let text: String = found.flat_map(|it| [it.leading_comments(), it.trailing_comments()]).collect();
        text.trim().replace("\n ", "\n")
    }

    fn heading(&self, name: &str) -> String {
        format!("### {name}\n\n{}", self.comment()).trim_end().to_owned() + "\n\n"
    }
}

fn describe_message(at: &Location<'_>, prefix: &str, message: &DescriptorProto) -> String {
    let name = format!("{prefix}{}", message.name());
    let oneofs: Vec<_> = at.children(ONEOFS, &message.oneof_decl).collect();
    let rows = at.children(MEMBERS, &message.field).map(|(at, field)| {
        let oneof = field.oneof_index.filter(|_| !field.proto3_optional()).map(|index| &oneofs[index as usize]);
        let oneof = oneof.map(|(at, it)| format!("Part of oneof `{}`. {} ", it.name(), at.comment()));
        let description = describe_behaviors(&name, field) + &oneof.unwrap_or_default() + &at.comment();
        [format!("`{}`", field.name()), field_type(message, field), description]
    });
    let mut text = at.heading(&name) + &page::table(["field", "type", "description"], rows);
    let prefix = name + ".";
    let nested = at.children(NESTED_MESSAGES, &message.nested_type).filter(|(_, it)| !is_map_entry(it));
    text.extend(nested.map(|(at, it)| describe_message(&at, &prefix, it)));
    text.extend(at.children(NESTED_ENUMS, &message.enum_type).map(|(at, it)| describe_enum(&at, &prefix, it)));
    text
}

fn describe_behaviors(message: &str, field: &FieldDescriptorProto) -> String {
    let describe = |behavior| match behavior {
        FieldBehavior::OutputOnly => "Output only. ",
        FieldBehavior::InputOnly => "Input only. ",
        FieldBehavior::Immutable => "Immutable. ",
        other => panic!("{message}.{}: the reference has no text for {other:?}", field.name()),
    };
    behaviors_by_name(&format!("twinrail.v1.{message}.{}", field.name())).into_iter().map(describe).collect()
}

fn describe_enum(at: &Location<'_>, prefix: &str, item: &EnumDescriptorProto) -> String {
    let rows = at.children(MEMBERS, &item.value).map(|(at, it)| [format!("`{}`", it.name()), at.comment()]);
    at.heading(&format!("{prefix}{}", item.name())) + &page::table(["value", "description"], rows)
}

fn field_type(message: &DescriptorProto, field: &FieldDescriptorProto) -> String {
    let nested = message.nested_type.iter().find(|it| field.type_name().rsplit('.').next() == Some(it.name()));
    if let Some(entry) = nested.filter(|it| is_map_entry(it)) {
        return format!("map of {} to {}", field_type(entry, &entry.field[0]), field_type(entry, &entry.field[1]));
    }
    let name = field.type_name.as_deref().map_or_else(|| format!("{:?}", field.r#type()).to_lowercase(), link);
    match field.label() {
        Label::Repeated => format!("repeated {name}"),
        _ if field.proto3_optional() => format!("optional {name}"),
        _ => name,
    }
}

fn is_map_entry(message: &DescriptorProto) -> bool {
    message.options.as_ref().is_some_and(|it| it.map_entry())
}

/// Types of other packages get no link.
fn link(name: &str) -> String {
    let name = name.trim_start_matches(".twinrail.v1.");
    name.strip_prefix('.').map_or_else(|| format!("[{name}](#{})", name.to_lowercase().replace('.', "")), str::to_owned)
}
