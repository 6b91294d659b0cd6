//! `template`: the templates of profiles.

use std::time::SystemTime;

use clap::{Args, ValueEnum};
use comfy_table::Table;
use twinrail_proto::grpc::update::changes;
use twinrail_proto::grpc::v1;

use super::application::{ApplicationOptions, setting_facts};
use super::description::{DescriptionOption, description_fact};
use super::mount::mount_part;
use super::restrictions::restriction_facts;
use super::settle::follow_all;
use super::stamp_facts;
use super::verbs::{Create, Resource, ResourceCommands, Update, present};
use super::vhba::VhbaWords;
use super::vnic::{VnicWords, mtu_text, pools_text, vlan_text};
use crate::Precondition;
use crate::failure::Failure;
use crate::output::{Readable, table};
use crate::session::Session;
use crate::spec::{by_name, each, not_both, take_away};
use crate::text::{age, or_nothing, short, word};

impl ResourceCommands for v1::Template {
    type Create = NewTemplate;
    type Update = TemplateChange;
    const NOUN: &str = "template";
    const ABOUT_LIST: &str = "List templates";
    const ABOUT_CREATE: &str = "Create a template";
    const ABOUT_UPDATE: &str = "Change a template's adapters, application or mode\n\n\
        Each --vnic or --vhba adds an adapter, or replaces the settings of the adapter with that name. A vNIC keeps its \
        allow-macs, ip-pool, route and device-name if you omit them; use the value `none` to clear them. Changes to an \
        updating template apply to all its profiles, so preview them with --dry-run.";
    const ABOUT_RENAME: &str = "Rename a template and update all references to it";
    const ABOUT_DELETE: &str = "Delete a template that no profile uses";
}

#[derive(Args, Debug)]
pub struct NewTemplate {
    /// Whether changes to the template apply to existing profiles.
    #[arg(long, value_enum, default_value_t = Mode::Initial)]
    mode: Mode,
    #[command(flatten)]
    adapters: Adapters,
    #[command(flatten)]
    application: ApplicationOptions,
    #[command(flatten)]
    description: DescriptionOption,
}

#[derive(Args, Debug)]
pub struct TemplateChange {
    /// Whether changes to the template apply to existing profiles.
    #[arg(long, value_enum)]
    mode: Option<Mode>,
    #[command(flatten)]
    adapters: Adapters,
    /// Remove a vNIC (repeatable).
    #[arg(long, value_name = "NAME")]
    remove_vnic: Vec<String>,
    /// Remove a vHBA (repeatable).
    #[arg(long, value_name = "NAME")]
    remove_vhba: Vec<String>,
    #[command(flatten)]
    application: ApplicationOptions,
    #[command(flatten)]
    precondition: Precondition,
    /// Wait until all affected deployed profiles are ready.
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    description: DescriptionOption,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Mode {
    /// The template is copied once, when a profile is created.
    Initial,
    /// Changes apply to all profiles created from the template.
    Updating,
}

#[derive(Args, Debug)]
pub struct Adapters {
    /// Define a vNIC, as NAME,lan=LAN,mac-pool=POOL (repeatable). The only LAN or pool is the default.
    ///
    /// Optional keys: vlan=ID or trunk=ID+ID, mtu=BYTES, qos=POLICY, allow-macs=MAC+MAC or allow-macs=any,
    /// ip-pool=POOL+POOL, route=default@GATEWAY+SUBNET@GATEWAY, device-name=NAME. In a device name, {profile} stands
    /// for the profile's name.
    #[arg(long)]
    vnic: Vec<VnicWords>,
    /// Define a vHBA, as NAME,san=SAN,wwn-pool=POOL (repeatable). The only SAN or pool is the default.
    ///
    /// Optional keys: luns=LUN+LUN, boot-lun=LUN, shared-luns=LUN+LUN, qos=POLICY.
    #[arg(long)]
    vhba: Vec<VhbaWords>,
}

impl From<Mode> for v1::TemplateMode {
    fn from(mode: Mode) -> Self {
        match mode {
            Mode::Initial => Self::Initial,
            Mode::Updating => Self::Updating,
        }
    }
}

impl Adapters {
    /// A template that has these adapters and nothing else.
    fn read(&self) -> Result<v1::Template, Failure> {
        let (vnics, vhbas) = (each(&self.vnic, VnicWords::template)?, each(&self.vhba, VhbaWords::template)?);
        Ok(v1::Template { vnics: by_name("--vnic", vnics)?, vhbas: by_name("--vhba", vhbas)?, ..Default::default() })
    }
}

impl Create<v1::Template> for NewTemplate {
    async fn build(self, _session: &Session) -> Result<v1::Template, Failure> {
        let mut template = self.adapters.read()?;
        template.set_mode(self.mode.into());
        self.description.write_into(&mut template.description);
        self.application.apply_to(template)
    }
}

impl Update for TemplateChange {
    async fn run(self, session: &Session, name: &str) -> Result<(), Failure> {
        let Self { mode, adapters, remove_vnic, remove_vhba, application, precondition, wait, description } = self;
        let v1::Template { vnics, vhbas, .. } = adapters.read()?;
        not_both("vnic", &vnics, &remove_vnic)?;
        not_both("vhba", &vhbas, &remove_vhba)?;
        let present: v1::Template = present(session, name).await?;
        let mut template = application.apply_to(present.clone())?;
        description.write_into(&mut template.description);
        if let Some(mode) = mode {
            template.set_mode(mode.into());
        }
        take_away("vnic", &mut template.vnics, &remove_vnic)?;
        take_away("vhba", &mut template.vhbas, &remove_vhba)?;
        for words in &adapters.vnic {
            template.vnics.extend([words.replacing(&present).map_err(Failure::Usage)?]);
        }
        template.vhbas.extend(vhbas);
        let mask = changes(&present, &template);
        template.etag = precondition.or(template.etag);
        let updates = template.mode() == v1::TemplateMode::Updating;
        template.update(session, mask).await?;
        follow_all(session, wait, |it| updates && it.template == present.name).await
    }
}

fn ip_part(template: &v1::Template) -> Option<(&'static str, Table)> {
    let rows = template.vnics.iter().filter_map(|(name, it)| {
        let cells = [pools_text(&it.ip_pools), it.routes.join(", "), it.device_name.clone()];
        let row = [name].into_iter().chain(&cells).map(|it| or_nothing(it)).collect();
        cells.iter().any(|it| !it.is_empty()).then_some(row)
    });
    let rows: Vec<Vec<String>> = rows.collect();
    (!rows.is_empty()).then(|| ("IP settings", table(&["VNIC", "IP POOLS", "ROUTES", "DEVICE NAME"], rows)))
}

impl Readable for v1::Template {
    const HEADINGS: &'static [&'static str] = &["NAME", "MODE", "VNICS", "VHBAS", "AGE"];

