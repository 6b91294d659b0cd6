//! This machine's part in `twinrail cluster reboot`. The cluster only says when. What runs is defined here.
//!
//! The hook runs as a unit of its own, so it has none of the caller's restrictions, and may restart the caller.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use twinrail_proto::grpc::internal::v1::{RebootStatus, RebootStep};

use super::systemd::{self, run};

const HOOK: &str = "/etc/twinrail/before-reboot";
pub const HOOK_UNIT: &str = "twinrail-hook.service";

pub async fn perform(step: RebootStep) -> RebootStatus {
    try_perform(step).await.unwrap_or_else(|error| RebootStatus { error, ..RebootStatus::default() })
}

async fn try_perform(RebootStep { hook_for_task, end_boot }: RebootStep) -> Result<RebootStatus, String> {
    if !systemd::is_supervised() {
        return Err("Twinrail does not run under systemd there".to_owned());
    }
    if std::fs::metadata(HOOK).is_ok_and(|file| file.permissions().mode() & 0o111 == 0) {
        return Err(format!("its hook {HOOK} is not executable"));
    }
    // Unlike the kernel's boot ID, this one also changes when a container boots.
    let boot = run("systemctl", &["show", "--value", "--property=InvocationID", "sysinit.target"]).await?;
    let mut status =
        RebootStatus { boot: boot.trim().to_owned(), has_hook: Path::new(HOOK).exists(), ..RebootStatus::default() };
    if hook_for_task != 0 && status.has_hook {
        follow_hook(hook_for_task, &mut status).await?;
    }
    status.is_hook_done |= !status.has_hook;
    if !end_boot.is_empty() && end_boot == status.boot {
        tracing::info!("rebooting for `twinrail cluster reboot`");
        run("systemctl", &["--no-block", "reboot"]).await?;
    }
    Ok(status)
}

/// The unit stays loaded with its result and its task, so the hook runs once for each task, and never twice at a time.
async fn follow_hook(task: u64, status: &mut RebootStatus) -> Result<(), String> {
    let description = format!("Twinrail's hook for task t-{task}");
    let shown =
        run("systemctl", &["show", "--property=LoadState,ActiveState,ExecMainStatus,Description", HOOK_UNIT]).await?;
    let property = |name| shown.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
    match (property("ActiveState="), property("Description=") == description) {
        _ if property("LoadState=") == "not-found" => {
            let options =
                ["--no-block", "--remain-after-exit", "--service-type=oneshot", "--description", &description];
            run("systemd-run", &[&options[..], &["--unit", HOOK_UNIT, HOOK]].concat()).await?;
        }
        ("active", false) => _ = run("systemctl", &["stop", "--no-block", HOOK_UNIT]).await?,
        ("failed", false) => _ = run("systemctl", &["reset-failed", HOOK_UNIT]).await?,
        ("active", true) => status.is_hook_done = true,
        ("failed", true) => {
            let code = property("ExecMainStatus=");
            status.hook_failure =
                format!("its hook has failed with status {code}; see `journalctl -u {HOOK_UNIT}` there");
        }
        _ => {}
    }
    Ok(())
}
