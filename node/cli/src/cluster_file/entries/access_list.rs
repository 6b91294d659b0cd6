//! `[access_list.NAME]`.

use serde::{Deserialize, Deserializer, Serialize};
use twinrail_proto::domain::{AccessRule, AccessRules};
use twinrail_proto::grpc::v1;

use super::{each, is_default, read};
use crate::failure::Failure;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct AccessList {
    #[serde(skip_serializing_if = "is_default", deserialize_with = "super::description")]
    pub description: String,
    #[serde(skip_serializing_if = "is_default", deserialize_with = "rules")]
    pub rule: Vec<AccessRule>,
}

fn rules<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<AccessRule>, D::Error> {
    Ok(Vec::deserialize(from)?.into_iter().flat_map(|AccessRules(rules)| rules).collect())
}

impl AccessList {
    pub fn message(&self) -> v1::AccessList {
        let Self { description, rule } = self;
        v1::AccessList {
            name: String::new(),
            rules: rule.iter().map(ToString::to_string).collect(),
            etag: String::new(),
            create_time: None,
            update_time: None,
            description: description.clone(),
        }
    }

    pub fn describe(list: &v1::AccessList) -> Result<Self, Failure> {
        let v1::AccessList { name: _, rules, etag: _, create_time: _, update_time: _, description } = list;
        Ok(Self { description: description.clone(), rule: each(rules, |rule| read(rule))? })
    }
}
