//! Devices that were moved to another network namespace. The kernel gives that namespace an ID in the one that the
//! device left, so it can be reached without a path or a process.

use std::io;

use libc::{IFLA_IFALIAS, NETLINK_ROUTE, RTM_DELLINK, RTM_GETLINK, RTM_GETNSID};

use crate::link::{LINK, about_link};
use crate::netlink::{HEADER, attribute, change, dump, field, find_attribute};

/// `linux/net_namespace.h` and `linux/if_link.h`.
const NETNSA_NSID: u16 = 1;
const IFLA_TARGET_NETNSID: u16 = 46;
/// `struct rtgenmsg` with its padding.
const GENERIC: [u8; 4] = [0; 4];

/// Deletes the devices with this alias from the namespaces that have an ID in the calling thread's namespace.
pub fn remove_moved_links(alias: &str) -> io::Result<()> {
    for namespace in namespace_ids()? {
        match remove_from(namespace, alias) {
            // The namespace or the device has disappeared meanwhile.
            Err(error) if matches!(error.raw_os_error(), Some(libc::EINVAL | libc::ENODEV)) => {}
            result => result?,
        }
    }
    Ok(())
}

fn namespace_ids() -> io::Result<Vec<i32>> {
    let mut ids = Vec::new();
    dump(NETLINK_ROUTE, RTM_GETNSID, &GENERIC, |entry| {
        let id = find_attribute(entry.get(GENERIC.len()..).unwrap_or_default(), NETNSA_NSID);
        ids.extend(id.map(|value| i32::from_ne_bytes(field(value, 0))));
    })?;
    Ok(ids)
}

fn remove_from(namespace: i32, alias: &str) -> io::Result<()> {
    let request = |index| {
        let mut message = about_link(index, false);
        attribute(&mut message, IFLA_TARGET_NETNSID, &namespace.to_ne_bytes());
        message
    };
    let mut indexes = Vec::new();
    dump(NETLINK_ROUTE, RTM_GETLINK, &request(0)[HEADER..], |link| {
        let found = find_attribute(link.get(LINK..).unwrap_or_default(), IFLA_IFALIAS);
        if found.and_then(|text| text.strip_suffix(&[0])) == Some(alias.as_bytes()) {
            indexes.push(i32::from_ne_bytes(field(link, 4)));
        }
    })?;
    indexes.into_iter().try_for_each(|index| change(request(index), RTM_DELLINK, 0))
}
