//! The files of samples. Each interval has a file, with one line of JSON for each server: `["s1",{"db":[60,…]}]`.
//!
//! A file is written once and whole, which disturbs the store on the same disk least. A query decodes only the lines that
//! name its profile, and those have its neighbours too. An interval without a file is read from its parts.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use twinrail_proto::domain::{Name, UnixMillis};

use super::sample::{Sample, Value};
use super::{Query, create_directory, keep_newest, numbered_files, read_text};

pub struct Tier {
    directory: &'static str,
    minutes: u32,
    files: u32,
}

/// Two days, seven days and 30 days.
pub const TIERS: [Tier; 3] = [
    Tier { directory: "1m", minutes: 1, files: 2 * 24 * 60 },
    Tier { directory: "10m", minutes: 10, files: 7 * 24 * 6 },
    Tier { directory: "1h", minutes: 60, files: 30 * 24 },
];
/// A longer period gets the next tier, if there is one.
const MOST_POINTS: u64 = 360;

/// By server and profile.
pub type Interval = BTreeMap<Name, BTreeMap<Name, Sample>>;
type Line = (Name, BTreeMap<Name, Sample>);

/// What a query has found.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Series {
    /// By index, each with the profile's servers.
    pub points: BTreeMap<u32, (BTreeSet<Name>, Sample)>,
    /// By server and profile: the first index that it has shared with the query's profile, and the sum of all.
    pub neighbours: BTreeMap<Name, BTreeMap<Name, (u32, Sample)>>,
}

pub struct Archive<'a>(pub &'a Path);

impl Tier {
    pub fn millis(&self) -> u64 {
        u64::from(self.minutes) * 60_000
    }

    pub fn index(&self, time: UnixMillis) -> u32 {
        (time / self.millis()).try_into().unwrap_or(u32::MAX)
    }

    /// The index of the finest tier that has the period, in a number of points that a screen can show.
    pub fn choose(since: UnixMillis, until: UnixMillis, now: UnixMillis) -> usize {
        let fits = |tier: &Self| {
            (until - since) / tier.millis() <= MOST_POINTS
                && now.saturating_sub(since) <= u64::from(tier.files) * tier.millis()
        };
        TIERS.iter().position(fits).unwrap_or(TIERS.len() - 1)
    }
}

/// The indexes in the next finer tier.
fn parts(tier: usize, index: u32) -> Range<u32> {
    let count = TIERS[tier].minutes / TIERS[tier - 1].minutes;
    index.saturating_mul(count)..index.saturating_add(1).saturating_mul(count)
}

fn indexes(query: &Query) -> Range<u32> {
    let tier = &TIERS[query.tier];
    tier.index(query.since)..tier.index(query.until.saturating_sub(1)).saturating_add(1)
}

impl Archive<'_> {
    /// A minute that has a file already was interrupted by a restart.
    pub fn write_minute(&self, minute: u32, mut interval: Interval) -> io::Result<()> {
        self.add_file(0, minute, &mut interval);
        self.write(0, minute, &interval)
    }

    /// Writes the longer intervals that have ended before this minute, and removes the oldest files.
    pub fn tidy(&self, minute: u32) -> io::Result<()> {
        for tier in 1..TIERS.len() {
            let (present, ratio) =
                (numbered_files(&self.directory(tier)), TIERS[tier].minutes / TIERS[tier - 1].minutes);
            let wanted: BTreeSet<u32> =
                numbered_files(&self.directory(tier - 1)).iter().map(|part| part / ratio).collect();
            for &index in wanted.difference(&present).take_while(|index| **index < minute / TIERS[tier].minutes) {
                let mut interval = Interval::new();
                parts(tier, index).for_each(|part| self.add_file(tier - 1, part, &mut interval));
                self.write(tier, index, &interval)?;
            }
        }
        (0..TIERS.len()).try_for_each(|tier| keep_newest(&self.directory(tier), TIERS[tier].files as usize))
    }

    pub fn read(&self, query: &Query) -> Series {
        let present: Vec<BTreeSet<u32>> = (0..=query.tier).map(|tier| numbered_files(&self.directory(tier))).collect();
        let key = format!("\"{}\":", query.profile);
        let mut series = Series::default();
        for index in indexes(query) {
            let mut unread = vec![(query.tier, index)];
            while let Some((tier, file)) = unread.pop() {
                if present[tier].contains(&file) {
                    let text = read_text(&self.directory(tier), file);
                    let lines = text.lines().filter(|line| line.contains(&key));
                    for (server, samples) in lines.flat_map(serde_json::from_str::<Line>) {
                        series.add(&query.profile, index, &server, &samples);
                    }
                } else if tier > 0 {
                    unread.extend(parts(tier, file).map(|part| (tier - 1, part)));
                }
            }
        }
        series
    }

    fn add_file(&self, tier: usize, index: u32, interval: &mut Interval) {
        for (server, samples) in read_text(&self.directory(tier), index).lines().flat_map(serde_json::from_str::<Line>)
        {
            let sums = interval.entry(server).or_default();
            samples.into_iter().for_each(|(profile, sample)| sums.entry(profile).or_default().merge(&sample));
        }
    }

    fn write(&self, tier: usize, index: u32, interval: &Interval) -> io::Result<()> {
        let lines = interval.iter().map(|line| serde_json::to_string(&line).map(|line| line + "\n"));
        let (directory, text) = (self.directory(tier), lines.collect::<Result<String, _>>()?);
        create_directory(&directory)?;
        let mut file = File::create(directory.join("new"))?;
        file.write_all(text.as_bytes())?;
        file.sync_data()?;
        std::fs::rename(directory.join("new"), directory.join(index.to_string()))
    }

    fn directory(&self, tier: usize) -> PathBuf {
        self.0.join(TIERS[tier].directory)
    }
}

