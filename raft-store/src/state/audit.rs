//! The audit trail: who changed what, newest last; the oldest entries are dropped ([`MAX_AUDIT_ENTRIES`]). It omits
//! commands that changed nothing and the measurements that complete a receipt. It includes changes that no resource
//! shows: leadership transfers, time corrections, tokens, refused calls, and the quarantine of unknown identities.
//!
//! Every director generates these texts itself, and they are part of the state hash. Changing one, or the `Display` of
//! a value in one, needs a new [rules level](super::rules). The API rewords the obscure texts in its responses.

use twinrail_proto::domain::{AdapterKind, AdminState, Name, ResourceKey, ResourceKind, UnixMillis};

use super::draft::{Changes, adapter_path};
use super::limits::{MAX_AUDIT_ENTRIES, MAX_AUDIT_TEXT, MAX_AUDITED_FIELDS, MAX_AUDITED_REFUSALS};
use super::outcome::{Change, Effect, Event};
use super::record::AuditEntry;
use super::{CaChange, Command, MoveStep, Operation, ServiceAction, State, TaskChange, rules};

/// What is corrected.
const TIME: &str = "the time";
/// The outcome of a call that was not allowed.
const REFUSED: &str = "refused";
/// The resource of a batch.
const CONFIGURATION: &str = "configuration";
const SETS_GRACE: &str = ", quorum_grace = ";
const DAY: UnixMillis = 24 * 3_600 * 1_000;

impl AuditEntry {
    /// After it no entry before it is later than it: see `State::correct_time`.
    pub(super) fn corrects_time(&self) -> bool {
        self.resource == TIME
    }

    /// Whether it is about a resource whose name begins like this. A batch names only its first resources.
    pub fn concerns(&self, prefix: &str) -> bool {
        let of_batch = self.changed_fields.iter().filter(|_| self.resource == CONFIGURATION);
        of_batch.chain([&self.resource]).any(|resource| resource.starts_with(prefix))
    }

    pub(super) fn is_refusal(&self) -> bool {
        self.outcome == REFUSED
    }
}

impl State {
    pub(super) fn note(&mut self, command: &Command, changes: &Changes) {
        let measured = matches!(command.operation, Operation::CompleteReceipt { .. });
        let refused = matches!(command.operation, Operation::NoteRefusal { .. });
        let unseen = refused
            || matches!(command.operation, Operation::AcknowledgeProblem { .. } | Operation::ConfirmOff { .. })
            || matches!(&command.operation, Operation::ChangeTask(change) if change.is_requested())
            || matches!(&command.operation, Operation::ChangeStorage(change) if change.is_requested())
            || matches!(&command.operation, Operation::ChangeCa(change) if change.is_audited())
            || matches!(command.operation, Operation::Finalize { level, .. } if self.cluster().is_some() && Some(level) > self.record.level)
            || matches!(
                command.operation,
                Operation::TransferLeadership { .. } | Operation::CorrectTime | Operation::NoteToken { .. }
            );
        let rested = !(changes.released.macs.is_empty() && changes.released.wwns.is_empty());
        let settings = changes.extras.timing.is_some()
            || changes.extras.server_lost_after_ms.is_some()
            || changes.extras.quorum_grace.is_some();
        let changed = !changes.events.is_empty() || changes.extras.cluster.is_some() || settings;
        if measured || refused && self.has_many_refusals(changes.at) || !(changed || unseen || rested) {
            return;
        }
        let (verb, resource, detail) = describe(&command.operation);
        let summary = format!("{verb} {resource}{detail}");
        let changed_fields = match command.operation.batch() {
            Some(_) => changes.events.iter().map(|event| event.key.to_string()).collect(),
            None if names_fields(command) => changed_fields(&resource, &changes.effects),
            None => Vec::new(),
        };
        let entry = AuditEntry {
            revision: changes.revision,
            at: changes.at,
            actor: cut(&command.actor),
            summary,
            changed_fields: shortened(changed_fields),
            resource: match &command.operation {
                Operation::NoteRefusal { resource: Some(named), .. } => cut(named),
                _ => resource,
            },
            outcome: if refused { REFUSED.to_owned() } else { count(&changes.events) },
        };
        self.record.audit.push_back(entry.into());
        if self.record.audit.len() > MAX_AUDIT_ENTRIES {
            self.record.audit.pop_front();
        }
    }

