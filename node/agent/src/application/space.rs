//! Warns of mounted file systems that are running out of space or inodes.

use std::path::Path;

use twinrail_common::status::reason::problem;
use twinrail_proto::grpc::internal::v1::application_usage::FileSystem;
use twinrail_proto::grpc::v1::{Problem, Reason};

use super::command::query;

const NEARLY_FULL_PERCENT: u64 = 90;
/// File systems refuse writes before their last block is used. With less than 1 % and less than this, one is full.
const FULL_BELOW_BYTES: u64 = 16 << 20;

pub struct Space {
    pub size: FileSystem,
    pub lack: Option<Problem>,
}

/// A child process asks, because the agent must never wait for a disk. Blocks reserved for root count as unavailable.
pub async fn check(mount_point: &Path) -> Result<Space, String> {
    let path = mount_point.to_string_lossy();
    let output = query("stat", &["--file-system", "--format=%S %b %f %a %c %d", "--", &path]).await?;
    let numbers: Vec<u64> = output.split_whitespace().flat_map(str::parse).collect();
    let numbers: [u64; 6] = numbers.try_into().map_err(|_| format!("cannot read the free space of {path}"))?;
    let [block_size, blocks, _, available, ..] = numbers;
    let size = FileSystem { size_bytes: blocks * block_size, free_bytes: available * block_size };
    Ok(Space { size, lack: judge(&path, numbers) })
}

fn judge(path: &str, [block_size, blocks, free, available, inodes, free_inodes]: [u64; 6]) -> Option<Problem> {
    let of_space = percent(blocks.saturating_sub(free), available);
    let of_inodes = percent(inodes.saturating_sub(free_inodes), free_inodes);
    let (reason, state) = if of_space == 100 && available * block_size < FULL_BELOW_BYTES {
        (Reason::FileSystemFull, "has no space left".to_owned())
    } else if inodes > 0 && free_inodes == 0 {
        (Reason::FileSystemFull, "has no inodes left".to_owned())
    } else if of_space >= NEARLY_FULL_PERCENT {
        (Reason::FileSystemNearlyFull, format!("has used {of_space} % of its space"))
    } else if of_inodes >= NEARLY_FULL_PERCENT {
        (Reason::FileSystemNearlyFull, format!("has used {of_inodes} % of its inodes"))
    } else {
        return None;
    };
    Some(problem(reason, format!("the file system on {path} {state}")))
}

/// Rounds up, as `df` does.
fn percent(used: u64, left: u64) -> u64 {
    used.saturating_mul(100).div_ceil(used.saturating_add(left).max(1))
}

#[cfg(test)]
mod tests {
    use Reason::{FileSystemFull, FileSystemNearlyFull};

    use super::*;

    #[test]
    fn space_and_inodes_are_judged_as_df_shows_them() {
        for (case, numbers, expected) in [
            ("89 %", [4096, 1000, 110, 110, 100, 50], None),
            ("90 %", [4096, 1000, 100, 100, 100, 50], Some(FileSystemNearlyFull)),
            ("only root can write", [4096, 1000, 50, 0, 100, 50], Some(FileSystemFull)),
            ("4 GB of 4 TB", [4096, 1 << 30, 1 << 20, 1 << 20, 100, 50], Some(FileSystemNearlyFull)),
            ("few inodes", [4096, 1000, 500, 500, 100, 1], Some(FileSystemNearlyFull)),
            ("no inodes", [4096, 1000, 500, 500, 100, 0], Some(FileSystemFull)),
            ("Btrfs counts no inodes", [4096, 1000, 500, 500, 0, 0], None),
        ] {
            assert_eq!(judge("/data", numbers).map(|problem| problem.reason()), expected, "{case}");
        }
    }
}
