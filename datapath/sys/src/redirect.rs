//! An eBPF classifier that sends every frame out of another device. Unlike tc's `mirred` action, it does not fill the
//! kernel's log while that device has no carrier.

use std::ffi::c_int;
use std::io;
use std::os::fd::{FromRawFd, OwnedFd};

use crate::check;

/// `linux/bpf.h`.
const BPF_PROG_LOAD: c_int = 5;
const BPF_PROG_TYPE_SCHED_CLS: u32 = 3;
const BPF_FUNC_REDIRECT: i32 = 23;
const MOVE: u8 = 0xb7;
const CALL: u8 = 0x85;
const EXIT: u8 = 0x95;

/// `struct bpf_insn` on a little-endian machine: opcode, registers, offset and immediate value.
#[repr(C)]
struct Instruction(u8, u8, i16, i32);

/// The first fields of `union bpf_attr`.
#[repr(C)]
struct Load {
    kind: u32,
    count: u32,
    instructions: u64,
    license: u64,
}

/// Loads `return bpf_redirect(device, 0);`.
pub fn redirect_program(device: i32) -> io::Result<OwnedFd> {
    let program = [(MOVE, 1, device), (MOVE, 2, 0), (CALL, 0, BPF_FUNC_REDIRECT), (EXIT, 0, 0)];
    let program = program.map(|(opcode, register, value)| Instruction(opcode, register, 0, value));
    let (instructions, license) = (program.as_ptr() as u64, c"".as_ptr() as u64);
    let load = Load { kind: BPF_PROG_TYPE_SCHED_CLS, count: program.len() as u32, instructions, license };
    // SAFETY: the kernel only reads `load` and the memory to which it points, all of which outlives the call.
    let fd =
        check(unsafe { libc::syscall(libc::SYS_bpf, BPF_PROG_LOAD, &raw const load, size_of::<Load>()) } as c_int)?;
    // SAFETY: the descriptor is new, so nothing else owns it.
    Ok(unsafe { OwnedFd::from_raw_fd(fd) })
}