    /// Whether an operator has set the cluster's quorum grace, as far as the audit trail reaches back. The state of 0.5
    /// has no other record of it.
    pub fn was_grace_chosen(&self) -> bool {
        self.record.audit.iter().any(|entry| entry.resource == "cluster" && entry.summary.contains(SETS_GRACE))
    }

    /// The summaries of the actor's refused calls, newest first.
    pub fn refusals_since(&self, actor: &str, time: UnixMillis) -> impl Iterator<Item = &str> {
        let recent = self.audit().rev().take_while(move |entry| entry.at >= time);
        recent.filter(move |entry| entry.is_refusal() && entry.actor == actor).map(|entry| entry.summary.as_str())
    }

    fn has_many_refusals(&self, now: UnixMillis) -> bool {
        let recent = self.record.audit.iter().rev().take_while(|it| now < it.at.saturating_add(DAY));
        recent.filter(|it| it.is_refusal()).count() >= MAX_AUDITED_REFUSALS
    }
}

/// Whether the command's entry names fields, so that every director must work out the command's effects.
pub(super) fn names_fields(command: &Command) -> bool {
    command.rules >= rules::AUDITED_FIELDS && describe(&command.operation).0 == "update"
}

/// The fields of the resource itself, and those of its adapters, such as `vnics/eth0.mtu`.
fn changed_fields(resource: &str, effects: &[Effect]) -> Vec<String> {
    let name = |effect: &Effect| match effect.resource.strip_prefix(resource)? {
        "" => effect.field.clone(),
        part if effect.change == Change::Updated => {
            Some(format!("{}.{}", part.strip_prefix('/')?, effect.field.as_ref()?))
        }
        part => Some(part.strip_prefix('/')?.to_owned()),
    };
    let mut fields: Vec<String> = effects.iter().filter_map(name).collect();
    fields.dedup();
    fields
}

fn shortened(mut fields: Vec<String>) -> Vec<String> {
    if fields.len() > MAX_AUDITED_FIELDS {
        let omitted = fields.split_off(MAX_AUDITED_FIELDS).len();
        fields.push(format!("and {omitted} more"));
    }
    fields
}

pub(super) fn cut(text: &str) -> String {
    text.chars().take(MAX_AUDIT_TEXT).collect()
}

fn count(events: &[Event]) -> String {
    let words = [(Change::Created, "created"), (Change::Updated, "updated"), (Change::Deleted, "deleted")];
    let counts = words.map(|(change, word)| (events.iter().filter(|event| event.change == change).count(), word));
    let parts: Vec<String> =
        counts.into_iter().filter(|&(count, _)| count > 0).map(|(count, word)| format!("{count} {word}")).collect();
    parts.join(", ")
}

