//! The client subcommands of `server`.

use std::time::{Duration, SystemTime};

use clap::{Args, Subcommand};
use comfy_table::Table;
use tokio::time::{Instant, sleep};
use twinrail_proto::domain::{Memory, ResourceKind};
use twinrail_proto::grpc::update::changes;
use twinrail_proto::grpc::v1;

use super::description::{DescriptionOption, description_fact};
use super::diskless::DisklessCommand;
use super::evacuate::{Evacuate, Refill};
use super::grace::confirmation_fact;
use super::verbs::{self, Content, ResourceCommands, Update, Verb};
use super::{path_quality, stamp_facts};
use crate::Precondition;
use crate::bandwidth::{Speed, rail_facts};
use crate::failure::Failure;
use crate::output::{Readable, table};
use crate::session::{PAGE_SIZE, Session, act, change, send, submit};
use crate::spec::{edit_map, label};
use crate::text::{NOTHING, age, full, labels, or_nothing, short, word, yes};

/// Time allowed for a running agent to reconnect after a rename.
const ATTACHES_WITHIN: Duration = Duration::from_secs(2);
const LOOK_AGAIN: Duration = Duration::from_millis(100);

#[derive(Subcommand, Debug)]
pub enum ServerCommand {
    #[command(flatten)]
    Standard(Verb<v1::Server>),
    /// Move all profiles off a server, for maintenance.
    ///
    /// Each profile moves as with `twinrail profile move`, and the command waits for all of them. If any profile does
    /// not fit on its target, nothing moves. A blocked move stays pending unless you pass --force. An evacuated shared
    /// spare takes no profiles until you run `twinrail server refill`.
    Evacuate(Evacuate),
    /// Move back the profiles that a takeover or an evacuation took from a server.
    ///
    /// Each profile moves as with `twinrail profile move`, so its service is stopped and started again. If any profile
    /// does not fit, nothing moves. A profile that you have moved elsewhere since then stays where it is.
    Refill(Refill),
    /// Confirm that a silent server is powered off.
    ///
    /// Its profiles with disks or services can then leave, and do not wait for the quorum grace of an unreachable
    /// director. Check the machine first: if it is only cut off, its unwritten data is lost, and a profile can run on
    /// two servers. The confirmation is audited, and ends when the server returns.
    ConfirmOff {
        /// Name of the server.
        name: String,
    },
    #[command(flatten)]
    Diskless(DisklessCommand),
}

impl ServerCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), Failure> {
        match self {
            Self::Standard(command) => command.run(session).await,
            Self::Diskless(command) => command.run(session).await,
            Self::Evacuate(command) => command.run(session).await,
            Self::Refill(command) => command.run(session).await,
            Self::ConfirmOff { name } => {
                let name = full(ResourceKind::Server, &name);
                act!(session, servers.confirm_server_off(ConfirmServerOffRequest { name }), "confirmed off");
                Ok(())
            }
        }
    }
}

impl ResourceCommands for v1::Server {
    type Create = ServerContent;
    type Update = ServerChange;
    const NOUN: &str = "server";
    const ABOUT_LIST: &str = "List servers";
    const ABOUT_CREATE: &str = "Register a server before its agent first connects";
    const ABOUT_UPDATE: &str = "Change a server's settings, or prepare to replace its machine";
    const ABOUT_RENAME: &str = "Rename a server\n\n\
        The agent's configuration file may keep the old name.";
    const ABOUT_DELETE: &str = "Delete a server that has no profiles\n\n\
        Afterwards, stop its agent and run `twinrail server leave` on the machine.";

    async fn after_rename(session: &Session, new_name: &str) -> Result<(), Failure> {
        if !session.dry_run() {
            attached_again(session, new_name).await?.problems.iter().for_each(|it| note!("{it}"));
        }
        Ok(())
    }

    async fn run_delete(session: &Session, name: String, etag: String) -> Result<(), Failure> {
        let runs = !session.dry_run() && answers(session, &name).await?;
        let has_joined = runs && !verbs::present::<Self>(session, &name).await?.key.is_empty();
        let response = send!(session, servers.delete_server(DeleteServerRequest { name, etag }));
        if has_joined {
            note!(
                "the agent is still running and will be rejected; stop it and run `twinrail server leave` on the server"
            );
        } else if runs {
            note!(
                "the agent is still running and will register the server again when it reconnects; stop it and \
                 run `twinrail server leave` on the server"
            );
        }
        session.print_done(&response, response.outcome.as_ref(), "deleted");
        Ok(())
    }
}

#[derive(Args, Debug)]
pub struct ServerChange {
    #[command(flatten)]
    content: ServerContent,
    /// Allow a replacement machine to use this server's name. The current machine is rejected from then on, and its key
    /// is revoked.
    #[arg(long)]
    forget_machine: bool,
    #[command(flatten)]
    precondition: Precondition,
}

