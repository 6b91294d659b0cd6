//! A command on its way through the log.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::packed;
use crate::state::Command;

/// Encoded once, by the leader that proposes it; the log, the wire and the disk of every director carry these bytes as
/// they are; decoded once, where it is applied. Copies share both.
#[derive(Clone, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Proposal {
    encoded: Bytes,
    /// At the leader, which made it from this.
    #[serde(skip)]
    command: Option<Arc<Command>>,
}

/// The bytes alone decide.
impl PartialEq for Proposal {
    fn eq(&self, other: &Self) -> bool {
        self.encoded == other.encoded
    }
}

impl Proposal {
    pub fn new(command: Command) -> Result<Self, packed::EncodeError> {
        let encoded = packed::encode(&command)?.into();
        Ok(Self { encoded, command: Some(Arc::new(command)) })
    }

    /// Fails on a command of a build too far away.
    pub fn command(&self) -> Result<Cow<'_, Command>, packed::DecodeError> {
        match &self.command {
            Some(command) => Ok(Cow::Borrowed(command)),
            None => packed::decode(&self.encoded).map(Cow::Owned),
        }
    }

    /// In bytes.
    pub fn encoded_len(&self) -> usize {
        self.encoded.len()
    }
}

/// openraft prints entries in its log lines: short, and nothing of the content.
impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "command of {} bytes", self.encoded.len())
    }
}

impl fmt::Debug for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::Operation;

    #[test]
    fn what_travels_is_what_was_proposed() {
        let operation = Operation::Found { cluster: "prod".to_owned() };
        let command = Command {
            request_id: None,
            intent: 7,
            at: 8,
            actor: "somebody".to_owned(),
            rules: 0,
            operation,
            premise: None,
        };
        let proposal = Proposal::new(command.clone()).unwrap();
        let wire = packed::encode(&proposal).unwrap();
        // A MessagePack binary with one byte of length: nothing is encoded twice.
        assert_eq!(wire.len(), proposal.encoded_len() + 2);
        let received: Proposal = packed::decode(&wire).unwrap();
        assert!(received.command.is_none());
        assert_eq!(*received.command().unwrap(), command);
        assert_eq!(received, proposal);
    }

    #[test]
    fn octets_that_are_no_command_are_an_error_and_no_panic() {
        let proposal = Proposal { encoded: Bytes::from_static(b"\xc1what"), command: None };
        assert!(proposal.command().is_err());
    }
}
