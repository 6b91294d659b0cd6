//! The tests of `san qualify`. A step that fails is recorded in the report, and the others still run if they can.

use std::time::{Duration, Instant};

use tokio::time::sleep;
use twinrail_proto::domain::ResourceKind;
use twinrail_proto::grpc::v1;
use twinrail_storage::verify::Load;

use super::report::{Duplicate, Report, Takeover};
use super::scratch::Scratch;
use crate::commands::vhba::milliseconds;
use crate::failure::Failure;
use crate::session::Session;
use crate::text::{full, short};

/// For each login and each read or write, unless `--timeout` is given.
const LOGIN_WITHIN: Duration = Duration::from_secs(60);
const DUPLICATE_LOGIN_WITHIN: Duration = Duration::from_secs(60);
const DUPLICATE_ATTEMPTS: u32 = 3;
/// A home notices within this time that another login has ended its session.
const LOSS_NOTICED_WITHIN: Duration = Duration::from_secs(1);
const POLL: Duration = Duration::from_millis(100);
/// The interval between messages about a slow login.
const PROGRESS: Duration = Duration::from_secs(5);
/// The writes between two takeovers. Most blocks are then rewritten, so a late write from before would be found.
const WRITES: u64 = 1_000;

pub struct Steps<'a> {
    session: &'a Session,
    scratch: &'a Scratch,
    report: &'a mut Report,
    timeout: Duration,
}

impl<'a> Steps<'a> {
    pub fn new(session: &'a Session, scratch: &'a Scratch, report: &'a mut Report) -> Self {
        let timeout = if session.has_own_timeout() { session.timeout() } else { LOGIN_WITHIN };
        Self { session, scratch, report, timeout }
    }

    pub async fn run(mut self, takeovers: usize) {
        let directors = self.test_logins().await;
        for home in &directors {
            for second in directors.iter().filter(|second| *second != home) {
                note!("testing a login from {second} while {home} is logged in");
                let duplicate = Duplicate { home: home.clone(), second: second.clone(), ..Duplicate::default() };
                let tested = self.test_duplicate(duplicate.clone()).await;
                self.report.duplicates.push(tested.unwrap_or_else(|problem| Duplicate { problem, ..duplicate }));
            }
        }
        if directors.len() > 1
            && let Err(problem) = self.test_takeovers(&directors, takeovers).await
        {
            self.report.load_problem = problem;
        }
        let first_home = self.scratch.vhba.home.as_ref().map(|home| short(&home.director));
        if let Some(home) = first_home.filter(|home| directors.contains(home))
            && let Err(problem) = self.move_to(&home).await
        {
            note!("warning: the vHBA has not returned to {home}: {problem}");
        }
    }

    /// Returns the directors that can serve the LUN.
    async fn test_logins(&mut self) -> Vec<String> {
        let mut working = Vec::new();
        for index in 0..self.report.logins.len() {
            let director = self.report.logins[index].director.clone();
            note!("logging in from {director}");
            let result = self.move_to(&director).await;
            let login = &mut self.report.logins[index];
            match result {
                Ok(session) => {
                    login.target = session.target;
                    login.warnings = session.warnings;
                    working.push(director);
                }
                Err(problem) => login.problem = problem,
            }
        }
        working
    }

    async fn test_duplicate(&self, duplicate: Duplicate) -> Result<Duplicate, String> {
        let session = self.session.for_slow_call(DUPLICATE_LOGIN_WITHIN);
        let director = full(ResourceKind::Director, &duplicate.second);
        let request = v1::TestDuplicateLoginRequest { name: self.scratch.vhba.name.clone(), director };
        let mut attempts = 0;
        loop {
            attempts += 1;
            let before = self.move_to(&duplicate.home).await?;
            let response = session.vhbas().test_duplicate_login(session.ask(request.clone())).await.map_err(message);
            sleep(LOSS_NOTICED_WITHIN).await;
            let after = self.wait_for_login(&duplicate.home).await?;
            let ended_first = after.sessions_lost > before.sessions_lost;
            // The home's next login can interrupt the second one, and a director before 0.5 does not repeat it.
            if response.is_err() && ended_first && attempts < DUPLICATE_ATTEMPTS {
                continue;
            }
            let response = response?.into_inner();
            return Ok(Duplicate { accepted: response.accepted, ended_first, hba: response.hba, ..duplicate });
        }
    }