#[derive(Args, Debug, Default, PartialEq)]
pub struct ServerContent {
    /// Mark the server as a hot spare. Profiles can be moved to a spare, but not deployed on it.
    #[arg(long, num_args = 0..=1, default_missing_value = "true")]
    spare: Option<bool>,
    /// Let the server run its own profiles, and take those of other servers while it has room. Replaces --spare.
    #[arg(long, num_args = 0..=1, default_missing_value = "true")]
    shared_spare: Option<bool>,
    /// Begin planned work: the server's own problems raise no alert, and the cluster does not choose it as a spare.
    #[arg(long)]
    maintenance: bool,
    /// End the maintenance.
    #[arg(long, conflicts_with = "maintenance")]
    no_maintenance: bool,
    /// Maximum number of adapters on the server [default for a new server: 256]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    max_adapters: Option<u32>,
    /// Set a label (repeatable). A spare takes over only the profiles whose --spare-label values it has.
    #[arg(long, value_name = "KEY=VALUE", value_parser = label)]
    label: Vec<(String, String)>,
    /// Remove a label (repeatable).
    #[arg(long, value_name = "KEY")]
    remove_label: Vec<String>,
    /// Speed of one rail for QoS, such as 25Gbps, or `auto` to read it from the devices.
    #[arg(long, value_name = "RATE")]
    rail_speed: Option<Speed>,
    #[command(flatten)]
    description: DescriptionOption,
}

impl Content for ServerContent {
    type Message = v1::Server;

    fn write_into(self, server: &mut v1::Server) -> Result<(), Failure> {
        let Self {
            spare,
            shared_spare,
            maintenance,
            no_maintenance,
            max_adapters,
            label,
            remove_label,
            rail_speed,
            description,
        } = self;
        description.write_into(&mut server.description);
        server.rail_mbps = rail_speed.map_or(server.rail_mbps, |it| it.0);
        server.spare = spare.unwrap_or(server.spare && shared_spare != Some(true));
        server.shared_spare = shared_spare.unwrap_or(server.shared_spare && spare != Some(true));
        server.maintenance = (server.maintenance || maintenance) && !no_maintenance;
        server.max_adapters = max_adapters.unwrap_or(server.max_adapters);
        edit_map("label", &mut server.labels, &label, &remove_label)
    }
}

impl Update for ServerChange {
    async fn run(self, session: &Session, name: &str) -> Result<(), Failure> {
        let Self { content, forget_machine, precondition } = self;
        let mut etag = precondition.etag();
        if !forget_machine {
            let response = update(session, name, content, etag, session.request_id().to_owned()).await?;
            session.print_changed(&response, response.server.as_ref(), response.outcome.as_ref(), "updated");
            return Ok(());
        }
        if content != ServerContent::default() {
            // This is a separate write, so it needs its own request ID.
            let request_id = format!("{}/content", session.request_id());
            let response = update(session, name, content, etag, request_id).await?;
            etag = response.server.filter(|_| !session.dry_run()).map(|it| it.etag).unwrap_or_default();
        }
        let name = full(ResourceKind::Server, name);
        change!(
            session,
            servers.forget_machine(ForgetMachineRequest { name, etag, force: session.force() }),
            server,
            "updated"
        );
        Ok(())
    }
}

/// If `etag` is empty, uses the etag of the server as read.
async fn update(
    session: &Session,
    name: &str,
    content: ServerContent,
    etag: String,
    request_id: String,
) -> Result<v1::UpdateServerResponse, Failure> {
    let present: v1::Server = verbs::present(session, name).await?;
    let mut server = present.clone();
    content.write_into(&mut server)?;
    let update_mask = Some(changes(&present, &server));
    if !etag.is_empty() {
        server.etag = etag;
    }
    let (validate_only, force) = (session.dry_run(), session.force());
    let request = v1::UpdateServerRequest { server: Some(server), update_mask, request_id, validate_only, force };
    submit!(session, servers.update_server(request))
}

/// Waits briefly for a renamed server's agent to reconnect, and returns the server.
async fn attached_again(session: &Session, name: &str) -> Result<v1::Server, Failure> {
    let end = Instant::now() + ATTACHES_WITHIN;
    loop {
        let there = answers(session, &full(ResourceKind::Server, name)).await?;
        let server: v1::Server = verbs::present(session, name).await?;
        if there || server.machine_id.is_empty() || Instant::now() >= end {
            return Ok(server);
        }
        sleep(LOOK_AGAIN).await;
    }
}

