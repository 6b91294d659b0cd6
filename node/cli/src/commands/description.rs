//! The operator's note on a resource.

use clap::Args;
use twinrail_proto::domain::Description;

#[derive(Args, Debug, Default, PartialEq)]
pub struct DescriptionOption {
    /// A note for operators: one line of at most 256 characters. An empty text removes it.
    #[arg(long, value_name = "TEXT")]
    description: Option<Description>,
}

impl DescriptionOption {
    pub fn write_into(&self, field: &mut String) {
        if let Some(description) = &self.description {
            *field = description.to_string();
        }
    }
}

pub fn description_fact(description: &str) -> Option<(&'static str, String)> {
    (!description.is_empty()).then(|| ("description", description.to_owned()))
}
