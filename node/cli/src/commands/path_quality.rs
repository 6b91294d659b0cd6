//! The quality of a rail path, in words.

use twinrail_proto::domain::Grade;
use twinrail_proto::grpc::convert::read_path_grades;
use twinrail_proto::grpc::v1::PathQuality;

use crate::text::NOTHING;

/// The state of a path that is up.
pub fn state(quality: Option<&PathQuality>) -> String {
    let grades = quality.map(read_path_grades).unwrap_or_default();
    let blocked = grades.ports().into_iter().filter(|(_, _, grade)| grade.is_fault());
    let blocked: Vec<String> = blocked.map(|(_, number, _)| number.to_string()).collect();
    match grades.worst() {
        Grade::Good => "up".to_owned(),
        Grade::Recovering => "recovering".to_owned(),
        _ if grades.link.is_fault() => "DEGRADED".to_owned(),
        _ => format!("BLOCKED ({})", blocked.join(", ")),
    }
}

pub fn loss(quality: Option<&PathQuality>) -> String {
    let Some(quality) = quality else { return NOTHING.to_owned() };
    format!("{:.1} / {:.1} %", 100.0 * quality.receive_loss, 100.0 * quality.send_loss)
}
