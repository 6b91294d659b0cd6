//! Guarantees and limits on congested links, beside a control: the same run without QoS policies.
//!
//! Every run has a new lab, because congestion can destabilise the cluster.

mod figures;
mod scene;

use anyhow::{Context, Result};
use clap::{Args, ValueEnum};

use self::figures::Figure;
use self::scene::{GUARANTEES, LINK_MBPS, MTU, Scene};
use super::Sides;
use super::table::table;
use crate::Lab;

#[derive(Debug, Args)]
#[command(next_help_heading = "Options for qos")]
pub struct QosOptions {
    /// The scenes to run, separated by commas; all by default.
    #[arg(long, value_delimiter = ',')]
    scene: Vec<Scene>,
    /// Use the user-space datapath.
    #[arg(long)]
    user_space: bool,
    /// Keep the logs and metrics of every run.
    #[arg(long)]
    keep_logs: bool,
}

pub fn run(options: &QosOptions, sides: Sides) -> Result<()> {
    let [(_, vnic), (_, disk)] = GUARANTEES;
    println!("QoS: links of {LINK_MBPS} Mb/s, MTU {MTU}; a vNIC is guaranteed {vnic} Mb/s and a disk {disk} Mb/s");
    let columns = [sides.twinrail.then_some(("with policies", true)), sides.others.then_some(("by default", false))];
    let (names, policies): (Vec<&str>, Vec<bool>) = columns.into_iter().flatten().unzip();
    let mut results = Vec::new();
    for scene in if options.scene.is_empty() { Scene::value_variants() } else { &options.scene } {
        let title = scene.to_possible_value().context("the scene has no name")?;
        println!("\n{}", title.get_help().context("the scene has no description")?);
        let runs = policies.iter().map(|with_qos| measure(options, *scene, *with_qos)).collect::<Result<Vec<_>>>()?;
        print(&[&[title.get_name(), "target"], &names[..]].concat(), &runs);
        results.push(runs);
    }
    for (column, name) in names.iter().enumerate() {
        let figures = || results.iter().flat_map(|runs| &runs[column]);
        println!("Targets met {name}: {} of {}", figures().filter(|it| it.is_met()).count(), figures().count());
    }
    Ok(())
}

fn measure(options: &QosOptions, scene: Scene, with_qos: bool) -> Result<Vec<Figure>> {
    let layout = scene.layout()?;
    Lab::with(if options.user_space { layout.in_user_space() } else { layout }, |lab| {
        let adapters = scene.deploy(lab, with_qos)?;
        let figures = figures::measure(lab, scene, &adapters)?;
        if options.keep_logs {
            lab.keep_logs();
        }
        Ok(figures)
    })
}

fn print(header: &[&str], runs: &[Vec<Figure>]) {
    let mut table = table(header);
    for (row, Figure(what, target, _)) in runs[0].iter().enumerate() {
        table.add_row([what.clone(), target.to_string()].into_iter().chain(runs.iter().map(|run| cell(&run[row]))));
    }
    println!("{table}");
}

fn cell(figure @ Figure(_, _, value): &Figure) -> String {
    let mark = if figure.is_met() { '✓' } else { '✗' };
    if value.is_finite() { format!("{value:.1} {mark}") } else { format!("timeout {mark}") }
}
