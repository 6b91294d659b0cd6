//! `doctor --production`: the items of docs/how-to/production.md that concern the whole cluster.

use std::time::Duration;

use serde_json::Value;

use super::cluster::{ask, items, short_name};
use super::findings::Findings;
use super::findings::Status::{Error, Warning};
use crate::config::DirectorConfig;

/// With a shorter hello interval for each server, a director exchanges more than 2,000 hellos a second on each rail.
/// docs/planning.md has the reasoning.
const INTERVAL_PER_SERVER: Duration = Duration::from_micros(500);
const MAX_NAMES: usize = 5;

/// The JSON output of the commands that the checks read.
struct Cluster {
    status: Value,
    lans: Value,
    sans: Value,
    profiles: Value,
}

pub fn examine(director: &DirectorConfig, findings: &mut Findings) {
    match Cluster::read(director) {
        Ok(cluster) => cluster.examine(findings),
        Err(error) => findings.add(Error, "cluster", format!("cannot ask the local director: {error}")),
    }
}

impl Cluster {
    fn read(director: &DirectorConfig) -> Result<Self, String> {
        Ok(Self {
            status: ask(director, "cluster show")?,
            lans: ask(director, "lan list")?,
            sans: ask(director, "san list")?,
            profiles: ask(director, "profile list")?,
        })
    }

    fn examine(&self, findings: &mut Findings) {
        findings.report(Warning, "quorum", "the cluster can lose a director", self.quorum());
        findings.report(Warning, "quorum", "all profiles would continue without a quorum", self.grace());
        findings.report(Warning, "timeouts", "the hello interval suits the number of servers", self.timeouts());
        findings.report(Warning, "uplinks", "each LAN and SAN has uplinks on two directors or more", self.uplinks());
        let protected = "each deployed service is restarted, and can move to a spare";
        findings.report(Warning, "applications", protected, self.applications());
        findings.report(Warning, "problems", "no warning or critical problem is open", self.problems());
    }

    fn quorum(&self) -> Option<String> {
        let text = "the cluster cannot lose a director: start the missing ones, or add a director or a witness";
        (number(&self.status["lossesTolerated"]) == 0).then(|| text.to_owned())
    }

    /// The cluster's grace does not cover all profiles: those that ask for a spare do not inherit it.
    fn grace(&self) -> Option<String> {
        if duration(&self.status["quorumGrace"]).is_zero() {
            return Some(
                "traffic stops if the quorum is lost: consider `twinrail cluster update --quorum-grace 7d`".into(),
            );
        }
        let stopping = number(&self.status["graceStatus"]["stopping"]);
        (stopping > 0).then(|| {
            format!(
                "profiles that would stop without a quorum: {stopping}; `twinrail cluster show` names them. With \
                 --on-server-loss spare, a profile needs its own grace: see docs/how-to/quorum-grace.md"
            )
        })
    }

    fn timeouts(&self) -> Option<String> {
        let servers: u32 = items(&self.status["serverCounts"]).iter().map(|count| number(&count["servers"])).sum();
        let interval = duration(&self.status["timing"]["helloInterval"]);
        (interval < INTERVAL_PER_SERVER * servers)
            .then(|| format!("a hello interval of {interval:?} is short for {servers} servers: see docs/planning.md"))
    }

    fn uplinks(&self) -> Vec<String> {
        let single = |kind: &str, networks: &Value| {
            let names = names(items(networks).iter().filter(|network| items(&network["uplinks"]).len() < 2))?;
            Some(format!("these {kind} have fewer than two uplinks, so their adapters cannot fail over: {names}"))
        };
        [single("LANs", &self.lans), single("SANs", &self.sans)].into_iter().flatten().collect()
    }

