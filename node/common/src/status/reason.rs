//! Problems with their reason codes.

use twinrail_proto::grpc::v1::{Problem, Reason};

pub fn problem(reason: Reason, text: impl Into<String>) -> Problem {
    Problem { reason: reason.into(), text: text.into() }
}

/// The reason for a text that another machine reported. A later release may
/// send unknown codes.
pub fn reason_of(code: i32, text: &str) -> Reason {
    match Reason::try_from(code).unwrap_or_default() {
        Reason::Unspecified if !text.is_empty() => Reason::Unknown,
        reason => reason,
    }
}

/// `reason` if the text describes a problem.
pub fn reason_if(reason: Reason, text: &str) -> i32 {
    if text.is_empty() { Reason::Unspecified } else { reason }.into()
}

pub fn texts(problems: &[Problem]) -> Vec<String> {
    problems.iter().map(|it| it.text.clone()).collect()
}
