//! The profiles of virtual machines on this server. On the target of a live move, it reports when the devices exist, and
//! when the guest has resumed.
//!
//! Both signs of a guest outlive the agent: the kernel counts its frames, and the device daemon remembers its writes.

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_common::status::reason::{problem, reason_of};
use twinrail_datapath::edge::vm::guest_has_sent;
use twinrail_proto::domain::AdapterId;
use twinrail_proto::grpc::internal::v1::device_report::Device;
use twinrail_proto::grpc::internal::v1::{AssignedProfile, PreparedReport};
use twinrail_proto::grpc::v1::{Problem, Reason};

/// How often a prepared profile is checked for its guest. This adds to the downtime of a migration.
pub const WATCH_EVERY: Duration = Duration::from_millis(5);

/// The profiles that are prepared here, by the revision of the preparation.
#[derive(Default)]
pub struct Arrivals(BTreeMap<u64, Arrival>);

#[derive(Default)]
struct Arrival {
    profile: AssignedProfile,
    resumed: bool,
}

impl Arrivals {
    /// The first description of a vHBA's LUNs stays: the device daemon starts with it, and not every director has one.
    pub fn assign(&mut self, prepared: Vec<AssignedProfile>) {
        let mut before = std::mem::take(&mut self.0);
        for mut profile in prepared {
            let Arrival { profile: known, resumed } = before.remove(&profile.bound_since).unwrap_or_default();
            for known in known.vhbas.into_iter().filter(|it| !it.source_luns.is_empty()) {
                if let Some(vhba) = profile.vhbas.iter_mut().find(|it| it.adapter == known.adapter) {
                    vhba.source_luns = known.source_luns;
                }
            }
            self.0.insert(profile.bound_since, Arrival { profile, resumed });
        }
    }

    pub fn is_watching(&self) -> bool {
        self.0.values().any(|it| !it.resumed)
    }

    /// The LUNs on the source, if the vHBA is prepared and its guest has not resumed.
    pub fn source_luns(&self, vhba: AdapterId) -> Option<BTreeMap<u32, String>> {
        let mut vhbas = self.0.values().filter(|it| !it.resumed).flat_map(|it| &it.profile.vhbas);
        vhbas.find(|it| it.adapter == vhba.0).map(|it| it.source_luns.clone())
    }

    /// Returns whether a guest has just resumed. `has_tap`: the vNIC's device was created.
    pub fn watch(&mut self, vhbas: &[Device], has_tap: impl Fn(AdapterId) -> bool) -> bool {
        let mut any = false;
        for Arrival { profile, resumed } in self.0.values_mut().filter(|it| !it.resumed) {
            let mut disks = profile.vhbas.iter().filter_map(|it| find(vhbas, profile, it.adapter)?.vhba.as_ref());
            // A guest without a vNIC may never write while its read is waiting.
            *resumed = disks.any(|it| it.write_requested || it.read_requested && profile.vnics.is_empty())
                || profile.vnics.iter().any(|it| has_tap(AdapterId(it.adapter)) && guest_has_sent(&it.name));
            if *resumed {
                tracing::info!(profile = profile.name, "the guest has resumed on this server; requesting its profile");
                any = true;
            }
        }
        any
    }

    pub fn reports(&self, devices: &[Device]) -> Vec<PreparedReport> {
        let report = |Arrival { profile, resumed }: &Arrival| PreparedReport {
            profile: profile.name.clone(),
            bound_since: profile.bound_since,
            resumed: *resumed,
            problem: check(profile, devices).err(),
        };
        self.0.values().map(report).collect()
    }
}

/// The device daemon may still be closing the vHBA of an earlier stay, which has been written to.
fn find<'a>(devices: &'a [Device], profile: &AssignedProfile, adapter: u32) -> Option<&'a Device> {
    let is_current = |it: &&Device| it.vhba.as_ref().is_none_or(|it| it.bound_since == profile.bound_since);
    devices.iter().find(|it| it.adapter == adapter).filter(is_current)
}

fn check(profile: &AssignedProfile, devices: &[Device]) -> Result<(), Problem> {
    let device = |adapter, name: &str| match find(devices, profile, adapter) {
        Some(it) if it.problem.is_empty() => Ok(it),
        Some(it) => Err(problem(reason_of(it.reason, &it.problem), format!("{name}: {}", it.problem))),
        None => Err(problem(Reason::DeviceNotReported, format!("{name} does not exist yet"))),
    };
    profile.vnics.iter().try_for_each(|it| device(it.adapter, &it.name).map(drop))?;
    for vhba in &profile.vhbas {
        let name = &vhba.name;
        if vhba.source_luns.is_empty() {
            return Err(problem(Reason::LunMissing, format!("the source has not reported any disk of {name}")));
        }
        let luns = &device(vhba.adapter, name)?.luns;
        for lun in vhba.source_luns.keys() {
            let found = luns.iter().find(|it| it.lun == *lun);
            if found.is_none_or(|it| it.export.is_empty()) {
                let cause = found.map_or("it has no socket yet", |it| &it.problem);
                return Err(problem(Reason::LunExportFailed, format!("{name} LUN {lun}: {cause}")));
            }
        }
    }
    Ok(())
}
