//! A cluster is founded as the manual says: the first director makes the CA, and every other machine brings a token.

use std::os::unix::fs::PermissionsExt;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use twinrail_lab::cluster::ELECTS_WITHIN;
use twinrail_lab::scenario::{deploy_lines, eventually, network_lines};
use twinrail_lab::security::PASSPHRASE;
use twinrail_lab::{Lab, Layout};
use twinrail_proto::domain::DirectorRole;

use super::{configuration, token_file};
use crate::harness::in_lab;
use crate::steps::{all_vote, lose_store, says};

/// Without the lab's CA.
pub(super) fn start(lab: &mut Lab, director: &str) -> Result<()> {
    lab.start_with(director, |it| it["security"] = toml::Table::new().into())
}

/// Runs `director join` with a token from the director `issuer`, and returns the token's file.
pub(super) fn join_director(lab: &Lab, name: &str, issuer: &str) -> Result<String> {
    let (issuer, holder) = (lab.cli(issuer)?, format!("--director {name}"));
    let token = eventually(ELECTS_WITHIN, "a token", || Ok(token_file(lab, &issuer, &holder).ok()))?;
    lab.cli(name)?.run(&format!("director join --token-file {token} --config {}", configuration(lab, name)))?;
    Ok(token)
}

pub(super) fn join_directors(lab: &mut Lab) -> Result<Vec<String>> {
    let (first, mut tokens) = (lab.cli("d1")?, Vec::new());
    for name in ["d2", "d3"] {
        start(lab, name)?;
        says(lab, name, "twinrail director join")?;
        let token = join_director(lab, name, "d1")?;
        let join = format!("director join --token-file {token} --config {}", configuration(lab, name));
        lab.cli(name)?.must_fail(&join, "already used")?;
        tokens.push(token);
    }
    all_vote(&first).map(|()| tokens)
}

#[test]
fn machines_join_by_tokens_a_backup_brings_the_ca_back_and_no_secret_is_told() -> Result<()> {
    in_lab(Layout::with_servers(2), |lab| {
        start(lab, "d1")?;
        let mut tokens = join_directors(lab)?;
        let (cli, run) = (lab.cli("d2")?, lab.run_dir().display().to_string());
        let token = token_file(lab, &cli, "--server s1")?;
        let join = |machine: &str| {
            format!("server join --token-file {token} --config {run}/{machine}/server.toml --state-dir {run}/{machine}")
        };
        let s1 = lab.namespace("s1")?;
        s1.script(
            "ip link add mgmt up type veth peer name switch; ip link set switch up; ip address add 10.99.0.5/24 dev mgmt
             ip route add default via 10.99.0.1; ip address flush dev railB",
        )?;
        lab.cli("s1")?.must_fail(&join("s1"), "no permanent address on rail B")?;
        s1.script("ip address add 10.72.1.77/24 dev railB valid_lft 3600 preferred_lft 3600")?;
        lab.cli("s1")?.must_fail(&join("s1"), "name it with --rail-b")?;
        lab.cli("s1")?.must_fail(&format!("{} --rail-b 10.72.1.101", join("s1")), "no network device")?;
        s1.script("ip address add 10.72.1.101/24 dev railB")?;
        let (began, joined) = (Instant::now(), lab.cli("s1")?.run(&join("s1"))?);
        println!("{joined} ({:?})", began.elapsed());
        ensure!(joined.contains("rail B is 10.72.1.101 on railB"), "{joined}");
        lab.cli("s2")?.must_fail(&join("s2"), "--forget-machine")?;
        cli.wait_until("server show s1", ELECTS_WITHIN, |it| it["rails"]["a"].is_string())?;
        cli.must_fail("token create --server s1", "forget")?;
        cli.run_all(network_lines().into_iter().chain(deploy_lines("web-1", "s1")))?;
        lab.address_cards("web-1", "s1")?;
        let backup = format!("cluster backup {run}/backup --config {}", configuration(lab, "d2"));
        cli.must_fail(&format!("{backup} --ca-file {run}/d1/../backup"), "names the backup itself")?;
        cli.run(&backup)?;
        tokens.push(token.clone());
        no_secret_is_told(lab, &tokens, &cli.run("cluster audit --limit 1000 --output json")?)?;

        ["d1", "d2", "d3"].into_iter().try_for_each(|name| lose_store(lab, name))?;
        let restore = format!("cluster restore {run}/backup --yes --config {}", configuration(lab, "d1"));
        std::fs::write(lab.run_dir().join("wrong"), "another passphrase")?;
        lab.cli("d1")?.must_fail(&format!("{restore} --passphrase-file {run}/wrong"), "passphrase")?;
        lab.cli("d1")?.run(&format!("{restore} --passphrase-file {run}/operator-passphrase"))?;
        start(lab, "d1")?;
        join_directors(lab)?;
        cli.run("vnic create web-1/eth7 --lan prod --mac-pool macs")?;
        lab.wait_for_device("s1", "eth7")
    })
}

