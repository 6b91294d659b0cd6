//! The compatibility level that each operation needs.

use twinrail_proto::domain::{FailoverCause, PoolRanges, ResourceKind, SanPort, SanSpec, VnicSettings, Wwn, WwnSource};

use super::compatibility::Vocabulary;
use super::{Operation, VnicSpec};

/// Whether the SAN uses addressing that 0.1 does not support.
fn has_extended_addressing(san: &SanSpec) -> bool {
    let several = |it: &SanPort| matches!(it, SanPort::Iscsi(port) if port.portals.len() > 1);
    san.initiator_prefix.is_some() || san.uplinks.values().any(several)
}

fn is_fibre_channel(san: &SanSpec) -> bool {
    san.uplinks.values().any(|it| matches!(it, SanPort::Fc(_)))
}

fn has_more_chap(san: &SanSpec) -> bool {
    san.target_chap.is_some() || !san.vhba_chap.is_empty()
}

fn fixed(source: &WwnSource) -> Vec<Wwn> {
    match source {
        WwnSource::Fixed { wwpn, wwnn } => vec![*wwpn, *wwnn],
        WwnSource::Pool(_) => Vec::new(),
    }
}

impl Operation {
    /// The vocabulary that all directors need before this operation may be proposed.
    pub fn vocabulary(&self) -> Vocabulary {
        match self {
            Self::Finalize { level } => Vocabulary(*level),
            Self::Claim { .. } => Vocabulary::RELEASE_0_4,
            Self::DeferRelease { .. }
            | Self::CancelRelease { .. }
            | Self::KeepBinding { .. }
            | Self::StopAwaiting { .. }
            | Self::UpdateProfile { .. }
            | Self::AdvanceMove { .. } => Vocabulary::RELEASE_0_3,
            _ if self.has_application_settings() || self.has_qos_settings() => Vocabulary::RELEASE_0_3,
            Self::CreateSan(san) | Self::UpdateSan { san, .. } if is_fibre_channel(san) => Vocabulary::RELEASE_0_3,
            Self::AttachServer { key: Some(_), .. }
            | Self::JoinServer { .. }
            | Self::CreateUser(_)
            | Self::UpdateUser { .. }
            | Self::SetUserKey { .. }
            | Self::NoteToken { .. }
            | Self::NoteRefusal { .. } => Vocabulary::ACCESS,
            Self::Rename { key, .. } | Self::Delete { key, .. } if key.kind == ResourceKind::User => Vocabulary::ACCESS,
            Self::CreateSan(san) | Self::UpdateSan { san, .. } if has_more_chap(san) => Vocabulary::EXTENDED_CHAP,
            _ if self.vnic_settings().iter().any(|it| !it.allowed_macs.is_empty()) => Vocabulary::ALLOWED_MACS,
            _ if self.wwns().into_iter().any(|it| !it.is_of_first_release()) => Vocabulary::SAN_ADDRESSING,
            Self::Rest { .. } => Vocabulary::QUARANTINE_REPORTED,
            Self::CreateSan(san) | Self::UpdateSan { san, .. } if has_extended_addressing(san) => {
                Vocabulary::SAN_ADDRESSING
            }
            Self::Outrun { .. } => Vocabulary::BRANCHES,
            Self::SetTiming { .. } => Vocabulary::CLUSTER_TIMING,
            Self::ChangeHomes { receipt: Some(receipt), .. }
                if matches!(receipt.cause, FailoverCause::SanLost { .. }) =>
            {
                Vocabulary::SAN_FAILOVER
            }
            // Lower levels can decode this operation but reject it, so their state would diverge.
            Self::Rename { key, .. } if key.kind == ResourceKind::Director => Vocabulary::RENAME_DIRECTORS,
            Self::Rename { key, .. }
                if matches!(key.kind, ResourceKind::Server | ResourceKind::Lan | ResourceKind::San) =>
            {
                Vocabulary::CLUSTER_TIMING
            }
            Self::CorrectTime | Self::ForgetMachine { .. } | Self::Rename { .. } | Self::RenameAdapter { .. } => {
                Vocabulary::TAKES_BACK
            }
            Self::TakeBack { operation, .. } => operation.vocabulary().max(Vocabulary::TAKES_BACK),
            Self::CreateProfile { spec, .. }
                if spec.listed_only || !spec.template_macs.is_empty() || !spec.template_wwns.is_empty() =>
            {
                Vocabulary::TAKES_BACK
            }
            _ => Vocabulary::RELEASE_0_1,
        }
    }

