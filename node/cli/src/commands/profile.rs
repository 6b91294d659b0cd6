//! `profile`: sets of adapters that are deployed and moved together.

use std::time::SystemTime;

use clap::{Args, Subcommand};
use comfy_table::Table;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::v1;

use super::application::{profile_state, setting_facts, state_summary, step_part};
use super::description::description_fact;
use super::mount::mount_part;
use super::profile_edit::{NewProfile, ProfileChange};
use super::profile_history::History;
use super::profile_logs::Logs;
use super::profile_move::{is_unfinished, step_table, summary};
use super::profile_service::ServiceControl;
use super::settle::{Change, Goal, binding, get, mark_done, pending_text, settle};
use super::snapshot::{Freeze, NewClone, thaw};
use super::vhba::vhba_row;
use super::vnic::vnic_row;
use super::{libvirt, live_move, server, settings, stamp_facts, task};
use crate::Precondition;
use crate::failure::Failure;
use crate::output::{Readable, table};
use crate::session::{Session, act, change, list_all, send};
use crate::text::{age, full, full_or_nothing, short, time};

#[derive(Subcommand, Debug)]
pub enum ProfileCommand {
    /// List profiles.
    List {
        /// List only the profiles deployed on this server.
        #[arg(long)]
        server: Option<String>,
    },
    /// Show a profile, its adapters, its application and its last move.
    Show {
        /// Name of the profile.
        name: String,
    },
    /// Print the recent output of a profile's service, with Twinrail's own steps.
    ///
    /// This needs the role server-admin or cluster-admin, and works without a quorum. JSON output has one response per
    /// line.
    Logs(Logs),
    /// Show a profile's traffic and usage over time, with its moves, problems, changes and neighbours.
    ///
    /// The directors keep 30 days. This works without a quorum.
    History(History),
    /// Run a command in a profile's own network, with the mounts as its service sees them.
    ///
    /// Run this as root on the profile's server. It needs no credentials, and its exit status is that of the command.
    Exec {
        /// Name of the profile, as `twinrail server status` shows it.
        name: String,
        /// The agent's configuration file [default: /etc/twinrail/server.toml].
        #[arg(long, value_name = "FILE")]
        config: Option<std::path::PathBuf>,
        /// The program and its arguments [default: a shell].
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<std::ffi::OsString>,
    },
    /// Create a profile and allocate its MAC addresses and WWNs.
    Create(NewProfile),
    /// Change a profile's description, mounts, service, recovery or spare settings.
    ///
    /// Changing the mounts or the service of a deployed profile restarts its service. To change adapters, use
    /// `twinrail vnic` and `twinrail vhba`.
    Update(ProfileChange),
    /// Create an undeployed copy of a profile from one of its snapshots.
    ///
    /// The clone has the original's service, IP addresses and mount paths, but new MAC addresses and WWNs, and its own
    /// network namespace. It must be on a LAN or VLAN that has no profiles other than clones, unless you pass --force.
    Clone(NewClone),
    /// Freeze a profile's file systems, so that the array can take a snapshot by its own means.
    ///
    /// The command returns when all are frozen. The server thaws them when the time is up, even if its agent has ended.
    Freeze(Freeze),
    /// End a freeze. The command fails if the time was up before, because the snapshot may then be inconsistent.
    Thaw {
        /// Name of the profile.
        name: String,
    },
    /// Rename a profile.
    ///
    /// Its MAC addresses, WWNs and traffic are not affected.
    Rename {
        /// Current name of the profile.
        name: String,
        /// New name.
        new_name: String,
        #[command(flatten)]
        precondition: Precondition,
    },
    /// Delete an undeployed profile and quarantine its MAC addresses and WWNs.
    ///
    /// Its volumes and snapshots keep their data; see `twinrail volume list`.
    Delete {
        /// Name of the profile.
        name: String,
        #[command(flatten)]
        precondition: Precondition,
    },
    /// Deploy a profile on a server and wait until its adapters and application are ready.
    ///
    /// If the application fails to start, the command fails, but the profile stays deployed. The agent retries the
    /// start, within the limits of the profile's --on-failure setting. A stopped profile is deployed without starting
    /// its service.
    Deploy {
        /// Name of the profile.
        name: String,
        /// Server to deploy the profile on. It must not be a dedicated spare [default: the shared spare with the most
        /// free memory]
        #[arg(long, visible_alias = "to")]
        server: Option<String>,
        #[command(flatten)]
        how: Binding,
    },
    /// Remove a profile from its server and wait until the server has released it.
    ///
    /// The profile keeps its MAC addresses and WWNs. While one of its disks is in use, the undeployment stays pending
    /// unless you pass --force. If its service does not stop or a mount is busy, the profile stays and the command
    /// fails.
    Undeploy {
        /// Name of the profile.
        name: String,
        #[command(flatten)]
        how: Binding,
    },
    /// Cancel a pending move or undeployment, or a prepared live move.
    ///
    /// The profile stays on its current server.
    Cancel {
        /// Name of the profile.
        name: String,
        #[command(flatten)]
        precondition: Precondition,
    },
    /// Move a profile to another server and wait until its adapters and application are ready.
    ///
    /// The profile keeps its MAC addresses and WWNs. While one of its disks is in use or the target server cannot run
    /// it, the move stays pending unless you pass --force.
    ///
    /// The old server first stops the service and unmounts the file systems. If that fails, the profile stays. If the
    /// application does not start on the target, the profile returns. In both cases the command fails.
    Move {
        /// Name of the profile.
        name: String,
        /// Server to move the profile to. It may be a spare.
        #[arg(long, visible_alias = "to")]
        server: String,
        /// Only prepare the server for the live migration of the profile's virtual machine.
        ///
        /// Then migrate the guest, for example with `virsh migrate --live`. The profile follows when the guest resumes.
        #[arg(long)]
        live: bool,
        #[command(flatten)]
        how: Binding,
    },
    /// Stop a profile's service and wait until it has stopped.
    ///
    /// The profile keeps its adapters, addresses and mounts. The service stays stopped until you start it, even if the
    /// profile moves. To fill a new disk before the first start, stop the profile and then deploy it.
    Stop(ServiceControl),
    /// Start a profile's stopped or failed service and wait until it is running.
    ///
    /// This also resets the limits on automatic restarts and moves. A working service is not affected. The service of
    /// an undeployed profile starts when the profile is deployed.
    Start(ServiceControl),
    /// Restart a deployed profile's service and wait until it is running.
    ///
    /// This also resets the limits on automatic restarts and moves. The file systems stay mounted.
    Restart(ServiceControl),
    /// Let a mount use the volume that its LUN has now, as after restoring a snapshot.
    ///
    /// Writes that wait for the previous volume are discarded, and the application restarts.
    AcceptVolume {
        #[command(flatten)]
        control: ServiceControl,
        /// Name of the mount, or `root` for the boot LUN of a diskless server.
        mount: String,
    },
    /// Print the network interfaces and disks of a virtual machine's profile, for its libvirt domain.
    ///
    /// The profile must be deployed. The XML is the same on every server.
    LibvirtXml {
        /// Name of the profile.
        name: String,
    },
}

