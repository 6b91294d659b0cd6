//! The compatibility level that each operation needs: the highest level of any of its parts.
//!
//! An older director ignores a field that it does not know, and its state then diverges. So the patterns in this module
//! have neither `..` nor a catch-all arm: a new operation, variant or field does not compile until it has a level. Give
//! a new field the level of the next release whenever it is set; `field: _` means that it needs no higher level than
//! the value that contains it.

mod level;
mod parts;

use twinrail_proto::domain::{QosPolicy, ResourceKey, ResourceKind, Server};

use super::compatibility::Vocabulary;
use super::{MoveStep, Operation};
use level::{Level, highest};

impl Operation {
    /// The vocabulary that all directors need before this operation may be proposed.
    pub fn vocabulary(&self) -> Vocabulary {
        use Operation::*;
        match self {
            RepeatAnswer | Found { cluster: _ } => Vocabulary::RELEASE_0_1,
            TakeBack { operation, macs, wwns } => {
                highest([Vocabulary::TAKES_BACK, operation.vocabulary(), macs.level(), wwns.level()])
            }
            Finalize { level, luns, quorum_grace } => {
                highest([Vocabulary(*level), luns.level(), Vocabulary::RELEASE_0_6.when(quorum_grace.is_some())])
            }
            CorrectTime => Vocabulary::TAKES_BACK,
            Outrun { revision: _, epoch: _ } => Vocabulary::BRANCHES,
            Rest { macs, wwns } => highest([Vocabulary::QUARANTINE_REPORTED, macs.level(), wwns.level()]),
            // All directors ignore `before` below `rules::CONDITIONAL_TIMING`.
            SetTiming { timing, if_unset: _, before: _, server_lost_after_ms, quorum_grace } => highest([
                timing.level(),
                Vocabulary::RELEASE_0_3.when(server_lost_after_ms.is_some()),
                Vocabulary::RELEASE_0_4.when(quorum_grace.is_some()),
            ]),
            ConfirmOff { machine: _ } | SettleGrace { directors: _, servers: _ } => Vocabulary::RELEASE_0_4,

            CreateDirector(director) | UpdateDirector { director, if_match: _ } => director.level(),
            SetAdminState { director: _, admin_state, if_match: _ } => admin_state.level(),
            TransferLeadership { to: _ }
            | DeleteDirector { name: _, if_match: _ }
            | ClaimDirector { id: _, store_id: _ } => Vocabulary::RELEASE_0_1,

            CreateServer(server) => server.level(),
            // An update ignores these fields.
            UpdateServer { server, if_match: _ } => Server {
                forgotten_machines: Vec::new(),
                renamed_from: None,
                key: None,
                evacuated: false,
                ..server.clone()
            }
            .level(),
            ForgetMachine { server: _, if_match: _ } => Vocabulary::TAKES_BACK,
            SetEvacuated { server: _, evacuated: _ } => Vocabulary::RELEASE_0_5,
            DeleteServer { name: _, if_match: _ } => Vocabulary::RELEASE_0_1,
            AttachServer { name: _, machine_id: _, rails, key } => {
                rails.level().max(Vocabulary::ACCESS.when(key.is_some()))
            }
            JoinServer { name: _, key: _, token: _ } => Vocabulary::ACCESS,

            CreateUser(user) | UpdateUser { user, if_match: _ } => user.level(),
            CreateApiToken { user: _, name: _, token: _ } | DeleteApiToken { user: _, name: _ } => {
                Vocabulary::RELEASE_0_5
            }
            SetUserKey { user: _, key: _ } | NoteRefusal { method: _ } => Vocabulary::ACCESS,
            NoteToken { machine } => Vocabulary::ACCESS.max(machine.level()),

            CreateLan(lan) | UpdateLan { lan, if_match: _ } => lan.level(),
            CreateSan(san) | UpdateSan { san, if_match: _ } => san.level(),
            CreatePool(pool) | UpdatePool { pool, if_match: _ } => pool.level(),
            CreateQosPolicy(policy) => policy.level(),
            // An update ignores `enforced`.
            UpdateQosPolicy { policy, if_match: _ } => QosPolicy { enforced: false, ..policy.clone() }.level(),
            UpdateQosRates { policy, if_match: _ } => Vocabulary::RELEASE_0_5.max(policy.level()),
            EnforceQosPolicies | RecordLinkSpeeds(_) => Vocabulary::RELEASE_0_3,
            CreateAccessList(list) | UpdateAccessList { list, if_match: _ } => list.level(),
            CreateTemplate(template) | UpdateTemplate { template, if_match: _ } => template.level(),
            Rename { key, to: _, if_match: _ } => level_to_rename(key),
            RenameAdapter { profile: _, kind, name: _, to: _, if_match: _ } => Vocabulary::TAKES_BACK.max(kind.level()),
            Delete { key, if_match: _ } => key.level(),

            CreateProfile { name: _, spec } => spec.level(),
            UpdateProfile { name: _, application, if_match: _, description } => {
                highest([Vocabulary::RELEASE_0_3, application.level(), description.level()])
            }
            CreateVnic { profile: _, name: _, spec, if_match: _ }
            | UpdateVnic { profile: _, name: _, spec, if_match: _ } => spec.level(),
            CreateVhba { profile: _, name: _, spec, if_match: _ }
            | UpdateVhba { profile: _, name: _, spec, if_match: _ } => spec.level(),
            DeleteProfile { name: _, if_match: _ }
            | DeleteVnic { profile: _, name: _, if_match: _ }
            | DeleteVhba { profile: _, name: _, if_match: _ } => Vocabulary::RELEASE_0_1,

            BindProfile { profile: _, server: _, homes, if_match: _ }
            | CompleteRelease { profile: _, from: _, homes, revision: _ } => homes.level(),
            ReleaseProfile { profile: _, to: _, if_match: _ } => Vocabulary::RELEASE_0_1,
            DeferRelease { profile: _, release, if_match: _ } => release.level(),
            CancelRelease { profile: _, if_match: _ } | StopAwaiting { server: _ } => Vocabulary::RELEASE_0_3,
            AdvanceMove { profile: _, step, if_match: _ } => step.level(),
            ControlService { profile: _, action, if_match: _ } => action.level(),
            Claim { profile: _, claims, if_match: _, volumes, luns } => {
                highest([claims.level(), volumes.level(), luns.level()])
            }
            AcceptLunVolume { profile: _, vhba: _, lun: _, if_match: _ } | ReleasePool { pool: _ } => {
                Vocabulary::RELEASE_0_6
            }
            AcceptVolume { profile: _, mount: _, if_match: _ } => Vocabulary::RELEASE_0_5,
            KeepBinding { profile: _, server: _, since: _, renamed } => renamed.level(),

            RecordProblems(problems) => Vocabulary::RELEASE_0_4.max(problems.level()),
            AcknowledgeProblem { problem, withdraw: _ } => problem.level(),
            ChangeTask(change) => change.level(),
            ChangeCa(change) => change.level(),

            ChangeHomes { cause_note: _, moves, receipt } => moves.level().max(receipt.level()),
            CompleteReceipt { failover: _, director: _, carrying: _, announced: _, phases, committed: _ } => {
                highest(phases.iter().map(|(_, times)| times.level()))
            }
        }
    }
}

