//! Discovery of a vHBA's logical units: it sends REPORT LUNS, then queries all units in parallel.

use std::collections::{BTreeMap, BTreeSet};

use twinrail_datapath::Nanos;

use super::label::Label;
use super::limits;
use super::unit::{Inquiry, InquiryError, Learned, Unit, hex};
use crate::commands::target::parse_luns;
use crate::scsi::{Cdb, Command, Lun, Response};
use crate::translate::{Verdict, judge};

/// By LUN: the unit, or why it is not served.
pub(super) type Units = BTreeMap<u16, Result<Unit, String>>;

/// Who asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Question {
    List,
    Unit(u16),
}

/// One discovery from its first question to its end.
#[derive(Debug)]
pub(super) struct Discovery {
    mask: BTreeSet<u16>,
    previous: BTreeMap<u16, Unit>,
    /// The labels to look for. A known unit's label stays here only if the unit lacks it.
    labels: BTreeMap<u16, Label>,
    list: List,
    asking: BTreeMap<u16, Asking<Inquiry>>,
    units: Units,
    /// See [`Path::skipped`](super::Path::skipped).
    pub skipped: Vec<String>,
}

#[derive(Debug)]
enum List {
    Asking(Asking<u32>),
    Known,
    Failed(String),
}

/// Somebody with one question at a time.
#[derive(Debug)]
struct Asking<T> {
    who: T,
    /// The question is on its way.
    asked: bool,
    not_before: Nanos,
}

impl<T> Asking<T> {
    fn new(who: T) -> Self {
        Self { who, asked: false, not_before: 0 }
    }

    fn may_ask(&mut self, now: Nanos) -> bool {
        let may = !self.asked && now >= self.not_before;
        self.asked |= may;
        may
    }

    fn again(&mut self, not_before: Nanos) {
        (self.asked, self.not_before) = (false, not_before);
    }

    fn deadline(&self) -> Option<Nanos> {
        (!self.asked).then_some(self.not_before)
    }
}

impl Discovery {
    /// Of the LUNs in `mask`; empty: of all.
    pub fn new(mask: BTreeSet<u16>, previous: BTreeMap<u16, Unit>) -> Self {
        let list = List::Asking(Asking::new(0));
        let (labels, asking, units, skipped) = Default::default();
        Self { mask, previous, labels, list, asking, units, skipped }
    }

    pub fn expecting(self, labels: BTreeMap<u16, Label>) -> Self {
        Self { labels, ..self }
    }

    /// The next command to be sent, if there is one now.
    pub fn next_question(&mut self, now: Nanos) -> Option<(Question, Command)> {
        if let List::Asking(asking) = &mut self.list {
            return asking.may_ask(now).then(|| (Question::List, report_luns()));
        }
        self.asking.iter_mut().find_map(|(&lun, it)| it.may_ask(now).then(|| (Question::Unit(lun), it.who.command())))
    }

    /// When [`Self::next_question`] has one, though nothing is answered in between.
    pub fn next_deadline(&self) -> Option<Nanos> {
        let list = match &self.list {
            List::Asking(asking) => asking.deadline(),
            List::Known | List::Failed(_) => None,
        };
        self.asking.values().filter_map(Asking::deadline).chain(list).min()
    }

    /// The question could not be sent: it is asked again.
    pub fn refused(&mut self, question: Question, now: Nanos) {
        match (question, &mut self.list) {
            (Question::List, List::Asking(asking)) => asking.again(now + limits::PAUSE),
            (Question::List, _) => {}
            (Question::Unit(lun), _) => {
                if let Some(asking) = self.asking.get_mut(&lun) {
                    asking.again(now + limits::PAUSE);
                }
            }
        }
    }

    pub fn answered(&mut self, question: Question, response: &Response, now: Nanos) {
        match question {
            Question::List => self.list_answered(response, now),
            Question::Unit(lun) => self.unit_answered(lun, response, now),
        }
    }

    /// A unit that is known, though others may not be yet.
    pub fn known(&self, lun: u16) -> Option<&Unit> {
        self.units.get(&lun)?.as_ref().ok()
    }

    /// The expected label that a known unit lacks.
    pub fn missing_label(&self, lun: u16) -> Option<Label> {
        self.labels.get(&lun).copied()
    }

    /// What came of it, once all is answered. An error: the list itself was not to be had.
    pub fn outcome(&mut self) -> Option<Result<Units, String>> {
        match &self.list {
            List::Asking(_) => None,
            List::Failed(problem) => Some(Err(problem.clone())),
            List::Known if !self.asking.is_empty() => None,
            List::Known => Some(Ok(std::mem::take(&mut self.units))),
        }
    }

