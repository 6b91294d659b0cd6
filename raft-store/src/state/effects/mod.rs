//! The changes of a command as text: one line for each field of each resource, before and after.

mod fields;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::Name;

use super::outcome::{Change, Effect};

/// A field's name and value.
pub(super) type Field = (Cow<'static, str>, String);

/// A resource or an adapter whose fields can be displayed.
pub(super) trait Described: PartialEq {
    /// Fields without a value are left out.
    fn fields(&self) -> Vec<Field>;

    /// The adapters of a profile or a template are shown separately, below the resource's name.
    fn compare_adapters(_resource: &str, _before: Option<&Self>, _after: Option<&Self>) -> Vec<Effect> {
        Vec::new()
    }
}

pub(super) fn field(name: impl Into<Cow<'static, str>>, value: impl ToString) -> Field {
    (name.into(), value.to_string())
}

pub(super) fn optional(name: &'static str, value: &Option<impl ToString>) -> Option<Field> {
    value.as_ref().map(|value| field(name, value.to_string()))
}

pub(super) fn list<'a, T: ToString + 'a>(name: &'static str, values: impl IntoIterator<Item = &'a T>) -> Option<Field> {
    let texts: Vec<String> = values.into_iter().map(T::to_string).collect();
    (!texts.is_empty()).then(|| field(name, texts.join(", ")))
}

/// Compares two versions of one resource, of which one may be missing.
pub(super) fn effects_of<T: Described>(resource: &str, before: Option<&T>, after: Option<&T>) -> Vec<Effect> {
    let mut effects = compare(resource, before, after);
    effects.extend(T::compare_adapters(resource, before, after));
    effects
}

/// Compares the adapters of one collection. Unchanged adapters are skipped before any text is formatted.
fn compare_each<T: Described>(
    resource: &str,
    collection: &str,
    before: Option<&BTreeMap<Name, T>>,
    after: Option<&BTreeMap<Name, T>>,
) -> Vec<Effect> {
    let names: BTreeSet<&Name> = before.into_iter().chain(after).flat_map(BTreeMap::keys).collect();
    let pairs =
        names.into_iter().map(|name| (name, before.and_then(|it| it.get(name)), after.and_then(|it| it.get(name))));
    let changed = pairs.filter(|(_, before, after)| before != after);
    changed
        .flat_map(|(name, before, after)| compare(&format!("{resource}/{collection}/{name}"), before, after))
        .collect()
}

fn compare<T: Described>(resource: &str, before: Option<&T>, after: Option<&T>) -> Vec<Effect> {
    let change = Change::between(before.is_some(), after.is_some());
    let mut old = before.map(T::fields).unwrap_or_default();
    let new = after.map(T::fields).unwrap_or_default();
    let effect = |field, before, after| Effect { resource: resource.to_owned(), change, field, before, after };
    let mut effects = Vec::new();
    for (field, value) in new {
        let position = old.iter().position(|(name, _)| *name == field);
        let was = position.map(|position| old.remove(position).1);
        if was.as_ref() != Some(&value) {
            effects.push(effect(Some(field.into_owned()), was, Some(value)));
        }
    }
    effects.extend(old.into_iter().map(|(field, value)| effect(Some(field.into_owned()), Some(value), None)));
    if effects.is_empty() && change != Change::Updated {
        effects.push(effect(None, None, None));
    }
    effects
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::Lan;

    use super::*;

    fn lan(uplinks: &[(&str, &str)]) -> Lan {
        let uplinks = uplinks.iter().map(|(director, port)| (director.parse().unwrap(), (*port).to_owned())).collect();
        Lan {
            name: "prod".parse().unwrap(),
            uplinks,
            port_mbps: None,
            limits: Default::default(),
            description: Default::default(),
        }
    }

    fn effect(change: Change, field: Option<&str>, before: Option<&str>, after: Option<&str>) -> Effect {
        let text = |value: Option<&str>| value.map(str::to_owned);
        Effect { resource: "lans/prod".into(), change, field: text(field), before: text(before), after: text(after) }
    }

    #[test]
    fn each_changed_field_is_one_line() {
        let before = lan(&[("d1", "lan0"), ("d2", "lan0"), ("d3", "lan0")]);
        let after = lan(&[("d1", "lan0"), ("d2", "lan1"), ("d4", "lan0")]);
        let expected = [
            effect(Change::Updated, Some("uplinks[d2]"), Some("lan0"), Some("lan1")),
            effect(Change::Updated, Some("uplinks[d4]"), None, Some("lan0")),
            effect(Change::Updated, Some("uplinks[d3]"), Some("lan0"), None),
        ];
        assert_eq!(effects_of("lans/prod", Some(&before), Some(&after)), expected);
    }

    #[test]
    fn what_has_no_fields_is_still_told() {
        assert_eq!(effects_of("lans/prod", None, Some(&lan(&[]))), [effect(Change::Created, None, None, None)]);
        assert_eq!(effects_of("lans/prod", Some(&lan(&[])), None), [effect(Change::Deleted, None, None, None)]);
        assert_eq!(effects_of("lans/prod", Some(&lan(&[])), Some(&lan(&[]))), []);
    }
}
