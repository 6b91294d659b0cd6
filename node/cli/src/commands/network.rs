//! `lan` and `san`: the same verbs for both.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::SystemTime;

use clap::Args;
use comfy_table::Table;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::v1;

use super::description::{DescriptionOption, description_fact};
use super::restrictions::{LimitOptions, limit_facts};
use super::san::SanSettings;
use super::settle::follow_all;
use super::stamp_facts;
use super::verbs::{self, Content, Create, Resource, ResourceCommands, Update};
use crate::Precondition;
use crate::bandwidth::{Speed, describe};
use crate::failure::Failure;
use crate::output::{Readable, table};
use crate::session::Session;
use crate::spec::{by_name, not_both, pair, take_away};
use crate::text::{age, full, short, uplinks_text};

impl ResourceCommands for v1::Lan {
    type Create = NewNetwork<Self>;
    type Update = NetworkChange<Self>;
    const NOUN: &str = "LAN";
    const ABOUT_LIST: &str = "List LANs";
    const ABOUT_CREATE: &str = "Create a LAN";
    const ABOUT_UPDATE: &str = "Change a LAN's uplinks, their speed, or the limits on its vNICs";
    const ABOUT_RENAME: &str = "Rename a LAN and update all references to it";
    const ABOUT_DELETE: &str = "Delete an unused LAN";
}

impl ResourceCommands for v1::San {
    type Create = NewNetwork<Self>;
    type Update = NetworkChange<Self>;
    const NOUN: &str = "SAN";
    const ABOUT_LIST: &str = "List SANs";
    const ABOUT_CREATE: &str = "Create a SAN backed by an iSCSI array, a Fibre Channel fabric or files";
    const ABOUT_UPDATE: &str = "Change the given uplinks and settings of a SAN";
    const ABOUT_RENAME: &str = "Rename a SAN and update all references to it";
    const ABOUT_DELETE: &str = "Delete an unused SAN";
}

#[derive(Args, Debug)]
pub struct NewNetwork<N: Network> {
    #[command(flatten)]
    uplinks: Uplinks,
    #[command(flatten)]
    settings: N::Settings,
}

#[derive(Args, Debug)]
pub struct NetworkChange<N: Network> {
    #[command(flatten)]
    uplinks: Uplinks,
    /// Remove this director's uplink (repeatable).
    #[arg(long, value_name = "DIRECTOR")]
    remove_uplink: Vec<String>,
    #[command(flatten)]
    settings: N::Settings,
    #[command(flatten)]
    precondition: Precondition,
    /// Wait until all affected deployed profiles are ready.
    #[arg(long)]
    wait: bool,
}

#[derive(Args, Debug)]
pub struct LanSettings {
    /// Speed of each director's port for QoS, such as 25Gbps, or `auto` to read it from the devices.
    #[arg(long, value_name = "RATE")]
    port_speed: Option<Speed>,
    #[command(flatten)]
    limits: Box<LimitOptions>,
    #[command(flatten)]
    description: DescriptionOption,
}

impl Content for LanSettings {
    type Message = v1::Lan;

    fn write_into(self, lan: &mut v1::Lan) -> Result<(), Failure> {
        self.description.write_into(&mut lan.description);
        lan.port_mbps = self.port_speed.map_or(lan.port_mbps, |it| it.0);
        lan.limits = self.limits.apply_to(lan.limits.take());
        Ok(())
    }
}

/// The options that set the directors' uplinks.
#[derive(Args, Debug)]
pub struct Uplinks {
    /// Uplink for every director except witnesses. For a LAN, a network interface such as eno1. For a SAN, an iSCSI
    /// target as `iscsi://HOST:PORT/TARGET`, a Fibre Channel HBA as `fc:WWPN` or `fc:host3`, or a directory of disk
    /// files as `file:/PATH`.
    #[arg(long)]
    port: Option<String>,
    /// Uplink for one director, overriding --port (repeatable).
    #[arg(long, value_name = "DIRECTOR=PORT", value_parser = pair)]
    uplink: Vec<(String, String)>,
}

impl Uplinks {
    /// The uplinks given by `--uplink`.
    fn own(&self) -> Result<BTreeMap<String, String>, Failure> {
        let given = self.uplink.iter().map(|(name, port)| (full(ResourceKind::Director, name), port.clone()));
        by_name("--uplink", given)
    }

