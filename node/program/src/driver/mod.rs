//! The drivers that Twinrail ships. They run on the array, which a director reaches with ssh.
//!
//! `verbs` gives the calls their meaning, and `tgt` and `lio` each know one kind of array.

mod array;
mod lio;
mod tgt;
mod verbs;

use std::io::{self, Read};
use std::path::PathBuf;

use anyhow::Context;
use clap::{Args, Subcommand};
use twinrail_proto::domain::{DriverAnswer, DriverRefusal};

use array::Array;

/// In bytes. A request has a few short names.
const MAX_REQUEST: u64 = 4096;

#[derive(Subcommand)]
pub enum Driver {
    /// Volumes are files, which tgt exports.
    ///
    /// On a file system without reflinks, such as ext4, a snapshot copies the data, and holds writes for that long.
    Tgt {
        /// Directory for the files, best on an XFS or Btrfs file system of its own.
        directory: PathBuf,
        /// Number of the target in tgt, if the driver creates it. It is part of each volume's identity.
        #[arg(long, default_value_t = 7405)]
        tid: u32,
        #[command(flatten)]
        target: Target,
    },
    /// Volumes are thin logical volumes, which LIO exports.
    Lio {
        /// An existing thin pool.
        #[arg(value_name = "GROUP/POOL")]
        pool: String,
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Args)]
pub struct Target {
    /// Name of the iSCSI target. It is created if it does not exist.
    #[arg(value_name = "TARGET")]
    name: String,
    /// Read no request, but export all mapped volumes. Run this when the array has started.
    #[arg(long)]
    present: bool,
}

impl Driver {
    pub fn run(self) -> anyhow::Result<()> {
        match self {
            Self::Tgt { directory, tid, target } => serve(&tgt::Tgt::new(&directory, &target.name, tid)?, &target),
            Self::Lio { pool, target } => serve(&lio::Lio::new(&pool, &target.name)?, &target),
        }
    }
}

fn serve(array: &impl Array, target: &Target) -> anyhow::Result<()> {
    if target.present {
        return verbs::present(array);
    }
    let call = serde_json::from_reader(io::stdin().take(MAX_REQUEST)).context("the request is invalid");
    let result = call.and_then(|call| verbs::answer(array, call));
    let failed = |error| DriverAnswer { error: Some(refusal(error)), ..Default::default() };
    println!("{}", serde_json::to_string(&result.as_ref().map_or_else(failed, Clone::clone))?);
    result.map(drop)
}

fn refusal(error: &anyhow::Error) -> DriverRefusal {
    let code = match (error.downcast_ref::<DriverRefusal>(), error.downcast_ref().map(io::Error::kind)) {
        (Some(refusal), _) => &refusal.code,
        (_, Some(io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)) => DriverRefusal::FULL,
        _ => "INTERNAL",
    };
    DriverRefusal { code: code.to_owned(), message: format!("{error:#}") }
}
