//! eBPF programs on a control group. They are attached without a link, so they outlive the process and end with the group.

use std::ffi::c_int;
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, OwnedFd};

use crate::check;

/// `linux/bpf.h`.
const BPF_PROG_ATTACH: c_int = 8;
const BPF_PROG_DETACH: c_int = 9;
const BPF_PROG_GET_FD_BY_ID: c_int = 13;
const BPF_OBJ_GET_INFO_BY_FD: c_int = 15;
const BPF_PROG_QUERY: c_int = 16;
const BPF_F_ALLOW_MULTI: u32 = 2;
const BPF_CGROUP_MAX_PROGS: usize = 64;
/// Where `struct bpf_prog_info` has the name.
const NAME: std::ops::Range<usize> = 64..80;

/// The values are those of `enum bpf_attach_type`.
#[derive(Clone, Copy, Debug)]
pub enum CgroupHook {
    Ingress = 0,
    Connect4 = 10,
    Connect6 = 11,
    Send4 = 14,
    Send6 = 15,
}

/// Attaches the program, and then detaches the earlier ones of its name. Those of others stay.
pub fn replace_cgroup_program(
    cgroup: BorrowedFd<'_>,
    hook: CgroupHook,
    name: &str,
    program: BorrowedFd<'_>,
) -> io::Result<()> {
    let earlier = programs_named(cgroup, hook, name)?;
    let change = |command, program: BorrowedFd<'_>, flags| {
        let mut attributes = words(&[cgroup.as_raw_fd() as u32, program.as_raw_fd() as u32, hook as u32, flags]);
        // SAFETY: these attributes have no pointer.
        unsafe { bpf(command, &mut attributes) }
    };
    change(BPF_PROG_ATTACH, program, BPF_F_ALLOW_MULTI)?;
    // Another process may have detached it meanwhile.
    earlier.iter().for_each(|program| _ = change(BPF_PROG_DETACH, program.as_fd(), 0));
    Ok(())
}

pub fn has_cgroup_program(cgroup: BorrowedFd<'_>, hook: CgroupHook, name: &str) -> bool {
    programs_named(cgroup, hook, name).is_ok_and(|programs| !programs.is_empty())
}

fn programs_named(cgroup: BorrowedFd<'_>, hook: CgroupHook, name: &str) -> io::Result<Vec<OwnedFd>> {
    let mut ids = [0u32; BPF_CGROUP_MAX_PROGS];
    let [first, second] = halves(ids.as_mut_ptr() as u64);
    let mut query = words(&[cgroup.as_raw_fd() as u32, hook as u32, 0, 0, first, second, ids.len() as u32]);
    // SAFETY: the kernel writes at most the stated number of IDs to `ids`, which outlives the call.
    unsafe { bpf(BPF_PROG_QUERY, &mut query) }?;
    let programs = ids.into_iter().take(query[6] as usize).flat_map(open_program);
    Ok(programs.filter(|program| has_name(program, name)).collect())
}

fn open_program(id: u32) -> io::Result<OwnedFd> {
    // SAFETY: these attributes have no pointer. The descriptor is new, so nothing else owns it.
    unsafe { bpf(BPF_PROG_GET_FD_BY_ID, &mut words(&[id])).map(|fd| OwnedFd::from_raw_fd(fd)) }
}

fn has_name(program: &OwnedFd, name: &str) -> bool {
    let mut info = [0u8; NAME.end];
    let [first, second] = halves(info.as_mut_ptr() as u64);
    let mut request = words(&[program.as_raw_fd() as u32, info.len() as u32, first, second]);
    // SAFETY: the kernel writes at most the stated length to `info`, which outlives the call and has no pointer.
    let result = unsafe { bpf(BPF_OBJ_GET_INFO_BY_FD, &mut request) };
    result.is_ok() && info[NAME].split(|byte| *byte == 0).next() == Some(name.as_bytes())
}

/// `union bpf_attr`. Newer kernels write results to fields that older ones lack, so it has room for them.
type Attributes = [u32; 32];

fn words(first: &[u32]) -> Attributes {
    let mut attributes = [0; _];
    attributes[..first.len()].copy_from_slice(first);
    attributes
}

/// On a little-endian machine.
fn halves(pointer: u64) -> [u32; 2] {
    [pointer as u32, (pointer >> 32) as u32]
}

/// # Safety
///
/// The pointers in the attributes must be valid for what the command does with them.
unsafe fn bpf(command: c_int, attributes: &mut Attributes) -> io::Result<c_int> {
    // SAFETY: the attributes outlive the call, and the caller answers for their pointers.
    check(unsafe { libc::syscall(libc::SYS_bpf, command, attributes.as_mut_ptr(), size_of::<Attributes>()) } as c_int)
}
