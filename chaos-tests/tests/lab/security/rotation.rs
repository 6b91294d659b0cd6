//! The CA is replaced while traffic flows. Afterwards, the old key gets into nothing.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tonic::{Code, Request, Status};
use twinrail_lab::consistency::running::RunningLoad;
use twinrail_lab::measure::clock;
use twinrail_lab::scenario::{Scenario, flowed_on};
use twinrail_lab::security::{ca_folder, ca_folder_of};
use twinrail_lab::storage::{PROFILE, VHBA, add_array};
use twinrail_lab::{Cli, Lab, Layout, api};
use twinrail_proto::domain::CaStep;
use twinrail_proto::grpc::v1;
use twinrail_proto::grpc::v1::event_service_client::EventServiceClient;
use twinrail_proto::grpc::v1::token_service_client::TokenServiceClient;
use twinrail_security::{Authorities, Authority, Credentials};

use super::{configuration, token_file};
use crate::harness::{in_lab, with_cards, with_traffic};
use crate::steps::lose_store;

const WITHIN: Duration = Duration::from_secs(30);

fn layout(servers: usize) -> Layout {
    Layout { separate_cas: true, ..Layout::with_servers(servers) }
}

fn folder(lab: &Lab, director: &str) -> PathBuf {
    ca_folder_of(&lab.layout, lab.run_dir(), director)
}

fn wait_for_the_end(cli: &Cli) -> Result<Value> {
    cli.wait_until("cluster show", WITHIN, |cluster| cluster["caRotation"]["step"] == "CA_ROTATION_STEP_DONE")
}

#[test]
fn a_rotation_interrupts_nothing_in_the_kernel() -> Result<()> {
    rotate_under_load(layout(1))
}

#[test]
fn a_rotation_interrupts_no_authenticated_frames() -> Result<()> {
    rotate_under_load(layout(1).in_user_space().with_authenticated_frames())
}

fn rotate_under_load(layout: Layout) -> Result<()> {
    with_traffic(Layout { san: true, ..layout }, &["s1"], |scenario| {
        let (lab, cli) = (&scenario.lab, scenario.cli()?);
        let _array = add_array(lab, &cli, None, &[(1, 16)])?;
        cli.run(&format!("profile deploy {PROFILE} --server s1"))?;
        let load = RunningLoad::start_paced(&lab.export(&cli, 1)?, 1, Duration::from_millis(10))?;
        let remote = lab.cli("s1")?.with_endpoint(&lab.endpoint("d2")?);
        let as_anna = format!("lan list --credentials {}", lab.create_user("d1", "anna", "viewer")?.display());
        let epochs = || anyhow::Ok((cli.vnic("web-1", "eth0")?.epoch()?, cli.vhba(VHBA)?.epoch()?));
        let (from, before) = (clock::now(), epochs()?);

        cli.must_fail("cluster rotate-ca --timeout 2s", "waiting for")?;
        cli.wait_until("cluster show", WITHIN, |it| {
            it["caRotation"]["waitingFor"] == serde_json::json!(["users/anna"])
        })?;
        let_the_operator_trust_both(lab)?;
        remote.run("lan list")?;
        remote.run(&as_anna)?;
        wait_for_the_end(&cli)?;
        ensure!(remote.run("lan list").is_err(), "a director's certificate from the old CA is accepted");
        remote.run(&as_anna)?;
        ensure!(epochs()? == before, "an adapter has failed over");
        flowed_on("the rotation", &scenario.windows(from)?)?;

        // What the machines have stored is enough.
        scenario.lab.stop("s1")?;
        scenario.lab.start("s1")?;
        scenario.lab.cli("s1")?.run("server wait --timeout 30s")?;
        fails_over_and_returns(scenario)?;
        scenario.finish_unbroken()?;
        let tally = load.finish()?;
        ensure!(tally.errors == 0 && tally.violations.is_empty(), "{} errors, {:?}", tally.errors, tally.violations);
        Ok(())
    })
}

/// The lab's operator has a director's certificate from the old CA, as a thief would. Only the directors may refuse it.
fn let_the_operator_trust_both(lab: &Lab) -> Result<()> {
    let authorities = Authorities::read(&folder(lab, "d1"))?.context("d1 has no CA")?;
    ensure!(authorities.step() == CaStep::Reissue, "d1 is at {:?}", authorities.step());
    let credentials = Credentials::read(&lab.operator())?;
    credentials.trust(&authorities.server_pem())?;
    Ok(credentials.save()?)
}

fn fails_over_and_returns(scenario: &mut Scenario) -> Result<()> {
    let home = scenario.first_home()?;
    flowed_on("a failover", &scenario.lose_director(&home)?)?;
    scenario.lab.return_director(&home)
}

