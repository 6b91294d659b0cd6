//! Freezes a profile's file systems for a snapshot.
//!
//! ```text
//!   the hook's `freeze` ──▶ sync ──▶ fsfreeze ──▶ FROZEN ──▶ a request to thaw ──▶ thaw ──▶ the hook's `thaw` ──▶ THAWED
//! ```
//!
//! A *holder*, which is a process of its own, performs each freeze and its thaw. It thaws when its input ends, as it
//! does if the agent dies, or at its deadline. Only its exit status shows that the freeze has lasted, and the directors
//! ask for that after the array has taken the snapshot.

#![expect(clippy::disallowed_methods, reason = "the agent's records")]

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use futures::future::{join_all, select_all, try_join_all};
use parking_lot::Mutex;
use tokio::io::AsyncReadExt;
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use twinrail_proto::domain::Name;
use twinrail_proto::grpc::internal::v1::freeze_result::State;
use twinrail_proto::grpc::internal::v1::{FreezeResult, FreezeStep};

use super::catalog::Catalog;
use super::command::{tail, tool};
use super::service::Service;
use super::setup::Setup;
use super::{logs, mounts};

/// A request is answered with BUSY after this time, and is then repeated.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// The exit status of a holder whose time was over.
const EXPIRED: i32 = 3;
const NOT_THAWED: i32 = 4;
/// The extension of the record that exists while a profile may be frozen.
const MARK: &str = "frozen";

/// The last freeze of each profile.
#[derive(Default)]
pub struct Freezes(Mutex<BTreeMap<Name, Freeze>>);

struct Freeze {
    id: u64,
    is_for_snapshot: bool,
    end: watch::Sender<Option<End>>,
    result: watch::Receiver<FreezeResult>,
}

#[derive(Clone, Copy, PartialEq)]
enum End {
    Requested,
    Interrupted,
}

/// What one freeze covers.
struct Scope {
    mount_points: Vec<PathBuf>,
    /// The running service, if it has a hook.
    hook: Option<(Service, PathBuf)>,
    seconds: u64,
    mark: PathBuf,
}

type Outcome<T = ()> = Result<T, FreezeResult>;

impl Freezes {
    pub async fn step(&self, step: &FreezeStep, records: &Path, catalog: &Catalog) -> FreezeResult {
        let found = step.profile.parse().map_err(failed).and_then(|profile| match step.seconds {
            0 => self.thaw(&profile, step.id),
            _ => self.begin(&profile, step, || Scope::of(&profile, step, records, catalog)),
        });
        let mut result = match found {
            Ok(result) => result,
            Err(refusal) => return refusal,
        };
        let is_due = |now: &FreezeResult| has_ended(now) || step.seconds > 0 && now.state() == State::Frozen;
        let answer = timeout(ANSWER_WITHIN, result.wait_for(is_due)).await;
        answer.ok().and_then(Result::ok).map(|now| now.clone()).unwrap_or_default()
    }

    /// Ends the profile's freeze, because its service or its mounts are about to change.
    pub fn interrupt(&self, profile: &Name) {
        self.0.lock().get(profile).iter().for_each(|freeze| freeze.end(End::Interrupted));
    }

    fn begin(
        &self,
        profile: &Name,
        step: &FreezeStep,
        scope: impl FnOnce() -> Outcome<Scope>,
    ) -> Outcome<watch::Receiver<FreezeResult>> {
        let mut freezes = self.0.lock();
        match freezes.get(profile) {
            Some(last) if last.id == step.id => return Ok(last.result.clone()),
            Some(last) if has_ended(&last.result.borrow()) => {}
            // The directors have given that attempt up. The request is repeated, and finds it ended.
            Some(last) if last.is_for_snapshot && last.id < step.id => {
                last.end(End::Interrupted);
                return Err(FreezeResult::default());
            }
            Some(_) => return Err(failed("it is frozen already; end that with `twinrail profile thaw`")),
            None => {}
        }
        let scope = scope()?;
        let (end, ended) = watch::channel(None);
        let (results, result) = watch::channel(FreezeResult::default());
        tokio::spawn(scope.hold(ended, results));
        let freeze = Freeze { id: step.id, is_for_snapshot: step.is_for_snapshot, end, result: result.clone() };
        freezes.insert(profile.clone(), freeze);
        Ok(result)
    }

