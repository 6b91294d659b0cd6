//! Judges the rules of an access list without any traffic.

use twinrail_proto::domain::{AccessRule, Direction, PortRange};

/// The ports from which Linux and Windows open connections.
const EPHEMERAL: PortRange = PortRange { first: 32_768, last: u16::MAX };

/// False if the change only adds `allow` rules or removes `deny` rules.
pub fn may_drop_more(before: &[AccessRule], after: &[AccessRule]) -> bool {
    let kept = before.iter().filter(|rule| rule.allows || after.contains(rule));
    kept.ne(after.iter().filter(|rule| !rule.allows || before.contains(rule)))
}

/// The `allow` rules whose packets can get no reply.
pub fn unanswered(rules: &[AccessRule]) -> impl Iterator<Item = &AccessRule> {
    let has_replies = |request: &AccessRule| {
        let opposite = rules.iter().filter(|rule| rule.direction != request.direction);
        let mut reachable = opposite.take_while(|rule| !denies_all_replies(rule, request));
        reachable.any(|rule| rule.allows && matches_some_reply(rule, request))
    };
    rules.iter().filter(move |rule| rule.allows && !rule.established && !has_replies(rule))
}

/// Whether the list lets the vNIC send, but drops the ICMP errors that path MTU discovery needs (RFC 4890, 4.3.1).
pub fn drops_icmp_errors(rules: &[AccessRule]) -> bool {
    // A router's address is unknown, so a rule for some addresses decides nothing.
    let decides = |rule: &&AccessRule| {
        rule.direction == Direction::In
            && rule.protocol.is_none_or(|protocol| protocol == AccessRule::ICMP)
            && (rule.allows || rule.remote.is_none())
    };
    rules.iter().any(|rule| rule.allows && rule.direction == Direction::Out)
        && !rules.iter().find(decides).is_some_and(|rule| rule.allows)
}

fn denies_all_replies(rule: &AccessRule, request: &AccessRule) -> bool {
    !rule.allows
        && !rule.has_ports()
        && !rule.is_for_icmp_errors()
        && rule.protocol.is_none_or(|protocol| request.protocol == Some(protocol))
        && rule.remote.is_none_or(|denied| request.remote.is_some_and(|remote| denied.contains(remote)))
}

fn matches_some_reply(rule: &AccessRule, request: &AccessRule) -> bool {
    let unnamed = if request.has_ports() { EPHEMERAL } else { PortRange::ALL };
    let overlap = |of_rule: Option<PortRange>, of_request: Option<PortRange>| {
        let of_request = of_request.unwrap_or(unnamed);
        of_rule.is_none_or(|range| range.first <= of_request.last && of_request.first <= range.last)
    };
    rule.protocol.zip(request.protocol).is_none_or(|(one, other)| one == other)
        && rule.remote.zip(request.remote).is_none_or(|(one, other)| one.contains(other) || other.contains(one))
        && overlap(rule.source_port, request.port)
        // Some protocols use fixed ports at both ends, as DHCP does.
        && (request.protocol == Some(AccessRule::UDP) || overlap(rule.port, request.source_port))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(text: &str) -> Vec<AccessRule> {
        text.split(',').map(|rule| rule.parse().unwrap()).collect()
    }

    #[test]
    fn replies_need_a_rule_that_they_reach() {
        for (list, expected) in [
            ("allow in tcp port 443", 1),
            ("allow in tcp port 443, allow out", 0),
            ("allow in tcp port 443, allow out tcp source-port 443 established", 0),
            ("allow in tcp port 443, allow out tcp source-port 80 established", 1),
            ("allow in tcp port 443, allow out tcp port 443", 2),
            ("allow in tcp port 443, deny out tcp, allow out", 1),
            ("allow in from 10.0.0.0/8, allow out to 192.168.0.0/16", 2),
            ("allow out udp port 53, allow in udp source-port 53", 0),
            ("allow out udp port 67, allow in udp port 68", 0),
            ("allow out udp port 53, allow in tcp established", 1),
        ] {
            assert_eq!(unanswered(&rules(list)).count(), expected, "{list}");
        }
    }

    #[test]
    fn a_list_that_sends_needs_icmp_errors() {
        for (list, expected) in [
            ("allow in tcp, allow out", true),
            ("allow in tcp, allow out, allow in icmp-errors", false),
            ("allow out, deny in from 10.0.0.1, allow in", false),
            ("allow out, deny in icmp, allow in", true),
            ("allow in udp", false),
        ] {
            assert_eq!(drops_icmp_errors(&rules(list)), expected, "{list}");
        }
    }

    #[test]
    fn only_a_change_that_can_drop_more_is_a_disruption() {
        let before = rules("allow in tcp, deny in from 10.0.0.1, allow in");
        for (after, expected) in [
            ("allow in tcp, allow out, deny in from 10.0.0.1, allow in", false),
            ("allow in tcp, allow in", false),
            ("allow in tcp, deny in from 10.0.0.1", true),
            ("deny in from 10.0.0.1, allow in tcp, allow in", true),
            ("deny in udp, allow in tcp, deny in from 10.0.0.1, allow in", true),
        ] {
            assert_eq!(may_drop_more(&before, &rules(after)), expected, "{after}");
        }
    }
}
