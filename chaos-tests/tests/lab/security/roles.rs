//! Every method of the API by every role, and what becomes of a user who loses a role or is deleted.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use prost::Message;
use tonic::Code;
use twinrail_lab::scenario::wait_until;
use twinrail_lab::{Lab, Layout, api};
use twinrail_proto::grpc::FILE_DESCRIPTOR_SET;

use super::{call, configuration, json, token_file};
use crate::harness::in_lab;

const ROLES: [&str; 5] = ["viewer", "server-admin", "network-admin", "storage-admin", "cluster-admin"];
const ENDS_WITHIN: Duration = Duration::from_secs(10);

/// As docs/how-to/security.md says it, and not by the director's table.
fn may(role: &str, service: &str, method: &str) -> bool {
    let reads = ["Get", "List", "Watch", "WhatIf"].iter().any(|it| method.starts_with(it))
        && !["ListTargets", "GetProfileLogs"].contains(&method);
    let changes: &[&str] = match role {
        "server-admin" => &["Server", "Profile", "Template", "Vnic", "Vhba", "Problem", "Task"],
        "network-admin" if method == "ReleasePool" => &[],
        "network-admin" => &["Lan", "Vnic", "AccessList", "Pool", "QosPolicy", "Problem"],
        "storage-admin" => &["San", "Vhba", "Pool", "QosPolicy", "Problem"],
        _ => &[],
    };
    let makes_token = role == "server-admin" && method == "CreateServerToken" || method == "CreateLoginToken";
    let manages_volumes = match method {
        "CreateSnapshot" | "DeleteSnapshot" | "FreezeProfile" | "ThawProfile" => {
            ["server-admin", "storage-admin"].contains(&role)
        }
        "RestoreSnapshot" | "CloneProfile" | "AttachVolume" => role == "server-admin",
        "DeleteVolume" | "TestDriver" => role == "storage-admin",
        _ => false,
    };
    // Without changes.
    let applies = method == "ApplyConfiguration";
    reads
        || applies
        || makes_token
        || manages_volumes
        || role == "cluster-admin"
        || changes.contains(&service.trim_end_matches("Service"))
}

fn expected_refusal(caller: &str, service: &str, method: &str) -> Option<Code> {
    match caller {
        _ if method == "RedeemLoginToken" => Some(Code::Unauthenticated),
        "nobody" => Some(Code::Unauthenticated),
        role if role != "server" && may(role, service, method) => None,
        _ => Some(Code::PermissionDenied),
    }
}

/// `options` give curl the caller's credentials.
fn check_json(lab: &Lab, director: &str, caller: &str, options: &str, methods: &[(&str, &str)]) -> Result<()> {
    let is_token = options.contains("Bearer");
    let rotates_ca = |method| caller == "cluster-admin" && method == "RotateCa" && !is_token;
    let methods = methods.iter().filter(|(_, method)| !method.starts_with("Watch") && !rotates_ca(*method));
    let paths: Vec<_> = methods.clone().map(|(service, method)| format!("/twinrail.v1.{service}/{method}")).collect();
    let statuses = json::statuses(lab, director, &format!("{options} --json {{}}"), &paths)?;
    ensure!(statuses.len() == paths.len(), "{statuses:?}");
    for ((service, method), status) in methods.zip(statuses) {
        let gives_credentials = method.starts_with("Create") && method.ends_with("Token")
            || method.ends_with("Certificate")
            || ["RotateCa", "ApproveMachine"].contains(method);
        let expected: &[u16] = match expected_refusal(caller, service, method) {
            Some(Code::Unauthenticated) => &[401],
            None if !(is_token && gives_credentials) => &[200, 400, 404],
            _ => &[403],
        };
        ensure!(expected.contains(&status), "{method} by {caller} with {options}: {status}");
    }
    Ok(())
}

#[test]
fn every_method_answers_the_roles_that_may_call_it_and_nobody_else() -> Result<()> {
    in_lab(Layout::with_servers(1), |lab| {
        let follower = lab.start_cluster()?.leader().and_then(|it| lab.layout.another_director(&it))?;
        let files = prost_types::FileDescriptorSet::decode(FILE_DESCRIPTOR_SET)?.file;
        let services = files.iter().flat_map(|it| &it.service);
        let methods: Vec<_> = services.flat_map(|it| it.method.iter().map(|one| (it.name(), one.name()))).collect();
        ensure!(methods.len() > 80, "only {} methods are found", methods.len());
        let mut callers = vec![("nobody", None), ("server", Some(lab.run_dir().join("s1/security")))];
        for role in ROLES {
            callers.push((role, Some(lab.create_user(&follower, role, role)?)));
        }
        let address = lab.api_address(&follower)?;
        lab.api(&follower)?.run(async |_| {
            for (caller, credentials) in &callers {
                let channel = api::connect(address, credentials.as_deref()).await?;
                for (service, method) in &methods {
                    // An empty request would replace the CA. The tests in `rotation` make this call.
                    if (*caller, *method) == ("cluster-admin", "RotateCa") {
                        continue;
                    }
                    let ended = call(&channel, &format!("/twinrail.v1.{service}/{method}")).await?;
                    let refusal =
                        Some(ended.code()).filter(|it| [Code::Unauthenticated, Code::PermissionDenied].contains(it));
                    ensure!(refusal == expected_refusal(caller, service, method), "{method} by {caller}: {ended}");
                }
            }
            Ok(())
        })?;
        for (caller, credentials) in &callers {
            let options = credentials.as_deref().map(json::certificate_options).unwrap_or_default();
            check_json(lab, &follower, caller, &format!("--http1.1 {options}"), &methods)?;
        }
        for role in ROLES {
            let token = lab.cli(&follower)?.run(&format!("user token create {role} test"))?;
            check_json(lab, &follower, role, &format!("--http2 {}", json::token_options(&token)), &methods)?;
        }
        Ok(())
    })
}

