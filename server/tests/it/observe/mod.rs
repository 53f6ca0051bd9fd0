//! What an operator sees and can do: the slow log, running operations, metrics and alerts.

mod alerts;
mod background;
mod memory;
mod prometheus;
mod running;
pub mod slow_log;

use vivarium_storage::runtime::mutation_testing::assert_killed;

#[test]
#[ignore = "make planted"]
fn the_planted_bugs_are_detected() {
    for (bug, test) in [
        ("slow-log-keeps-literals", "observe::slow_log::a_line_names_its_operation_and_no_value"),
        ("operations-of-all-databases", "observe::running::an_admin_sees_and_cancels_only_its_own_database"),
        ("cancel-abandons-commit", "observe::running::a_commit_in_flight_is_completed_and_reported"),
    ] {
        assert_killed(bug, test);
    }
}

#[test]
#[ignore = "make long"]
#[cfg(debug_assertions)]
fn long_the_planted_bug_of_a_departed_client_is_detected() {
    assert_killed("query-outlives-its-client", "observe::running::http_operations_end_when_cancelled_or_abandoned");
}

#[test]
#[ignore = "make long"]
#[cfg(debug_assertions)]
fn long_the_planted_bug_of_a_terminate_is_detected() {
    assert_killed(
        "sql-terminate-is-not-noticed",
        "observe::running::sql_statements_end_at_a_terminate_or_a_close_notify",
    );
}
