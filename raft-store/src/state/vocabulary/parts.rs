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

const RELEASE_0_1: Vocabulary = Vocabulary::RELEASE_0_1;
const RELEASE_0_3: Vocabulary = Vocabulary::RELEASE_0_3;
const RELEASE_0_4: Vocabulary = Vocabulary::RELEASE_0_4;

// Names and identities. The first five are stored as a single text or number, and have no fields.
levels! {
    Name { _ => RELEASE_0_1 }
    MacAddress { _ => RELEASE_0_1 }
    LunNumber { _ => RELEASE_0_1 }
    Wwn { wwn => Vocabulary::SAN_ADDRESSING.when(!wwn.is_of_first_release()) }
    Description { text => RELEASE_0_4.when(!text.is_empty()) }
    ResourceKey { Self { kind, name: _ } => kind.level() }
    ResourceKind {
        Self::Director | Self::Server | Self::Lan | Self::San | Self::Pool | Self::QosPolicy => RELEASE_0_1,
        Self::Template | Self::Profile | Self::Failover => RELEASE_0_1,
        Self::User => Vocabulary::ACCESS,
        Self::AccessList => RELEASE_0_4,
    }
    // `san` is set only from `rules::QUARANTINE_RECORDS_SAN` on.
    Former { Self { adapter: _, id: _, node: _, san: _ } => Vocabulary::TAKES_BACK }
}

// The cluster, its machines and its users.
levels! {
    Timing {
        Self { hello_interval_ms: _, missed_hellos: _, director_lost_after_ms: _, lease_ms: _ } => {
            Vocabulary::CLUSTER_TIMING
        }
    }
    Director {
        Self {
            name: _, id: _, role, admin_state, rails, api_address: _, store_id: _, rail_mbps, description, server,
            labels,
        } => {
            let speed = RELEASE_0_3.when(rail_mbps.is_some());
            let place = Vocabulary::RELEASE_0_5.when(server.is_some() || !labels.is_empty());
            highest([role.level(), admin_state.level(), rails.level(), speed, description.level(), place])
        }
    }
    DirectorRole { Self::Active | Self::Spare | Self::Witness => RELEASE_0_1 }
    AdminState { Self::Enabled | Self::Drained => RELEASE_0_1 }
    RailAddresses { Self { a: _, b: _ } => RELEASE_0_1 }
    Server {
        Self {
            name: _, machine_id: _, rails, spare: _, max_adapters: _, forgotten_machines, renamed_from, key, labels,
            rail_mbps, description, shared_spare, evacuated, maintenance,
        } => highest([
            Vocabulary::RELEASE_0_5.when(*shared_spare || *evacuated || *maintenance),
            description.level(),
            rails.level(),
            Vocabulary::TAKES_BACK.when(!forgotten_machines.is_empty()),
            Vocabulary::CLUSTER_TIMING.when(renamed_from.is_some()),
            Vocabulary::ACCESS.when(key.is_some()),
            RELEASE_0_3.when(!labels.is_empty() || rail_mbps.is_some()),
        ])
    }
    User {
        Self { name: _, roles, key: _, tokens } => highest([
            Vocabulary::ACCESS,
            highest(roles.iter().map(Role::level)),
            Vocabulary::RELEASE_0_5.when(!tokens.is_empty()),
        ])
    }
    CaChange {
        Self::Begin { fingerprint: _, force: _ } | Self::Cancel => RELEASE_0_4,
        Self::Report { fingerprint: _, completed: _ } | Self::Advance { fingerprint: _, step: _ } => RELEASE_0_4,
    }
    Role {
        Self::Viewer | Self::ServerAdmin | Self::NetworkAdmin | Self::StorageAdmin | Self::ClusterAdmin => {
            Vocabulary::ACCESS
        }
    }
}