    fn list_answered(&mut self, response: &Response, now: Nanos) {
        let List::Asking(asking) = &mut self.list else { return };
        let pause = match judge(response, false) {
            Verdict::Done => {
                self.list = List::Known;
                return self.take_list(&response.data_in);
            }
            Verdict::Again | Verdict::AgainAfterLoss => 0,
            Verdict::Hold => limits::PAUSE,
            Verdict::Unsupported | Verdict::Fail(_) => Nanos::MAX,
        };
        asking.who += 1;
        if pause < Nanos::MAX && asking.who <= limits::ATTEMPTS {
            return asking.again(now + pause);
        }
        let sense = response.sense.map_or_else(String::new, |sense| format!(", {sense}"));
        self.list = List::Failed(format!("REPORT LUNS failed on the SAN: {}{sense}", response.status));
    }

    /// SPC-4, 6.33: the length of the list, four reserved bytes, LUNs of eight.
    fn take_list(&mut self, data: &[u8]) {
        let listed = data.first_chunk().map_or(0, |it| u32::from_be_bytes(*it) as usize);
        let mut luns: BTreeMap<u16, Vec<Lun>> = BTreeMap::new();
        for lun in parse_luns(data) {
            if let Some(number) = lun.number().filter(|it| self.mask.is_empty() || self.mask.contains(it)) {
                luns.entry(number).or_default().push(lun);
            }
        }
        if self.mask.is_empty() || luns.len() < self.mask.len() {
            self.skipped = skipped(data, listed / 8);
        }
        for (number, luns) in luns.into_iter().take(limits::LUNS) {
            match luns[..] {
                [lun] => {
                    let mut inquiry = Inquiry::new(lun, self.previous.remove(&number));
                    inquiry.expected_label = self.labels.remove(&number);
                    self.asking.insert(number, Asking::new(inquiry));
                }
                _ => _ = self.units.insert(number, Err(clash(number, &luns))),
            }
        }
    }

    fn unit_answered(&mut self, lun: u16, response: &Response, now: Nanos) {
        let Some(asking) = self.asking.get_mut(&lun) else { return };
        let found = match asking.who.answered(response) {
            Ok(Learned::More) => return asking.again(now),
            Ok(Learned::Wait) => return asking.again(now + limits::PAUSE),
            Ok(Learned::Known(unit)) => Some(Ok(unit)),
            Ok(Learned::Absent) => None,
            // A controller or an enclosure, which nobody has asked for.
            Err(InquiryError::NoDisk(_)) if self.mask.is_empty() => None,
            Err(error) => Some(Err(error.to_string())),
        };
        self.labels.extend(asking.who.missing_label.map(|label| (lun, label)));
        self.asking.remove(&lun);
        self.units.extend(found.map(|it| (lun, it)));
    }
}

/// A well-known LUN (SAM-5, 4.7.11) is a service of the array, and never a disk.
fn skipped(list: &[u8], count: usize) -> Vec<String> {
    const WELL_KNOWN: u8 = 0xc1;
    const MOST_NAMED: usize = 4;
    let odd = parse_luns(list).filter(|lun| lun.number().is_none() && lun.bytes()[0] != WELL_KNOWN);
    let odd = odd.take(MOST_NAMED).map(|lun| format!("LUN {lun}: its address is not a number from 0 to {}", Lun::MAX));
    let excess = count.checked_sub(limits::LUNS).filter(|excess| *excess > 0);
    odd.chain(excess.map(|excess| format!("the last {excess} LUNs: a vHBA has at most {}", limits::LUNS))).collect()
}

fn report_luns() -> Command {
    const ALLOCATION: u32 = 8 * (limits::LUNS as u32 + 1);
    Command::reading(Lun::ZERO, Cdb::report_luns(ALLOCATION), ALLOCATION)
}

