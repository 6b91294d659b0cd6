use super::header::{CONTINUES, LAST, bit};
use super::{Header, NO_TAG, PduError, Serial, Stage, login_flags};

/// What a target sends: the headers, by meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FromTarget {
    NopIn(NopIn),
    ScsiResponse(ScsiResponse),
    TaskManagement(TaskManagementResponse),
    Login(LoginResponse),
    Text(TextResponse),
    DataIn(DataIn),
    Logout(LogoutResponse),
    ReadyToTransfer(ReadyToTransfer),
    Async(AsyncMessage),
    Reject(Reject),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TargetNumbers {
    pub stat_sn: Serial,
    pub exp_cmd_sn: Serial,
    pub max_cmd_sn: Serial,
}

/// How the data that moved differs from what the initiator expected, in bytes (RFC 7143, 11.4.5).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Residual {
    #[default]
    None,
    /// So much less moved.
    Under(u32),
    /// So much more would have moved.
    Over(u32),
}

/// RFC 7143, 11.19. The data segment is ping data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NopIn {
    pub lun: [u8; 8],
    pub task_tag: u32,
    /// [`NO_TAG`]: no answer is wanted.
    pub transfer_tag: u32,
    pub numbers: TargetNumbers,
}

/// RFC 7143, 11.4. The data segment is SenseLength, sense data and response data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScsiResponse {
    /// 0: the command completed at the target; else iSCSI has failed it and there is no status.
    pub response: u8,
    pub status: u8,
    pub task_tag: u32,
    pub numbers: TargetNumbers,
    /// How many R2T and Data-In PDUs the target has sent for the command.
    pub exp_data_sn: Serial,
    pub residual: Residual,
}

/// RFC 7143, 11.6.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TaskManagementResponse {
    pub response: u8,
    pub task_tag: u32,
    pub numbers: TargetNumbers,
}

/// RFC 7143, 11.13. The data segment is text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoginResponse {
    pub transit: bool,
    pub continues: bool,
    pub stage: Stage,
    /// Means something with `transit` only.
    pub next_stage: Stage,
    /// Version-max and Version-active.
    pub versions: [u8; 2],
    pub isid: [u8; 6],
    pub session: u16,
    pub task_tag: u32,
    pub numbers: TargetNumbers,
    /// Status-Class and Status-Detail.
    pub status: [u8; 2],
}

/// RFC 7143, 11.11. The data segment is text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TextResponse {
    pub last: bool,
    pub continues: bool,
    pub lun: [u8; 8],
    pub task_tag: u32,
    /// Not [`NO_TAG`]: the text goes on when it is asked for by this tag.
    pub transfer_tag: u32,
    pub numbers: TargetNumbers,
}

/// RFC 7143, 11.7.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DataIn {
    /// The last of its sequence.
    pub last: bool,
    /// The command's status, in its last Data-In. There is no other answer then.
    pub status: Option<u8>,
    pub lun: [u8; 8],
    pub task_tag: u32,
    pub transfer_tag: u32,
    /// StatSN counts only with a status.
    pub numbers: TargetNumbers,
    pub data_sn: Serial,
    /// In bytes.
    pub offset: u32,
    /// Means something with a status only.
    pub residual: Residual,
}

/// R2T: RFC 7143, 11.8.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadyToTransfer {
    pub lun: [u8; 8],
    pub task_tag: u32,
    pub transfer_tag: u32,
    /// StatSN is the next one, and stays it.
    pub numbers: TargetNumbers,
    pub r2t_sn: Serial,
    /// In bytes, as the length.
    pub offset: u32,
    pub length: u32,
}

/// RFC 7143, 11.9. The data segment is sense data for event 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AsyncMessage {
    pub lun: [u8; 8],
    pub numbers: TargetNumbers,
    /// 0 sense, 1 logout wanted, 2 connection dropped, 3 all connections dropped, 4 negotiation wanted.
    pub event: u8,
    pub vendor_code: u8,
    pub parameters: [u16; 3],
}

/// RFC 7143, 11.17. The data segment is the header that was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reject {
    pub reason: u8,
    pub numbers: TargetNumbers,
    pub data_sn: Serial,
}