/// Whether the responding director has a working path to the server.
async fn answers(session: &Session, name: &str) -> Result<bool, Failure> {
    let request = v1::ListPathsRequest { peer: name.to_owned(), page_size: PAGE_SIZE, ..Default::default() };
    let paths = session.cluster().list_paths(session.ask(request)).await?.into_inner().paths;
    Ok(paths.iter().any(|it| it.up))
}

fn rails(server: &v1::Server) -> (String, String) {
    let none = || (NOTHING.to_owned(), NOTHING.to_owned());
    server.rails.as_ref().map_or_else(none, |rails| (rails.a.clone(), rails.b.clone()))
}

fn spare(server: &v1::Server) -> String {
    match (server.shared_spare, server.evacuated) {
        (true, true) => "shared, EVACUATED".to_owned(),
        (true, false) => "shared".to_owned(),
        (false, _) => yes(server.spare),
    }
}

fn state_with_maintenance(server: &v1::Server) -> String {
    match server.state() {
        known if !server.maintenance => state(known),
        v1::ServerState::Unspecified => "MAINTENANCE".to_owned(),
        known => state(known) + ", MAINTENANCE",
    }
}

fn memory(server: &v1::Server) -> Option<String> {
    let (declared, offered) = (Memory::roughly(server.declared_memory_bytes), Memory::roughly(server.memory_bytes));
    (server.memory_bytes > 0).then(|| format!("{offered} for profiles, which declare {declared}"))
}

impl Readable for v1::Server {
    const HEADINGS: &'static [&'static str] =
        &["NAME", "RAIL A", "RAIL B", "SPARE", "MAX ADAPTERS", "AGE", "STATE", "PATHS", "VERSION"];

    fn row(&self, now: SystemTime) -> Vec<String> {
        let (a, b) = rails(self);
        let age = age(self.create_time.as_ref(), now);
        vec![
            short(&self.name),
            a,
            b,
            spare(self),
            self.max_adapters.to_string(),
            age,
            state_with_maintenance(self),
            paths(&self.paths),
            or_nothing(&self.version),
        ]
    }

    fn facts(&self, now: SystemTime) -> Vec<(&'static str, String)> {
        let (a, b) = rails(self);
        let mut facts = vec![
            ("name", short(&self.name)),
            ("state", state_with_maintenance(self)),
            ("machine", or_nothing(&self.machine_id)),
            ("rail A", a),
            ("rail B", b),
            ("spare", spare(self)),
            ("max adapters", self.max_adapters.to_string()),
            ("version", or_nothing(&self.version)),
        ];
        facts.extend(memory(self).map(|text| ("memory", text)));
        facts.extend((!self.labels.is_empty()).then(|| ("labels", labels(&self.labels))));
        facts.extend((!self.applications.is_empty()).then(|| ("applications", self.applications.join(", "))));
        facts.extend((!self.key.is_empty()).then(|| ("key", self.key.clone())));
        facts.extend(rail_facts(self.bandwidth, self.rail_mbps));
        facts.extend((!self.watchdog.is_empty()).then(|| ("watchdog", self.watchdog.clone())));
        facts.extend(confirmation_fact(self.confirmed_off));
        facts.extend(self.problems.iter().map(|it| ("problem", it.clone())));
        facts.extend(description_fact(&self.description));
        facts.extend(stamp_facts(self.create_time.as_ref(), self.update_time.as_ref(), &self.etag, now));
        facts
    }

    fn parts(&self, _now: SystemTime) -> Vec<(&'static str, Table)> {
        let row = |both: &[v1::ServerPath]| {
            let on = |rail| match both.iter().find(|path| path.rail() == rail && path.up) {
                Some(path) => path_quality::state(path.quality.as_ref()),
                None => "DOWN".to_owned(),
            };
            vec![short(&both[0].director), on(v1::Rail::A), on(v1::Rail::B)]
        };
        let rows = self.paths.chunk_by(|one, other| one.director == other.director).map(row);
        Vec::from_iter((!self.paths.is_empty()).then(|| ("paths", table(&["DIRECTOR", "RAIL A", "RAIL B"], rows))))
    }
}

/// States that need attention are in capitals.
pub fn state(state: v1::ServerState) -> String {
    let name = word(state.as_str_name(), "SERVER_STATE_");
    match state {
        v1::ServerState::Unspecified => NOTHING.to_owned(),
        v1::ServerState::Unclaimed | v1::ServerState::Online => name,
        v1::ServerState::Degraded | v1::ServerState::Offline => name.to_uppercase(),
    }
}

/// `5/6 up`
pub fn paths(paths: &[v1::ServerPath]) -> String {
    match paths.iter().filter(|it| it.up).count() {
        _ if paths.is_empty() => NOTHING.to_owned(),
        0 => "none up".to_owned(),
        up => format!("{up}/{} up", paths.len()),
    }
}
