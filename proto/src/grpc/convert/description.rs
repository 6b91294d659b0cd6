use crate::domain::Description;

use super::{Path, Problems};

/// `at` is the path of the resource.
pub fn read_description(text: &str, at: &Path<'_>, problems: &mut Problems) -> Option<Description> {
    problems.check(&at.field("description"), text.parse())
}