impl Series {
    /// Adds a minute that has no file yet.
    pub fn add_minute(&mut self, query: &Query, minute: u32, interval: &Interval) {
        let index = minute / TIERS[query.tier].minutes;
        if indexes(query).contains(&index) {
            interval.iter().for_each(|(server, samples)| self.add(&query.profile, index, server, samples));
        }
    }

    fn add(&mut self, profile: &Name, index: u32, server: &Name, samples: &BTreeMap<Name, Sample>) {
        let Some(own) = samples.get(profile) else { return };
        let (servers, sum) = self.points.entry(index).or_default();
        servers.insert(server.clone());
        sum.merge(own);
        let neighbours = self.neighbours.entry(server.clone()).or_default();
        for (name, sample) in samples.iter().filter(|(name, _)| *name != profile) {
            neighbours.entry(name.clone()).or_insert((index, Sample::default())).1.merge(sample);
        }
    }

    pub fn servers(&self) -> impl Iterator<Item = &Name> {
        self.neighbours.keys()
    }

    /// Fills the gaps from another director's copy. Of two samples, the fuller one is kept.
    pub fn complete(&mut self, other: Self) {
        fn keep_fuller<K: Ord, T>(own: &mut BTreeMap<K, (T, Sample)>, others: BTreeMap<K, (T, Sample)>) {
            let fullness = |sample: &Sample| {
                [Value::Seconds, Value::CountedMs, Value::Commands, Value::ReceivedBytes].map(|value| sample.get(value))
            };
            for (key, other) in others {
                if own.get(&key).is_none_or(|(_, sample)| fullness(sample) < fullness(&other.1)) {
                    own.insert(key, other);
                }
            }
        }
        keep_fuller(&mut self.points, other.points);
        for (server, neighbours) in other.neighbours {
            keep_fuller(self.neighbours.entry(server).or_default(), neighbours);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 86_400_000;

    fn name(text: &str) -> Name {
        text.parse().unwrap()
    }

    /// Each minute, `db` is on this server with `web`, and `db-2` is elsewhere.
    fn record(archive: &Archive<'_>, minutes: Range<u32>, server: &str) {
        let mut sample = Sample::default();
        sample.add(Value::Seconds, 60);
        let on = |profiles: &[&str]| profiles.iter().map(|profile| (name(profile), sample.clone())).collect();
        let interval = Interval::from([(name(server), on(&["db", "web"])), (name("s9"), on(&["db-2"]))]);
        minutes.for_each(|minute| archive.write_minute(minute, interval.clone()).unwrap());
    }

    fn read(archive: &Archive<'_>, tier: usize) -> Series {
        archive.read(&Query { profile: name("db"), tier, since: 0, until: 120 * 60_000, resources: BTreeSet::new() })
    }

    fn minutes(series: &Series) -> Vec<u64> {
        series.points.values().map(|(_, sample)| sample.get(Value::Seconds).unwrap() / 60).collect()
    }

    #[test]
    fn each_tier_has_the_same_time_before_and_after_its_files_are_written() {
        let directory = tempfile::tempdir().unwrap();
        let archive = Archive(directory.path());
        record(&archive, 45..55, "s1");
        record(&archive, 55..63, "s2");
        for _ in 0..2 {
            assert_eq!([1, 2].map(|tier| minutes(&read(&archive, tier))), [vec![5, 10, 3], vec![15, 3]]);
            archive.tidy(63).unwrap();
        }
        std::fs::remove_dir_all(archive.directory(0)).unwrap();
        let series = read(&archive, 2);
        assert_eq!((minutes(&series), series.points[&0].0.len()), (vec![15], 2));
        assert!(series.neighbours.values().all(|neighbours| neighbours.keys().eq([&name("web")])));
    }

    #[test]
    fn another_copy_fills_the_gaps_and_the_damage_without_counting_twice() {
        let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [damaged, other] = directories.each_ref().map(|directory| Archive(directory.path()));
        record(&damaged, 0..3, "s1");
        record(&other, 1..4, "s1");
        std::fs::write(damaged.directory(0).join("1"), b"[\"s1\",{\"db\":[6\xff\0").unwrap();
        let mut series = read(&damaged, 0);
        assert_eq!(minutes(&series), [1, 1]);
        series.complete(read(&other, 0));
        assert_eq!(minutes(&series), [1, 1, 1, 1]);
    }

    #[test]
    fn only_the_number_of_files_ends_the_history() {
        let directory = tempfile::tempdir().unwrap();
        let archive = Archive(directory.path());
        record(&archive, 0..1, "s1");
        archive.tidy(u32::MAX).unwrap();
        assert_eq!(minutes(&read(&archive, 0)), [1], "the clock was far ahead");
        (1..=720).for_each(|hour| std::fs::write(archive.directory(2).join(hour.to_string()), "").unwrap());
        archive.tidy(0).unwrap();
        assert_eq!(numbered_files(&archive.directory(2)).first(), Some(&1));
    }

    #[test]
    fn a_period_gets_the_finest_tier_that_has_it() {
        let now = 100 * DAY;
        for (ago, length, tier) in
            [(DAY, DAY / 4 + 9, 0), (DAY, DAY, 1), (3 * DAY, 1, 1), (3 * DAY, 3 * DAY, 2), (8 * DAY, 1, 2)]
        {
            assert_eq!(Tier::choose(now - ago, now - ago + length, now), tier, "{ago}, {length}");
        }
    }
}
