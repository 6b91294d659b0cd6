//! What this server has set up for one profile, and the steps that change it.
//!
//! The record is a file in `run_dir`, so it outlives the agent but not a reboot. An entry is written before its action
//! begins: the next agent, or `server leave`, then knows everything that may have to be undone.

#![expect(clippy::disallowed_methods, reason = "the agent's records")]

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use rustix::io::Errno;
use serde::{Deserialize, Serialize};
use twinrail_common::config::ApplicationConfig;
use twinrail_common::status::reason::problem;
use twinrail_failover::Moment;
use twinrail_failover::application::Record;
use twinrail_proto::domain::{MountSource, Name, Volume};
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::address_keeper::AddressKeeper;
use super::monitor::Subject;
use super::mounts::Mounted;
use super::plan::{Devices, Nic, Node, Plan};
use super::service::Service;
use super::steering::{self, Tenants};
use super::{addresses, drop_in, volumes};
use crate::state::system::System;
use crate::vhba::users_of;

/// The index recorded for a device that is in a container. No device has it, so the device is configured when it returns.
const ABSENT: i32 = 0;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Setup {
    #[serde(skip)]
    file: PathBuf,
    #[serde(flatten)]
    pub record: Record,
    /// By adapter, each with the index of its device once it is completely configured.
    nics: BTreeMap<u32, (Nic, Option<i32>)>,
    /// The [`addresses::LAYOUT`] in which the vNICs were configured.
    address_layout: u32,
    /// The plan has a service, whether it runs or not.
    has_service: bool,
    mounts: BTreeMap<Name, Mounted>,
    /// The service that may be running.
    pub service: Option<Service>,
    pub start_time: Option<SystemTime>,
    /// Its script has left processes behind.
    had_processes: bool,
    #[serde(skip)]
    keeper: Option<AddressKeeper>,
    /// The processes that were using a mount when it was dropped. They cannot be found by its path afterwards.
    #[serde(skip)]
    last_users: BTreeMap<Name, Vec<String>>,
}

impl Setup {
    /// The record in `directory`, or an empty one.
    pub fn load(directory: &Path, profile: &Name) -> Self {
        let file = directory.join(format!("{profile}.json"));
        let read = std::fs::read(&file).ok().and_then(|text| {
            let damaged = |error: &_| tracing::warn!(?file, %error, "ignoring a damaged record of an application");
            serde_json::from_slice(&text).inspect_err(damaged).ok()
        });
        Self { file, ..read.unwrap_or_default() }
    }

    /// The profiles that have a record in `directory`.
    pub fn profiles(directory: &Path) -> Vec<Name> {
        let files = std::fs::read_dir(directory).into_iter().flatten().flatten();
        files.filter_map(|it| it.file_name().to_str()?.strip_suffix(".json")?.parse().ok()).collect()
    }

    pub fn all(directory: &Path) -> Vec<(Name, Self)> {
        Self::profiles(directory)
            .into_iter()
            .map(|profile| (profile.clone(), Self::load(directory, &profile)))
            .collect()
    }

    fn other_services(own_record: &Path) -> Vec<Service> {
        let records = Self::all(own_record.parent().unwrap_or(own_record)).into_iter().map(|(_, record)| record);
        records.filter(|record| record.file != own_record).filter_map(|record| record.service).collect()
    }

    pub fn note_plan(&mut self, plan: &Plan) {
        if std::mem::replace(&mut self.has_service, plan.service.is_some()) != self.has_service {
            self.save_or_warn();
        }
    }

    pub fn tenants(records: &[(Name, Self)]) -> Tenants {
        let nics = |record: &Self| {
            record.nics.values().map(|(nic, _)| nic).filter(|nic| !nic.network.is_own()).cloned().collect()
        };
        records
            .iter()
            .filter(|(_, record)| record.has_service)
            .map(|(profile, record)| (profile.clone(), nics(record)))
            .collect()
    }

    pub fn has_addresses(&self, plan: &Plan) -> bool {
        self.nics.len() == plan.nics.len() && plan.nics.iter().all(|it| self.has_nic(it))
    }

    /// Whether the address is configured on this server, and not in a container.
    pub fn uses_address(&self, adapter: u32, ip: IpAddr) -> bool {
        let configured = self.nics.get(&adapter).filter(|(_, index)| index.is_some_and(|index| index != ABSENT));
        configured.is_some_and(|(nic, _)| nic.addresses.iter().any(|address| address.ip() == ip))
    }

    pub fn has_mount(&self, name: &Name) -> bool {
        self.mounts.contains_key(name)
    }

