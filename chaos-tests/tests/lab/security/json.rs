//! Calls the JSON API with curl. The tests in `roles` use it beside gRPC.

use std::path::Path;

use anyhow::{Result, ensure};
use twinrail_lab::{Cli, Lab};

use crate::problems::has;
use crate::recovery::WITHIN;

/// The HTTP status for each path. `options` are for curl.
pub fn statuses(lab: &Lab, director: &str, options: &str, paths: &[impl AsRef<str>]) -> Result<Vec<u16>> {
    let address = lab.api_address(director)?;
    let ca = lab.run_dir().join("ca/ca.crt");
    let mut script = format!("curl -sS --noproxy '*' --cacert {} -w '%{{http_code}} ' {options}", ca.display());
    for path in paths {
        script += &format!(" -o /dev/null https://{address}{}", path.as_ref());
    }
    Ok(lab.script(director, &script)?.split_whitespace().map(str::parse).collect::<Result<_, _>>()?)
}

pub fn certificate_options(folder: &Path) -> String {
    format!("--cert {0}/client.crt --key {0}/client.key", folder.display())
}

pub fn token_options(token: &str) -> String {
    format!("-H 'Authorization: Bearer {}'", token.trim())
}

pub fn a_token_works_until_it_is_deleted_or_expires(lab: &Lab, root: &Cli) -> Result<()> {
    root.run("user create ci --role network-admin")?;
    let brief = root.run("user token create ci brief --expires 3s")?;
    let token = root.run("user token create ci pipeline")?;
    let folder = lab.run_dir().join("ci");
    std::fs::create_dir(&folder)?;
    std::fs::copy(lab.run_dir().join("ca/ca.crt"), folder.join("ca.crt"))?;
    std::fs::write(folder.join("token"), &token)?;
    let create = |lan| format!("lan create {lan} --credentials {}", folder.display());
    for director in lab.layout.director_names() {
        lab.cli("s1")?.with_endpoint(&lab.endpoint(&director)?).run(&create(director))?;
    }
    for (options, expected) in [(String::new(), 401), (token_options(&token), 200)] {
        let found = statuses(lab, "d1", &options, &["/metrics"])?;
        ensure!(found == [expected], "the metrics answered {found:?}");
    }
    a_request_changes_only_what_it_names(lab, root, &token)?;
    let plain = lab.cli("s1")?.with_endpoint(&format!("http://{}", lab.api_address("d1")?));
    plain.must_fail(&create("plain".to_owned()), "only to an https endpoint")?;
    let audit = root.json("cluster audit")?.to_string();
    ensure!(audit.contains("user ci (token pipeline)") && !audit.contains(token.trim()), "{audit}");

    root.wait_until("problem list", WITHIN, |list| {
        has(list, "TOKEN_EXPIRES") && list.to_string().contains("expired at")
    })?;
    root.run("user token delete ci pipeline")?;
    for director in lab.layout.director_names() {
        for secret in [&token, &brief] {
            let options = format!("{} --json {{}}", token_options(secret));
            let found = statuses(lab, &director, &options, &["/twinrail.v1.LanService/ListLans"])?;
            ensure!(matches!(found[..], [401 | 403]), "{director} answered {found:?}");
        }
    }
    Ok(())
}

fn a_request_changes_only_what_it_names(lab: &Lab, root: &Cli, token: &str) -> Result<()> {
    root.run("lan update d1 --uplink d1=lan0")?;
    let body = r#"{"lan": {"name": "lans/d1", "description": "new"}}"#;
    let options = format!("{} --json '{body}'", token_options(token));
    for (query, status, description) in
        [("?validateOnly=true", 200, None), ("?validateonly=true", 400, None), ("", 200, Some("new"))]
    {
        let found = statuses(lab, "d1", &options, &[format!("/twinrail.v1.LanService/UpdateLan{query}")])?;
        let lan = root.json("lan show d1")?;
        ensure!(found == [status] && lan["description"].as_str() == description, "{query}: {found:?}, {lan}");
        ensure!(lan.to_string().contains("lan0"), "the uplinks are gone: {lan}");
    }
    root.run("lan delete d1").map(drop)
}