// Networks, pools and policies.
levels! {
    Lan {
        Self { name: _, uplinks: _, port_mbps, limits, description } => {
            highest([RELEASE_0_3.when(port_mbps.is_some()), limits.level(), description.level()])
        }
    }
    LanLimits {
        limits @ Self {
            allowed_vlans: _, allowed_mac_pools: _, allowed_prefixes: _, enforce_addresses: _, peers: _, access_list: _,
        } => RELEASE_0_4.when(!limits.is_empty())
    }
    AccessList {
        Self { name: _, rules, description: _ } => {
            RELEASE_0_4.max(Vocabulary::RELEASE_0_5.when(rules.iter().any(|rule| rule.is_for_icmp_errors())))
        }
    }
    SanSpec {
        Self {
            name: _, uplinks, fence, initiator_prefix, chap, target_chap, vhba_chap, digests, disks, masks,
            allowed_wwn_pools, description,
        } => {
            highest([
                RELEASE_0_4.when(!allowed_wwn_pools.is_empty()),
                description.level(),
                uplinks.level(),
                fence.level(),
                Vocabulary::SAN_ADDRESSING.when(initiator_prefix.is_some()),
                chap.level(),
                target_chap.level(),
                vhba_chap.level(),
                Vocabulary::EXTENDED_CHAP.when(target_chap.is_some() || !vhba_chap.is_empty()),
                digests.level(),
                disks.level(),
                masks.level(),
            ])
        }
    }
    SanPort {
        Self::Iscsi(IscsiPort { portals, target: _ }) => Vocabulary::SAN_ADDRESSING.when(portals.len() > 1),
        Self::Fc(FcPort { hba, targets: _, max_ports: _, policy }) => hba.level().max(policy.level()),
        Self::File { folder: _ } => RELEASE_0_1,
    }
    FcHba { Self::Host(_) | Self::Wwpn(_) => RELEASE_0_3 }
    LoginPolicy {
        Self::SecondWins => RELEASE_0_3,
        Self::FirstWins => RELEASE_0_4,
    }
    SanFence { Self::LunReset | Self::Login => RELEASE_0_1 }
    ChapSecret { Self { user: _, secret: _ } => RELEASE_0_1 }
    SanDigests { Self { header: _, data: _ } => RELEASE_0_1 }
    SanDisk { Self { octets: _, block_length: _ } => RELEASE_0_1 }
    Pool { Self { name: _, ranges, quarantine_seconds: _, description } => ranges.level().max(description.level()) }
    PoolRanges {
        Self::Mac(ranges) => ranges.level(),
        Self::Wwn(ranges) => ranges.level(),
        Self::Ip(_) => RELEASE_0_3,
    }
    QosPolicy {
        Self { name: _, min_mbps: _, max_mbps: _, burst_kib: _, priority: _, enforced, description } => {
            RELEASE_0_3.when(*enforced).max(description.level())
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
    TemplateMode { Self::Initial | Self::Updating => RELEASE_0_1 }
    ProfileSpec {
        Self {
            template: _, vnics, vhbas, listed_only, template_macs, template_wwns, template_addresses, application,
            description,
        } => highest([
            description.level(),
            vnics.level(),
            vhbas.level(),
            Vocabulary::TAKES_BACK.when(*listed_only || !template_macs.is_empty() || !template_wwns.is_empty()),
            template_wwns.level(),
            Vocabulary::RELEASE_0_5.when(!template_addresses.is_empty()),
            application.level(),
        ])
    }
    AdapterKind { Self::Vnic | Self::Vhba => RELEASE_0_1 }
    VnicTemplate {
        Self { settings, mac_pool: _, device_name } => settings.level().max(RELEASE_0_3.when(device_name.is_some()))
    }
    VnicSpec {
        Self { settings, mac, addresses, device_name } => {
            highest([settings.level(), mac.level(), RELEASE_0_3.when(!addresses.is_empty() || device_name.is_some())])
        }
    }
    VnicSettings {
        Self { lan: _, vlan, mtu: _, qos: _, allowed_macs, ip_pools, routes, restrictions } => highest([
            vlan.level(),
            restrictions.level(),
            Vocabulary::ALLOWED_MACS.when(!allowed_macs.is_empty()),
            RELEASE_0_3.when(!ip_pools.is_empty() || !routes.is_empty()),
        ])
    }
    Restrictions {
        restrictions @ Self { enforce_addresses: _, allowed_sources: _, peers: _, access_list: _ } => {
            RELEASE_0_4.when(!restrictions.is_empty())
        }
    }
    VlanMode { Self::Native | Self::Access(_) | Self::Trunk(_) => RELEASE_0_1 }
    MacSource { Self::Pool(_) | Self::Fixed(_) => RELEASE_0_1 }
    VhbaTemplate { Self { san: _, qos: _, wwn_pool: _, luns } => luns.level() }
    VhbaSpec { Self { san: _, qos: _, wwn, luns } => wwn.level().max(luns.level()) }
    WwnSource {
        Self::Pool(_) => RELEASE_0_1,
        Self::Fixed { wwpn, wwnn } => wwpn.level().max(wwnn.level()),
    }
    LunChoice { Self { mask: _, boot: _, shared } => Vocabulary::RELEASE_0_6.when(!shared.is_empty()) }
}

// Applications and their moves.
levels! {
    Application {
        Self { mounts, service, on_server_loss, spare_labels, vm, recovery } => highest([
            recovery.level(),
            mounts.level(),
            on_server_loss.level(),
            RELEASE_0_3.when(service.is_some() || !spare_labels.is_empty() || *vm),
        ])
    }
    Mount {
        Self { vhba: _, lun: _, partition: _, read_only: _, options, raw, format } => highest([
            RELEASE_0_3,
            RELEASE_0_4.when(!options.is_empty()),
            Vocabulary::RELEASE_0_5.when(*raw || format.is_some()),
        ])
    }
    Recovery {
        Self {
            on_failure, max_restarts, apart, spare_old_server, maintenance, quorum_grace, after, memory, priority,
        } => highest([
            on_failure.level(),
            Vocabulary::RELEASE_0_5.when(!after.is_empty() || !memory.is_none() || !priority.is_normal()),
            RELEASE_0_4.when(quorum_grace.is_some()),
            RELEASE_0_4.when(max_restarts.is_some() || apart.is_some() || *spare_old_server || *maintenance),
        ])
    }
    OnFailure {
        Self::Nothing => RELEASE_0_1,
        Self::Restart | Self::Move => RELEASE_0_4,
    }
    ServiceAction { Self::Stop | Self::Start | Self::Restart | Self::Settle => RELEASE_0_4 }
    OnServerLoss {
        Self::Stay => RELEASE_0_1,
        Self::Spare => RELEASE_0_3,
    }
    PendingRelease { Self { to: _, force: _, stopping_since: _ } => RELEASE_0_3 }
    Prepared { Self { server: _, since: _ } => RELEASE_0_3 }
    Renamed { Self { profile: _, adapters: _ } => RELEASE_0_3 }
    Claims { Self { disks: _, addresses: _, uid: _ } => RELEASE_0_4 }
    Volume {
        Self { source: MountSource { adapter: _, lun: _, partition: _ }, name: _, target } => {
            Vocabulary::RELEASE_0_5.max(Vocabulary::RELEASE_0_6.when(target.is_some()))
        }
    }
    FoundLun { Self { adapter: _, lun: _, volume: _, is_shared: _ } => Vocabulary::RELEASE_0_6 }
    LunClaims { Self { claimed, released } => claimed.level().max(Vocabulary::RELEASE_0_6.when(!released.is_empty())) }
    ProfileMove {
        Self { from: _, to: _, state, server_lost: _, live: _, began: _, steps, problem, failure } => {
            highest([state.level(), steps.level(), problem.level(), RELEASE_0_4.when(failure.is_some())])
        }
    }
    MoveState { Self::InProgress | Self::Returning | Self::Done | Self::Failed | Self::Stayed => RELEASE_0_3 }
    MoveProblem { Self { reason: _, text: _ } => RELEASE_0_3 }
}

// Failovers.
levels! {
    HomeMove {
        Self { adapter: _, expected: _, to: _, successors: _, fallbacks } => {
            Vocabulary::RELEASE_0_5.when(!fallbacks.is_empty())
        }
    }
    FailoverReceipt {
        Self {
            name: _, cause, decided_by, last_seen: _, detected: _, decided: _, committed: _, moves, trace_id: _,
        } => {
            highest([cause.level(), RELEASE_0_3.when(decided_by.is_none()), moves.level()])
        }
    }
    FailoverCause {
        Self::DirectorLost(_) | Self::Drain(_) | Self::Rebalance | Self::Operator | Self::Homeless => RELEASE_0_1,
        Self::PathsLost { server: _, director: _ } | Self::UplinkLost { director: _, lan: _ } => RELEASE_0_1,
        Self::SanLost { director: _, san: _ } => Vocabulary::SAN_FAILOVER,
        Self::ProfileMove { profile: _, record } => record.level(),
    }
    ReceiptMove {
        Self { adapter: _, resource: _, from: _, to: _, epoch: _, carrying: _, announced: _, phases } => phases.level()
    }
    PhaseTime { Self { phase: _, ms: _ } => RELEASE_0_1 }
}

// Problems and tasks.
levels! {
    ClusterProblem {
        Self {
            name: _, key, profiles: _, adapters: _, text: _, next_step: _, started: _, cleared: _, occurrences: _,
        } => key.level()
    }
    ProblemKey { Self { severity, subject: _, reason: _, part: _ } => severity.level() }
    Severity { Self::Critical | Self::Warning | Self::Info => RELEASE_0_4 }
    TaskChange {
        Self::BeginEvacuation { server: _, to: _, parts: _ } | Self::CancelUpgrade | Self::Dismiss(_) => RELEASE_0_4,
        Self::BeginRefill { server: _, parts: _ } | Self::GoalsReached(_) => Vocabulary::RELEASE_0_5,
        Self::BeginUpgrade(upgrade) | Self::AdvanceUpgrade { task: _, upgrade } => upgrade.level(),
        Self::Finish(results) => RELEASE_0_4.max(highest(results.iter().map(|(_, cause)| cause.level()))),
    }
    Upgrade {
        Self {
            version: _, remaining: _, done: _, step, step_timeout_ms: _, restart_all: _, force: _, known_faults: _,
        } => step.level()
    }
    UpgradeStep { Self::Drain | Self::Restart { instance: _ } | Self::Check | Self::Resume => RELEASE_0_4 }
}