/// A unit in two forms of address may be two units: writing to either could be writing to the wrong one.
fn clash(number: u16, luns: &[Lun]) -> String {
    let forms: Vec<String> = luns.iter().map(|it| hex(&it.bytes())).collect();
    format!(
        "the SAN reports several units as LUN {number} ({}); give each a unique number on the array, then rescan",
        forms.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(luns: &[[u8; 8]]) -> Response {
        let mut data = ((luns.len() * 8) as u32).to_be_bytes().to_vec();
        data.extend([0; 4]);
        data.extend(luns.as_flattened());
        Response { data_in: data.into(), ..Response::good() }
    }

    fn listed(mask: &[u16], luns: &[[u8; 8]]) -> Discovery {
        let mut discovery = Discovery::new(mask.iter().copied().collect(), BTreeMap::new());
        let (question, command) = discovery.next_question(0).expect("a question");
        assert_eq!((question, command.cdb.bytes()[0]), (Question::List, 0xa0));
        assert!(discovery.next_question(0).is_none(), "one at a time");
        discovery.answered(question, &list(luns), 0);
        discovery
    }

    fn asked(discovery: &mut Discovery) -> Vec<Question> {
        std::iter::from_fn(|| discovery.next_question(0)).map(|it| it.0).collect()
    }

    const FIVE: [u8; 8] = [0, 5, 0, 0, 0, 0, 0, 0];
    const FLAT_FIVE: [u8; 8] = [0x40, 5, 0, 0, 0, 0, 0, 0];
    const SIX: [u8; 8] = [0, 6, 0, 0, 0, 0, 0, 0];

    #[test]
    fn all_units_are_asked_at_once_and_only_those_of_the_mask() {
        assert_eq!(asked(&mut listed(&[], &[FIVE, SIX])), [Question::Unit(5), Question::Unit(6)]);
        assert_eq!(asked(&mut listed(&[6, 7], &[FIVE, SIX])), [Question::Unit(6)]);
        assert_eq!(listed(&[7], &[FIVE, SIX]).outcome(), Some(Ok(Units::new())));
    }

    #[test]
    fn a_unit_that_is_not_a_disk_is_a_problem_only_if_the_mask_names_it() {
        let controller = Response { data_in: vec![0x0c; 36].into(), ..Response::good() };
        for (mask, problems) in [(&[][..], 0), (&[5], 1)] {
            let mut discovery = listed(mask, &[FIVE]);
            discovery.answered(Question::Unit(5), &controller, 0);
            assert_eq!(discovery.outcome().expect("over").expect("a list").len(), problems);
        }
    }

    #[test]
    fn skipped_luns_are_listed_unless_the_mask_is_satisfied() {
        let (second_level, well_known) = ([0, 5, 0, 1, 0, 0, 0, 0], [0xc1, 1, 0, 0, 0, 0, 0, 0]);
        let luns = [FIVE, second_level, well_known];
        assert_eq!(listed(&[], &luns).skipped, ["LUN 0005000100000000: its address is not a number from 0 to 16383"]);
        assert!(listed(&[5], &luns).skipped.is_empty());
        let many: Vec<_> = (0..300).map(|number| Lun::new(number).unwrap().bytes()).collect();
        assert_eq!(listed(&[], &many).skipped, ["the last 44 LUNs: a vHBA has at most 256"]);
    }

    #[test]
    fn a_number_that_two_units_have_is_nobodys() {
        let mut discovery = listed(&[], &[FIVE, FLAT_FIVE]);
        assert_eq!(asked(&mut discovery), []);
        let units = discovery.outcome().expect("over").expect("a list");
        let problem = units[&5].as_ref().expect_err("a problem");
        assert!(problem.contains("0005000000000000, 4005000000000000"), "{problem}");
    }

    #[test]
    fn a_list_that_lies_about_its_length_is_read_as_far_as_it_goes() {
        let mut lying = list(&[FIVE]);
        lying.data_in = [&[0xff, 0xff, 0xff, 0xf8], &lying.data_in[4..], &[1, 2, 3]].concat().into();
        let mut discovery = Discovery::new(BTreeSet::new(), BTreeMap::new());
        let (question, _) = discovery.next_question(0).expect("a question");
        discovery.answered(question, &lying, 0);
        assert_eq!(asked(&mut discovery), [Question::Unit(5)]);
    }

    #[test]
    fn a_san_that_is_busy_is_asked_again_and_one_that_refuses_is_not() {
        let mut discovery = Discovery::new(BTreeSet::new(), BTreeMap::new());
        let (question, _) = discovery.next_question(0).expect("a question");
        discovery.answered(question, &Response::with_status(crate::scsi::Status::Busy), 7);
        assert_eq!(discovery.next_deadline(), Some(7 + limits::PAUSE));
        assert!(discovery.next_question(7).is_none() && discovery.outcome().is_none());
        let (question, _) = discovery.next_question(7 + limits::PAUSE).expect("again");
        discovery.answered(question, &Response::with_status(crate::scsi::Status::ReservationConflict), 8);
        let problem = discovery.outcome().expect("over").expect_err("no list");
        assert!(problem.contains("REPORT LUNS"), "{problem}");
    }
}