#[derive(Args, Debug)]
pub struct Binding {
    #[command(flatten)]
    precondition: Precondition,
    /// Return as soon as the request is committed.
    #[arg(long)]
    no_wait: bool,
}

impl ProfileCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Self::List { server } => {
                let (server, stale_ok) = (full_or_nothing(ResourceKind::Server, server.as_deref()), session.stale_ok());
                let all =
                    list_all!(session, profiles.list_profiles(ListProfilesRequest { server, stale_ok }), profiles);
                session.print_list(&all);
            }
            Self::Show { name } => {
                session.print_one(&get(session, &full(ResourceKind::Profile, &name), session.stale_ok()).await?);
            }
            Self::History(history) => history.run(session).await?,
            Self::Logs(logs) => logs.run(session).await?,
            Self::Exec { .. } => unreachable!("the binary runs the command itself"),
            Self::Create(new) => new.run(session).await?,
            Self::Update(change) => change.run(session).await?,
            Self::Clone(new) => new.run(session).await?,
            Self::Freeze(freeze) => freeze.run(session).await?,
            Self::Thaw { name } => thaw(session, &name).await?,
            Self::Rename { name, new_name: new_id, precondition } => {
                let (name, etag) = (full(ResourceKind::Profile, &name), precondition.etag());
                change!(
                    session,
                    profiles.rename_profile(RenameProfileRequest { name, new_id, etag }),
                    profile,
                    "renamed"
                );
            }
            Self::Delete { name, precondition } => {
                let (name, etag) = (full(ResourceKind::Profile, &name), precondition.etag());
                act!(session, profiles.delete_profile(DeleteProfileRequest { name, etag }), "deleted");
            }
            Self::Deploy { name, server, how } => deploy(session, &name, server.as_deref(), how).await?,
            Self::Undeploy { name, how } => undeploy(session, &name, how).await?,
            Self::Cancel { name, precondition } => {
                let (name, etag) = (full(ResourceKind::Profile, &name), precondition.etag());
                change!(
                    session,
                    profiles.cancel_release(CancelReleaseRequest { name, etag, force: session.force() }),
                    profile,
                    "cancelled"
                );
            }
            Self::Move { name, server, live, how } => move_to(session, &name, &server, live, how).await?,
            Self::Stop(control) => control.stop(session).await?,
            Self::Start(control) => control.start(session).await?,
            Self::Restart(control) => control.restart(session).await?,
            Self::AcceptVolume { control, mount } => control.accept_volume(session, mount).await?,
            Self::LibvirtXml { name } => libvirt::print(session, &name).await?,
        }
        Ok(())
    }
}

