//! The identity and properties of one logical unit, and the queries that read them.

use std::collections::BTreeSet;

use twinrail_proto::domain::{is_registered, is_worldwide, volume_name};

use super::label::Label;
use super::limits;
use crate::scsi::designators::{Designator, IDENTIFICATION, designators};
use crate::scsi::{Cdb, Command, Lun, Response, SenseCode, SenseKey, Status};
use crate::translate::{Probe, ProbeError, Probed, UnitFacts, Verdict, judge};

/// A logical unit that can be a disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unit {
    pub facts: UnitFacts,
    /// The unit's world-wide name (page 83h), which identifies it wherever it is shown. Empty: it has no name.
    pub identity: String,
    /// The unit serial number (page 80h), in hexadecimal. Empty: the unit reports none.
    pub serial: String,
    /// A checksum of all its designators and its serial number. It tells volumes with the same local name apart, as
    /// tgt's are. Empty if the name is enough, or the unit is only remembered.
    pub fingerprint: String,
    /// Vendor and product, for people.
    pub product: String,
}

impl Unit {
    /// Its name goes with its blocks. What arrays assign locally (NAA 3, as tgt and others do) may only say which number it has where, and be
    /// given to another unit; a SAN of files makes its names from those of the disks.
    pub fn is_named_for_good(&self) -> bool {
        is_registered(&self.identity) || self.identity.starts_with("naa.3") && self.product == FILE_LUN
    }

    pub fn volume_name(&self) -> String {
        volume_name(&self.identity, &self.fingerprint)
    }
}

/// As [`crate::san::file`] calls its units.
const FILE_LUN: &str = "TWINRAIL FILE LUN";

/// The Unit Serial Number page (SPC-4, 7.8.19).
const SERIAL_NUMBER: u8 = 0x80;

/// Room for standard INQUIRY data and for each page.
const ROOM: u16 = 255;

/// ```text
///   INQUIRY ▶ INQUIRY of the designators ▶ INQUIRY of the serial number ▶ the probe of translate ▶ READ of the label ▶ known
/// ```
#[derive(Debug)]
pub(super) struct Inquiry {
    question: Question,
    attempts: u32,
    identity: String,
    designators: BTreeSet<String>,
    serial: String,
    product: String,
    probe: Probe,
    lun: Lun,
    /// The unit that this LUN referred to until now.
    previous: Option<Unit>,
    /// The label that the unit must have, if its name is local.
    pub expected_label: Option<Label>,
    /// That label, once the unit was seen to lack it.
    pub missing_label: Option<Label>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Question {
    Standard,
    Identification,
    Serial,
    Probe,
    Label(Label, Unit),
}

/// What an answer has led to.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Learned {
    /// There is a next command.
    More,
    /// The same command again, after a pause.
    Wait,
    Known(Unit),
    /// There is nothing at this number, whatever the list says.
    Absent,
}

/// And not only without an answer to this question.
fn is_unwell(response: &Response) -> bool {
    let unknown = response.sense.as_ref().is_none_or(|it| it.key == SenseKey::IllegalRequest);
    response.status != Status::CheckCondition || !unknown
}

