//! What the directors observe, as plain data. The reports are sent between directors, so a new field needs a default.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use twinrail_control::{Impairment, Impairments};
use twinrail_proto::domain::{
    Adapter, AdapterId, MoveProblem, Name, PathGrades, Profile, Rail, ResourceKey, Revision, Severity, UnixMillis,
};
use twinrail_proto::grpc::v1::{Problem, Reason};
use twinrail_raft_store::state::Versioned;

/// Texts come from servers, and are stored.
const MAX_TEXT: usize = twinrail_raft_store::state::limits::MAX_PROBLEM_TEXT;

#[derive(Clone, Debug, Default)]
pub struct Observed {
    pub now: UnixMillis,
    /// Why the observing director has no quorum.
    pub no_quorum: Option<Cause>,
    /// The profiles with server leases: the remaining grace at each director that has one.
    pub graces: BTreeMap<Name, BTreeMap<Name, Duration>>,
    /// The profiles whose release waits for a grace: the remaining wait for each director.
    pub awaited_graces: BTreeMap<Name, BTreeMap<Name, Duration>>,
    pub losses_tolerated: usize,
    /// Set if a director accepts unauthenticated clients. The severity is low if all such directors do so on purpose.
    pub open_access: Option<Severity>,
    /// Problems of the cluster as a whole.
    pub cluster: Vec<Cause>,
    pub directors: BTreeMap<Name, DirectorView>,
    /// The paths between running machines.
    pub paths: Vec<Path>,
    /// The paths that are up, with the grades that `machine` gives them.
    pub graded_paths: Vec<(Path, PathGrades)>,
    pub impairments: Impairments,
    pub unexplained_losses: Vec<Impairment>,
    /// By SAN and portal, the directors for which that portal loses packets while another does not.
    pub lossy_portals: BTreeMap<(String, String), Vec<Name>>,
    /// The servers that are attached to some director.
    pub servers: BTreeMap<Name, ServerReport>,
    /// The other servers that answer on a rail.
    pub unattached: BTreeSet<Name>,
    /// The sessions that have a problem or outstanding commands.
    pub sessions: BTreeMap<AdapterId, Session>,
    /// The vHBAs whose commands fail or do not complete.
    pub failing_disks: BTreeMap<AdapterId, Cause>,
    /// The vHBAs whose commands have become much slower.
    pub slow_disks: BTreeMap<AdapterId, Cause>,
    /// The vNICs whose restrictions are not known to let traffic pass.
    pub restricted: BTreeMap<AdapterId, Verdict>,
    pub claims: Vec<Claim>,
    pub lan_faults: Vec<LanFault>,
    /// For each network that has an adapter without a home: the obstacle at each director.
    pub homeless: BTreeMap<ResourceKey, String>,
    /// The profiles that ask for a spare, and would not get one.
    pub uncovered: BTreeMap<Name, Cause>,
}

#[derive(Clone, Debug, Default)]
pub struct DirectorView {
    /// Why it cannot serve any adapter.
    pub failure: Option<Cause>,
    pub problems: Vec<Cause>,
    /// Each uplink, with a description of its fault if it has one.
    pub uplinks: BTreeMap<ResourceKey, Option<String>>,
}

#[derive(Clone, Debug)]
pub struct Path {
    /// A server or director.
    pub machine: ResourceKey,
    pub director: ResourceKey,
    pub rail: Rail,
    pub up: bool,
}

