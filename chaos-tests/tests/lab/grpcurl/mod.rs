//! grpcurl, a generic client, lists and describes every method through reflection on any director. It also calls every
//! method with real requests on a follower, which must forward leader-only calls. The first goes through the socket, the
//! second over TLS as a user.
//!
//! `make deps` installs grpcurl by `go install`. Where that failed, this test says so and fails: grpcurl is the first client that the
//! API is made for, and a test that passes without it would show nothing.

mod calls;
mod placeholders;

use std::collections::BTreeSet;
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use anyhow::{Context, Result, bail, ensure};
use calls::{CALLS, Call, Expected};
use placeholders::Placeholders;
use serde_json::Value;
use twinrail_lab::scenario::eventually;
use twinrail_lab::security::socket;
use twinrail_lab::{Lab, Layout, Namespace};

use crate::harness::{in_lab, with_cards};

/// What is read may follow what was changed (a server lets go, a home moves) a little later.
const SETTLES_WITHIN: std::time::Duration = std::time::Duration::from_secs(5);
/// What a stream has not told by then is missing.
const WATCH_SECONDS: &str = "90";

struct Grpcurl {
    namespace: Namespace,
    program: PathBuf,
    /// The flags that say who calls, and last the address.
    way: Vec<String>,
}

#[test]
fn grpcurl_lists_and_describes_everything_on_any_director() -> Result<()> {
    let program = program()?;
    in_lab(Layout::with_servers(0), |lab| {
        lab.start_directors()?;
        for director in lab.layout.director_names() {
            let grpcurl = Grpcurl::on(lab, &director, program.clone())?;
            let services = grpcurl.run(&[], &["list"])?;
            ensure!(services.contains("grpc.health.v1.Health"), "health is not listed on {director}: {services}");
            ensure!(!services.contains("internal"), "what is internal is listed on {director}: {services}");
            let descriptions = grpcurl.run(&[], &["describe"])?;
            for service in services.lines().filter(|it| it.starts_with("twinrail.v1.")) {
                let heading = format!("{service} is a service:");
                let described = descriptions.split("\n}\n").find(|text| text.starts_with(&heading));
                let described = described.with_context(|| format!("{service} is not described on {director}"))?;
                for method in grpcurl.run(&[], &["list", service])?.lines() {
                    let rpc = format!("rpc {} (", method.rsplit('.').next().unwrap_or_default());
                    ensure!(described.contains(&rpc), "{method} is not described on {director}: {described}");
                }
            }
        }
        Ok(())
    })
}

