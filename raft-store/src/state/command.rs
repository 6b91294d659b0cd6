use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{
    AdapterId, AdapterKind, AdminState, Application, Claims, Director, DirectorId, Epoch, FailoverReceipt, HomeMove,
    HostAddress, KeyId, Lan, LunChoice, MacAddress, MacSource, MoveProblem, Name, PendingRelease, PhaseTime, Pool,
    Prepared, QosPolicy, RailAddresses, Renamed, ResourceKey, Revision, SanSpec, Server, Template, Timing, UnixMillis,
    User, VnicSettings, Wwn, WwnSource,
};

use super::compatibility::rules;
use super::{Former, LinkSpeeds, RequestId};

/// One change of the replicated state, as the Raft log carries it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    /// Idempotency key: a retry with the same ID gets the same response and is not applied again.
    pub request_id: Option<RequestId>,
    /// The proposer's wall clock. Time never goes back in the state: an older value counts as the newest one seen.
    pub at: UnixMillis,
    /// Who asked: `cli`, a client's name, or `director d1` for what directors do by themselves. For the audit trail.
    pub actor: String,
    /// A digest of what the client asked for, before the leader planned homes for it: a request id that comes back with
    /// another digest is refused, and one that comes back with the same is answered as before, whatever the plan is now.
    pub intent: u64,
    /// The compatibility level under which the command is applied: one of the constants in [`rules`].
    #[serde(default, skip_serializing_if = "is_first")]
    pub rules: u8,
    pub operation: Operation,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks for it")]
fn is_first(level: &u8) -> bool {
    *level == rules::RELEASE_0_1
}

/// A vNIC as a client asks for it. The MAC is drawn when the command is applied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VnicSpec {
    #[serde(flatten)]
    pub settings: VnicSettings,
    pub mac: MacSource,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<HostAddress>,
    /// May contain `{profile}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device_name: Option<String>,
}

impl VnicSpec {
    /// A vNIC without addresses or a device name of its own.
    pub fn new(settings: VnicSettings, mac: MacSource) -> Self {
        Self { settings, mac, addresses: Vec::new(), device_name: None }
    }
}

/// A vHBA as a client asks for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VhbaSpec {
    pub san: Name,
    pub qos: Option<Name>,
    pub wwn: WwnSource,
    pub luns: LunChoice,
}

/// A profile as a client asks for it: what the template gives, and adapters of its own beside.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProfileSpec {
    pub template: Option<Name>,
    pub vnics: BTreeMap<Name, VnicSpec>,
    pub vhbas: BTreeMap<Name, VhbaSpec>,
    /// Omit the template's other adapters. Only for initial templates.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub listed_only: bool,
    /// Identities of the template's adapters, out of the pools from which it draws.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub template_macs: BTreeMap<Name, MacAddress>,
    /// WWPN and WWNN.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub template_wwns: BTreeMap<Name, (Wwn, Wwn)>,
    /// Added to the template's.
    #[serde(default, skip_serializing_if = "Application::is_empty")]
    pub application: Application,
}

/// A step of a [`ProfileMove`](twinrail_proto::domain::ProfileMove). `steps` are durations to add to its record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MoveStep {
    /// Begins a planned move: the binding stays active while the server stops the application.
    Stop { to: Option<Name>, force: bool },
    /// The application has stopped: begins the release.
    Release { steps: Vec<PhaseTime> },
    /// The application did not start on the target: begins the move back.
    Return { steps: Vec<PhaseTime>, problem: MoveProblem },
    /// Ends the move and files its receipt. A release that has not begun is cancelled.
    Finish { steps: Vec<PhaseTime>, problem: Option<MoveProblem> },
    /// The server has been silent for `silent_ms`: begins the release to a spare.
    Replace { spare: Name, silent_ms: u64 },
    /// The server has been silent for `silent_ms`, but the profile cannot move: files a receipt.
    Stay { problem: MoveProblem, silent_ms: u64 },
    /// Begins a live move: the target creates its devices, and the binding stays active.
    Prepare { to: Name },
    /// The guest has resumed on the prepared target: begins the release.
    Switch(Prepared),
}