fn no_secret_is_told(lab: &Lab, token_files: &[String], audit: &str) -> Result<()> {
    let mut secrets = vec![PASSPHRASE.to_owned()];
    for file in token_files {
        secrets.push(std::fs::read_to_string(file)?.trim().rsplit('.').next().unwrap_or_default().to_owned());
    }
    for key in ["d1/security/ca.key", "d2/security/ca.key", "s1/security/client.key"].map(|it| lab.run_dir().join(it)) {
        ensure!(key.metadata()?.permissions().mode() & 0o777 == 0o600, "others can read {}", key.display());
        secrets.push(std::fs::read_to_string(key)?.lines().nth(1).context("no PEM")?.to_owned());
    }
    let processes =
        "for pid in $(ip netns pids $(ip netns identify)); do tr '\\0' ' ' < /proc/$pid/cmdline || true; done";
    let mut told = audit.to_owned() + &lab.metrics("d1")? + &lab.namespace("s1")?.script(processes)?;
    ensure!(told.contains("server --config"), "the agent is not among the processes");
    for file in ["d1.log", "d2.log", "d3.log", "s1/agent.log", "s1/server.toml", "backup", "backup.ca"] {
        told += &String::from_utf8_lossy(&std::fs::read(lab.run_dir().join(file))?);
    }
    let found: Vec<_> = secrets.iter().filter(|it| told.contains(*it)).collect();
    ensure!(found.is_empty(), "told: {found:?}");
    Ok(())
}

/// An intermediate CA, named as Active Directory names them: with one attribute twice. It allows no `localhost`.
#[test]
fn an_organisations_own_ca_is_used() -> Result<()> {
    in_lab(Layout::of(&[("d1", DirectorRole::Active)], 1), |lab| {
        let (run, new) = (lab.run_dir().display().to_string(), "openssl req -x509 -nodes -days 400");
        lab.namespace("d1")?.script(&format!(
            "mkdir -p {run}/d1/security; cd {run}/d1/security
             {new} -newkey rsa:2048 -keyout ../../root.key -out ../../root.crt -subj /CN=Root
             openssl ecparam -genkey -name prime256v1 -out ../../fabric.key
             {new} -key ../../fabric.key -CA ../../root.crt -CAkey ../../root.key -out ../../fabric.crt \\
                 -subj '/DC=org/DC=example/C=DE/OU=IT/OU=Fabric/CN=Fabric CA+O=Example' \\
                 -addext 'nameConstraints=critical,permitted;DNS:example.org' -addext keyUsage=digitalSignature,keyCertSign
             cat ../../root.crt ../../fabric.crt > ca.crt"
        ))?;
        start(lab, "d1")?;
        says(lab, "d1", "ca.key is missing")?;
        lab.kill("d1")?;
        lab.namespace("d1")?.script(&format!("openssl pkey -in {run}/fabric.key -out {run}/d1/security/ca.key"))?;
        start(lab, "d1")?;
        let cli = lab.cli("d1")?;
        let token = eventually(ELECTS_WITHIN, "a token", || Ok(token_file(lab, &cli, "--server s1").ok()))?;
        let join = format!("server join --token-file {token} --config {run}/s1/server.toml --state-dir {run}/s1");
        lab.cli("s1")?.run(&join)?;
        cli.wait_until("server show s1", ELECTS_WITHIN, |it| it["rails"]["a"].is_string())?;
        let anna = lab.create_user("d1", "anna", "viewer")?.display().to_string();
        lab.cli("s1")?.with_endpoint(&lab.endpoint("d1")?).run(&format!("lan list --credentials {anna}"))?;
        let verify = format!("openssl verify -CAfile {run}/root.crt -untrusted {anna}/ca.crt {anna}/client.crt");
        lab.namespace("s1")?.script(&verify)?;
        // Standard clients need the chain up to the root.
        lab.namespace("s1")?.script(&format!("openssl verify -CAfile {anna}/ca.crt {anna}/client.crt")).map(drop)
    })
}