/// A LAN port that is up, but drops frames.
#[derive(Clone, Debug)]
pub struct LanFault {
    pub lan: Name,
    /// `None` if it is not known whose port it is.
    pub director: Option<Name>,
    pub cause: Cause,
    pub next_step: Option<String>,
    /// The vNICs that would lose frames there.
    pub vnics: Vec<AdapterId>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ServerReport {
    pub problems: Vec<Cause>,
    /// Each path's director and rail, and whether it is up.
    pub paths: Vec<(Name, Rail, bool)>,
    pub grades: Vec<(Name, Rail, PathGrades)>,
    pub profiles: BTreeMap<Name, ProfileReport>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ProfileReport {
    /// The revision of the profile that was observed.
    pub revision: Revision,
    /// The adapters that are not up.
    pub faults: BTreeMap<AdapterId, Cause>,
    /// The directors that the server uses in place of the homes.
    pub stand_ins: BTreeMap<AdapterId, Name>,
    pub disks: BTreeMap<AdapterId, DiskCounters>,
    pub application: Application,
    /// The application is to be stopped, because the cluster is.
    pub is_halted: bool,
    pub warnings: Vec<Cause>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub enum Application {
    /// It is running, it is stopped as requested, or the profile has none.
    #[default]
    Ready,
    Unreported,
    Busy {
        step: String,
        waits_for: Option<Cause>,
    },
    Failed {
        cause: Cause,
        gave_up: Option<Cause>,
    },
}

/// The numbers of SCSI commands that have completed, and of requests that have failed, on the server.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskCounters {
    pub completed: u64,
    pub errors: u64,
    /// The first LUN that has not worked since a failure.
    pub failing_lun: Option<u32>,
    /// The array's last answer for that LUN, with advice.
    pub failure: Option<String>,
    /// `errors` includes writes that the server itself has refused, for which the array is not to blame.
    pub has_refused: bool,
    /// The server's description of a LUN whose requests wait for the array.
    pub stall: Option<String>,
}

/// Whether a vNIC's restrictions let traffic pass.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Verdict {
    Undecided,
    Passing,
    Blocked,
}

/// A vHBA's session at its home.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Session {
    pub problem: Option<String>,
    pub outstanding: u64,
}

/// A [`Problem`] that can be serialised.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Cause {
    reason: i32,
    pub text: String,
}

impl Cause {
    pub fn new(reason: Reason, text: impl Into<String>) -> Self {
        Self { reason: reason.into(), text: text.into() }
    }

    pub fn reason(&self) -> Reason {
        Reason::try_from(self.reason).unwrap_or(Reason::Unknown)
    }
}

impl From<Problem> for Cause {
    fn from(Problem { reason, text }: Problem) -> Self {
        Self { reason, text }
    }
}

impl From<Cause> for Problem {
    fn from(Cause { reason, text }: Cause) -> Self {
        Self { reason, text: printable(&text) }
    }
}

impl From<Cause> for MoveProblem {
    fn from(cause: Cause) -> Self {
        Self { reason: cause.reason().as_str_name().to_owned(), text: printable(&cause.text) }
    }
}

/// The report on this revision of the profile, from its current server.
pub fn report_of<'a>(
    servers: &'a BTreeMap<Name, ServerReport>,
    profile: &Versioned<Profile>,
) -> Option<&'a ProfileReport> {
    let server = servers.get(&profile.value.binding.as_ref()?.server)?;
    server.profiles.get(&profile.value.name).filter(|report| report.revision == profile.modified)
}

/// Truncates a text, and makes it safe for a terminal.
pub fn printable(text: &str) -> String {
    text.chars().take(MAX_TEXT).map(|character| if character.is_control() { ' ' } else { character }).collect()
}

impl ProfileReport {
    pub fn waits_for_profile(&self) -> bool {
        match &self.application {
            Application::Busy { waits_for: Some(cause), .. } | Application::Failed { cause, .. } => {
                cause.reason() == Reason::WaitingForProfile
            }
            _ => false,
        }
    }

    pub fn director_in_use<'a>(&'a self, adapter: &Adapter<'a>) -> Option<&'a Name> {
        self.stand_ins.get(&adapter.id).or(adapter.home.director.as_ref())
    }
}

/// A director has recently dropped a vNIC's claim to the IP address of another one.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Claim {
    pub claimant: AdapterId,
    pub address: std::net::IpAddr,
    pub owner: AdapterId,
}
