//! `access-list`: stateless packet filters.

use std::time::SystemTime;

use clap::Args;
use comfy_table::Table;
use twinrail_proto::domain::{AccessRule, AccessRules};
use twinrail_proto::grpc::v1;

use super::description::{DescriptionOption, description_fact};
use super::stamp_facts;
use super::verbs::{Change, Content, ResourceCommands};
use crate::failure::Failure;
use crate::output::{Readable, table};
use crate::text::{age, short};

impl ResourceCommands for v1::AccessList {
    type Create = AccessListContent;
    type Update = Change<AccessListContent>;
    const NOUN: &str = "access list";
    const ABOUT_LIST: &str = "List access lists";
    const ABOUT_CREATE: &str = "Create an access list";
    const ABOUT_UPDATE: &str = "Change the rules of an access list, for all vNICs that use it";
    const ABOUT_RENAME: &str = "Rename an access list and update all references to it";
    const ABOUT_DELETE: &str = "Delete an unused access list";
}

#[derive(Args, Debug)]
pub struct AccessListContent {
    /// A rule, such as 'allow in tcp from 10.0.0.0/8 port 443' (repeatable, up to 64). Replaces all current rules.
    ///
    /// A rule is `allow|deny in|out [PROTOCOL] [from|to PREFIX] [port N-M] [source-port N-M] [established]`. The first
    /// rule that matches a packet decides, and a packet that matches none is dropped. `port 80,443` makes two rules.
    #[arg(long)]
    rule: Option<Vec<String>>,
    /// Add a rule, and keep the others (repeatable). A `deny` rule goes first, and an `allow` rule last.
    #[arg(long, value_name = "RULE", conflicts_with = "rule")]
    add_rule: Vec<AccessRules>,
    /// Put the added rules before this rule instead.
    #[arg(long, value_name = "RULE", requires = "add_rule")]
    before: Option<AccessRule>,
    /// Remove a rule, and keep the others (repeatable).
    #[arg(long, value_name = "RULE", conflicts_with = "rule")]
    remove_rule: Vec<AccessRules>,
    #[command(flatten)]
    description: DescriptionOption,
}

impl Content for AccessListContent {
    type Message = v1::AccessList;

    fn write_into(self, list: &mut v1::AccessList) -> Result<(), Failure> {
        self.description.write_into(&mut list.description);
        if let Some(rules) = self.rule {
            list.rules = rules;
        }
        for rule in self.remove_rule.iter().flat_map(|AccessRules(rules)| rules) {
            position(list, rule)?;
            list.rules.retain(|present| *present != rule.to_string());
        }
        self.add_rule
            .iter()
            .flat_map(|AccessRules(rules)| rules)
            .try_for_each(|rule| add(list, rule, self.before.as_ref()))
    }
}

/// A rule that the list already has stays where it is, unless a place is given.
fn add(list: &mut v1::AccessList, rule: &AccessRule, before: Option<&AccessRule>) -> Result<(), Failure> {
    let text = rule.to_string();
    let index = match before {
        Some(next) => {
            list.rules.retain(|present| *present != text);
            position(list, next)?
        }
        None if list.rules.contains(&text) => return Ok(()),
        None if rule.allows => list.rules.len(),
        None => 0,
    };
    list.rules.insert(index, text);
    Ok(())
}

fn position(list: &v1::AccessList, rule: &AccessRule) -> Result<usize, Failure> {
    let missing = || {
        Failure::Stopped(format!(
            "the access list has no rule `{rule}`; see `twinrail access-list show {}`",
            short(&list.name)
        ))
    };
    list.rules.iter().position(|present| *present == rule.to_string()).ok_or_else(missing)
}

impl Readable for v1::AccessList {
    const HEADINGS: &'static [&'static str] = &["NAME", "RULES", "AGE"];

    fn row(&self, now: SystemTime) -> Vec<String> {
        vec![short(&self.name), self.rules.len().to_string(), age(self.create_time.as_ref(), now)]
    }

    fn facts(&self, now: SystemTime) -> Vec<(&'static str, String)> {
        let mut facts = vec![("name", short(&self.name))];
        facts.extend(description_fact(&self.description));
        facts.extend(stamp_facts(self.create_time.as_ref(), self.update_time.as_ref(), &self.etag, now));
        facts
    }

    fn parts(&self, _now: SystemTime) -> Vec<(&'static str, Table)> {
        let rules = self.rules.iter().map(|rule| vec![rule_text(rule)]).chain([vec![rule_text("")]]);
        vec![("rules", table(&["RULE"], rules))]
    }
}

/// The API uses the empty rule for the packets that match no other.
pub fn rule_text(rule: &str) -> String {
    if rule.is_empty() { "(deny the rest)" } else { rule }.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_added_rule_goes_where_it_has_an_effect() {
        for (rule, before, expected) in [
            ("allow out", None, Some("deny in udp, allow in, allow out")),
            ("deny in tcp", None, Some("deny in tcp, deny in udp, allow in")),
            ("ALLOW  in any", None, Some("deny in udp, allow in")),
            ("allow in", Some("deny in 17"), Some("allow in, deny in udp")),
            ("allow out", Some("deny out"), None),
        ] {
            let mut list =
                v1::AccessList { rules: vec!["deny in udp".into(), "allow in".into()], ..Default::default() };
            let result = add(&mut list, &rule.parse().unwrap(), before.map(|text| text.parse().unwrap()).as_ref());
            assert_eq!(result.ok().map(|()| list.rules.join(", ")).as_deref(), expected, "{rule}");
        }
    }
}
