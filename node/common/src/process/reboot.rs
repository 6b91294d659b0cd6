//! This machine's part in `twinrail cluster reboot`. The cluster only says when. What runs is defined here.
//!
//! The hook runs as a unit of its own, so it has none of the caller's restrictions, and may restart the caller.

use std::path::Path;

use twinrail_proto::grpc::internal::v1::{RebootStatus, RebootStep};

use super::systemd::{self, run};

pub const HOOK: &str = "/etc/twinrail/before-reboot";

pub async fn perform(step: RebootStep) -> RebootStatus {
    try_perform(step).await.unwrap_or_else(|error| RebootStatus { error, ..RebootStatus::default() })
}

async fn try_perform(RebootStep { hook_for_task, end_boot }: RebootStep) -> Result<RebootStatus, String> {
    if !systemd::is_supervised() {
        return Err("Twinrail does not run under systemd there".to_owned());
    }
    // Unlike the kernel's boot ID, this one also changes when a container boots.
    let boot = run("systemctl", &["show", "--value", "--property=InvocationID", "sysinit.target"]).await?;
    let mut status =
        RebootStatus { boot: boot.trim().to_owned(), has_hook: Path::new(HOOK).exists(), ..RebootStatus::default() };
    if hook_for_task != 0 && status.has_hook {
        follow_hook(&format!("twinrail-hook-t-{hook_for_task}.service"), &mut status).await?;
    }
    status.is_hook_done |= !status.has_hook;
    if !end_boot.is_empty() && end_boot == status.boot {
        tracing::info!("rebooting for `twinrail cluster reboot`");
        run("systemctl", &["--no-block", "reboot"]).await?;
    }
    Ok(status)
}

/// The unit stays loaded with its result, so the hook runs once for each task.
async fn follow_hook(unit: &str, status: &mut RebootStatus) -> Result<(), String> {
    let shown = run("systemctl", &["show", "--property=LoadState,ActiveState,ExecMainStatus", unit]).await?;
    let property = |name| shown.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
    if property("LoadState=") == "not-found" {
        let options = ["--no-block", "--remain-after-exit", "--service-type=oneshot", "--unit", unit, HOOK];
        return run("systemd-run", &options).await.map(drop);
    }
    status.is_hook_done = property("ActiveState=") == "active";
    if property("ActiveState=") == "failed" {
        let code = property("ExecMainStatus=");
        status.hook_failure =
            format!("its hook {HOOK} has failed with status {code}; see `journalctl -u {unit}` there");
    }
    Ok(())
}
