use super::header::{CONTINUES, LAST, bit};
use super::{Header, PduError, Serial, Stage, login_flags};

/// What an initiator sends: the headers, by meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FromInitiator {
    NopOut(NopOut),
    ScsiCommand(ScsiCommand),
    TaskManagement(TaskManagementRequest),
    Login(LoginRequest),
    Text(TextRequest),
    DataOut(DataOut),
    Logout(LogoutRequest),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct InitiatorNumbers {
    pub cmd_sn: Serial,
    pub exp_stat_sn: Serial,
}

/// RFC 7143, 11.18. The data segment is ping data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NopOut {
    pub immediate: bool,
    pub lun: [u8; 8],
    /// [`super::NO_TAG`]: no answer is wanted.
    pub task_tag: u32,
    /// Of the NOP-In that this answers, or [`super::NO_TAG`].
    pub transfer_tag: u32,
    pub numbers: InitiatorNumbers,
}

/// RFC 7143, 11.3. The data segment is immediate data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScsiCommand {
    pub immediate: bool,
    /// No unsolicited Data-Out follows.
    pub last: bool,
    pub read: bool,
    pub write: bool,
    /// 0 untagged, 1 simple, 2 ordered, 3 head of queue, 4 ACA.
    pub attribute: u8,
    pub lun: [u8; 8],
    pub task_tag: u32,
    /// In bytes.
    pub expected_length: u32,
    pub numbers: InitiatorNumbers,
    pub cdb: [u8; 16],
}

/// RFC 7143, 11.5.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TaskManagementRequest {
    pub immediate: bool,
    /// 1 ABORT TASK … 5 LOGICAL UNIT RESET … (RFC 7143, 11.5.1; RFC 7144, 4.1.3).
    pub function: u8,
    pub lun: [u8; 8],
    pub task_tag: u32,
    /// The task to abort, or [`super::NO_TAG`].
    pub referenced_tag: u32,
    pub numbers: InitiatorNumbers,
    /// The CmdSN of the task to abort.
    pub referenced_cmd_sn: Serial,
}

/// RFC 7143, 11.12. Always immediate. The data segment is text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoginRequest {
    pub transit: bool,
    /// The text goes on in the next request.
    pub continues: bool,
    pub stage: Stage,
    /// Means something with `transit` only.
    pub next_stage: Stage,
    pub isid: [u8; 6],
    pub session: u16,
    pub task_tag: u32,
    pub connection: u16,
    pub numbers: InitiatorNumbers,
}

/// RFC 7143, 11.10. The data segment is text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TextRequest {
    pub immediate: bool,
    pub last: bool,
    pub continues: bool,
    pub lun: [u8; 8],
    pub task_tag: u32,
    pub transfer_tag: u32,
    pub numbers: InitiatorNumbers,
}

/// RFC 7143, 11.7.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DataOut {
    /// The last of its sequence.
    pub last: bool,
    pub lun: [u8; 8],
    pub task_tag: u32,
    /// Of the R2T that asked for it; [`super::NO_TAG`]: nobody did.
    pub transfer_tag: u32,
    pub exp_stat_sn: Serial,
    pub data_sn: Serial,
    /// In bytes.
    pub offset: u32,
}

/// RFC 7143, 11.14.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogoutRequest {
    pub immediate: bool,
    /// 0 closes the session, 1 the connection, 2 removes it for recovery.
    pub reason: u8,
    pub task_tag: u32,
    pub connection: u16,
    pub numbers: InitiatorNumbers,
}

const NOP_OUT: u8 = 0x00;
const SCSI_COMMAND: u8 = 0x01;
const TASK_MANAGEMENT: u8 = 0x02;
const LOGIN: u8 = 0x03;
const TEXT: u8 = 0x04;
const DATA_OUT: u8 = 0x05;
const LOGOUT: u8 = 0x06;

/// Flags of a SCSI Command.
const READ: u8 = 0x40;
const WRITE: u8 = 0x20;

