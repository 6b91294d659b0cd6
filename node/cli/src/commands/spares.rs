//! The part of `cluster show` about spare servers.

use comfy_table::Table;
use twinrail_proto::grpc::v1;

use crate::output::table;
use crate::text::{NOTHING, short};

/// Maximum number of uncovered profiles in the table. `--output json` lists them all.
const MOST_LISTED: usize = 10;

pub fn coverage_fact(coverage: &v1::SpareCoverage) -> (&'static str, String) {
    let v1::SpareCoverage { available_spares, protected_profiles, server_losses_covered, .. } = coverage;
    let covered = match (protected_profiles, server_losses_covered) {
        (0, _) => "no profile uses --on-server-loss spare".to_owned(),
        (_, 0) => "NOT EVERY SERVER IS COVERED".to_owned(),
        _ if !coverage.uncovered_profiles.is_empty() => "NOT EVERY PROFILE IS COVERED".to_owned(),
        (_, 1) => "1 server loss is covered".to_owned(),
        (_, losses) => format!("{losses} server losses are covered"),
    };
    ("spares", format!("{covered} (available spares: {available_spares}, protected profiles: {protected_profiles})"))
}

pub fn uncovered_part(coverage: &v1::SpareCoverage) -> Option<(&'static str, Table)> {
    let all = &coverage.uncovered_profiles;
    let rows = all.iter().take(MOST_LISTED).map(|it| {
        vec![short(&it.profile), short(&it.server), it.problem.as_ref().map_or(NOTHING, |it| &it.text).to_owned()]
    });
    let others = (all.len() > MOST_LISTED)
        .then(|| vec![format!("and {} more", all.len() - MOST_LISTED), String::new(), "see --output json".to_owned()]);
    let headings = ["PROFILE", "SERVER", "REASON"];
    (!all.is_empty()).then(|| ("profiles that are not covered", table(&headings, rows.chain(others))))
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