impl Level for MoveStep {
    fn level(&self) -> Vocabulary {
        let release_0_3 = |parts: Vocabulary| Vocabulary::RELEASE_0_3.max(parts);
        match self {
            Self::Stop { to: _, force: _ } | Self::Replace { spare: _, silent_ms: _ } | Self::Prepare { to: _ } => {
                Vocabulary::RELEASE_0_3
            }
            Self::Release { steps } => release_0_3(steps.level()),
            Self::Return { steps, problem } => release_0_3(steps.level().max(problem.level())),
            Self::Finish { steps, problem } => release_0_3(steps.level().max(problem.level())),
            Self::Stay { problem, silent_ms: _ } => release_0_3(problem.level()),
            Self::Relocate { spare: _, failure, force: _ } => Vocabulary::RELEASE_0_4.max(failure.level()),
            Self::Revert { to: _, failure, force: _ } => Vocabulary::RELEASE_0_5.max(failure.level()),
            Self::Switch(target) => release_0_3(target.level()),
        }
    }
}

/// Lower levels can decode the renaming of any kind but reject it, so their state would diverge.
fn level_to_rename(key: &ResourceKey) -> Vocabulary {
    use ResourceKind::*;
    let level = match key.kind {
        Pool | QosPolicy | Template | Profile | Failover => Vocabulary::TAKES_BACK,
        Server | Lan | San => Vocabulary::CLUSTER_TIMING,
        Director => Vocabulary::RENAME_DIRECTORS,
        User => Vocabulary::ACCESS,
        AccessList => Vocabulary::RELEASE_0_4,
    };
    level.max(key.level())
}
