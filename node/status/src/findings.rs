//! Collects what is wrong at one moment, with one entry for each cause.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_proto::domain::{Adapter, Name, ProblemKey, Profile, Severity};
use twinrail_proto::grpc::convert::adapter_name;
use twinrail_proto::grpc::v1::Reason;

use super::unobserved::Unobserved;

/// The subject of a problem of the whole cluster.
pub const CLUSTER: &str = "cluster";
/// The adapters that one problem names. This bounds the size of the list; all profiles are named.
const MAX_ADAPTERS: usize = 1_000;

#[derive(Clone, Debug, Default)]
pub struct Finding {
    pub text: String,
    /// `None`: the usual advice for the reason.
    pub next_step: Option<String>,
    pub profiles: BTreeSet<Name>,
    pub adapters: BTreeSet<String>,
    /// An operator has asked for the interruption, so its time does not count towards an outage.
    pub is_planned: bool,
}

impl Finding {
    pub fn affects(&mut self, profile: &Profile) -> &mut Self {
        self.profiles.insert(profile.name.clone());
        self
    }

    pub fn affects_adapter(&mut self, profile: &Profile, adapter: &Adapter<'_>) -> &mut Self {
        if self.adapters.len() < MAX_ADAPTERS {
            self.adapters.insert(adapter_name(&profile.name, adapter.kind, adapter.name));
        }
        self.affects(profile)
    }
}

#[derive(Clone, Debug, Default)]
pub struct Findings {
    causes: BTreeMap<ProblemKey, Finding>,
    /// The profiles whose outages were looked for although there is no quorum.
    pub checked_profiles: BTreeSet<Name>,
    pub unobserved: Unobserved,
}

impl Findings {
    /// If the cause was already found, its first text is kept.
    pub fn add(&mut self, severity: Severity, subject: &str, reason: Reason, text: impl Into<String>) -> &mut Finding {
        self.add_part(severity, subject, "", reason, text)
    }

    pub fn add_part(
        &mut self,
        severity: Severity,
        subject: &str,
        part: &str,
        reason: Reason,
        text: impl Into<String>,
    ) -> &mut Finding {
        let key = ProblemKey { severity, subject: subject.to_owned(), reason: reason.into(), part: part.to_owned() };
        self.causes.entry(key).or_insert_with(|| Finding { text: text.into(), ..Finding::default() })
    }

    /// Adds `other` to each critical problem that affects `profile`. Returns whether there is one.
    pub fn share_outages(&mut self, profile: &Name, other: &Profile) -> bool {
        let mut is_found = false;
        for (_, finding) in self.causes.iter_mut().filter(|(key, _)| key.severity == Severity::Critical) {
            if finding.profiles.contains(profile) {
                finding.affects(other);
                is_found = true;
            }
        }
        is_found
    }

    /// If both causes were found, the second one becomes a part of the first, which gets the text.
    pub fn merge(&mut self, kept: (&str, Reason), merged: (&str, Reason), text: &str) {
        let is = |key: &ProblemKey, (subject, reason): (&str, Reason)| {
            key.subject == subject && key.reason == i32::from(reason)
        };
        if ![kept, merged].into_iter().all(|cause| self.causes.keys().any(|key| is(key, cause))) {
            return;
        }
        let keys: Vec<ProblemKey> =
            self.causes.keys().filter(|key| is(key, kept) || is(key, merged)).cloned().collect();
        let parts: Vec<_> = keys.iter().filter_map(|key| self.causes.remove_entry(key)).collect();
        for (key, part) in parts {
            let whole = self.add(key.severity, kept.0, kept.1, text);
            whole.profiles.extend(part.profiles);
            whole.adapters.extend(part.adapters);
        }
    }

    /// Gives each finding a new severity. Of two findings that become equal, the formerly more severe one is kept.
    pub fn reassess(&mut self, severity: impl Fn(&ProblemKey, &mut Finding) -> Severity) {
        for (key, mut finding) in std::mem::take(&mut self.causes) {
            let severity = severity(&key, &mut finding);
            self.causes.entry(ProblemKey { severity, ..key }).or_insert(finding);
        }
    }

    /// A cause that was found with several severities has only the highest.
    pub fn into_causes(mut self) -> BTreeMap<ProblemKey, Finding> {
        let mut seen = BTreeSet::new();
        self.causes.retain(|key, _| seen.insert((key.subject.clone(), key.reason, key.part.clone())));
        self.causes
    }
}

/// The severity of a problem that has not caused an outage.
pub fn severity_of(reason: Reason) -> Severity {
    match reason {
        Reason::OldNameInConfiguration | Reason::TimingOverridden | Reason::LanPortHasAddress => Severity::Info,
        Reason::ServiceUnmonitored | Reason::FileSystemGrowing => Severity::Info,
        Reason::DeviceDaemonHung => Severity::Critical,
        _ => Severity::Warning,
    }
}
