//! Debian's kernel with its modules: downloaded by apt, unpacked into the guest's folder, never installed.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use twinrail_lab::shell;

use super::folder::Folder;

/// Depends on the kernel of the day.
const META_PACKAGE: &str = "linux-image-amd64";
/// Selects the kernel of another Debian release than the host's, such as `trixie`.
const SUITE_VARIABLE: &str = "TWINRAIL_GUEST_SUITE";

pub struct Kernel {
    root: PathBuf,
    release: String,
}

impl Kernel {
    /// The kernel that is there, whatever its version; else the newest that apt knows.
    pub fn fetch(folder: &Folder) -> Result<Self> {
        let suite = std::env::var(SUITE_VARIABLE).ok().filter(|suite| !suite.is_empty());
        let root = folder.path().join(suite.as_ref().map_or_else(|| "kernel".into(), |it| format!("kernel-{it}")));
        if !root.exists() {
            download(folder, &root, suite.as_deref()).context("could not get a kernel for the guest")?;
        }
        let release = only_entry(&root.join("lib/modules"))?;
        Ok(Self { root, release })
    }

    pub fn image(&self) -> PathBuf {
        self.root.join("boot").join(format!("vmlinuz-{}", self.release))
    }

    /// The files of these modules and of all that they need, in the order in which they can be loaded.
    pub fn modules(&self, names: &[&str]) -> Result<Vec<PathBuf>> {
        let folder = self.root.join("lib/modules").join(&self.release);
        let read = |name| fs::read_to_string(folder.join(name)).with_context(|| format!("could not read {name}"));
        let (table, built_in) = (read("modules.dep")?, read("modules.builtin")?);
        let mut files: Vec<PathBuf> = Vec::new();
        for name in names {
            // Debian 13 appends `.xz`.
            let wanted = format!("/{name}.ko");
            if built_in.contains(&wanted) {
                continue;
            }
            let line = table.lines().filter_map(|it| it.split_once(':')).find(|(file, _)| file.contains(&wanted));
            let (file, needs) = line.with_context(|| format!("the kernel has no module {name}"))?;
            for file in needs.split_whitespace().rev().chain([file]).map(|it| folder.join(it)) {
                if !files.contains(&file) {
                    files.push(file);
                }
            }
        }
        Ok(files)
    }
}

/// Unpacks beside its place and moves it there, so that a half of it is never taken for a kernel.
fn download(folder: &Folder, root: &Path, suite: Option<&str>) -> Result<()> {
    let unpacked = folder.path().join("kernel.part");
    match suite {
        Some(suite) => unpack_from_suite(suite, &unpacked)?,
        None => unpack_from_own_sources(&unpacked)?,
    }
    if !unpacked.join("lib").exists() {
        std::os::unix::fs::symlink("usr/lib", unpacked.join("lib")).context("could not link lib")?;
    }
    let release = only_entry(&unpacked.join("lib/modules"))?;
    shell::run(Command::new("depmod").arg("-b").arg(&unpacked).arg(&release))?;
    fs::rename(&unpacked, root).with_context(|| format!("could not move {}", unpacked.display()))
}

fn unpack_from_suite(suite: &str, into: &Path) -> Result<()> {
    eprintln!("guest: downloading the kernel of Debian {suite} into {}", into.display());
    fs::remove_dir_all(into).ok();
    let options = ["--quiet", "--variant=extract", "--include", META_PACKAGE, suite];
    shell::run(Command::new("mmdebstrap").args(options).arg(into)).map(drop)
}

fn unpack_from_own_sources(into: &Path) -> Result<()> {
    // Old lists name a kernel that the mirror has no more.
    get_package(into).or_else(|_| {
        shell::run(Command::new("apt-get").args(["update", "-qq"]))?;
        get_package(into)
    })?;
    let archive = into.join(only_entry(into)?);
    shell::run(Command::new("dpkg").arg("-x").arg(&archive).arg(into))?;
    fs::remove_file(&archive).with_context(|| format!("could not remove {}", archive.display()))
}

/// Downloads the package into an empty folder.
fn get_package(into: &Path) -> Result<()> {
    let package = package_name()?;
    eprintln!("guest: downloading the Debian package {package} (about 70 MB) into {}", into.display());
    fs::remove_dir_all(into).ok();
    fs::create_dir(into).with_context(|| format!("could not create {}", into.display()))?;
    shell::run(Command::new("apt-get").args(["download", "-qq", &package]).current_dir(into))?;
    Ok(())
}

/// The package on which the meta-package depends.
fn package_name() -> Result<String> {
    let listed = shell::run(Command::new("apt-cache").args(["depends", "--important", META_PACKAGE]))?;
    let name = listed
        .lines()
        .filter_map(|line| line.trim().strip_prefix("Depends: "))
        .find(|it| it.starts_with("linux-image"));
    Ok(name.with_context(|| format!("apt lists no kernel for {META_PACKAGE}: run `apt-get update`"))?.to_owned())
}

fn only_entry(folder: &Path) -> Result<String> {
    let entries = fs::read_dir(folder).with_context(|| format!("could not list {}", folder.display()))?;
    let mut names: Vec<String> = entries.filter_map(|it| it.ok()?.file_name().into_string().ok()).collect();
    ensure!(names.len() == 1, "expected one entry in {}, found {names:?}", folder.display());
    Ok(names.remove(0))
}
