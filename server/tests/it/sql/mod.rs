//! The SQL port, against real servers. Real drivers are tested in `sql/tests/clients`.

mod access;
mod bounds;
mod client;
mod fixture;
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
        ("sql-01", "sql::transactions::write_skew_aborts_the_second_commit"),
        ("sql-02", "sql::transactions::savepoints_undo_writes_and_settings_and_revive_a_failed_block"),
        ("sql-03", "sql::access::a_role_reads_what_its_rules_open_and_learns_nothing_of_the_rest"),
        ("sql-04", "sql::reads::pushed_filters_orders_and_limits_change_no_result"),
        ("sql-05", "sql::reads::pushed_filters_orders_and_limits_change_no_result"),
        ("sql-06", "sql::transactions::statements_outside_a_block_are_retried_and_answered_once"),
    ] {
        vivarium_storage::runtime::mutation_testing::assert_killed(bug, test);
    }
}