async fn deploy(session: &Session, name: &str, server: Option<&str>, how: Binding) -> Result<(), Failure> {
    let name = full(ResourceKind::Profile, name);
    // A director that is to choose the server may refuse for another reason first.
    if session.options.if_needed
        && let Some(binding) = get(session, &name, false).await?.binding
    {
        let result = format!("profile '{}' is already deployed on server '{}'", short(&name), short(&binding.server));
        return Err(Failure::AlreadyDone(result));
    }
    let (server, etag) = (server.map(|server| full(ResourceKind::Server, server)), how.precondition.etag());
    let mut response = send!(
        session,
        profiles.deploy_profile(DeployProfileRequest {
            name: name.clone(),
            server: server.clone().unwrap_or_default(),
            etag
        })
    );
    let chosen = || Some(response.profile.as_ref()?.binding.as_ref()?.server.clone());
    let goal = Goal::On(server.or_else(chosen).unwrap_or_default());
    if how.no_wait {
        task::mention(response.outcome.as_ref());
    } else if !session.dry_run() {
        let task = response.outcome.as_ref().map(|outcome| outcome.task.as_str()).filter(|task| !task.is_empty());
        response.profile =
            Some(settle(session, &name, Change::Deployment { task }, &goal, response.outcome.as_ref()).await?);
    }
    session.print_changed(&response, response.profile.as_ref(), response.outcome.as_ref(), "deployed");
    Ok(())
}

async fn undeploy(session: &Session, name: &str, how: Binding) -> Result<(), Failure> {
    let (name, etag) = (full(ResourceKind::Profile, name), how.precondition.etag());
    let mut response =
        send!(session, profiles.undeploy_profile(UndeployProfileRequest { name, etag, force: session.force() }));
    let is_done =
        follow_release(session, how.no_wait, &Goal::Nowhere, &mut response.profile, &mut response.outcome).await?;
    let done = if is_done { "undeployed" } else { "undeployment recorded" };
    session.print_changed(&response, response.profile.as_ref(), response.outcome.as_ref(), done);
    Ok(())
}

async fn move_to(session: &Session, name: &str, server: &str, live: bool, how: Binding) -> Result<(), Failure> {
    let (name, server) = (full(ResourceKind::Profile, name), full(ResourceKind::Server, server));
    let (goal, etag) = (Goal::On(server.clone()), how.precondition.etag());
    let mut response =
        send!(session, profiles.move_profile(MoveProfileRequest { name, server, live, etag, force: session.force() }));
    if live {
        return live_move::follow(session, response, how.no_wait).await;
    }
    let is_done = follow_release(session, how.no_wait, &goal, &mut response.profile, &mut response.outcome).await?;
    let done = if is_done { "moved" } else { "move recorded" };
    session.print_changed(&response, response.profile.as_ref(), response.outcome.as_ref(), done);
    Ok(())
}

