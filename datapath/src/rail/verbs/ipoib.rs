//! What a rail's IPoIB device shows of the subnet manager's choices.

use super::config::VerbsConfig;

/// RFC 4391, section 6.
const HEADER_BYTES: u32 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ipoib {
    /// The GUID of the device's InfiniBand port.
    pub guid: [u8; 8],
    pub pkey: Option<u16>,
    /// The largest InfiniBand MTU that fits the device's MTU, as an `ibv_mtu`. In datagram mode, the device cannot
    /// exceed the MTU that the subnet manager has set for the whole partition.
    pub mtu: Option<u8>,
}

impl Ipoib {
    /// `None`: it is another kind of device.
    pub fn of(device: &str) -> Option<Self> {
        let read = |name: &str| {
            Some(std::fs::read_to_string(format!("/sys/class/net/{device}/{name}")).ok()?.trim().to_owned())
        };
        let guid = port_guid(&read("address")?)?;
        let pkey = read("pkey").and_then(|text| u16::from_str_radix(text.strip_prefix("0x")?, 16).ok());
        let bytes = read("mtu").and_then(|text| text.parse::<u32>().ok());
        let fitting = bytes.and_then(|bytes| VerbsConfig::MTUS.into_iter().rfind(|mtu| *mtu <= bytes + HEADER_BYTES));
        Some(Self { guid, pkey, mtu: fitting.and_then(VerbsConfig::mtu_code) })
    }
}

/// The hardware address ends with the port's GID, and that ends with its GUID (RFC 4391, section 9.1.1).
pub fn port_guid(hardware: &str) -> Option<[u8; 8]> {
    let bytes: Vec<u8> = hardware.split(':').map(|byte| u8::from_str_radix(byte, 16).ok()).collect::<Option<_>>()?;
    bytes.get(12..20)?.try_into().ok()
}