    async fn test_takeovers(&mut self, directors: &[String], count: usize) -> Result<(), String> {
        self.move_to(&directors[0]).await?;
        let load = Load::start(&self.scratch.export(), self.timeout)
            .map_err(|error| format!("cannot open the LUN: {error}"))?;
        let mut result = self.wait_for_writes(&load).await;
        let moves = directors.iter().cycle().zip(directors.iter().cycle().skip(1));
        for (number, (from, to)) in (1..=count).zip(moves) {
            if result.is_err() {
                // The vHBA returns to a director that has worked, so that the blocks can be verified.
                self.move_to(&directors[0]).await.ok();
                break;
            }
            note!("takeover {number} of {count}, from {from} to {to}");
            result = self.take_over(&load, from, to).await;
        }
        note!("verifying all blocks");
        let tally = tokio::task::spawn_blocking(|| load.finish()).await.map_err(|error| error.to_string())?;
        self.report.set_tally(&tally);
        result.and(tally.failure.map_or(Ok(()), Err))
    }

    /// A move does not wait for the commands in flight, so the array sees the same as after a director's failure.
    async fn take_over(&mut self, load: &Load, from: &str, to: &str) -> Result<(), String> {
        load.take_longest_pause();
        let session = self.move_to(to).await.map_err(|problem| format!("{to} did not take over: {problem}"))?;
        self.wait_for_writes(load).await?;
        let pause_ms = load.take_longest_pause().as_millis() as u64;
        let fence = milliseconds(&session.phases);
        self.report.takeovers.push(Takeover { from: from.to_owned(), to: to.to_owned(), pause_ms, fence });
        Ok(())
    }

    async fn wait_for_writes(&self, load: &Load) -> Result<(), String> {
        let began = Instant::now();
        let goal = load.tally().writes + WRITES;
        loop {
            let tally = load.tally();
            if let Some(failure) = tally.failure {
                return Err(failure);
            } else if tally.writes >= goal {
                return Ok(());
            } else if began.elapsed() > self.timeout.max(LOGIN_WITHIN) {
                return Err(format!("{WRITES} writes did not complete in {:.0?}", began.elapsed()));
            }
            sleep(POLL).await;
        }
    }

    /// Returns the session once the director serves the LUN.
    async fn move_to(&self, director: &str) -> Result<v1::VhbaSession, String> {
        let request = v1::MoveVhbaHomeRequest {
            name: self.scratch.vhba.name.clone(),
            director: full(ResourceKind::Director, director),
            request_id: uuid::Uuid::new_v4().to_string(),
            ..Default::default()
        };
        if self.vhba().await?.home.is_none_or(|home| home.director != request.director) {
            self.session.vhbas().move_vhba_home(self.session.ask(request)).await.map_err(message)?;
        }
        self.wait_for_login(director).await
    }

    async fn wait_for_login(&self, director: &str) -> Result<v1::VhbaSession, String> {
        let began = Instant::now();
        let mut shown_at = began;
        loop {
            let vhba = self.vhba().await;
            let home = vhba.as_ref().ok().and_then(|vhba| vhba.home.as_ref()).map(|home| short(&home.director));
            if home.is_some_and(|home| home != director) {
                return Err(format!(
                    "the vHBA has left {director}, which may have failed; see `twinrail failover list`"
                ));
            }
            let problem = match vhba.and_then(|vhba| working_session(vhba, self.scratch.lun.lun)) {
                Err(problem) if began.elapsed() < self.timeout => problem,
                result => return result,
            };
            if shown_at.elapsed() >= PROGRESS {
                shown_at = Instant::now();
                note!("waiting for {director}: {problem}");
            }
            sleep(POLL).await;
        }
    }

    async fn vhba(&self) -> Result<v1::Vhba, String> {
        let request = v1::GetVhbaRequest { name: self.scratch.vhba.name.clone(), stale_ok: false };
        Ok(self.session.vhbas().get_vhba(self.session.ask(request)).await.map_err(message)?.into_inner())
    }
}

fn working_session(vhba: v1::Vhba, lun: u32) -> Result<v1::VhbaSession, String> {
    let session = vhba.session.unwrap_or_default();
    if !session.problem.is_empty() {
        Err(session.problem)
    } else if session.phase != "admitted" {
        Err(format!("the session is still in the phase '{}'", session.phase))
    } else if !session.luns.contains(&lun) {
        Err(format!("the array does not present LUN {lun} here"))
    } else if vhba.path.is_none_or(|path| path.director != session.director) {
        Err("the server has not connected to this director".to_owned())
    } else {
        Ok(session)
    }
}

fn message(status: tonic::Status) -> String {
    match Failure::from(status) {
        Failure::Refused(status) => status.message().to_owned(),
        _ => "no director answers".to_owned(),
    }
}
