//! The checks of a rolling upgrade or reboot. The leader and the client share them, because either may drive an upgrade.

use std::collections::BTreeMap;
use std::time::Duration;

use twinrail_proto::grpc::v1::{self, ProfileState};

use crate::drain::would_stay;
use crate::names::short;

/// The default time for each step of an upgrade. A director with a large store needs a while to start.
pub const STEP_TIMEOUT: Duration = Duration::from_secs(120);
/// The same for a reboot, which includes an upgrade of packages, and the firmware of a large server.
pub const REBOOT_STEP_TIMEOUT: Duration = Duration::from_secs(20 * 60);
/// Uplinks count as working until a restarted director has probed and reported them.
pub const FIRST_REPORTS: Duration = Duration::from_secs(3);
/// Maximum number of components that an error names.
const MOST_NAMED: usize = 5;

/// Whether a machine with this version may share a cluster with this release. The first releases report no version.
pub fn can_join(version: &str) -> bool {
    release_of(version) >= (0, 5)
}

/// An agent of 0.5 would put a profile with its own network on the server's.
pub fn has_own_networks(version: &str) -> bool {
    release_of(version) >= (0, 6)
}

fn release_of(version: &str) -> (u32, u32) {
    let mut numbers = version.split('.').map(|number| number.parse().unwrap_or(0));
    (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0))
}

/// The refusal of a machine that cannot [join](can_join).
pub fn too_old(machine: &str) -> String {
    format!(
        "{machine} runs a release before 0.5, which cannot share a cluster with this one. Upgrade the cluster to 0.5 and \
         finalise that first, or stop all machines and upgrade them together"
    )
}

/// The running and installed version of each director, by its resource name.
pub type Processes = BTreeMap<String, v1::RestartDirectorResponse>;

/// The cluster as the API reports it.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    pub cluster: v1::Cluster,
    pub servers: Vec<v1::Server>,
    pub profiles: Vec<v1::Profile>,
    /// A profile that does not work is a fault too. The upgrades of earlier releases have not stored those.
    pub includes_applications: bool,
}

impl Survey {
    /// Fails unless all directors are healthy and in service.
    pub fn check_directors(&self) -> Result<(), String> {
        for director in &self.cluster.directors {
            let name = short(&director.director);
            if !is_healthy(director) {
                return Err(format!("director {name} is not healthy; see `twinrail cluster show`"));
            }
            if director.admin_state() == v1::AdminState::Drained {
                return Err(format!("director {name} is drained; run `twinrail director resume {name}`"));
            }
        }
        Ok(())
    }

    /// Returns the directors to restart, the leader last.
    pub fn plan(&self, processes: &Processes, restart_all: bool, force: bool) -> Result<Vec<String>, String> {
        check_same_version(processes)?;
        let outdated =
            processes.iter().filter(|(_, process)| restart_all || process.running_version != process.installed_version);
        let mut directors: Vec<String> = outdated.map(|(director, _)| director.clone()).collect();
        directors.sort_by_key(|director| *director == self.cluster.leader);
        if directors.is_empty() {
            return Ok(directors);
        }
        if self.cluster.losses_tolerated == 0 {
            let problem = "the cluster loses its quorum when a director stops: add directors, or restart them by hand";
            return Err(problem.to_owned());
        }
        match self.server_without_agent() {
            Some(server) if !force => Err(format!(
                "server {server} cannot follow a drain without its agent: start it, or use --force if the server is off"
            )),
            _ => Ok(directors),
        }
    }

    /// Fails unless a drain with these effects moves all adapters off the director.
    pub fn check_drain(&self, director: &str, effects: &[v1::Effect]) -> Result<(), String> {
        let homes = self.adapters().filter_map(|(name, home, _)| Some((name.clone(), home?.director.clone())));
        would_stay(director, &homes.collect(), effects).map_or(Ok(()), |problem| Err(format!("adapters {problem}")))
    }