    pub fn has_mounts(&self, plan: &Plan) -> bool {
        self.mounts.keys().eq(plan.mounts.keys())
    }

    /// Whether the service must stop first: its mounts or its network differ from the plan's, or it is another service.
    pub fn is_outdated(&self, plan: &Plan, devices: &Devices) -> bool {
        let other_service = |it: &Service| {
            Some(&it.config.name) != plan.service.as_ref() || !self.has_mounts(plan) || !it.is_in(&plan.network)
        };
        self.service.as_ref().is_some_and(other_service) || self.mounts.iter().any(|it| !is_current(it, plan, devices))
    }

    pub fn keep_record(&mut self, record: Record) {
        if std::mem::replace(&mut self.record, record) != record {
            self.save_or_warn();
        }
    }

    /// Takes the settings for monitoring from the current definition, and returns whether they have changed. The unit
    /// or script stays as it was started.
    pub fn adopt(&mut self, current: impl FnOnce(&Name) -> Option<ApplicationConfig>) -> bool {
        let Some(Service { config, .. }) = &mut self.service else { return false };
        let Some(current) = current(&config.name) else { return false };
        let adopted = ApplicationConfig { unit: config.unit.clone(), script: config.script.clone(), ..current };
        std::mem::replace(config, adopted) != *config
    }

    /// The started service, to be observed. Its check prefers an address that it was started with.
    pub fn subject(&self, plan: &Plan, system: Option<&System>) -> Option<Subject> {
        let mut service = self.service.clone().filter(|_| self.record.started)?;
        // Only its check shows that an operating system has booted.
        service.config.check.take_if(|_| plan.goal(0).is_suspended() && system.is_none());
        let addresses = self.nics.values().flat_map(|(nic, _)| &nic.addresses).map(|address| address.ip());
        let addresses: Vec<IpAddr> = addresses.collect();
        let original = service.addresses.split(' ').flat_map(str::parse).find(|ip| addresses.contains(ip));
        let own_record = self.file.clone();
        Some(Subject {
            neighbours: Box::new(move || Self::other_services(&own_record)),
            address: original.or(addresses.first().copied()),
            service,
            logs: self.directory().to_owned(),
            mounts: self.mounts.values().cloned().collect(),
            start_time: self.start_time,
            is_starting: self.record.history.is_starting,
            had_processes: self.had_processes,
            is_supervised: plan.restart_limit.is_some(),
            system: system.cloned(),
        })
    }

    /// Notes that the processes which the script left were only helpers.
    pub fn forget_processes(&mut self) {
        if std::mem::take(&mut self.had_processes) {
            self.save_or_warn();
        }
    }

    pub fn mount_sources(&self) -> impl Iterator<Item = MountSource> {
        self.mounts.values().map(|mounted| mounted.disk.source())
    }

    /// The block devices of the mounts.
    pub fn disks(&self) -> Vec<PathBuf> {
        self.mounts.values().map(|mounted| mounted.node.clone()).collect()
    }

    pub fn mounts(&self) -> &BTreeMap<Name, Mounted> {
        &self.mounts
    }

    /// The vNICs that are completely configured.
    pub fn configured_nics(&self) -> Vec<Nic> {
        self.nics.values().filter(|(_, index)| index.is_some()).map(|(nic, _)| nic.clone()).collect()
    }

    /// The first file system that is unmounted, read-only or shut down.
    pub async fn mount_fault(&self) -> Option<Problem> {
        for mounted in self.mounts.values() {
            if let Some(fault) = mounted.fault().await {
                return Some(fault);
            }
        }
        None
    }

    /// Keeps the configured addresses in place from now on. Fails while some cannot be restored.
    pub fn keep_addresses(&mut self) -> Result<(), Problem> {
        if self.keeper.is_none() && !self.nics.is_empty() {
            let configured = self.nics.values().filter_map(|(nic, index)| Some((nic.clone(), (*index)?)));
            self.keeper = Some(AddressKeeper::start(configured.collect()));
        }
        self.keeper.as_ref().and_then(AddressKeeper::problem).map_or(Ok(()), Err)
    }

    async fn stop_keeper(&mut self) {
        if let Some(keeper) = self.keeper.take() {
            keeper.stop().await;
        }
    }

