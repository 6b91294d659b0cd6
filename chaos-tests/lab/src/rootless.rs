//! A lab without root: the program restarts itself as root of a new user namespace.
//!
//! It also gets a mount namespace with an empty `/run`, where iproute2 keeps the lab's network namespaces. The program
//! itself stays in the host's network namespace, so that it can relay a browser to the web UI.

use std::fs::{self, DirBuilder, File};
use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use rustix::process::geteuid;

use super::{requirements, shell};

/// Set inside the user namespace, to the user's ID outside it.
const USER_VARIABLE: &str = "TWINRAIL_LAB_USER";
const TUN: &str = "/dev/net/tun";
/// The sysctls that deny namespaces to ordinary users, each with the value that does so.
const RESTRICTIONS: [(&str, &str); 5] = [
    ("user.max_user_namespaces", "0"),
    ("user.max_mnt_namespaces", "0"),
    ("user.max_net_namespaces", "0"),
    ("kernel.unprivileged_userns_clone", "0"),
    ("kernel.apparmor_restrict_unprivileged_userns", "1"),
];

/// Does nothing as root. Otherwise it replaces this process, and returns only on failure.
pub fn enter() -> Result<()> {
    let user = geteuid();
    if user.is_root() {
        return Ok(());
    }
    requirements::check_rootless()?;
    check_permissions()?;
    create_private_directory(&directory_of(user.as_raw()))?;
    let program = std::env::current_exe().context("could not find the path of this program")?;
    ensure!(
        !program.starts_with("/run"),
        "cannot run {} without root: the lab mounts its own /run; move the checkout elsewhere",
        program.display()
    );
    let mut command = in_user_namespace(r#"exec "$0" "$@""#);
    command.arg(program).args(std::env::args_os().skip(1));
    command.env(USER_VARIABLE, user.as_raw().to_string());
    Err(command.exec()).context("could not start unshare")
}

/// Whether this process runs in the user namespace of [`enter`].
pub fn is_active() -> bool {
    outer_user().is_some()
}

/// The directory for this user's labs, because only root can write to the usual directory.
pub fn directory() -> Option<PathBuf> {
    outer_user().map(directory_of)
}

/// The command that gives the same user a shell in the namespaces of this process.
pub fn shell_command() -> String {
    format!("nsenter --user --mount --preserve-credentials --wd --target={} bash", std::process::id())
}

fn outer_user() -> Option<u32> {
    std::env::var(USER_VARIABLE).ok()?.parse().ok()
}

fn directory_of(user: u32) -> PathBuf {
    format!("/tmp/twinrail-lab-{user}").into()
}

/// An ordinary user's PATH lacks the sbin directories.
fn in_user_namespace(script: &str) -> Command {
    let mut command = Command::new("unshare");
    command.args(["--user", "--map-root-user", "--mount", "sh", "-ec"]);
    command.arg(format!("export PATH=\"$PATH:/usr/sbin:/sbin\"; mount -t tmpfs twinrail-lab /run; {script}"));
    command
}

/// Tries the privileged operations in a temporary namespace, so that a refusal is reported with its cause.
fn check_permissions() -> Result<()> {
    if let Err(error) = File::options().read(true).write(true).open(TUN) {
        bail!("cannot open {TUN}, which vNICs need: {error}; give it its usual mode 0666, or run as root");
    }
    let mut probe = in_user_namespace("unshare --net ip netns add probe; ip netns exec probe true");
    let output = probe.output().with_context(|| format!("could not start {}", shell::line(&probe)))?;
    ensure!(
        output.status.success(),
        "cannot set up a user namespace: {}\n{}",
        String::from_utf8_lossy(&output.stderr).trim(),
        explain_refusal()
    );
    Ok(())
}

fn explain_refusal() -> String {
    for (name, denying) in RESTRICTIONS {
        let file = Path::new("/proc/sys").join(name.replace('.', "/"));
        if fs::read_to_string(file).is_ok_and(|value| value.trim() == denying) {
            return format!("The sysctl {name} is {denying}. Ask an administrator to change it, or run as root.");
        }
    }
    "No sysctl disables user namespaces here, so the likely cause is a container, a chroot or a security module. \
     Run outside it, or as root."
        .to_owned()
}

/// The lab keeps keys and scripts there, and another user could have taken the name first.
fn create_private_directory(path: &Path) -> Result<()> {
    if let Err(error) = DirBuilder::new().mode(0o700).create(path)
        && error.kind() != ErrorKind::AlreadyExists
    {
        return Err(error).with_context(|| format!("could not create {}", path.display()));
    }
    let metadata = path.symlink_metadata().with_context(|| format!("could not examine {}", path.display()))?;
    ensure!(
        metadata.is_dir() && metadata.uid() == geteuid().as_raw(),
        "cannot use {}: it is not a directory that this user owns; remove it",
        path.display()
    );
    Ok(())
}
