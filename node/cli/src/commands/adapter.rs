//! The verbs that `vnic` and `vhba` share. An adapter is named PROFILE/ADAPTER.

use clap::{Args, Subcommand};
use tonic::Code;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::update::changes;
use twinrail_proto::grpc::v1;

use super::settle::{Change, follow};
use super::verbs::{Content, Create};
use crate::Precondition;
use crate::failure::Failure;
use crate::session::{Session, act, change, list_all, send, submit};
use crate::text::{NOTHING, full, word};

/// The subcommands of `vnic` and `vhba`. `C` has the adapter's settings.
#[derive(Subcommand, Debug)]
pub enum AdapterCommand<C: AdapterOptions> {
    #[command(about = format!("List {}s", C::NOUN))]
    List {
        /// List only the adapters of this profile.
        #[arg(long)]
        profile: Option<String>,
    },
    #[command(about = format!("Show a {}'s settings and status", C::NOUN))]
    Show {
        /// Profile and adapter name.
        #[arg(value_name = "PROFILE/ADAPTER")]
        name: String,
    },
    #[command(about = format!("Add a {} to a profile", C::NOUN))]
    Create(Edit<C>),
    #[command(about = format!("Change the given settings of a {}", C::NOUN))]
    Update(Edit<C>),
    #[command(about = format!("Delete a {} and quarantine its identity", C::NOUN))]
    Delete {
        /// Profile and adapter name.
        #[arg(value_name = "PROFILE/ADAPTER")]
        name: String,
        #[command(flatten)]
        precondition: Precondition,
    },
    #[command(about = format!("Rename a {}", C::NOUN))]
    Rename {
        /// Profile and current adapter name.
        #[arg(value_name = "PROFILE/ADAPTER")]
        name: String,
        /// New adapter name, without the profile. The device on the server keeps its old name until the profile is
        /// moved, or undeployed and deployed again.
        new_name: String,
        #[command(flatten)]
        precondition: Precondition,
    },
    #[command(about = format!("Move a {} to another director", C::NOUN))]
    Move {
        /// Profile and adapter name.
        #[arg(value_name = "PROFILE/ADAPTER")]
        name: String,
        /// Director that becomes the adapter's home.
        #[arg(long, value_name = "DIRECTOR")]
        to: String,
        #[command(flatten)]
        precondition: Precondition,
        /// Wait until the new home serves the adapter.
        #[arg(long)]
        wait: bool,
    },
}

/// The settings of a vNIC or vHBA as command-line options.
pub trait AdapterOptions: Args {
    /// The adapter type's name in help texts.
    const NOUN: &str;
}

/// The arguments of `create` and `update`.
#[derive(Args, Debug)]
pub struct Edit<C: Args> {
    /// Profile and adapter name.
    #[arg(value_name = "PROFILE/ADAPTER")]
    name: String,
    #[command(flatten)]
    content: C,
    #[command(flatten)]
    precondition: Precondition,
    /// Wait until the adapter is ready on its server.
    #[arg(long)]
    wait: bool,
}

/// Number of retries after an etag conflict. Directors also change a profile's etag, when they assign homes.
pub const ATTEMPTS: u32 = 5;

/// Splits `web-1/eth0`, or a full resource name, into the profile's resource name and the adapter's name.
pub fn split(name: &str, collection: &str) -> Result<(String, String), Failure> {
    match name.split('/').collect::<Vec<_>>()[..] {
        [profile, adapter] if !profile.is_empty() && !adapter.is_empty() => {
            Ok((full(ResourceKind::Profile, profile), adapter.to_owned()))
        }
        ["profiles", profile, found, adapter] if found == collection => {
            Ok((full(ResourceKind::Profile, profile), adapter.to_owned()))
        }
        _ => {
            Err(Failure::Usage(format!("invalid adapter name {name:?}; expected PROFILE/ADAPTER, such as web-1/eth0")))
        }
    }
}

