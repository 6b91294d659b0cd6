//! This server's [permits](twinrail_failover::permit) to run protected services.
//!
//! The permits of running services are also kept in `run_dir`, so the device daemon and a new agent enforce the same
//! deadlines.

#![expect(clippy::disallowed_methods, reason = "the agent's records")]

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::{Notify, watch};
use tokio::time::timeout;
use twinrail_common::clock;
use twinrail_failover::Moment;
use twinrail_failover::permit::{self, Permit, RENEW_EVERY};
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::{PermitGrant, PermitRequest};

/// Not `.json`: those files are the records of profiles.
const FILE: &str = "permits.state";
/// A new agent stops no service before it has had this time to reach a director, unless the service must be killed.
const ATTACHES_WITHIN: Duration = Duration::from_secs(2);

pub struct Permits {
    file: PathBuf,
    started: Moment,
    entries: watch::Sender<Entries>,
    /// The request that each stream sends to its director. `None`: no profile needs a permit.
    requests: watch::Sender<Option<PermitRequest>>,
    is_needed: AtomicBool,
    ask_now: Notify,
}

/// By profile.
pub type Entries = BTreeMap<Name, Entry>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    bound_since: u64,
    /// On the monotonic clock, which all processes share.
    asked_at_ns: u64,
    duration: Duration,
    /// No director granted it. It is the time that a service that is already running has to get a permit.
    is_provisional: bool,
    /// The service may be running.
    in_use: bool,
}

impl Entry {
    fn provisional(bound_since: u64, now: Moment) -> Self {
        Self {
            bound_since,
            asked_at_ns: now.as_nanos(),
            duration: permit::SHORTEST,
            is_provisional: true,
            in_use: true,
        }
    }

    fn permit(&self) -> Permit {
        Permit { asked_at: Moment::from_nanos(self.asked_at_ns), duration: self.duration }
    }

    fn allows_start(&self, bound_since: u64) -> bool {
        self.bound_since == bound_since && !self.is_provisional && self.permit().allows_running(clock::now())
    }
}

/// The permit that the watchdog must enforce. `None`: no service is running under a permit.
pub fn first_to_end(entries: &Entries) -> Option<Permit> {
    entries.values().filter(|entry| entry.in_use).map(Entry::permit).min_by_key(|permit| permit.reset_at())
}

/// The permits under which services may be running, as an agent has last saved them.
pub fn saved(directory: &Path) -> impl Iterator<Item = (Name, Permit)> + use<> {
    read(directory).into_iter().map(|(profile, entry)| (profile, entry.permit()))
}

fn read(directory: &Path) -> Entries {
    serde_json::from_slice(&std::fs::read(directory.join(FILE)).unwrap_or_default()).unwrap_or_default()
}

impl Permits {
    /// Reads the permits of the previous agent for these profiles.
    pub fn load(directory: &Path, profiles: &[Name], now: Moment) -> Self {
        let file = directory.join(FILE);
        let mut entries = read(directory);
        entries.retain(|profile, _| profiles.contains(profile));
        // Such a time is from an earlier boot.
        for entry in entries.values_mut().filter(|entry| now < entry.permit().asked_at) {
            *entry = Entry::provisional(entry.bound_since, now);
        }
        if entries.is_empty() {
            _ = std::fs::remove_file(&file);
        }
        let permits = Self {
            file,
            started: now,
            is_needed: AtomicBool::new(!entries.is_empty()),
            entries: watch::Sender::default(),
            requests: watch::Sender::default(),
            ask_now: Notify::new(),
        };
        permits.change(|none| *none = entries);
        permits
    }

    pub fn requests(&self) -> watch::Receiver<Option<PermitRequest>> {
        self.requests.subscribe()
    }

    pub fn entries(&self) -> watch::Receiver<Entries> {
        self.entries.subscribe()
    }

    /// Sets the profiles that need a permit, each with the revision at which its binding began.
    pub fn need(&self, profiles: &[(&Name, u64)]) {
        let is_needed = !profiles.is_empty();
        if !self.is_needed.swap(is_needed, Ordering::Relaxed) && is_needed {
            self.ask_now.notify_one();
        }
        if profiles.iter().any(|&(profile, bound_since)| !self.allows_start(profile, bound_since)) {
            self.ask_now.notify_one();
        }
    }

    pub async fn keep_asking(&self) -> Infallible {
        loop {
            if self.is_needed.load(Ordering::Relaxed) {
                self.requests.send_replace(Some(PermitRequest { asked_at: clock::now().as_nanos() }));
                _ = timeout(RENEW_EVERY, self.ask_now.notified()).await;
            } else {
                self.requests.send_replace(None);
                self.ask_now.notified().await;
            }
        }
    }

    /// A permit for a later binding does not renew the service of an earlier one.
    pub fn on_grant(&self, grant: &PermitGrant) {
        let granted = Permit {
            asked_at: Moment::from_nanos(grant.asked_at).min(clock::now()),
            duration: Duration::from_millis(grant.duration_ms).min(permit::LONGEST),
        };
        self.change(|entries| {
            entries.retain(|_, entry| entry.in_use || entry.permit().allows_running(clock::now()));
            for (profile, &bound_since) in &grant.profiles {
                let Ok(profile) = Name::new(profile) else { continue };
                let previous = entries.get(&profile).copied();
                let in_use = previous.is_some_and(|entry| entry.in_use);
                let Permit { asked_at, duration } = match previous {
                    Some(entry) if entry.bound_since != bound_since && in_use => continue,
                    Some(entry) if entry.bound_since == bound_since && !entry.is_provisional => {
                        entry.permit().renewed(granted)
                    }
                    _ => granted,
                };
                let asked_at_ns = asked_at.as_nanos();
                entries.insert(profile, Entry { bound_since, asked_at_ns, duration, is_provisional: false, in_use });
            }
        });
    }

