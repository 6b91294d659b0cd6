//! Resource names as messages and tables show them.

/// Placeholder for an empty value.
pub const NOTHING: &str = "-";

/// Shortens `lans/prod` to `prod`, and `profiles/web-1/vnics/eth0` to `web-1/eth0`.
pub fn short(name: &str) -> String {
    match name.split('/').collect::<Vec<_>>()[..] {
        [_, profile, _, adapter] => format!("{profile}/{adapter}"),
        [_, own] => own.to_owned(),
        _ => or_nothing(name),
    }
}

pub fn or_nothing(text: &str) -> String {
    if text.is_empty() { NOTHING.to_owned() } else { text.to_owned() }
}
