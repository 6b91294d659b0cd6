//! The level of each type that an operation contains.

use twinrail_proto::domain::*;

use super::level::{Level, highest};
use crate::state::compatibility::Vocabulary;
use crate::state::{CaChange, Former, ProfileSpec, ServiceAction, TaskChange, VhbaSpec, VnicSpec};

/// Implements [`Level`] with one `match` on the value.
macro_rules! levels {
    ($($Type:ty { $($pattern:pat => $level:expr),+ $(,)? })+) => {$(
        impl Level for $Type {
            fn level(&self) -> Vocabulary {
                match self {
                    $($pattern => $level),+
                }
            }
        }
    )+};
}

const OLDEST: Vocabulary = Vocabulary::OLDEST;

// Names and identities. The first five are stored as a single text or number, and have no fields.
levels! {
    Name { _ => OLDEST }
    MacAddress { _ => OLDEST }
    LunNumber { _ => OLDEST }
    Wwn { _ => OLDEST }
    Description { _ => OLDEST }
    ResourceKey { Self { kind, name: _ } => kind.level() }
    ResourceKind {
        Self::Director | Self::Server | Self::Lan | Self::San | Self::Pool | Self::QosPolicy => OLDEST,
        Self::Template | Self::Profile | Self::Failover | Self::User | Self::AccessList => OLDEST,
    }
    Former { Self { adapter: _, id: _, node: _, san: _ } => OLDEST }
}

// The cluster, its machines and its users.
levels! {
    Timing { Self { hello_interval_ms: _, missed_hellos: _, director_lost_after_ms: _, lease_ms: _ } => OLDEST }
    Director {
        Self {
            name: _, id: _, role, admin_state, rails, api_address: _, store_id: _, rail_mbps: _, description, server: _,
            labels: _,
        } => highest([role.level(), admin_state.level(), rails.level(), description.level()])
    }
    DirectorRole { Self::Active | Self::Spare | Self::Witness => OLDEST }
    AdminState { Self::Enabled | Self::Drained => OLDEST }
    RailAddresses { Self { a: _, b: _ } => OLDEST }
    Server {
        Self {
            name: _, machine_id: _, rails, spare: _, max_adapters: _, forgotten_machines: _, renamed_from: _, key: _,
            labels: _, rail_mbps: _, description, shared_spare: _, evacuated: _, maintenance: _,
        } => description.level().max(rails.level())
    }
    User { Self { name: _, roles, key: _, tokens: _ } => highest(roles.iter().map(Role::level)) }
    CaChange {
        Self::Begin { fingerprint: _, force: _ } | Self::Cancel => OLDEST,
        Self::Report { fingerprint: _, completed: _ } | Self::Advance { fingerprint: _, step: _ } => OLDEST,
    }
    Role { Self::Viewer | Self::ServerAdmin | Self::NetworkAdmin | Self::StorageAdmin | Self::ClusterAdmin => OLDEST }
}

// Networks, pools and policies.
levels! {
    Lan { Self { name: _, uplinks: _, port_mbps: _, limits, description } => limits.level().max(description.level()) }
    LanLimits {
        Self {
            allowed_vlans: _, allowed_mac_pools: _, allowed_prefixes: _, enforce_addresses: _, peers: _, access_list: _,
        } => OLDEST
    }
    AccessList { Self { name: _, rules: _, description } => description.level() }
    SanSpec {
        Self {
            name: _, uplinks, fence, initiator_prefix: _, chap, target_chap, vhba_chap, digests, disks, masks,
            allowed_wwn_pools: _, driver, description,
        } => highest([
            Vocabulary::RELEASE_0_6.when(driver.is_some()),
            description.level(),
            uplinks.level(),
            fence.level(),
            chap.level(),
            target_chap.level(),
            vhba_chap.level(),
            digests.level(),
            disks.level(),
            masks.level(),
        ])
    }
    SanPort {
        Self::Iscsi(IscsiPort { portals: _, target: _ }) | Self::File { folder: _ } => OLDEST,
        Self::Fc(FcPort { hba, targets: _, max_ports: _, policy }) => hba.level().max(policy.level()),
    }
    FcHba { Self::Host(_) | Self::Wwpn(_) => OLDEST }
    LoginPolicy { Self::SecondWins | Self::FirstWins => OLDEST }
    SanFence { Self::LunReset | Self::Login => OLDEST }
    ChapSecret { Self { user: _, secret: _ } => OLDEST }
    SanDigests { Self { header: _, data: _ } => OLDEST }
    SanDisk { Self { octets: _, block_length: _ } => OLDEST }
    Pool { Self { name: _, ranges, quarantine_seconds: _, description } => ranges.level().max(description.level()) }
    PoolRanges {
        Self::Mac(ranges) => ranges.level(),
        Self::Wwn(ranges) => ranges.level(),
        Self::Ip(_) => OLDEST,
    }
    QosPolicy {
        Self { name: _, min_mbps: _, max_mbps: _, burst_kib: _, priority: _, enforced: _, description } => {
            description.level()
        }
    }
}