/// A verb, what it was done to, and what else there is to say.
fn describe(operation: &Operation) -> (&'static str, String, String) {
    use Operation::*;
    let on = |verb, kind, name: &Name| (verb, ResourceKey { kind, name: name.clone() }.to_string(), String::new());
    let token = |verb, user, name| (verb, format!("users/{user}"), format!(": {name}"));
    let adapter = |verb, profile, kind, name| (verb, adapter_path(profile, kind, name), String::new());
    match operation {
        TakeBack { operation, .. } => describe(operation),
        ApplyBatch(batch) if batch.source.is_empty() => ("apply", CONFIGURATION.to_owned(), String::new()),
        ApplyBatch(batch) => ("apply", CONFIGURATION.to_owned(), format!(" {}", cut(&batch.source))),
        RepeatAnswer => ("recall", "requests".to_owned(), String::new()),
        Found { cluster } => ("found", "cluster".to_owned(), format!(" {cluster}")),
        Outrun { .. } => ("outrun", "cluster".to_owned(), " another branch that servers have followed".to_owned()),
        Rest { .. } => ("rest", "identities".to_owned(), " of adapters that nobody knows".to_owned()),
        SetTiming { timing, server_lost_after_ms, quorum_grace, .. } => {
            let lost_after =
                server_lost_after_ms.map(|ms| format!(", server_lost_after_ms = {ms}")).unwrap_or_default();
            let grace = quorum_grace.map(|grace| format!("{SETS_GRACE}{grace}")).unwrap_or_default();
            ("set", "cluster".to_owned(), format!(" timing to {timing}{lost_after}{grace}"))
        }
        ConfirmOff { machine } => ("confirm", machine.to_string(), " is powered off".to_owned()),
        SettleGrace { .. } => ("settle", "cluster".to_owned(), " graces".to_owned()),
        Finalize { level, .. } => ("finalise", "cluster".to_owned(), format!(" at level {level}")),
        CorrectTime => ("correct", TIME.to_owned(), String::new()),
        CreateDirector(it) => on("create", ResourceKind::Director, &it.name),
        UpdateDirector { director, .. } => on("update", ResourceKind::Director, &director.name),
        SetAdminState { director, admin_state, .. } => {
            let verb = match admin_state {
                AdminState::Enabled => "resume",
                AdminState::Drained => "drain",
            };
            on(verb, ResourceKind::Director, director)
        }
        TransferLeadership { to } => on("transfer the leadership to", ResourceKind::Director, to),
        DeleteDirector { name, .. } => on("delete", ResourceKind::Director, name),
        ClaimDirector { id, .. } => ("claim", "directors".to_owned(), format!(" by id {id}")),
        CreateServer(it) => on("create", ResourceKind::Server, &it.name),
        UpdateServer { server, .. } => on("update", ResourceKind::Server, &server.name),
        ForgetMachine { server, .. } => on("forget the machine of", ResourceKind::Server, server),
        SetEvacuated { server, evacuated: true } => on("begin to evacuate", ResourceKind::Server, server),
        SetEvacuated { server, evacuated: false } => on("begin to refill", ResourceKind::Server, server),
        DeleteServer { name, .. } => on("delete", ResourceKind::Server, name),
        AttachServer { name, .. } => on("attach", ResourceKind::Server, name),
        JoinServer { name, .. } => on("join", ResourceKind::Server, name),
        CreateUser(it) => on("create", ResourceKind::User, &it.name),
        UpdateUser { user, .. } => on("update", ResourceKind::User, &user.name),
        CreateApiToken { user, name, .. } => token("create an API token for", user, name),
        DeleteApiToken { user, name } => token("delete an API token of", user, name),
        SetUserKey { user, .. } => on("issue a certificate to", ResourceKind::User, user),
        NoteToken { machine } => ("make a token for", machine.to_string(), String::new()),
        NoteRefusal { method, resource, address } => {
            let parts = [("on", resource), ("from", address)].into_iter();
            let detail = parts.filter_map(|(word, text)| Some(format!(" {word} {}", cut(text.as_ref()?))));
            ("call", cut(method), detail.collect())
        }
        CreateLan(it) => on("create", ResourceKind::Lan, &it.name),
        UpdateLan { lan, .. } => on("update", ResourceKind::Lan, &lan.name),
        CreateSan(it) => on("create", ResourceKind::San, &it.name),
        UpdateSan { san, .. } => on("update", ResourceKind::San, &san.name),
        ReleasePool { pool } => on("release the retired WWNs of", ResourceKind::Pool, pool),
        CreatePool(it) => on("create", ResourceKind::Pool, &it.name),
        UpdatePool { pool, .. } => on("update", ResourceKind::Pool, &pool.name),
        CreateQosPolicy(it) => on("create", ResourceKind::QosPolicy, &it.name),
        UpdateQosPolicy { policy, .. } | UpdateQosRates { policy, .. } => {
            on("update", ResourceKind::QosPolicy, &policy.name)
        }
        EnforceQosPolicies => ("enforce", "qosPolicies".to_owned(), String::new()),
        RecordLinkSpeeds(_) => ("record", "link speeds".to_owned(), String::new()),
        CreateAccessList(it) => on("create", ResourceKind::AccessList, &it.name),
        UpdateAccessList { list, .. } => on("update", ResourceKind::AccessList, &list.name),
        CreateTemplate(it) => on("create", ResourceKind::Template, &it.name),
        UpdateTemplate { template, .. } => on("update", ResourceKind::Template, &template.name),
        Rename { key, to, .. } => ("rename", key.to_string(), format!(" to {to}")),
        RenameAdapter { profile, kind, name, to, .. } => {
            ("rename", adapter_path(profile, *kind, name), format!(" to {to}"))
        }
        Delete { key, .. } => ("delete", key.to_string(), String::new()),
        CreateProfile { name, .. } => on("create", ResourceKind::Profile, name),
        UpdateProfile { name, .. } => on("update", ResourceKind::Profile, name),
        DeleteProfile { name, .. } => on("delete", ResourceKind::Profile, name),
        CreateVnic { profile, name, .. } => adapter("create", profile, AdapterKind::Vnic, name),
        UpdateVnic { profile, name, .. } | SetVnicAddresses { profile, name, .. } => {
            adapter("update", profile, AdapterKind::Vnic, name)
        }
        DeleteVnic { profile, name, .. } => adapter("delete", profile, AdapterKind::Vnic, name),
        CreateVhba { profile, name, .. } => adapter("create", profile, AdapterKind::Vhba, name),
        UpdateVhba { profile, name, .. } => adapter("update", profile, AdapterKind::Vhba, name),
        DeleteVhba { profile, name, .. } => adapter("delete", profile, AdapterKind::Vhba, name),
        BindProfile { profile, server, .. } => ("bind", format!("profiles/{profile}"), format!(" to {server}")),
        ReleaseProfile { profile, to: None, .. } => on("release", ResourceKind::Profile, profile),
        ReleaseProfile { profile, to: Some(to), .. } => {
            ("release", format!("profiles/{profile}"), format!(", then to {to}"))
        }
        DeferRelease { profile, release, .. } => {
            let target = release.to.as_ref().map(|to| format!(" to {to}")).unwrap_or_default();
            ("release", format!("profiles/{profile}"), format!("{target} when that is safe"))
        }
        CancelRelease { profile, .. } => on("cancel the release of", ResourceKind::Profile, profile),
        AdvanceMove { profile, step, .. } => {
            let (verb, detail) = describe_step(step);
            (verb, format!("profiles/{profile}"), detail)
        }
        AcceptVolume { profile, .. } | AcceptLunVolume { profile, .. } => {
            on("accept another volume for", ResourceKind::Profile, profile)
        }
        ControlService { profile, action, .. } => on(describe_action(*action), ResourceKind::Profile, profile),
        Claim { profile, .. } => ("record the disks and addresses of", format!("profiles/{profile}"), String::new()),
        KeepBinding { profile, server, .. } => {
            ("keep", format!("profiles/{profile}"), format!(" on {server}, which reports that it runs there"))
        }
        StopAwaiting { .. } => ("stop awaiting", "servers".to_owned(), String::new()),
        CompleteRelease { profile, from, .. } => {
            ("complete the release of", format!("profiles/{profile}"), format!(" from {from}"))
        }
        ChangeHomes { cause_note, moves, .. } => {
            ("change", "homes".to_owned(), format!(" of {} adapters: {}", moves.len(), cut(cause_note)))
        }
        CompleteReceipt { failover, .. } => on("complete", ResourceKind::Failover, failover),
        RecordProblems(_) => ("record", "problems".to_owned(), String::new()),
        AcknowledgeProblem { problem, withdraw } => {
            let verb = if *withdraw { "withdraw the acknowledgement of" } else { "acknowledge" };
            (verb, format!("problems/{}", problem.name), format!(": {}", cut(&problem.text)))
        }
        ChangeTask(change) => describe_task_change(change),
        ChangeStorage(change) => change.describe(),
        ChangeCa(change) => describe_ca_change(change),
    }
}