    fn has_qos_settings(&self) -> bool {
        match self {
            Self::EnforceQosPolicies | Self::RecordLinkSpeeds(_) => true,
            Self::CreateQosPolicy(policy) => policy.enforced,
            Self::CreateServer(server) | Self::UpdateServer { server, .. } => server.rail_mbps.is_some(),
            Self::CreateDirector(director) | Self::UpdateDirector { director, .. } => director.rail_mbps.is_some(),
            Self::CreateLan(lan) | Self::UpdateLan { lan, .. } => lan.port_mbps.is_some(),
            _ => false,
        }
    }

    fn has_application_settings(&self) -> bool {
        match self {
            Self::TakeBack { operation, .. } => operation.has_application_settings(),
            Self::SetTiming { server_lost_after_ms, .. } => server_lost_after_ms.is_some(),
            Self::CreateServer(server) | Self::UpdateServer { server, .. } => !server.labels.is_empty(),
            Self::CreatePool(pool) | Self::UpdatePool { pool, .. } => matches!(pool.ranges, PoolRanges::Ip(_)),
            Self::CreateVnic { spec, .. } | Self::UpdateVnic { spec, .. } => spec.has_host_settings(),
            Self::CreateProfile { spec, .. } => {
                !spec.application.is_empty() || spec.vnics.values().any(VnicSpec::has_host_settings)
            }
            Self::CreateTemplate(template) | Self::UpdateTemplate { template, .. } => {
                let mut vnics = template.vnics.values();
                !template.application.is_empty()
                    || vnics.any(|it| it.device_name.is_some() || has_ip_settings(&it.settings))
            }
            _ => false,
        }
    }

    fn vnic_settings(&self) -> Vec<&VnicSettings> {
        match self {
            Self::TakeBack { operation, .. } => operation.vnic_settings(),
            Self::CreateVnic { spec, .. } | Self::UpdateVnic { spec, .. } => vec![&spec.settings],
            Self::CreateProfile { spec, .. } => spec.vnics.values().map(|it| &it.settings).collect(),
            Self::CreateTemplate(template) | Self::UpdateTemplate { template, .. } => {
                template.vnics.values().map(|it| &it.settings).collect()
            }
            _ => Vec::new(),
        }
    }

    fn wwns(&self) -> Vec<Wwn> {
        match self {
            Self::TakeBack { operation, wwns, .. } => {
                operation.wwns().into_iter().chain(wwns.iter().map(|it| it.0)).collect()
            }
            Self::Rest { wwns, .. } => wwns.iter().map(|it| it.0).collect(),
            Self::CreatePool(pool) | Self::UpdatePool { pool, .. } => match &pool.ranges {
                PoolRanges::Wwn(ranges) => ranges.iter().flat_map(|it| [it.0, it.1]).collect(),
                PoolRanges::Mac(_) | PoolRanges::Ip(_) => Vec::new(),
            },
            Self::CreateSan(san) | Self::UpdateSan { san, .. } => san.masks.keys().copied().collect(),
            Self::CreateVhba { spec, .. } | Self::UpdateVhba { spec, .. } => fixed(&spec.wwn),
            Self::CreateProfile { spec, .. } => {
                let of_template = spec.template_wwns.values().flat_map(|it| [it.0, it.1]);
                spec.vhbas.values().flat_map(|it| fixed(&it.wwn)).chain(of_template).collect()
            }
            _ => Vec::new(),
        }
    }
}

impl VnicSpec {
    /// Whether it sets something that only 0.3 knows.
    pub(super) fn has_host_settings(&self) -> bool {
        !self.addresses.is_empty() || self.device_name.is_some() || has_ip_settings(&self.settings)
    }
}

fn has_ip_settings(settings: &VnicSettings) -> bool {
    !settings.ip_pools.is_empty() || !settings.routes.is_empty()
}