/// `if_match` is the revision of the resource that the client last saw (its etag); None: whatever it is now.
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

    /// Names the cluster. The first command of every cluster; refused when another name is there already.
    Found {
        cluster: String,
    },

    /// Raises the level up to which operations may be proposed. Older releases cannot read the log from here on.
    Finalize {
        level: u32,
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

    /// Sets the timing of all machines. `if_unset`: only if the cluster has no timing yet; a leader records its
    /// configured timing this way. `before`: only if the cluster still has that timing, from which the new one was
    /// made.
    SetTiming {
        timing: Timing,
        if_unset: bool,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        before: Option<Timing>,
        /// `None`: unchanged.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        server_lost_after_ms: Option<u64>,
    },

    CreateDirector(Director),
    /// Role, admin state and addresses may change; the id may not. An unset `store_id` keeps the old one.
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
    /// Refused while it is the home of an adapter, and for the last voter that is not a witness.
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
    /// Another machine may attach under this name, and the one that had it may not any more.
    ForgetMachine {
        server: Name,
        if_match: Option<Revision>,
    },
    /// Refused while a profile is bound to it.
    DeleteServer {
        name: Name,
        if_match: Option<Revision>,
    },
    /// An agent attached: creates the server if it is not known, claims it if nobody has, and notes its addresses.
    /// Refused when another machine claimed the name, when this one was forgotten, or when another server has one of the addresses.
    AttachServer {
        name: Name,
        machine_id: String,
        rails: RailAddresses,
        /// The key that the agent has proved to hold. It becomes the server's, unless that has another one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        key: Option<KeyId>,
    },
    /// A machine has redeemed the token with this id: creates the server if it is not known, and gives it the key.
    JoinServer {
        name: Name,
        key: KeyId,
        token: u64,
    },

    CreateUser(User),
    /// The key stays.
    UpdateUser {
        user: User,
        if_match: Option<Revision>,
    },
    SetUserKey {
        user: Name,
        key: KeyId,
    },
    /// For the audit trail alone: a token was made for this machine.
    NoteToken {
        machine: ResourceKey,
    },
    /// For the audit trail alone: the actor called this method, and may not.
    NoteRefusal {
        method: String,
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
    /// Ranges may grow; a range that holds an identity in use may not go.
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
    /// Enforces all policies.
    EnforceQosPolicies,
    /// Replaces the speeds that machines have read from their devices.
    RecordLinkSpeeds(LinkSpeeds),
    CreateTemplate(Template),
    /// Of an updating template: every profile made from it changes in the same command, or the command is rejected.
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
    /// `if_match`: of the profile.
    RenameAdapter {
        profile: Name,
        kind: AdapterKind,
        name: Name,
        to: Name,
        if_match: Option<Revision>,
    },
    /// LANs, SANs, pools, QoS policies and templates. Refused while something refers to it, and says what does.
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
    },
    /// Releases every identity into quarantine. Refused while the profile is bound.
    DeleteProfile {
        name: Name,
        if_match: Option<Revision>,
    },
    /// Refused for an adapter that an updating template rules.
    CreateVnic {
        profile: Name,
        name: Name,
        spec: VnicSpec,
        if_match: Option<Revision>,
    },
    /// `mac` may stay or become another fixed one or pool; a MAC that goes is quarantined.
    UpdateVnic {
        profile: Name,
        name: Name,
        spec: VnicSpec,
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

    /// Unbound → Active. `homes` is the planner's choice for its adapters; an adapter not named there gets none yet.
    /// Every adapter's epoch grows by one. Not to a spare server: those get profiles by `ReleaseProfile` only.
    BindProfile {
        profile: Name,
        server: Name,
        homes: Vec<HomeMove>,
        if_match: Option<Revision>,
    },
    /// Active → Releasing; `to` None: becomes unbound. Target checked now (known, room, not the same server).
    /// When already Releasing: changes the target.
    ReleaseProfile {
        profile: Name,
        to: Option<Name>,
        if_match: Option<Revision>,
    },
    /// Records a release that must wait until it is safe. The binding stays active; the target is checked and reserved now.
    /// When already Releasing: the same as `ReleaseProfile`.
    DeferRelease {
        profile: Name,
        release: PendingRelease,
        if_match: Option<Revision>,
    },
    /// Removes a pending release.
    CancelRelease {
        profile: Name,
        if_match: Option<Revision>,
    },
    AdvanceMove {
        profile: Name,
        step: MoveStep,
        if_match: Option<Revision>,
    },
    /// Replaces the claims of a deployed profile, as its server requested at the profile's revision `if_match`.
    /// Rejected if another profile has claimed one of the disks.
    Claim {
        profile: Name,
        claims: Claims,
        if_match: Revision,
    },
    /// After a restore or recovery: a server runs this profile by a binding that the state has lost. Ignored unless the state still
    /// awaits reports and `since` is newer than the binding that it has.
    KeepBinding {
        profile: Name,
        server: Name,
        since: Revision,
        renamed: Renamed,
    },
    /// After a restore or recovery: the state no longer awaits the report of this server. None: of any server.
    StopAwaiting {
        server: Option<Name>,
    },
    /// Releasing → Active on the target, or unbound. Every adapter's epoch grows by one. An adapter that `homes` does not
    /// name keeps its home and successors (with no target: loses them; `homes` may then name none). `from` is the server that let go,
    /// `revision` the profile's, as the one who proposes it saw it (so that a late acknowledgement does nothing).
    CompleteRelease {
        profile: Name,
        from: Name,
        homes: Vec<HomeMove>,
        revision: Revision,
    },

    /// A plan of the failover crate. All or nothing: one stale epoch rejects the whole plan.
    /// An adapter's epoch grows by one where `to` differs from its home; where it does not, only its successors change.
    /// `receipt` lists the same moves, or some of them; `apply` fills in its name, and of each move the resource, `from`,
    /// `to` and the epoch.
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
        /// Of vHBAs.
        phases: Vec<(AdapterId, Vec<PhaseTime>)>,
        committed: Option<UnixMillis>,
    },
}

impl Command {
    pub const NEWEST_RULES: u8 = rules::NEWEST;
}
