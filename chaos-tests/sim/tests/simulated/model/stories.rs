//! Counter-examples that the checker found, each with one rule switched off. Replayed without the rule, each must end
//! as before; with the rule, it must do no harm.

use twinrail_harness::Named;
use twinrail_sim::model::rules::Rule;
use twinrail_sim::model::scopes::Proof;
use twinrail_sim::model::story::Ending;

fn tells(rule: &str, story: &str) {
    let rule: Rule = rule.parse().unwrap();
    let proof = Proof::of(rule);
    let without = proof.replay(true, story);
    let whole = Ending { impossible: Vec::new(), broken: Some(proof.property.name()) };
    assert!(without.contains(&whole), "without {rule}: {without:#?}");
    for ending in proof.replay(false, story) {
        assert_eq!(ending.broken, None, "with {rule} in force: {ending:#?}");
    }
}

macro_rules! stories {
    ($($test:ident $rule:literal,)*) => {
        $(
            #[test]
            fn $test() {
                tells($rule, include_str!(concat!("stories/", $rule, ".txt")));
            }
        )*

        #[test]
        fn every_rule_has_its_story() {
            let told = [$($rule),*];
            let untold: Vec<&Rule> = Rule::ALL.iter().filter(|it| !told.contains(&it.name())).collect();
            assert!(untold.is_empty(), "{untold:?}");
        }
    };
}

stories! {
    a_home_that_changes_without_an_epoch_is_two "new-epoch",
    a_server_that_takes_every_epoch_hears_its_former_home "server-checks-epoch",
    an_agent_that_follows_the_last_word_goes_back "agent-keeps-order",
    a_home_that_passes_every_epoch_passes_what_it_was_given_two_homes_ago "director-checks-epoch",
    an_agent_that_switches_anywhere_speaks_to_a_stranger "listed-successors",
    a_candidate_that_goes_back_passes_an_epoch_that_is_over "no-way-back",
    an_agent_that_forgets_the_commit_after_its_switch_goes_back "ahead-remembered",
    a_standby_without_an_entry_carries_through_a_release "commit-before-carrying",
    a_word_that_outlives_its_server_gives_the_next_one_an_old_epoch "following-ends",
    a_home_that_missed_the_switch_does_not_win_the_lan_back "choice-number",
    a_standby_without_a_lease_speaks_for_the_former_server "standby-lease",
    a_lease_that_outlives_its_process_covers_old_tables "start-ends-lease",
    a_release_that_waits_for_the_home_alone_leaves_a_standby "release-waits-for-all",
    a_director_without_a_lease_speaks_for_a_server_that_has_lost_the_profile "lease",
    a_release_that_does_not_wait_leaves_two_servers "release-wait",
    a_release_that_waits_for_the_dead_never_ends "release-ends",
    a_switch_without_a_release_leaves_two_servers "switch-releases",
    a_stale_request_takes_the_profile_from_a_running_guest "current-request",
    a_target_that_is_served_sends_before_the_switch "target-unserved",
    a_director_that_comes_back_acts_on_what_it_knew "catch-up",
    a_session_that_lives_on_lets_a_late_command_pass "same-session",
    a_hung_home_without_a_gate_sends_a_late_write "lease-gate",
    a_login_alone_leaves_a_late_write "fence",
    a_reset_that_is_not_waited_for_leaves_a_late_write "reset-answer",
    a_former_home_admits_after_its_login "confirmation",
    a_round_from_before_the_login_confirms_nothing "confirmation-after-login",
    a_command_of_the_session_before_comes_late "command-instance",
    an_initiator_that_starts_again_is_overtaken_by_its_own_past "one-initiator",
    a_lease_that_counts_from_its_grant_is_too_long "lease-from-asking",
    a_wait_without_a_margin_is_too_short "drift-margin",
    a_new_leader_that_does_not_wait_knows_nothing_of_former_grants "election-wait",
    a_leader_that_is_none_any_more_grants "quorum-round",
    a_release_that_ignores_the_grace_leaves_two_servers "grace-wait",
    a_fence_before_the_attach_leaves_a_late_write "login-after-attach",
    a_restarted_director_with_a_grace_serves_the_old_server "lease-after-start",
    a_server_that_was_confirmed_off_returns_through_the_grace "lease-after-boot",
    a_stand_in_that_only_waits_leaves_the_home_logged_in "stand-in-ends-session",
    a_return_without_a_fence_leaves_a_late_write "fence-each-stay",
}
