//! Segmentation of UDP super-frames in software, for peers whose kernels refuse them.

use aya::util::KernelVersion;
use twinrail_proto::rail::{EthernetHeader, OFFLOAD_LENGTH, OffloadHeader, Segmentation};

use crate::Cause;
use crate::checksum::{checksum, put_word};

const UDP_HEADER: usize = 8;
const UDP: u8 = 17;
/// Linux makes no more datagrams of one super-frame (UDP_MAX_SEGMENTS). A frame that claims more is dropped.
const MOST_SEGMENTS: usize = 128;

/// Whether TAP devices and packet sockets accept them.
pub(crate) fn kernel_accepts_udp_super_frames() -> bool {
    KernelVersion::current().is_ok_and(|it| it >= KernelVersion::new(6, 2, 0))
}

/// `start` begins with an offload header.
pub(crate) fn is_udp_super_frame(start: &[u8]) -> bool {
    OffloadHeader::parse(start, usize::MAX).is_ok_and(|it| it.segmentation == Segmentation::Udp)
}

/// Calls `each` with the headers and the payload of every datagram. `body` and the headers begin with an offload header.
pub(crate) fn split_udp(body: &mut [u8], mut each: impl FnMut(&[u8], &[u8]) -> Result<(), Cause>) -> Result<(), Cause> {
    let offload = OffloadHeader::parse(body, body.len().saturating_sub(OFFLOAD_LENGTH))?;
    let ethernet = EthernetHeader::parse(&body[OFFLOAD_LENGTH..])?;
    let (ip, udp) = (OFFLOAD_LENGTH + ethernet.length(), OFFLOAD_LENGTH + usize::from(offload.checksum_start));
    let addresses = match ethernet.ether_type {
        0x0800 => ip + 12..ip + 20,
        0x86dd => ip + 8..ip + 40,
        _ => return Err(Cause::BadOffload),
    };
    let (headers, payload) = body.split_at_mut_checked(udp + UDP_HEADER).ok_or(Cause::BadOffload)?;
    let size = usize::from(offload.segment_size);
    if udp < addresses.end || size == 0 || payload.len() > MOST_SEGMENTS * size {
        return Err(Cause::BadOffload);
    }
    let single = OffloadHeader { segmentation: Segmentation::None, segment_size: 0, header_length: 0, ..offload };
    headers[..OFFLOAD_LENGTH].copy_from_slice(&single.encode());
    for (number, datagram) in payload.chunks(size).enumerate() {
        let length = (UDP_HEADER + datagram.len()) as u16;
        resize_ip(&mut headers[ip..udp], length, number > 0);
        put_word(headers, udp + 4, length);
        // The device completes the checksum, starting from the sum of the pseudo-header.
        let partial = !checksum(&[&headers[addresses.clone()], &[0, UDP], &length.to_be_bytes()]);
        put_word(headers, udp + 6, partial);
        each(headers, datagram)?;
    }
    Ok(())
}

fn resize_ip(header: &mut [u8], payload: u16, next_id: bool) {
    let total = payload.wrapping_add(header.len() as u16);
    if header[0] >> 4 == 6 {
        return put_word(header, 4, total.wrapping_sub(40));
    }
    put_word(header, 2, total);
    put_word(header, 4, u16::from_be_bytes([header[4], header[5]]).wrapping_add(next_id.into()));
    put_word(header, 10, 0);
    put_word(header, 10, checksum(&[header]));
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn no_offload_header_causes_a_panic(checksum_start in 0u16..120, segment_size in 0u16..9, ipv6: bool, length in 0usize..200) {
            let offload = OffloadHeader { segmentation: Segmentation::Udp, checksum_start, segment_size, ..OffloadHeader::PLAIN };
            let mut body = [&offload.encode()[..], &[2; 12], if ipv6 { &[0x86, 0xdd, 0x60] } else { &[8, 0, 0x45] }].concat();
            body.resize(length, 0xff);
            let mut bytes = 0;
            let count = |_: &[u8], datagram: &[u8]| {
                bytes += datagram.len();
                Ok(())
            };
            if split_udp(&mut body, count).is_ok() {
                prop_assert_eq!(bytes, length - OFFLOAD_LENGTH - usize::from(checksum_start) - UDP_HEADER);
            }
        }
    }
}