/// RFC 7143, 11.15.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogoutResponse {
    /// 0: closed.
    pub response: u8,
    pub task_tag: u32,
    pub numbers: TargetNumbers,
    /// In seconds, as Time2Retain.
    pub time_to_wait: u16,
    pub time_to_retain: u16,
}

const NOP_IN: u8 = 0x20;
const SCSI_RESPONSE: u8 = 0x21;
const TASK_MANAGEMENT: u8 = 0x22;
const LOGIN: u8 = 0x23;
const TEXT: u8 = 0x24;
const DATA_IN: u8 = 0x25;
const LOGOUT: u8 = 0x26;
const READY_TO_TRANSFER: u8 = 0x31;
const ASYNC: u8 = 0x32;
const REJECT: u8 = 0x3f;

/// Flags of a SCSI Response and of a SCSI Data-In.
const OVERFLOW: u8 = 0x04;
const UNDERFLOW: u8 = 0x02;
const HAS_STATUS: u8 = 0x01;

impl FromTarget {
    /// The header, with a DataSegmentLength of 0.
    pub fn header(&self) -> Header {
        let header = match self {
            Self::NopIn(it) => Header::new(NOP_IN, LAST, it.task_tag).with_transfer(it.lun, it.transfer_tag),
            Self::ScsiResponse(it) => Header::new(SCSI_RESPONSE, LAST, it.task_tag)
                .with(2, &[it.response, it.status])
                .with_u32(36, it.exp_data_sn.0)
                .with_residual(it.residual),
            Self::TaskManagement(it) => Header::new(TASK_MANAGEMENT, LAST, it.task_tag).with(2, &[it.response]),
            Self::Login(it) => {
                Header::new(LOGIN, login_flags(it.transit, it.continues, it.stage, it.next_stage), it.task_tag)
                    .with(2, &it.versions)
                    .with(8, &it.isid)
                    .with_u16(14, it.session)
                    .with(36, &it.status)
            }
            Self::Text(it) => Header::new(TEXT, bit(it.last, LAST) | bit(it.continues, CONTINUES), it.task_tag)
                .with_transfer(it.lun, it.transfer_tag),
            Self::DataIn(it) => {
                Header::new(DATA_IN, bit(it.last, LAST) | bit(it.status.is_some(), HAS_STATUS), it.task_tag)
                    .with(3, &[it.status.unwrap_or(0)])
                    .with_transfer(it.lun, it.transfer_tag)
                    .with_u32(36, it.data_sn.0)
                    .with_u32(40, it.offset)
                    .with_residual(it.residual)
            }
            Self::Logout(it) => Header::new(LOGOUT, LAST, it.task_tag)
                .with(2, &[it.response])
                .with_u16(40, it.time_to_wait)
                .with_u16(42, it.time_to_retain),
            Self::ReadyToTransfer(it) => Header::new(READY_TO_TRANSFER, LAST, it.task_tag)
                .with_transfer(it.lun, it.transfer_tag)
                .with_u32(36, it.r2t_sn.0)
                .with_u32(40, it.offset)
                .with_u32(44, it.length),
            Self::Async(it) => Header::new(ASYNC, LAST, NO_TAG)
                .with(8, &it.lun)
                .with(36, &[it.event, it.vendor_code])
                .with(38, it.parameters.map(u16::to_be_bytes).as_flattened()),
            Self::Reject(it) => Header::new(REJECT, LAST, NO_TAG).with(2, &[it.reason]).with_u32(36, it.data_sn.0),
        };
        let TargetNumbers { stat_sn, exp_cmd_sn, max_cmd_sn } = self.numbers();
        header.with_u32(24, stat_sn.0).with_u32(28, exp_cmd_sn.0).with_u32(32, max_cmd_sn.0)
    }

