//! An NBD server for an in-memory disk, to try clients and to measure the export alone:
//!
//! ```sh
//! cargo run -p twinrail-storage --example nbd-serve -- /run/disk.sock 256 &
//! fio --name=r --ioengine=nbd --uri='nbd+unix:///disk?socket=/run/disk.sock' --rw=randread --bs=4k --iodepth=32
//! ```
//!
//! It exits when its standard input ends.

use std::io::Read;
use std::process::ExitCode;
use std::sync::Arc;

use twinrail_storage::block::MemoryDevice;
use twinrail_storage::nbd::{Export, Offer, Server, ServerConfig};

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [path, mebibytes] = arguments.as_slice() else {
        eprintln!("usage: nbd-serve SOCKET MEBIBYTES");
        return ExitCode::from(2);
    };
    let Some(bytes) = mebibytes.parse::<usize>().ok().and_then(|it| it.checked_mul(1 << 20)) else {
        eprintln!("error: {mebibytes:?} is not a number of mebibytes");
        return ExitCode::from(2);
    };
    let export = Export { write_zeroes: true, multi_conn: true, ..Export::plain("disk", bytes as u64, 512) };
    let config = ServerConfig { path: path.into(), mode: 0o600, owner: None, clients: 16 };
    let offer = Offer { export, device: Arc::new(MemoryDevice::new(bytes)) };
    let _server = match Server::start(&config, vec![offer]) {
        Ok(server) => server,
        Err(error) => {
            eprintln!("error: {error}");
            return ExitCode::FAILURE;
        }
    };
    println!("serving {mebibytes} MiB on {path}");
    // An error of the standard input is its end as well.
    let _ = std::io::stdin().lock().read_to_end(&mut Vec::new());
    ExitCode::SUCCESS
}
