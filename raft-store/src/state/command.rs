use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{
    AccessList, AdapterId, AdapterKind, AdminState, ApiToken, Application, Claims, ClusterProblem, Description,
    Director, DirectorId, Epoch, FailoverReceipt, FoundLun, HomeMove, HostAddress, KeyId, Lan, LunClaims, LunNumber,
    MacAddress, Name, PendingRelease, PhaseTime, Pool, QosPolicy, QuorumGrace, RailAddresses, Renamed, ResourceKey,
    ResourceKind, Revision, SanSpec, Server, Template, Timing, UnixMillis, User, Volume, Wwn,
};

use super::compatibility::rules;
use super::{
    CaChange, Former, LinkSpeeds, MoveStep, Premise, ProfileSpec, RequestId, StorageChange, TaskChange, VhbaSpec,
    VnicSpec,
};

/// One change of the replicated state, as it is stored in the Raft log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    /// Idempotency key: a retry with the same ID gets the same response and is not applied again.
    pub request_id: Option<RequestId>,
    /// The proposer's wall clock. The state's time never goes back: an older value is treated as the newest one seen.
    pub at: UnixMillis,
    /// The requester, for the audit trail: `cli`, a client's name, or `director d1` for a director's own changes.
    pub actor: String,
    /// A digest of the client's request, taken before the leader planned homes for it. A retry with the same request ID
    /// and digest gets the stored response, even if the plan would now differ. With another digest, it is rejected.
    pub intent: u64,
    /// The compatibility level under which the command is applied: one of the constants in [`rules`].
    #[serde(default, skip_serializing_if = "is_first")]
    pub rules: u8,
    pub operation: Operation,
    /// What the plan that led to the operation has assumed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub premise: Option<Premise>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks for it")]
fn is_first(level: &u8) -> bool {
    *level == rules::RELEASE_0_1
}

