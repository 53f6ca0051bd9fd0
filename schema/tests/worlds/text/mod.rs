//! Conditions on texts, with and without their indexes, against the oracle. Every answer is compared for an admin and
//! for a user, who reads only open posts, and not their `secret`.

mod families;
mod matches;
mod posts;
mod ranking;
mod trigrams;

use vivarium_storage::runtime::mutation_testing::assert_killed;

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_killed() {
    for (bug, test) in [
        ("text-index-is-not-rechecked", "trigrams::patterns_find_what_the_oracle_finds"),
        ("length-class-leaves-old-entries", "matches::entries_follow_their_records"),
        ("family-counts-its-first-collection", "families::several_collections_rank_as_one"),
        ("phrase-is-not-rechecked", "ranking::scores_are_those_of_the_oracle"),
        ("score-counts-hidden-records", "ranking::what_is_hidden_changes_no_answer"),
        ("hidden-word-suppresses-correction", "ranking::what_is_hidden_changes_no_answer"),
        ("closed-field-is-searched", "ranking::what_is_hidden_changes_no_answer"),
    ] {
        assert_killed(bug, &format!("text::{test}"));
    }
}
