//! Conversions between wire types and SCSI types. Wire types stop here.

use bytes::Bytes;
use twinrail_proto::rail::command as wire;
use twinrail_proto::rail::command::CommandNumber;

use crate::scsi::{Cdb, CdbError, Command, Lun, Response, Sense, Status, TaskManagement};

pub(super) fn to_wire(number: CommandNumber, command: &Command) -> wire::Command {
    let Command { lun, cdb, attribute, data_out, data_in_length } = command;
    wire::Command {
        number,
        lun: lun.bytes(),
        cdb: cdb.padded(),
        cdb_length: cdb.bytes().len() as u8,
        attribute: *attribute,
        data_in_length: *data_in_length,
        data_out_length: data_out.len() as u32,
    }
}

pub(super) fn from_wire(command: &wire::Command, data_out: Bytes) -> Result<Command, CdbError> {
    let wire::Command { number: _, lun, cdb, cdb_length, attribute, data_in_length, data_out_length: _ } = command;
    let cdb = Cdb::new(&cdb[..usize::from(*cdb_length)])?;
    Ok(Command { lun: Lun::from_bytes(*lun), cdb, attribute: *attribute, data_out, data_in_length: *data_in_length })
}

pub(super) fn answer_to_wire(number: CommandNumber, response: &Response) -> wire::Answer {
    let Response { status, sense, data_in, residual } = response;
    let sense = sense.map(|it| it.to_descriptors()).unwrap_or_default();
    wire::Answer { number, status: status.to_u8(), residual: *residual, sense, data_in_length: data_in.len() as u32 }
}

/// None: no device server sends this (an unknown status, invalid sense data, or more data than there is `room` for).
pub(super) fn answer_from_wire(answer: &wire::Answer, data_in: Bytes, room: u32) -> Option<Response> {
    let wire::Answer { number: _, status, residual, sense, data_in_length } = answer;
    let sense = match sense.as_slice() {
        [] => None,
        bytes => Some(Sense::parse(bytes).ok()?),
    };
    let status = Status::try_from(*status).ok()?;
    (*data_in_length <= room).then_some(Response { status, sense, data_in, residual: *residual })
}

pub(super) fn function_to_wire(number: u64, request: &TaskManagement) -> wire::TaskManagement {
    wire::TaskManagement { number, lun: request.lun.bytes(), function: request.function }
}

/// The tag of an ABORT TASK is the number of the command.
pub(super) fn function_from_wire(request: &wire::TaskManagement) -> TaskManagement {
    TaskManagement { lun: Lun::from_bytes(request.lun), function: request.function }
}
