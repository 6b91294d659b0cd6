//! The steps of the demo.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_proto::domain::Rail;

use super::narrator::{Narrator, Step, run};
use super::{disk, neighbour, site, spare, table};
use crate::array::Array;
use crate::card::Card;
use crate::cluster::{APPEARS_WITHIN, Vnic};
use crate::layout::LAN_HOST;
use crate::measure::clock::{self, milliseconds};
use crate::measure::probe_log::TOLD_INTERVALS;
use crate::probes::Window;
use crate::scenario::{AFTERMATH, DEVICES, Scenario, deploy_lines, longest_gap_ms, network_lines};
use crate::{Lab, rootless, setting};

/// Who runs which profile at first.
const DEPLOYED: [(&str, &str); 3] = [("web-1", "s1"), ("web-2", "s2"), ("web-3", "s3")];
/// What is promised of the longest gap, in ms.
const POWER_CUT_GAP: u64 = 500;
const RAIL_CUT_GAP: u64 = 200;
/// A rail stays cut for so long.
const RAIL_IS_CUT: Duration = Duration::from_secs(1);

pub struct Story {
    pub scenario: Scenario,
    cards: Vec<Card>,
    /// Runs as long as the story, and longer where the lab stays.
    array: Option<Array>,
}

impl Story {
    pub fn new(lab: Lab) -> Self {
        Self { scenario: Scenario::new(lab), cards: Vec::new(), array: None }
    }

    pub fn tell(&mut self, narrator: &mut Narrator) -> Result<()> {
        self.begin(narrator)?;
        self.use_cards(narrator)?;
        self.flood_links(narrator)?;
        self.move_to_spare(narrator)?;
        self.start_traffic(narrator)?;
        let leader = self.lose_leader(narrator)?;
        self.return_director(narrator, &leader)?;
        let follower = self.lose_follower(narrator)?;
        self.cut_rails(narrator)?;
        self.return_director(narrator, &follower)?;
        let array = disk::tell(&mut self.scenario, narrator)?;
        self.end_traffic(narrator)?;
        let array = self.array.insert(array);
        if rootless::is_active() {
            return spare::tell(&mut self.scenario.lab, narrator);
        }
        if !disk::has_device_nodes() {
            println!("The steps with a web server are skipped: this machine cannot mount a vHBA's disk.");
            return Ok(());
        }
        site::tell(&mut self.scenario.lab, array, narrator)
    }

    fn begin(&mut self, narrator: &mut Narrator) -> Result<()> {
        narrator.step(
            "Three directors and four servers start",
            "The directors elect a Raft leader. Each server's agent connects to all of them over both rails.",
            |step| site::shorten_takeovers(&self.scenario.lab.start_cluster()?, step),
        )?;
        narrator.step(
            "A LAN, a MAC pool and a template with two vNICs",
            "A profile created from the template keeps its vNICs and their MACs on any server.",
            |step| self.create_template(step),
        )?;
        narrator.step(
            "A profile for each of three servers",
            "Two commands give a server two network interfaces.",
            |step| self.deploy(step),
        )
    }

    fn create_template(&self, step: &Step) -> Result<()> {
        let cli = self.scenario.cli()?;
        network_lines().iter().try_for_each(|line| run(&cli, step, line))
    }

    fn deploy(&self, step: &Step) -> Result<()> {
        let cli = self.scenario.cli()?;
        for (profile, server) in DEPLOYED {
            deploy_lines(profile, server).iter().try_for_each(|line| run(&cli, step, line))?;
        }
        for (_, server) in DEPLOYED {
            DEVICES.iter().try_for_each(|device| self.scenario.lab.wait_for_device(server, device))?;
        }
        Ok(())
    }

    fn use_cards(&mut self, narrator: &mut Narrator) -> Result<()> {
        narrator.step(
            "The vNICs get addresses by DHCP",
            "The directors forward the requests to the DHCP server on the LAN.",
            |step| {
                for (profile, server) in DEPLOYED {
                    let cards = self.scenario.lab.address_cards(profile, server)?;
                    cards.iter().for_each(|card| step.note(&describe(card)));
                    self.cards.extend(cards);
                }
                let macs: BTreeSet<_> = self.cards.iter().map(|card| &card.vnic.mac).collect();
                step.promise(macs.len() == self.cards.len(), "no two vNICs have the same MAC");
                Ok(())
            },
        )?;
        narrator.step(
            "ping and iperf3 over the vNICs",
            "Programs run unchanged, because vNICs are ordinary network devices.",
            |step| self.cards.iter().take(1).try_for_each(|card| self.ping_and_iperf(step, card)),
        )
    }

