//! The input and output of planning one profile.

use std::collections::BTreeMap;

use twinrail_proto::domain::{Name, TemplateMode};

use super::calls::Call;
use super::entries::{Pool, Profile, Template};
use super::step::Difference;

pub type Templates = BTreeMap<Name, Template>;

/// A profile's entry, and what it is compared with.
pub struct Context<'a> {
    pub name: &'a Name,
    pub wanted: &'a Profile,
    /// `None` for a new profile.
    pub before: Option<&'a Profile>,
    /// The profile's template after the file is applied.
    pub template: Option<&'a Template>,
    /// The profile's template as it is now.
    pub old_template: Option<&'a Template>,
    pub pools: &'a BTreeMap<Name, Pool>,
}

impl Context<'_> {
    /// The profile's template, if it is an updating template.
    pub fn updating(&self) -> Option<&Template> {
        self.template.filter(|it| it.mode == TemplateMode::Updating)
    }

    /// Whether the entry lists adapters, and so takes nothing from its copied template.
    pub fn is_listed_only(&self) -> bool {
        let lists = self.wanted.vnic.is_some() || self.wanted.vhba.is_some();
        self.template.is_some() && self.updating().is_none() && lists
    }
}

/// The parts of a step, while it is planned.
#[derive(Default)]
pub struct Edits {
    pub calls: Vec<Call>,
    pub differences: Vec<Difference>,
    pub problems: Vec<String>,
}
