//! The client subcommands of `director`.

use std::time::SystemTime;

use clap::{Args, Subcommand, ValueEnum};
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::json::to_json;
use twinrail_proto::grpc::v1;

use super::cluster::uplink_table;
use super::description::{DescriptionOption, description_fact};
use super::drain::{before, until_empty};
use super::grace::confirmation_fact;
use super::verbs::{Change, Content, Create, Resource, ResourceCommands, Spelling, Verb, present};
use super::{stamp_facts, task};
use crate::bandwidth::{Speed, rail_facts};
use crate::failure::Failure;
use crate::output::{Readable, print_json, render, say, table};
use crate::session::{Session, act, change, send};
use crate::spec::{edit_map, label};
use crate::text::{age, full, full_or_nothing, labels, or_nothing, short, word};
use crate::{Format, Precondition};

#[derive(Subcommand, Debug)]
pub enum DirectorCommand {
    #[command(flatten)]
    Standard(Verb<v1::Director>),
    /// Move all adapters and the leadership off a director for maintenance.
    ///
    /// The command waits until the director is empty. The director receives no adapters until you resume it.
    /// If bandwidth guarantees do not fit on the other directors, the command fails unless you pass --force.
    Drain {
        /// Name of the director.
        name: String,
        /// Return as soon as the request is committed.
        #[arg(long)]
        no_wait: bool,
        #[command(flatten)]
        precondition: Precondition,
    },
    /// Return a drained director to service.
    ///
    /// Adapters do not move back automatically; use `twinrail cluster rebalance`.
    Resume {
        /// Name of the director.
        name: String,
        #[command(flatten)]
        precondition: Precondition,
    },
    /// Confirm that an unreachable director is powered off.
    ///
    /// Moves and `director remove` then stop waiting for its quorum grace. Check the machine first: if it is only cut
    /// off, a profile can run on two servers. The confirmation is audited, and ends when the director returns. With
    /// --force, a reachable director is accepted, which is safe if it was restarted since it last had a quorum.
    ConfirmOff {
        /// Name of the director.
        name: String,
    },
    /// List the devices of a director's machine that could be uplinks.
    Ports {
        /// Name of the director.
        name: String,
    },
    /// Transfer the Raft leadership to another director.
    TransferLeadership {
        /// Name of the new leader [default: chosen by the cluster]
        name: Option<String>,
    },
}

impl ResourceCommands for v1::Director {
    type Create = NewDirector;
    type Update = Change<DirectorContent>;
    const CREATE: Spelling = Spelling { verb: "add", done: "added" };
    const DELETE: Spelling = Spelling { verb: "remove", done: "removed" };
    const NOUN: &str = "director";
    const ABOUT_LIST: &str = "List directors";
    const ABOUT_CREATE: &str = "Add a director to the cluster\n\n\
        Run this before you start the new director with `join = true`. It becomes a voter once it has caught up with \
        the leader.";
    const ABOUT_UPDATE: &str = "Change a director's role, addresses, labels or rail speed";
    const ABOUT_RENAME: &str = "Rename a director\n\n\
        Drain the director first. Its process restarts automatically.";
    const ABOUT_DELETE: &str = "Remove a director from the cluster\n\n\
        Drain the director first.";

    /// The leader answers only when the director's lease has ended.
    async fn run_delete(session: &Session, name: String, etag: String) -> Result<(), Failure> {
        session.set_timeout(session.lease_timeout().await);
        Self::delete(session, name, etag).await
    }

    /// Uplink states are not part of the director resource. In JSON, they are available from `cluster show`.
    async fn after_show(&self, session: &Session) -> Result<(), Failure> {
        if session.format() == Format::Table {
            let request = session.ask(v1::GetClusterRequest::default());
            let cluster = session.cluster().get_cluster(request).await?.into_inner();
            let status = cluster.directors.iter().find(|it| it.director == self.name);
            if let Some(uplinks) = status.and_then(uplink_table) {
                say(format_args!("\nuplinks\n{}", render(&uplinks)));
            }
        }
        Ok(())
    }
}

