//! The file's text format. It is written without a library, to keep a fixed order and one adapter, uplink or disk per
//! line: a change of one changes one line.

use std::fmt::Write;

use serde::Serialize;
use serde_json::Value;

use super::ClusterFile;
use crate::failure::closest;

/// The first line of an exported file.
const HEAD: &str = "# Twinrail cluster configuration. Apply it with `twinrail apply -f FILE`.\n";

pub fn write(file: &ClusterFile) -> String {
    let mut text = HEAD.to_owned();
    for (noun, named) in fields(file) {
        for (name, entry) in object(named) {
            let _ = writeln!(text, "\n[{noun}.{name}]");
            object(entry).for_each(|(field, value)| write_field(&mut text, &field, value));
        }
    }
    text
}

pub fn json(entry: &impl Serialize) -> Value {
    serde_json::to_value(entry).expect("all map keys are strings")
}

/// The fields of an entry that are not left out, in their order.
pub fn fields(entry: &impl Serialize) -> serde_json::map::IntoIter {
    object(json(entry))
}

fn object(value: Value) -> serde_json::map::IntoIter {
    let Value::Object(fields) = value else { unreachable!("entries serialize to objects") };
    fields.into_iter()
}

fn write_field(text: &mut String, field: &str, value: Value) {
    let _ = match value {
        Value::Object(parts) if !parts.is_empty() => {
            parts.iter().try_for_each(|(name, part)| writeln!(text, "{field}.{} = {}", key(name), inline(part)))
        }
        Value::Array(items) if items.len() > 1 && items[0].is_string() => {
            let lines: String = items.iter().map(|item| format!("    {},\n", inline(item))).collect();
            writeln!(text, "{field} = [\n{lines}]")
        }
        other => writeln!(text, "{field} = {}", inline(&other)),
    };
}

/// Names need no quotes. A WWPN does, and so does a label key with a dot.
fn key(name: &str) -> String {
    let is_bare = !name.is_empty() && name.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it));
    if is_bare { name.to_owned() } else { inline(&name.into()) }
}

/// A value on one line.
pub fn inline(value: &Value) -> String {
    match value {
        Value::String(text) => toml::Value::String(text.clone()).to_string(),
        Value::Array(items) => format!("[{}]", items.iter().map(inline).collect::<Vec<_>>().join(", ")),
        Value::Object(fields) if fields.is_empty() => "{}".to_owned(),
        Value::Object(fields) => {
            let fields: Vec<String> =
                fields.iter().map(|(name, value)| format!("{name} = {}", inline(value))).collect();
            format!("{{ {} }}", fields.join(", "))
        }
        other => other.to_string(),
    }
}

/// `source` is the file's name in error messages.
pub fn parse(bytes: &[u8], source: &str) -> Result<ClusterFile, String> {
    let text = decode(bytes).map_err(|problem| format!("{source} {problem}"))?;
    if text.trim().is_empty() {
        // A failed `export > FILE` leaves an empty file.
        return Err(format!("{source} is empty; expected a file in the format of `twinrail export`"));
    }
    toml::from_str(&text).map_err(|error| {
        let meant = meant(error.message()).map(|meant| format!("did you mean `{meant}`?\n")).unwrap_or_default();
        format!("{source} is not valid:\n{}{meant}", without_secrets(&error, &text)).trim_end().to_owned()
    })
}

/// Formats a parse error, quoting the line unless it may contain a secret.
fn without_secrets(error: &toml::de::Error, text: &str) -> String {
    let line = error.span().and_then(|it| text.get(..it.start)).map_or(0, |it| it.matches('\n').count());
    let quoted = text.lines().nth(line).unwrap_or_default().to_lowercase();
    let is_no_toml = !text.contains(['=', '[']);
    if !is_no_toml && !["chap", "secret", "password", "@"].iter().any(|it| quoted.contains(it)) {
        return error.to_string();
    }
    let without_values: Vec<&str> = error.message().split('"').step_by(2).collect();
    format!("line {}: {}\n", line + 1, without_values.join("…"))
}

/// Decodes UTF-8 with an optional byte order mark, or UTF-16 with a byte order mark.
fn decode(bytes: &[u8]) -> Result<String, String> {
    let wide = |bytes: &[u8], read: fn([u8; 2]) -> u16| {
        let units = bytes.chunks(2).map(|pair| <[u8; 2]>::try_from(pair).map_or(0xd800, read));
        char::decode_utf16(units)
            .collect::<Result<String, _>>()
            .map_err(|_| "is not valid UTF-16; save it as UTF-8".to_owned())
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => wide(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => wide(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => {
            let wrong = |error: std::str::Utf8Error| {
                let line = rest[..error.valid_up_to()].split(|byte| *byte == b'\n').count();
                format!("has invalid UTF-8 on line {line}; save it as UTF-8")
            };
            std::str::from_utf8(rest).map(str::to_owned).map_err(wrong)
        }
    }
}

/// Suggests the closest name for an error like "unknown field `mac-pool`, expected one of `mac`, `mac_pool`".
fn meant(message: &str) -> Option<String> {
    let (_, names) = message.split_once("unknown ")?;
    let mut quoted = names.split('`').skip(1).step_by(2).map(str::to_owned);
    let unknown = quoted.next()?;
    closest(&unknown, &quoted.collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_that_was_typed_is_not_repeated() {
        for line in [
            "chap_secret = \"hunter2\"",
            "target_chap = { user = \"a\", Secret=\"hunter2\" }",
            "password = hunter2",
            "target_chap = \"hunter2\"",
            "port = \"iscsi://u%hunter2@192.0.2.7/iqn.a\"",
        ] {
            let said = parse(format!("[san.array]\n{line}\n").as_bytes(), "file").unwrap_err();
            assert!(said.contains("line 2") && !said.contains("hunter2"), "{said}");
        }
        assert!(!parse(b"hunter2\n", "file").unwrap_err().contains("hunter2"), "a secret's own file");
        assert!(parse(b"[san.array]\nfence = 7\n", "file").unwrap_err().contains("fence = 7"));
    }
}
