//! Calls the driver of a SAN: one process for each call, with JSON on its standard input and output.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::Command;
use twinrail_common::config::DriverConfig;
use twinrail_proto::domain::{DriverAnswer, DriverCall, DriverRefusal, ListedVolume, LunNumber, Name};
use twinrail_proto::grpc::v1::Reason;
use twinrail_raft_store::state::State;
use twinrail_status::observed::Cause;

/// Enough for the list of the most volumes that a cluster may have.
const MAX_OUTPUT: u64 = 16 << 20;
/// The characters of a driver's error text that are kept.
const MAX_TEXT: usize = 400;

#[derive(Clone)]
pub struct Driver {
    pub config: DriverConfig,
    /// See [`State::volume_prefix`].
    prefix: String,
    /// Begins each error.
    label: String,
}

#[derive(Clone, Debug)]
pub struct DriverError {
    pub cause: Cause,
    /// The driver has ended without an answer, so it is worth repeating the call at once.
    pub has_crashed: bool,
}

/// Ends the processes of a call that has timed out or was cancelled.
struct KillOnDrop(Option<Pid>);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        self.0.iter().for_each(|group| _ = kill_process_group(*group, Signal::KILL));
    }
}

impl Driver {
    /// Reads the definition, so a change of it applies to the next call. `file` is the director's configuration.
    pub async fn of(state: &State, san: &Name, director: &Name, file: &Path) -> Result<Self, DriverError> {
        let name = state.sans().get(san).and_then(|stored| stored.value.driver.as_ref());
        let name = name.ok_or_else(|| DriverError::new(Reason::DriverFailed, format!("SAN {san} has no driver")))?;
        let label = format!("driver {name} on director {director}");
        let path = DriverConfig::path(file, name);
        let loaded = tokio::task::spawn_blocking(move || DriverConfig::load(&path)).await.expect("it does not panic");
        let unusable = |error| {
            let text = twinrail_common::telemetry::error_text(&error);
            DriverError::new(Reason::DriverFailed, format!("cannot use {label}: {text}"))
        };
        Ok(Self { config: loaded.map_err(unusable)?, prefix: state.volume_prefix(), label })
    }

    pub fn name_of(&self, volume: &impl std::fmt::Display) -> String {
        format!("{}{volume}", self.prefix)
    }

    /// This cluster's volumes.
    pub async fn list(&self, limit: Duration) -> Result<Vec<(Name, ListedVolume)>, DriverError> {
        let listed = self.call_within(&DriverCall::List, limit).await?.volumes;
        let own = |it: ListedVolume| Some((it.name.strip_prefix(&self.prefix)?.parse().ok()?, it));
        Ok(listed.ok_or_else(|| self.invalid("list", "`volumes`"))?.into_iter().filter_map(own).collect())
    }

    /// For the verbs that answer with a size. It must be at least the wanted one.
    pub async fn provide(&self, call: &DriverCall, limit: Duration) -> Result<u64, DriverError> {
        let wanted = match call {
            DriverCall::Create { bytes, .. } | DriverCall::Grow { bytes, .. } | DriverCall::Clone { bytes, .. } => {
                *bytes
            }
            _ => 1,
        };
        let bytes = self.call_within(call, limit).await?.bytes.filter(|bytes| *bytes >= wanted);
        bytes.ok_or_else(|| self.invalid(call.verb(), &format!("`bytes` of at least {wanted}")))
    }

    /// Returns the LUN, and whether other initiators see it.
    pub async fn map(&self, name: String, initiator: String) -> Result<(LunNumber, bool), DriverError> {
        let answer = self.call(&DriverCall::Map { name, initiator }).await?;
        Ok((answer.lun.ok_or_else(|| self.invalid("map", "`lun`"))?, answer.visible_to_all))
    }

    pub fn limit(&self, call: &DriverCall) -> Duration {
        let copies = matches!(call, DriverCall::Clone { .. } | DriverCall::Snapshot { .. });
        Duration::from_secs(if copies { self.config.copy_timeout_s } else { self.config.timeout_s })
    }

    pub async fn call(&self, call: &DriverCall) -> Result<DriverAnswer, DriverError> {
        self.call_within(call, self.limit(call)).await
    }

    async fn call_within(&self, call: &DriverCall, limit: Duration) -> Result<DriverAnswer, DriverError> {
        let error = |reason, text: &str| DriverError::new(reason, format!("{}: `{}` {text}", self.label, call.verb()));
        let (status, output, errors) = match tokio::time::timeout(limit, self.run(call)).await {
            Ok(Ok(ended)) => ended,
            Ok(Err(cause)) => return Err(error(Reason::DriverFailed, &format!("cannot be run: {cause}"))),
            Err(_) => return Err(error(Reason::DriverFailed, &format!("did not finish within {} s", limit.as_secs()))),
        };
        match serde_json::from_slice::<DriverAnswer>(&output) {
            Ok(DriverAnswer { error: Some(DriverRefusal { code, message }), .. }) => {
                let reason = if code == DriverRefusal::FULL { Reason::ArrayFull } else { Reason::DriverFailed };
                Err(error(reason, &format!("failed: {}", shortened(&message))))
            }
            _ if !status.success() => {
                let text = format!("failed ({status}) {}", shortened(&String::from_utf8_lossy(&errors)));
                Err(DriverError { has_crashed: true, ..error(Reason::DriverFailed, text.trim_end()) })
            }
            answer => answer.map_err(|cause| {
                error(
                    Reason::DriverFailed,
                    &format!("gave an invalid answer ({cause}): {}", shortened(&String::from_utf8_lossy(&output))),
                )
            }),
        }
    }

    async fn run(&self, call: &DriverCall) -> std::io::Result<(std::process::ExitStatus, Vec<u8>, Vec<u8>)> {
        let mut command = Command::new(&self.config.command[0]);
        command.args(&self.config.command[1..]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        twinrail_common::process::systemd::VARIABLES.iter().for_each(|name| _ = command.env_remove(name));
        let mut child = command.process_group(0).spawn()?;
        let mut unfinished = KillOnDrop(child.id().and_then(|id| Pid::from_raw(id as i32)));
        let mut input = child.stdin.take().expect("it is piped");
        // A driver that has not read its request fails with an error of its own.
        _ = input.write_all(format!("{}\n", serde_json::to_string(call)?).as_bytes()).await;
        drop(input);
        let (output, errors) = tokio::try_join!(read(child.stdout.take()), read(child.stderr.take()))?;
        let status = child.wait().await?;
        unfinished.0 = None;
        Ok((status, output, errors))
    }

    fn invalid(&self, verb: &str, lacks: &str) -> DriverError {
        DriverError::new(Reason::DriverFailed, format!("{}: the answer to `{verb}` lacks {lacks}", self.label))
    }
}

impl DriverError {
    fn new(reason: Reason, text: String) -> Self {
        Self { cause: Cause::new(reason, text), has_crashed: false }
    }
}

async fn read(pipe: Option<impl AsyncRead + Unpin>) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    pipe.expect("it is piped").take(MAX_OUTPUT).read_to_end(&mut bytes).await?;
    Ok(bytes)
}

/// The end of a text, as one line.
fn shortened(text: &str) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    line.chars().skip(line.chars().count().saturating_sub(MAX_TEXT)).collect()
}
