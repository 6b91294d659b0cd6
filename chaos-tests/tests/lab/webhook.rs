//! The webhook reports the leader's own death and the loss of the quorum, and a stalled receiver delays no failover.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use twinrail_lab::scenario::{DEVICES, deploy_lines, eventually, network_lines, wait_until};
use twinrail_lab::{Lab, Layout};

use crate::harness::in_lab;

const TIMEOUT: Duration = Duration::from_secs(40);
const ADDRESS: &str = "127.0.0.1:8099";
const SECRET: &str = "s3cret";

#[test]
fn events_arrive_across_a_leader_change_and_without_a_quorum() -> Result<()> {
    in_lab(Layout::with_servers(1).short_timeouts(), |lab| {
        let mut receiver = Receiver::start_with_directors(lab)?;
        lab.start("s1")?;
        let cli = lab.any_cli()?;
        cli.wait_for_cluster(TIMEOUT, |cluster| lab.layout.director_names().iter().all(|name| cluster.is_alive(name)))?;
        cli.wait_until("server list", TIMEOUT, |servers| !servers[0].is_null())?;
        cli.run_all(network_lines())?;
        cli.run_all(deploy_lines("web-1", "s1"))?;
        let leader = cli.leader()?;
        if cli.vnic("web-1", DEVICES[0])?.home() != leader {
            cli.run(&format!("vnic move web-1/{} --to {leader}", DEVICES[0]))?;
        }

        // The receiver answers nothing until the failover is complete.
        lab.power_cut(&leader)?;
        let cli = lab.any_cli()?;
        wait_until(TIMEOUT, "the failover", || {
            Ok(cli.vnic("web-1", DEVICES[0]).is_ok_and(|vnic| vnic.home() != leader))
        })?;
        let refused = eventually(TIMEOUT, "a request", || receiver.answer("503 Service Unavailable"))?;
        receiver.wait_for("the retry", |event| event["id"] == refused["id"])?;
        let subject = format!("directors/{leader}");
        let failover = receiver.wait_for("the failover", |event| event["failover"]["moves"][0]["from"] == subject)?;
        ensure!(failover["type"] == "failover" && failover["text"].to_string().contains("web-1/"), "{failover}");
        receiver.wait_for_problem("REASON_DIRECTOR_UNREACHABLE")?;

        let second_leader = cli.leader()?;
        receiver.accepted.clear();
        lab.cut_off(&second_leader)?;
        let opened = receiver.wait_for_problem("REASON_NO_QUORUM")?;
        lab.reconnect(&second_leader)?;
        let cleared = opened["id"].as_str().context("no ID")?.replace("opened", "cleared");
        receiver.wait_for("the quorum's return", |event| event["id"] == cleared)?;

        let logs: String = lab.layout.director_names().iter().map(|name| lab.log(name)).collect::<Result<_>>()?;
        ensure!(logs.contains("the receiver answered 503") && !logs.contains(SECRET), "{logs}");
        Ok(())
    })
}

/// Listens on each director's loopback device.
struct Receiver {
    listeners: Vec<TcpListener>,
    accepted: Vec<Value>,
}

impl Receiver {
    fn start_with_directors(lab: &mut Lab) -> Result<Self> {
        let file = lab.run_dir().join("webhook-key");
        std::fs::write(&file, SECRET)?;
        let section = format!("[webhook]\nurl = 'http://{ADDRESS}/{SECRET}'\nsecret_header = 'X-Key'\n");
        let section: toml::Table = format!("{section}secret_file = {file:?}").parse()?;
        let mut listeners = Vec::new();
        for director in lab.layout.director_names() {
            let listener = lab.namespace(&director)?.run(|| Ok(TcpListener::bind(ADDRESS)?))?;
            listener.set_nonblocking(true)?;
            listeners.push(listener);
            lab.start_with(&director, |config| config.extend(section.clone()))?;
        }
        Ok(Self { listeners, accepted: Vec::new() })
    }

    /// Answers a waiting request, and returns its event.
    fn answer(&self, status: &str) -> Result<Option<Value>> {
        let Some((stream, _)) = self.listeners.iter().find_map(|listener| listener.accept().ok()) else {
            return Ok(None);
        };
        stream.set_read_timeout(Some(TIMEOUT))?;
        let mut reader = BufReader::new(&stream);
        let head: Vec<_> = (&mut reader).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
        ensure!(head.contains(&format!("x-key: {SECRET}")), "{head:?}");
        let event: Value = serde_json::Deserializer::from_reader(reader).into_iter().next().context("no body")??;
        println!("{status}: {event}");
        stream.set_nonblocking(true)?;
        if stream.peek(&mut [0]).is_ok() {
            // The sender has died or timed out.
            return Ok(None);
        }
        (&stream).write_all(format!("HTTP/1.1 {status}\r\n\r\n").as_bytes())?;
        Ok(Some(event))
    }

    fn wait_for(&mut self, what: &str, matches: impl Fn(&Value) -> bool) -> Result<Value> {
        eventually(TIMEOUT, what, || {
            self.accepted.extend(self.answer("204 No Content")?);
            Ok(self.accepted.iter().find(|event| matches(event)).cloned())
        })
    }

    fn wait_for_problem(&mut self, reason: &str) -> Result<Value> {
        self.wait_for(reason, |event| event["type"] == "problem.opened" && event["problem"]["reason"] == reason)
    }
}
