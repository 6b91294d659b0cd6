//! Log filters that were written for 0.4 or earlier, when the director and the agent were modules of one crate.

/// The modules of that crate that logged, and their paths today.
const MOVED: [(&str, &str); 8] = [
    ("twinrail::agent", "twinrail_agent"),
    ("twinrail::api", "twinrail_director::api"),
    ("twinrail::director", "twinrail_director"),
    ("twinrail::config", "twinrail_common::config"),
    ("twinrail::link", "twinrail_common::link"),
    ("twinrail::metrics", "twinrail_common::telemetry::metrics"),
    ("twinrail::problems", "twinrail_common::telemetry::problem_log"),
    ("twinrail::systemd", "twinrail_common::process::systemd"),
];

/// The target `twinrail` needs no translation, because targets match by prefix.
pub fn translate(filter: &str) -> String {
    MOVED.iter().fold(filter.to_owned(), |filter, (old, new)| filter.replace(old, new))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_moved_modules_are_translated() {
        assert_eq!(
            translate("warn,twinrail::director::raft=debug,twinrail::link=off"),
            "warn,twinrail_director::raft=debug,twinrail_common::link=off"
        );
        let current = "twinrail=debug,twinrail_datapath::director=trace,twinrail_agent=info";
        assert_eq!(translate(current), current);
    }
}
