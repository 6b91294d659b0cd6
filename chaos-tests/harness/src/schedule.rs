//! Schedules of faults as text. A line, or the part of it up to a `;`, is one fault; a `#` begins a comment.
//!
//! ```text
//!   3200 kill d1 for 500             at 3.2 s the process of d1 dies, and is started again half a second later
//!   4000 cut d1 d2 A for 900         rail A between them, both ways
//! ```
//!
//! A fault without `for` ends at once.
//!
//! The nemesis has no virtual clock and names roles, not machines: its lines are steps.

use std::fmt;

use anyhow::{Context, Result, bail, ensure};
use twinrail_proto::domain::Rail;

use super::Named;

/// The faults that a simulator knows.
pub trait FaultKind: Named {
    /// The highest number that a director or a server can have.
    const MACHINES: u8;

    /// What follows the name.
    fn takes(self) -> &'static [Takes];
}

#[derive(Clone, Copy, Debug)]
pub enum Takes {
    Director,
    Server,
    /// A director or a server.
    Machine,
    Rail,
    Number,
    SignedNumber,
}

/// Machines are numbered from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
pub enum Argument {
    #[display("d{_0}")]
    Director(u8),
    #[display("s{_0}")]
    Server(u8),
    #[display("{_0:?}")]
    Rail(Rail),
    Number(i64),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault<K> {
    pub at_ms: u64,
    pub kind: K,
    /// As [`FaultKind::takes`] says.
    pub arguments: Vec<Argument>,
    pub for_ms: u64,
}

impl<K> Fault<K> {
    pub fn directors(&self) -> Vec<u8> {
        self.arguments.iter().filter_map(|it| if let Argument::Director(it) = it { Some(*it) } else { None }).collect()
    }
}

impl<K: FaultKind> fmt::Display for Fault<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.at_ms, self.kind)?;
        self.arguments.iter().try_for_each(|it| write!(f, " {it}"))?;
        write!(f, " for {}", self.for_ms)
    }
}

/// Reads each entry of a schedule. An error names its line.
pub fn read_lines<T>(text: &str, read: impl Fn(&str) -> Result<T>) -> Result<Vec<T>> {
    let lines = text.trim_start_matches('\u{feff}').lines().map(|line| line.split('#').next().unwrap_or_default());
    let entries = (1..).zip(lines).flat_map(|(number, line)| line.split(';').map(move |it| (number, it.trim())));
    let entries = entries.filter(|(_, entry)| !entry.is_empty());
    entries.map(|(number, entry)| read(entry).with_context(|| format!("line {number}: `{entry}`"))).collect()
}

pub fn parse_schedule<K: FaultKind>(text: &str) -> Result<Vec<Fault<K>>> {
    read_lines(text, parse_fault)
}

pub fn write_schedule<K: FaultKind>(faults: &[Fault<K>]) -> String {
    faults.iter().map(Fault::to_string).collect::<Vec<_>>().join("; ")
}

fn parse_fault<K: FaultKind>(text: &str) -> Result<Fault<K>> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let (at, name, words, lasts) = match &words[..] {
        [at, name, words @ .., "for", lasts] => (at, name, words, *lasts),
        [at, name, words @ ..] if !words.contains(&"for") => (at, name, words, "0"),
        _ => bail!("expected a fault such as '3000 kill d1 for 500'"),
    };
    let ms = |word: &str| word.parse::<u32>().ok().with_context(|| format!("'{word}' is not a number of milliseconds"));
    let (at_ms, kind, for_ms): (_, K, _) = (ms(at)?.into(), name.parse()?, ms(lasts)?.into());
    let takes = kind.takes();
    let (count, noun) = (takes.len(), if takes.len() == 1 { "argument" } else { "arguments" });
    ensure!(words.len() == count, "'{kind}' takes {count} {noun}, not {}: {}", words.len(), kind.what());
    let arguments = takes.iter().zip(words).map(|(takes, word)| argument(*takes, word, K::MACHINES));
    Ok(Fault { at_ms, kind, arguments: arguments.collect::<Result<_>>()?, for_ms })
}

fn argument(takes: Takes, word: &str, most: u8) -> Result<Argument> {
    let machine = |letter| word.strip_prefix(letter)?.parse().ok().filter(|it| (1..=most).contains(it));
    let (director, server) = (machine('d').map(Argument::Director), machine('s').map(Argument::Server));
    let number = word.parse::<i64>().ok();
    let (argument, wanted) = match takes {
        Takes::Director => (director, format!("a director (d1 to d{most})")),
        Takes::Server => (server, format!("a server (s1 to s{most})")),
        Takes::Machine => (director.or(server), format!("a director (d1 to d{most}) or a server (s1 to s{most})")),
        Takes::Rail => {
            (Rail::ALL.map(Argument::Rail).into_iter().find(|it| it.to_string() == word), "a rail (A or B)".into())
        }
        Takes::Number => (number.filter(|it| *it >= 0).map(Argument::Number), "a non-negative number".into()),
        Takes::SignedNumber => (number.map(Argument::Number), "a number".into()),
    };
    argument.with_context(|| format!("'{word}' is not {wanted}"))
}