    fn ping_and_iperf(&self, step: &Step, card: &Card) -> Result<()> {
        let namespace = self.scenario.lab.namespace(&card.server)?;
        let (host, source) = (LAN_HOST.to_string(), card.address.to_string());
        let run = |program: &str, arguments: &[&str]| {
            step.command(&format!("{program} {}", arguments.join(" ")));
            namespace.output(program, arguments)
        };
        let ping = run("ping", &["-c", "5", "-i", "0.2", "-q", "-I", &source, &host])?;
        step.note(ping.lines().rfind(|line| line.contains("rtt")).unwrap_or("ping reported no round-trip time"));
        let iperf = run("iperf3", &["-c", &host, "-B", &source, "-t", "2", "-J"])?;
        let iperf: serde_json::Value = serde_json::from_str(&iperf).context("the output of iperf3 is not JSON")?;
        let bits = iperf["end"]["sum_received"]["bits_per_second"].as_f64().context("iperf3 gave no result")?;
        step.note(&format!("{:.1} Gbit/s with one TCP stream", bits / 1e9));
        Ok(())
    }

    fn flood_links(&self, narrator: &mut Narrator) -> Result<()> {
        narrator.step(
            "A neighbour floods the links of s1",
            "The links are slowed down for this step. A vNIC with guaranteed bandwidth does not notice the flood.",
            |step| neighbour::tell(&self.scenario.lab, step, &self.cards[0], &self.cards[1]),
        )
    }

    fn move_to_spare(&mut self, narrator: &mut Narrator) -> Result<()> {
        narrator.step(
            "Profile web-3 moves to server s4",
            "s3 releases the vNICs, then s4 creates them. The DHCP server sees the same clients.",
            |step| {
                let before: Vec<Card> =
                    self.cards.iter().filter(|card| card.vnic.profile() == "web-3").cloned().collect();
                run(&self.scenario.cli()?, step, "profile move web-3 --server s4")?;
                let after = self.scenario.lab.address_cards("web-3", "s4")?;
                for (before, after) in before.iter().zip(&after) {
                    step.note(&describe(after));
                    let name = after.short_name();
                    step.promise(before.vnic.mac == after.vnic.mac, &format!("{name} kept its MAC"));
                    step.promise(before.address == after.address, &format!("{name} got the same address"));
                }
                self.cards.retain(|card| card.vnic.profile() != "web-3");
                self.cards.extend(after);
                Ok(())
            },
        )
    }

    fn start_traffic(&mut self, narrator: &mut Narrator) -> Result<()> {
        let interval = match probe_interval_ms() {
            1 => "millisecond".to_owned(),
            interval => format!("{interval} ms"),
        };
        narrator.step(
            &format!("A probe every {interval} and a long TCP transfer on every vNIC"),
            "From now on, gaps and lost probes are recorded and every byte is verified on all six vNICs.",
            |step| {
                self.scenario.watch(std::mem::take(&mut self.cards))?;
                let quiet = clock::now();
                std::thread::sleep(AFTERMATH);
                let windows = self.scenario.windows(quiet)?;
                step.note(&format!("undisturbed: {}", summary(windows.iter())));
                Ok(())
            },
        )
    }

    fn lose_leader(&mut self, narrator: &mut Narrator) -> Result<String> {
        let leader = self.scenario.cli()?.leader()?;
        let title = format!("Director {leader}, the leader, loses power while it serves vNICs");
        let meaning =
            "Its links are cut and its process is killed. A new leader moves its vNICs to the other directors.";
        narrator.step(&title, meaning, |step| self.lose_director(step, &leader))?;
        Ok(leader)
    }

    fn lose_follower(&mut self, narrator: &mut Narrator) -> Result<String> {
        let cli = self.scenario.cli()?;
        let cluster = cli.cluster()?;
        let vnics = cli.vnics()?;
        let follower = vnics.iter().map(Vnic::home).find(|home| *home != cluster.leader());
        let follower = follower.context("no follower is a home")?.to_owned();
        let title = format!("Director {follower}, a follower, loses power while it serves vNICs");
        let meaning = "The leader detects the failure on both rails and moves the vNICs.";
        narrator.step(&title, meaning, |step| self.lose_director(step, &follower))?;
        Ok(follower)
    }

    fn lose_director(&mut self, step: &mut Step, director: &str) -> Result<()> {
        let homes = self.scenario.homes()?;
        ensure!(homes.iter().any(|home| home == director), "{director} serves no vNIC");
        let windows = self.scenario.lose_director(director)?;
        let of =
            |lost: bool| windows.iter().zip(&homes).filter(move |(_, home)| (*home == director) == lost).map(|it| it.0);
        step.note(&format!("its vNICs:  {}", summary(of(true))));
        step.note(&format!("the others: {}", summary(of(false))));
        step.promise(
            longest_gap_ms(of(true)) <= POWER_CUT_GAP,
            &format!("its vNICs recovered within {POWER_CUT_GAP} ms"),
        );
        let vnics = self.scenario.wait_for_failover(director, APPEARS_WITHIN)?;
        step.promise(vnics.iter().all(|vnic| vnic.home() != director), "every vNIC has one running home director");
        Ok(())
    }