#[test]
fn grpcurl_calls_every_method_and_gets_real_answers() -> Result<()> {
    let program = program()?;
    with_cards(Layout::default(), &["s1"], |lab, _| {
        let leader = lab.any_cli()?.leader()?;
        let names = lab.layout.director_names();
        let asked = &lab.layout.another_director(&leader)?;
        let grpcurl =
            Grpcurl::on(lab, asked, program)?.with_credentials(&lab.create_user(asked, "anna", "cluster-admin")?);
        let mut words = Placeholders::new(&names);
        words.set("asked", asked);
        let mut called = BTreeSet::from(["EventService/Watch", "ProblemService/WatchProblems"].map(String::from));
        for call in CALLS {
            grpcurl.check(call, &mut words).with_context(|| format!("{} {}", call.method, call.request))?;
            called.insert(call.method.to_owned());
        }
        grpcurl.watch_and_resume()?;
        let has_history = |lists: &[Value]| lists.iter().any(|list| list.to_string().contains("acknowledgedBy"));
        grpcurl.stream_until("ProblemService/WatchProblems", r#"{"withCleared": true}"#, has_history)?;
        let listed: BTreeSet<String> = grpcurl.methods()?.into_iter().map(|it| it.replace('.', "/")).collect();
        ensure!(called == listed, "not called: {:?}", listed.difference(&called).collect::<Vec<_>>());
        Ok(())
    })
}

fn program() -> Result<PathBuf> {
    let program = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../target/tools/grpcurl");
    ensure!(
        program.exists(),
        "grpcurl is not in target/tools: `make deps` installs it with `go install`; target/tools/grpcurl.log says why it could not"
    );
    Ok(program)
}

impl Grpcurl {
    fn on(lab: &Lab, director: &str, program: PathBuf) -> Result<Self> {
        let way = vec!["-plaintext".to_owned(), format!("unix://{}", socket(lab.run_dir(), director).display())];
        Ok(Self { namespace: lab.namespace(director)?.clone(), program, way })
    }

    fn with_credentials(self, credentials: &Path) -> Self {
        let files = [("cacert", "ca.crt"), ("cert", "client.crt"), ("key", "client.key")];
        let flags = files.map(|(flag, file)| format!("-{flag}={}", credentials.join(file).display()));
        Self { way: flags.into_iter().chain(["127.0.0.1:7400".to_owned()]).collect(), ..self }
    }

    fn command(&self, before: &[&str], after: &[&str]) -> Command {
        let way: Vec<&str> = self.way.iter().map(String::as_str).collect();
        self.namespace.command(&self.program, &[before, &way, after].concat())
    }

    fn output(&self, before: &[&str], after: &[&str]) -> Result<Output> {
        self.command(before, after).output().context("could not start grpcurl")
    }

    fn run(&self, before: &[&str], after: &[&str]) -> Result<String> {
        let output = self.output(before, after)?;
        ensure!(output.status.success(), "grpcurl {after:?}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    }

    /// `LanService.CreateLan`, …: what reflection lists of twinrail.v1.
    fn methods(&self) -> Result<Vec<String>> {
        let mut methods = Vec::new();
        for service in self.run(&[], &["list"])?.lines().filter(|line| line.starts_with("twinrail.v1.")) {
            methods.extend(self.run(&[], &["list", service])?.lines().map(|it| it.replace("twinrail.v1.", "")));
        }
        ensure!(!methods.is_empty(), "no method of twinrail.v1 is listed");
        Ok(methods)
    }

    /// Makes a call and compares its answer. What is read is read again until it is so.
    fn check(&self, call: &Call, words: &mut Placeholders) -> Result<()> {
        let request = words.fill(call.request)?;
        if call.reads() && matches!(call.expected, Expected::Answer(_)) {
            let mut last = String::new();
            let found = eventually(SETTLES_WITHIN, "the answer that is expected", || {
                match self.try_once(call, &request, words) {
                    Ok(answer) => Ok(Some(answer)),
                    Err(error) => {
                        last = format!("{error:#}");
                        Ok(None)
                    }
                }
            });
            found.with_context(|| last)?.remember(call, words)
        } else {
            self.try_once(call, &request, words)?.remember(call, words)
        }
    }

    fn try_once(&self, call: &Call, request: &str, words: &Placeholders) -> Result<Answer> {
        let method = format!("twinrail.v1.{}", call.method);
        let output = self.output(&["-max-time", "10", "-format-error", "-d", request], &[&method])?;
        let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        match &call.expected {
            Expected::Answer(fields) => {
                ensure!(output.status.success(), "refused: {stderr}");
                let answer: Value = serde_json::from_str(&stdout).with_context(|| format!("no JSON: {stdout}"))?;
                for (pointer, wanted) in *fields {
                    let found = answer.pointer(pointer).cloned().unwrap_or_default();
                    let wanted: Value = serde_json::from_str(&words.fill(wanted)?)?;
                    ensure!(found == wanted, "{pointer} is {found} and not {wanted} in {answer:#}");
                }
                Ok(Answer(answer))
            }
            Expected::Refusal(pieces) => {
                ensure!(!output.status.success(), "it was done: {stdout}");
                for piece in *pieces {
                    ensure!(stderr.contains(piece), "the error does not say {piece}: {stderr}");
                }
                Ok(Answer(Value::Null))
            }
        }
    }

    /// A watch from the beginning tells all that the calls above did; one that resumes in its middle tells the rest of it.
    fn watch_and_resume(&self) -> Result<()> {
        let all = self.watch_until(0, |said| {
            let events = said.iter().filter_map(|it| it.pointer("/changes/events")?.as_array()).flatten();
            let of_alpha: Vec<&Value> = events.filter(|it| it["resource"] == "lans/alpha").collect();
            let told = |change: &str| of_alpha.iter().any(|it| it["change"] == change);
            ["CHANGE_TYPE_CREATED", "CHANGE_TYPE_UPDATED", "CHANGE_TYPE_DELETED"].into_iter().all(told)
        })?;
        let [started, changes @ ..] = all.as_slice() else { bail!("the watch said nothing") };
        ensure!(started.get("started").is_some(), "the first message is {started}");
        let (before, after) = changes.split_at(changes.len() / 2);
        let revision = before.last().and_then(|it| it["revision"].as_str()).context("a change without a revision")?;
        let resumed = self.watch_until(revision.parse()?, |said| said.len() > after.len())?;
        // More may have happened since.
        let goes_on = resumed.get(1..).is_some_and(|it| it.starts_with(after));
        ensure!(goes_on, "resumed after {revision}: {resumed:#?} instead of {after:#?}");
        Ok(())
    }

    /// What a watch says until that is whole; the stream would go on.
    fn watch_until(&self, after: u64, is_whole: impl Fn(&[Value]) -> bool) -> Result<Vec<Value>> {
        let request =
            format!(r#"{{"afterRevision": "{after}", "resourcePrefixes": ["lans/", "pools/", "profiles/"]}}"#);
        self.stream_until("EventService/Watch", &request, is_whole)
    }

    fn stream_until(&self, method: &str, request: &str, is_whole: impl Fn(&[Value]) -> bool) -> Result<Vec<Value>> {
        let mut watch = self.command(&["-max-time", WATCH_SECONDS, "-d", request], &[&format!("twinrail.v1.{method}")]);
        let mut watch = watch.stdout(Stdio::piped()).spawn().context("could not start grpcurl")?;
        let stream = BufReader::new(watch.stdout.take().context("grpcurl has no output")?);
        let mut messages = serde_json::Deserializer::from_reader(stream).into_iter::<Value>();
        let mut said = Vec::new();
        while !is_whole(&said)
            && let Some(Ok(message)) = messages.next()
        {
            said.push(message);
        }
        watch.kill()?;
        let end = watch.wait()?;
        ensure!(is_whole(&said), "{method} {request} is incomplete ({end}): {said:#?}");
        ensure!(end.code().is_none(), "the stream ended by itself ({end})");
        Ok(said)
    }
}

struct Answer(Value);

impl Answer {
    fn remember(&self, call: &Call, words: &mut Placeholders) -> Result<()> {
        for (word, pointer) in call.remembers {
            let found = self.0.pointer(pointer).and_then(Value::as_str);
            words.set(word, found.with_context(|| format!("no {pointer} in {}", self.0))?);
        }
        Ok(())
    }
}
