//! Requests to the services of a Fibre Channel fabric, through the bsg device of an HBA or a remote port.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;

use crate::check;

const SG_IO: libc::Ioctl = 0x2285;
const SUB_PROTOCOL_SCSI_TRANSPORT: u32 = 2;
const TIMEOUT_MS: u32 = 20_000;

/// `struct sg_io_v4`.
#[repr(C)]
#[derive(Default)]
struct Header {
    guard: i32,
    protocol: u32,
    subprotocol: u32,
    request_len: u32,
    request: u64,
    request_options: [u32; 5],
    max_response_len: u32,
    response: u64,
    dout_iovec_count: u32,
    dout_xfer_len: u32,
    din_iovec_count: u32,
    din_xfer_len: u32,
    dout_xferp: u64,
    din_xferp: u64,
    timeout: u32,
    rest: [u32; 17],
}

const _: () = assert!(size_of::<Header>() == 160);

/// Sends a Common Transport request through `/dev/bsg/DEVICE`, and blocks until the response. `message` is the
/// `struct fc_bsg_request` for the driver.
pub fn ask_fc_service(device: &str, message: &[u8], request: &[u8]) -> io::Result<[u8; 64]> {
    let file = File::options().read(true).write(true).open(format!("/dev/bsg/{device}"))?;
    let (mut reply, mut response) = ([0i32; 4], [0u8; 64]);
    let mut header = Header {
        guard: b'Q'.into(),
        subprotocol: SUB_PROTOCOL_SCSI_TRANSPORT,
        request_len: message.len() as u32,
        request: message.as_ptr() as u64,
        max_response_len: size_of_val(&reply) as u32,
        response: reply.as_mut_ptr() as u64,
        dout_xfer_len: request.len() as u32,
        dout_xferp: request.as_ptr() as u64,
        din_xfer_len: response.len() as u32,
        din_xferp: response.as_mut_ptr() as u64,
        timeout: TIMEOUT_MS,
        ..Header::default()
    };
    // SAFETY: each address in the header is valid for its length until the call returns, which ends the request.
    check(unsafe { libc::ioctl(file.as_raw_fd(), SG_IO, &raw mut header) })?;
    if reply[0] < 0 { Err(io::Error::from_raw_os_error(-reply[0])) } else { Ok(response) }
}