    fn applications(&self) -> Vec<String> {
        let has_service = |profile: &&Value| profile["service"].is_string() && profile["binding"].is_object();
        let without = |field: &str, good: &[&str], consequence: &str| {
            let lacks = |profile: &&Value| !good.iter().any(|value| profile[field] == *value);
            let names = names(items(&self.profiles).iter().filter(has_service).filter(lacks))?;
            Some(format!("{consequence}: {names}"))
        };
        let restarts = ["ON_FAILURE_RESTART", "ON_FAILURE_MOVE"];
        let problems = [
            without("onFailure", &restarts, "without --on-failure, these profiles are not restarted"),
            without(
                "onServerLoss",
                &["ON_SERVER_LOSS_SPARE"],
                "without --on-server-loss, these profiles stay on a lost server",
            ),
        ];
        problems.into_iter().flatten().collect()
    }

    fn problems(&self) -> Option<String> {
        let problems = items(&self.status["problemList"]["problems"]).iter();
        let count = problems.filter(|problem| problem["severity"] != "SEVERITY_INFO").count();
        (count > 0).then(|| format!("open warnings and critical problems: {count}; see `twinrail problem list`"))
    }
}

/// JSON output omits fields that are zero.
fn number(value: &Value) -> u32 {
    value.as_u64().and_then(|number| number.try_into().ok()).unwrap_or(0)
}

fn duration(value: &Value) -> Duration {
    let seconds = value.as_str().and_then(|text| text.strip_suffix('s')?.parse().ok());
    seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()).unwrap_or_default()
}

/// The first names of the resources, or `None` if there are no resources.
fn names<'a>(resources: impl Iterator<Item = &'a Value>) -> Option<String> {
    let names: Vec<&str> = resources.map(short_name).collect();
    match names.len() {
        0 => None,
        1..=MAX_NAMES => Some(names.join(", ")),
        count => Some(format!("{} and {} more", names[..MAX_NAMES].join(", "), count - MAX_NAMES)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn warnings(status: Value, profiles: Value) -> Vec<String> {
        let lans = json!([{ "name": "lans/prod", "uplinks": [{}, {}] }]);
        let mut findings = Findings::default();
        Cluster { status, lans, sans: json!([]), profiles }.examine(&mut findings);
        findings.render().lines().filter(|line| !line.starts_with("ok")).map(str::to_owned).collect()
    }

    fn status(online_servers: u32) -> Value {
        json!({
            "lossesTolerated": 1,
            "quorumGrace": "604800s",
            "timing": { "helloInterval": "0.010s" },
            "serverCounts": [{ "servers": online_servers }, { "servers": 1 }],
            "problemList": { "problems": [{ "severity": "SEVERITY_INFO" }] },
        })
    }

    #[test]
    fn the_default_timeouts_suit_twenty_servers() {
        assert_eq!(warnings(status(19), json!([])), [""; 0]);
        let expected =
            "WARNING  timeouts        a hello interval of 10ms is short for 21 servers: see docs/planning.md";
        assert_eq!(warnings(status(20), json!([])), [expected]);
    }

    #[test]
    fn a_grace_of_the_cluster_does_not_hide_profiles_without_one() {
        let mut status = status(1);
        status["graceStatus"] = json!({ "continuing": 3, "stopping": 2 });
        let found = warnings(status, json!([]));
        assert!(matches!(&found[..], [line] if line.contains("would stop without a quorum: 2")), "{found:?}");
    }

    #[test]
    fn only_deployed_services_need_protection() {
        let unprotected = |index| json!({ "name": format!("profiles/p{index}"), "service": "web", "binding": {}, "onFailure": "ON_FAILURE_MOVE" });
        let others =
            [json!({ "name": "profiles/idle", "service": "web" }), json!({ "name": "profiles/nic", "binding": {} })];
        let found = warnings(status(1), others.into_iter().chain((1..=7).map(unprotected)).collect());
        assert!(
            matches!(&found[..], [line] if line.ends_with("lost server: p1, p2, p3, p4, p5 and 2 more")),
            "{found:?}"
        );
    }
}
