//! The results of `san qualify`, and the verdict.

use serde::Serialize;
use serde_json::{Value, json};
use twinrail_proto::domain::{LoginPolicy, SanPort};
use twinrail_proto::grpc::v1;
use twinrail_storage::verify::Tally;

use crate::output::{render, table};
use crate::text::{or_nothing, short};

/// An empty `problem` means success, here and in the parts.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    san: String,
    scratch: String,
    pub logins: Vec<Login>,
    pub duplicates: Vec<Duplicate>,
    pub takeovers: Vec<Takeover>,
    blocks: Blocks,
    pub load_problem: String,
    /// The SAN's settings declare that the fabric rejects a duplicate login.
    #[serde(skip)]
    relies_on_rejection: bool,
    /// The SAN's settings declare that a duplicate login ends the first session.
    #[serde(skip)]
    relies_on_replacement: bool,
}

#[derive(Debug, Default, Serialize)]
pub struct Login {
    pub director: String,
    version: String,
    uplink: String,
    pub target: String,
    pub warnings: Vec<String>,
    pub problem: String,
}

#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Duplicate {
    pub home: String,
    pub second: String,
    pub accepted: bool,
    pub ended_first: bool,
    /// Of the second director.
    pub hba: String,
    pub problem: String,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Takeover {
    pub from: String,
    pub to: String,
    pub pause_ms: u64,
    pub fence: String,
}

#[derive(Debug, Default, Serialize)]
struct Blocks {
    written: u64,
    verified: u64,
    stale: u64,
    lost: u64,
    torn: u64,
    errors: u64,
}

impl Report {
    pub fn new(san: &v1::San, directors: &[v1::Director], scratch: String) -> Self {
        let login = |uplink: &v1::SanUplink| {
            let director = directors.iter().find(|director| director.name == uplink.director);
            let version = director.map(|director| director.version.clone()).unwrap_or_default();
            Login { director: short(&uplink.director), version, uplink: uplink.port.clone(), ..Login::default() }
        };
        let ports: Vec<SanPort> = san.uplinks.iter().filter_map(|uplink| uplink.port.parse().ok()).collect();
        let has_one_portal = ports
            .iter()
            .all(|port| *port == ports[0] && matches!(port, SanPort::Iscsi(iscsi) if iscsi.portals.len() == 1));
        Self {
            san: short(&san.name),
            scratch,
            logins: san.uplinks.iter().map(login).collect(),
            relies_on_rejection: matches!(ports.first(), Some(SanPort::Fc(fc)) if fc.policy == Some(LoginPolicy::FirstWins)),
            relies_on_replacement: san.fence() == v1::SanFence::Login && has_one_portal,
            ..Self::default()
        }
    }

    pub fn set_tally(&mut self, tally: &Tally) {
        let Tally { writes, reads, errors, stale, lost, torn, failure: _ } = *tally;
        self.blocks = Blocks { written: writes, verified: reads, stale, lost, torn, errors };
    }

    /// Why the SAN has not passed, the worst first.
    pub fn failures(&self) -> Vec<String> {
        let Blocks { stale, lost, torn, errors, .. } = self.blocks;
        let mut failures = Vec::new();
        if stale + lost + torn > 0 {
            failures.push(format!("takeovers corrupt data: {} blocks had the wrong contents", stale + lost + torn));
        }
        let tested = || self.duplicates.iter().filter(|duplicate| duplicate.problem.is_empty());
        if self.relies_on_rejection && tested().any(|duplicate| duplicate.accepted || duplicate.ended_first) {
            failures.push("the fabric accepts a duplicate login, so first-login-wins is unsafe: remove it".to_owned());
        }
        if self.relies_on_replacement && tested().any(|duplicate| !duplicate.ended_first) {
            failures
                .push("a second login does not end the first, so --fence login is unsafe: use lun-reset".to_owned());
        }
        if errors > 0 {
            failures.push(format!("{errors} reads or writes failed"));
        }
        for Login { director, problem, warnings, .. } in &self.logins {
            failures.extend((!problem.is_empty()).then(|| format!("{director} cannot serve the LUN: {problem}")));
            failures.extend(warnings.iter().map(|warning| format!("{director}: {warning}")));
        }
        for Duplicate { second, problem, .. } in self.duplicates.iter().filter(|it| !it.problem.is_empty()) {
            failures.push(format!("the duplicate login from {second} was not tested: {problem}"));
        }
        if !self.load_problem.is_empty() {
            failures.push(format!("the takeovers did not finish: {}", self.load_problem));
        } else if self.takeovers.is_empty() {
            failures.push("no takeover was tested".to_owned());
        }
        failures
    }