#[test]
fn a_rotation_outlasts_restarts_and_an_earlier_backup_restores() -> Result<()> {
    with_cards(layout(2), &["s1"], |lab, _| {
        let (cli, run) = (lab.cli("d1")?, lab.run_dir().display().to_string());
        let as_anna = format!("lan list --credentials {}", lab.create_user("d1", "anna", "viewer")?.display());
        cli.run(&format!("cluster backup {run}/backup --config {}", configuration(lab, "d1")))?;
        let preview = cli.run("cluster rotate-ca --force --dry-run")?;
        ensure!(preview.contains("would begin") && preview.contains("locked out"), "{preview}");
        lab.stop("s2")?;
        lab.kill("d3")?;
        cli.must_fail("cluster rotate-ca --force --timeout 3s", "directors/d3")?;
        cli.wait_until("problem list", WITHIN, |list| list.to_string().contains("CA_ROTATION_UNFINISHED"))?;
        ["d1", "d2"].into_iter().try_for_each(|name| lab.kill(name))?;
        ["d1", "d2", "d3"].into_iter().try_for_each(|name| lab.start(name))?;
        let locked_out = wait_for_the_end(&cli)?["caRotation"]["lockedOut"].clone();
        ensure!(locked_out == serde_json::json!(["servers/s2", "users/anna"]), "{locked_out}");
        let old = Authority::read(&ca_folder(lab.run_dir()))?.context("the lab has no CA")?;
        for director in ["d1", "d2", "d3"] {
            let present = Authorities::read(&folder(lab, director))?.context("a director has no CA")?;
            ensure!(present.trusted().all(|it| it.fingerprint() != old.fingerprint()), "{director} has the old CA");
        }
        ensure!(lab.cli("s1")?.with_endpoint(&lab.endpoint("d2")?).run(&as_anna).is_err(), "anna is not locked out");
        cli.must_fail(&format!("cluster rotate-ca --ca-dir {run}/ca"), "already used")?;

        cli.run("server update s2 --forget-machine")?;
        let token = token_file(lab, &cli, "--server s2")?;
        let join = format!("server join --no-start --token-file {token} --config {}", configuration(lab, "s2"));
        std::fs::remove_dir_all(lab.run_dir().join("s2/security"))?;
        lab.cli("s2")?.run(&join)?;
        lab.start("s2")?;
        lab.cli("s2")?.run("server wait --timeout 30s")?;

        ["d1", "d2", "d3"].into_iter().try_for_each(|name| lose_store(lab, name))?;
        let restored = cli.run(&format!("cluster restore {run}/backup --yes --config {}", configuration(lab, "d1")))?;
        ensure!(restored.contains("keeps its present one"), "{restored}");
        lab.start_directors()?.run("vnic create web-1/eth7 --lan prod --mac-pool macs")?;
        lab.wait_for_device("s1", "eth7")
    })
}

#[test]
fn sessions_and_login_tokens_end_with_the_old_ca() -> Result<()> {
    in_lab(Layout { separate_cas: true, ..Layout::one_director(0) }, |lab| {
        let remote = lab.start_directors()?.with_endpoint(&lab.endpoint("d1")?);
        let anna = lab.create_user("d1", "anna", "cluster-admin")?;
        let address = lab.api_address("d1")?;
        lab.api("d1")?.run(async |_| {
            let channel = api::connect(address, Some(&anna)).await?;
            let create = async || {
                let created = TokenServiceClient::new(channel.clone())
                    .create_login_token(v1::CreateLoginTokenRequest::default())
                    .await?;
                let secret = created.into_inner().token.context("there is no token")?.secret;
                anyhow::Ok(v1::RedeemLoginTokenRequest { secret })
            };
            let mut tokens = TokenServiceClient::new(channel.clone());
            let session = tokens.redeem_login_token(create().await?).await?.into_inner().secret;
            let unused = create().await?;
            let mut watch = Request::new(v1::WatchRequest::default());
            watch.metadata_mut().insert("authorization", format!("Bearer {session}").parse()?);
            let mut events = EventServiceClient::new(channel.clone()).watch(watch).await?.into_inner();

            let rotate = format!("cluster rotate-ca --credentials {}", anna.display());
            tokio::task::spawn_blocking(move || remote.run(&rotate)).await??;
            let end = async {
                while events.message().await?.is_some() {}
                Ok::<_, Status>(())
            };
            let ended = tokio::time::timeout(WITHIN, end).await.context("the session's watch continues")?;
            ensure!(ended.as_ref().is_err_and(|status| status.message().contains("CA was replaced")), "{ended:?}");
            let refusal = tokens.redeem_login_token(unused).await.err().map(|status| status.code());
            ensure!(refusal == Some(Code::Unauthenticated), "the login token gets {refusal:?}");
            Ok(())
        })
    })
}
