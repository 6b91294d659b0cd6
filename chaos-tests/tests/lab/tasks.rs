//! The directors follow changes to their results, without the client that requested them.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use twinrail_lab::Cli;
use twinrail_lab::Layout;
use twinrail_lab::web::Site;

use super::harness::for_sites_in;
use super::problems::has;
use super::recovery::WITHIN;

#[test]
fn a_failed_evacuation_and_a_stuck_drain_say_why() -> Result<()> {
    for_sites_in(Layout::with_servers(2), |lab, cli, array| {
        Site::create(cli, array, "shop")?.format()?;
        reaches(cli, &cli.json("profile deploy shop --server s1 --no-wait")?["outcome"], "SUCCEEDED")?;

        std::fs::write(lab.run_dir().join("s1/fail-stop"), "")?;
        let failed = reaches(cli, &cli.json("server evacuate s1 --to s2 --no-wait")?, "FAILED")?;
        ensure!(failed["problem"]["reason"] == "REASON_STOP_FAILED", "{failed}");
        ensure!(
            failed["remaining"] == json!(["profiles/shop"]) && failed["actions"][1] == "TASK_ACTION_FORCE",
            "{failed}"
        );
        cli.wait_until("problem list", WITHIN, |list| has(list, "TASK_FAILED"))?;
        reaches(cli, &cli.json("server evacuate s1 --to s2 --no-wait --force")?, "SUCCEEDED")?;
        let open = cli.json("task list --open")?.to_string();
        ensure!(!open.contains("tasks/"), "{open}");

        cli.run_all(["director drain d1", "director drain d2"])?;
        let drain = cli.json("director drain d3 --no-wait")?["outcome"].take();
        let stuck = reaches(cli, &drain, "WAITING")?;
        ensure!(
            stuck["progress"] == "draining, 2 left" && stuck["problem"]["reason"] == "REASON_ADAPTER_STAYS",
            "{stuck}"
        );
        cli.run("director resume d1")?;
        reaches(cli, &drain, "SUCCEEDED").map(drop)
    })
}

/// Waits until the task that a response names has this state.
fn reaches(cli: &Cli, response: &Value, state: &str) -> Result<Value> {
    let task = response["task"].as_str().with_context(|| format!("no task in {response}"))?;
    cli.wait_until(&format!("task show {task}"), WITHIN, |task| task["state"] == format!("TASK_STATE_{state}"))
}