// Templates, profiles and adapters.
levels! {
    Template {
        Self { name: _, mode, vnics, vhbas, application, description } => {
            highest([mode.level(), vnics.level(), vhbas.level(), application.level(), description.level()])
        }
    }
    TemplateMode { Self::Initial | Self::Updating => OLDEST }
    ProfileSpec {
        Self {
            template: _, vnics, vhbas, listed_only: _, template_macs: _, template_wwns, template_addresses: _,
            application, description,
        } => highest([description.level(), vnics.level(), vhbas.level(), template_wwns.level(), application.level()])
    }
    AdapterKind { Self::Vnic | Self::Vhba => OLDEST }
    VnicTemplate { Self { settings, mac_pool: _, device_name: _ } => settings.level() }
    VnicSpec { Self { settings, mac, addresses: _, device_name: _ } => settings.level().max(mac.level()) }
    VnicSettings {
        Self { lan: _, vlan, mtu: _, qos: _, allowed_macs: _, ip_pools: _, routes: _, restrictions } => {
            vlan.level().max(restrictions.level())
        }
    }
    Restrictions { Self { enforce_addresses: _, allowed_sources: _, peers: _, access_list: _ } => OLDEST }
    VlanMode { Self::Native | Self::Access(_) | Self::Trunk(_) => OLDEST }
    MacSource { Self::Pool(_) | Self::Fixed(_) => OLDEST }
    VhbaTemplate { Self { san: _, qos: _, wwn_pool: _, luns } => luns.level() }
    VhbaSpec { Self { san: _, qos: _, wwn, luns } => wwn.level().max(luns.level()) }
    WwnSource {
        Self::Pool(_) => OLDEST,
        Self::Fixed { wwpn, wwnn } => wwpn.level().max(wwnn.level()),
    }
    LunChoice { Self { mask: _, boot: _, shared } => Vocabulary::RELEASE_0_6.when(!shared.is_empty()) }
}

/// Whether a setting that 0.5 lacks is set.
fn has_new(settings: &Settings) -> bool {
    const OF_0_5: &str =
        "on_failure max_restarts apart spare_old_server maintenance quorum_grace after memory priority";
    let is_old = |field: &str| OF_0_5.split(' ').any(|old| field.split('[').next() == Some(old));
    !settings.fields().iter().all(|(field, _)| is_old(field))
}

