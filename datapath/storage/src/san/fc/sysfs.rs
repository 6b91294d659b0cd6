//! Devices in sysfs. They can disappear at any time, so a missing attribute reads as empty. Any call may block.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node(pub PathBuf);

impl Node {
    pub fn name(&self) -> &str {
        self.0.file_name().and_then(|it| it.to_str()).unwrap_or_default()
    }

    pub fn join(&self, name: &str) -> Self {
        Self(self.0.join(name))
    }

    /// The directory with the device's attributes in a class.
    pub fn class(&self, class: &str) -> Self {
        self.join(class).join(self.name())
    }

    pub fn children(&self, prefix: &'static str) -> impl Iterator<Item = Self> + use<> {
        let entries = fs::read_dir(&self.0).into_iter().flatten().flatten();
        entries.map(|it| Self(it.path())).filter(move |it| it.name().starts_with(prefix))
    }

    pub fn text(&self, attribute: &str) -> String {
        fs::read_to_string(self.0.join(attribute)).unwrap_or_default().trim().to_owned()
    }

    pub fn number(&self, attribute: &str) -> Option<u64> {
        let text = self.text(attribute);
        text.strip_prefix("0x").map_or_else(|| text.parse(), |hex| u64::from_str_radix(hex, 16)).ok()
    }

    pub fn set(&self, attribute: &str, value: &str) -> io::Result<()> {
        File::options().write(true).open(self.0.join(attribute))?.write_all(value.as_bytes())
    }
}

/// A directory with these files and contents.
#[cfg(test)]
pub fn fake_tree(files: &[(&str, &str)]) -> tempfile::TempDir {
    let tree = tempfile::tempdir().unwrap();
    for (name, content) in files {
        let path = tree.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, format!("{content}\n")).unwrap();
    }
    tree
}