impl FromInitiator {
    /// The header, with a DataSegmentLength of 0.
    pub fn header(&self) -> Header {
        match self {
            Self::NopOut(it) => Header::new(NOP_OUT, LAST, it.task_tag)
                .with_order(it.immediate, it.numbers)
                .with_transfer(it.lun, it.transfer_tag),
            Self::ScsiCommand(it) => {
                let flags = bit(it.last, LAST) | bit(it.read, READ) | bit(it.write, WRITE) | it.attribute & 7;
                Header::new(SCSI_COMMAND, flags, it.task_tag)
                    .with_order(it.immediate, it.numbers)
                    .with(8, &it.lun)
                    .with_u32(20, it.expected_length)
                    .with(32, &it.cdb)
            }
            Self::TaskManagement(it) => Header::new(TASK_MANAGEMENT, LAST | it.function & 0x7f, it.task_tag)
                .with_order(it.immediate, it.numbers)
                .with(8, &it.lun)
                .with_u32(20, it.referenced_tag)
                .with_u32(32, it.referenced_cmd_sn.0),
            Self::Login(it) => {
                Header::new(LOGIN, login_flags(it.transit, it.continues, it.stage, it.next_stage), it.task_tag)
                    .with_order(true, it.numbers)
                    .with(8, &it.isid)
                    .with_u16(14, it.session)
                    .with_u16(20, it.connection)
            }
            Self::Text(it) => Header::new(TEXT, bit(it.last, LAST) | bit(it.continues, CONTINUES), it.task_tag)
                .with_order(it.immediate, it.numbers)
                .with_transfer(it.lun, it.transfer_tag),
            Self::DataOut(it) => Header::new(DATA_OUT, bit(it.last, LAST), it.task_tag)
                .with_transfer(it.lun, it.transfer_tag)
                .with_u32(28, it.exp_stat_sn.0)
                .with_u32(36, it.data_sn.0)
                .with_u32(40, it.offset),
            Self::Logout(it) => Header::new(LOGOUT, LAST | it.reason & 0x7f, it.task_tag)
                .with_order(it.immediate, it.numbers)
                .with_u16(20, it.connection),
        }
    }

    pub fn parse(header: &Header) -> Result<Self, PduError> {
        // These fields are at the same place in every PDU that has them.
        let (immediate, flags) = (header.is_immediate(), header.0[1]);
        let (last, continues) = (header.flag(LAST), header.flag(CONTINUES));
        let (lun, task_tag, transfer_tag) = (header.array(8), header.u32(16), header.u32(20));
        let numbers = InitiatorNumbers { cmd_sn: Serial(header.u32(24)), exp_stat_sn: Serial(header.u32(28)) };
        Ok(match header.opcode() {
            NOP_OUT => Self::NopOut(NopOut { immediate, lun, task_tag, transfer_tag, numbers }),
            SCSI_COMMAND => Self::ScsiCommand(ScsiCommand {
                immediate,
                last,
                read: header.flag(READ),
                write: header.flag(WRITE),
                attribute: flags & 7,
                lun,
                task_tag,
                expected_length: header.u32(20),
                numbers,
                cdb: header.array(32),
            }),
            TASK_MANAGEMENT => Self::TaskManagement(TaskManagementRequest {
                immediate,
                function: flags & 0x7f,
                lun,
                task_tag,
                referenced_tag: header.u32(20),
                numbers,
                referenced_cmd_sn: Serial(header.u32(32)),
            }),
            LOGIN => Self::Login(LoginRequest {
                transit: last,
                continues,
                stage: Stage::parse("Login Request", "CSG", flags >> 2 & 3)?,
                next_stage: Stage::parse("Login Request", "NSG", flags & 3)?,
                isid: header.array(8),
                session: header.u16(14),
                task_tag,
                connection: header.u16(20),
                numbers,
            }),
            TEXT => Self::Text(TextRequest { immediate, last, continues, lun, task_tag, transfer_tag, numbers }),
            DATA_OUT => {
                let (exp_stat_sn, data_sn, offset) = (numbers.exp_stat_sn, Serial(header.u32(36)), header.u32(40));
                Self::DataOut(DataOut { last, lun, task_tag, transfer_tag, exp_stat_sn, data_sn, offset })
            }
            LOGOUT => {
                let (reason, connection) = (flags & 0x7f, header.u16(20));
                Self::Logout(LogoutRequest { immediate, reason, task_tag, connection, numbers })
            }
            other => return Err(PduError::Opcode(other)),
        })
    }
}

impl Header {
    /// Sets what places a request among the others: the immediate bit, CmdSN and ExpStatSN.
    fn with_order(self, immediate: bool, numbers: InitiatorNumbers) -> Self {
        self.with_immediate(immediate).with_u32(24, numbers.cmd_sn.0).with_u32(28, numbers.exp_stat_sn.0)
    }
}
