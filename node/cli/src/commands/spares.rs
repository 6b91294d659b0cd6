//! The part of `cluster show` about spare servers.

use twinrail_proto::grpc::v1;

pub fn coverage_fact(coverage: &v1::SpareCoverage) -> (&'static str, String) {
    let v1::SpareCoverage { available_spares, protected_profiles, server_losses_covered, shared_spares, .. } = coverage;
    let covered = match (protected_profiles, server_losses_covered) {
        (0, _) => "no profile uses --on-server-loss spare".to_owned(),
        (_, 0) => "NOT EVERY SERVER IS COVERED".to_owned(),
        _ if !coverage.uncovered_profiles.is_empty() => "NOT EVERY PROFILE IS COVERED".to_owned(),
        (_, 1) => "1 server loss is covered".to_owned(),
        (_, losses) => format!("{losses} server losses are covered"),
    };
    let shared = if *shared_spares > 0 { format!(", shared spares: {shared_spares}") } else { String::new() };
    (
        "spares",
        format!("{covered} (available spares: {available_spares}{shared}, protected profiles: {protected_profiles})"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_withheld_takeover_is_not_shown_as_covered() {
        let mut coverage = v1::SpareCoverage { protected_profiles: 2, server_losses_covered: 1, ..Default::default() };
        assert!(coverage_fact(&coverage).1.starts_with("1 server loss is covered"));
        coverage.uncovered_profiles.push(v1::UncoveredProfile::default());
        assert!(coverage_fact(&coverage).1.starts_with("NOT EVERY PROFILE IS COVERED"));
    }
}
