use std::ffi::c_int;
use std::io;
use std::mem::{size_of, zeroed};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};

use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketType};

use crate::{check, interface_index, socket};

/// Buffers of an uplink's socket; see the rail's.
const BUFFER: usize = 16 << 20;

/// packet(7): an interface number of 0 matches any.
const ALL_DEVICES: c_int = 0;

const LOAD_WORD: u32 = libc::BPF_LD | libc::BPF_W | libc::BPF_ABS;

/// A raw socket on one LAN port: every frame that comes in there, and none that goes out, each with an offload header
/// before it and with its VLAN tag beside it.
#[derive(Debug)]
pub struct PacketSocket {
    fd: OwnedFd,
}

impl PacketSocket {
    /// Opens it on the device and makes the device promiscuous for as long as the socket is open.
    pub fn open(device: &str) -> io::Result<Self> {
        Self::open_with(unbound()?, interface_index(device)?)
    }

    /// The same for the frames with this mark, and no others.
    pub fn open_for_mark(index: c_int, mark: u32) -> io::Result<Self> {
        Self::open_if(index, &[(LOAD_WORD, (libc::SKF_AD_OFF + libc::SKF_AD_MARK) as u32)], mark)
    }

    /// The same for one of `lanes` shares of the destination MACs. `PACKET_FANOUT` would also deliver outgoing frames
    /// before Linux 6.2.
    pub fn open_lane(index: c_int, lane: u32, lanes: u32) -> io::Result<Self> {
        let [multiply, shift] = [libc::BPF_MUL, libc::BPF_RSH].map(|it| libc::BPF_ALU | it | libc::BPF_K);
        // Fibonacci hashing of the last four bytes spreads MACs that are allocated with a fixed stride.
        Self::open_if(
            index,
            &[(LOAD_WORD, 2), (multiply, 0x9e37_79b1), (shift, 16), (multiply, lanes), (shift, 16)],
            lane,
        )
    }

    /// Receives the frames that have `signature` at this offset, not counting a VLAN tag. Its own frames have priority
    /// over data. The device does not become promiscuous.
    pub fn open_for_signature(index: c_int, offset: u32, signature: [u8; 4]) -> io::Result<Self> {
        let fd = Self::filtered(&[(LOAD_WORD, offset)], u32::from_be_bytes(signature))?;
        socket::set_control_priority(&fd)?;
        bind(&fd, index, libc::ETH_P_ALL)?;
        Ok(Self { fd })
    }

    fn open_if(index: c_int, computation: &[(u32, u32)], wanted: u32) -> io::Result<Self> {
        Self::open_with(Self::filtered(computation, wanted)?, index)
    }

    /// An unbound socket for the frames for which these classic BPF instructions compute `wanted`.
    fn filtered(computation: &[(u32, u32)], wanted: u32) -> io::Result<OwnedFd> {
        let step = |code: u32, jf, k| libc::sock_filter { code: code as u16, jt: 0, jf, k };
        let mut steps: Vec<_> = computation.iter().map(|&(code, k)| step(code, 0, k)).collect();
        steps.push(step(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, 1, wanted));
        steps.extend([u32::MAX, 0].map(|length| step(libc::BPF_RET | libc::BPF_K, 0, length)));
        let fd = unbound()?;
        // The kernel copies the steps during the call.
        let filter = libc::sock_fprog { len: steps.len() as u16, filter: steps.as_mut_ptr() };
        socket::set_option(&fd, libc::SOL_SOCKET, libc::SO_ATTACH_FILTER, filter)?;
        Ok(fd)
    }

    /// Sends on the device, and receives its frames of one EtherType. The device does not become promiscuous.
    pub fn open_for_protocol(index: c_int, ether_type: u16) -> io::Result<Self> {
        let fd = unbound()?;
        bind(&fd, index, ether_type.into())?;
        Ok(Self { fd })
    }

    /// A send-only socket whose frames have priority over data.
    pub fn open_for_control(index: c_int) -> io::Result<Self> {
        let fd = unbound()?;
        socket::set_control_priority(&fd)?;
        bind(&fd, index, 0)?;
        Ok(Self { fd })
    }

    /// Receives an offload header and a frame, cut off at the end of the buffer. Does not wait.
    pub fn receive(&self, buffer: &mut [u8]) -> io::Result<usize> {
        Ok(rustix::net::recv(&self.fd, buffer, RecvFlags::DONTWAIT)?.0)
    }

    /// The number of frames that did not fit into the receive buffer since the last call.
    pub fn take_drops(&self) -> io::Result<u32> {
        let mut statistics = libc::tpacket_stats { tp_packets: 0, tp_drops: 0 };
        let mut length = size_of::<libc::tpacket_stats>() as libc::socklen_t;
        let value = (&raw mut statistics).cast();
        // SAFETY: `value` is `length` writable bytes, and both outlive the call.
        check(unsafe {
            libc::getsockopt(self.fd.as_raw_fd(), libc::SOL_PACKET, libc::PACKET_STATISTICS, value, &raw mut length)
        })?;
        Ok(statistics.tp_drops)
    }

    /// Sends an offload header and a frame.
    pub fn send(&self, frame: &[u8]) -> io::Result<usize> {
        Ok(rustix::net::send(&self.fd, frame, SendFlags::empty())?)
    }

    fn open_with(fd: OwnedFd, index: c_int) -> io::Result<Self> {
        let promiscuous = libc::packet_mreq {
            mr_ifindex: index,
            mr_type: libc::PACKET_MR_PROMISC as u16,
            mr_alen: 0,
            mr_address: [0; 8],
        };
        socket::set_option(&fd, libc::SOL_PACKET, libc::PACKET_ADD_MEMBERSHIP, promiscuous)?;
        bind(&fd, index, libc::ETH_P_ALL)?;
        Ok(Self { fd })
    }

    /// Receives from every device of this network namespace, those that are still to come included. It sends nothing, because
    /// it has no device to send by.
    pub fn open_on_all() -> io::Result<Self> {
        let fd = unbound()?;
        bind(&fd, ALL_DEVICES, libc::ETH_P_ALL)?;
        Ok(Self { fd })
    }
}

/// No protocol yet: nothing is received before the socket is bound to its device.
fn unbound() -> io::Result<OwnedFd> {
    let fd = socket::open(AddressFamily::PACKET, SocketType::RAW, None)?;
    for option in [libc::PACKET_VNET_HDR, libc::PACKET_AUXDATA, libc::PACKET_IGNORE_OUTGOING] {
        socket::set_option(&fd, libc::SOL_PACKET, option, 1 as c_int)?;
    }
    socket::set_buffers(&fd, BUFFER)?;
    Ok(fd)
}

fn bind(fd: &OwnedFd, index: c_int, protocol: c_int) -> io::Result<()> {
    // SAFETY: all-zero bytes are a valid sockaddr_ll.
    let mut address: libc::sockaddr_ll = unsafe { zeroed() };
    address.sll_family = libc::AF_PACKET as u16;
    address.sll_protocol = (protocol as u16).to_be();
    address.sll_ifindex = index;
    let length = size_of::<libc::sockaddr_ll>() as libc::socklen_t;
    // SAFETY: `address` is `length` readable bytes and outlives the call.
    check(unsafe { libc::bind(fd.as_raw_fd(), (&raw const address).cast(), length) }).map(drop)
}

impl AsFd for PacketSocket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.fd.as_fd()
    }
}
