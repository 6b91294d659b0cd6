//! `doctor --production`: the items of docs/how-to/production.md that concern the whole cluster.

use std::time::Duration;

use serde_json::Value;
use twinrail_cli::rough;
use twinrail_common::config::DirectorConfig;

use super::cluster::{ask, items, short_name};
use super::findings::Findings;
use super::findings::Status::{Error, Warning};

/// With a shorter hello interval for each server, a director without the kernel datapath exchanges more than 2,000
/// hellos a second on each rail. docs/planning.md has the reasoning.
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
        if self.status["graceStatus"]["quorumLost"] == true {
            findings.add(Error, "quorum", "this director has no quorum: see `twinrail cluster show`");
        } else {
            findings.report(Warning, "quorum", "the cluster can lose a director", self.quorum());
            findings.report(Warning, "quorum", &self.continuation(), self.grace());
        }
        findings.report(Warning, "timeouts", "the hello interval suits the number of servers", self.timeouts());
        findings.report(Warning, "uplinks", "each LAN and SAN has working uplinks on two directors", self.uplinks());
        let protected = "each deployed service is restarted, and can move to a spare";
        findings.report(Warning, "applications", protected, self.applications());
        self.problems(findings);
    }

    fn quorum(&self) -> Option<String> {
        let text = "the cluster cannot lose a director: start the missing ones, or add a director or a witness";
        (number(&self.status["lossesTolerated"]) == 0).then(|| text.to_owned())
    }

    fn continuation(&self) -> String {
        match duration(&self.status["graceStatus"]["remaining"]) {
            Duration::ZERO => "no profile would stop without a quorum".to_owned(),
            time => format!("all profiles would continue without a quorum, for at least {}", rough(time)),
        }
    }

    /// The cluster's grace does not cover all profiles: those that ask for a spare do not inherit it.
    fn grace(&self) -> Option<String> {
        if duration(&self.status["quorumGrace"]).is_zero() {
            return Some("traffic stops if the quorum is lost: run `twinrail cluster update --quorum-grace 7d`".into());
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
        let has_kernel = |director: &Value| director["carrier"]["kind"] == "CARRIER_KIND_KERNEL";
        let mut running = items(&self.status["directors"]).iter().filter(|director| director["alive"] == true);
        (interval < INTERVAL_PER_SERVER * servers && !running.all(has_kernel)).then(|| {
            format!(
                "a hello interval of {interval:?} is short for {servers} servers on the user-space datapath: see \
                 docs/planning.md"
            )
        })
    }

    fn uplinks(&self) -> Vec<String> {
        let single = |kind: &str, networks: &Value| {
            let working = |network: &Value| {
                items(&network["uplinks"]).iter().filter(|uplink| self.reaches(&uplink["director"], network)).count()
            };
            let names = names(items(networks).iter().filter(|network| working(network) < 2))?;
            Some(format!(
                "these {kind} have fewer than two working uplinks, so their adapters cannot fail over: {names}"
            ))
        };
        [single("LANs", &self.lans), single("SANs", &self.sans)].into_iter().flatten().collect()
    }

    /// Whether the director is running, and reports no fault of its uplink to the network.
    fn reaches(&self, director: &Value, network: &Value) -> bool {
        let is_faulty = |uplink: &Value| {
            [&uplink["lan"], &uplink["san"]].contains(&&network["name"])
                && !["UPLINK_STATE_UP", "UPLINK_STATE_SETTLING"].iter().any(|state| uplink["state"] == *state)
        };
        let status = items(&self.status["directors"]).iter().find(|status| status["director"] == *director);
        status.is_some_and(|status| {
            status["alive"] == true
                && !items(&status["uplinks"]).iter().chain(items(&status["sanUplinks"])).any(is_faulty)
        })
    }

    fn applications(&self) -> Vec<String> {
        let is_deployed_service = |profile: &&Value| profile["service"].is_string() && profile["binding"].is_object();
        let report = |consequence: &str, applies: &dyn Fn(&Value) -> bool| {
            let services = items(&self.profiles).iter().filter(is_deployed_service);
            Some(format!("{consequence}: {}", names(services.filter(|profile| applies(profile)))?))
        };
        let uncovered = items(&self.status["spareCoverage"]["uncoveredProfiles"]);
        let problems = [
            report("without `--on-failure restart` or `move`, these profiles are not restarted", &|profile| {
                profile["onFailure"] != "ON_FAILURE_RESTART" && profile["onFailure"] != "ON_FAILURE_MOVE"
            }),
            report("without `--on-server-loss spare`, these profiles stay on a lost server", &|profile| {
                profile["onServerLoss"] != "ON_SERVER_LOSS_SPARE"
            }),
            report("these profiles are in maintenance, so nothing recovers them", &|profile| {
                profile["maintenance"] == true
            }),
            report("without `--memory`, these profiles count as fitting on every shared spare", &|profile| {
                number(&self.status["spareCoverage"]["sharedSpares"]) > 0 && profile["memoryBytes"].is_null()
            }),
            report("these services are not monitored, as `twinrail profile show` explains", &is_unmonitored),
            report("no spare can take these profiles, as `twinrail cluster show` explains", &|profile| {
                uncovered.iter().any(|entry| entry["profile"] == profile["name"])
            }),
        ];
        problems.into_iter().flatten().collect()
    }

    fn problems(&self, findings: &mut Findings) {
        let problems = items(&self.status["problemList"]["problems"]);
        let count = |severity: &str| problems.iter().filter(|problem| problem["severity"] == severity).count();
        let (critical, warnings) = (count("SEVERITY_CRITICAL"), count("SEVERITY_WARNING"));
        let text = format!("critical problems: {critical}, warnings: {warnings}; see `twinrail problem list`");
        let status = if critical > 0 { Error } else { Warning };
        let open = (critical + warnings > 0).then_some(text);
        findings.report(status, "problems", "no warning or critical problem is open", open);
    }
}