macro_rules! adapter_command {
    (
        $run:ident, $Message:ident, $one:ident, $id:ident, $many:ident: $list:ident $ListRequest:ident, $get:ident $GetRequest:ident,
        $create:ident $CreateRequest:ident, $update:ident $UpdateRequest:ident, $delete:ident $DeleteRequest:ident,
        $move:ident $MoveRequest:ident, $rename:ident $RenameRequest:ident $(, $force:ident)?
    ) => {
        pub(crate) async fn $run<C>(command: AdapterCommand<C>, session: &Session) -> Result<(), Failure>
        where
            C: AdapterOptions + Clone + Content<Message = v1::$Message>,
        {
            let mut client = session.$many();
            let collection = stringify!($many);
            let resource =
                |name: &str| split(name, collection).map(|(parent, own)| format!("{parent}/{collection}/{own}"));
            // Follows the change and reads the adapter again. Returns `made` if the profile is not deployed.
            let followed = async |name: &str, made: Option<v1::$Message>, wait| {
                let (parent, name) = (split(name, collection)?.0, resource(name)?);
                if !follow(session, &parent, Change::Adapter(&name), wait).await? {
                    return Ok::<_, Failure>(made);
                }
                let now = session.$many().$get(session.ask(v1::$GetRequest { name, stale_ok: false })).await;
                Ok(now.ok().map(tonic::Response::into_inner).or(made))
            };
            match command {
                AdapterCommand::List { profile } => {
                    let parent = full(ResourceKind::Profile, profile.as_deref().unwrap_or("-"));
                    let stale_ok = session.stale_ok();
                    session.print_list(&list_all!(session, $many.$list($ListRequest { parent, stale_ok }), $many));
                }
                AdapterCommand::Show { name } => {
                    let request = v1::$GetRequest { name: resource(&name)?, stale_ok: session.stale_ok() };
                    session.print_one(&client.$get(session.ask(request)).await?.into_inner());
                }
                AdapterCommand::Create(Edit { name, content, precondition, wait }) => {
                    let (parent, own) = split(&name, collection)?;
                    let ($one, etag) = (Some(content.build(session).await?), precondition.etag());
                    let mut response = send!(session, $many.$create($CreateRequest { parent, $id: own, $one, etag }));
                    response.$one = followed(&name, response.$one, wait).await?;
                    session.print_changed(&response, response.$one.as_ref(), response.outcome.as_ref(), "created");
                }
                AdapterCommand::Update(Edit { name, content, precondition, wait }) => {
                    let (wanted, mut attempts) = (precondition.etag(), 0..ATTEMPTS);
                    let mut response = loop {
                        let request = v1::$GetRequest { name: resource(&name)?, stale_ok: false };
                        let present = client.$get(session.ask(request)).await?.into_inner();
                        let mut it = present.clone();
                        content.clone().write_into(&mut it)?;
                        let update_mask = Some(changes(&present, &it));
                        it.etag = if wanted.is_empty() { it.etag } else { wanted.clone() };
                        let (request_id, validate_only) = (session.request_id().to_owned(), session.dry_run());
                        let request = v1::$UpdateRequest {
                            $one: Some(it), update_mask, request_id, validate_only, $($force: session.force())?
                        };
                        match submit!(session, $many.$update(request)) {
                            Err(Failure::Refused(status))
                                if status.code() == Code::Aborted && wanted.is_empty() && attempts.next().is_some() => {
                            }
                            answer => break answer?,
                        }
                    };
                    response.$one = followed(&name, response.$one, wait).await?;
                    session.print_changed(&response, response.$one.as_ref(), response.outcome.as_ref(), "updated");
                }
                AdapterCommand::Delete { name, precondition } => {
                    let (name, etag) = (resource(&name)?, precondition.etag());
                    act!(session, $many.$delete($DeleteRequest { name, etag $(, $force: session.force())? }), "deleted");
                }
                AdapterCommand::Rename { name, new_name: new_id, precondition } => {
                    let (name, etag) = (resource(&name)?, precondition.etag());
                    change!(session, $many.$rename($RenameRequest { name, new_id, etag }), $one, "renamed");
                }
                AdapterCommand::Move { name, to, precondition, wait } => {
                    let (adapter, director) = (resource(&name)?, full(ResourceKind::Director, &to));
                    let etag = precondition.etag();
                    let mut response = send!(session, $many.$move($MoveRequest { name: adapter, director, etag }));
                    response.$one = followed(&name, response.$one, wait).await?;
                    session.print_changed(&response, response.$one.as_ref(), response.outcome.as_ref(), "moved");
                }
            }
            Ok(())
        }
    };
}

adapter_command!(
    run_vnic, Vnic, vnic, vnic_id, vnics: list_vnics ListVnicsRequest, get_vnic GetVnicRequest,
    create_vnic CreateVnicRequest, update_vnic UpdateVnicRequest, delete_vnic DeleteVnicRequest,
    move_vnic_home MoveVnicHomeRequest, rename_vnic RenameVnicRequest
);
adapter_command!(
    run_vhba, Vhba, vhba, vhba_id, vhbas: list_vhbas ListVhbasRequest, get_vhba GetVhbaRequest,
    create_vhba CreateVhbaRequest, update_vhba UpdateVhbaRequest, delete_vhba DeleteVhbaRequest,
    move_vhba_home MoveVhbaHomeRequest, rename_vhba RenameVhbaRequest, force
);

/// The warnings about a profile's disks that another profile also has.
pub fn shared_disks(profile: &v1::Profile) -> impl Iterator<Item = String> {
    profile.vhbas.iter().flat_map(|(name, vhba)| {
        vhba.device.iter().flat_map(|device| &device.warnings).map(move |warning| format!("{name}: {}", warning.text))
    })
}

pub fn epoch(home: Option<&v1::Home>) -> String {
    home.map_or_else(|| NOTHING.to_owned(), |home| home.epoch.to_string())
}

/// Formats the device state: `up`, `pending`, `failed: REASON`, `up as eth0` after a rename, or `-` if not deployed.
pub fn device(device: Option<&v1::Device>) -> String {
    let Some(known) = device.filter(|it| it.state() != v1::DeviceState::Unspecified) else { return NOTHING.to_owned() };
    let state = word(known.state().as_str_name(), "DEVICE_STATE_");
    let state = if known.name.is_empty() { state } else { format!("{state} as {}", known.name) };
    let loses_frames =
        known.warnings.iter().any(|it| !matches!(it.reason(), v1::Reason::LanPortHasAddress | v1::Reason::DiskShared));
    let state = if loses_frames { format!("{state}, LAN PORT PROBLEM") } else { state };
    if known.problem.is_empty() { state } else { format!("{state}: {}", known.problem) }
}