#[derive(Args, Debug)]
pub struct NewDirector {
    /// Numeric ID, as in the director's configuration file. IDs cannot be reused.
    #[arg(long)]
    id: u64,
    #[command(flatten)]
    content: DirectorContent,
}

impl Create<v1::Director> for NewDirector {
    async fn build(self, _session: &Session) -> Result<v1::Director, Failure> {
        let mut director = v1::Director { id: self.id, role: v1::DirectorRole::Active.into(), ..Default::default() };
        self.content.write_into(&mut director)?;
        Ok(director)
    }
}

#[derive(Args, Debug)]
pub struct DirectorContent {
    /// Role of the director [default for a new director: active]
    #[arg(long)]
    role: Option<Role>,
    /// IP address on rail A.
    #[arg(long, value_name = "IP")]
    rail_a: Option<String>,
    /// IP address on rail B.
    #[arg(long, value_name = "IP")]
    rail_b: Option<String>,
    /// Address at which clients reach the director's API.
    #[arg(long, value_name = "HOST:PORT")]
    api: Option<String>,
    /// Speed of one rail for QoS, such as 25Gbps, or `auto` to read it from the devices.
    #[arg(long, value_name = "RATE")]
    rail_speed: Option<Speed>,
    /// Server that runs on the same machine. `director init` and `director join` set it with --beside-server.
    #[arg(long, value_name = "NAME")]
    server: Option<String>,
    /// No server runs on the same machine.
    #[arg(long, conflicts_with = "server")]
    no_server: bool,
    /// Set a label (repeatable), by which `twinrail cluster what-if` can select the director.
    #[arg(long, value_name = "KEY=VALUE", value_parser = label)]
    label: Vec<(String, String)>,
    /// Remove a label (repeatable).
    #[arg(long, value_name = "KEY")]
    remove_label: Vec<String>,
    #[command(flatten)]
    description: DescriptionOption,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Role {
    /// Serves adapters.
    Active,
    /// Serves adapters only after a failover.
    Spare,
    /// Votes but serves no adapters.
    Witness,
}

impl Content for DirectorContent {
    type Message = v1::Director;

    fn write_into(self, director: &mut v1::Director) -> Result<(), Failure> {
        let Self { role, rail_a, rail_b, api, rail_speed, server, no_server, label, remove_label, description } = self;
        if no_server || server.is_some() {
            director.server = full_or_nothing(ResourceKind::Server, server.as_deref());
        }
        description.write_into(&mut director.description);
        director.rail_mbps = rail_speed.map_or(director.rail_mbps, |it| it.0);
        if let Some(role) = role {
            director.set_role(match role {
                Role::Active => v1::DirectorRole::Active,
                Role::Spare => v1::DirectorRole::Spare,
                Role::Witness => v1::DirectorRole::Witness,
            });
        }
        let rails = director.rails.get_or_insert_default();
        rails.a = rail_a.unwrap_or_else(|| std::mem::take(&mut rails.a));
        rails.b = rail_b.unwrap_or_else(|| std::mem::take(&mut rails.b));
        director.api_address = api.unwrap_or_else(|| std::mem::take(&mut director.api_address));
        edit_map("label", &mut director.labels, &label, &remove_label)
    }
}

impl DirectorCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Self::Standard(verb) => verb.run(session).await?,
            Self::Drain { name, no_wait, precondition } => drain(session, &name, no_wait, precondition).await?,
            Self::Resume { name, precondition } => {
                let (name, etag) = (full(ResourceKind::Director, &name), precondition.etag());
                change!(session, directors.resume_director(ResumeDirectorRequest { name, etag }), director, "resumed");
            }
            Self::ConfirmOff { name } => {
                let name = full(ResourceKind::Director, &name);
                let force = session.force();
                act!(
                    session,
                    directors.confirm_director_off(ConfirmDirectorOffRequest { name, force }),
                    "confirmed off"
                );
            }
            Self::Ports { name } => ports(session, &name).await?,
            Self::TransferLeadership { name } => {
                let name = full_or_nothing(ResourceKind::Director, name.as_deref());
                act!(
                    session,
                    directors.transfer_leadership(TransferLeadershipRequest { name }),
                    "leadership transferred"
                );
            }
        }
        Ok(())
    }
}

