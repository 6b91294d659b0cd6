//! The switch, without I/O: fabric logins, a name server, and forwarding.
//!
//! The array is never told of a logout, so a previous home's commands stay alive there until a LUN RESET.

use std::collections::BTreeMap;

use super::frame::{self, FCOE, FIP, Frame, LINK_REQUEST, Mac, SERVICE_REQUEST, SWITCH_NAME, number};
use super::writes::Writes;

/// The links of the array's ports. The second exists only in tests of two controllers.
pub const ARRAY_LINKS: [usize; 2] = [0, 4];
const FIRST_ADDRESS: u32 = 0x01_0100;
const WELL_KNOWN: u32 = 0xff_fff0;

/// Extended link services (FC-LS).
const PLOGI: u8 = 0x03;
const LOGO: u8 = 0x05;
const REC: u8 = 0x13;
const FDISC: u8 = 0x51;
const SCR: u8 = 0x62;
const ACCEPT: [u8; 4] = [2, 0, 0, 0];
const REJECT: [u8; 8] = [1, 0, 0, 0, 0, 9, 0, 0];

/// Name server queries (FC-GS).
const GID_PN: u32 = 0x0121;
const GPN_FT: u32 = 0x0172;

#[derive(Default)]
pub struct Switch {
    pub second_login_wins: bool,
    /// Applies to HBAs that log in later.
    pub without_npiv: bool,
    /// The name server hides NPIV ports from the directors' HBAs.
    pub strict_zoning: bool,
    /// The number of logins that replaced another HBA's.
    pub evictions: usize,
    ports: BTreeMap<u32, Port>,
    logins: u32,
    writes: Writes,
    /// Packets to send, with their links.
    pub(super) output: Vec<(usize, Vec<u8>)>,
}

#[derive(Clone, Copy)]
struct Port {
    link: usize,
    hba: Mac,
    wwpn: [u8; 8],
    is_npiv: bool,
}

impl Switch {
    pub fn npiv_logins(&self) -> usize {
        self.ports.values().filter(|it| it.is_npiv).count()
    }

    pub(super) fn link_down(&mut self, link: usize) {
        self.ports.retain(|_, it| it.link != link);
    }

    /// Returns `None` if the packet was dropped.
    pub(super) fn receive(&mut self, link: usize, packet: &[u8]) -> Option<()> {
        let (head, descriptors) = packet.split_first_chunk::<24>()?;
        let hba = *head[6..].first_chunk()?;
        match ([head[12], head[13]], head[17]) {
            (FIP, 1) => self.output.push((link, frame::advertisement(Some(hba)))),
            (FIP, 2) => {
                let reply = self.log_in_or_out(link, hba, &Frame::parse(descriptors.get(4..)?)?)?;
                self.output.push((link, frame::link_reply(hba, descriptors[0], &reply)));
            }
            (FCOE, _) => {
                let frame = Frame::from_fcoe(packet)?;
                self.ports.get(&frame.source()).filter(|it| it.link == link)?;
                for frame in self.route(frame)? {
                    self.output.push((self.ports.get(&frame.destination())?.link, frame.to_fcoe()));
                }
            }
            _ => return None,
        }
        Some(())
    }

    fn log_in_or_out(&mut self, link: usize, hba: Mac, request: &Frame) -> Option<Frame> {
        if *request.payload.first()? == LOGO {
            self.ports.remove(&request.source());
            return Some(request.reply(ACCEPT.into()));
        }
        let wwpn = *request.payload.get(20..)?.first_chunk()?;
        if let Some((address, first)) = self.find(&wwpn).filter(|it| it.1.link != link) {
            if !self.second_login_wins {
                return Some(request.reply(REJECT.into()));
            }
            self.evictions += 1;
            self.output.push((first.link, frame::clear_virtual_link(first.hba, address, wwpn)));
        }
        self.logins += 1;
        let address = FIRST_ADDRESS + self.logins;
        self.ports.retain(|_, it| it.wwpn != wwpn);
        self.ports.insert(address, Port { link, hba, wwpn, is_npiv: request.payload[0] == FDISC });
        // The features: an F_Port, which may assign several addresses.
        let mut reply = request.reply(login_parameters(if self.without_npiv { 0x10 } else { 0x30 }));
        reply.header[1..4].copy_from_slice(&address.to_be_bytes()[1..]);
        Some(reply)
    }

    fn route(&mut self, frame: Frame) -> Option<Vec<Frame>> {
        let payload = match (frame.kind(), frame.payload.first().copied()) {
            (LINK_REQUEST, Some(LOGO | SCR)) => ACCEPT.into(),
            // The query about a slow command: the responder is still working on it.
            (LINK_REQUEST, Some(REC)) => [&ACCEPT[..], &[0; 16], &[0xc0, 0, 0, 0]].concat(),
            _ if frame.destination() < WELL_KNOWN => return Some(self.writes.pass(frame)),
            (LINK_REQUEST, Some(PLOGI)) => login_parameters(0x80),
            (LINK_REQUEST, _) => REJECT.into(),
            (SERVICE_REQUEST, _) => self.name_service(&frame)?,
            _ => return None,
        };
        Some(vec![frame.reply(payload)])
    }

    /// NPIV ports are zoned with the array. Registrations are accepted and ignored.
    fn name_service(&self, request: &Frame) -> Option<Vec<u8>> {
        let (preamble, query) = request.payload.split_first_chunk::<16>()?;
        let accept = |body: &[u8]| [&preamble[..8], &[0x80, 2, 0, 0, 0, 0, 0, 0], body].concat();
        let not_registered = |what| [&preamble[..8], &[0x80, 1, 0, 0, 0, 9, what, 0]].concat();
        Some(match number(&preamble[8..10]) {
            GID_PN => match self.find(query.first_chunk()?).filter(|_| !self.strict_zoning) {
                Some((address, _)) => accept(&address.to_be_bytes()),
                None => not_registered(2),
            },
            GPN_FT if self.ports[&request.source()].is_npiv => {
                const LAST_ENTRY: u32 = 1 << 31;
                let array = self.ports.iter().filter(|(_, port)| ARRAY_LINKS.contains(&port.link));
                let last = array.clone().next_back()?.0;
                let entry = |(address, port): (&u32, &Port)| {
                    let flags = if address == last { LAST_ENTRY } else { 0 };
                    [&(flags | address).to_be_bytes()[..], &[0; 4], &port.wwpn].concat()
                };
                accept(&array.flat_map(entry).collect::<Vec<_>>())
            }
            GPN_FT => not_registered(7),
            _ => accept(&[]),
        })
    }

    fn find(&self, wwpn: &[u8; 8]) -> Option<(u32, Port)> {
        self.ports.iter().find(|it| it.1.wwpn == *wwpn).map(|(address, port)| (*address, *port))
    }
}

/// Class 3 only, frames of 2,048 bytes, and the usual R_A_TOV and E_D_TOV.
fn login_parameters(features: u8) -> Vec<u8> {
    let common = [0x20, 0x20, 0, 16, features, 0, 8, 0];
    let timeouts_ms = [10_000, 2_000].map(u32::to_be_bytes).concat();
    let class_3 = [0x88, 0, 0, 0, 0, 0, 8, 0];
    [&ACCEPT[..], &common, &timeouts_ms, &SWITCH_NAME, &SWITCH_NAME, &[0; 32], &class_3, &[0; 40]].concat()
}
