//! The memory that the director holds for the agent, and its limit.

use bytes::Bytes;
use twinrail_proto::rail::command::{Body, Credits};

use super::Target;

impl Target {
    /// How many commands are held for the agent, and with how many bytes.
    pub fn held(&self) -> (usize, u64) {
        self.executions.held()
    }

    /// While the director has no memory left, one command at a time is taken: with none the agent could wait for others for ever.
    pub fn set_crowded(&mut self, crowded: bool) {
        self.crowded = crowded;
    }

    /// The agent's share of the director's memory is another from now on. Panics below [`Credits::LEAST`].
    pub fn set_credits(&mut self, credits: Credits) {
        let least = Credits::LEAST;
        assert!(
            credits.commands >= least.commands && credits.bytes >= least.bytes,
            "the memory limit is too low for one command"
        );
        self.config.credits = credits;
        self.granted.commands = self.granted.commands.max(credits.commands);
        self.granted.bytes = self.granted.bytes.max(credits.bytes);
        self.send(Body::Credit(credits), Bytes::new());
    }
}
