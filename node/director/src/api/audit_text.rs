//! Plain wording for the summaries of the audit trail.
//!
//! The stored summaries are part of the state hash, so they cannot change; the API rewords them in its responses. Only
//! summaries that an operator cannot understand are reworded, because clients may search for the others.

/// Each stored summary, with the text that the API returns.
const REWORDED: [(&str, &str); 3] = [
    (
        "rest identities of adapters that nobody knows",
        "quarantine MACs and WWNs that servers use but the cluster has no record of",
    ),
    (
        "outrun cluster another branch that servers have followed",
        "raise the revision and epochs above those of an abandoned restore or recovery",
    ),
    ("correct the time", "reset the cluster's time after a leader's clock ran ahead"),
];

pub(super) fn reword(summary: &str) -> &str {
    REWORDED.iter().find(|(stored, _)| *stored == summary).map_or(summary, |(_, shown)| shown)
}

#[cfg(test)]
mod tests {
    use twinrail_proto::domain::{AdapterId, Revision};
    use twinrail_raft_store::state::{Command, Former, Operation, State};

    use super::*;

    #[test]
    fn stored_summaries_keep_their_text_and_are_reworded_for_clients() {
        let former = Former { adapter: "profiles/web-1/vnics/eth0".into(), id: AdapterId(1), node: false, san: None };
        let operations = [
            Operation::Found { cluster: "lab".to_owned() },
            Operation::Rest { macs: vec![("02:00:00:00:00:01".parse().unwrap(), former)], wwns: Vec::new() },
            Operation::CorrectTime,
        ];
        let mut state = State::default();
        for (revision, operation) in (1..).map(Revision).zip(operations) {
            let command = Command {
                request_id: None,
                at: 1,
                actor: "test".to_owned(),
                intent: 0,
                rules: 0,
                operation,
                premise: None,
            };
            state.apply(revision, &command).unwrap();
        }
        let stored: Vec<&str> = state.audit().map(|entry| entry.summary.as_str()).collect();
        assert_eq!(stored, ["found cluster lab", "rest identities of adapters that nobody knows", "correct the time"]);
        let shown: Vec<&str> = stored.into_iter().map(reword).collect();
        let expected = [
            "found cluster lab",
            "quarantine MACs and WWNs that servers use but the cluster has no record of",
            "reset the cluster's time after a leader's clock ran ahead",
        ];
        assert_eq!(shown, expected);
    }
}
