//! The `twinrail` binary. Only this crate knows the commit, so it is the only one that every commit recompiles.

use std::process::ExitCode;

/// Directors allocate many small objects per request, on several threads. With the system allocator that takes a fifth
/// of their CPU time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    twinrail_program::run(env!("TWINRAIL_VERSION"))
}
