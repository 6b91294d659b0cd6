use std::ffi::{CStr, CString, c_int};
use std::io;
use std::mem::zeroed;
use std::net::IpAddr;
use std::os::fd::AsRawFd;

use rustix::net::netdevice::{index_to_name, name_to_index};

use crate::address::index_of_address;
use crate::{check, socket};

/// Fails with `ENODEV` if there is no such device.
pub fn interface_index(device: &str) -> io::Result<c_int> {
    Ok(name_to_index(socket::open_for_ioctl()?, device)? as c_int)
}

/// Fails with `ENODEV` if there is no such device.
pub fn interface_name(index: c_int) -> io::Result<String> {
    Ok(index_to_name(socket::open_for_ioctl()?, index as u32)?)
}

/// The indexes and names of all devices of this network namespace.
pub fn interfaces() -> io::Result<Vec<(c_int, String)>> {
    // SAFETY: no pointers are passed.
    let list = unsafe { libc::if_nameindex() };
    if list.is_null() {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the list ends with an entry of number 0, which is never passed, and lives until it is freed below.
    let entries = (0..).map(|at| unsafe { list.add(at).read() }).take_while(|it| it.if_index != 0);
    // SAFETY: the name of an entry is a string that ends with a zero byte.
    let name = |it: libc::if_nameindex| unsafe { CStr::from_ptr(it.if_name) }.to_string_lossy().into_owned();
    let all = entries.map(|it| (it.if_index as c_int, name(it))).collect();
    // SAFETY: `list` came from if_nameindex and is given back once; the names are copies.
    unsafe { libc::if_freenameindex(list) };
    Ok(all)
}

/// Whether the device is administratively up, and whether it has a link.
pub fn interface_flags(device: &str) -> io::Result<InterfaceFlags> {
    let request = ask_device(&CString::new(device)?, libc::SIOCGIFFLAGS)?;
    // SAFETY: the call succeeded, so the kernel wrote the flags there.
    let flags = c_int::from(unsafe { request.ifr_ifru.ifru_flags });
    Ok(InterfaceFlags {
        up: flags & libc::IFF_UP != 0,
        running: flags & libc::IFF_RUNNING != 0,
        has_neighbours: flags & (libc::IFF_LOOPBACK | libc::IFF_NOARP) == 0,
    })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InterfaceFlags {
    pub up: bool,
    pub running: bool,
    /// It resolves addresses, unlike a loopback or dummy device.
    pub has_neighbours: bool,
}

/// The MAC of an Ethernet device. This costs a fraction of a netlink request.
pub fn interface_mac(device: &str) -> io::Result<[u8; 6]> {
    let request = ask_device(&CString::new(device)?, libc::SIOCGIFHWADDR)?;
    // SAFETY: the call succeeded, so the kernel wrote the address there.
    let address = unsafe { request.ifr_ifru.ifru_hwaddr.sa_data };
    Ok(std::array::from_fn(|index| address[index].to_ne_bytes()[0]))
}

/// The MTU of the device that has this address; None: no device has it.
pub fn mtu_of_address(address: IpAddr) -> io::Result<Option<u32>> {
    device_of_address(address)?.as_deref().map(mtu_of_device).transpose()
}

/// The name of the device that has this address; None: no device has it.
pub fn device_of_address(address: IpAddr) -> io::Result<Option<String>> {
    index_of_address(address)?.map(interface_name).transpose()
}

/// Unlike a search by address, this does not wait for a kernel lock.
pub fn mtu_of_device(device: &str) -> io::Result<u32> {
    let request = ask_device(&CString::new(device)?, libc::SIOCGIFMTU)?;
    // SAFETY: the call succeeded, so the kernel wrote the MTU there.
    Ok(unsafe { request.ifr_ifru.ifru_mtu } as u32)
}

/// Runs a SIOCGIF… ioctl on a device and returns the `ifreq` that the kernel filled in.
fn ask_device(name: &CStr, what: libc::Ioctl) -> io::Result<libc::ifreq> {
    let mut request = request_for(name.to_bytes()).ok_or(io::ErrorKind::NotFound)?;
    let fd = socket::open_for_ioctl()?;
    // SAFETY: the calls that this is used with read and write an ifreq, and `request` is one.
    check(unsafe { libc::ioctl(fd.as_raw_fd(), what, &raw mut request) })?;
    Ok(request)
}

/// An empty request about the device of this name; None: the name is too long.
pub(crate) fn request_for(name: &[u8]) -> Option<libc::ifreq> {
    // SAFETY: all-zero bytes are a valid ifreq.
    let mut request: libc::ifreq = unsafe { zeroed() };
    for (to, from) in request.ifr_name.iter_mut().zip(name) {
        *to = *from as libc::c_char;
    }
    (name.len() < libc::IFNAMSIZ).then_some(request)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn the_loopback_device_is_found_by_its_address() {
        let mtu = mtu_of_address("127.0.0.1".parse().unwrap()).unwrap();
        assert!(mtu.is_some_and(|it| it >= 1280), "{mtu:?}");
        assert_eq!(mtu_of_address("203.0.113.77".parse().unwrap()).unwrap(), None);
        assert_eq!(device_of_address("127.0.0.1".parse().unwrap()).unwrap().as_deref(), Some("lo"));
        assert_eq!(interface_name(interface_index("lo").unwrap()).unwrap(), "lo");
        assert_eq!(interface_name(0).unwrap_err().raw_os_error(), Some(libc::ENODEV));
        assert_eq!(interface_index("no-such-device").unwrap_err().raw_os_error(), Some(libc::ENODEV));
    }

    #[test]
    fn labelled_and_link_local_addresses_give_their_device() {
        let in_own_namespace = || {
            // SAFETY: no pointers are passed, and only this thread changes its namespace.
            check(unsafe { libc::unshare(libc::CLONE_NEWNET) }).expect("this test requires root");
            for (address, options) in [("192.0.2.1", ["label", "lo:1"]), ("169.254.0.1", ["scope", "link"])] {
                let added = Command::new("ip").args(["address", "add", address, "dev", "lo"]).args(options).status();
                assert!(added.unwrap().success());
                assert_eq!(device_of_address(address.parse().unwrap()).unwrap().as_deref(), Some("lo"));
            }
        };
        std::thread::spawn(in_own_namespace).join().unwrap();
    }

    #[test]
    fn a_device_says_whether_it_runs() {
        assert!(interface_flags("lo").is_ok());
        for missing in ["no-such-device", "a-name-that-no-device-can-have"] {
            assert!(interface_flags(missing).is_err() && interface_mac(missing).is_err());
        }
    }
}