    pub async fn configure_addresses(&mut self, plan: &Plan, rails: &[IpAddr]) -> Result<(), Problem> {
        self.stop_keeper().await;
        let is_planned =
            |old: &Nic| plan.nics.iter().any(|new| (new.adapter, &new.network) == (old.adapter, &old.network));
        let removed: Vec<_> = self.nics.extract_if(.., |_, (old, _)| !is_planned(old)).collect();
        for (_, (nic, _)) in removed {
            addresses::remove(&nic).await;
        }
        let mut result = Ok(());
        for nic in &plan.nics {
            if !self.has_nic(nic) {
                result = result.and(self.add_nic(nic, rails).await);
            }
        }
        self.address_layout = addresses::LAYOUT;
        self.save().and(result)
    }

    async fn add_nic(&mut self, nic: &Nic, rails: &[IpAddr]) -> Result<(), Problem> {
        let failed = |cause| problem(Reason::AddressFailed, format!("cannot configure {}: {cause}", nic.device));
        addresses::check(nic, rails).map_err(failed)?;
        let before = self.nics.insert(nic.adapter, (nic.clone(), None)).map(|it| it.0);
        self.save()?;
        let index = configure_nic(before.as_ref(), nic).await.map_err(failed)?;
        self.nics.insert(nic.adapter, (nic.clone(), Some(index)));
        Ok(())
    }

    pub async fn remove_addresses(&mut self) {
        self.stop_keeper().await;
        for (nic, _) in self.nics.values() {
            addresses::remove(nic).await;
        }
        self.nics.clear();
        self.save_or_warn();
    }

    /// Describes the plan's mounts. It reads the disks that are not mounted yet. A mount is omitted if
    /// its disk is unknown and has no device just now.
    pub async fn examine(
        &self,
        plan: &Plan,
        devices: &Devices,
        recorded: &[Volume],
        directory: &Path,
    ) -> Result<BTreeMap<Name, Mounted>, Problem> {
        let mut examined = BTreeMap::new();
        for (name, disk) in &plan.mounts {
            let mounted = match (self.mounts.get(name), devices.nodes.get(name)) {
                (Some(mounted), _) => mounted.clone(),
                (None, Some(node)) => Mounted::examine(disk.clone(), node, directory.join(name.as_str()))
                    .await
                    .map_err(|cause| super::volumes::explain_blank(cause, name, disk, recorded))?,
                _ => continue,
            };
            examined.insert(name.clone(), mounted);
        }
        Ok(examined)
    }

    pub async fn mount(&mut self, examined: &BTreeMap<Name, Mounted>) -> Result<(), Problem> {
        for (name, mounted) in examined {
            if self.has_mount(name) {
                continue;
            }
            self.mounts.insert(name.clone(), mounted.clone());
            let done = match self.save() {
                Ok(()) => mounted.mount().await,
                failed => failed,
            };
            if let Err(mut problem) = done {
                if let Some(users) = self.last_users.get(name).filter(|users| !users.is_empty()) {
                    problem.text += &format!("; end the processes that were using it: {}", users.join(", "));
                }
                // A mount that timed out may have succeeded after all.
                mounted.drop_mount().await;
                self.mounts.remove(name);
                return self.save().and(Err(problem));
            }
        }
        Ok(())
    }

    pub async fn start(&mut self, mut service: Service) -> Result<(), Problem> {
        service.cgroup = service.cgroup(self.directory());
        service.network.create().map_err(|cause| problem(Reason::AddressFailed, cause))?;
        service.network_id = service.network.id();
        self.had_processes &= self.service.is_some();
        self.start_time = Some(SystemTime::now());
        let before = self.service.replace(service.clone());
        if let Err(problem) = self.save() {
            self.service = before;
            return Err(problem);
        }
        if let Some(cgroup) = service.prepare_cgroup(self.directory()).filter(|_| service.is_steered) {
            // A lasting failure is reported as a problem.
            _ = steering::steer(&service.profile, &Self::tenants(&Self::all(self.directory())), &cgroup).await;
        }
        let result = service.start(self.directory()).await;
        self.had_processes |= service.script_left_processes(self.directory());
        self.save_or_warn();
        result
    }

    /// With `kill_after`, the service is killed if the stop fails or takes longer.
    pub async fn stop(&mut self, kill_after: Option<Duration>) -> Result<(), Problem> {
        let Some(service) = self.service.clone() else { return Ok(()) };
        match kill_after {
            Some(grace) => service.stop_failed(grace, self.directory()).await?,
            None => service.stop(self.directory()).await?,
        }
        self.service = None;
        self.save_or_warn();
        Ok(())
    }