    fn thaw(&self, profile: &Name, id: u64) -> Outcome<watch::Receiver<FreezeResult>> {
        let freezes = self.0.lock();
        let freeze = freezes.get(profile).filter(|it| if id == 0 { !it.is_for_snapshot } else { it.id == id });
        let freeze = freeze.ok_or_else(|| interrupted("it was not frozen, or the agent has restarted"))?;
        freeze.end(End::Requested);
        Ok(freeze.result.clone())
    }
}

impl Freeze {
    fn end(&self, end: End) {
        self.end.send_modify(|present| _ = present.get_or_insert(end));
    }
}

impl Scope {
    fn of(profile: &Name, step: &FreezeStep, records: &Path, catalog: &Catalog) -> Outcome<Self> {
        let setup = Setup::load(records, profile);
        let hook = |service: Service| catalog.get(&service.config.name)?.freeze_hook.map(|hook| (service, hook));
        let hook = setup.service.clone().and_then(hook);
        let mut mount_points = Vec::new();
        for wanted in &step.mounts {
            let name = &wanted.name;
            let mounted = name.parse().ok().and_then(|name| setup.mounts().get(&name));
            match mounted.filter(|it| it.disk.adapter == wanted.adapter && it.disk.lun == wanted.lun) {
                None => return Err(interrupted(format!("mount {name} is not mounted"))),
                Some(mounted) if mounted.is_writable_file_system() => mount_points.push(mounted.path.clone()),
                Some(_) if wanted.raw && setup.service.is_some() && hook.is_none() => {
                    let advice = "give its application a `freeze_hook`, or stop the profile";
                    return Err(failed(format!("mount {name} is raw, so it cannot be frozen; {advice}")));
                }
                Some(_) => {}
            }
        }
        let mark = records.join(format!("{profile}.{MARK}"));
        Ok(Self { mount_points, hook, seconds: step.seconds.into(), mark })
    }

    async fn hold(self, mut ended: watch::Receiver<Option<End>>, results: watch::Sender<FreezeResult>) {
        let (mut hook, mut file_systems) = (Vec::new(), Vec::new());
        let mut frozen_at = Instant::now();
        let held = async {
            self.prepare(&mut hook).await?;
            frozen_at = Instant::now();
            for mount_point in &self.mount_points {
                file_systems.push(Holder::of_file_system(mount_point, self.seconds)?);
            }
            try_join_all(file_systems.iter_mut().map(Holder::frozen)).await?;
            results.send_replace(result(State::Frozen, ""));
            // Without file systems, only this task has the deadline.
            let exits = file_systems.iter_mut().chain(&mut hook).map(|holder| Box::pin(holder.child.wait()));
            let exits: Vec<_> = exits.collect();
            tokio::select! {
                () = async { _ = select_all(exits).await }, if !self.mount_points.is_empty() => Ok(()),
                () = tokio::time::sleep(Duration::from_secs(self.seconds)) => Err(expired(self.seconds)),
            }
        };
        let lasted = tokio::select! {
            held = held => held.and(Err(interrupted("the freeze has ended early"))),
            end = async { ended.wait_for(Option::is_some).await.ok().and_then(|end| *end) } => match end {
                Some(End::Requested) if results.borrow().state() == State::Frozen => Ok(()),
                _ => Err(interrupted("the freeze was interrupted, because the application had to stop or start")),
            },
        };
        let thawed = join_all(file_systems.into_iter().map(|holder| holder.thaw(self.seconds))).await;
        let pause_ms = frozen_at.elapsed().as_millis() as u64;
        _ = std::fs::remove_file(&self.mark);
        let resumed = join_all(hook.into_iter().map(|holder| holder.thaw(self.seconds))).await;
        let outcome: Outcome = thawed.into_iter().chain(resumed).chain([lasted]).collect();
        results.send_replace(outcome.err().unwrap_or(FreezeResult { pause_ms, ..result(State::Thawed, "") }));
    }

    /// Writes out the caches while the application still runs, which shortens its pause.
    async fn prepare(&self, holders: &mut Vec<Holder>) -> Outcome {
        let sync = async |path| tool(Command::new("sync").arg("--file-system").arg(path), "", mounts::TIMEOUT).await;
        try_join_all(self.mount_points.iter().map(sync)).await.map_err(failed)?;
        if let Some((service, hook)) = &self.hook {
            holders.push(Holder::of_hook(service, hook, self.seconds)?);
            try_join_all(holders.iter_mut().map(Holder::frozen)).await?;
        }
        File::create(&self.mark).map(drop).map_err(failed)
    }
}