fn describe_ca_change(change: &CaChange) -> (&'static str, String, String) {
    let (verb, detail) = match change {
        CaChange::Begin { fingerprint, force } => {
            ("rotate the CA of", format!(" to {}{}", cut(fingerprint), if *force { ", by force" } else { "" }))
        }
        CaChange::Cancel => ("cancel the CA rotation of", String::new()),
        CaChange::Report { .. } | CaChange::Advance { .. } => ("complete the CA rotation of", String::new()),
    };
    (verb, "cluster".to_owned(), detail)
}

fn describe_task_change(change: &TaskChange) -> (&'static str, String, String) {
    match change {
        TaskChange::BeginEvacuation { server, .. } => ("evacuate", format!("servers/{server}"), String::new()),
        TaskChange::BeginRefill { server, .. } => ("refill", format!("servers/{server}"), String::new()),
        TaskChange::BeginRoll(roll) if roll.reboot.is_some() => {
            ("reboot", "cluster".to_owned(), format!(", machines: {}", roll.remaining.len()))
        }
        TaskChange::BeginRoll(roll) => ("upgrade", "cluster".to_owned(), format!(" to {}", cut(&roll.version))),
        TaskChange::CancelRoll => ("cancel the upgrade or reboot of", "cluster".to_owned(), String::new()),
        TaskChange::StopCluster => ("stop", "cluster".to_owned(), String::new()),
        TaskChange::StartCluster => ("start", "cluster".to_owned(), String::new()),
        TaskChange::Dismiss(task) => ("dismiss", format!("tasks/t-{task}"), String::new()),
        TaskChange::AdvanceRoll { .. } | TaskChange::Halt(_) | TaskChange::Finish(_) | TaskChange::GoalsReached(_) => {
            ("update", "tasks".to_owned(), String::new())
        }
    }
}