    /// Merges the options into `uplinks`. `--uplink` overrides `--port`.
    async fn add_to(self, session: &Session, uplinks: &mut BTreeMap<String, String>) -> Result<(), Failure> {
        let own = self.own()?;
        if let Some(port) = self.port {
            let directors = v1::Director::all(session, false).await?;
            let carriers = directors.into_iter().filter(|it| it.role() != v1::DirectorRole::Witness);
            uplinks.extend(carriers.map(|it| (it.name, port.clone())));
        }
        uplinks.extend(own);
        Ok(())
    }
}

/// A LAN or SAN: a resource with an uplink per director.
pub trait Network: Resource + Debug {
    /// The options other than uplinks.
    type Settings: Args + Debug + Content<Message = Self>;
    fn ports(&self) -> BTreeMap<String, String>;
    fn set_ports(&mut self, ports: BTreeMap<String, String>);
}

macro_rules! network {
    ($Message:ident of $Uplink:ident with $Settings:ident) => {
        impl Network for v1::$Message {
            type Settings = $Settings;

            fn ports(&self) -> BTreeMap<String, String> {
                self.uplinks.iter().map(|it| (it.director.clone(), it.port.clone())).collect()
            }

            fn set_ports(&mut self, ports: BTreeMap<String, String>) {
                self.uplinks = ports.into_iter().map(|(director, port)| v1::$Uplink { director, port }).collect();
            }
        }
    };
}

network!(Lan of LanUplink with LanSettings);
network!(San of SanUplink with SanSettings);

impl<N: Network> Create<N> for NewNetwork<N> {
    async fn build(self, session: &Session) -> Result<N, Failure> {
        let (mut it, mut ports) = (N::default(), BTreeMap::new());
        self.uplinks.add_to(session, &mut ports).await?;
        it.set_ports(ports);
        self.settings.write_into(&mut it)?;
        Ok(it)
    }
}

impl<N: Network> Update for NetworkChange<N> {
    async fn run(self, session: &Session, name: &str) -> Result<(), Failure> {
        let Self { uplinks, remove_uplink, settings, precondition, wait } = self;
        let removed: Vec<String> = remove_uplink.iter().map(|name| full(ResourceKind::Director, name)).collect();
        not_both("uplink", &uplinks.own()?, &removed)?;
        let present: N = verbs::present(session, name).await?;
        let (mut it, mut ports) = (present.clone(), present.ports());
        uplinks.add_to(session, &mut ports).await?;
        take_away("uplink", &mut ports, &removed)?;
        it.set_ports(ports);
        settings.write_into(&mut it)?;
        verbs::update(session, &present, it, precondition).await?;
        let network = full(N::KIND, name);
        follow_all(session, wait, |it| uses(it, &network)).await
    }
}

/// Whether an adapter of the profile is on this LAN or SAN.
fn uses(profile: &v1::Profile, network: &str) -> bool {
    profile.vnics.values().any(|it| it.lan == network) || profile.vhbas.values().any(|it| it.san == network)
}

impl Readable for v1::Lan {
    const HEADINGS: &'static [&'static str] = &["NAME", "UPLINKS", "AGE"];

    fn row(&self, now: SystemTime) -> Vec<String> {
        let uplinks = uplinks_text(self.uplinks.iter().map(|it| (&it.director, &it.port)));
        vec![short(&self.name), uplinks, age(self.create_time.as_ref(), now)]
    }

    fn facts(&self, now: SystemTime) -> Vec<(&'static str, String)> {
        let mut facts = vec![("name", short(&self.name))];
        facts.extend(limit_facts(self.limits.as_ref()));
        facts.extend(description_fact(&self.description));
        facts.extend(stamp_facts(self.create_time.as_ref(), self.update_time.as_ref(), &self.etag, now));
        facts
    }

    fn parts(&self, _now: SystemTime) -> Vec<(&'static str, Table)> {
        let rows = self.uplinks.iter().map(|it| {
            let [speed, guaranteed] =
                describe(&self.bandwidth.get(&it.director).copied().unwrap_or_default(), self.port_mbps);
            vec![short(&it.director), it.port.clone(), speed, guaranteed]
        });
        vec![("uplinks", table(&["DIRECTOR", "PORT", "SPEED", "GUARANTEED"], rows))]
    }
}
