//! Certificates that end, and clocks that are wrong.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use twinrail_lab::measure::clock;
use twinrail_lab::probes::Window;
use twinrail_lab::scenario::{Scenario, flowed_on, wait_until};
use twinrail_lab::security::ca_folder;
use twinrail_lab::{Layout, sick};
use twinrail_security::{Authority, Certificate, LIFETIME, now};

use super::metric;
use crate::harness::{in_lab, with_traffic};
use crate::steps::says;

const DAY: i64 = 86_400;

#[test]
fn a_certificate_that_has_ended_is_renewed_and_again_and_again_under_load() -> Result<()> {
    renew(4, |windows| flowed_on("renewals", windows))
}

#[test]
#[ignore = "it takes most of a minute, and a quiet machine: `make test-long` runs it"]
fn thirty_renewals_lose_no_frame() -> Result<()> {
    renew(30, |windows| {
        ensure!(windows.iter().all(|it| it.lost == 0), "{windows:?}");
        Ok(())
    })
}

/// Certificates of the server, the directors and a user live for 3 s.
fn renew(times: u32, judge: impl FnOnce(&[Window]) -> Result<()>) -> Result<()> {
    let mut layout = Layout::with_servers(2);
    layout.director_extra.extend("[security]\ncertificate_lifetime = \"3s\"".parse::<toml::Table>()?);
    with_traffic(layout, &["s1"], |scenario| {
        let lab = &mut scenario.lab;
        let file = lab.run_dir().join("s1/security/client.crt");
        let known = Certificate::from_pem(&std::fs::read_to_string(&file)?)?;
        let authority = Authority::read(&ca_folder(lab.run_dir()))?.context("the lab has no CA")?;
        let ended = authority.issue(&known.principal, &known.key, &[], now() - 2 * LIFETIME.as_secs(), LIFETIME)?;
        lab.stop("s1")?;
        std::fs::write(&file, ended.pem())?;
        lab.start("s1")?;
        let user = lab.create_user("d1", "anna", "viewer")?;
        let (cli, call) =
            (lab.cli("s2")?.with_endpoint(&lab.endpoint("d2")?), format!("lan list --credentials {}", user.display()));
        scenario.wait_for_answers()?;
        let (at, mut seen) = (clock::now(), BTreeSet::from([ended.not_after]));
        wait_until(Duration::from_secs(5) * times, "the renewals", || {
            cli.run(&call)?;
            seen.insert(Certificate::from_pem(&std::fs::read_to_string(&file)?)?.not_after);
            std::thread::sleep(Duration::from_millis(100));
            Ok(seen.len() > times as usize)
        })?;
        let left = metric(&scenario.lab, "d1", &["certificate_seconds_left", "directors/d1"])?;
        ensure!((1.0..=3.0).contains(&left), "d1's certificate has {left} s left");
        judge(&scenario.windows(at)?)?;
        scenario.finish_unbroken().map(drop)
    })
}

#[test]
fn machines_whose_clocks_are_wrong_by_a_day_are_named_and_take_part() -> Result<()> {
    in_lab(Layout::with_servers(2), |lab| {
        let library = sick::compile(lab.run_dir())?;
        for (machine, wrong_by) in [("s1", -DAY), ("s2", DAY), ("d3", -DAY)] {
            lab.make_mortal(machine, &library)?.set_clock(wrong_by)?;
        }
        Scenario::deploy_in(lab, &["s1", "s2"])?;
        says(lab, "d3", "this machine's clock")?;
        let cli = lab.cli("d1")?;
        cli.wait_until("server show s2", Duration::from_secs(10), |it| {
            it.to_string().contains("its clock was 24 h ahead")
        })?;
        let user = lab.create_user("d1", "anna", "viewer")?;
        let at_d3 = lab.cli("s1")?.with_endpoint(&lab.endpoint("d3")?);
        at_d3.must_fail(&format!("lan list --credentials {}", user.display()), "clock").map(drop)
    })
}
