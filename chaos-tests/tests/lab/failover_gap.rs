//! With the default timing, a vNIC whose home loses power switches ahead of the commit and loses few probes.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_datapath::Recorded;
use twinrail_lab::card::Card;
use twinrail_lab::cluster::{APPEARS_WITHIN, Vnic};
use twinrail_lab::layout::{ECHO_PORT, LAN_HOST};
use twinrail_lab::measure::clock::{self, Nanos};
use twinrail_lab::probes::RunningProber;
use twinrail_lab::scenario::{AFTERMATH, eventually};
use twinrail_lab::setting::Timeouts;
use twinrail_lab::{Lab, Layout};
use twinrail_proto::domain::{AdapterId, Epoch};

use crate::harness::with_cards;

const PROBE_INTERVAL: Duration = Duration::from_millis(1);
/// A switch takes about 11 ms, and no commit comes before the home has been silent for 110 ms. The prober sends nothing
/// while it is not scheduled, so a pause of the whole machine lengthens the gap but loses no further probes.
const MAX_LOST_PROBES: u64 = 50;
/// The median cut is judged, as in the README. A busy machine can spoil one cut, for example by a false alarm that
/// moves the vNIC just before it. A regression spoils every cut.
const CUTS: usize = 5;

/// What one power cut did to the vNIC.
#[derive(Debug)]
struct Outcome {
    switched_ahead: bool,
    lost_probes: u64,
}

#[test]
fn a_vnic_switches_ahead_of_the_commit_and_loses_few_probes() -> Result<()> {
    let layout = Layout { timeouts: Timeouts::Product, ..Layout::with_servers(1) };
    with_cards(layout, &["s1"], |lab, cards| {
        let card = &cards[0];
        let target = SocketAddr::from((LAN_HOST, ECHO_PORT));
        let mut prober = lab.start_prober_every(PROBE_INTERVAL, &card.server, "prober", card.address, target)?;
        let outcomes = (0..CUTS).map(|_| cut_home(lab, card, &mut prober)).collect::<Result<Vec<_>>>()?;
        println!("{outcomes:?}");
        let fast = outcomes.iter().filter(|cut| cut.switched_ahead && cut.lost_probes <= MAX_LOST_PROBES).count();
        ensure!(
            fast > CUTS / 2,
            "the vNIC switched ahead and lost at most {MAX_LOST_PROBES} probes in only {fast} cuts: {outcomes:?}"
        );
        Ok(())
    })
}

fn cut_home(lab: &mut Lab, card: &Card, prober: &mut RunningProber) -> Result<Outcome> {
    lab.wait_for_kernel(card.vnic.profile())?;
    let vnic = wait_for_vnic(lab, card, |vnic| !vnic.home().is_empty() && !vnic.home.successors.is_empty())?;
    prober.wait_for_answers(APPEARS_WITHIN)?;

    let cut_at = lab.power_cut(vnic.home())?;
    wait_for_vnic(lab, card, |moved| ![vnic.home(), ""].contains(&moved.home()))?;
    prober.wait_for_answers(APPEARS_WITHIN)?;
    std::thread::sleep(AFTERMATH);
    let lost_probes = prober.window(cut_at, clock::now())?.lost;
    let switched_ahead = successor_forwarded(lab, &vnic, cut_at)?;

    lab.return_director(vnic.home())?;
    Ok(Outcome { switched_ahead, lost_probes })
}

/// Queries can fail during an election.
fn wait_for_vnic(lab: &Lab, card: &Card, holds: impl Fn(&Vnic) -> bool) -> Result<Vnic> {
    let cli = lab.any_cli()?;
    eventually(APPEARS_WITHIN, "a home for the vNIC", || {
        Ok(cli.vnic(card.vnic.profile(), card.vnic.device()).ok().filter(&holds))
    })
}

/// Whether another director forwarded the vNIC's frames after the cut, in the lost home's epoch. A director that waits
/// for the commit forwards only in the next epoch.
fn successor_forwarded(lab: &Lab, vnic: &Vnic, cut_at: Nanos) -> Result<bool> {
    let adapter = AdapterId(vnic.adapter_id);
    let epoch = Epoch(vnic.epoch()?);
    let mut flights = lab.flights()?;
    flights.remove(vnic.home()).context("the home has no flight record")?;
    Ok(flights.values().flatten().any(|record| {
        record.what == Recorded::ToLan && record.adapter == adapter && record.epoch == epoch && record.last_ns > cut_at
    }))
}