    pub fn to_json(&self, failures: &[String]) -> Value {
        let mut value = json!(self);
        value["passed"] = failures.is_empty().into();
        value["failures"] = failures.into();
        value
    }

    pub fn to_text(&self, failures: &[String]) -> String {
        let Blocks { written, verified, stale, lost, torn, errors } = self.blocks;
        let logins = table(&["DIRECTOR", "VERSION", "UPLINK", "RESULT"], self.logins.iter().map(Login::row));
        let duplicates = table(&["FIRST", "SECOND", "RESULT", "HBA"], self.duplicates.iter().map(Duplicate::row));
        let takeovers = table(&["FROM", "TO", "PAUSE", "FENCE, MS"], self.takeovers.iter().map(Takeover::row));
        let longest = self.takeovers.iter().map(|takeover| takeover.pause_ms).max();
        let verdict =
            if failures.is_empty() { "PASSED".to_owned() } else { format!("FAILED\n  {}", failures.join("\n  ")) };
        [
            format!("SAN {}, tested with {}", self.san, self.scratch),
            format!("Logins\n{}", render(&logins)),
            format!("Duplicate logins\n{}", render(&duplicates)),
            format!("Takeovers under writes\n{}", render(&takeovers)),
            format!(
                "Blocks: {written} written, {verified} verified; {stale} stale, {lost} lost, {torn} torn; {errors} I/O \
                 errors"
            ),
            format!("Longest pause: {}", longest.map_or("not measured".to_owned(), |ms| format!("{ms} ms"))),
            verdict,
        ]
        .join("\n\n")
    }
}

impl Login {
    fn row(&self) -> Vec<String> {
        let result = if self.problem.is_empty() { format!("ok: {}", self.target) } else { "failed".to_owned() };
        vec![self.director.clone(), or_nothing(&self.version), self.uplink.clone(), result]
    }
}

impl Duplicate {
    fn row(&self) -> Vec<String> {
        let result = match (self.accepted, self.ended_first) {
            _ if !self.problem.is_empty() => "not tested",
            (_, true) => "the second login ends the first",
            (true, false) => "both are logged in",
            (false, false) => "the second login is rejected",
        };
        vec![self.home.clone(), self.second.clone(), result.to_owned(), or_nothing(&self.hba)]
    }
}

impl Takeover {
    fn row(&self) -> Vec<String> {
        vec![self.from.clone(), self.to.clone(), format!("{} ms", self.pause_ms), self.fence.clone()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failures(port: &str, fence: v1::SanFence, accepted: bool, ended_first: bool) -> Vec<String> {
        let uplink = |director: &str| v1::SanUplink { director: director.to_owned(), port: port.to_owned() };
        let uplinks = ["directors/d1", "directors/d2"].map(uplink).into();
        let mut report =
            Report::new(&v1::San { uplinks, fence: fence.into(), ..Default::default() }, &[], String::new());
        report.duplicates.push(Duplicate { accepted, ended_first, ..Duplicate::default() });
        report.takeovers.push(Takeover { from: "d1".into(), to: "d2".into(), pause_ms: 1, fence: String::new() });
        report.failures()
    }

    #[test]
    fn a_duplicate_login_fails_only_a_san_that_declares_the_opposite() {
        use v1::SanFence::{Login, LunReset};
        let iscsi = "iscsi://192.0.2.7:3260/iqn.2026-11.net.example:array";
        for (port, fence, accepted, ended_first, passes) in [
            ("fc:host3", LunReset, true, true, true),
            ("fc:host3", LunReset, false, false, true),
            ("fc:host3,first-login-wins", LunReset, false, false, true),
            ("fc:host3,first-login-wins", LunReset, true, false, false),
            ("fc:host3,first-login-wins", LunReset, false, true, false),
            (iscsi, LunReset, true, false, true),
            (iscsi, Login, true, true, true),
            (iscsi, Login, true, false, false),
        ] {
            let failures = failures(port, fence, accepted, ended_first);
            assert_eq!(failures.is_empty(), passes, "{port}, {fence:?}: {failures:?}");
        }
    }

    #[test]
    fn a_report_without_takeovers_does_not_pass() {
        assert_eq!(Report::default().failures(), ["no takeover was tested"]);
    }
}
