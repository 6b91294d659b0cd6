//! `profile`: sets of adapters that are deployed and moved together.

use std::time::SystemTime;

use clap::{Args, Subcommand};
use comfy_table::Table;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::v1;

use super::settle::{Goal, binding, get, pending_text, settle};
use super::vhba::{VhbaWords, vhba_row};
use super::vnic::{VnicWords, vnic_row};
use super::{server, stamp_facts};
use crate::Precondition;
use crate::failure::Failure;
use crate::output::{Readable, table};
use crate::session::{Session, act, change, list_all, send};
use crate::spec::{by_name, each};
use crate::text::{age, full, full_or_nothing, short};

#[derive(Subcommand, Debug)]
pub enum ProfileCommand {
    /// List profiles.
    List {
        /// List only the profiles deployed on this server.
        #[arg(long)]
        server: Option<String>,
    },
    /// Show a profile and its adapters.
    Show {
        /// Name of the profile.
        name: String,
    },
    /// Create a profile and allocate its MAC addresses and WWNs.
    Create {
        /// Name of the new profile.
        name: String,
        /// Template to create the profile from.
        #[arg(long)]
        template: Option<String>,
        #[command(flatten)]
        adapters: Adapters,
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
    Delete {
        /// Name of the profile.
        name: String,
        #[command(flatten)]
        precondition: Precondition,
    },
    /// Deploy a profile on a server and wait until its adapters are ready.
    Deploy {
        /// Name of the profile.
        name: String,
        /// Server to deploy the profile on. It must not be a spare.
        #[arg(long)]
        server: String,
        #[command(flatten)]
        how: Binding,
    },
    /// Remove a profile from its server and wait until the server has released it.
    ///
    /// The profile keeps its MAC addresses and WWNs. While one of its disks is in use, the undeployment stays pending
    /// unless you pass --force.
    Undeploy {
        /// Name of the profile.
        name: String,
        #[command(flatten)]
        how: Binding,
    },
    /// Cancel a pending move or undeployment.
    ///
    /// The profile stays on its current server.
    Cancel {
        /// Name of the profile.
        name: String,
        #[command(flatten)]
        precondition: Precondition,
    },
    /// Move a profile to another server and wait until its adapters are ready.
    ///
    /// The profile keeps its MAC addresses and WWNs. While one of its disks is in use or the target server cannot run
    /// it, the move stays pending unless you pass --force.
    Move {
        /// Name of the profile.
        name: String,
        /// Server to move the profile to. It may be a spare.
        #[arg(long)]
        server: String,
        #[command(flatten)]
        how: Binding,
    },
}

#[derive(Args, Debug)]
pub struct Adapters {
    /// Add a vNIC, as NAME,lan=LAN,mac-pool=POOL (repeatable).
    ///
    /// The vNIC is in addition to those of the template. For a fixed address, replace mac-pool with mac=MAC. Optional
    /// keys: vlan=ID or trunk=ID+ID, mtu=BYTES, qos=POLICY, allow-macs=MAC+MAC or allow-macs=any.
    #[arg(long)]
    vnic: Vec<VnicWords>,
    /// Add a vHBA, as NAME,san=SAN,wwn-pool=POOL (repeatable).
    ///
    /// The vHBA is in addition to those of the template. For fixed WWNs, replace wwn-pool with wwpn=WWN,wwnn=WWN.
    /// Optional keys: luns=LUN+LUN, boot-lun=LUN, qos=POLICY.
    #[arg(long)]
    vhba: Vec<VhbaWords>,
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
            Self::Create { name, template, adapters } => create(session, name, template.as_deref(), &adapters).await?,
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
            Self::Deploy { name, server, how } => deploy(session, &name, &server, how).await?,
            Self::Undeploy { name, how } => undeploy(session, &name, how).await?,
            Self::Cancel { name, precondition } => {
                let (name, etag) = (full(ResourceKind::Profile, &name), precondition.etag());
                change!(session, profiles.cancel_release(CancelReleaseRequest { name, etag }), profile, "cancelled");
            }
            Self::Move { name, server, how } => move_to(session, &name, &server, how).await?,
        }
        Ok(())
    }
}

