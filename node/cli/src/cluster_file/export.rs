//! `export`: the cluster as a file.

use std::collections::BTreeMap;

use clap::Args;
use twinrail_proto::domain::{Name, TemplateMode};

use super::adapters::{Adapter, adapters_of};
use super::addresses::device_name;
use super::entries::{Profile, Template, Vhba, Vnic};
use super::present::Present;
use super::{ClusterFile, Failure, format};
use crate::Format;
use crate::output::{print_json, say};
use crate::session::Session;

#[derive(Args, Debug)]
pub struct Export {
    /// Omit pools, MAC addresses, WWNs and IP addresses, to copy the configuration to another cluster. That cluster
    /// needs its own pools with the same names.
    #[arg(long)]
    without_identities: bool,
}

impl Export {
    pub async fn run(self, session: &Session) -> Result<(), Failure> {
        let described = Present::read(session, session.stale_ok()).await?.describe()?;
        if self.without_identities {
            adapters_of::<Vnic>(&described).filter(|(_, it)| has_static_address(it)).for_each(|(place, _)| {
                note!("note: {place} has a static IP address; set address or ip_pool for it in the exported file")
            });
        }
        let file = file_of(described, !self.without_identities);
        if self.without_identities {
            let nowhere = adapters_of::<Vnic>(&file).filter(|(_, it)| it.pool().is_none()).map(|it| it.0);
            let nowhere =
                nowhere.chain(adapters_of::<Vhba>(&file).filter(|(_, it)| it.pool().is_none()).map(|it| it.0));
            nowhere.for_each(|place| {
                note!("note: {place} has an address outside all pools; set a pool for it in the exported file")
            });
        }
        match session.format() {
            Format::Json => print_json(&format::json(&file)),
            Format::Table => say(format::write(&file).trim_end()),
        }
        Ok(())
    }
}

/// Each pool gives one address.
fn has_static_address(vnic: &Vnic) -> bool {
    vnic.address.as_ref().is_some_and(|it| it.len() > vnic.ip_pool.len())
}

/// Selects the fields to export. Each adapter has its identity if `identities` is set, and its pool otherwise.
pub fn file_of(mut described: ClusterFile, identities: bool) -> ClusterFile {
    for (name, profile) in &mut described.profile {
        let template = profile.template.as_ref().and_then(|name| described.template.get(name));
        let (vnic, vhba) =
            (vnics(name, profile, template, identities), adapters::<Vhba>(profile, template, identities));
        if let Some(template) = template.filter(|it| it.mode == TemplateMode::Updating) {
            *profile = profile.clone().with_application(profile.application().without(&template.application()));
        }
        // Keep an explicit empty list, because an absent list means "use the template's adapters".
        let none_at_all =
            vnic.is_empty() && vhba.is_empty() && template.is_some_and(|it| it.mode == TemplateMode::Initial);
        profile.vnic = Some(vnic).filter(|it| !it.is_empty() || none_at_all);
        profile.vhba = Some(vhba).filter(|it| !it.is_empty());
    }
    super::omitted::state_in_export(&mut described);
    if !identities {
        // Two clusters with the same ranges would allocate duplicate identities.
        described.pool.clear();
        described.san.values_mut().for_each(|san| san.mask.clear());
    }
    described
}

/// Like [`adapters`], with what a vNIC owns even under an updating template: its addresses and its device name.
fn vnics(
    profile_name: &Name,
    profile: &Profile,
    template: Option<&Template>,
    identities: bool,
) -> BTreeMap<Name, Vnic> {
    let mut vnics = adapters::<Vnic>(profile, template, identities);
    for (name, vnic) in profile.vnic.iter().flatten() {
        let managed = template.filter(|it| it.mode == TemplateMode::Updating).and_then(|it| it.vnic.get(name));
        let device = device_name(profile_name, name, vnic);
        if managed.is_some_and(|it| device_name(profile_name, name, it) != device) {
            vnics.entry(name.clone()).or_default().device_name = Some(device);
        }
        if let Some(shown) = vnics.get_mut(name) {
            shown.address = vnic.address.clone().filter(|_| identities);
        }
    }
    vnics
}

fn adapters<A: Adapter>(profile: &Profile, template: Option<&Template>, identities: bool) -> BTreeMap<Name, A> {
    let updating = template.filter(|it| it.mode == TemplateMode::Updating);
    let mut adapters = BTreeMap::new();
    for (name, adapter) in A::of_profile(profile).iter().flatten() {
        let ruled = updating.is_some_and(|it| A::of_template(it).contains_key(name));
        let shown = match (ruled, identities) {
            (true, false) => continue,
            (true, true) => adapter.identity(),
            (false, false) => adapter.drawn(),
            (false, true) => adapter.in_words_of(&adapter.identity()),
        };
        adapters.insert(name.clone(), shown);
    }
    adapters
}
