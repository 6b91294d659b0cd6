//! `[template.NAME]` and `[profile.NAME]`.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{
    Application, Labels, Memory, Name, OnFailure, OnServerLoss, Priority, Recovery, ResourceKind, TemplateMode,
};
use twinrail_proto::grpc::convert::{ApplicationFields, reference, write_application};
use twinrail_proto::grpc::v1;

use super::application::{self, Mount, read_mounts, write_mounts};
use super::{Pool, Vhba, Vnic, each, is_default, own_or_none, read};
use crate::cluster_file::values::{Grace, RestartLimit};
use crate::failure::Failure;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Template {
    #[serde(skip_serializing_if = "is_default", deserialize_with = "super::description")]
    pub description: String,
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
    #[serde(skip_serializing_if = "is_default")]
    pub on_failure: Option<OnFailure>,
    #[serde(skip_serializing_if = "is_default")]
    pub max_restarts: RestartLimit,
    #[serde(skip_serializing_if = "is_default")]
    pub apart: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub spare_old_server: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub maintenance: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub quorum_grace: Option<Grace>,
    #[serde(skip_serializing_if = "is_default")]
    pub after: BTreeSet<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub memory: Memory,
    #[serde(skip_serializing_if = "is_default")]
    pub priority: Priority,
}

fn is_initial(mode: &TemplateMode) -> bool {
    *mode == TemplateMode::Initial
}

impl Default for Template {
    fn default() -> Self {
        Self::of_application(Application::default())
    }
}

impl Template {
    /// A copied template without adapters.
    pub fn of_application(application: Application) -> Self {
        let Application { mounts, service, on_server_loss, spare_labels, vm, recovery } = application;
        let Recovery {
            on_failure,
            max_restarts,
            apart,
            spare_old_server,
            maintenance,
            quorum_grace,
            after,
            memory,
            priority,
        } = recovery;
        Self {
            description: String::new(),
            mode: TemplateMode::Initial,
            vnic: BTreeMap::new(),
            vhba: BTreeMap::new(),
            mount: write_mounts(mounts),
            service,
            on_server_loss,
            spare_label: spare_labels,
            vm,
            on_failure: Some(on_failure).filter(|action| !is_default(action)),
            max_restarts: RestartLimit(max_restarts.unwrap_or_default()),
            apart,
            spare_old_server,
            maintenance,
            quorum_grace: quorum_grace.map(Grace),
            after,
            memory,
            priority,
        }
    }

    pub fn application(&self) -> Application {
        let Self {
            description: _,
            mode: _,
            vnic: _,
            vhba: _,
            mount,
            service,
            on_server_loss,
            spare_label,
            vm,
            on_failure,
            max_restarts,
            apart,
            spare_old_server,
            maintenance,
            quorum_grace,
            after,
            memory,
            priority,
        } = self;
        Application {
            mounts: read_mounts(mount),
            service: service.clone(),
            on_server_loss: *on_server_loss,
            spare_labels: spare_label.clone(),
            vm: *vm,
            recovery: Recovery {
                on_failure: on_failure.unwrap_or_default(),
                max_restarts: max_restarts.get(),
                apart: apart.clone(),
                spare_old_server: *spare_old_server,
                maintenance: *maintenance,
                quorum_grace: quorum_grace.map(|Grace(grace)| grace),
                after: after.clone(),
                memory: *memory,
                priority: *priority,
            },
        }
    }

    pub fn message(&self) -> Result<v1::Template, String> {
        let mode = match self.mode {
            TemplateMode::Initial => v1::TemplateMode::Initial,
            TemplateMode::Updating => v1::TemplateMode::Updating,
        };
        let ApplicationFields {
            mounts,
            service,
            on_server_loss,
            spare_labels,
            vm,
            on_failure,
            max_restarts,
            apart,
            spare_old_server,
            maintenance,
            quorum_grace,
            after,
            memory_bytes,
            priority,
        } = write_application(&self.application());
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
            on_failure,
            max_restarts,
            apart,
            spare_old_server,
            maintenance,
            quorum_grace,
            after,
            memory_bytes,
            priority,
            etag: String::new(),
            create_time: None,
            update_time: None,
            description: self.description.clone(),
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
            on_failure,
            max_restarts,
            apart,
            spare_old_server,
            maintenance,
            quorum_grace,
            after,
            memory_bytes,
            priority,
            etag: _,
            create_time: _,
            update_time: _,
            description,
        } = template.clone();
        let mode = match template.mode() {
            v1::TemplateMode::Unspecified | v1::TemplateMode::Initial => TemplateMode::Initial,
            v1::TemplateMode::Updating => TemplateMode::Updating,
        };
        let fields = ApplicationFields {
            mounts,
            service,
            on_server_loss,
            spare_labels,
            vm,
            on_failure,
            max_restarts,
            apart,
            spare_old_server,
            maintenance,
            quorum_grace,
            after,
            memory_bytes,
            priority,
        };
        Ok(Self {
            description,
            mode,
            vnic: each(&vnics, |(name, it)| Ok((read(name)?, Vnic::describe_template(it)?)))?,
            vhba: each(&vhbas, |(name, it)| Ok((read(name)?, Vhba::describe_template(it)?)))?,
            ..Self::of_application(application::describe(fields)?)
        })
    }
}