fn describe_action(action: ServiceAction) -> &'static str {
    match action {
        ServiceAction::Stop => "stop the service of",
        ServiceAction::Start => "start the service of",
        ServiceAction::Restart => "restart the service of",
        ServiceAction::Settle => "record the recovery of",
    }
}

fn describe_step(step: &MoveStep) -> (&'static str, String) {
    match step {
        MoveStep::Stop { to: Some(to), .. } => ("stop", format!(" to move it to {to}")),
        MoveStep::Stop { to: None, .. } => ("stop", " to undeploy it".to_owned()),
        MoveStep::Prepare { to } => ("prepare a live move of", format!(" to {to}")),
        MoveStep::Switch(target) => ("move", format!(" to {}, where its guest has resumed", target.server)),
        MoveStep::Release { .. } => ("release", String::new()),
        MoveStep::Return { problem, .. } => ("move", format!(" back: {}", cut(&problem.text))),
        MoveStep::Finish { problem: None, .. } => ("finish the move of", String::new()),
        MoveStep::Finish { problem: Some(problem), .. } => ("abandon the move of", format!(": {}", cut(&problem.text))),
        MoveStep::Replace { spare, .. } => ("move", format!(" from its lost server to {spare}")),
        MoveStep::HandOver { spare } => ("move", format!(" to {spare}, because its server is shutting down")),
        MoveStep::MakeRoom { needed_by } => ("stop", format!(" to make room for {needed_by}, whose server is lost")),
        MoveStep::Relocate { spare, failure, .. } => {
            ("move", format!(" to {spare} after a failure: {}", cut(&failure.text)))
        }
        MoveStep::Revert { to, failure, .. } => {
            ("move", format!(" back to {to}, because it does not start on a spare: {}", cut(&failure.text)))
        }
        MoveStep::Stay { problem, .. } => ("leave", format!(" on its lost server: {}", cut(&problem.text))),
    }
}