    pub fn parse(header: &Header) -> Result<Self, PduError> {
        // These fields are at the same place in every PDU that has them.
        let [_, flags, response, status] = header.array(0);
        let (last, continues) = (header.flag(LAST), header.flag(CONTINUES));
        let (lun, task_tag, transfer_tag) = (header.array(8), header.u32(16), header.u32(20));
        let serial = |at| Serial(header.u32(at));
        let numbers = TargetNumbers { stat_sn: serial(24), exp_cmd_sn: serial(28), max_cmd_sn: serial(32) };
        Ok(match header.opcode() {
            NOP_IN => Self::NopIn(NopIn { lun, task_tag, transfer_tag, numbers }),
            SCSI_RESPONSE => {
                let (exp_data_sn, residual) = (serial(36), header.residual("SCSI Response")?);
                Self::ScsiResponse(ScsiResponse { response, status, task_tag, numbers, exp_data_sn, residual })
            }
            TASK_MANAGEMENT => Self::TaskManagement(TaskManagementResponse { response, task_tag, numbers }),
            LOGIN => Self::Login(LoginResponse {
                transit: last,
                continues,
                stage: Stage::parse("Login Response", "CSG", flags >> 2 & 3)?,
                next_stage: Stage::parse("Login Response", "NSG", flags & 3)?,
                versions: header.array(2),
                isid: header.array(8),
                session: header.u16(14),
                task_tag,
                numbers,
                status: header.array(36),
            }),
            TEXT => Self::Text(TextResponse { last, continues, lun, task_tag, transfer_tag, numbers }),
            DATA_IN => {
                let status = header.flag(HAS_STATUS).then_some(status);
                let residual = if status.is_some() { header.residual("SCSI Data-In")? } else { Residual::None };
                let (data_sn, offset) = (serial(36), header.u32(40));
                Self::DataIn(DataIn { last, status, lun, task_tag, transfer_tag, numbers, data_sn, offset, residual })
            }
            LOGOUT => {
                let (time_to_wait, time_to_retain) = (header.u16(40), header.u16(42));
                Self::Logout(LogoutResponse { response, task_tag, numbers, time_to_wait, time_to_retain })
            }
            READY_TO_TRANSFER => {
                let (r2t_sn, offset, length) = (serial(36), header.u32(40), header.u32(44));
                Self::ReadyToTransfer(ReadyToTransfer { lun, task_tag, transfer_tag, numbers, r2t_sn, offset, length })
            }
            ASYNC => {
                let [event, vendor_code] = header.array(36);
                let parameters = [38, 40, 42].map(|at| header.u16(at));
                Self::Async(AsyncMessage { lun, numbers, event, vendor_code, parameters })
            }
            REJECT => Self::Reject(Reject { reason: response, numbers, data_sn: serial(36) }),
            other => return Err(PduError::Opcode(other)),
        })
    }

    /// How the PDU is called in errors.
    pub fn name(&self) -> &'static str {
        match self {
            Self::NopIn(_) => "NOP-In",
            Self::ScsiResponse(_) => "SCSI Response",
            Self::TaskManagement(_) => "Task Management Function Response",
            Self::Login(_) => "Login Response",
            Self::Text(_) => "Text Response",
            Self::DataIn(_) => "SCSI Data-In",
            Self::Logout(_) => "Logout Response",
            Self::ReadyToTransfer(_) => "R2T",
            Self::Async(_) => "Asynchronous Message",
            Self::Reject(_) => "Reject",
        }
    }

    pub fn numbers(&self) -> TargetNumbers {
        match self {
            Self::NopIn(it) => it.numbers,
            Self::ScsiResponse(it) => it.numbers,
            Self::TaskManagement(it) => it.numbers,
            Self::Login(it) => it.numbers,
            Self::Text(it) => it.numbers,
            Self::DataIn(it) => it.numbers,
            Self::Logout(it) => it.numbers,
            Self::ReadyToTransfer(it) => it.numbers,
            Self::Async(it) => it.numbers,
            Self::Reject(it) => it.numbers,
        }
    }
}

impl Header {
    fn with_residual(mut self, residual: Residual) -> Self {
        let (flag, count) = match residual {
            Residual::None => (0, 0),
            Residual::Under(count) => (UNDERFLOW, count),
            Residual::Over(count) => (OVERFLOW, count),
        };
        self.0[1] |= flag;
        self.with_u32(44, count)
    }

    fn residual(&self, pdu: &'static str) -> Result<Residual, PduError> {
        match (self.flag(OVERFLOW), self.flag(UNDERFLOW)) {
            (false, false) => Ok(Residual::None),
            (false, true) => Ok(Residual::Under(self.u32(44))),
            (true, false) => Ok(Residual::Over(self.u32(44))),
            (true, true) => {
                let must = "overflow and underflow exclude each other";
                Err(PduError::Field { pdu, field: "flags", value: self.0[1].into(), must })
            }
        }
    }
}