/// A new profile gets the adapters listed here, or those of its template if both lists are `None`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Profile {
    #[serde(skip_serializing_if = "is_default", deserialize_with = "super::description")]
    pub description: String,
    #[serde(skip_serializing_if = "is_default")]
    pub template: Option<Name>,
    /// The server for a profile that is not deployed. It is not exported.
    #[serde(skip_serializing_if = "is_default")]
    pub deploy_to: Option<Name>,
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
    #[serde(skip_serializing_if = "is_default")]
    pub on_failure: Option<OnFailure>,
    #[serde(skip_serializing_if = "is_default")]
    pub max_restarts: Option<RestartLimit>,
    #[serde(skip_serializing_if = "is_default")]
    pub apart: Option<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub spare_old_server: Option<bool>,
    #[serde(skip_serializing_if = "is_default")]
    pub maintenance: Option<bool>,
    #[serde(skip_serializing_if = "is_default")]
    pub quorum_grace: Option<Grace>,
    #[serde(skip_serializing_if = "is_default")]
    pub after: BTreeSet<Name>,
    #[serde(skip_serializing_if = "is_default")]
    pub memory: Option<Memory>,
    #[serde(skip_serializing_if = "is_default")]
    pub priority: Option<Priority>,
}

impl Profile {
    pub fn application(&self) -> Application {
        let Self {
            deploy_to: _,
            description: _,
            template: _,
            vnic: _,
            vhba: _,
            mount,
            service,
            on_server_loss,
            spare_label,
            vm,
            on_failure,
            max_restarts,
            apart,
            spare_old_server,
            maintenance,
            quorum_grace,
            after,
            memory,
            priority,
        } = self;
        Application {
            mounts: read_mounts(mount),
            service: service.clone(),
            on_server_loss: on_server_loss.unwrap_or_default(),
            spare_labels: spare_label.clone(),
            vm: *vm,
            recovery: Recovery {
                on_failure: on_failure.unwrap_or_default(),
                max_restarts: max_restarts.and_then(RestartLimit::get),
                apart: apart.clone(),
                spare_old_server: spare_old_server.unwrap_or_default(),
                maintenance: maintenance.unwrap_or_default(),
                quorum_grace: quorum_grace.map(|Grace(grace)| grace),
                after: after.clone(),
                memory: memory.unwrap_or_default(),
                priority: priority.unwrap_or_default(),
            },
        }
    }

    pub fn with_application(self, application: Application) -> Self {
        let Application { mounts, service, on_server_loss, spare_labels, vm, recovery } = application;
        let Recovery {
            on_failure,
            max_restarts,
            apart,
            spare_old_server,
            maintenance,
            quorum_grace,
            after,
            memory,
            priority,
        } = recovery;
        Self {
            deploy_to: self.deploy_to,
            description: self.description,
            template: self.template,
            vnic: self.vnic,
            vhba: self.vhba,
            mount: write_mounts(mounts),
            service,
            on_server_loss: Some(on_server_loss).filter(|it| !is_default(it)),
            spare_label: spare_labels,
            vm,
            on_failure: Some(on_failure).filter(|action| !is_default(action)),
            max_restarts: max_restarts.map(RestartLimit),
            apart,
            spare_old_server: spare_old_server.then_some(true),
            maintenance: maintenance.then_some(true),
            quorum_grace: quorum_grace.map(Grace),
            after,
            memory: Some(memory).filter(|memory| !memory.is_none()),
            priority: Some(priority).filter(|priority| !priority.is_normal()),
        }
    }

    pub fn message(&self) -> Result<v1::Profile, String> {
        let ApplicationFields {
            mounts,
            service,
            on_server_loss,
            spare_labels,
            vm,
            on_failure,
            max_restarts,
            apart,
            spare_old_server,
            maintenance,
            quorum_grace,
            after,
            memory_bytes,
            priority,
        } = write_application(&self.application());
        Ok(v1::Profile {
            name: String::new(),
            local_name: String::new(),
            template: reference(ResourceKind::Template, self.template.as_ref()),
            vnics: messages("vnic", self.vnic.iter().flatten(), Vnic::message)?,
            vhbas: messages("vhba", self.vhba.iter().flatten(), Vhba::message)?,
            mounts,
            service,
            on_server_loss,
            spare_labels,
            vm,
            on_failure,
            max_restarts,
            apart,
            spare_old_server,
            maintenance,
            quorum_grace,
            after,
            memory_bytes,
            priority,
            stopped: false,
            binding: None,
            application: None,
            last_move: None,
            etag: String::new(),
            create_time: None,
            update_time: None,
            description: self.description.clone(),
            outage: None,
        })
    }

    pub fn describe(profile: &v1::Profile, pools: &BTreeMap<Name, Pool>) -> Result<Self, Failure> {
        let v1::Profile {
            local_name: _,
            name: _,
            template,
            vnics,
            vhbas,
            mounts,
            service,
            on_server_loss,
            spare_labels,
            vm,
            on_failure,
            max_restarts,
            apart,
            spare_old_server,
            maintenance,
            quorum_grace,
            after,
            memory_bytes,
            priority,
            stopped: _,
            binding: _,
            application: _,
            last_move: _,
            etag: _,
            create_time: _,
            update_time: _,
            description,
            outage: _,
        } = profile.clone();
        let fields = ApplicationFields {
            mounts,
            service,
            on_server_loss,
            spare_labels,
            vm,
            on_failure,
            max_restarts,
            apart,
            spare_old_server,
            maintenance,
            quorum_grace,
            after,
            memory_bytes,
            priority,
        };
        let mut entry = Self::default().with_application(application::describe(fields)?);
        entry.description = description;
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
