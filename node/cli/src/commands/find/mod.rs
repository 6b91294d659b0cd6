//! `find`: searches all fields of the resources for an address, so that a new field is covered without a change here.

mod identifier;

use clap::Args;
use serde::Serialize;
use serde_json::{Value, json};
use twinrail_proto::grpc::json::to_json;

use self::identifier::{Identifier, meanings};
use crate::Format;
use crate::failure::Failure;
use crate::output::{print_json, render, say, table};
use crate::session::{Session, list_all};
use crate::text::short;

/// These only repeat another field, or mention addresses in a sentence.
const IGNORED: [&str; 7] = ["fixedMac", "fixedWwns", "initiatorName", "text", "problem", "problems", "description"];

#[derive(Args, Debug)]
pub struct Find {
    /// The address, in any common notation.
    #[arg(value_parser = address)]
    address: String,
}

#[derive(Clone, Default, Serialize)]
struct Match {
    resource: String,
    field: String,
    value: String,
    server: String,
    home: String,
}

fn address(text: &str) -> Result<String, &'static str> {
    let expected = "expected a whole MAC address, WWN, iSCSI initiator name or IP address";
    if meanings(text).is_empty() { Err(expected) } else { Ok(text.trim().to_owned()) }
}

impl Find {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        let wanted = meanings(&self.address);
        let matches = search(&resources(session).await?.into(), &wanted, &Match::default());
        if matches.is_empty() {
            return Err(Failure::Stopped(format!("no resource has the address {}", self.address)));
        }
        let row =
            |Match { resource, field, value, server, home }| vec![resource, field, value, short(&server), short(&home)];
        match session.format() {
            Format::Json => print_json(&json!(matches)),
            Format::Table => {
                say(render(&table(&["RESOURCE", "FIELD", "VALUE", "SERVER", "HOME"], matches.into_iter().map(row))))
            }
        }
        Ok(())
    }
}

async fn resources(session: &Session) -> Result<Vec<Value>, Failure> {
    let mut all = Vec::new();
    macro_rules! add {
        ($client:ident.$method:ident($Request:ident)) => {
            let listed = list_all!(session, $client.$method($Request { stale_ok: session.stale_ok() }), $client);
            all.extend(listed.iter().map(to_json));
        };
    }
    add!(profiles.list_profiles(ListProfilesRequest));
    add!(servers.list_servers(ListServersRequest));
    add!(directors.list_directors(ListDirectorsRequest));
    add!(lans.list_lans(ListLansRequest));
    add!(sans.list_sans(ListSansRequest));
    add!(templates.list_templates(ListTemplatesRequest));
    add!(access_lists.list_access_lists(ListAccessListsRequest));
    add!(pools.list_pools(ListPoolsRequest));
    Ok(all)
}

/// `place` describes where `value` is.
fn search(value: &Value, wanted: &[Identifier], place: &Match) -> Vec<Match> {
    if let Some(value) = matching_text(value, wanted) {
        return vec![Match { value, ..place.clone() }];
    }
    match value {
        Value::Array(items) => items.iter().flat_map(|item| search(item, wanted, place)).collect(),
        Value::Object(fields) => {
            let place = place.within(value);
            let search_field = |(key, field): (&String, &Value)| {
                let path = if place.field.is_empty() { key.clone() } else { format!("{}.{key}", place.field) };
                search(field, wanted, &Match { field: path, ..place.clone() })
            };
            fields.iter().filter(|(key, _)| !IGNORED.contains(&key.as_str())).flat_map(search_field).collect()
        }
        _ => Vec::new(),
    }
}

/// A string with the address as one of its words, or a range that contains it.
fn matching_text(value: &Value, wanted: &[Identifier]) -> Option<String> {
    if let Some(text) = value.as_str() {
        let mut found = text.split([' ', ',', '/', '=', '@']).flat_map(meanings);
        return found.any(|identifier| wanted.contains(&identifier)).then(|| text.to_owned());
    }
    let (first, last) = value["first"].as_str().zip(value["last"].as_str())?;
    let range = *meanings(first).first()?..=*meanings(last).first()?;
    wanted.iter().any(|identifier| range.contains(identifier)).then(|| format!("{first}-{last}"))
}

impl Match {
    /// The place of an object's fields. An adapter is a resource within its profile.
    fn within(&self, object: &Value) -> Self {
        let Some(name) = object["name"].as_str().filter(|name| name.contains('/')) else { return self.clone() };
        Self {
            resource: name.to_owned(),
            server: object["binding"]["server"].as_str().unwrap_or(&self.server).to_owned(),
            home: object["home"]["director"].as_str().unwrap_or_default().to_owned(),
            ..Self::default()
        }
    }
}