    pub fn allows_start(&self, profile: &Name, bound_since: u64) -> bool {
        self.entries.borrow().get(profile).is_some_and(|entry| entry.allows_start(bound_since))
    }

    /// Returns when the profile's service may start.
    pub async fn granted(&self, profile: &Name, bound_since: u64) {
        let allows = |entries: &Entries| entries.get(profile).is_some_and(|entry| entry.allows_start(bound_since));
        _ = self.entries().wait_for(allows).await.is_ok();
    }

    /// Notes that the service may be running from now on. Without a permit, it gets a provisional one.
    pub fn begin_use(&self, profile: &Name, bound_since: u64) {
        self.change(|entries| match entries.get_mut(profile) {
            Some(entry) if entry.in_use || entry.allows_start(bound_since) => entry.in_use = true,
            _ => _ = entries.insert(profile.clone(), Entry::provisional(bound_since, clock::now())),
        });
    }

    /// Notes that the service has stopped, or needs no permit any more.
    pub fn end_use(&self, profile: &Name) {
        self.change(|entries| entries.get_mut(profile).into_iter().for_each(|entry| entry.in_use = false));
    }

    /// The permit under which the profile's service may be running.
    pub fn in_use(&self, profile: &Name) -> Option<Permit> {
        self.entries.borrow().get(profile).filter(|entry| entry.in_use).map(Entry::permit)
    }

    /// Returns when the profile's service may be running and must stop.
    pub async fn expired(&self, profile: &Name) {
        let mut entries = self.entries();
        loop {
            let Some(permit) = self.in_use(profile) else {
                _ = entries.changed().await;
                continue;
            };
            let stop_at = permit.stop_at().max(permit.kill_at().min(self.started + ATTACHES_WITHIN));
            if clock::now() >= stop_at {
                return;
            }
            // Timers do not count the time in which the machine is suspended, but the permit's clock does.
            clock::sleep_until(Some(stop_at.min(clock::now() + RENEW_EVERY))).await;
        }
    }

    fn change(&self, change: impl FnOnce(&mut Entries)) {
        let used = |entries: &Entries| -> Entries {
            entries.iter().filter(|(_, entry)| entry.in_use).map(|(profile, entry)| (profile.clone(), *entry)).collect()
        };
        self.entries.send_if_modified(|entries| {
            let before = entries.clone();
            change(entries);
            if used(entries) != used(&before) {
                self.save(&used(entries));
            }
            *entries != before
        });
    }

    /// An outdated file would make the device daemon kill a service that has a permit.
    fn save(&self, entries: &Entries) {
        let text = serde_json::to_vec(entries).expect("all keys are names");
        let new = self.file.with_extension("state-new");
        let saved =
            self.file.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| std::fs::write(&new, text));
        if let Err(error) = saved.and_then(|()| std::fs::rename(&new, &self.file)) {
            tracing::debug!(file = ?self.file, %error, "cannot save the permits");
            _ = std::fs::remove_file(&self.file);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn shop() -> Name {
        "shop".parse().unwrap()
    }

    fn grant(bound_since: u64, asked_at: Moment) -> PermitGrant {
        let profiles = [("shop".to_owned(), bound_since)].into();
        PermitGrant { asked_at: asked_at.as_nanos(), duration_ms: 10_000, profiles }
    }

    /// A service that runs under a permit of 10 s, which was requested at the returned time.
    fn running(directory: &Path) -> (Permits, Moment) {
        let asked_at = clock::now() - SECOND;
        let permits = Permits::load(directory, &[], asked_at);
        permits.on_grant(&grant(7, asked_at));
        permits.begin_use(&shop(), 7);
        (permits, asked_at)
    }

    #[test]
    fn only_a_permit_for_the_same_binding_renews_a_running_service() {
        let directory = tempfile::tempdir().unwrap();
        let (permits, asked_at) = running(directory.path());
        permits.on_grant(&grant(9, asked_at + SECOND));
        assert_eq!(permits.in_use(&shop()).unwrap().asked_at, asked_at);
        assert!(!permits.allows_start(&shop(), 9));
        permits.on_grant(&grant(7, asked_at + SECOND));
        assert_eq!(permits.in_use(&shop()).unwrap().asked_at, asked_at + SECOND);
    }

    #[test]
    fn a_restart_of_the_agent_does_not_extend_a_permit() {
        let directory = tempfile::tempdir().unwrap();
        let (_, asked_at) = running(directory.path());
        let kill_at_after_restart = |seconds: u32| {
            let permits = Permits::load(directory.path(), &[shop()], asked_at + seconds * SECOND);
            permits.in_use(&shop()).unwrap().kill_at().since(asked_at).as_secs()
        };
        assert_eq!([3, 7, 30, 33, 60].map(kill_at_after_restart), [8; 5]);
        assert_eq!(saved(directory.path()).map(|(_, permit)| permit.asked_at).collect::<Vec<_>>(), [asked_at]);
    }
}
