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
mod write_statements;
mod writes;

#[test]
#[ignore = "make planted"]
fn planted_bugs_are_detected() {
    for (bug, test) in [
        ("sql-block-forgets-earlier-reads", "sql::transactions::write_skew_aborts_the_second_commit"),
        (
            "savepoint-rollback-keeps-writes",
            "sql::transactions::savepoints_undo_writes_and_settings_and_revive_a_failed_block",
        ),
        ("transaction-migrates-without-its-range", "sql::schema_transactions::no_concurrent_write_escapes_a_migration"),
        (
            "transaction-forgets-its-migrations",
            "sql::schema_transactions::history_is_shown_in_the_schema_that_a_transaction_has_made",
        ),
        (
            "held-entries-keep-their-index-ids",
            "sql::online_migrations::a_migration_beside_a_writer_commits_with_the_rows_of_its_other_tables",
        ),
        (
            "held-writes-are-not-validated",
            "sql::online_migrations::a_migration_that_fails_online_leaves_no_row_of_the_tool",
        ),
        (
            "unmigrated-records-are-read",
            "sql::online_migrations::a_table_that_is_too_large_for_one_commit_is_changed_with_the_row_of_the_tool",
        ),
        ("column-type-not-enforced", "sql::declarations::graphql_obeys_the_types_and_gets_the_defaults"),
        ("stale-spelling-is-shown", "sql::values::an_export_and_an_undrop_keep_spellings_and_both_kinds_of_null"),
        ("conflict-target-ignores-its-predicate", "sql::dialect::what_would_differ_from_postgresql_is_refused"),
        ("nearest-forgets-nulls", "sql::vectors::a_sort_by_distance_returns_the_rows_of_a_whole_sort"),
        ("nearest-rest-counts-as-ordered", "sql::vectors::rows_beyond_the_rounds_are_sorted"),
        ("block-outlives-a-restart", "sql::declarations::statements_have_the_answers_of_postgresql"),
        (
            "advisory-lock-is-stolen",
            "sql::advisory_locks::a_lock_excludes_other_sessions_until_it_is_released_as_often_as_it_was_taken",
        ),
        ("sql-scan-ignores-rules", "sql::access::a_role_reads_what_its_rules_open_and_learns_nothing_of_the_rest"),
        ("edit-serves-the-next-record", "sql::writes::each_row_of_a_bulk_update_gets_its_own_values"),
        ("key-change-ignores-references", "sql::constraints::what_sql_declares_holds_in_graphql"),
        ("dangling-key-becomes-null", "sql::constraints::a_foreign_key_over_rows_keeps_every_value"),
        (
            "rollback-forgets-deferred-references",
            "sql::constraints::no_commit_leaves_a_deferred_reference_without_its_row",
        ),
        ("pushed-order-puts-nulls-first", "sql::reads::pushed_filters_orders_and_limits_change_no_result"),
        ("partial-pushdown-counts-as-exact", "sql::reads::pushed_filters_orders_and_limits_change_no_result"),
        ("summary-ignores-spellings", "sql::reads::pushed_aggregates_change_no_result"),
        ("segment-not-in-read-set", "sql::reads::a_sum_from_columns_conflicts_with_a_write_to_its_table"),
        ("join-keys-scan-the-table", "sql::reads::joins_read_by_index_and_know_the_size_of_each_table"),
        ("keys-share-their-first-values", "sql::keys::lookups_by_several_columns_change_no_result"),
        ("piece-ends-its-range", "sql::keys::lookups_by_several_columns_change_no_result"),
        ("write-skips-referenced-columns", "sql::points::statements_by_a_key_do_what_they_do_by_a_scan"),
        ("session-keeps-its-schema", "sql::points::a_prepared_statement_follows_its_schema_and_its_search_path"),
        (
            "subquery-reads-writes-of-its-statement",
            "sql::write_statements::subqueries_read_the_tables_as_they_were_before_their_statement",
        ),
        ("transaction-keeps-its-search-path", "sql::schemas::tables_of_one_name_stay_apart_in_sql_and_in_graphql"),
        ("sql-retry-repeats-output", "sql::transactions::statements_outside_a_block_are_retried_and_answered_once"),
        ("memory-budget-never-refuses", "sql::sessions::what_sessions_hold_counts_in_one_budget"),
        (
            "old-transactions-keep-any-memory",
            "sql::bounds::the_oldest_transactions_end_when_open_ones_keep_too_many_memtables",
        ),
        ("slow-reader-keeps-its-slots", "sql::sessions::a_client_that_does_not_read_holds_no_slot_and_loses_no_row"),
        (
            "sql-session-outlives-its-key",
            "sql::sessions::sessions_have_quotas_leave_room_for_admins_and_end_with_their_key",
        ),
    ] {
        vivarium_storage::runtime::mutation_testing::assert_killed(bug, test);
    }
}