fn is_unmonitored(profile: &Value) -> bool {
    items(&profile["application"]["warnings"]).iter().any(|warning| warning["reason"] == "REASON_SERVICE_UNMONITORED")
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
        let lans = json!([{ "name": "lans/prod", "uplinks": [{ "director": "d1" }, { "director": "d2" }] }]);
        let mut findings = Findings::default();
        Cluster { status, lans, sans: json!([]), profiles }.examine(&mut findings);
        findings.render().lines().filter(|line| !line.starts_with("ok")).map(str::to_owned).collect()
    }

    fn status(online_servers: u32) -> Value {
        json!({
            "lossesTolerated": 1,
            "directors": [{ "director": "d1", "alive": true }, { "director": "d2", "alive": true }],
            "quorumGrace": "604800s",
            "timing": { "helloInterval": "0.010s" },
            "serverCounts": [{ "servers": online_servers }, { "servers": 1 }],
            "problemList": { "problems": [{ "severity": "SEVERITY_INFO" }] },
        })
    }

    #[test]
    fn the_default_timeouts_suit_twenty_servers_in_user_space_and_any_number_in_the_kernel() {
        assert_eq!(warnings(status(19), json!([])), [""; 0]);
        let found = warnings(status(20), json!([]));
        assert!(matches!(&found[..], [line] if line.contains("10ms is short for 21 servers")), "{found:?}");
        let mut status = status(999);
        (0..2).for_each(|index| status["directors"][index]["carrier"] = json!({ "kind": "CARRIER_KIND_KERNEL" }));
        assert_eq!(warnings(status, json!([])), [""; 0]);
    }

    #[test]
    fn a_grace_of_the_cluster_does_not_hide_profiles_without_one() {
        let mut status = status(1);
        status["graceStatus"] = json!({ "continuing": 3, "stopping": 2 });
        let found = warnings(status, json!([]));
        assert!(matches!(&found[..], [line] if line.contains("would stop without a quorum: 2")), "{found:?}");
    }

    /// The only warning or error after a change to the status of a healthy cluster.
    fn after(change: impl FnOnce(&mut Value), profiles: Value) -> String {
        let mut status = status(1);
        change(&mut status);
        let found = warnings(status, profiles);
        assert_eq!(found.len(), 1, "{found:?}");
        found.concat()
    }

    #[test]
    fn only_working_uplinks_count() {
        let unplugged = json!([{ "lan": "lans/prod", "state": "UPLINK_STATE_NO_CARRIER" }]);
        for (field, value) in [("alive", json!(false)), ("uplinks", unplugged)] {
            let line = after(|status| status["directors"][1][field] = value, json!([]));
            assert!(line.ends_with("cannot fail over: prod"), "{line}");
        }
    }

    #[test]
    fn a_lost_quorum_and_an_outage_are_errors() {
        let line = after(|status| status["graceStatus"] = json!({ "quorumLost": true, "stopping": 1 }), json!([]));
        assert!(line.starts_with("ERROR    quorum"), "{line}");
        let line =
            after(|status| status["problemList"]["problems"][0]["severity"] = json!("SEVERITY_CRITICAL"), json!([]));
        assert!(line.starts_with("ERROR    problems"), "{line}");
    }

    #[test]
    fn settings_alone_do_not_protect_a_service() {
        let protected = json!({
            "name": "profiles/db",
            "service": "postgresql",
            "binding": {},
            "onFailure": "ON_FAILURE_RESTART",
            "onServerLoss": "ON_SERVER_LOSS_SPARE",
        });
        let uncovered = json!({ "uncoveredProfiles": [{ "profile": "profiles/db" }] });
        assert!(after(|status| status["spareCoverage"] = uncovered, json!([protected])).contains("no spare can take"));

        let unmonitored = json!({ "warnings": [{ "reason": "REASON_SERVICE_UNMONITORED" }] });
        for (field, value, expected) in
            [("maintenance", json!(true), "in maintenance"), ("application", unmonitored, "not monitored")]
        {
            let mut profile = protected.clone();
            profile[field] = value;
            assert!(after(|_| (), json!([profile])).contains(expected), "{field}");
        }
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
