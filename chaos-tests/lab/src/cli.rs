//! The `twinrail` command line, run on a machine of the lab as an operator would.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

use super::api::Api;
use super::query::Query;
use super::{Namespace, setting, shell};

/// The polling interval, before [`setting::pace`] lengthens it.
const RETRY: Duration = Duration::from_millis(20);

#[derive(Clone, Debug)]
pub struct Cli {
    namespace: Namespace,
    program: PathBuf,
    endpoint: Option<String>,
    /// The director that [`Self::poll`] calls directly.
    api: Option<Api>,
    is_stale: bool,
}

impl Cli {
    pub fn new(namespace: Namespace, program: PathBuf, api: Option<Api>) -> Self {
        Self { namespace, program, endpoint: None, api, is_stale: false }
    }

    /// Another director than the one on this machine.
    pub fn with_endpoint(self, endpoint: &str) -> Self {
        Self { endpoint: Some(endpoint.to_owned()), api: None, ..self }
    }

    /// Reads the director's local state, which needs no quorum.
    pub fn stale(self) -> Self {
        Self { is_stale: true, ..self }
    }

    /// The environment that makes a command in a shell do the same: `NAME=value …`.
    pub fn environment(&self) -> String {
        self.namespace.variables.iter().map(|(name, value)| format!("{name}={} ", value.display())).collect()
    }

    /// Runs a command line (words separated by spaces) and returns its JSON.
    pub fn json(&self, line: &str) -> Result<Value> {
        let text = self.run(&format!("{line} --output json"))?;
        serde_json::from_str(&text).with_context(|| format!("`twinrail {line}` did not print JSON: {text}"))
    }

    /// Returns the same as [`Self::json`], but starts no process for the most common status commands.
    pub fn poll(&self, line: &str) -> Result<Value> {
        let Some((api, query)) = self.api.as_ref().zip(Query::parse(line)) else { return self.json(line) };
        let response = api.run(async |channel| query.send(channel, self.is_stale).await);
        response.with_context(|| format!("the call for `twinrail {line}` failed"))
    }

    /// Runs a command line and returns what it printed.
    pub fn run(&self, line: &str) -> Result<String> {
        shell::run(&mut self.command(line))
    }

    /// Runs `access-list create` or `access-list update`.
    pub fn set_access_list(&self, verb: &str, name: &str, rules: &[impl AsRef<str>]) -> Result<()> {
        let mut command = self.command(&format!("access-list {verb} {name}"));
        shell::run(command.args(rules.iter().flat_map(|rule| ["--rule", rule.as_ref()]))).map(drop)
    }

    /// Runs a command line and returns what it printed on standard error.
    pub fn remarks(&self, line: &str) -> Result<String> {
        let output = self.command(line).output()?;
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        ensure!(output.status.success(), "`twinrail {line}` failed: {said}");
        Ok(said)
    }

    fn command(&self, line: &str) -> Command {
        let mut words: Vec<&str> = line.split_whitespace().collect();
        if let Some(endpoint) = &self.endpoint {
            words.extend(["--endpoint", endpoint]);
        }
        words.extend(self.is_stale.then_some("--stale"));
        self.namespace.command(&self.program, &words)
    }

    /// Runs command lines one after the other.
    pub fn run_all(&self, lines: impl IntoIterator<Item = impl AsRef<str>>) -> Result<()> {
        lines.into_iter().try_for_each(|line| self.run(line.as_ref()).map(drop))
    }

    /// Runs a command line that must fail with these words, and returns the whole error.
    pub fn must_fail(&self, line: &str, words: &str) -> Result<String> {
        let Err(error) = self.run(line) else { bail!("`{line}` was accepted") };
        let said = format!("{error:#}");
        // The error quotes the command line, whose words prove nothing.
        let answer = said.split_once("` failed ").map_or("", |it| it.1);
        ensure!(answer.contains(words), "the error lacks {words:?}: {said}");
        Ok(said)
    }

    /// Runs a change that is rightly refused for a while, with these words. Every other failure is one at once.
    pub fn run_past_refusal(&self, line: &str, refusal: &str, patience: Duration) -> Result<String> {
        let end = Instant::now() + setting::patience(patience);
        loop {
            match self.run(line) {
                Err(error) if format!("{error:#}").contains(refusal) && Instant::now() < end => {
                    std::thread::sleep(setting::pace(RETRY));
                }
                outcome => return outcome,
            }
        }
    }

    /// The newest entry of the audit trail that people made: machines change something by themselves at any time.
    pub fn last_change_of_people(&self) -> Result<Value> {
        let audit = self.json("cluster audit --limit 1000")?;
        let of_people = |it: &&Value| {
            it["actor"].as_str().is_some_and(|it| !it.starts_with("director ") && !it.starts_with("server "))
        };
        audit
            .as_array()
            .context("the audit log is not a list")?
            .iter()
            .find(of_people)
            .cloned()
            .context("the audit log has no changes")
    }

    /// Polls a command until its JSON satisfies the condition.
    pub fn wait_until(&self, line: &str, patience: Duration, holds: impl Fn(&Value) -> bool) -> Result<Value> {
        let patience = setting::patience(patience);
        let end = Instant::now() + patience;
        loop {
            let answer = self.poll(line);
            match answer {
                Ok(value) if holds(&value) => return Ok(value),
                Err(error) if Instant::now() >= end => return Err(error),
                Ok(value) if Instant::now() >= end => {
                    bail!("`twinrail {line}` did not show the expected state within {patience:?}; last output: {value}")
                }
                _ => std::thread::sleep(setting::pace(RETRY)),
            }
        }
    }

    pub fn program(&self) -> &Path {
        &self.program
    }
}
