//! schemathesis generates requests from `/openapi.json`. None may crash a director, cause an internal error, or get a
//! response outside the schema.

use std::process::Command;

use anyhow::{Result, ensure};
use twinrail_lab::{Layout, shell};

use crate::harness::for_sites_in;
use crate::manual::SOURCE;

#[test]
#[ignore = "it downloads schemathesis, and sends thousands of requests: `make test-long` runs it"]
fn schemathesis_finds_no_fault() -> Result<()> {
    let program = shell::run(&mut Command::new(format!("{SOURCE}/chaos-tests/scripts/schemathesis")))?;
    for_sites_in(Layout::one_director(1), |lab, cli, array| {
        twinrail_lab::web::Site::create(cli, array, "shop")?.format()?;
        cli.run("profile deploy shop --server s1")?;
        let (directory, endpoint) = (lab.run_dir().display(), lab.endpoint("d1")?);
        let config = format!("{SOURCE}/chaos-tests/tests/lab/schemathesis.toml");
        let tls =
            "--tls-verify operator/ca.crt --request-cert operator/client.crt --request-cert-key operator/client.key";
        let run = format!("{} --config-file {config} run {endpoint}/openapi.json {tls}", program.trim());
        let script = format!("cd {directory}; no_proxy='*' {run} > schemathesis.log; tail -n 20 schemathesis.log");
        let summary = lab.script("d1", &script)?;
        println!("{summary}");
        ensure!(summary.contains(" passed"), "no request was sent");
        cli.run("cluster show").map(drop)
    })
}
