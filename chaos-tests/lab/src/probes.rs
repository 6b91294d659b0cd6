//! A prober, or a TCP transfer, that runs in the lab, and what it has seen so far.

use std::fs::{self, File};
use std::io::{Read, Seek, SeekFrom};
use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use super::setting;
use super::{Lab, Process};
use crate::measure::clock::{self, Nanos};
use crate::measure::probe_log::LOST_AFTER;
use crate::measure::report::{ProbeEvent, ProbeSummary, TcpReport};

/// How long a measuring program may take to say its last word.
const LAST_WORD: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(20);

/// A prober that runs.
pub struct RunningProber {
    process: Process,
    /// So many bytes of its log were read, and what they say besides ticks.
    read: u64,
    events: Vec<ProbeEvent>,
    /// What the last tick said: when the last answer came, and until when all is settled.
    last_answer: Option<Nanos>,
    settled: Nanos,
}

/// What happened to the probes in a stretch of time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Window {
    /// The longest time without an answer that overlaps the stretch; 0 when none was long enough to be told.
    pub longest_gap: Nanos,
    /// Probes sent in the stretch that were never answered.
    pub lost: u64,
    /// The longest time in which the prober itself was not scheduled.
    pub own_stall: Nanos,
}

impl RunningProber {
    /// What was seen in a stretch of time. Waits until all of it is settled: every probe of it answered or given up.
    pub fn window(&mut self, from: Nanos, to: Nanos) -> Result<Window> {
        let patience = Duration::from_nanos(to.saturating_sub(clock::now()) + 3 * LOST_AFTER);
        self.wait_for(patience, "settled", |it| it.settled >= to)?;
        Ok(window(&self.events, from, to))
    }

    /// Waits until an answer comes that is younger than this call.
    pub fn wait_for_answers(&mut self, patience: Duration) -> Result<()> {
        let called = clock::now();
        self.wait_for(patience, "receiving replies", |it| it.last_answer > Some(called))
    }

    /// Ends it.
    pub fn finish(mut self) -> Result<ProbeSummary> {
        self.process.terminate(LAST_WORD)?;
        let summary = self.events()?.iter().find_map(|event| match event {
            ProbeEvent::Summary(summary) => Some(summary.clone()),
            _ => None,
        });
        summary.with_context(|| format!("the prober {} printed no summary", self.process.label()))
    }

    /// Everything that it said so far, but for its ticks.
    pub fn events(&mut self) -> Result<&[ProbeEvent]> {
        let path = self.process.log();
        let mut text = String::new();
        let read = File::open(path).and_then(|mut it| {
            it.seek(SeekFrom::Start(self.read))?;
            it.read_to_string(&mut text)
        });
        read.with_context(|| format!("could not read {}", path.display()))?;
        // The last line may be half written: it is read again.
        let whole = text.rfind('\n').map_or(0, |it| it + 1);
        for line in text[..whole].lines() {
            let event =
                serde_json::from_str(line).with_context(|| format!("unexpected line in {}: {line}", path.display()))?;
            match event {
                ProbeEvent::Tick { last_answer, settled, .. } => {
                    (self.last_answer, self.settled) = (last_answer, settled)
                }
                other => self.events.push(other),
            }
        }
        self.read += whole as u64;
        Ok(&self.events)
    }

    /// When the last answer came that was told; None as well where the log cannot be read.
    pub fn last_answer(&mut self) -> Option<Nanos> {
        self.events().ok()?;
        self.last_answer
    }

    fn wait_for(&mut self, patience: Duration, what: &str, holds: impl Fn(&Self) -> bool) -> Result<()> {
        let patience = setting::patience(patience);
        let end = Instant::now() + patience;
        loop {
            self.events()?;
            if holds(self) {
                return Ok(());
            }
            if !self.process.is_running()? || Instant::now() > end {
                let (label, log) = (self.process.label(), self.process.log().display());
                bail!("the prober {label} was not {what} within {patience:?}; see {log}");
            }
            std::thread::sleep(POLL);
        }
    }
}

fn window(events: &[ProbeEvent], from: Nanos, to: Nanos) -> Window {
    let mut window = Window::default();
    let overlap = |start: &Nanos, end: &Nanos| *start < to && *end > from;
    for event in events {
        match event {
            ProbeEvent::Gap { from, to } if overlap(from, to) => window.longest_gap = window.longest_gap.max(to - from),
            ProbeEvent::OwnStall { from, to } if overlap(from, to) => {
                window.own_stall = window.own_stall.max(to - from)
            }
            ProbeEvent::Lost { sent_at } if (from..to).contains(sent_at) => window.lost += 1,
            _ => {}
        }
    }
    window
}

/// A TCP transfer that runs.
pub struct RunningTransfer {
    process: Process,
    timeout: Duration,
}

impl RunningTransfer {
    /// Ends it and asks how it went.
    pub fn finish(mut self) -> Result<TcpReport> {
        self.process.terminate(LAST_WORD + self.timeout)?;
        let path = self.process.log();
        let text = fs::read_to_string(path).with_context(|| format!("could not read {}", path.display()))?;
        let last = text.lines().last().unwrap_or_default();
        serde_json::from_str(last).with_context(|| format!("the transfer printed no report; last line: {last}"))
    }
}

impl Lab {
    /// Starts a prober on a machine, from one of its addresses.
    pub fn start_prober(
        &self,
        machine: &str,
        label: &str,
        source: Ipv4Addr,
        target: SocketAddr,
    ) -> Result<RunningProber> {
        self.start_prober_every(setting::measures().probe_every, machine, label, source, target)
    }

    pub fn start_prober_every(
        &self,
        interval: Duration,
        machine: &str,
        label: &str,
        source: Ipv4Addr,
        target: SocketAddr,
    ) -> Result<RunningProber> {
        let line =
            format!("prober --interval-us {} --full-size-every {}", interval.as_micros(), self.layout.full_size_probes);
        let process = self.measure(&line, machine, label, source, target)?;
        Ok(RunningProber { process, read: 0, events: Vec::new(), last_answer: None, settled: 0 })
    }

    pub fn start_transfer(
        &self,
        machine: &str,
        label: &str,
        source: Ipv4Addr,
        target: SocketAddr,
    ) -> Result<RunningTransfer> {
        let rate = setting::measures().transfer_mbit;
        let timeout_s = self.layout.tcp_timeout_s;
        let line = format!("tcp-stream --rate-mbit {rate} --timeout-s {timeout_s}");
        let process = self.measure(&line, machine, label, source, target)?;
        Ok(RunningTransfer { process, timeout: Duration::from_secs(timeout_s) })
    }

    fn measure(&self, line: &str, machine: &str, label: &str, source: Ipv4Addr, target: SocketAddr) -> Result<Process> {
        let line = format!("{line} --source {source} --target {target}");
        let arguments: Vec<&str> = line.split(' ').collect();
        self.spawn(machine, label, self.programs.lab(), &arguments)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_holds_what_overlaps_it() {
        let events = [
            ProbeEvent::Gap { from: 0, to: 10 },
            ProbeEvent::Gap { from: 90, to: 140 },
            ProbeEvent::Gap { from: 195, to: 260 },
            ProbeEvent::Gap { from: 300, to: 900 },
            ProbeEvent::Lost { sent_at: 99 },
            ProbeEvent::Lost { sent_at: 100 },
            ProbeEvent::Lost { sent_at: 200 },
            ProbeEvent::OwnStall { from: 150, to: 157 },
        ];
        assert_eq!(window(&events, 100, 200), Window { longest_gap: 65, lost: 1, own_stall: 7 });
    }
}