// Applications and their moves.
levels! {
    Application {
        Self { mounts, service: _, on_server_loss, spare_labels: _, vm: _, settings } => {
            highest([settings.level(), mounts.level(), on_server_loss.level()])
        }
    }
    Mount {
        Self { vhba: _, lun: _, partition: _, read_only: _, options: _, raw: _, format: _, size } => {
            Vocabulary::RELEASE_0_6.when(size.is_some())
        }
    }
    Settings {
        settings @ Self { on_failure, .. } => on_failure.level().max(Vocabulary::RELEASE_0_6.when(has_new(settings)))
    }
    OnFailure { Self::Nothing | Self::Restart | Self::Move => OLDEST }
    ServiceAction { Self::Stop | Self::Start | Self::Restart | Self::Settle => OLDEST }
    OnServerLoss { Self::Stay | Self::Spare => OLDEST }
    PendingRelease { Self { to: _, force: _, stopping_since: _ } => OLDEST }
    Prepared { Self { server: _, since: _ } => OLDEST }
    Renamed { Self { profile: _, adapters: _ } => OLDEST }
    Claims { Self { disks: _, addresses: _, uid: _, digests } => Vocabulary::RELEASE_0_6.when(!digests.is_empty()) }
    Volume {
        Self { source: MountSource { adapter: _, lun: _, partition: _ }, name: _, target } => {
            Vocabulary::RELEASE_0_6.when(target.is_some())
        }
    }
    FoundLun { Self { adapter: _, lun: _, volume: _, is_shared: _ } => Vocabulary::RELEASE_0_6 }
    LunClaims { Self { claimed, released } => claimed.level().max(Vocabulary::RELEASE_0_6.when(!released.is_empty())) }
    ProfileMove {
        Self { from: _, to: _, state, server_lost: _, live: _, began: _, steps, problem, failure } => {
            highest([state.level(), steps.level(), problem.level(), failure.level()])
        }
    }
    MoveState { Self::InProgress | Self::Returning | Self::Done | Self::Failed | Self::Stayed => OLDEST }
    MoveProblem { Self { reason: _, text: _ } => OLDEST }
}

// Failovers.
levels! {
    HomeMove { Self { adapter: _, expected: _, to: _, successors: _, fallbacks: _ } => OLDEST }
    FailoverReceipt {
        Self {
            name: _, cause, decided_by: _, last_seen: _, detected: _, decided: _, committed: _, moves, trace_id: _,
        } => cause.level().max(moves.level())
    }
    FailoverCause {
        Self::DirectorLost(_) | Self::Drain(_) | Self::Rebalance | Self::Operator | Self::Homeless => OLDEST,
        Self::PathsLost { server: _, director: _ } | Self::UplinkLost { director: _, lan: _ } => OLDEST,
        Self::SanLost { director: _, san: _ } => OLDEST,
        Self::ProfileMove { profile: _, record } => record.level(),
    }
    ReceiptMove {
        Self { adapter: _, resource: _, from: _, to: _, epoch: _, carrying: _, announced: _, phases } => phases.level()
    }
    PhaseTime { Self { phase: _, ms: _ } => OLDEST }
}

// Problems and tasks.
levels! {
    ClusterProblem {
        Self {
            name: _, key, profiles: _, adapters: _, text: _, next_step: _, started: _, cleared: _, occurrences: _, earlier,
        } => key.level().max(Vocabulary::RELEASE_0_6.when(!earlier.is_empty()))
    }
    ProblemKey { Self { severity, subject: _, reason: _, part: _ } => severity.level() }
    Severity { Self::Critical | Self::Warning | Self::Info => OLDEST }
    TaskChange {
        Self::BeginEvacuation { server: _, to: _, parts: _ } | Self::CancelRoll | Self::Dismiss(_) => OLDEST,
        Self::BeginRefill { server: _, parts: _ } | Self::GoalsReached(_) => OLDEST,
        Self::BeginRoll(roll) | Self::AdvanceRoll { task: _, roll } => roll.level(),
        Self::StopCluster | Self::Halt(_) | Self::StartCluster => Vocabulary::RELEASE_0_6,
        Self::Finish(results) => highest(results.iter().map(|(_, cause)| cause.level())),
    }
    Roll {
        Self {
            version: _, remaining, done: _, step, step_timeout_ms: _, restart_all: _, force: _, known_faults: _, reboot,
        } => highest([remaining.level(), step.level(), Vocabulary::RELEASE_0_6.when(reboot.is_some())])
    }
    RollMachine {
        Self::Director(_) => OLDEST,
        Self::Server { server: _, director: _ } => Vocabulary::RELEASE_0_6,
    }
    RollStep {
        Self::Drain | Self::Restart { instance: _ } | Self::Check | Self::Resume => OLDEST,
        Self::Plan | Self::Hook => Vocabulary::RELEASE_0_6,
        Self::Evacuate { moves: _, since: _ } | Self::Refill { moves: _, since: _ } => Vocabulary::RELEASE_0_6,
    }
}
