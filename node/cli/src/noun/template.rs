//! `template`: the templates of profiles.

use std::collections::BTreeMap;
use std::time::SystemTime;

use clap::{Args, Subcommand, ValueEnum};
use comfy_table::Table;
use prost_types::FieldMask;
use twinrail_proto::grpc::update::changes;
use twinrail_proto::grpc::v1;

use super::adapter::{mtu_text, vlan_text};
use super::settle::follow_all;
use super::stamp_facts;
use super::verbs::{self, Resource};
use crate::confirm::deleted;
use crate::failure::Failure;
use crate::output::{Readable, table};
use crate::session::Session;
use crate::spec::{VhbaWords, VnicWords, by_name, not_both, take_away, vhba_words, vnic_words};
use crate::text::{age, short, word};
use crate::{Consent, Precondition};

#[derive(Subcommand, Debug)]
pub enum TemplateCommand {
    /// Lists all.
    List,
    /// Shows one.
    Show { name: String },
    /// Creates one.
    Create {
        name: String,
        /// Whether later changes reach the profiles made from it.
        #[arg(long, value_enum, default_value_t = Mode::Initial)]
        mode: Mode,
        #[command(flatten)]
        adapters: Adapters,
    },
    /// Adds or replaces the adapters that are named. Try with --dry-run first: profiles of an updating template change.
    Update {
        name: String,
        /// Whether later changes reach the profiles made from it.
        #[arg(long, value_enum)]
        mode: Option<Mode>,
        #[command(flatten)]
        adapters: Adapters,
        /// Takes a vNIC away; may be repeated.
        #[arg(long, value_name = "NAME")]
        remove_vnic: Vec<String>,
        /// Takes a vHBA away; may be repeated.
        #[arg(long, value_name = "NAME")]
        remove_vhba: Vec<String>,
        #[command(flatten)]
        consent: Consent,
        #[command(flatten)]
        precondition: Precondition,
        /// Come back when it is in force for all profiles on servers.
        #[arg(long)]
        wait: bool,
    },
    /// Gives one another name. Profiles that were made from it follow.
    Rename {
        name: String,
        new_name: String,
        #[command(flatten)]
        precondition: Precondition,
    },
    /// Deletes one that no profile refers to.
    Delete {
        name: String,
        #[command(flatten)]
        precondition: Precondition,
    },
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Mode {
    /// Copied once, when a profile is made.
    Initial,
    /// Changes reach the profiles made from it.
    Updating,
}

#[derive(Args, Debug)]
pub struct Adapters {
    /// NAME,lan=…,mac-pool=… and if wanted vlan=… or trunk=1+2, mtu=…, qos=…; may be repeated.
    #[arg(long, value_parser = vnic_words)]
    vnic: Vec<VnicWords>,
    /// NAME,san=…,wwn-pool=… and if wanted qos=…; may be repeated.
    #[arg(long, value_parser = vhba_words)]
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

type Read = (BTreeMap<String, v1::VnicTemplate>, BTreeMap<String, v1::VhbaTemplate>);

impl Adapters {
    fn read(&self) -> Result<Read, Failure> {
        let vnics: Vec<_> =
            self.vnic.iter().map(VnicWords::template).collect::<Result<_, _>>().map_err(Failure::Usage)?;
        let vhbas: Vec<_> =
            self.vhba.iter().map(VhbaWords::template).collect::<Result<_, _>>().map_err(Failure::Usage)?;
        Ok((by_name("--vnic", vnics)?, by_name("--vhba", vhbas)?))
    }
}

impl TemplateCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Self::List => verbs::list::<v1::Template>(session).await?,
            Self::Show { name } => verbs::show::<v1::Template>(session, &name).await?,
            Self::Create { name, mode, adapters } => {
                let (vnics, vhbas) = adapters.read()?;
                let mut template = v1::Template { vnics, vhbas, ..Default::default() };
                template.set_mode(mode.into());
                template.create(session, name).await?;
            }
            Self::Update { name, mode, adapters, remove_vnic, remove_vhba, consent, precondition, wait } => {
                let (vnics, vhbas) = adapters.read()?;
                not_both("vnic", &vnics, &remove_vnic)?;
                not_both("vhba", &vhbas, &remove_vhba)?;
                let present: v1::Template = verbs::present(session, &name).await?;
                let mut template = present.clone();
                if let Some(mode) = mode {
                    template.set_mode(mode.into());
                }
                take_away("vnic", &mut template.vnics, &remove_vnic)?;
                take_away("vhba", &mut template.vhbas, &remove_vhba)?;
                template.vnics.extend(vnics);
                template.vhbas.extend(vhbas);
                let mask = changes(&present, &template);
                template.etag = precondition.or(template.etag);
                let removes = !remove_vnic.is_empty() || !remove_vhba.is_empty();
                if removes && consent.is_wanted(session) {
                    let previewed = update(session, &template, &mask, true).await?;
                    consent.obtain(session, deleted(previewed.outcome.as_ref())).await?;
                }
                let response = update(session, &template, &mask, session.dry_run()).await?;
                session.print_changed(&response, response.template.as_ref(), response.outcome.as_ref(), "updated");
                let updates = template.mode() == v1::TemplateMode::Updating;
                follow_all(session, wait, |it| updates && it.template == present.name).await?;
            }
            Self::Rename { name, new_name, precondition } => {
                verbs::rename::<v1::Template>(session, &name, new_name, precondition).await?;
            }
            Self::Delete { name, precondition } => {
                verbs::delete::<v1::Template>(session, &name, precondition).await?;
            }
        }
        Ok(())
    }
}

async fn update(
    session: &Session,
    template: &v1::Template,
    mask: &FieldMask,
    validate_only: bool,
) -> Result<v1::UpdateTemplateResponse, Failure> {
    let request = v1::UpdateTemplateRequest {
        template: Some(template.clone()),
        update_mask: Some(mask.clone()),
        request_id: session.request_id().to_owned(),
        validate_only,
    };
    Ok(session.templates().update_template(session.ask(request)).await?.into_inner())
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
        if !self.vhbas.is_empty() {
            parts.push(("vHBAs", table(&["NAME", "SAN", "QOS", "WWN POOL"], vhbas)));
        }
        parts
    }
}