async fn ports(session: &Session, name: &str) -> Result<(), Failure> {
    let request = v1::ListDirectorPortsRequest { name: full(ResourceKind::Director, name) };
    let response = session.directors().list_director_ports(session.ask(request)).await?.into_inner();
    let row = |network: &str, port: &v1::list_director_ports_response::Port| {
        vec![port.port.clone(), network.to_owned(), if port.up { "up" } else { "down" }.to_owned()]
    };
    let lan_rows = response.lan_ports.iter().map(|port| row("LAN", port));
    let san_rows = response.san_ports.iter().map(|port| row("SAN", port));
    match session.format() {
        Format::Json => print_json(&to_json(&response)),
        Format::Table => say(render(&table(&["PORT", "FOR", "STATE"], lan_rows.chain(san_rows)))),
    }
    Ok(())
}

async fn drain(session: &Session, name: &str, no_wait: bool, precondition: Precondition) -> Result<(), Failure> {
    let director = full(ResourceKind::Director, name);
    let before = before(session, &director).await?;
    let (etag, force) = (precondition.etag(), session.force());
    let mut response =
        send!(session, directors.drain_director(DrainDirectorRequest { name: director.clone(), etag, force }));
    let outcome = response.outcome.clone().unwrap_or_default();
    if no_wait && !session.dry_run() {
        task::mention(Some(&outcome));
    } else if !session.dry_run() {
        let task = Some(outcome.task.as_str()).filter(|task| !task.is_empty());
        let result = until_empty(session, &director, before, task).await;
        result.map_err(|failure| task::mention_in(failure, Some(&outcome)))?;
        response.director = Some(present(session, name).await?);
    }
    let done = if no_wait { "drain recorded" } else { "drained" };
    session.print_changed(&response, response.director.as_ref(), response.outcome.as_ref(), done);
    Ok(())
}

impl Readable for v1::Director {
    const HEADINGS: &'static [&'static str] =
        &["NAME", "ID", "ROLE", "STATE", "RAIL A", "RAIL B", "API", "AGE", "VERSION"];

    fn row(&self, now: SystemTime) -> Vec<String> {
        let rails = self.rails.clone().unwrap_or_default();
        vec![
            short(&self.name),
            self.id.to_string(),
            word(self.role().as_str_name(), "DIRECTOR_ROLE_"),
            word(self.admin_state().as_str_name(), "ADMIN_STATE_"),
            rails.a,
            rails.b,
            self.api_address.clone(),
            age(self.create_time.as_ref(), now),
            or_nothing(&self.version),
        ]
    }

    fn facts(&self, now: SystemTime) -> Vec<(&'static str, String)> {
        let rails = self.rails.clone().unwrap_or_default();
        let mut facts = vec![
            ("name", short(&self.name)),
            ("id", self.id.to_string()),
            ("role", word(self.role().as_str_name(), "DIRECTOR_ROLE_")),
            ("state", word(self.admin_state().as_str_name(), "ADMIN_STATE_")),
            ("rail A", rails.a),
            ("rail B", rails.b),
            ("API", self.api_address.clone()),
            ("store", or_nothing(&self.store_id)),
            ("version", or_nothing(&self.version)),
        ];
        facts.extend((!self.server.is_empty()).then(|| ("beside server", short(&self.server))));
        facts.extend((!self.labels.is_empty()).then(|| ("labels", labels(&self.labels))));
        facts.extend(rail_facts(self.bandwidth, self.rail_mbps));
        facts.extend(confirmation_fact(self.confirmed_off));
        facts.extend(self.problems.iter().map(|it| ("problem", it.clone())));
        facts.extend(description_fact(&self.description));
        facts.extend(stamp_facts(self.create_time.as_ref(), self.update_time.as_ref(), &self.etag, now));
        facts
    }
}