    /// Names each director, uplink, datapath, path and deployed adapter that does not work.
    pub fn faults(&self) -> Vec<String> {
        let mut faults: Vec<String> = self.cluster.directors.iter().flat_map(director_faults).collect();
        for server in self.servers.iter().filter(|server| server.rails.is_some()) {
            faults.extend(self.cluster.directors.iter().flat_map(|director| path_faults(server, &director.director)));
        }
        for (name, _, device) in self.adapters() {
            if device.is_none_or(|device| device.state() != v1::DeviceState::Up) {
                faults.push(format!("adapter {}", short(name)));
            }
        }
        let works = |status: &v1::ProfileStatus| matches!(status.state(), ProfileState::Ready | ProfileState::Stopped);
        let failing = self.profiles.iter().filter(|profile| !profile.status.as_ref().is_some_and(works));
        faults.extend(
            failing.filter(|_| self.includes_applications).map(|profile| format!("profile {}", short(&profile.name))),
        );
        faults
    }

    /// Fails if there is a fault that was not known at the start of the upgrade.
    pub fn check_working(&self, is_known: impl Fn(&String) -> bool) -> Result<(), String> {
        let new: Vec<String> = self.faults().into_iter().filter(|fault| !is_known(fault)).take(MOST_NAMED).collect();
        if new.is_empty() { Ok(()) } else { Err(format!("no longer working: {}", new.join(", "))) }
    }

    /// A server whose adapters may be in use, although its agent is not connected.
    fn server_without_agent(&self) -> Option<String> {
        let is_absent = |problem: &v1::Problem| {
            matches!(problem.reason(), v1::Reason::ServerOffline | v1::Reason::AgentNotAttached)
        };
        let bindings = || self.profiles.iter().filter_map(|profile| profile.binding.as_ref());
        let mut absent = self.servers.iter().filter(|server| server.problem_details.iter().any(is_absent));
        absent.find(|server| bindings().any(|binding| binding.server == server.name)).map(|server| short(&server.name))
    }

    fn adapters(&self) -> impl Iterator<Item = (&String, Option<&v1::Home>, Option<&v1::Device>)> {
        self.profiles.iter().filter(|profile| profile.binding.is_some()).flat_map(|profile| {
            let vnics = profile.vnics.values().map(|vnic| (&vnic.name, vnic.home.as_ref(), vnic.device.as_ref()));
            vnics.chain(profile.vhbas.values().map(|vhba| (&vhba.name, vhba.home.as_ref(), vhba.device.as_ref())))
        })
    }
}

