//! Fibre Channel frames (FC-FS), and their Ethernet encapsulations FCoE and FIP (FC-BB-5).

pub type Mac = [u8; 6];

pub const FCOE: [u8; 2] = [0x89, 0x06];
pub const FIP: [u8; 2] = [0x89, 0x14];
pub const SWITCH_NAME: [u8; 8] = [0x10, 0, 2, 0, 0, 0, 0xfc, 1];
const SWITCH_MAC: Mac = [2, 0, 0, 0, 0xfc, 1];
/// The first half of each port's MAC address. The FC ID is the second half.
const FC_MAP: [u8; 3] = [0x0e, 0xfc, 0];
const SOF_I3: u8 = 0x2e;
const EOF_T: u8 = 0x42;

/// Values of R_CTL.
pub const DATA: u8 = 0x01;
pub const SERVICE_REQUEST: u8 = 0x02;
pub const TRANSFER_READY: u8 = 0x05;
pub const COMMAND: u8 = 0x06;
pub const STATUS: u8 = 0x07;
pub const LINK_REQUEST: u8 = 0x22;

#[derive(Clone)]
pub struct Frame {
    pub header: [u8; 24],
    pub payload: Vec<u8>,
    delimiters: [u8; 2],
}

impl Frame {
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let (header, payload) = bytes.split_first_chunk()?;
        Some(Self { header: *header, payload: payload.to_vec(), delimiters: [SOF_I3, EOF_T] })
    }

    pub fn from_fcoe(packet: &[u8]) -> Option<Self> {
        let (head, rest) = packet.split_first_chunk::<28>()?;
        let (frame, tail) = rest.split_last_chunk::<8>()?;
        Some(Self { delimiters: [head[27], tail[4]], ..Self::parse(frame)? })
    }

    pub fn bytes(&self) -> Vec<u8> {
        [&self.header[..], &self.payload].concat()
    }

    pub fn to_fcoe(&self) -> Vec<u8> {
        let (frame, [start, end]) = (self.bytes(), self.delimiters);
        let crc = crc32fast::hash(&frame).to_le_bytes();
        [&port_mac(self.destination())[..], &SWITCH_MAC, &FCOE, &[0; 13], &[start], &frame, &crc, &[end, 0, 0, 0]]
            .concat()
    }

    pub fn kind(&self) -> u8 {
        self.header[0]
    }

    pub fn destination(&self) -> u32 {
        number(&self.header[1..4])
    }

    pub fn source(&self) -> u32 {
        number(&self.header[5..8])
    }

    /// The originator's exchange ID.
    pub fn exchange(&self) -> u32 {
        number(&self.header[16..18])
    }

    /// The reply that ends this request's exchange.
    pub fn reply(&self, payload: Vec<u8>) -> Self {
        let mut header = [0; 24];
        header[0] = self.kind() + 1;
        header[1..4].copy_from_slice(&self.header[5..8]);
        header[5..8].copy_from_slice(&self.header[1..4]);
        // TYPE, and F_CTL: from the responder, last sequence, end of sequence.
        header[8..10].copy_from_slice(&[self.header[8], 0x98]);
        header[16..20].copy_from_slice(&self.header[16..20]);
        Self { header, payload, delimiters: [SOF_I3, EOF_T] }
    }
}

pub fn number(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0, |number, it| number << 8 | u32::from(*it))
}

fn port_mac(address: u32) -> Vec<u8> {
    [&FC_MAP, &address.to_be_bytes()[1..]].concat()
}

/// Announces the switch to one HBA that asked, or to all.
pub fn advertisement(asker: Option<Mac>) -> Vec<u8> {
    const ALL_HBAS: Mac = [1, 0x10, 0x18, 1, 0, 1];
    let priority = descriptor(1, &[&[0, 128]]);
    let fabric = descriptor(5, &[&[0; 3], &FC_MAP, &SWITCH_NAME]);
    let keep_alive_ms = descriptor(12, &[&[0; 2], &60_000u32.to_be_bytes()]);
    // The flags: available for logins, solicited, from a switch.
    let flags = if asker.is_some() { 0b111 } else { 0b101 };
    fip(asker.unwrap_or(ALL_HBAS), 1, flags, &[priority, identity(), fabric, keep_alive_ms])
}

/// Wraps the reply to a login or logout. `kind` is the type of the request's descriptor.
pub fn link_reply(hba: Mac, kind: u8, reply: &Frame) -> Vec<u8> {
    fip(hba, 2, 1, &[descriptor(kind, &[&[0; 2], &reply.bytes()]), descriptor(2, &[&port_mac(reply.destination())])])
}

/// Tells an HBA that one of its ports is no longer logged in.
pub fn clear_virtual_link(hba: Mac, address: u32, wwpn: [u8; 8]) -> Vec<u8> {
    fip(hba, 3, 1, &[identity(), descriptor(11, &[&port_mac(address), &address.to_be_bytes(), &wwpn])])
}

fn identity() -> Vec<u8> {
    [descriptor(2, &[&SWITCH_MAC]), descriptor(4, &[&[0; 2], &SWITCH_NAME])].concat()
}

fn descriptor(kind: u8, fields: &[&[u8]]) -> Vec<u8> {
    let body = fields.concat();
    [vec![kind, ((body.len() + 2) / 4) as u8], body].concat()
}

fn fip(to: Mac, operation: u8, flags: u8, descriptors: &[Vec<u8>]) -> Vec<u8> {
    let body = descriptors.concat();
    let header = [0x10, 0, 0, operation, 0, 2, 0, (body.len() / 4) as u8, 0x80, flags];
    [&to[..], &SWITCH_MAC, &FIP, &header, &body].concat()
}
