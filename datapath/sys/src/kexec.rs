use std::ffi::CStr;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;

use crate::check;

/// Loads a kernel that `reboot(LINUX_REBOOT_CMD_KEXEC)` starts (kexec_file_load(2)).
pub fn load_kernel(kernel: &File, initramfs: &File, parameters: &CStr) -> io::Result<()> {
    let length = parameters.count_bytes() + 1;
    let flags: libc::c_ulong = 0;
    // SAFETY: both descriptors are open, and the kernel reads only `length` bytes of `parameters`, with the final zero.
    let result = unsafe {
        let call = libc::SYS_kexec_file_load;
        libc::syscall(call, kernel.as_raw_fd(), initramfs.as_raw_fd(), length, parameters.as_ptr(), flags)
    };
    check(result as libc::c_int).map(drop)
}
