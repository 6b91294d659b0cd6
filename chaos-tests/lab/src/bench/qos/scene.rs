//! The scenes of the QoS benchmark, and their cluster. The victim's vNIC and disk are always on s1, with d1 as their home.

use std::path::PathBuf;

use anyhow::Result;
use clap::ValueEnum;
use twinrail_proto::domain::Rail;

use crate::array::Array;
use crate::card::Card;
use crate::layout::ARRAY_NAME;
use crate::links::Direction;
use crate::meter::Meter;
use crate::scenario::network_lines;
use crate::storage::{PROFILE, VHBA, add_array};
use crate::{Cli, Lab, Layout, Segment};

pub const LINK_MBPS: u32 = 200;
/// The speed of links that must not be the bottleneck.
const FAST_MBPS: u32 = 1_000;
pub const MTU: u16 = 9_000;
/// The victim's adapters and their guarantees in Mb/s.
pub const GUARANTEES: [(&str, u32); 2] = [("vNIC", 60), ("disk", 40)];
pub const LIMIT_MBPS: u32 = 50;
/// For vHBAs and iSCSI. The sysctl of a namespace accepts only the algorithms that the host allows.
const USE_CUBIC: &str = "ip route | while read -r to _ dev _; do ip route change $to dev $dev congctl cubic; done";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Scene {
    /// The server's NIC is full.
    ServerNic,
    /// The director's NIC is full.
    DirectorNic,
    /// The director's LAN port is full.
    LanPort,
    /// The switch port to the server is full.
    ToServer,
    /// The switch port to the director is full.
    ToDirector,
    /// A limit, with many flows and both rails up.
    Limit,
    /// The victim's rail is lost while the server's NICs are full.
    RailLoss,
    /// The victim's home is lost while the switch port to the server is full.
    HomeLoss,
}

/// The adapters of a scene.
pub struct Adapters {
    pub victim: Card,
    pub export: PathBuf,
    pub neighbours: Vec<Card>,
    _array: Array,
}

impl Scene {
    /// As the servers see it.
    pub fn direction(self) -> Direction {
        match self {
            Self::DirectorNic | Self::ToServer | Self::HomeLoss => Direction::Receive,
            _ => Direction::Send,
        }
    }

    /// The server and home of each neighbour. They share exactly one slow link with the victim.
    fn neighbours(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::ServerNic | Self::ToServer | Self::RailLoss | Self::HomeLoss => &[("s1", "d2"), ("s1", "d3")],
            Self::DirectorNic | Self::LanPort | Self::ToDirector => &[("s2", "d1"), ("s3", "d1")],
            Self::Limit => &[],
        }
    }

    /// Counts the bytes on the shared link.
    pub fn bottleneck(self, lab: &Lab) -> Result<Meter> {
        match self {
            Self::LanPort => lab.link_meter("d1", &[Segment::Lan], Direction::Send),
            Self::DirectorNic => lab.link_meter("d1", &Segment::RAILS, Direction::Send),
            Self::ToDirector => lab.link_meter("d1", &Segment::RAILS, Direction::Receive),
            _ => lab.link_meter("s1", &Segment::RAILS, self.direction()),
        }
    }

    /// Of the rails and of the LAN ports.
    fn speeds(self) -> (u32, u32) {
        if self == Self::LanPort { (FAST_MBPS, LINK_MBPS) } else { (LINK_MBPS, FAST_MBPS) }
    }

    pub fn layout(self) -> Result<Layout> {
        // Busy polling would take the CPUs that the emulated links need.
        let extra: toml::Table = "vhba.poll = false".parse()?;
        let mut layout = Layout { san: true, flight_recorder: false, lan_mtu: MTU.into(), ..Layout::default() };
        layout.servers.retain(|name| name == "s1" || self.neighbours().iter().any(|it| it.0 == name));
        Ok(Layout { director_extra: extra.clone(), server_extra: extra, ..layout })
    }

    pub fn deploy(self, lab: &mut Lab, with_qos: bool) -> Result<Adapters> {
        self.prepare_links(lab)?;
        let cli = lab.start_cluster()?;
        cli.run_all(network_lines())?;
        let array = add_array(lab, &cli, None, &[(1, 16)])?;
        let victim = deploy_vnic(lab, PROFILE, "eth0", ("s1", "d1"))?;
        cli.run(&format!("vhba move {VHBA} --to d1 --wait"))?;
        let mut neighbours = Vec::new();
        for (number, place) in (1..).zip(self.neighbours()) {
            cli.run(&format!("profile create neighbour-{number}"))?;
            neighbours.push(deploy_vnic(lab, &format!("neighbour-{number}"), &format!("eth{number}"), *place)?);
        }
        self.state_speeds(lab, &cli)?;
        if with_qos {
            self.apply_policies(lab, &cli)?;
        }
        let export = lab.export(&cli, 1)?;
        if !matches!(self, Self::Limit | Self::RailLoss) {
            lab.cut_rail(Rail::B)?;
        }
        Ok(Adapters { victim, export, neighbours, _array: array })
    }

    fn prepare_links(self, lab: &Lab) -> Result<()> {
        let (rail_mbps, port_mbps) = self.speeds();
        for machine in lab.layout.directors_and_servers() {
            Segment::RAILS.into_iter().try_for_each(|rail| lab.cap_link(&machine, rail, rail_mbps))?;
            lab.script(&machine, USE_CUBIC)?;
        }
        lab.script(ARRAY_NAME, USE_CUBIC)?;
        lab.layout.director_names().iter().try_for_each(|director| lab.cap_link(director, Segment::Lan, port_mbps))
    }

    /// A veth reports 10 Gb/s, whatever its cap is.
    fn state_speeds(self, lab: &Lab, cli: &Cli) -> Result<()> {
        let (rail_mbps, port_mbps) = self.speeds();
        for (noun, names) in [("director", &lab.layout.director_names()), ("server", &lab.layout.servers)] {
            cli.run_all(names.iter().map(|name| format!("{noun} update {name} --rail-speed {rail_mbps}Mbps")))?;
        }
        cli.run(&format!("lan update prod --port-speed {port_mbps}Mbps")).map(drop)
    }

    fn apply_policies(self, lab: &Lab, cli: &Cli) -> Result<()> {
        let [vnic, disk] = GUARANTEES.map(|(_, mbps)| match self {
            Self::Limit => format!("--max {LIMIT_MBPS}Mbps"),
            _ => format!("--min {mbps}Mbps"),
        });
        cli.run_all([
            format!("qos create network {vnic}"),
            format!("qos create disk {disk}"),
            format!("vnic update {PROFILE}/eth0 --qos network --wait"),
            format!("vhba update {VHBA} --qos disk --wait"),
        ])?;
        lab.wait_for_htb(true)
    }
}

fn deploy_vnic(lab: &Lab, profile: &str, device: &str, (server, home): (&str, &str)) -> Result<Card> {
    let cli = lab.any_cli()?;
    cli.run_all([
        format!("vnic create {profile}/{device} --lan prod --mac-pool macs --mtu {MTU}"),
        format!("profile deploy {profile} --server {server}"),
        format!("vnic move {profile}/{device} --to {home} --wait"),
    ])?;
    lab.wait_for_device(server, device)?;
    Ok(Card { vnic: cli.vnic(profile, device)?, server: server.to_owned(), address: lab.dhcp(server, device)? })
}
