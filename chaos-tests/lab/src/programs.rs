//! Lookup of the programs that a lab runs: they are beside the calling program, in cargo's target folder.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use super::shell;

/// Overrides where the `twinrail` binary is.
pub const TWINRAIL_VARIABLE: &str = "TWINRAIL_BIN";

#[derive(Clone, Debug)]
pub struct Programs {
    lab: PathBuf,
    twinrail: Option<PathBuf>,
}

impl Programs {
    pub fn find() -> Result<Self> {
        let own = std::env::current_exe().context("could not find the path of this program")?;
        let Some(lab) = beside(&own, "lab") else {
            bail!("the program 'lab' is not beside {}: run `cargo build --workspace` first", own.display());
        };
        let named = std::env::var_os(TWINRAIL_VARIABLE).map(PathBuf::from);
        Ok(Self { lab, twinrail: named.or_else(|| beside(&own, "twinrail")) })
    }

    /// Our own measuring programs and the janitor.
    pub fn lab(&self) -> &Path {
        &self.lab
    }

    /// The product. Baselines run without it.
    pub fn twinrail(&self) -> Result<&Path> {
        self.twinrail.as_deref().with_context(|| {
            format!("the program 'twinrail' is not beside {}: run `cargo build --workspace` first", self.lab.display())
        })
    }
}

/// Returns the binary of an earlier release.
pub fn build_release(commit: &str) -> Result<PathBuf> {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/build-release");
    Ok(shell::run(Command::new(script).arg(commit))?.trim().into())
}

pub fn version_of(program: &Path) -> Result<String> {
    Ok(shell::run(Command::new(program).arg("--version"))?.trim().replace("twinrail ", ""))
}

/// Copies the build that `TWINRAIL_OTHER_BIN` names, or else the product with another version text. Returns its version.
pub fn copy_as_other_build(program: &Path, copy: &Path) -> Result<String> {
    if let Some(other) = std::env::var_os("TWINRAIL_OTHER_BIN") {
        shell::run(Command::new("cp").arg(other).arg(copy))?;
        return version_of(copy);
    }
    let version = version_of(program)?;
    let other = format!("9{}", &version[1..]);
    let script = r#"LC_ALL=C sed "s/$0/$1/g" "$2" > "$3"; chmod +x "$3""#;
    shell::run(Command::new("sh").args(["-ec", script, &version.replace('.', "\\."), &other]).args([program, copy]))?;
    Ok(other)
}

/// A test program is four folders deeper than the other programs, in `build/PACKAGE/HASH/out`.
fn beside(own: &Path, name: &str) -> Option<PathBuf> {
    own.ancestors().skip(1).take(5).map(|folder| folder.join(name)).find(|path| path.is_file())
}
