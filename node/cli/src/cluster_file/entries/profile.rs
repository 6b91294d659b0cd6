//! `[template.NAME]` and `[profile.NAME]`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{Application, Labels, Name, OnServerLoss, ResourceKind, TemplateMode};
use twinrail_proto::grpc::convert::{reference, write_application};
use twinrail_proto::grpc::v1;

use super::application::{self, Mount, read_mounts, write_mounts};
use super::{Pool, Vhba, Vnic, each, is_default, own_or_none, read};
use crate::failure::Failure;
use crate::noun::HasApplication;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Template {
    #[serde(skip_serializing_if = "is_initial")]
    pub mode: TemplateMode,
    #[serde(skip_serializing_if = "is_default")]
    pub vnic: BTreeMap<Name, Vnic>,
    #[serde(skip_serializing_if = "is_default")]
    pub vhba: BTreeMap<Name, Vhba>,
    #[serde(skip_serializing_if = "is_default")]
    pub mount: BTreeMap<Name, Mount>,
    #[serde(skip_serializing_if = "is_default")]
    pub service: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub on_server_loss: OnServerLoss,
    #[serde(skip_serializing_if = "is_default")]
    pub spare_label: Labels,
    #[serde(skip_serializing_if = "is_default")]
    pub vm: bool,
}

fn is_initial(mode: &TemplateMode) -> bool {
    *mode == TemplateMode::Initial
}

impl Default for Template {
    fn default() -> Self {
        let (vnic, vhba, mount, service, on_server_loss, spare_label, vm) = Default::default();
        Self { mode: TemplateMode::Initial, vnic, vhba, mount, service, on_server_loss, spare_label, vm }
    }
}

impl Template {
    pub fn application(&self) -> Application {
        let (service, spare_labels) = (self.service.clone(), self.spare_label.clone());
        Application {
            mounts: read_mounts(&self.mount),
            service,
            on_server_loss: self.on_server_loss,
            spare_labels,
            vm: self.vm,
        }
    }

    pub fn message(&self) -> Result<v1::Template, String> {
        let mode = match self.mode {
            TemplateMode::Initial => v1::TemplateMode::Initial,
            TemplateMode::Updating => v1::TemplateMode::Updating,
        };
        let vnics = messages("vnic", &self.vnic, Vnic::template)?;
        let vhbas = messages("vhba", &self.vhba, Vhba::template)?;
        let template = v1::Template { mode: mode.into(), vnics, vhbas, ..Default::default() };
        Ok(template.with_application(write_application(&self.application())))
    }

    pub fn describe(template: &v1::Template) -> Result<Self, Failure> {
        let updating = template.mode() == v1::TemplateMode::Updating;
        let Application { mounts, service, on_server_loss, spare_labels, vm } = application::describe(template)?;
        Ok(Self {
            mode: if updating { TemplateMode::Updating } else { TemplateMode::Initial },
            vnic: each(&template.vnics, |(name, it)| Ok((read(name)?, Vnic::describe_template(it)?)))?,
            vhba: each(&template.vhbas, |(name, it)| Ok((read(name)?, Vhba::describe_template(it)?)))?,
            mount: write_mounts(mounts),
            service,
            on_server_loss,
            spare_label: spare_labels,
            vm,
        })
    }
}

/// A new profile gets the adapters listed here, or those of its template if both lists are `None`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Profile {
    #[serde(skip_serializing_if = "is_default")]
    pub template: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub vnic: Option<BTreeMap<Name, Vnic>>,
    #[serde(skip_serializing_if = "is_default")]
    pub vhba: Option<BTreeMap<Name, Vhba>>,
    #[serde(skip_serializing_if = "is_default")]
    pub mount: BTreeMap<Name, Mount>,
    #[serde(skip_serializing_if = "is_default")]
    pub service: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub on_server_loss: Option<OnServerLoss>,
    #[serde(skip_serializing_if = "is_default")]
    pub spare_label: Labels,
    #[serde(skip_serializing_if = "is_default")]
    pub vm: bool,
}

impl Profile {
    pub fn application(&self) -> Application {
        let (service, spare_labels) = (self.service.clone(), self.spare_label.clone());
        let on_server_loss = self.on_server_loss.unwrap_or_default();
        Application { mounts: read_mounts(&self.mount), service, on_server_loss, spare_labels, vm: self.vm }
    }

    pub fn with_application(self, application: Application) -> Self {
        let Application { mounts, service, on_server_loss, spare_labels, vm } = application;
        let on_server_loss = Some(on_server_loss).filter(|it| !is_default(it));
        Self { mount: write_mounts(mounts), service, on_server_loss, spare_label: spare_labels, vm, ..self }
    }

    pub fn message(&self) -> Result<v1::Profile, String> {
        let template = reference(ResourceKind::Template, self.template.as_ref());
        let vnics = messages("vnic", self.vnic.iter().flatten(), Vnic::message)?;
        let vhbas = messages("vhba", self.vhba.iter().flatten(), Vhba::message)?;
        let profile = v1::Profile { template, vnics, vhbas, ..Default::default() };
        Ok(profile.with_application(write_application(&self.application())))
    }

    pub fn describe(profile: &v1::Profile, pools: &BTreeMap<Name, Pool>) -> Result<Self, Failure> {
        let entry = Self {
            template: own_or_none(&profile.template)?,
            vnic: Some(each(&profile.vnics, |(name, it)| Ok((read(name)?, Vnic::describe(it, pools)?)))?),
            vhba: Some(each(&profile.vhbas, |(name, it)| Ok((read(name)?, Vhba::describe(it, pools)?)))?),
            ..Default::default()
        };
        Ok(entry.with_application(application::describe(profile)?))
    }
}

/// The messages of these adapters by name. An error names the adapter.
fn messages<'a, A: 'a, M>(
    noun: &str,
    adapters: impl IntoIterator<Item = (&'a Name, &'a A)>,
    message: fn(&A) -> Result<M, String>,
) -> Result<BTreeMap<String, M>, String> {
    let place = |name: &Name, problem| format!("{noun}.{name}: {problem}");
    adapters
        .into_iter()
        .map(|(name, it)| Ok((name.to_string(), message(it).map_err(|why| place(name, why))?)))
        .collect()
}