    /// Stops the service, and kills it and removes the addresses if that fails or is not done by the deadline.
    pub async fn stop_or_kill(&mut self, deadline: Moment) -> Result<(), Problem> {
        let Some(service) = self.service.clone() else { return Ok(()) };
        if service.stop_by(deadline, self.directory()).await {
            self.service = None;
            self.save_or_warn();
            return Ok(());
        }
        tracing::warn!(profile = %service.profile, "killing a service that did not stop before the end of its permit");
        // A script may hang here too, which must not keep the addresses in place.
        let directory = self.directory().to_owned();
        tokio::join!(service.kill(&directory), self.remove_addresses()).0
    }

    pub async fn unmount(&mut self) -> Result<(), Problem> {
        while let Some((_, mounted)) = self.mounts.last_key_value() {
            mounted.unmount().await?;
            self.mounts.pop_last();
            self.save_or_warn();
        }
        Ok(())
    }

    /// Drops the mounts that differ from the plan, or have a fault.
    pub async fn drop_outdated_mounts(&mut self, plan: &Plan, devices: &Devices) {
        for (name, mounted) in self.mounts.clone() {
            if !is_current((&name, &mounted), plan, devices) || mounted.fault().await.is_some() {
                self.last_users.insert(name.clone(), users_of(&mounted.path));
                mounted.drop_mount().await;
                self.mounts.remove(&name);
            }
        }
        self.save_or_warn();
    }

    /// Undoes everything, whatever fails. Returns the error of the stop.
    pub async fn remove(&mut self, kill_after: Option<Duration>) -> Result<(), Problem> {
        self.stop_keeper().await;
        let stopped = self.stop(kill_after).await;
        for mounted in self.mounts.values() {
            mounted.drop_mount().await;
        }
        for (nic, _) in self.nics.values() {
            addresses::remove(nic).await;
        }
        if let Some(profile) = self.file.file_stem().and_then(|name| name.to_str()?.parse().ok()) {
            drop_in::remove(self.directory(), &profile);
        }
        *self = Self { file: self.file.clone(), ..Self::default() };
        for extension in ["json", "start.log", "stop.log"] {
            _ = std::fs::remove_file(self.file.with_extension(extension));
        }
        stopped
    }

    /// A device that was moved to a container, or renamed, is left alone.
    fn has_nic(&self, nic: &Nic) -> bool {
        let is_same_device = |index| nic.index().map_or(true, |it| it == index);
        self.address_layout == addresses::LAYOUT
            && self.nics.get(&nic.adapter).is_some_and(|(it, index)| it == nic && index.is_some_and(is_same_device))
    }

    fn directory(&self) -> &Path {
        self.file.parent().expect("the file is in a directory")
    }

    fn save(&self) -> Result<(), Problem> {
        let (text, new) =
            (serde_json::to_vec(self).expect("all keys are names or numbers"), self.file.with_extension("new"));
        let saved = std::fs::create_dir_all(self.directory()).and_then(|()| std::fs::write(&new, text));
        let failed =
            |error| problem(Reason::StateDirUnwritable, format!("cannot write {}: {error}", self.file.display()));
        saved.and_then(|()| std::fs::rename(&new, &self.file)).map_err(failed)
    }

    /// A full disk must not prevent a stop.
    fn save_or_warn(&self) {
        self.save().unwrap_or_else(|problem| tracing::warn!("{}", problem.text));
    }
}

/// Returns the index of the device. A container may take the device at any time, which is not a failure.
async fn configure_nic(before: Option<&Nic>, nic: &Nic) -> Result<i32, String> {
    let current_index = || match nic.index() {
        Err(error) if Errno::from_io_error(&error) == Some(Errno::NODEV) => Ok(ABSENT),
        found => found.map_err(|error| error.to_string()),
    };
    let index = current_index()?;
    if index != ABSENT {
        let configured = addresses::configure(before, nic).await;
        if current_index()? == index {
            // A failure is tried again every few seconds.
            if configured.is_ok() || before != Some(nic) {
                addresses::announce(nic.clone());
            }
            return configured.map(|()| index);
        }
    }
    if let Some(before) = before {
        addresses::remove(before).await;
    }
    Ok(ABSENT)
}

/// A LUN whose device is not reported just now is taken to be the same. Another device means that the mount is dead.
fn is_current((name, mounted): (&Name, &Mounted), plan: &Plan, devices: &Devices) -> bool {
    let is_same = |node: &Node| node.path == mounted.node && volumes::is_on(mounted, node);
    plan.mounts.get(name) == Some(&mounted.disk) && devices.nodes.get(name).is_none_or(is_same)
}
