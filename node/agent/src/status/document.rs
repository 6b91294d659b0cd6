//! The status of a server: what is assigned, what is ready, and why not.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use twinrail_common::config::ServerConfig;
use twinrail_common::status::reason::reason_of;
use twinrail_proto::domain::{AdapterId, HostAddress, IpRoute, Name, Rail};
use twinrail_proto::grpc::internal::v1::device_report::Device;
use twinrail_proto::grpc::internal::v1::{ApplicationReport, DeviceReport, HeldAdapter};
use twinrail_proto::grpc::v1::Reason;

use crate::state::memory::Directors;
use crate::vhba::Assigned;

/// What the agent knows.
pub struct Facts<'a> {
    pub config: &'a ServerConfig,
    pub directors: &'a Directors,
    pub sessions: &'a BTreeMap<Name, Result<(), String>>,
    /// The paths that are up.
    pub up: &'a BTreeSet<(Name, Rail)>,
    pub has: &'a [HeldAdapter],
    /// None: no director has sent an assignment since the agent started.
    pub vhbas: Option<&'a BTreeMap<AdapterId, Assigned>>,
    pub homes: BTreeMap<AdapterId, Name>,
    /// Whether a director has no lease for a profile.
    pub lacks_lease: &'a dyn Fn(&Name, &str) -> bool,
    /// By director: the vNICs whose LAN it does not reach.
    pub without_lan: &'a BTreeMap<String, Vec<u32>>,
    pub report: DeviceReport,
}

