//! `[template.NAME]` and `[profile.NAME]`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{
    Application, Labels, Memory, Name, OnFailure, OnServerLoss, Priority, ProfileNames, QuorumGrace, ResourceKind,
    RestartLimit, Settings, StatedSettings, TemplateMode,
};
use twinrail_proto::grpc::convert::{HasApplication, reference, write_application};
use twinrail_proto::grpc::v1;
use twinrail_proto::settings_table;

use super::application::{self, InFile, Mount, read_mounts, write_mounts};
use super::{Pool, Vhba, Vnic, each, is_default, own_or_none, read};
use crate::failure::Failure;

/// Defines an entry with an optional key for each setting after its own keys. With `#[serde(flatten)]`, errors would
/// lose their line numbers and the list of valid keys.
macro_rules! entry {
    (
        ($(#[$comment:meta])* pub struct $Entry:ident { $($own_keys:tt)* })
        $($(#[$attribute:meta])* $name:ident: $type:ty => $api:ident,)*
    ) => {
        $(#[$comment])*
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
        #[serde(deny_unknown_fields, default)]
        pub struct $Entry {
            $($own_keys)*
            $(#[serde(skip_serializing_if = "is_default")] pub $name: Option<<$type as InFile>::Value>,)*
        }

        impl $Entry {
            pub fn stated(&self) -> StatedSettings {
                StatedSettings { $($name: self.$name.clone().map(InFile::from_file),)* }
            }

            fn stating(self, stated: StatedSettings) -> Self {
                Self { $($name: stated.$name.and_then(InFile::into_file),)* ..self }
            }
        }
    };
}

settings_table!(entry!(
    pub struct Template {
        #[serde(skip_serializing_if = "is_default", deserialize_with = "super::description")]
        pub description: String,
        #[serde(skip_serializing_if = "is_default")]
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
));

impl Template {
    /// A copied template without adapters.
    pub fn of_application(application: Application) -> Self {
        let Application { mounts, service, on_server_loss, spare_labels, vm, settings } = application;
        let mount = write_mounts(mounts);
        Self { mount, service, on_server_loss, spare_label: spare_labels, vm, ..Self::default() }
            .stating(settings.stated())
    }

    /// A template inherits nothing, so a stated default such as `maintenance = false` is the same as an omitted key.
    pub fn without_stated_defaults(self) -> Self {
        let settings = self.stated().over(Settings::default());
        self.stating(settings.stated())
    }

    pub fn application(&self) -> Application {
        Application {
            mounts: read_mounts(&self.mount),
            service: self.service.clone(),
            on_server_loss: self.on_server_loss,
            spare_labels: self.spare_label.clone(),
            vm: self.vm,
            settings: self.stated().over(Settings::default()),
        }
    }

    pub fn message(&self) -> Result<v1::Template, String> {
        let mode = match self.mode {
            TemplateMode::Initial => v1::TemplateMode::Initial,
            TemplateMode::Updating => v1::TemplateMode::Updating,
        };
        let template = v1::Template {
            mode: mode.into(),
            vnics: messages("vnic", &self.vnic, Vnic::template)?,
            vhbas: messages("vhba", &self.vhba, Vhba::template)?,
            description: self.description.clone(),
            ..Default::default()
        };
        Ok(template.with_application(write_application(&self.application())))
    }

    pub fn describe(template: &v1::Template) -> Result<Self, Failure> {
        let mode = match template.mode() {
            v1::TemplateMode::Unspecified | v1::TemplateMode::Initial => TemplateMode::Initial,
            v1::TemplateMode::Updating => TemplateMode::Updating,
        };
        Ok(Self {
            description: template.description.clone(),
            mode,
            vnic: each(&template.vnics, |(name, vnic)| Ok((read(name)?, Vnic::describe_template(vnic)?)))?,
            vhba: each(&template.vhbas, |(name, vhba)| Ok((read(name)?, Vhba::describe_template(vhba)?)))?,
            ..Self::of_application(application::describe(template)?)
        })
    }
}

settings_table!(entry!(
    /// A new profile gets the adapters listed here, or those of its template if both lists are `None`.
    pub struct Profile {
        #[serde(skip_serializing_if = "is_default", deserialize_with = "super::description")]
        pub description: String,
        #[serde(skip_serializing_if = "is_default")]
        pub template: Option<Name>,
        /// The server for a profile that has never been deployed. It is not exported.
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
    }
));

impl Profile {
    pub fn application(&self) -> Application {
        Application {
            mounts: read_mounts(&self.mount),
            service: self.service.clone(),
            on_server_loss: self.on_server_loss.unwrap_or_default(),
            spare_labels: self.spare_label.clone(),
            vm: self.vm,
            settings: self.stated().over(Settings::default()),
        }
    }

    pub fn with_application(self, application: Application) -> Self {
        let Application { mounts, service, on_server_loss, spare_labels, vm, settings } = application;
        let mount = write_mounts(mounts);
        let on_server_loss = Some(on_server_loss).filter(|action| !is_default(action));
        Self { mount, service, on_server_loss, spare_label: spare_labels, vm, ..self }.stating(settings.stated())
    }

    pub fn message(&self) -> Result<v1::Profile, String> {
        let profile = v1::Profile {
            template: reference(ResourceKind::Template, self.template.as_ref()),
            vnics: messages("vnic", self.vnic.iter().flatten(), Vnic::message)?,
            vhbas: messages("vhba", self.vhba.iter().flatten(), Vhba::message)?,
            description: self.description.clone(),
            ..Default::default()
        };
        Ok(profile.with_application(write_application(&self.application())))
    }

    pub fn describe(profile: &v1::Profile, pools: &BTreeMap<Name, Pool>) -> Result<Self, Failure> {
        let entry = Self {
            description: profile.description.clone(),
            template: own_or_none(&profile.template)?,
            vnic: Some(each(&profile.vnics, |(name, vnic)| Ok((read(name)?, Vnic::describe(vnic, pools)?)))?),
            vhba: Some(each(&profile.vhbas, |(name, vhba)| Ok((read(name)?, Vhba::describe(vhba, pools)?)))?),
            ..Self::default()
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
