//! The compatibility level that each operation needs: the highest level of any of its parts.
//!
//! An older director ignores a field that it does not know, and its state then diverges. So the patterns in this module
//! have neither `..` nor a catch-all arm: a new operation, variant or field does not compile until it has a level. Give
//! a new field the level of the next release whenever it is set; `field: _` means that it needs no higher level than
//! the value that contains it.

mod level;
mod parts;

use super::compatibility::Vocabulary;
use super::{MoveStep, Operation};
use level::{Level, highest};

impl Operation {
    /// The vocabulary that all directors need before this operation may be proposed.
    pub fn vocabulary(&self) -> Vocabulary {
        use Operation::*;
        match self {
            RepeatAnswer | Found { cluster: _ } | CorrectTime | Outrun { revision: _, epoch: _ } => Vocabulary::OLDEST,
            TakeBack { operation, macs, wwns } => highest([operation.vocabulary(), macs.level(), wwns.level()]),
            ApplyBatch(_) | SetVnicAddresses { profile: _, name: _, addresses: _, device_name: _, if_match: _ } => {
                highest(self.batch().iter().flat_map(|batch| &batch.changes).map(Self::vocabulary))
                    .max(Vocabulary::RELEASE_0_6)
            }
            Finalize { level, luns, quorum_grace } => {
                highest([Vocabulary(*level), luns.level(), Vocabulary::RELEASE_0_6.when(quorum_grace.is_some())])
            }
            Rest { macs, wwns } => macs.level().max(wwns.level()),
            SetTiming { timing, if_unset: _, before: _, server_lost_after_ms: _, quorum_grace: _ } => timing.level(),
            ConfirmOff { machine: _ } | SettleGrace { directors: _, servers: _ } => Vocabulary::OLDEST,

            CreateDirector(director) | UpdateDirector { director, if_match: _ } => director.level(),
            SetAdminState { director: _, admin_state, if_match: _ } => admin_state.level(),
            TransferLeadership { to: _ }
            | DeleteDirector { name: _, if_match: _ }
            | ClaimDirector { id: _, store_id: _ } => Vocabulary::OLDEST,

            CreateServer(server) | UpdateServer { server, if_match: _ } => server.level(),
            AttachServer { name: _, machine_id: _, rails, key: _ } => rails.level(),
            ForgetMachine { server: _, if_match: _ }
            | SetEvacuated { server: _, evacuated: _ }
            | DeleteServer { name: _, if_match: _ }
            | JoinServer { name: _, key: _, token: _ } => Vocabulary::OLDEST,

            CreateUser(user) | UpdateUser { user, if_match: _ } => user.level(),
            CreateApiToken { user: _, name: _, token: _ }
            | DeleteApiToken { user: _, name: _ }
            | SetUserKey { user: _, key: _ } => Vocabulary::OLDEST,
            NoteRefusal { method: _, resource, address } => {
                Vocabulary::RELEASE_0_6.when(resource.is_some() || address.is_some())
            }
            NoteToken { machine } => machine.level(),

            CreateLan(lan) | UpdateLan { lan, if_match: _ } => lan.level(),
            CreateSan(san) | UpdateSan { san, if_match: _ } => san.level(),
            CreatePool(pool) | UpdatePool { pool, if_match: _ } => pool.level(),
            CreateQosPolicy(policy)
            | UpdateQosPolicy { policy, if_match: _ }
            | UpdateQosRates { policy, if_match: _ } => policy.level(),
            EnforceQosPolicies | RecordLinkSpeeds(_) => Vocabulary::OLDEST,
            CreateAccessList(list) | UpdateAccessList { list, if_match: _ } => list.level(),
            CreateTemplate(template) | UpdateTemplate { template, if_match: _ } => template.level(),
            Rename { key, to: _, if_match: _ } | Delete { key, if_match: _ } => key.level(),
            RenameAdapter { profile: _, kind, name: _, to: _, if_match: _ } => kind.level(),

            CreateProfile { name: _, spec } => spec.level(),
            UpdateProfile { name: _, application, if_match: _, description } => {
                application.level().max(description.level())
            }
            CreateVnic { profile: _, name: _, spec, if_match: _ }
            | UpdateVnic { profile: _, name: _, spec, if_match: _ } => spec.level(),
            CreateVhba { profile: _, name: _, spec, if_match: _ }
            | UpdateVhba { profile: _, name: _, spec, if_match: _ } => spec.level(),
            DeleteProfile { name: _, if_match: _ }
            | DeleteVnic { profile: _, name: _, if_match: _ }
            | DeleteVhba { profile: _, name: _, if_match: _ } => Vocabulary::OLDEST,

            BindProfile { profile: _, server: _, homes, if_match: _ }
            | CompleteRelease { profile: _, from: _, homes, revision: _ } => homes.level(),
            DeferRelease { profile: _, release, if_match: _ } => release.level(),
            ReleaseProfile { profile: _, to: _, if_match: _ }
            | CancelRelease { profile: _, if_match: _ }
            | StopAwaiting { server: _ }
            | AcceptVolume { profile: _, mount: _, if_match: _ } => Vocabulary::OLDEST,
            AdvanceMove { profile: _, step, if_match: _ } => step.level(),
            ControlService { profile: _, action, if_match: _ } => action.level(),
            Claim { profile: _, claims, if_match: _, volumes, luns } => {
                highest([claims.level(), volumes.level(), luns.level()])
            }
            AcceptLunVolume { profile: _, vhba: _, lun: _, if_match: _ } | ReleasePool { pool: _ } => {
                Vocabulary::RELEASE_0_6
            }
            KeepBinding { profile: _, server: _, since: _, renamed } => renamed.level(),

            RecordProblems(problems) => problems.level(),
            AcknowledgeProblem { problem, withdraw: _ } => problem.level(),
            ChangeTask(change) => change.level(),
            ChangeCa(change) => change.level(),
            ChangeStorage(_) => Vocabulary::RELEASE_0_6,

            ChangeHomes { cause_note: _, moves, receipt } => moves.level().max(receipt.level()),
            CompleteReceipt { failover: _, director: _, carrying: _, announced: _, phases, committed: _ } => {
                highest(phases.iter().map(|(_, times)| times.level()))
            }
        }
    }
}

impl Level for MoveStep {
    fn level(&self) -> Vocabulary {
        match self {
            Self::Stop { to: _, force: _ } | Self::Replace { spare: _, silent_ms: _ } | Self::Prepare { to: _ } => {
                Vocabulary::OLDEST
            }
            Self::Release { steps } => steps.level(),
            Self::Return { steps, problem } => steps.level().max(problem.level()),
            Self::Finish { steps, problem } => steps.level().max(problem.level()),
            Self::Stay { problem, silent_ms: _ } => problem.level(),
            Self::Relocate { spare: _, failure, force: _ } | Self::Revert { to: _, failure, force: _ } => {
                failure.level()
            }
            Self::HandOver { spare: _ } | Self::MakeRoom { needed_by: _ } => Vocabulary::RELEASE_0_6,
            Self::Switch(target) => target.level(),
        }
    }
}
