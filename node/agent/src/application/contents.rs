//! What a disk holds. Formatting is advised only for a disk that was read and is blank.

use std::path::Path;
use std::time::Duration;

use tokio::process::Command;
use twinrail_common::status::reason::problem;
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::command::tool;

/// Longer than I/O waits for a director or an array by default.
const TIMEOUT: Duration = Duration::from_secs(600);
/// The number of bytes at each end of a disk that must be zero. Known formats have their signatures there.
const BLANK_BYTES: u64 = 1 << 20;
/// Includes the usual start of a partition, and the first backup superblock of ext4.
const SEARCHED_START: u64 = 256 << 20;
/// The number of equal parts at whose borders the rest of a disk is searched.
const SEARCHED_PARTS: u64 = 64;

#[derive(Debug, PartialEq)]
pub struct FileSystem {
    /// As `mount --types` takes it.
    pub kind: String,
    /// Empty if it has none.
    pub uuid: String,
}

/// The file system on a block device. `label` names the device in errors.
pub async fn file_system(device: &Path, label: &str) -> Result<FileSystem, Problem> {
    drop_cache(device, label).await?;
    identify(device, label).await
}

/// The UUID of whatever a disk holds. Without one, only a disk that `has_unique_name` can be told from the others.
pub async fn raw_disk(device: &Path, label: &str, has_unique_name: bool) -> Result<FileSystem, Problem> {
    drop_cache(device, label).await?;
    // blkid does not report a read error as such.
    is_blank(device, label).await?;
    let mut blkid = Command::new("blkid");
    blkid.args(["--probe", "--output=value", "--match-tag=UUID", "--match-tag=PTUUID"]).arg(device);
    let uuid = run(&mut blkid).await.unwrap_or_default();
    if uuid.is_empty() && !has_unique_name {
        let text = format!(
            "{label} has no UUID, and the array gives it no worldwide name, so a second writer could not be \
             recognised. Initialise it on the server, for example with pvcreate"
        );
        return Err(problem(Reason::NoFileSystem, text));
    }
    Ok(FileSystem { kind: "raw".to_owned(), uuid })
}

/// The device stays open, so its cache may be older than what another server has written.
async fn drop_cache(device: &Path, label: &str) -> Result<(), Problem> {
    let dropped = run(Command::new("blockdev").arg("--flushbufs").arg(device)).await;
    dropped.map(drop).map_err(|cause| unreadable(label, &cause))
}

/// Fails unless both ends of the device can be read. Returns whether they are all zeros.
pub async fn is_blank(device: &Path, label: &str) -> Result<bool, Problem> {
    let size = size(device, label).await?;
    let mut is_blank = true;
    for offset in [0, size.saturating_sub(BLANK_BYTES)] {
        is_blank &= is_zero(device, label, offset, size.min(BLANK_BYTES)).await?;
    }
    Ok(is_blank)
}

/// Fails if a disk with blank ends has data elsewhere, as a file system does after its start was overwritten.
pub async fn search_for_remains(device: &Path, label: &str) -> Result<(), Problem> {
    let size = size(device, label).await?;
    let borders = (1..SEARCHED_PARTS).map(|part| size / SEARCHED_PARTS * part).filter(|at| *at > SEARCHED_START);
    let samples = borders.map(|border| (border - BLANK_BYTES / 2, BLANK_BYTES));
    for (offset, length) in [(0, size.min(SEARCHED_START))].into_iter().chain(samples) {
        if !is_zero(device, label, offset, length).await? {
            let text = format!(
                "{label} has no signature, but holds data, perhaps a damaged file system; check the LUN mapping. If \
                 the data are of no use, format it on the server"
            );
            return Err(problem(Reason::DiskHasOtherData, text));
        }
    }
    Ok(())
}

#[expect(clippy::disallowed_methods, reason = "/dev")]
async fn size(device: &Path, label: &str) -> Result<u64, Problem> {
    let size = match device.metadata() {
        Ok(metadata) if metadata.is_file() => Ok(metadata.len().to_string()),
        _ => run(Command::new("blockdev").arg("--getsize64").arg(device)).await,
    };
    size.and_then(|text| text.parse().map_err(|_| text)).map_err(|cause| unreadable(label, &cause))
}

async fn is_zero(device: &Path, label: &str, offset: u64, length: u64) -> Result<bool, Problem> {
    let mut compare = Command::new("cmp");
    compare.arg(format!("--bytes={length}")).arg(format!("--ignore-initial={offset}:0"));
    match run(compare.arg(device).arg("/dev/zero")).await {
        Ok(_) => Ok(true),
        Err(cause) if cause.contains("(exit status: 1)") => Ok(false),
        Err(cause) => Err(unreadable(label, cause.split_once("): cmp: ").map_or(&cause, |(_, error)| error))),
    }
}

