//! Each bug that is planted in the access rules makes a named test fail. `acc-27` needs a partition: the simulator detects it.
//!
//! To see one fail: `PLANTED_BUG=acc-01 make test EXE=database T=access::reads`.

use crate::fixtures::planted_bugs::killed_by;

killed_by! {
    in "access::";
    acc_01: "reads::lookups_do_not_find_hidden_records",
    acc_02: "reads::relations_to_hidden_records_are_null",
    acc_03: "reads::lists_omit_hidden_records",
    acc_04: "reads::counts_and_pages_skip_hidden_records",
    acc_05: "reads::aggregates_and_groups_skip_hidden_records",
    acc_06: "reads::quantifiers_range_over_visible_relatives",
    acc_07: "reads::relation_counts_skip_hidden_records",
    acc_08: "reads::a_semi_join_applies_the_rule_of_the_other_collection",
    acc_09: "reads::a_hidden_relative_sorts_as_null",
    acc_10: "fields::no_argument_can_depend_on_a_protected_field",
    acc_11: "fields::a_conditional_field_is_null_on_other_records",
    acc_12: "writes::payloads_show_readable_records_only",
    acc_13: "writes::bulk_writes_match_writable_records_only",
    acc_14: "writes::an_update_neither_gives_a_record_away_nor_takes_one",
    acc_15: "writes::nested_writes_need_the_rules_of_the_records_they_write",
    acc_16: "writes::a_hidden_record_cannot_be_referenced",
    acc_17: "writes::a_link_needs_a_rule_at_both_ends",
    acc_18: "writes::set_and_delete_many_leave_hidden_relatives",
    acc_19: "writes::an_upsert_that_meets_a_hidden_record_violates_its_key",
    acc_20: "writes::constraint_errors_do_not_quote_closed_fields",
    acc_21: "writes::a_restricted_delete_names_visible_records_only",
    acc_22: "requests::an_idempotency_key_replays_only_for_its_caller",
    acc_23: "requests::a_cursor_reads_only_the_snapshot_that_its_caller_was_given",
    acc_24: "requests::plans_warnings_and_timings_need_diagnostics",
    acc_25: "role_api::closed_names_appear_in_no_schema_and_no_hint",
    acc_26: "requests::a_cached_plan_serves_only_the_roles_it_was_made_for",
    acc_28: "callers::a_missing_value_makes_the_whole_rule_false",
}
