//! The files in `application_dir`, which define applications beside those of the server's configuration.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::application::{ApplicationConfig, check_applications};
use super::{Check, ConfigError, Problem, load};

/// The directory is read every second.
const MAX_FILES: usize = 256;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DropIn {
    #[serde(default)]
    applications: Vec<ApplicationConfig>,
}

impl Check for DropIn {
    fn problems(&self) -> Vec<Problem> {
        check_applications(&self.applications)
    }
}

/// All applications of a server.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Definitions {
    /// Those of the server's configuration.
    fixed: Vec<ApplicationConfig>,
    by_file: BTreeMap<PathBuf, Vec<ApplicationConfig>>,
    /// Why files could not be used.
    pub errors: Vec<String>,
}

impl Definitions {
    pub fn new(fixed: Vec<ApplicationConfig>) -> Self {
        Self { fixed, ..Self::default() }
    }

    pub fn iter(&self) -> impl Iterator<Item = &ApplicationConfig> {
        self.fixed.iter().chain(self.by_file.values().flatten())
    }

    /// Reads the directory again. A file with a mistake keeps its previous definitions, and a new file cannot take a
    /// name or a unit from another file.
    pub fn reload(&mut self, directory: &Path) {
        self.errors.clear();
        let paths = match files(directory) {
            Ok(paths) => paths,
            Err(cause) => return self.errors.push(format!("cannot read {}: {cause}", directory.display())),
        };
        self.by_file.retain(|path, _| paths.contains(path));
        for path in paths {
            let previous = self.by_file.remove(&path).unwrap_or_default();
            let applications = self.read(&path).unwrap_or_else(|error| {
                self.errors.push(error.to_string());
                previous
            });
            self.by_file.insert(path, applications);
        }
    }

    fn read(&self, path: &Path) -> Result<Vec<ApplicationConfig>, ConfigError> {
        let DropIn { applications } = load(path)?;
        match check_applications(self.iter().chain(&applications)).pop() {
            Some(Problem { field, problem }) => Err(ConfigError::Invalid { path: path.to_owned(), field, problem }),
            None => Ok(applications),
        }
    }
}

/// The `*.toml` files in the order of their names, without the hidden files of editors. A pipe would block the reader.
fn files(directory: &Path) -> std::io::Result<Vec<PathBuf>> {
    let entries = match std::fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut paths = Vec::new();
    for entry in entries {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.ends_with(".toml") && !name.starts_with('.') && entry.path().is_file() {
            paths.push(entry.path());
        }
    }
    if paths.len() > MAX_FILES {
        return Err(std::io::Error::other(format!("it has more than {MAX_FILES} files")));
    }
    paths.sort();
    Ok(paths)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_come_change_and_go_and_a_mistake_changes_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let entry = |name: &str, unit: &str| Some(format!("[[applications]]\nname = '{name}'\nunit = '{unit}'\n"));
        let fixed: DropIn = toml::from_str(&entry("db", "pg").unwrap()).unwrap();
        let mut definitions = Definitions::new(fixed.applications);
        let from_windows = entry("web", "nginx").map(|text| format!("\u{feff}{}", text.replace('\n', "\r\n")));
        for (file, text, units, error) in [
            ("web.toml", from_windows, "pg nginx", None),
            ("web.toml~", entry("old", "old"), "pg nginx", None),
            (".web.toml", entry("old", "old"), "pg nginx", None),
            ("web.toml", Some("[[applications]]\nnmae = 'web'".to_owned()), "pg nginx", Some("nmae")),
            ("web.toml", entry("db", "other"), "pg nginx", Some("another entry")),
            ("web.toml", entry("web", "apache"), "pg apache", None),
            ("a.toml", entry("web", "copy"), "pg apache", Some("a.toml")),
            ("web.toml", None, "pg copy", None),
            ("a.toml", None, "pg", None),
        ] {
            let path = directory.path().join(file);
            text.map_or_else(|| std::fs::remove_file(&path), |text| std::fs::write(&path, text)).unwrap();
            definitions.reload(directory.path());
            let found: Vec<_> = definitions.iter().filter_map(|application| application.unit.as_deref()).collect();
            assert_eq!(found.join(" "), units, "{file}");
            assert_eq!(definitions.errors.len(), usize::from(error.is_some()), "{:?}", definitions.errors);
            assert!(error.is_none_or(|words| definitions.errors[0].contains(words)), "{:?}", definitions.errors);
        }
    }
}