/// The kinds of change. `if_match` is the revision of the resource that the client last saw (its etag); `None` matches
/// any revision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Operation {
    /// Replays the stored response to a retried request. Rejected if the request ID is no longer stored.
    #[serde(rename = "recall")]
    RepeatAnswer,
    /// Runs `operation`, letting its adapters reclaim the quarantined identities and the ID of an earlier adapter with
    /// the same profile and name. Each adapter's newest identity comes last. The command lists the previous owners
    /// because not every director has recorded them.
    TakeBack {
        operation: Box<Operation>,
        macs: Vec<(MacAddress, Former)>,
        wwns: Vec<(Wwn, Former)>,
    },
    ApplyBatch(Box<Batch>),

    /// Bootstraps the cluster by setting its name. This is the first command of every cluster. Rejected if the cluster
    /// already has another name.
    Found {
        cluster: String,
    },

    /// Raises the level up to which operations may be proposed. Older releases cannot read the log from here on.
    Finalize {
        level: u32,
        /// The LUNs that profiles mount or share when claims on LUNs begin.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        luns: Vec<FoundLun>,
        /// The quorum grace of a cluster that has none.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        quorum_grace: Option<QuorumGrace>,
    },

    /// Resets the state's time to this command's, after a previous leader's clock ran ahead.
    CorrectTime,

    /// Raises revisions and epochs above those that servers have seen on an abandoned branch of this cluster.
    Outrun {
        revision: Revision,
        epoch: Epoch,
    },

    /// Quarantines, for one day, identities that a server uses but the restored or recovered state does not know. An
    /// adapter recreated with the same profile and name gets them back.
    Rest {
        macs: Vec<(MacAddress, Former)>,
        wwns: Vec<(Wwn, Former)>,
    },

    /// Sets the timing of all machines. With `if_unset`, only if the cluster has no timing yet; a leader records its
    /// configured timing this way. With `before`, only if the cluster still has that timing, from which the new one was
    /// derived.
    SetTiming {
        timing: Timing,
        if_unset: bool,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        before: Option<Timing>,
        /// `None`: unchanged.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        server_lost_after_ms: Option<u64>,
        /// `None`: unchanged.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        quorum_grace: Option<QuorumGrace>,
    },

    /// Records an operator's statement that a director or a server is powered off. Releases then no longer wait for the
    /// grace in which it could take part.
    ConfirmOff {
        machine: ResourceKey,
    },
    /// Removes the former graces and the confirmations up to these revisions. Each director has applied its revision or
    /// has certainly stopped, and each server is running again.
    SettleGrace {
        directors: Vec<(DirectorId, Revision)>,
        servers: Vec<(Name, Revision)>,
    },

    CreateDirector(Director),
    /// The role, admin state and addresses may change; the ID may not. An unset `store_id` keeps the old value.
    UpdateDirector {
        director: Director,
        if_match: Option<Revision>,
    },
    /// Drains or resumes a director.
    SetAdminState {
        director: Name,
        admin_state: AdminState,
        if_match: Option<Revision>,
    },
    /// Records a leadership transfer for the audit trail and for idempotent retries. Raft performs the transfer.
    TransferLeadership {
        to: Name,
    },
    /// Rejected while the director is the home of an adapter, or if it is the last one that is not a witness.
    DeleteDirector {
        name: Name,
        if_match: Option<Revision>,
    },
    /// Registers a director's store ID. Rejected if another store has claimed the director ID.
    ClaimDirector {
        id: DirectorId,
        store_id: String,
    },

    CreateServer(Server),
    UpdateServer {
        server: Server,
        if_match: Option<Revision>,
    },
    /// Lets another machine attach under this server's name, and bars the present machine from attaching again.
    ForgetMachine {
        server: Name,
        if_match: Option<Revision>,
    },
    /// Marks a server before its profiles are evacuated, or removes the mark before it is refilled.
    SetEvacuated {
        server: Name,
        evacuated: bool,
    },
    /// Rejected while a profile is bound to the server or moving to it.
    DeleteServer {
        name: Name,
        if_match: Option<Revision>,
    },
    /// Records that an agent attached: creates the server if it is unknown, claims it for this machine if it is
    /// unclaimed, and stores its addresses. Rejected if another machine has claimed the name, if this machine was
    /// forgotten, or if another machine has one of the addresses.
    AttachServer {
        name: Name,
        machine_id: String,
        rails: RailAddresses,
        /// The key that the agent has proved to hold. It becomes the server's key. Rejected if the server already
        /// has another key.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        key: Option<KeyId>,
    },
    /// Records that a machine redeemed the token with this ID: creates the server if it is unknown, and sets its key.
    JoinServer {
        name: Name,
        key: KeyId,
        token: u64,
    },

    CreateUser(User),
    /// The user's key is unchanged.
    UpdateUser {
        user: User,
        if_match: Option<Revision>,
    },
    SetUserKey {
        user: Name,
        key: KeyId,
    },
    CreateApiToken {
        user: Name,
        name: Name,
        token: ApiToken,
    },
    DeleteApiToken {
        user: Name,
        name: Name,
    },
    /// Only adds an audit entry: a token was created for this machine.
    NoteToken {
        machine: ResourceKey,
    },
    /// Only adds an audit entry: the actor called this method without permission.
    NoteRefusal {
        method: String,
        /// The resource that the request names.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        resource: Option<String>,
        /// The caller's IP address.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        address: Option<String>,
    },

    CreateLan(Lan),
    UpdateLan {
        lan: Lan,
        if_match: Option<Revision>,
    },
    CreateSan(SanSpec),
    UpdateSan {
        san: SanSpec,
        if_match: Option<Revision>,
    },
    CreatePool(Pool),
    /// Ranges may grow or shrink, but must still contain every identity in use that was allocated from the pool.
    UpdatePool {
        pool: Pool,
        if_match: Option<Revision>,
    },
    CreateQosPolicy(QosPolicy),
    /// `enforced` keeps its value.
    UpdateQosPolicy {
        policy: QosPolicy,
        if_match: Option<Revision>,
    },
    /// As `UpdateQosPolicy`, but the description also keeps its value. Only releases before 0.6 propose it.
    UpdateQosRates {
        policy: QosPolicy,
        if_match: Option<Revision>,
    },
    /// Enforces all policies.
    EnforceQosPolicies,
    /// Replaces the speeds that machines have read from their devices.
    RecordLinkSpeeds(LinkSpeeds),
    CreateAccessList(AccessList),
    UpdateAccessList {
        list: AccessList,
        if_match: Option<Revision>,
    },
    CreateTemplate(Template),
    /// For an updating template, all its profiles change in the same command, or the command is rejected.
    UpdateTemplate {
        template: Template,
        if_match: Option<Revision>,
    },
    /// Renames any resource except a failover, and updates references to it. Identities, IDs, bindings and homes are
    /// unchanged.
    Rename {
        key: ResourceKey,
        to: Name,
        if_match: Option<Revision>,
    },
    /// `if_match` refers to the profile.
    RenameAdapter {
        profile: Name,
        kind: AdapterKind,
        name: Name,
        to: Name,
        if_match: Option<Revision>,
    },
    /// Deletes a LAN, SAN, pool, QoS policy, access list, template or user. Rejected while another resource refers to it;
    /// the rejection names that resource.
    Delete {
        key: ResourceKey,
        if_match: Option<Revision>,
    },

    CreateProfile {
        name: Name,
        spec: ProfileSpec,
    },
    UpdateProfile {
        name: Name,
        application: Application,
        if_match: Option<Revision>,
        #[serde(default, skip_serializing_if = "Description::is_empty")]
        description: Description,
    },
    /// Quarantines all identities of the profile. Rejected while the profile is bound.
    DeleteProfile {
        name: Name,
        if_match: Option<Revision>,
    },
    /// Rejected if the profile already has a vNIC of this name, whether its own or from a template.
    CreateVnic {
        profile: Name,
        name: Name,
        spec: VnicSpec,
        if_match: Option<Revision>,
    },
    /// `mac` may stay, or change to another fixed MAC or pool. A replaced MAC is quarantined.
    UpdateVnic {
        profile: Name,
        name: Name,
        spec: VnicSpec,
        if_match: Option<Revision>,
    },
    /// Sets what a vNIC owns even under an updating template, whatever its other settings are by then. `None` keeps a
    /// value, and an empty `device_name` removes it.
    SetVnicAddresses {
        profile: Name,
        name: Name,
        addresses: Option<Vec<HostAddress>>,
        device_name: Option<String>,
        if_match: Option<Revision>,
    },
    DeleteVnic {
        profile: Name,
        name: Name,
        if_match: Option<Revision>,
    },
    CreateVhba {
        profile: Name,
        name: Name,
        spec: VhbaSpec,
        if_match: Option<Revision>,
    },
    UpdateVhba {
        profile: Name,
        name: Name,
        spec: VhbaSpec,
        if_match: Option<Revision>,
    },
    DeleteVhba {
        profile: Name,
        name: Name,
        if_match: Option<Revision>,
    },

    /// Unbound → Active. `homes` is the planner's choice for the profile's adapters; an adapter that it omits gets no
    /// home yet. Every adapter's epoch grows by one. Rejected for a spare server, which gets profiles only by a move.
    BindProfile {
        profile: Name,
        server: Name,
        homes: Vec<HomeMove>,
        if_match: Option<Revision>,
    },
    /// Active → Releasing. With `to: None`, the profile ends up unbound. The target is checked now: it must exist, have
    /// room, and differ from the present server. If the profile is already Releasing, only the target changes.
    ReleaseProfile {
        profile: Name,
        to: Option<Name>,
        if_match: Option<Revision>,
    },
    /// Records a release that must wait until it is safe. The binding stays active; the target is checked and reserved
    /// now. If the profile is already Releasing, this acts like `ReleaseProfile`.
    DeferRelease {
        profile: Name,
        release: PendingRelease,
        if_match: Option<Revision>,
    },
    /// Cancels a pending release or a prepared live move.
    CancelRelease {
        profile: Name,
        if_match: Option<Revision>,
    },
    AdvanceMove {
        profile: Name,
        step: MoveStep,
        if_match: Option<Revision>,
    },
    /// Changes a profile's [`ServiceState`](twinrail_proto::domain::ServiceState).
    ControlService {
        profile: Name,
        action: ServiceAction,
        if_match: Option<Revision>,
    },
    /// Replaces the claims of a deployed profile, as its server requested at the profile's revision `if_match`.
    /// Rejected if another profile has claimed one of the disks.
    Claim {
        profile: Name,
        claims: Claims,
        if_match: Revision,
        /// Recorded for the mounts that have no volume yet.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        volumes: Vec<Volume>,
        #[serde(default, skip_serializing_if = "LunClaims::is_empty")]
        luns: LunClaims,
    },
    /// Lets a pool allocate the WWNs again that adapters had.
    ReleasePool {
        pool: Name,
    },
    /// Forgets the volume of a LUN, and the profile's claim on it.
    AcceptLunVolume {
        profile: Name,
        vhba: Name,
        lun: LunNumber,
        if_match: Option<Revision>,
    },
    /// Forgets the volume of a mount's LUN, so that the server records the one that it finds next.
    AcceptVolume {
        profile: Name,
        mount: Name,
        if_match: Option<Revision>,
    },
    /// After a restore or recovery: records that a server runs this profile under a binding that the state has lost.
    /// Ignored unless the state still awaits reports and `since` is newer than the state's own binding.
    KeepBinding {
        profile: Name,
        server: Name,
        since: Revision,
        renamed: Renamed,
    },
    /// After a restore or recovery: stops waiting for this server's report, or for all reports if `server` is `None`.
    StopAwaiting {
        server: Option<Name>,
    },
    /// Releasing → Active on the target, or unbound. Every adapter's epoch grows by one. An adapter that `homes` omits
    /// keeps its home and successors. Without a target, all adapters lose them, and `homes` must not assign any. `from`
    /// is the server that released the profile. `revision` is the profile's revision as the proposer saw it, so that a
    /// late acknowledgement has no effect.
    CompleteRelease {
        profile: Name,
        from: Name,
        homes: Vec<HomeMove>,
        revision: Revision,
    },

    /// Applies a plan of the failover crate atomically: one stale epoch rejects the whole plan. An adapter's epoch
    /// grows by one if `to` differs from its home; otherwise only its successors change. `receipt` lists some or all of
    /// the same moves; `apply` fills in its name, and each move's resource, `from`, `to` and epoch.
    ChangeHomes {
        cause_note: String,
        moves: Vec<HomeMove>,
        receipt: Option<Box<FailoverReceipt>>,
    },
    /// Records when the new home began to serve and announced the adapters, and when the failover was committed.
    CompleteReceipt {
        failover: Name,
        director: Name,
        carrying: Vec<(AdapterId, UnixMillis)>,
        announced: Vec<(AdapterId, UnixMillis)>,
        /// The duration of each phase of the vHBAs' fences.
        phases: Vec<(AdapterId, Vec<PhaseTime>)>,
        committed: Option<UnixMillis>,
    },

    /// Adds problems to the stored history, or replaces those with the same names.
    RecordProblems(Vec<ClusterProblem>),
    /// Also records the problem, if it is not stored yet.
    AcknowledgeProblem {
        problem: Box<ClusterProblem>,
        withdraw: bool,
    },
    ChangeTask(TaskChange),
    ChangeCa(CaChange),
    ChangeStorage(StorageChange),
}

impl Command {
    pub const NEWEST_RULES: u8 = rules::NEWEST;
}

/// Each action also forgets the servers on which the application has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ServiceAction {
    Stop,
    Start,
    Restart,
    /// The leader records that the application is stable again.
    Settle,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// In any order.
    pub changes: Vec<Operation>,
    /// The name under which `listed` is recorded. Empty: nothing is.
    pub source: String,
    pub listed: BTreeSet<ResourceKey>,
    /// The kinds of which the source's former resources are deleted. `None`: it keeps them.
    pub prune: Option<BTreeSet<ResourceKind>>,
}
