//! Write acceleration: the switch collects a write's data before it forwards the command.
//!
//! `tcm_fc` waits forever for the data of an initiator that has disappeared, and a LUN RESET then waits for that write.

use std::collections::BTreeMap;

use super::frame::{COMMAND, DATA, Frame, STATUS, TRANSFER_READY, number};

/// The command and the data of each write, by initiator and exchange.
#[derive(Default)]
pub struct Writes(BTreeMap<(u32, u32), (Frame, Vec<Frame>)>);

impl Writes {
    /// Returns the frames to deliver in place of this one.
    pub fn pass(&mut self, frame: Frame) -> Vec<Frame> {
        let (outbound, inbound) = ((frame.source(), frame.exchange()), (frame.destination(), frame.exchange()));
        match (frame.kind(), self.0.get_mut(&outbound)) {
            (COMMAND, _) if write_length(&frame) > 0 => {
                let mut ready = frame.reply([0, write_length(&frame), 0].map(u32::to_be_bytes).concat());
                // F_CTL: from the responder, end of sequence, the initiator may send.
                (ready.header[0], ready.header[9]) = (TRANSFER_READY, 0x89);
                self.0.insert(outbound, (frame, Vec::new()));
                vec![ready]
            }
            (DATA, Some((command, data))) => {
                data.push(frame);
                let received: usize = data.iter().map(|it| it.payload.len()).sum();
                Vec::from_iter((received >= write_length(command) as usize).then(|| command.clone()))
            }
            (TRANSFER_READY, _) => {
                let mut data = self.0.remove(&inbound).map(|it| it.1).unwrap_or_default();
                // The responder's exchange ID.
                data.iter_mut().for_each(|it| it.header[18..20].copy_from_slice(&frame.header[18..20]));
                data
            }
            (STATUS, _) => {
                self.0.remove(&inbound);
                vec![frame]
            }
            _ => vec![frame],
        }
    }
}

/// FCP_DL, if the command has the WRDATA flag.
fn write_length(command: &Frame) -> u32 {
    command.payload.get(28..32).filter(|_| command.payload[11] & 1 != 0).map_or(0, number)
}
