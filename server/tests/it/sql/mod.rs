//! The SQL port, against real servers. Real drivers are tested in `sql/tests/clients`.

mod access;
mod activity;
mod advisory_locks;
mod blocks;
mod bounds;
mod catalog_deltas;
mod changed_rows;
pub mod client;
mod constraints;
mod databases;
mod declarations;
mod dialect;
mod encrypted_copies;
mod enum_texts;
mod false_conflicts;
pub mod fixture;
mod keys;
mod memory_figure;
mod migrations;
mod newer_rows;
mod online_migrations;
mod places;
mod points;
mod protections;
mod protocol;
mod reads;
mod reports;
mod row_locks;
mod schema_transactions;
mod schemas;
mod search;
mod sessions;
mod settings;
mod shown_keys;
mod sign_in;
mod tool_statements;
mod transactions;
mod undrop;
pub mod values;
mod vector_indexes;
mod vectors;
mod whole_tables;
mod write_statements;
mod writes;

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    for (bug, test) in [
        ("sql-block-forgets-earlier-reads", "sql::transactions::write_skew_aborts_the_second_commit"),
        (
            "savepoint-rollback-keeps-writes",
            "sql::transactions::savepoints_undo_writes_and_settings_and_revive_a_failed_block",
        ),
        ("transaction-migrates-without-its-range", "sql::schema_transactions::no_concurrent_write_escapes_a_migration"),
        ("block-outlives-a-restart", "sql::declarations::statements_have_the_answers_of_postgresql"),
        (
            "advisory-lock-is-stolen",
            "sql::advisory_locks::a_lock_excludes_other_sessions_until_it_is_released_as_often_as_it_was_taken",
        ),
        (
            "field-read-omits-rules",
            "sql::access::a_block_conflicts_with_a_change_of_a_field_that_only_its_rule_has_read",
        ),
        ("sql-scan-ignores-rules", "sql::access::a_role_reads_what_its_rules_open_and_learns_nothing_of_the_rest"),
        (
            "rollback-forgets-deferred-references",
            "sql::constraints::no_commit_leaves_a_deferred_reference_without_its_row",
        ),
        ("session-keeps-its-schema", "sql::points::a_prepared_statement_follows_its_schema_and_its_search_path"),
        (
            "sql-session-outlives-its-key",
            "sql::sessions::sessions_have_quotas_leave_room_for_admins_and_end_with_their_key",
        ),
    ] {
        vivarium_storage::runtime::mutation_testing::assert_killed(bug, test);
    }
}