/// This is the output of `server status --output json`: fields are only added.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Status {
    pub server: String,
    pub cluster: String,
    /// A director has sent an assignment since the agent started. Until then `adapters` are those of the last run.
    pub assigned: bool,
    /// Assigned, attached to a director, and all adapters are ready.
    pub ready: bool,
    pub problems: Vec<Problem>,
    pub directors: Vec<Director>,
    pub adapters: Vec<Adapter>,
    /// They do not affect `ready`: a profile's unit may itself be ordered after `server wait`.
    pub applications: Vec<Application>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Application {
    pub profile: String,
    /// The name of a `twinrail.v1.ApplicationState`.
    pub state: String,
    pub problem: Option<Problem>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Problem {
    /// The name of a `twinrail.v1.Reason`.
    pub reason: String,
    pub text: String,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Director {
    pub name: String,
    pub rail_a_up: bool,
    pub rail_b_up: bool,
    pub attached: bool,
    pub problem: Option<Problem>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Adapter {
    pub id: u32,
    pub profile: String,
    pub name: String,
    /// `vnic` or `vhba`.
    pub kind: String,
    pub home: Option<String>,
    /// The director that serves the adapter, if that is not its home.
    pub stand_in: Option<String>,
    pub ready: bool,
    pub problem: Option<Problem>,
    pub luns: Vec<Lun>,
    /// Empty for a vHBA.
    pub mac: String,
    /// The addresses and routes in the profile, which are not necessarily applied.
    pub addresses: Vec<HostAddress>,
    pub routes: Vec<IpRoute>,
    /// The number of reads and writes of a vHBA that have failed.
    #[serde(skip)]
    pub errors: u64,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Lun {
    pub lun: u32,
    pub export: String,
    pub device: String,
    /// The designator, such as `naa.6001405…`. Empty if the LUN has none.
    pub identity: String,
    #[serde(skip)]
    pub fingerprint: String,
    #[serde(skip)]
    pub bytes: u64,
}

impl Status {
    pub(crate) fn of(facts: &Facts<'_>) -> Self {
        let adapters: Vec<Adapter> = facts.has.iter().map(|it| facts.adapter(it)).collect();
        let assigned = facts.vhbas.is_some();
        let directors: Vec<Director> = facts.directors.keys().map(|it| facts.director(it)).collect();
        Self {
            server: facts.config.name.to_string(),
            cluster: facts.config.cluster.clone(),
            assigned,
            ready: assigned && directors.iter().any(|it| it.attached) && adapters.iter().all(|it| it.ready),
            problems: facts.report.problems.iter().map(|it| problem(it.reason(), &it.text)).collect(),
            directors,
            adapters,
            applications: facts.report.applications.iter().filter_map(application).collect(),
        }
    }
}

impl Adapter {
    pub(crate) fn lacks_lan(&self) -> bool {
        self.problem.as_ref().is_some_and(|problem| problem.reason == Reason::UplinkDown.as_str_name())
    }
}

impl Facts<'_> {
    fn director(&self, name: &Name) -> Director {
        let [rail_a_up, rail_b_up] = Rail::ALL.map(|rail| self.up.contains(&(name.clone(), rail)));
        let problem = match self.sessions.get(name) {
            Some(Ok(())) => None,
            Some(Err(cause)) => Some(problem(Reason::AgentNotAttached, cause)),
            None => Some(problem(Reason::AgentNotAttached, "connecting")),
        };
        Director { name: name.to_string(), rail_a_up, rail_b_up, attached: problem.is_none(), problem }
    }

    fn adapter(&self, held: &HeldAdapter) -> Adapter {
        let id = AdapterId(held.adapter);
        let device = self.report.devices.iter().find(|it| it.adapter == held.adapter);
        let problem = self.adapter_problem(held, device);
        let luns = device.iter().flat_map(|it| &it.luns);
        let home = self.homes.get(&id);
        let stand_in = device.and_then(director_in_use).filter(|director| Some(director) != home);
        Adapter {
            id: held.adapter,
            profile: held.profile.clone(),
            name: held.name.clone(),
            kind: if held.mac.is_empty() { "vhba" } else { "vnic" }.to_owned(),
            home: home.map(Name::to_string),
            stand_in: stand_in.map(String::from),
            ready: problem.is_none(),
            problem,
            errors: device.and_then(|device| device.vhba.as_ref()).map_or(0, |path| path.errors),
            luns: luns
                .map(|it| Lun {
                    lun: it.lun,
                    export: it.export.clone(),
                    device: it.device.clone(),
                    identity: it.identity.clone(),
                    fingerprint: it.fingerprint.clone(),
                    bytes: it.octets,
                })
                .collect(),
            mac: held.mac.iter().map(|it| format!("{it:02x}")).collect::<Vec<_>>().join(":"),
            ..Adapter::default()
        }
    }

    fn adapter_problem(&self, held: &HeldAdapter, device: Option<&Device>) -> Option<Problem> {
        let id = AdapterId(held.adapter);
        let Some(vhbas) = self.vhbas else {
            return Some(problem(Reason::AgentNotAttached, "no director has confirmed it since the agent started"));
        };
        let Some(device) = device else { return Some(problem(Reason::DeviceNotReported, "its device does not exist")) };
        match director_in_use(device).as_ref().or(self.homes.get(&id)) {
            _ if !device.problem.is_empty() => {
                Some(problem(reason_of(device.reason, &device.problem), &device.problem))
            }
            None => Some(problem(Reason::NoHome, "no director serves it; see `twinrail profile show`")),
            Some(home) if !self.up.iter().any(|(director, _)| director == home) => {
                Some(problem(Reason::PathDown, &format!("no path to its home, director {home}")))
            }
            Some(director) if (self.lacks_lease)(director, &held.profile) => {
                let text = format!("director {director} has no quorum, and no quorum grace for this profile");
                Some(problem(Reason::NoQuorum, &text))
            }
            Some(director) if self.without_lan.get(director.as_str()).is_some_and(|lost| lost.contains(&id.0)) => {
                Some(problem(Reason::UplinkDown, &format!("its home, director {director}, does not reach the LAN")))
            }
            Some(_) => {
                let vhba = vhbas.get(&id)?;
                disk_problem(device, &vhba.mask, vhba.has_device_nodes(self.config.vhba.has_block_devices()))
            }
        }
    }
}

/// Without a quorum, this need not be the home.
fn director_in_use(device: &Device) -> Option<Name> {
    let director = match &device.vhba {
        Some(path) => &path.director,
        None => &device.carrier.as_ref()?.successor,
    };
    director.rsplit('/').next()?.parse().ok()
}

fn application(report: &ApplicationReport) -> Option<Application> {
    let status = report.status.as_ref()?;
    let mut problem = status.steps.iter().find_map(|it| it.problem.as_ref()).map(|it| problem(it.reason(), &it.text));
    if let Some((problem, recovery)) = problem.as_mut().zip(status.recovery_problem.as_ref()) {
        problem.text = format!("{}. {}", problem.text, recovery.text);
    }
    Some(Application { profile: report.profile.clone(), state: status.state().as_str_name().to_owned(), problem })
}

/// A vHBA is ready when it has a disk, and every disk that it should have can be opened.
fn disk_problem(vhba: &Device, mask: &BTreeSet<u16>, device_nodes: bool) -> Option<Problem> {
    if vhba.vhba.as_ref().is_none_or(|it| it.director.is_empty()) {
        return Some(problem(Reason::HomeNotReady, "its home does not accept commands yet; see `twinrail vhba show`"));
    }
    if let Some(lun) = mask.iter().find(|lun| !vhba.luns.iter().any(|it| it.lun == u32::from(**lun))) {
        return Some(problem(Reason::LunMissing, &format!("the SAN does not present LUN {lun}")));
    }
    if vhba.luns.is_empty() {
        return Some(problem(Reason::LunMissing, "the SAN presents no disk"));
    }
    vhba.luns.iter().find_map(|it| match it.problem.as_str() {
        "" if it.export.is_empty() || device_nodes && it.device.is_empty() => {
            Some(problem(Reason::DeviceNotReported, &format!("LUN {} is being set up", it.lun)))
        }
        "" => None,
        text => Some(problem(reason_of(it.reason, text), &format!("LUN {}: {text}", it.lun))),
    })
}

fn problem(reason: Reason, text: &str) -> Problem {
    Problem { reason: reason.as_str_name().to_owned(), text: text.to_owned() }
}