    fn row(&self, now: SystemTime) -> Vec<String> {
        let names = |names: Vec<&str>| if names.is_empty() { "-".to_owned() } else { names.join(" ") };
        vec![
            short(&self.name),
            word(self.mode().as_str_name(), "TEMPLATE_MODE_"),
            names(self.vnics.keys().map(String::as_str).collect()),
            names(self.vhbas.keys().map(String::as_str).collect()),
            age(self.create_time.as_ref(), now),
        ]
    }

    fn facts(&self, now: SystemTime) -> Vec<(&'static str, String)> {
        let mode = word(self.mode().as_str_name(), "TEMPLATE_MODE_");
        let mut facts = vec![("name", short(&self.name)), ("mode", mode)];
        facts.extend(setting_facts(self));
        facts.extend(description_fact(&self.description));
        facts.extend(stamp_facts(self.create_time.as_ref(), self.update_time.as_ref(), &self.etag, now));
        facts
    }

    fn parts(&self, _now: SystemTime) -> Vec<(&'static str, Table)> {
        let vnics = self.vnics.iter().map(|(name, it)| {
            let (vlan, mtu) = (vlan_text(it.vlan.as_ref()), mtu_text(it.mtu));
            vec![name.clone(), short(&it.lan), vlan, mtu, short(&it.qos_policy), short(&it.mac_pool)]
        });
        let vhbas = self
            .vhbas
            .iter()
            .map(|(name, it)| vec![name.clone(), short(&it.san), short(&it.qos_policy), short(&it.wwn_pool)]);
        let mut parts = Vec::new();
        if !self.vnics.is_empty() {
            parts.push(("vNICs", table(&["NAME", "LAN", "VLAN", "MTU", "QOS", "MAC POOL"], vnics)));
        }
        let further = self.vnics.iter().filter(|(_, it)| !it.allowed_macs.is_empty());
        let further: Vec<_> = further.map(|(name, it)| vec![name.clone(), it.allowed_macs.join(", ")]).collect();
        if !further.is_empty() {
            parts.push(("further MACs", table(&["VNIC", "ALLOWED"], further)));
        }
        parts.extend(ip_part(self));
        let restrictions = self.vnics.iter().flat_map(|(name, vnic)| {
            let facts = restriction_facts(vnic.restrictions.as_ref());
            facts.into_iter().map(|(label, value)| vec![name.clone(), label.to_owned(), value])
        });
        let restrictions: Vec<_> = restrictions.collect();
        if !restrictions.is_empty() {
            parts.push(("restrictions", table(&["VNIC", "SETTING", "VALUE"], restrictions)));
        }
        if !self.vhbas.is_empty() {
            parts.push(("vHBAs", table(&["NAME", "SAN", "QOS", "WWN POOL"], vhbas)));
        }
        parts.extend(mount_part(&self.mounts, "/mnt/twinrail/PROFILE"));
        parts
    }
}

#[cfg(test)]
mod tests {
    use twinrail_proto::grpc::convert::Problems;
    use twinrail_proto::grpc::update::Scope;

    use super::*;

    #[test]
    fn an_update_keeps_omitted_routes_and_clears_them_on_request() {
        let with = |present: &v1::Template, text: &str| {
            let vnics = [text.parse::<VnicWords>().unwrap().replacing(present).unwrap()].into();
            v1::Template { vnics, ..present.clone() }
        };
        let present = with(&v1::Template::default(), "eth0,lan=a,mtu=9000,ip-pool=p,route=default@10.0.0.1");
        for (text, path, routes) in [("eth0,lan=b", "vnics", 1), ("eth0,lan=a,route=none", "vnics,vnics.*.routes", 0)] {
            let wanted = with(&present, text);
            let mask = changes(&present, &wanted);
            assert_eq!(mask.paths.join(","), path);
            let scope = Scope::read::<v1::Template>(Some(&mask), &mut Problems::default()).unwrap();
            let vnic = &scope.merge(&present, &wanted).vnics["eth0"];
            assert_eq!((vnic.routes.len(), vnic.ip_pools.len(), vnic.mtu), (routes, 1, None));
        }
    }
}