async fn create(session: &Session, name: String, template: Option<&str>, adapters: &Adapters) -> Result<(), Failure> {
    let (vnics, vhbas) = (each(&adapters.vnic, VnicWords::vnic)?, each(&adapters.vhba, VhbaWords::vhba)?);
    let (vnics, vhbas) = (by_name("--vnic", vnics)?, by_name("--vhba", vhbas)?);
    let template = full_or_nothing(ResourceKind::Template, template);
    let request = v1::CreateProfileRequest {
        profile_id: name,
        profile: Some(v1::Profile { template, vnics, vhbas, ..Default::default() }),
        request_id: session.request_id().to_owned(),
        validate_only: session.dry_run(),
        ..Default::default()
    };
    let response = session.profiles().create_profile(session.ask(request)).await?.into_inner();
    session.print_changed(&response, response.profile.as_ref(), response.outcome.as_ref(), "created");
    Ok(())
}

async fn deploy(session: &Session, name: &str, server: &str, how: Binding) -> Result<(), Failure> {
    let (name, server) = (full(ResourceKind::Profile, name), full(ResourceKind::Server, server));
    let (goal, etag) = (Goal::On(server.clone()), how.precondition.etag());
    let mut response =
        send!(session, profiles.deploy_profile(DeployProfileRequest { name: name.clone(), server, etag }));
    if !how.no_wait && !session.dry_run() {
        response.profile = Some(settle(session, &name, &goal).await?);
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

async fn move_to(session: &Session, name: &str, server: &str, how: Binding) -> Result<(), Failure> {
    let (name, server) = (full(ResourceKind::Profile, name), full(ResourceKind::Server, server));
    let (goal, etag) = (Goal::On(server.clone()), how.precondition.etag());
    let mut response =
        send!(session, profiles.move_profile(MoveProfileRequest { name, server, etag, force: session.force() }));
    let is_done = follow_release(session, how.no_wait, &goal, &mut response.profile, &mut response.outcome).await?;
    let done = if is_done { "moved" } else { "move recorded" };
    session.print_changed(&response, response.profile.as_ref(), response.outcome.as_ref(), done);
    Ok(())
}

/// Waits for a move or undeployment and updates its response. Returns false if it is still pending.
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
            eprintln!("warning: {}", pending_text(profile, blockers()));
        }
        return Ok(!outcome.pending);
    }
    blockers().for_each(|it| eprintln!("waiting: {}", it.text));
    *profile = settle(session, &profile.name, goal).await?;
    outcome.disruptions.retain(|it| !it.blocking);
    outcome.pending = false;
    Ok(true)
}

fn server_state(profile: &v1::Profile) -> String {
    server::state(profile.binding.as_ref().map(v1::Binding::server_state).unwrap_or_default())
}

impl Readable for v1::Profile {
    const HEADINGS: &'static [&'static str] = &["NAME", "TEMPLATE", "SERVER", "VNICS", "VHBAS", "AGE", "SERVER STATE"];

    fn row(&self, now: SystemTime) -> Vec<String> {
        vec![
            short(&self.name),
            short(&self.template),
            binding(self),
            self.vnics.len().to_string(),
            self.vhbas.len().to_string(),
            age(self.create_time.as_ref(), now),
            server_state(self),
        ]
    }

    fn facts(&self, now: SystemTime) -> Vec<(&'static str, String)> {
        let mut facts =
            vec![("name", short(&self.name)), ("template", short(&self.template)), ("server", binding(self))];
        facts.extend(self.binding.as_ref().map(|_| ("server state", server_state(self))));
        facts.extend(self.binding.iter().flat_map(|it| &it.blockers).map(|it| ("WAITING", it.text.clone())));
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
        parts
    }
}
