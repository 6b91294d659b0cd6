//! Tests a SAN's driver against docs/reference/drivers.md. Each call is made twice, because it must be idempotent. On
//! iSCSI, the director logs in as a new initiator, and reads and writes the first block of the volumes.

use std::time::Duration;

use twinrail_proto::domain::{AdapterId, DriverCall, ListedVolume, LunNumber, Name, San, Wwn};
use twinrail_proto::grpc::v1::test_driver_response::Check;
use twinrail_storage::san::iscsi::IscsiSan;
use twinrail_storage::san::{Identity, SessionId};
use twinrail_storage::scsi::{Cdb, Command, Lun};

use crate::machine::driver::{Driver, DriverError};

const BYTES: u64 = 16 << 20;
/// The volumes of the test: the first one, its snapshot, and a clone of each.
const PARTS: [&str; 4] = ["clone", "copy", "snapshot", "volume"];

type Checked<T = ()> = Result<T, String>;

pub(super) struct DriverTest {
    driver: Driver,
    array: Option<IscsiSan>,
    wwpn: Wwn,
    initiator: String,
    checks: Vec<Check>,
}

/// What a LUN shows.
#[derive(PartialEq)]
struct Disk {
    bytes: u64,
    block: usize,
    identity: Vec<u8>,
    /// The value of all bytes of its first block.
    mark: Option<u8>,
}

impl DriverTest {
    pub fn new(driver: Driver, san: &San, array: Option<IscsiSan>) -> Self {
        let wwpn = Wwn::new(3 << 60 | rand::random::<u64>() >> 4).expect("it is a locally assigned WWN");
        Self { driver, array, wwpn, initiator: san.initiator(wwpn), checks: Vec::new() }
    }

    pub async fn run(mut self) -> Vec<Check> {
        self.use_volumes().await;
        let removed = self.remove_volumes().await;
        self.note("`unmap` and `delete` remove the volumes, and `list` no longer has them", removed);
        self.checks
    }

    async fn use_volumes(&mut self) -> Option<()> {
        let [clone, copy, snapshot, volume] = PARTS.map(|part| self.name(part));
        let created = self.provide(DriverCall::Create { name: volume.clone(), bytes: BYTES }).await;
        let bytes = self.note("`create` makes a volume of the wanted size", created)?;

        let mapped = self.map(&volume).await;
        let lun = self.note("`map` gives it a LUN", mapped)?;
        let blank = self.expect(lun, bytes, 0, Some(1)).await;
        let original = self.note("the volume reads as zeros, and can be written", blank)?;

        let second = DriverCall::Map { name: volume.clone(), initiator: "naa.3000000000000000".to_owned() };
        for (call, text) in [
            (second, "a mapped volume is refused to a second initiator"),
            (DriverCall::Delete { name: volume.clone() }, "a mapped volume cannot be deleted"),
            (DriverCall::Snapshot { name: snapshot.clone(), source: copy.clone() }, "an unknown source is refused"),
        ] {
            let answer = self.driver.call(&call).await;
            self.note(text, if answer.is_err() { Ok(()) } else { Err(format!("`{}` has succeeded", call.verb())) })?;
        }

        let take = DriverCall::Snapshot { name: snapshot.clone(), source: volume.clone() };
        let taken = async {
            self.provide(take.clone()).await?;
            self.expect(lun, bytes, 1, Some(2)).await?;
            self.provide(take).await
        };
        self.note("`snapshot` takes a snapshot, and leaves the volume as it is", taken.await)?;

        let grown = async {
            let bytes = self.provide(DriverCall::Grow { name: volume.clone(), bytes: bytes + BYTES }).await?;
            self.provide(DriverCall::Grow { name: volume.clone(), bytes: BYTES }).await?;
            ensure(self.expect(lun, bytes, 2, None).await? == original, "the LUN has another identity now")
        };
        self.note("`grow` enlarges the LUN, keeps its data and identity, and never shrinks it", grown.await)?;

        for (name, source, mark, text) in [
            (&clone, &snapshot, 1, "the `clone` of the snapshot has the data of that moment, and its own identity"),
            (&copy, &volume, 2, "so has the `clone` of a volume"),
        ] {
            let cloned = async {
                let call = DriverCall::Clone { name: name.clone(), source: source.clone(), bytes: 3 * BYTES };
                let bytes = self.provide(call).await?;
                let identity = self.expect(self.map(name).await?, bytes, mark, Some(3)).await?;
                ensure(identity.is_none() || identity != original, "it has the identity of the original")
            };
            self.note(text, cloned.await)?;
        }

        let is_complete = |listed: Vec<ListedVolume>| {
            let is_right = |it: &ListedVolume| {
                it.snapshot == (it.name == snapshot) && (it.snapshot || it.initiator.as_ref() == Some(&self.initiator))
            };
            ensure(listed.len() == PARTS.len() && listed.iter().all(is_right), &format!("it has {listed:?}"))
        };
        let listed = self.list().await.and_then(is_complete);
        self.note("`list` has the volumes with their initiator, and the snapshot", listed)
    }