#[test]
fn a_revocation_holds_at_once_on_open_streams_too_and_the_audit_trail_has_the_names() -> Result<()> {
    in_lab(Layout::with_servers(1), |lab| {
        let root = lab.start_directors()?;
        let folder = lab.create_user("d1", "anna", "network-admin")?.display().to_string();
        let endpoint = lab.endpoint("d2")?;
        let anna = lab.cli("s1")?.with_endpoint(&endpoint);
        let as_anna = |line: &str| format!("{line} --credentials {folder}");
        let watch = as_anna(&format!("event watch --endpoint {endpoint}"));
        let mut watch = lab.spawn("s1", "watch", lab.programs.twinrail()?, &Vec::from_iter(watch.split(' ')))?;
        let mut number = 0;
        wait_until(ENDS_WITHIN, "the watch tells a change", || {
            number += 1;
            anna.run(&as_anna(&format!("lan create lan-{number}")))?;
            Ok(lab.log("watch")?.contains("lan-"))
        })?;
        let file = lab.run_dir().join("anna.toml");
        let apply = |text: &str| {
            std::fs::write(&file, text)?;
            anna.run(&as_anna(&format!("apply -f {}", file.display())))
        };
        let is_denied = |text: &str, role: &str| apply(text).is_err_and(|error| format!("{error:#}").contains(role));
        ensure!(is_denied("[lan.edge]\n[profile.web]", "server-admin"), "a network admin has created a profile");
        apply("[lan.edge]")?;
        root.run("user update anna --role viewer")?;
        ensure!(is_denied("[lan.other]", "network-admin"), "a viewer has created a LAN");
        anna.must_fail(&as_anna("lan delete lan-1"), "network-admin")?;
        root.run("user delete anna")?;
        ensure!(!watch.wait(ENDS_WITHIN)?.success() && lab.log("watch")?.contains("revoked"), "{}", lab.log("watch")?);
        root.run("user create anna --role cluster-admin")?;
        anna.must_fail(&as_anna("lan list"), "revoked")?;

        let bert = lab.create_user("d1", "bert", "cluster-admin")?;
        let token = token_file(lab, &anna, &format!("--director d3 --credentials {}", bert.display()))?;
        lab.cli("d2")?.run("user delete bert")?;
        let join = format!("director join --token-file {token} --config {}", configuration(lab, "d3"));
        lab.cli("d3")?.must_fail(&join, "no longer authorized")?;

        let audit = root.json("cluster audit --limit 1000")?;
        let entries = audit.as_array().context("no list")?.iter();
        let of_anna = entries.filter(|it| it["actor"].as_str().is_some_and(|it| it.starts_with("user anna")));
        let of_anna: String = of_anna.map(ToString::to_string).collect();
        ensure!(of_anna.contains("lans/lan-1") && of_anna.contains("ListLans"), "{audit:#}");
        json::a_token_works_until_it_is_deleted_or_expires(lab, &root)
    })
}

/// The others may have revoked the user, and such a token gives the CA's key.
#[test]
fn a_director_without_a_majority_makes_a_directors_token_for_root_alone() -> Result<()> {
    in_lab(Layout::with_servers(1), |lab| {
        lab.start_directors()?;
        let anna = lab.create_user("d1", "anna", "cluster-admin")?;
        let create = format!("token create --director d2 --timeout 4s --credentials {}", anna.display());
        let remote = lab.cli("s1")?.with_endpoint(&lab.endpoint("d1")?);
        remote.run(&create)?;
        let probe = |lab: &Lab| json::statuses(lab, "d1", "", &["/healthz", "/readyz", "/openapi.json", "/"]);
        wait_until(ENDS_WITHIN, "a ready director", || Ok(probe(lab)? == [200, 200, 200, 404]))?;
        ["d2", "d3"].into_iter().try_for_each(|it| lab.kill(it))?;
        ensure!(remote.run(&create).is_err(), "a user has got a token");
        wait_until(ENDS_WITHIN, "a director that is not ready", || Ok(probe(lab)? == [200, 503, 200, 404]))?;
        lab.cli("d1")?.run("token create --director d2").map(drop)
    })
}
