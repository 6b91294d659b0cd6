//! Records the commit for `--version`. `TWINRAIL_COMMIT` overrides it, for example in a build from a source archive.

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-env-changed=TWINRAIL_COMMIT");
    let commit = std::env::var("TWINRAIL_COMMIT").ok().or_else(checked_out_commit);
    let suffix = commit.filter(|it| !it.is_empty()).map(|it| format!("+{it}")).unwrap_or_default();
    println!("cargo::rustc-env=TWINRAIL_VERSION={}{suffix}", env!("CARGO_PKG_VERSION"));
}

fn checked_out_commit() -> Option<String> {
    // An archive may be unpacked inside an unrelated repository.
    git(&["ls-files", "--error-unmatch", "build.rs"])?;
    let files = git(&["rev-parse", "--git-path", "HEAD", "--git-path", "logs/HEAD"])?;
    for file in files.lines().filter(|it| Path::new(it).exists()) {
        println!("cargo::rerun-if-changed={file}");
    }
    git(&["rev-parse", "--short=7", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