/// The form in which a task stores a known fault (FNV-1a). An upgrade is begun by one release and ended by the next,
/// so neither this function nor the names of faults may change.
pub fn fault_digest(fault: &str) -> u32 {
    fault.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

fn check_same_version(processes: &Processes) -> Result<(), String> {
    let installed = || processes.values().map(|process| &process.installed_version);
    if installed().min() == installed().max() {
        return Ok(());
    }
    let versions = processes.iter().map(|(name, process)| format!("{} has {}", short(name), process.installed_version));
    Err(format!("install the same version on all directors: {}", versions.collect::<Vec<_>>().join(", ")))
}

fn is_healthy(director: &v1::DirectorStatus) -> bool {
    director.alive && director.voter && director.vote() == v1::Vote::Counts && !director.stands_still
}

fn director_faults(director: &v1::DirectorStatus) -> Vec<String> {
    let name = short(&director.director);
    if !is_healthy(director) {
        return vec![format!("director {name}")];
    }
    let uplinks = director.uplinks.iter().chain(&director.san_uplinks);
    let down = uplinks.filter(|uplink| uplink.state() != v1::UplinkState::Up);
    let mut faults: Vec<String> =
        down.map(|uplink| format!("the uplink of {name} to {}{}", uplink.lan, uplink.san)).collect();
    if director.carrier.as_ref().is_none_or(|carrier| carrier.kind() != v1::CarrierKind::Kernel) {
        faults.push(format!("the kernel datapath of {name}"));
    }
    faults
}

/// A path that is not reported counts as down.
fn path_faults(server: &v1::Server, director: &str) -> Vec<String> {
    let is_up = |rail| server.paths.iter().any(|path| path.up && path.rail() == rail && path.director == director);
    let down = [v1::Rail::A, v1::Rail::B].into_iter().filter(|rail| !is_up(*rail));
    down.map(|rail| format!("the path from {} to {} on rail {rail:?}", short(&server.name), short(director))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const D1: &str = "directors/d1";
    const D2: &str = "directors/d2";

    /// Only one path works, and the directors use the user-space datapath.
    fn survey() -> Survey {
        let director = |name: &str| v1::DirectorStatus {
            director: name.into(),
            alive: true,
            voter: true,
            vote: v1::Vote::Counts.into(),
            ..Default::default()
        };
        let server = v1::Server {
            name: "servers/s1".into(),
            rails: Some(Default::default()),
            paths: vec![v1::ServerPath { director: D1.into(), rail: v1::Rail::A.into(), up: true, quality: None }],
            ..Default::default()
        };
        let vnic = v1::Vnic {
            name: "profiles/db/vnics/eth0".into(),
            home: Some(v1::Home { director: D1.into(), ..Default::default() }),
            device: Some(v1::Device { state: v1::DeviceState::Up.into(), ..Default::default() }),
            ..Default::default()
        };
        let binding = Some(v1::Binding { server: server.name.clone(), ..Default::default() });
        let directors = vec![director(D1), director(D2)];
        Survey {
            cluster: v1::Cluster { directors, leader: D1.into(), losses_tolerated: 1, ..Default::default() },
            servers: vec![server],
            profiles: vec![v1::Profile { binding, vnics: [("eth0".into(), vnic)].into(), ..Default::default() }],
            includes_applications: false,
        }
    }

    fn installed(on_d1: &str, on_d2: &str) -> Processes {
        let process = |version: &str| v1::RestartDirectorResponse {
            running_version: "old".into(),
            installed_version: version.into(),
            ..Default::default()
        };
        [(D1.to_owned(), process(on_d1)), (D2.to_owned(), process(on_d2))].into()
    }

    #[test]
    fn outdated_directors_are_restarted_and_the_leader_last() {
        assert_eq!(survey().plan(&installed("new", "new"), false, false).unwrap(), [D2, D1]);
        assert_eq!(survey().plan(&installed("old", "old"), true, false).unwrap(), [D2, D1]);
        assert_eq!(survey().plan(&installed("old", "old"), false, false), Ok(Vec::new()));
    }

    #[test]
    fn force_overrides_only_a_missing_agent() {
        let mut survey = survey();
        let new = installed("new", "new");
        survey.servers[0].problem_details =
            vec![v1::Problem { reason: v1::Reason::ServerOffline.into(), ..Default::default() }];
        assert!(survey.plan(&new, false, false).unwrap_err().contains("s1 cannot follow"));
        assert!(survey.plan(&new, false, true).is_ok());
        assert!(survey.plan(&installed("new", "old"), false, true).unwrap_err().contains("d1 has new, d2 has old"));
        assert!(survey.check_drain(D1, &[]).unwrap_err().contains("db/eth0"));
        survey.cluster.losses_tolerated = 0;
        assert!(survey.plan(&new, false, true).unwrap_err().contains("quorum"));
    }

    #[test]
    fn only_new_faults_stop_an_upgrade_and_a_missing_report_is_one() {
        let mut survey = survey();
        let known = survey.faults();
        assert_eq!(survey.check_working(|fault| known.contains(fault)), Ok(()));
        survey.cluster.directors[1].stands_still = true;
        survey.servers[0].paths.clear();
        survey.profiles[0].vnics.values_mut().for_each(|vnic| vnic.device = None);
        assert_eq!(
            survey.check_working(|fault| known.contains(fault)).unwrap_err(),
            "no longer working: director d2, the path from s1 to d1 on rail A, adapter db/eth0"
        );
    }
}
