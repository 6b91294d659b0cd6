//! The manual's way from an open cluster to a secure one, machine by machine, under traffic.

use anyhow::{Result, ensure};
use twinrail_lab::measure::clock;
use twinrail_lab::scenario::{RETURNS_WITHIN, Scenario, flowed_on};
use twinrail_lab::security::socket;
use twinrail_lab::{Cli, Lab, Layout};

use super::{configuration, metric, token_file};
use crate::harness::with_traffic;
use crate::steps::{all_vote, says};

const DIRECTORS: [&str; 3] = ["d1", "d2", "d3"];

#[test]
fn an_open_cluster_warns_and_becomes_secure_without_an_outage() -> Result<()> {
    with_traffic(Layout { secure: false, ..Layout::with_servers(2) }, &["s1", "s2"], |scenario| {
        let lab = &scenario.lab;
        ["d1", "s1"].into_iter().try_for_each(|machine| says(lab, machine, "authentication is disabled"))?;
        ensure!(lab.cli("d1")?.run("cluster show")?.contains("insecure = true"), "`cluster show` does not warn");
        ensure!(metric(lab, "d1", &["insecure", "on_purpose"])? == 1.0, "the metrics do not warn");
        let (at, first) = (clock::now(), as_root(lab, "d1")?);
        for name in DIRECTORS {
            let (lab, file) = (&scenario.lab, configuration(&scenario.lab, name));
            let listen = format!("[listen]\nsocket = {:?}\n", socket(lab.run_dir(), name));
            let text = std::fs::read_to_string(&file)?.replace("insecure = true", "accept_open = true");
            std::fs::write(&file, text.replace("[listen]\n", &listen))?;
            lab.cli(name)?.run(&match name {
                "d1" => format!("director create-ca --config {file}"),
                _ => {
                    let token = token_file(lab, &first, &format!("--director {name}"))?;
                    format!("director join --token-file {token} --config {file}")
                }
            })?;
            restart_director(scenario, name)?;
        }
        for name in ["s1", "s2"] {
            let (lab, file) = (&scenario.lab, configuration(&scenario.lab, name));
            let token = token_file(lab, &first, &format!("--server {name}"))?;
            std::fs::write(&file, std::fs::read_to_string(&file)?.replace("insecure = true", ""))?;
            lab.cli(name)?.run(&format!("server join --token-file {token} --config {file}"))?;
            restart(&mut scenario.lab, name, "server")?;
            scenario.lab.wait_for_kernel(&name.replace('s', "web-"))?;
        }
        for name in DIRECTORS {
            let file = configuration(&scenario.lab, name);
            std::fs::write(&file, std::fs::read_to_string(&file)?.replace("accept_open = true", ""))?;
            restart_director(scenario, name)?;
        }
        flowed_on("from open to secure", &scenario.windows(at)?)?;
        first
            .wait_until("cluster show", RETURNS_WITHIN, |it| it.to_string().matches("SECURITY_SECURE").count() == 3)?;
        scenario
            .lab
            .cli("d1")?
            .with_endpoint("http://127.0.0.1:7400")
            .must_fail("lan list", "authentication required")?;
        scenario.finish_unbroken().map(drop)
    })
}

fn as_root(lab: &Lab, director: &str) -> Result<Cli> {
    Ok(lab.cli(director)?.with_endpoint(&format!("unix://{}", socket(lab.run_dir(), director).display())))
}

fn restart(lab: &mut Lab, machine: &str, role: &str) -> Result<()> {
    lab.stop(machine)?;
    lab.start_as(machine, role, configuration(lab, machine).as_ref())
}

fn restart_director(scenario: &mut Scenario, name: &str) -> Result<()> {
    let (lab, root) = (&mut scenario.lab, |lab: &Lab| as_root(lab, name));
    let has_socket = socket(lab.run_dir(), name).exists();
    let cli = if has_socket { root(lab)? } else { lab.cli(name)? };
    cli.run(&format!("director drain {name}"))?;
    cli.wait_until("vnic list", RETURNS_WITHIN, |it| {
        it.as_array().is_some_and(|it| it.iter().all(|it| it["home"]["director"] != format!("directors/{name}")))
    })?;
    restart(lab, name, "director")?;
    let cli = root(lab)?;
    all_vote(&cli)?;
    cli.wait_for_cluster(RETURNS_WITHIN, |it| it.is_alive(name))?;
    cli.run(&format!("director resume {name}"))?;
    scenario.wait_for_answers()
}
