//! The SQL port, against real servers. Real drivers are tested in `sql/tests/clients`.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod access;
#[allow(dead_code, reason = "these tests use a part of it")]
#[path = "../auth/app.rs"]
mod app;
mod bounds;
mod client;
mod fixture;
#[path = "../harness/mod.rs"]
mod harness;
mod migrations;
mod protocol;
mod reads;
mod sign_in;
mod transactions;
mod writes;

#[test]
#[cfg_attr(not(debug_assertions), ignore = "bugs are planted in debug builds only")]
fn planted_bugs_are_detected() {
    for (bug, test) in [
        ("sql-01", "transactions::write_skew_aborts_the_second_commit"),
        ("sql-02", "transactions::savepoints_undo_writes_and_settings_and_revive_a_failed_block"),
        ("sql-03", "access::a_role_reads_what_its_rules_open_and_learns_nothing_of_the_rest"),
        ("sql-04", "reads::pushed_filters_orders_and_limits_change_no_result"),
        ("sql-05", "reads::pushed_filters_orders_and_limits_change_no_result"),
        ("sql-06", "transactions::statements_outside_a_block_are_retried_and_answered_once"),
    ] {
        vivarium_storage::runtime::mutation_testing::assert_killed(bug, test);
    }
}
