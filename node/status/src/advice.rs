//! The next step for each kind of problem. docs/troubleshooting.md has the details.

use twinrail_proto::grpc::v1::Reason::{self, *};

pub fn next_step(reason: Reason, subject: &str) -> String {
    let (collection, name) = subject.split_once('/').unwrap_or((subject, ""));
    let name = name.split('/').next().unwrap_or_default();
    match template(reason) {
        Some(template) => template.replace("NAME", name),
        None => {
            let command = format!("twinrail {} show {name}", collection.trim_end_matches('s'));
            let code = reason.as_str_name().trim_start_matches("REASON_");
            format!("Run `{}`, and see {code} in docs/troubleshooting.md.", command.trim_end())
        }
    }
}

/// `NAME` stands for the subject's name.
fn template(reason: Reason) -> Option<&'static str> {
    Some(match reason {
        NoQuorum => "Ask another director. If it agrees, start the missing directors or repair the rails.",
        SubnetConflict => "Give one of the profiles --own-network, or move it to another server.",
        QuorumAtRisk => "Bring the missing directors back, or add a director or witness.",
        DirectorUnreachable => "Check the power, the rails and the twinrail-director service of NAME.",
        NoLease => "Check that NAME and the leader can reach each other's TCP port 7402.",
        DirectorBehind => "Wait. If this lasts, check the disk and the log of NAME.",
        StoreDiskFull => "Free space on the file system of NAME's data_dir.",
        DirectorDrained => "When the maintenance is over, run `twinrail director resume NAME`.",
        ClusterOpen => "Unless this is intended, enable security: see docs/how-to/security.md.",
        UpgradeUnfinalized => "When all directors are upgraded, run `twinrail cluster finalize`.",
        ClusterStopped => "When all machines are on, run `twinrail cluster start`.",
        RailDown => "Check the rail's switch and its power supply.",
        PathDown => "Check the cables and switch ports of NAME, then run `twinrail cluster paths`.",
        PathDegraded => {
            "Check the named machine's cable and switch port, or else the switch, for errors and congestion."
        }
        PortBlocked => "Allow these ports in the machines' firewalls and in the switch's access lists.",
        UplinkDegraded => "Check the cables and switch ports for errors and congestion.",
        ArrayRefusesDirector => "Add the SAN address of NAME to the target's access list on the array.",
        UplinkDown => "Check the cables, the switch or array, and the port that is configured as the uplink.",
        NoSuccessor | NoHome => "Start, resume or repair a director that has an uplink to the LAN or SAN.",
        ServerOffline => {
            "Check the power, the rails and the agent of NAME. Or switch it off, and run `twinrail server confirm-off NAME` \
             and `twinrail server evacuate NAME`."
        }
        AgentNotAttached => "Run `twinrail server status` on NAME, and read the agent's log.",
        SanSessionFailed => {
            "Check that the array is running and admits the initiator name from `twinrail vhba show`. Compare its \
             settings with `twinrail san show NAME`."
        }
        SanPortWarning => "Follow the advice in the text, and see docs/how-to/fibre-channel.md.",
        RdmaFailed => {
            "Repair RDMA on NAME or on the way to it. To try it again at once, run `twinrail vhba move PROFILE/VHBA`."
        }
        LunDiscoveryFailed | LunMissing | LunUnusable => {
            "Check the LUN and its mapping on the array, then run `twinrail vhba rescan PROFILE/VHBA`."
        }
        VolumeChanged => {
            "Map the previous volume again. If the new one is intended, run `twinrail profile accept-volume PROFILE MOUNT`, \
             or `twinrail vhba accept-volume PROFILE/VHBA LUN`."
        }
        DiskHasWriter => {
            "Fix the mapping on the array, or undeploy the other profile. If both must write to the disk, run \
             `twinrail vhba update PROFILE/VHBA --shared-luns LUN` for each."
        }
        DiskErrors => {
            "Check that the array is healthy, and has the LUNs and free space. Then use the disk: only successful I/O \
             clears this."
        }
        DiskStalled => {
            "Follow the advice in the text, if any. Check that the array is healthy, and has the target, the LUNs and free space."
        }
        DiskSlow => {
            "Check the array for rebuilds, a failed cache and other hosts' load. See `twinrail profile history PROFILE`."
        }
        LunSkipped => {
            "Give the LUN a plain number on the array, use a second vHBA, or name the wanted LUNs with `--luns`."
        }
        FileSystemDamaged => {
            "Run `twinrail profile stop NAME` and `twinrail profile update NAME --maintenance`. Then unmount the file \
             system on the server, and repair it with `e2fsck -f`."
        }
        FileSystemBlocked => {
            "If a backup has left it frozen, run `fsfreeze --unfreeze` on it. Otherwise check the array."
        }
        GatewaySilent => {
            "Check the vNIC's VLAN, address and routes, and then the gateway and the switches on the way to it."
        }
        ServiceFailed | CheckFailed => {
            "Read `twinrail profile logs NAME`. If the service does not recover, fix it and run `twinrail profile start NAME`."
        }
        TokenExpires => "Give its program a new token, then run `twinrail user token delete NAME TOKEN`.",
        ApplicationRecovered => "Find the cause with `twinrail profile logs NAME`.",
        FileSystemFull | FileSystemNearlyFull => "Delete files, or give the mount a larger size or LUN.",
        FileSystemNotGrown => "Fix the cause on the server, which tries again each minute.",
        VolumeMissing => "Bring the volume back on the array. If its mount still works, copy its data now.",
        VolumePending => "Run `twinrail volume list` for the driver's error. The directors keep trying.",
        CheckUnusable => "Repair the application's `check` in the server's configuration, or install its program.",
        ProfileUnavailable => "Follow the progress with `twinrail profile show NAME`.",
        ApplicationStopped => "To start it, run `twinrail profile start NAME`.",
        Maintenance => "To end it, run `twinrail profile update NAME --no-maintenance`.",
        FilesDiffer => "Make the file the same on both servers, or move the profile with `twinrail profile move --to`.",
        NoSpare => "Add or repair a spare server: see `--spare` and `--shared-spare` of `twinrail server update`.",
        Preempted => "When there is room again, run `twinrail profile deploy NAME`.",
        GuaranteeSuspended => "Lower a guarantee, move a profile, or run `twinrail cluster rebalance`.",
        PoolExhausted => "Before you create more adapters, add a range with `twinrail pool update NAME`.",
        TaskFailed => "Run `twinrail task show NAME` for the possible actions, or `twinrail task dismiss NAME`.",
        BackupFailed => {
            "Fix the cause on NAME, which tries again each minute. [backup] in its configuration sets the paths."
        }
        WebhookFailed => "Check the receiver, and the [webhook] section in the configuration of NAME.",
        _ => return None,
    })
}
