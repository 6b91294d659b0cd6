//! `[template.NAME]` and `[profile.NAME]`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{Application, Labels, Name, OnServerLoss, ResourceKind, TemplateMode};
use twinrail_proto::grpc::convert::{ApplicationFields, reference, write_application};
use twinrail_proto::grpc::v1;

use super::application::{self, Mount, read_mounts, write_mounts};
use super::{Pool, Vhba, Vnic, each, is_default, own_or_none, read};
use crate::failure::Failure;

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
        let Self { mode: _, vnic: _, vhba: _, mount, service, on_server_loss, spare_label, vm } = self;
        Application {
            mounts: read_mounts(mount),
            service: service.clone(),
            on_server_loss: *on_server_loss,
            spare_labels: spare_label.clone(),
            vm: *vm,
        }
    }

    pub fn message(&self) -> Result<v1::Template, String> {
        let mode = match self.mode {
            TemplateMode::Initial => v1::TemplateMode::Initial,
            TemplateMode::Updating => v1::TemplateMode::Updating,
        };
        let ApplicationFields { mounts, service, on_server_loss, spare_labels, vm } =
            write_application(&self.application());
        Ok(v1::Template {
            name: String::new(),
            mode: mode.into(),
            vnics: messages("vnic", &self.vnic, Vnic::template)?,
            vhbas: messages("vhba", &self.vhba, Vhba::template)?,
            mounts,
            service,
            on_server_loss,
            spare_labels,
            vm,
            etag: String::new(),
            create_time: None,
            update_time: None,
        })
    }

    pub fn describe(template: &v1::Template) -> Result<Self, Failure> {
        let v1::Template {
            name: _,
            mode: _,
            vnics,
            vhbas,
            mounts,
            service,
            on_server_loss,
            spare_labels,
            vm,
            etag: _,
            create_time: _,
            update_time: _,
        } = template.clone();
        let mode = match template.mode() {
            v1::TemplateMode::Unspecified | v1::TemplateMode::Initial => TemplateMode::Initial,
            v1::TemplateMode::Updating => TemplateMode::Updating,
        };
        let fields = ApplicationFields { mounts, service, on_server_loss, spare_labels, vm };
        let Application { mounts, service, on_server_loss, spare_labels, vm } = application::describe(fields)?;
        Ok(Self {
            mode,
            vnic: each(&vnics, |(name, it)| Ok((read(name)?, Vnic::describe_template(it)?)))?,
            vhba: each(&vhbas, |(name, it)| Ok((read(name)?, Vhba::describe_template(it)?)))?,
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
        let Self { template: _, vnic: _, vhba: _, mount, service, on_server_loss, spare_label, vm } = self;
        Application {
            mounts: read_mounts(mount),
            service: service.clone(),
            on_server_loss: on_server_loss.unwrap_or_default(),
            spare_labels: spare_label.clone(),
            vm: *vm,
        }
    }

    pub fn with_application(self, application: Application) -> Self {
        let Application { mounts, service, on_server_loss, spare_labels, vm } = application;
        Self {
            template: self.template,
            vnic: self.vnic,
            vhba: self.vhba,
            mount: write_mounts(mounts),
            service,
            on_server_loss: Some(on_server_loss).filter(|it| !is_default(it)),
            spare_label: spare_labels,
            vm,
        }
    }

    pub fn message(&self) -> Result<v1::Profile, String> {
        let ApplicationFields { mounts, service, on_server_loss, spare_labels, vm } =
            write_application(&self.application());
        Ok(v1::Profile {
            name: String::new(),
            template: reference(ResourceKind::Template, self.template.as_ref()),
            vnics: messages("vnic", self.vnic.iter().flatten(), Vnic::message)?,
            vhbas: messages("vhba", self.vhba.iter().flatten(), Vhba::message)?,
            mounts,
            service,
            on_server_loss,
            spare_labels,
            vm,
            binding: None,
            application: None,
            last_move: None,
            etag: String::new(),
            create_time: None,
            update_time: None,
        })
    }

    pub fn describe(profile: &v1::Profile, pools: &BTreeMap<Name, Pool>) -> Result<Self, Failure> {
        let v1::Profile {
            name: _,
            template,
            vnics,
            vhbas,
            mounts,
            service,
            on_server_loss,
            spare_labels,
            vm,
            binding: _,
            application: _,
            last_move: _,
            etag: _,
            create_time: _,
            update_time: _,
        } = profile.clone();
        let fields = ApplicationFields { mounts, service, on_server_loss, spare_labels, vm };
        let mut entry = Self::default().with_application(application::describe(fields)?);
        entry.template = own_or_none(&template)?;
        entry.vnic = Some(each(&vnics, |(name, it)| Ok((read(name)?, Vnic::describe(it, pools)?)))?);
        entry.vhba = Some(each(&vhbas, |(name, it)| Ok((read(name)?, Vhba::describe(it, pools)?)))?);
        Ok(entry)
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
