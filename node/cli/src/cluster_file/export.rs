//! `export`: the cluster as a file.

use std::collections::BTreeMap;

use clap::Args;
use twinrail_proto::domain::{Name, TemplateMode};

use super::adapters::{Adapter, adapters_of};
use super::entries::{Profile, Template, Vhba, Vnic};
use super::present::Present;
use super::{ClusterFile, Failure, format};
use crate::Format;
use crate::output::{print_json, say};
use crate::session::Session;

#[derive(Args, Debug)]
pub struct Export {
    /// Omit pools, MAC addresses and WWNs, to copy the configuration to another cluster. That cluster needs its own
    /// pools with the same names.
    #[arg(long)]
    without_identities: bool,
}

impl Export {
    pub async fn run(self, session: &Session) -> Result<(), Failure> {
        let described = Present::read(session, session.stale_ok()).await?.describe()?;
        let file = file_of(described, !self.without_identities);
        if self.without_identities {
            let nowhere = adapters_of::<Vnic>(&file).filter(|(_, it)| it.pool().is_none()).map(|it| it.0);
            let nowhere =
                nowhere.chain(adapters_of::<Vhba>(&file).filter(|(_, it)| it.pool().is_none()).map(|it| it.0));
            nowhere.for_each(|place| {
                eprintln!("note: {place} has an address outside all pools; set a pool for it in the exported file")
            });
        }
        match session.format() {
            Format::Json => print_json(&format::json(&file)),
            Format::Table => say(format::write(&file).trim_end()),
        }
        Ok(())
    }
}

/// Selects the fields to export. Each adapter has its identity if `identities` is set, and its pool otherwise.
pub fn file_of(mut described: ClusterFile, identities: bool) -> ClusterFile {
    for profile in described.profile.values_mut() {
        let template = profile.template.as_ref().and_then(|name| described.template.get(name));
        let (vnic, vhba) =
            (adapters::<Vnic>(profile, template, identities), adapters::<Vhba>(profile, template, identities));
        // Keep an explicit empty list, because an absent list means "use the template's adapters".
        let none_at_all =
            vnic.is_empty() && vhba.is_empty() && template.is_some_and(|it| it.mode == TemplateMode::Initial);
        profile.vnic = Some(vnic).filter(|it| !it.is_empty() || none_at_all);
        profile.vhba = Some(vhba).filter(|it| !it.is_empty());
    }
    if !identities {
        // Two clusters with the same ranges would allocate duplicate identities.
        described.pool.clear();
        described.san.values_mut().for_each(|san| san.mask.clear());
    }
    described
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