struct Holder {
    child: Child,
    /// Closing it thaws.
    input: Option<ChildStdin>,
    output: File,
    /// `None` for a hook.
    mount_point: Option<PathBuf>,
}

impl Holder {
    fn of_file_system(mount_point: &Path, seconds: u64) -> Outcome<Self> {
        let mut shell = Command::new("sh");
        shell.args(["-c", include_str!("freeze.sh"), "twinrail-freeze", &seconds.to_string()]).arg(mount_point);
        Self::start(shell.args(["--freeze", "--unfreeze", "fsfreeze", "."]), Some(mount_point))
    }

    /// The hook may take as long as a start.
    fn of_hook(service: &Service, hook: &Path, seconds: u64) -> Outcome<Self> {
        let limit = service.config.timeout_s;
        let mut shell = service.surroundings().command("sh").map_err(failed)?;
        shell.args(["-c", include_str!("freeze.sh"), "twinrail-freeze", &(limit + seconds).to_string(), ""]);
        shell.args(["freeze", "thaw", "timeout", "--verbose", "--signal=KILL", &limit.to_string()]).arg(hook);
        Self::start(shell.envs(service.variables()), None)
    }

    fn start(shell: &mut Command, mount_point: Option<&Path>) -> Outcome<Self> {
        let output = logs::temporary().map_err(failed)?;
        twinrail_common::process::systemd::VARIABLES.iter().for_each(|name| _ = shell.env_remove(name));
        shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(output.try_clone().map_err(failed)?);
        let mut child = shell.env("LC_ALL", "C").process_group(0).spawn().map_err(failed)?;
        Ok(Self { input: child.stdin.take(), child, output, mount_point: mount_point.map(Path::to_owned) })
    }

    /// [`Self::thaw`] has the cause of a failure.
    async fn frozen(&mut self) -> Outcome {
        let mut said = self.child.stdout.take().expect("it is asked once");
        said.read_u8().await.map(drop).map_err(|_| interrupted("the freeze has not begun"))
    }

    async fn thaw(mut self, seconds: u64) -> Outcome {
        drop(self.input);
        let what = self.mount_point.as_ref().map_or("the freeze hook".to_owned(), |path| path.display().to_string());
        match self.child.wait().await.map_err(failed)?.code() {
            Some(0) => Ok(()),
            Some(EXPIRED) => Err(expired(seconds)),
            Some(NOT_THAWED) => Err(failed(format!("{what} has failed to thaw: {}", tail(self.output)))),
            Some(_) => Err(failed(format!("{what} has failed to freeze: {}", tail(self.output)))),
            None => {
                unfreeze(self.mount_point.as_slice()).await;
                Err(interrupted(format!("the process that held {what} was killed")))
            }
        }
    }
}

/// Thaws what the previous agent has frozen, in case its holders were killed with it.
pub async fn thaw_inherited(records: PathBuf) {
    for (profile, setup) in Setup::all(&records) {
        if std::fs::remove_file(records.join(format!("{profile}.{MARK}"))).is_ok() {
            let frozen = setup.mounts().values().filter(|mounted| mounted.is_writable_file_system());
            unfreeze(&frozen.map(|mounted| mounted.path.clone()).collect::<Vec<_>>()).await;
        }
    }
}

async fn unfreeze(mount_points: &[PathBuf]) {
    let thaw = async |path| tool(Command::new("fsfreeze").arg("--unfreeze").arg(path), "", mounts::TIMEOUT).await;
    join_all(mount_points.iter().map(thaw)).await;
}

fn has_ended(result: &FreezeResult) -> bool {
    !matches!(result.state(), State::Busy | State::Frozen)
}

fn result(state: State, problem: impl ToString) -> FreezeResult {
    FreezeResult { state: state.into(), problem: problem.to_string(), pause_ms: 0 }
}

fn failed(problem: impl ToString) -> FreezeResult {
    result(State::Failed, problem)
}

fn interrupted(problem: impl ToString) -> FreezeResult {
    result(State::Interrupted, problem)
}

fn expired(seconds: u64) -> FreezeResult {
    failed(format!("the server has thawed the file systems at their deadline, after {seconds} s"))
}
