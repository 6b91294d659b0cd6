//! Preloaded libraries. This program contains their sources and compiles them each time. The guest gets them prebuilt,
//! because compiling takes minutes there.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use super::shell;

/// The folder where libraries are that this very program made before.
pub const MADE_VARIABLE: &str = "TWINRAIL_LAB_PRELOADS";

/// Compiles the source to `<stem>.so` in the folder, unless it was made before.
pub fn compile(folder: &Path, stem: &str, text: &str) -> Result<PathBuf> {
    let made = std::env::var_os(MADE_VARIABLE).map(|it| Path::new(&it).join(stem).with_extension("so"));
    if let Some(made) = made.filter(|it| it.is_file()) {
        return Ok(made);
    }
    let (source, object) = (folder.join(format!("{stem}.c")), folder.join(format!("{stem}.so")));
    std::fs::write(&source, text).with_context(|| format!("could not write {}", source.display()))?;
    let flags = ["-Wall", "-Wextra", "-Werror", "-O2", "-shared", "-fPIC", "-o"];
    shell::run(Command::new("gcc").args(flags).arg(&object).arg(&source))
        .with_context(|| format!("could not compile {}", source.display()))?;
    Ok(object)
}
