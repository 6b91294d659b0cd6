//! The quorum grace in the output of `show`.

use twinrail_proto::domain::QuorumGrace;
use twinrail_proto::grpc::v1;

use crate::text::{NOTHING, rough, short, span};

const MOST_NAMED: usize = 5;

pub fn setting_fact(grace: prost_types::Duration) -> (&'static str, String) {
    let grace = span(Some(&grace)).and_then(|grace| QuorumGrace::try_from(grace).ok());
    ("quorum grace", grace.map_or_else(|| NOTHING.to_owned(), |grace| grace.to_string()))
}

/// What the loss of the quorum would stop, or has stopped. There is no line if no profile is deployed.
pub fn status_fact(status: &v1::GraceStatus, answered_by: &str) -> Option<(&'static str, String)> {
    let v1::GraceStatus { quorum_lost, continuing, stopping, stopping_profiles, remaining } = status;
    let remaining = span(remaining.as_ref()).map(rough).unwrap_or_default();
    let mut names: Vec<String> = stopping_profiles.iter().take(MOST_NAMED).map(|name| short(name)).collect();
    if *stopping as usize > names.len() {
        names.push("...".to_owned());
    }
    let names = names.join(", ");
    let (label, continues, stops) = if *quorum_lost {
        let director = short(answered_by);
        let continues = format!("{director} serves {} for at least {remaining} more", profiles(*continuing));
        ("NO QUORUM", continues, format!("{director} cannot serve {}: {names}", profiles(*stopping)))
    } else {
        let continues = format!("{} would continue for at least {remaining}", profiles(*continuing));
        ("without quorum", continues, format!("{} would stop: {names}", profiles(*stopping)))
    };
    let parts: Vec<String> =
        [(*continuing > 0).then_some(continues), (*stopping > 0).then_some(stops)].into_iter().flatten().collect();
    (!parts.is_empty()).then(|| (label, parts.join("; ")))
}

pub fn confirmation_fact(confirmed_off: bool) -> Option<(&'static str, String)> {
    confirmed_off.then(|| ("power", "confirmed off by an operator".to_owned()))
}

fn profiles(count: u32) -> String {
    if count == 1 { "1 profile".to_owned() } else { format!("{count} profiles") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_names_what_stops() {
        let mut status = v1::GraceStatus::default();
        assert_eq!(status_fact(&status, "directors/d1"), None);
        status.stopping = 2;
        status.stopping_profiles = vec!["profiles/db".to_owned()];
        assert_eq!(status_fact(&status, "directors/d1").unwrap().1, "2 profiles would stop: db, ...");
        let remaining = Some(prost_types::Duration { seconds: 30, nanos: 0 });
        let lost = v1::GraceStatus { quorum_lost: true, continuing: 1, stopping: 1, remaining, ..status };
        let text = "d1 serves 1 profile for at least 30s more; d1 cannot serve 1 profile: db";
        assert_eq!(status_fact(&lost, "directors/d1"), Some(("NO QUORUM", text.to_owned())));
    }
}