async fn identify(device: &Path, label: &str) -> Result<FileSystem, Problem> {
    let mut blkid = Command::new("blkid");
    blkid.args(["--probe", "--output", "export"]);
    blkid.args(["TYPE", "USAGE", "UUID", "PTTYPE"].map(|tag| format!("--match-tag={tag}"))).arg(device);
    let probed = run(&mut blkid).await;
    let tags = probed.as_deref().unwrap_or_default();
    let tag = |key: &str| tags.split(' ').find_map(|pair| pair.strip_prefix(key)).map(str::to_owned);
    let other = |text: String| Err(problem(Reason::DiskHasOtherData, format!("{label} {text}")));
    match (tag("TYPE="), tag("PTTYPE=")) {
        (Some(kind), _) if tag("USAGE=").as_deref() == Some("filesystem") => {
            return Ok(FileSystem { kind, uuid: tag("UUID=").unwrap_or_default() });
        }
        (Some(kind), _) => {
            return other(format!(
                "holds {kind}, which is not a file system. Make the mount `raw`, and let the service open the disk"
            ));
        }
        (None, Some(table)) => return other(format!("has a {table} partition table; name a partition in the mount")),
        (None, None) => {}
    }
    // blkid reports a read error in the same way as a disk without a signature: with status 2.
    match (is_blank(device, label).await?, probed) {
        (_, Err(cause)) if cause.contains("(exit status: 8)") => {
            other("has several signatures; list them with `wipefs` on the server".to_owned())
        }
        (_, Err(cause)) if !cause.ends_with("(exit status: 2)") => Err(unreadable(label, &cause)),
        (false, _) => {
            other("holds data in an unknown format, or a damaged file system; check the LUN mapping".to_owned())
        }
        (true, _) => {
            let text = format!(
                "{label} is blank at both ends, and has no file system. Format it on the server if it is new. \
                 format=ext4 does that only for a mount that has never had a volume"
            );
            Err(problem(Reason::NoFileSystem, text))
        }
    }
}

async fn run(command: &mut Command) -> Result<String, String> {
    tool(command, "", TIMEOUT).await
}

fn unreadable(label: &str, cause: &str) -> Problem {
    problem(Reason::DiskUnreadable, format!("cannot read {label}: {cause}; check the array and `twinrail vhba show`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is found on an image of 4 MiB after the script has written to `$0`.
    async fn found(script: &str) -> Result<FileSystem, Problem> {
        let image = tempfile::NamedTempFile::new().unwrap();
        image.as_file().set_len(4 << 20).unwrap();
        run(Command::new("sh").args(["-ec", script]).arg(image.path())).await.unwrap();
        identify(image.path(), "LUN 1").await
    }

    #[tokio::test]
    async fn the_remains_of_a_file_system_are_found() {
        let erase_ends = "fallocate --punch-hole --length=1M $0; fallocate --punch-hole --offset=1023M --length=1M $0";
        for (script, has_remains) in [
            ("true", false),
            ("mkfs.ext4 -q $0", true),
            ("mkfs.ext4 -q -E offset=1048576 $0 64M", true),
            ("echo data | dd of=$0 bs=1M seek=5 conv=notrunc", true),
            ("echo data | dd of=$0 bs=1M seek=768 conv=notrunc", true),
        ] {
            let image = tempfile::NamedTempFile::new().unwrap();
            image.as_file().set_len(1 << 30).unwrap();
            run(Command::new("sh").args(["-ec", &format!("{script}; {erase_ends}")]).arg(image.path())).await.unwrap();
            assert_eq!(is_blank(image.path(), "LUN 1").await, Ok(true), "{script}");
            let found = search_for_remains(image.path(), "LUN 1").await.err().map(|problem| problem.reason());
            assert_eq!(found, has_remains.then_some(Reason::DiskHasOtherData), "{script}");
        }
    }

    #[tokio::test]
    async fn only_a_blank_disk_is_to_be_formatted() {
        let write = |bytes: &str, offset: u64| format!("printf '{bytes}' | dd of=$0 bs=1 seek={offset} conv=notrunc");
        let partitions = format!("{}; {}", write(r"\203\0\0\0\0\10\0\0\0\10", 450), write(r"\125\252", 510));
        for (script, reason, words) in [
            ("true".to_owned(), Reason::NoFileSystem, "is blank"),
            (write(r"LUKS\272\276\0\1", 0), Reason::DiskHasOtherData, "holds crypto_LUKS"),
            ("mkswap $0".to_owned(), Reason::DiskHasOtherData, "holds swap"),
            (partitions, Reason::DiskHasOtherData, "a dos partition table"),
            (write("x", 70_000), Reason::DiskHasOtherData, "unknown format"),
            (write("x", (4 << 20) - 1), Reason::DiskHasOtherData, "unknown format"),
        ] {
            let problem = found(&script).await.unwrap_err();
            assert!(problem.reason() == reason && problem.text.contains(words), "{script}: {problem:?}");
            assert_eq!(problem.text.contains("Format it"), reason == Reason::NoFileSystem, "{script}");
        }
        let uuid = "11111111-2222-3333-4444-555555555555".to_owned();
        assert_eq!(
            found(&format!("mkfs.ext4 -q -U {uuid} $0")).await,
            Ok(FileSystem { kind: "ext4".to_owned(), uuid })
        );
    }
}