    fn cut_rails(&mut self, narrator: &mut Narrator) -> Result<()> {
        for rail in Rail::ALL {
            let title = format!("Rail {rail} is cut, and restored a second later");
            let meaning = "Traffic switches to the other rail, and no vNIC changes its home.";
            narrator.step(&title, meaning, |step| self.cut_rail(step, rail))?;
        }
        Ok(())
    }

    fn cut_rail(&mut self, step: &mut Step, rail: Rail) -> Result<()> {
        let before = self.scenario.homes()?;
        let at = self.scenario.lab.cut_rail(rail)?;
        std::thread::sleep(RAIL_IS_CUT);
        self.scenario.lab.restore_rail(rail)?;
        std::thread::sleep(AFTERMATH);
        let windows = self.scenario.windows(at)?;
        step.note(&summary(windows.iter()));
        step.promise(
            longest_gap_ms(windows.iter()) <= RAIL_CUT_GAP,
            &format!("no gap was longer than {RAIL_CUT_GAP} ms"),
        );
        step.promise(self.scenario.homes()? == before, "no vNIC changed its home");
        Ok(())
    }

    fn return_director(&mut self, narrator: &mut Narrator, director: &str) -> Result<()> {
        let title = format!("Director {director} restarts");
        let meaning =
            "It catches up with the cluster. The vNICs stay where they are until an operator rebalances them.";
        narrator.step(&title, meaning, |step| {
            let before = self.scenario.homes()?;
            let at = clock::now();
            self.scenario.lab.return_director(director)?;
            std::thread::sleep(AFTERMATH);
            let windows = self.scenario.windows(at)?;
            step.note(&summary(windows.iter()));
            step.promise(self.scenario.homes()? == before, "no vNIC changed its home");
            Ok(())
        })
    }

    fn end_traffic(&mut self, narrator: &mut Narrator) -> Result<()> {
        let meaning = "Each vNIC before and after the faults.";
        let rows = narrator.step("The probes and transfers end", meaning, |step| {
            let after = self.scenario.cli()?.vnics()?;
            let mut rows = Vec::new();
            for seen in self.scenario.finish()? {
                let vnic =
                    after.iter().find(|vnic| vnic.name == seen.card.vnic.name).context("a vNIC has disappeared")?;
                let name = seen.card.short_name();
                let device = self.scenario.lab.mac_of(&seen.card.server, seen.card.vnic.device())?;
                let same = device == seen.card.vnic.mac && vnic.mac == seen.card.vnic.mac;
                step.promise(same, &format!("{name} kept its MAC"));
                let why = seen.transfer.error.as_ref().map_or(String::new(), |error| format!(" ({error})"));
                step.promise(
                    seen.transfer.lived,
                    &format!("{name}'s TCP connection survived with all data intact{why}"),
                );
                rows.push((seen, vnic.clone()));
            }
            let late = self.scenario.lab.check_flights();
            let said =
                late.as_ref().map_or_else(|error| format!(": {error:#}"), |it| format!(" ({} frames)", it.frames));
            let what = format!("no frame of an older epoch reached the LAN or a server after a newer one's{said}");
            step.promise(late.is_ok(), &what);
            Ok(rows)
        })?;
        table::print(&rows);
        println!();
        Ok(())
    }
}

fn probe_interval_ms() -> u64 {
    setting::measures().probe_every.as_millis() as u64
}

fn describe(card: &Card) -> String {
    format!("{:<12} on {}  {}  {}", card.short_name(), card.server, card.vnic.mac, card.address)
}

fn summary<'a>(windows: impl Iterator<Item = &'a Window>) -> String {
    let windows: Vec<&Window> = windows.collect();
    if windows.is_empty() {
        return "none".to_owned();
    }
    let lost: u64 = windows.iter().map(|window| window.lost).sum();
    let stall = windows.iter().map(|window| window.own_stall).max().unwrap_or(0);
    let gap = match longest_gap_ms(windows.iter().copied()) {
        0 => format!("no gap of {} ms or more", TOLD_INTERVALS * probe_interval_ms()),
        gap => format!("longest gap {gap} ms"),
    };
    let stalled = if stall > 0 {
        format!(" (a prober was itself stalled for {} ms)", milliseconds(stall))
    } else {
        String::new()
    };
    format!("{gap}, {lost} probes lost on {} vNICs{stalled}", windows.len())
}
