use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use twinrail_datapath::Nanos;

use super::job::{Job, Piece, Purpose};
use super::{UnitFacts, Verdict, judge};
use crate::block::{Errno, Request};
use crate::scsi::{Command, Residual, Response};

/// How much a unit is given, and for how long one tries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Patience {
    /// Commands under way at once; at least 1.
    pub depth: usize,
    /// A command that is answered by "again" so often in a row fails. A unit attention for each change of the unit and
    /// each takeover is normal; more than a few are a fault.
    pub attempts: u32,
    /// When the unit has executed nothing for so long, and says that it cannot, commands fail.
    pub hold: Duration,
}

impl Default for Patience {
    fn default() -> Self {
        Self { depth: 64, attempts: 8, hold: Duration::from_secs(60) }
    }
}

/// The first pause when a unit cannot take a command, and the longest; each is twice the one before.
const PAUSE: Duration = Duration::from_millis(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// A command that comes back this often fails. This is above the limit on replays, and ends a loop with a faulty array.
const MAX_RETURNS: u32 = 100;

/// Names a command on its way to the unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CommandTag(pub u64);

/// Makes NBD requests into commands for one unit. `T` is what a request is known by to its owner: a ticket, say.
///
/// While the unit says that it cannot, nothing at all is sent to it until the pause is over.
///
/// A request waits for earlier ones that change its blocks. A unit executes commands in any order, and a client cannot
/// wait for the writes of one that was killed before it came.
#[derive(Debug)]
pub struct Translator<T> {
    facts: UnitFacts,
    patience: Patience,
    jobs: BTreeMap<u64, Job<T>>,
    /// Jobs that wait for an earlier change of their blocks, the oldest first.
    blocked: Vec<u64>,
    /// Jobs of which something is still to be cut off, the oldest first.
    uncut: VecDeque<u64>,
    /// Commands to be sent before anything is cut off.
    ready: VecDeque<Piece>,
    sent: BTreeMap<CommandTag, Piece>,
    finished: VecDeque<(T, Result<Bytes, Errno>)>,
    next_number: u64,
    pause: Duration,
    paused_until: Option<Nanos>,
    /// The unit has executed nothing since, and said that it cannot.
    unable_since: Option<Nanos>,
    /// The unit has reported that it lost an acknowledged write, and no flush has said so yet.
    lost_write: bool,
}

impl<T> Translator<T> {
    pub fn new(facts: UnitFacts, patience: Patience) -> Self {
        assert!(patience.depth > 0, "the queue depth must be at least 1");
        Self {
            facts,
            patience,
            jobs: BTreeMap::new(),
            blocked: Vec::new(),
            uncut: VecDeque::new(),
            ready: VecDeque::new(),
            sent: BTreeMap::new(),
            finished: VecDeque::new(),
            next_number: 0,
            pause: PAUSE,
            paused_until: None,
            unable_since: None,
            lost_write: false,
        }
    }

    /// Changes [`Patience::hold`].
    pub fn set_hold(&mut self, hold: Duration) {
        self.patience.hold = hold;
    }

    /// The unit has said of itself something else since. Its blocks must be as long as before: requests were cut by that.
    pub fn set_facts(&mut self, facts: UnitFacts) {
        assert_eq!(facts.block_length, self.facts.block_length, "the block size must not change");
        self.facts = facts;
    }

    /// Another request would be begun at once.
    pub fn wants_request(&self, now: Nanos) -> bool {
        let idle = self.ready.is_empty() && self.uncut.is_empty();
        let has_room = self.sent.len().max(self.blocked.len()) < self.patience.depth;
        idle && has_room && self.paused_until.is_none_or(|it| now >= it)
    }

    /// Nothing that was submitted is still to be done.
    pub fn is_idle(&self) -> bool {
        self.jobs.is_empty()
    }

    pub fn unfinished(&self) -> usize {
        self.jobs.len()
    }

    pub fn submit(&mut self, request: Request, token: T) {
        if !is_aligned(&request, self.facts.block_length.into()) {
            self.finished.push_back((token, Err(Errno::Invalid)));
            return;
        }
        let id = self.number();
        let mut job = Job::new(token, request, &self.facts);
        if job.is_too_slow(&self.facts) {
            job.error = Some(Errno::NotSupported);
        }
        self.jobs.insert(id, job);
        self.queue(id);
        self.settle(id);
    }

    /// The next command for the unit, if it may have one now. It may finish requests as well.
    pub fn next_command(&mut self, now: Nanos) -> Option<(CommandTag, Command)> {
        if self.sent.len() >= self.patience.depth || self.paused_until.is_some_and(|it| now < it) {
            return None;
        }
        self.paused_until = None;
        let waiting = self.ready.pop_front().or_else(|| self.cut());
        // What was cut up just now may have left a SYNCHRONIZE CACHE.
        let piece = waiting.or_else(|| self.ready.pop_front())?;
        let (tag, command) = (CommandTag(self.number()), piece.command.clone());
        self.sent.insert(tag, piece);
        Some((tag, command))
    }

    /// When [`Self::next_command`] may have one, though nothing happens in between.
    pub fn next_deadline(&self) -> Option<Nanos> {
        self.paused_until
    }

    pub fn next_finished(&mut self) -> Option<(T, Result<Bytes, Errno>)> {
        self.finished.pop_front()
    }

    /// The path did not take the command: it is the next one again.
    pub fn refused(&mut self, tag: CommandTag) {
        if let Some(piece) = self.sent.remove(&tag) {
            self.ready.push_front(piece);
        }
    }

    /// The command came back because its session ended or its LUN was missing. It is sent again, in its turn.
    pub fn returned(&mut self, tag: CommandTag) {
        let Some(piece) = self.sent.remove(&tag) else { return };
        if piece.returns >= MAX_RETURNS {
            return self.end(&piece, Some(Errno::Io));
        }
        self.ready.push_back(Piece { returns: piece.returns + 1, ..piece });
    }

    /// Nobody will ever know what became of the command: its request fails. So do those that wait for it, which
    /// would otherwise each wait for as long again.
    pub fn lost(&mut self, tag: CommandTag) {
        if let Some(piece) = self.sent.remove(&tag) {
            self.fail_behind(piece.job);
            self.end(&piece, Some(Errno::Io));
        }
    }

    /// Nothing of what was begun will be done.
    pub fn fail_all(&mut self) {
        self.blocked.clear();
        self.uncut.clear();
        self.ready.clear();
        self.sent.clear();
        for mut job in std::mem::take(&mut self.jobs).into_values() {
            job.error = job.error.or(Some(Errno::Io));
            self.finished.push_back(job.finish());
        }
    }

    pub fn completed(&mut self, tag: CommandTag, response: &Response, now: Nanos) {
        let Some(piece) = self.sent.remove(&tag) else { return };
        match judge(response, piece.purpose.writes()) {
            Verdict::Done => self.done(&piece, response),
            Verdict::Again => self.again(piece),
            Verdict::AgainAfterLoss => {
                self.lost_write = true;
                self.again(piece);
            }
            Verdict::Hold => self.hold(piece, now),
            Verdict::Unsupported => self.fall_back(&piece),
            Verdict::Fail(errno) => self.end(&piece, Some(errno)),
        }
    }

    fn number(&mut self) -> u64 {
        self.next_number += 1;
        self.next_number
    }

    fn queue(&mut self, id: u64) {
        let Some(job) = self.jobs.get(&id) else { return };
        if self.jobs.range(..id).any(|(_, earlier)| earlier.changes_blocks_of(job)) {
            self.blocked.push(id);
        } else {
            self.uncut.push_back(id);
        }
    }

    /// Fails the jobs that wait for this one, and those that wait for them.
    fn fail_behind(&mut self, first: u64) {
        let waits = |id: u64, earlier: u64| {
            let both = self.jobs.get(&earlier).zip(self.jobs.get(&id));
            earlier < id && both.is_some_and(|(earlier, job)| earlier.changes_blocks_of(job))
        };
        let mut behind = Vec::new();
        for &id in &self.blocked {
            if waits(id, first) || behind.iter().any(|&earlier| waits(id, earlier)) {
                behind.push(id);
            }
        }
        self.blocked.retain(|id| !behind.contains(id));
        let failed = behind.iter().filter_map(|id| self.jobs.remove(id));
        self.finished.extend(failed.map(|job| (job.token, Err(Errno::Io))));
    }

    fn cut(&mut self) -> Option<Piece> {
        while let Some(&id) = self.uncut.front() {
            match self.jobs.get_mut(&id).and_then(|job| job.cut(id, &self.facts)) {
                Some(piece) => return Some(piece),
                None => {
                    self.uncut.pop_front();
                    self.settle(id);
                }
            }
        }
        None
    }

    /// GOOD with less data than was requested or given is not a success.
    fn done(&mut self, piece: &Piece, response: &Response) {
        self.pause = PAUSE;
        self.unable_since = None;
        let asked = piece.command.data_in_length;
        let Some(job) = self.jobs.get_mut(&piece.job) else { return };
        let good = match piece.purpose {
            Purpose::Read { at } => job.gather(at, asked, response, &self.facts),
            Purpose::Synchronize { .. } => !std::mem::take(&mut self.lost_write),
            Purpose::Write | Purpose::Unmap | Purpose::Same { .. } => {
                !matches!(response.residual, Residual::Underflow(_))
            }
        };
        self.end(piece, (!good).then_some(Errno::Io));
    }

    fn again(&mut self, piece: Piece) {
        let attempts = piece.attempts + 1;
        if attempts >= self.patience.attempts {
            return self.end(&piece, Some(Errno::Io));
        }
        self.ready.push_back(Piece { attempts, ..piece });
    }

    fn hold(&mut self, piece: Piece, now: Nanos) {
        let since = *self.unable_since.get_or_insert(now);
        if now.saturating_sub(since) >= nanos(self.patience.hold) {
            return self.end(&piece, Some(Errno::Io));
        }
        self.ready.push_back(piece);
        if self.paused_until.is_none() {
            self.paused_until = Some(now + nanos(self.pause));
            self.pause = (2 * self.pause).min(LONGEST_PAUSE);
        }
    }

    /// The unit does not know what was sent: the next best thing, from now on.
    fn fall_back(&mut self, piece: &Piece) {
        let error = match piece.purpose {
            Purpose::Same { lba, unmapping } => {
                match &mut self.facts.write_same {
                    Some(same) if unmapping => same.unmaps = false,
                    same => *same = None,
                }
                self.zero_again(piece.job, lba)
            }
            Purpose::Unmap => {
                self.facts.unmap = None;
                None
            }
            Purpose::Synchronize { short: false } => {
                self.facts.short_synchronize = true;
                return self.ready.push_back(Piece::synchronize(piece.job, &self.facts));
            }
            // Nothing can be in a cache that nobody speaks of and no command empties.
            Purpose::Synchronize { short: true } if !(self.facts.write_cache && self.facts.says_cache) => None,
            Purpose::Synchronize { short: true } | Purpose::Read { .. } | Purpose::Write => Some(Errno::Io),
        };
        self.end(piece, error);
    }

    /// The rest of a job from this block on; an error where that would be too slow.
    fn zero_again(&mut self, id: u64, lba: u64) -> Option<Errno> {
        let job = self.jobs.get_mut(&id)?;
        job.cut_again_from(lba);
        self.uncut.push_front(id);
        job.is_too_slow(&self.facts).then_some(Errno::NotSupported)
    }

    /// A command is over. The first error of a request is what its client hears.
    fn end(&mut self, piece: &Piece, error: Option<Errno>) {
        let Some(job) = self.jobs.get_mut(&piece.job) else { return };
        job.pieces -= 1;
        job.error = job.error.or(error);
        self.settle(piece.job);
    }

    /// Ends the request if nothing of it is left, or sends the SYNCHRONIZE CACHE that comes last.
    fn settle(&mut self, id: u64) {
        let Some(job) = self.jobs.get_mut(&id) else { return };
        if job.pieces > 0 || !job.is_cut_up(&self.facts) {
            return;
        }
        if job.sync && job.error.is_none() {
            job.sync = false;
            job.pieces = 1;
            self.ready.push_back(Piece::synchronize(id, &self.facts));
            return;
        }
        self.finished.extend(self.jobs.remove(&id).map(Job::finish));
        std::mem::take(&mut self.blocked).into_iter().for_each(|it| self.queue(it));
    }
}

fn is_aligned(request: &Request, block: u64) -> bool {
    let whole = |offset: u64, length: u64| offset.is_multiple_of(block) && length.is_multiple_of(block);
    match request {
        Request::Read { offset, length }
        | Request::Trim { offset, length, .. }
        | Request::WriteZeroes { offset, length, .. }
        | Request::Cache { offset, length } => whole(*offset, u64::from(*length)),
        Request::Write { offset, data, .. } => whole(*offset, data.len() as u64),
        Request::Flush => true,
    }
}

fn nanos(duration: Duration) -> Nanos {
    Nanos::try_from(duration.as_nanos()).unwrap_or(Nanos::MAX)
}
