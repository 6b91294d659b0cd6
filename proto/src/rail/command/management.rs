use super::fields::Reader;
use super::{CommandError, TaskAnswer, TaskFunction};

/// A task management function (SAM-5, clause 7). It acts on what stands before it in the stream, and waits for no credit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TaskManagement {
    /// Functions have numbers of their own, from 1 on.
    pub number: u64,
    pub lun: [u8; 8],
    pub function: TaskFunction,
}

/// How a function ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FunctionAnswer {
    pub number: u64,
    pub result: TaskAnswer,
}

/// Something that the agent should know, and that needs no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    /// Other LUNs may be shown now than at the last REPORT LUNS.
    LunsChanged,
    /// The home is about to give the adapter up.
    HomeLeaving,
    /// The oldest command has been with the SAN for so many ms.
    ArraySlow(u32),
}

impl TaskManagement {
    pub(super) fn write(&self, into: &mut Vec<u8>) {
        let (kind, about) = match self.function {
            TaskFunction::AbortTask { tag } => (1, tag),
            TaskFunction::AbortTaskSet => (2, 0),
            TaskFunction::ClearTaskSet => (3, 0),
            TaskFunction::ClearAca => (4, 0),
            TaskFunction::LunReset => (5, 0),
        };
        into.extend(self.number.to_be_bytes());
        into.extend(self.lun);
        into.extend([kind, 0, 0, 0, 0, 0, 0, 0]);
        into.extend(about.to_be_bytes());
    }

    pub(super) fn parse(fields: &mut Reader<'_>) -> Result<Self, CommandError> {
        let number = fields.counter("the function's number")?;
        let lun = fields.array("the LUN")?;
        let kind = fields.u8("the function")?;
        fields.skip(7)?;
        let function = match (kind, fields.u64("the command to abort")?) {
            (1, 0) => return Err(CommandError::Unknown { field: "the command to abort", value: 0 }),
            (1, command) => TaskFunction::AbortTask { tag: command },
            (2, 0) => TaskFunction::AbortTaskSet,
            (3, 0) => TaskFunction::ClearTaskSet,
            (4, 0) => TaskFunction::ClearAca,
            (5, 0) => TaskFunction::LunReset,
            (2..=5, command) => return Err(CommandError::Unknown { field: "the command to abort", value: command }),
            _ => return Err(CommandError::Unknown { field: "the function", value: kind.into() }),
        };
        Ok(Self { number, lun, function })
    }
}

impl FunctionAnswer {
    pub(super) fn write(&self, into: &mut Vec<u8>) {
        into.extend(self.number.to_be_bytes());
        into.extend([self.result as u8, 0, 0, 0, 0, 0, 0, 0]);
    }

    pub(super) fn parse(fields: &mut Reader<'_>) -> Result<Self, CommandError> {
        let number = fields.counter("the function's number")?;
        let result = fields.variant("the function's result")?;
        fields.skip(7)?;
        Ok(Self { number, result })
    }
}

impl Notice {
    pub(super) fn write(&self, into: &mut Vec<u8>) {
        let (kind, number) = match *self {
            Self::LunsChanged => (1, 0),
            Self::HomeLeaving => (2, 0),
            Self::ArraySlow(waits_ms) => (3, waits_ms),
        };
        into.extend([kind, 0, 0, 0]);
        into.extend(number.to_be_bytes());
    }

    pub(super) fn parse(fields: &mut Reader<'_>) -> Result<Self, CommandError> {
        let kind = fields.u8("the notice")?;
        fields.skip(3)?;
        match (kind, fields.u32("the notice's number")?) {
            (1, 0) => Ok(Self::LunsChanged),
            (2, 0) => Ok(Self::HomeLeaving),
            (3, waits_ms) => Ok(Self::ArraySlow(waits_ms)),
            (1 | 2, number) => Err(CommandError::Unknown { field: "the notice's number", value: number.into() }),
            _ => Err(CommandError::Unknown { field: "the notice", value: kind.into() }),
        }
    }
}
