use std::ffi::{CStr, CString, c_int};
use std::io;
use std::mem::zeroed;
use std::net::IpAddr;
use std::os::fd::AsRawFd;
use std::ptr::null_mut;

use rustix::net::netdevice::{index_to_name, name_to_index};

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
    // SAFETY: the name of an entry is a string that ends with a zero octet.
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
    Ok(InterfaceFlags { up: flags & libc::IFF_UP != 0, running: flags & libc::IFF_RUNNING != 0 })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InterfaceFlags {
    pub up: bool,
    pub running: bool,
}

/// The MTU of the device that has this address; None: no device has it.
pub fn mtu_of_address(address: IpAddr) -> io::Result<Option<u32>> {
    device_of_address(address)?.as_deref().map(mtu_of_device).transpose()
}

/// The name of the device that has this address; None: no device has it.
pub fn device_of_address(address: IpAddr) -> io::Result<Option<String>> {
    Ok(with_address(address)?.map(|name| name.to_string_lossy().into_owned()))
}

fn with_address(address: IpAddr) -> io::Result<Option<CString>> {
    let mut list: *mut libc::ifaddrs = null_mut();
    // SAFETY: `list` is a valid place for the pointer that getifaddrs writes.
    check(unsafe { libc::getifaddrs(&raw mut list) })?;
    let name = find_device(list, address);
    // SAFETY: `list` came from getifaddrs and is given back once; `name` is a copy.
    unsafe { libc::freeifaddrs(list) };
    Ok(name)
}

/// The name of the device with the address, copied out of the list.
fn find_device(list: *mut libc::ifaddrs, address: IpAddr) -> Option<CString> {
    let mut next = list;
    // SAFETY: getifaddrs gives a list that ends with null; each entry is valid until it is freed by the caller.
    while let Some(entry) = unsafe { next.as_ref() } {
        if address_of(entry) == Some(address) {
            // SAFETY: the name of an entry is a string that ends with a zero octet.
            return Some(unsafe { CStr::from_ptr(entry.ifa_name) }.into());
        }
        next = entry.ifa_next;
    }
    None
}

fn address_of(entry: &libc::ifaddrs) -> Option<IpAddr> {
    // SAFETY: an entry's address is null or a socket address whose size its family gives; all-zero octets are a valid
    // sockaddr_storage, and no more than the family's size is copied into it.
    unsafe {
        let family = c_int::from(entry.ifa_addr.as_ref()?.sa_family);
        let length = match family {
            libc::AF_INET => size_of::<libc::sockaddr_in>(),
            libc::AF_INET6 => size_of::<libc::sockaddr_in6>(),
            _ => return None,
        };
        let mut storage: libc::sockaddr_storage = zeroed();
        std::ptr::copy_nonoverlapping(entry.ifa_addr.cast::<u8>(), (&raw mut storage).cast::<u8>(), length);
        socket::from_kernel(&storage).map(|it| it.ip())
    }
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
    // SAFETY: all-zero octets are a valid ifreq.
    let mut request: libc::ifreq = unsafe { zeroed() };
    for (to, from) in request.ifr_name.iter_mut().zip(name) {
        *to = *from as libc::c_char;
    }
    (name.len() < libc::IFNAMSIZ).then_some(request)
}

#[cfg(test)]
mod tests {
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
    fn a_device_says_whether_it_runs() {
        assert!(interface_flags("lo").is_ok());
        for missing in ["no-such-device", "a-name-that-no-device-can-have"] {
            assert!(interface_flags(missing).is_err());
        }
    }
}