    /// The first volume goes first, because its snapshot and clones must not depend on it.
    async fn remove_volumes(&self) -> Checked {
        let mut result = Ok(());
        for name in PARTS.into_iter().rev().map(|part| self.name(part)) {
            let unmap = DriverCall::Unmap { name: name.clone(), initiator: self.initiator.clone() };
            let delete = DriverCall::Delete { name };
            for call in [&unmap, &unmap, &delete, &delete] {
                result = result.and(self.driver.call(call).await.map(drop).map_err(text));
            }
            // A driver that hangs would do so again.
            if result.is_err() && self.checks.first().is_some_and(|check| !check.failure.is_empty()) {
                break;
            }
        }
        result?;
        ensure(self.list().await?.is_empty(), "it still has some; see `twinrail volume list`")
    }

    fn name(&self, part: &str) -> String {
        self.driver.name_of(&format!("test-{:x}-{part}", self.wwpn.to_u64()))
    }

    fn note<T>(&mut self, text: &str, result: Checked<T>) -> Option<T> {
        self.checks.push(Check { text: text.to_owned(), failure: result.as_ref().err().cloned().unwrap_or_default() });
        result.ok()
    }

    async fn provide(&self, call: DriverCall) -> Checked<u64> {
        let once = async || self.driver.provide(&call, self.driver.limit(&call)).await.map_err(text);
        let bytes = once().await?;
        ensure(once().await? == bytes, "the repeated call has another size").map(|()| bytes)
    }

    async fn map(&self, name: &str) -> Checked<LunNumber> {
        let once = async || self.driver.map(name.to_owned(), self.initiator.clone()).await.map_err(text);
        let (lun, _) = once().await?;
        ensure(once().await?.0 == lun, "the repeated call has another LUN").map(|()| lun)
    }

    async fn list(&self) -> Checked<Vec<ListedVolume>> {
        let listed = self.driver.list(Duration::from_secs(self.driver.config.timeout_s)).await.map_err(text)?;
        let is_of_test = |(_, volume): &(Name, ListedVolume)| volume.name.starts_with(&self.name(""));
        Ok(listed.into_iter().filter(is_of_test).map(|(_, volume)| volume).collect())
    }

    /// Checks a LUN's size and mark, and then writes `next` as its mark. Returns its identity, if it could be read.
    async fn expect(&self, lun: LunNumber, bytes: u64, mark: u8, next: Option<u8>) -> Checked<Option<Vec<u8>>> {
        let Some(array) = self.array.clone() else { return Ok(None) };
        let identity = Identity { wwpn: self.wwpn, session: SessionId::of(AdapterId(0)) };
        let visit = tokio::task::spawn_blocking(move || visit(&array, identity, lun, next));
        let disk = visit.await.map_err(|error| error.to_string())??;
        ensure(disk.bytes == bytes, &format!("LUN {lun} has {} bytes, not {bytes}", disk.bytes))?;
        ensure(disk.mark == Some(mark), &format!("LUN {lun} has other data"))?;
        Ok(Some(disk.identity))
    }
}

/// Reads a LUN, and then fills its first block with `mark`.
fn visit(array: &IscsiSan, identity: Identity, number: LunNumber, mark: Option<u8>) -> Checked<Disk> {
    let lun = Lun::new(number.get()).map_err(|error| error.to_string())?;
    let execute = |command: Command| match array.execute_once(identity, &command) {
        Ok(response) if response.is_good() => Ok(response.data_in.to_vec()),
        Ok(response) => Err(format!("LUN {number} refuses a command: {:?}", response.sense_code())),
        Err(end) => Err(format!("cannot use LUN {number}: {end}")),
    };
    let capacity = execute(Command::reading(lun, Cdb::read_capacity_10(), 8))?;
    let [last, block] = capacity.as_chunks().0.iter().map(|word| u32::from_be_bytes(*word)).collect::<Vec<_>>()[..]
    else {
        return Err(format!("LUN {number} does not report its size"));
    };
    let data = execute(Command::reading(lun, Cdb::read_16(0, 1), block))?;
    let disk = Disk {
        bytes: (u64::from(last) + 1) * u64::from(block),
        block: block as usize,
        identity: execute(Command::reading(lun, Cdb::inquiry_page(0x83, 255), 255))?,
        mark: data.first().copied().filter(|first| data.iter().all(|byte| byte == first)),
    };
    if let Some(mark) = mark {
        execute(Command::sending(lun, Cdb::write_16(0, 1, true), vec![mark; disk.block]))?;
    }
    Ok(disk)
}

fn ensure(holds: bool, otherwise: &str) -> Checked {
    if holds { Ok(()) } else { Err(otherwise.to_owned()) }
}

fn text(error: DriverError) -> String {
    twinrail_status::observed::printable(&error.cause.text)
}
