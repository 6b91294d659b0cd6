//! `access-list`: stateless packet filters.

use std::time::SystemTime;

use clap::Args;
use comfy_table::Table;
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
    const ABOUT_UPDATE: &str = "Replace the rules of an access list, for all vNICs that use it";
    const ABOUT_RENAME: &str = "Rename an access list and update all references to it";
    const ABOUT_DELETE: &str = "Delete an unused access list";
}

#[derive(Args, Debug)]
pub struct AccessListContent {
    /// A rule, such as 'allow in tcp from 10.0.0.0/8 port 443' (repeatable, up to 64). Replaces all current rules.
    ///
    /// A rule is `allow|deny in|out [PROTOCOL] [from|to PREFIX] [port N-M] [source-port N-M] [established]`. The first
    /// rule that matches a packet decides, and a packet that matches none is dropped.
    #[arg(long)]
    rule: Option<Vec<String>>,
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
        Ok(())
    }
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