/// Why there is no disk.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum InquiryError {
    #[error("the logical unit failed {0}")]
    NotAnswered(&'static str),
    #[error("the logical unit is not a disk (device type {0:#04x})")]
    NoDisk(u8),
    #[error("the array reports that the logical unit is not connected to this portal")]
    NotConnected,
    #[error(transparent)]
    Probe(#[from] ProbeError),
}

impl Inquiry {
    pub fn new(lun: Lun, previous: Option<Unit>) -> Self {
        let (identity, serial, product) = (String::new(), String::new(), String::new());
        Self {
            question: Question::Standard,
            attempts: 0,
            identity,
            designators: BTreeSet::new(),
            serial,
            product,
            probe: Probe::new(lun),
            lun,
            previous,
            expected_label: None,
            missing_label: None,
        }
    }

    pub fn command(&self) -> Command {
        match &self.question {
            Question::Standard => Command::reading(self.lun, Cdb::inquiry(ROOM), ROOM.into()),
            Question::Identification => {
                Command::reading(self.lun, Cdb::inquiry_page(IDENTIFICATION, ROOM), ROOM.into())
            }
            Question::Serial => Command::reading(self.lun, Cdb::inquiry_page(SERIAL_NUMBER, ROOM), ROOM.into()),
            Question::Probe => self.probe.command(),
            Question::Label(label, unit) => label.query(&unit.facts),
        }
    }

    /// The answer to [`Self::command`].
    pub fn answered(&mut self, response: &Response) -> Result<Learned, InquiryError> {
        // A unit that vanishes between two questions must not pass for one without a name.
        if response.sense_code() == Some(SenseCode::LUN_NOT_SUPPORTED) {
            return Ok(Learned::Absent);
        }
        match self.question.clone() {
            Question::Probe => self.probed(response),
            Question::Label(label, unit) => match self.verdict(response, "READ") {
                Ok(Some(learned)) => Ok(learned),
                Ok(None) => {
                    self.missing_label = label.is_missing_from(&response.data_in, &unit.facts).then_some(label);
                    Ok(Learned::Known(unit))
                }
                // The client must get a medium error or a reservation conflict itself.
                Err(_) => Ok(Learned::Known(unit)),
            },
            Question::Standard => match self.verdict(response, "INQUIRY")? {
                Some(learned) => Ok(learned),
                None => self.take_standard(&response.data_in),
            },
            Question::Identification => match self.verdict(response, "INQUIRY of the device identification") {
                Ok(Some(learned)) => Ok(learned),
                Ok(None) => {
                    self.identity = identity(&response.data_in);
                    let names =
                        designators(&response.data_in).filter(|name| name.of_the_unit && matches!(name.kind, 1..=3));
                    self.designators = names.map(|name| hex(name.bytes)).collect();
                    self.go_on(Question::Serial)
                }
                // A unit may do without: then size and blocks alone tell it from another. One that is only unwell would look like another disk.
                Err(_) if !is_unwell(response) => self.go_on(Question::Serial),
                Err(error) => Err(error),
            },
            Question::Serial => match self.verdict(response, "INQUIRY of the serial number") {
                Ok(Some(learned)) => Ok(learned),
                Ok(None) => {
                    self.serial = serial(&response.data_in);
                    self.go_on(Question::Probe)
                }
                // The page is optional, and only a unit with a local name needs it.
                Err(_) if !is_unwell(response) || is_worldwide(&self.identity) => self.go_on(Question::Probe),
                Err(error) => Err(error),
            },
        }
    }

    fn probed(&mut self, response: &Response) -> Result<Learned, InquiryError> {
        let probed = self.probe.answered(response);
        // Even the reservation's holder gets a conflict at a new port, until the confirmed disk registers its key there.
        let is_same =
            |it: &mut Unit| it.is_named_for_good() && it.identity == self.identity && it.facts.lun == self.lun;
        if probed == Err(ProbeError::Reserved)
            && let Some(unit) = self.previous.take_if(is_same)
        {
            return Ok(Learned::Known(unit));
        }
        Ok(match probed? {
            Probed::More => Learned::More,
            Probed::Wait => Learned::Wait,
            Probed::Known(facts) => {
                let (identity, serial, product) = (self.identity.clone(), self.serial.clone(), self.product.clone());
                let unit = Unit { facts, identity, serial, fingerprint: self.fingerprint(), product };
                match self.expected_label.filter(|_| !unit.is_named_for_good()) {
                    Some(label) => self.go_on(Question::Label(label, unit))?,
                    None => Learned::Known(unit),
                }
            }
        })
    }

    /// The cluster stores fingerprints, so their form must not change.
    fn fingerprint(&self) -> String {
        if is_worldwide(&self.identity) {
            return String::new();
        }
        let names: Vec<&str> = self.designators.iter().chain([&self.serial]).map(String::as_str).collect();
        format!("{:08x}", crc32fast::hash(names.join(" ").as_bytes()))
    }

    /// None: it was answered.
    fn verdict(&mut self, response: &Response, name: &'static str) -> Result<Option<Learned>, InquiryError> {
        let learned = match judge(response, false) {
            Verdict::Done => return Ok(None),
            Verdict::Again | Verdict::AgainAfterLoss => Learned::More,
            Verdict::Hold => Learned::Wait,
            Verdict::Unsupported | Verdict::Fail(_) => return Err(InquiryError::NotAnswered(name)),
        };
        self.attempts += 1;
        if self.attempts > limits::ATTEMPTS { Err(InquiryError::NotAnswered(name)) } else { Ok(Some(learned)) }
    }

    /// Peripheral qualifier and device type, then vendor and product (SPC-4, 6.6.2).
    fn take_standard(&mut self, data: &[u8]) -> Result<Learned, InquiryError> {
        let first = data.first().copied().unwrap_or_default();
        match (first >> 5, first & 0x1f) {
            (0, 0) => {}
            (0, kind) => return Err(InquiryError::NoDisk(kind)),
            // So says a port that is unavailable (SPC-4, 5.15.2.4.5).
            (1, 0) => return Err(InquiryError::NotConnected),
            _ => return Ok(Learned::Absent),
        }
        let text = |from: usize, to: usize| {
            let bytes = data.get(from..to.min(data.len())).unwrap_or_default();
            let printable = |it: &u8| if it.is_ascii_graphic() || *it == b' ' { char::from(*it) } else { '.' };
            bytes.iter().map(printable).collect::<String>().trim().to_owned()
        };
        self.product = format!("{} {}", text(8, 16), text(16, 32)).trim().to_owned();
        self.go_on(Question::Identification)
    }

    fn go_on(&mut self, question: Question) -> Result<Learned, InquiryError> {
        (self.question, self.attempts) = (question, 0);
        Ok(Learned::More)
    }
}

/// The best designator of the logical unit itself (SPC-4, 7.8.6): NAA, then EUI-64, then the vendor's own, as
/// `naa.6001405…`. Empty: the unit has no designator.
fn identity(page: &[u8]) -> String {
    let mut best = (0, String::new());
    for Designator { of_the_unit, kind, bytes } in designators(page) {
        let (rank, prefix) = match kind {
            3 => (3, "naa."),
            2 => (2, "eui."),
            1 => (1, "t10."),
            _ => continue,
        };
        if of_the_unit && rank > best.0 {
            best = (rank, format!("{prefix}{}", hex(bytes)));
        }
    }
    best.1
}

/// A unit without a serial number fills the field with spaces.
fn serial(page: &[u8]) -> String {
    let [_, SERIAL_NUMBER, _, length, field @ ..] = page else { return String::new() };
    hex(field[..field.len().min(usize::from(*length))].trim_ascii())
}

pub(super) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|it| format!("{it:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scsi::{Opcode, Sense, SenseCode};

    fn page(designators: &[(u8, u8, &[u8])]) -> Vec<u8> {
        let mut data = vec![0, IDENTIFICATION, 0, 0];
        for (association, kind, bytes) in designators {
            data.extend([1, association << 4 | kind, 0, bytes.len() as u8]);
            data.extend(*bytes);
        }
        data
    }

    #[test]
    fn the_best_designator_of_the_unit_is_its_identity() {
        let naa: &[u8] = &[0x60, 1, 2, 3, 4, 5, 6, 7];
        assert_eq!(identity(&page(&[(0, 1, b"ab"), (0, 3, naa), (0, 2, &[9; 8])])), "naa.6001020304050607");
        assert_eq!(identity(&page(&[(1, 3, naa), (0, 1, b"ab")])), "t10.6162", "the port's own is none of it");
        for none in [&[][..], &[0, IDENTIFICATION], &[0, 0x80, 0, 2, 1, 3], &page(&[(0, 3, naa)])[..9]] {
            assert_eq!(identity(none), "");
        }
    }

    #[test]
    fn only_a_designator_with_a_company_id_is_worldwide() {
        for (identity, expected) in [
            ("naa.6001405f3a2b7c9d1e04b6a8c5d2e7f1".to_owned(), true),
            ("naa.60000000000000000e00000000010001".to_owned(), false),
            ("naa.3000000100000001".to_owned(), false),
            ("eui.0025385a91b0c3d4".to_owned(), true),
            ("eui.0025385a41424344".to_owned(), true),
            ("eui.6479a7123456789a".to_owned(), true),
            (format!("eui.{}", hex(b"storage1")), false),
            (format!("eui.{}", hex(b"disk1\0\0\0")), false),
            (String::new(), false),
        ] {
            assert_eq!(is_worldwide(&identity), expected, "{identity}");
        }
    }

    #[test]
    fn a_serial_number_is_read_without_its_padding() {
        assert_eq!(serial(b"\0\x80\0\x04  ab??"), "6162");
        for none in [&b"\0\x80"[..], b"\0\x80\0\x02  ", b"\0\x83\0\x02ab"] {
            assert_eq!(serial(none), "");
        }
    }

    #[test]
    fn a_unit_that_is_unwell_is_not_taken_for_one_without_an_identity() {
        let asked = || {
            let mut inquiry = Inquiry::new(Lun::ZERO, None);
            assert_eq!(
                inquiry.answered(&Response { data_in: vec![0; 36].into(), ..Response::good() }),
                Ok(Learned::More)
            );
            inquiry
        };
        let unknown = Sense::illegal_request(SenseCode::INVALID_FIELD_IN_CDB);
        assert_eq!(asked().answered(&Response::check_condition(unknown)), Ok(Learned::More));
        let unwell = Sense::new(SenseKey::HardwareError, SenseCode::INVALID_FIELD_IN_CDB);
        assert!(asked().answered(&Response::check_condition(unwell)).is_err());
    }

    #[test]
    fn a_reserved_unit_keeps_its_size_only_if_its_worldwide_name_is_the_same() {
        let discover = |name: u8, reserved: bool, previous: Option<&Unit>| {
            let mut inquiry = Inquiry::new(Lun::ZERO, previous.cloned());
            loop {
                let data = |it: Vec<u8>| Response { data_in: it.into(), ..Response::good() };
                let response = match inquiry.command().cdb.opcode() {
                    Opcode::INQUIRY => data(page(&[(0, 3, &[name; 8])])),
                    _ if reserved => Response::with_status(Status::ReservationConflict),
                    _ => data(vec![0, 0, 0, 0, 0, 0, 0, 9, 0, 0, 2, 0]),
                };
                if let Learned::Known(unit) = inquiry.answered(&response)? {
                    return Ok(unit);
                }
            }
        };
        let [worldwide, local] = [0x60, 0x30].map(|name| discover(name, false, None).expect("a unit"));
        assert_eq!(discover(0x60, true, Some(&worldwide)).map(|it| it.facts.blocks), Ok(10));
        for (name, previous) in [(0x60, None), (0x61, Some(&worldwide)), (0x30, Some(&local))] {
            assert_eq!(discover(name, true, previous), Err(InquiryError::Probe(ProbeError::Reserved)));
        }
    }

    #[test]
    fn what_is_no_disk_is_named() {
        let answer = |first: u8| Response { data_in: vec![first; 36].into(), ..Response::good() };
        let inquiry = || Inquiry::new(Lun::ZERO, None);
        assert_eq!(inquiry().answered(&answer(0x0d)), Err(InquiryError::NoDisk(0x0d)));
        assert_eq!(inquiry().answered(&answer(0x20)), Err(InquiryError::NotConnected));
        assert_eq!(inquiry().answered(&answer(0x7f)), Ok(Learned::Absent));
        let mut begun = inquiry();
        assert_eq!(begun.answered(&answer(0)), Ok(Learned::More));
        let gone = crate::scsi::Sense::illegal_request(SenseCode::LUN_NOT_SUPPORTED);
        assert_eq!(begun.answered(&Response::check_condition(gone)), Ok(Learned::Absent));
    }
}