/// Waits for a move or undeployment and updates its response. Returns false if it is pending or in progress.
async fn follow_release(
    session: &Session,
    no_wait: bool,
    goal: &Goal,
    profile: &mut Option<v1::Profile>,
    outcome: &mut Option<v1::Outcome>,
) -> Result<bool, Failure> {
    let (Some(profile), Some(outcome)) = (profile, outcome.as_mut().filter(|it| !it.validate_only)) else {
        return Ok(true);
    };
    let blockers = || outcome.disruptions.iter().filter(|it| it.blocking);
    if no_wait {
        if outcome.pending {
            note!("warning: {}", pending_text(profile, blockers()));
        }
        task::mention(Some(outcome));
        return Ok(!outcome.pending && !profile.last_move.as_ref().is_some_and(is_unfinished));
    }
    blockers().for_each(|it| note!("waiting: {}", it.text));
    *profile = settle(session, &profile.name, Change::release_of(profile), goal, Some(outcome)).await?;
    mark_done(outcome);
    Ok(true)
}

fn server_state(profile: &v1::Profile) -> String {
    server::state(profile.binding.as_ref().map(v1::Binding::server_state).unwrap_or_default())
}

impl Readable for v1::Profile {
    const HEADINGS: &'static [&'static str] =
        &["NAME", "TEMPLATE", "SERVER", "VNICS", "VHBAS", "AGE", "SERVER STATE", "APPLICATION"];

    fn row(&self, now: SystemTime) -> Vec<String> {
        vec![
            short(&self.name),
            short(&self.template),
            binding(self),
            self.vnics.len().to_string(),
            self.vhbas.len().to_string(),
            age(self.create_time.as_ref(), now),
            server_state(self),
            state_summary(self),
        ]
    }

    fn facts(&self, now: SystemTime) -> Vec<(&'static str, String)> {
        let mut facts =
            vec![("name", short(&self.name)), ("template", short(&self.template)), ("server", binding(self))];
        facts.extend((!self.local_name.is_empty()).then(|| ("name on servers", self.local_name.clone())));
        facts.extend(self.binding.as_ref().map(|_| ("server state", server_state(self))));
        let origins: Vec<String> = self.binding.iter().flat_map(|it| &it.displaced_from).map(|it| short(it)).collect();
        facts.extend((!origins.is_empty()).then(|| ("displaced from", origins.join(", "))));
        facts.extend(self.binding.iter().flat_map(|it| &it.blockers).map(|it| ("WAITING", it.text.clone())));
        facts.extend(live_move::of(self).map(|it| ("live move", live_move::state(it))));
        facts.extend(super::adapter::shared_disks(self).map(|text| ("SHARED", text)));
        facts.extend(setting_facts(self));
        facts.extend(self.application.as_ref().map(|_| ("application", profile_state(self))));
        facts.extend(self.outage.as_ref().map(|outage| ("OUTAGE", outage.text.clone())));
        if self.stopped {
            facts.push(("stopped", format!("until you run `twinrail profile start {}`", short(&self.name))));
        }
        facts.extend(self.application.iter().flat_map(settings::status_facts));
        if let Some(record) = &self.last_move {
            facts.push(("last move", format!("{}, began {}", summary(record), time(record.begin_time.as_ref()))));
            facts.extend(record.failure.as_ref().map(|failure| ("move cause", failure.text.clone())));
            facts.extend(record.problem.as_ref().map(|it| ("move problem", it.text.clone())));
        }
        facts.extend(description_fact(&self.description));
        facts.extend(stamp_facts(self.create_time.as_ref(), self.update_time.as_ref(), &self.etag, now));
        facts
    }

    fn parts(&self, _now: SystemTime) -> Vec<(&'static str, Table)> {
        let vnics = self.vnics.iter().map(|(name, vnic)| vnic_row(name.clone(), vnic));
        let vhbas = self.vhbas.iter().map(|(name, vhba)| vhba_row(name.clone(), vhba));
        let mut parts = Vec::new();
        if !self.vnics.is_empty() {
            parts.push(("vNICs", table(v1::Vnic::HEADINGS, vnics)));
        }
        if !self.vhbas.is_empty() {
            parts.push(("vHBAs", table(v1::Vhba::HEADINGS, vhbas)));
        }
        parts.extend(mount_part(&self.mounts, self.application.as_ref().map_or("", |it| &it.mount_directory)));
        parts.extend(self.application.as_ref().and_then(step_part));
        parts.extend(self.last_move.as_ref().and_then(step_table).map(|it| ("steps of the last move", it)));
        parts
    }
}
