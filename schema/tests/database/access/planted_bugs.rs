//! Each bug that is planted in the access rules makes a named test fail.
//! `isolated-node-ignores-revocation` needs a partition: the simulator detects it.
//!
//! To see one fail:
//! `PLANTED_BUG=lookup-finds-hidden-record make test EXE=database T=access::reads`.

use crate::fixtures::planted_bugs::killed_by;

killed_by! {
    in "access::";
    lookup_finds_hidden_record: "reads::lookups_do_not_find_hidden_records",
    reference_shows_hidden_record: "reads::relations_to_hidden_records_are_null",
    scan_returns_hidden_records: "reads::lists_omit_hidden_records",
    page_plan_ignores_rules: "reads::counts_and_pages_skip_hidden_records",
    aggregate_plan_ignores_rules: "reads::aggregates_and_groups_skip_hidden_records",
    quantifier_sees_hidden_relatives: "reads::quantifiers_range_over_visible_relatives",
    relation_count_includes_hidden: "reads::relation_counts_skip_hidden_records",
    semi_join_ignores_rules: "reads::a_semi_join_applies_the_rule_of_the_other_collection",
    sort_reads_hidden_relative: "reads::a_hidden_relative_sorts_as_null",
    masked_field_is_filterable: "fields::no_argument_can_depend_on_a_protected_field",
    field_masks_not_applied: "fields::a_conditional_field_is_null_on_other_records",
    payload_shows_hidden_records: "writes::payloads_show_readable_records_only",
    bulk_write_matches_unwritable: "writes::bulk_writes_match_writable_records_only",
    update_result_not_authorized: "writes::an_update_neither_gives_a_record_away_nor_takes_one",
    nested_write_not_authorized: "writes::nested_writes_need_the_rules_of_the_records_they_write",
    hidden_record_can_be_referenced: "writes::a_hidden_record_cannot_be_referenced",
    link_change_not_authorized: "writes::a_link_needs_a_rule_at_both_ends",
    type_rule_overrides_link_rule: "links::the_conditions_of_a_field_hold_although_the_type_has_link",
    nested_create_skips_link_rule: "links::a_record_that_is_created_through_a_link_must_match_its_rule",
    set_unlinks_hidden_relatives: "writes::set_and_delete_many_leave_hidden_relatives",
    upsert_matches_hidden_record: "writes::an_upsert_that_meets_a_hidden_record_violates_its_key",
    violation_quotes_hidden_fields: "writes::constraint_errors_do_not_quote_closed_fields",
    delete_error_names_hidden_records: "writes::a_restricted_delete_names_visible_records_only",
    idempotency_key_shared_by_callers: "requests::an_idempotency_key_replays_only_for_its_caller",
    forged_cursor_accepted: "requests::a_cursor_reads_only_the_snapshot_that_its_caller_was_given",
    diagnostics_shown_to_everyone: "requests::plans_warnings_and_timings_need_diagnostics",
    role_api_lists_hidden_collections: "role_api::closed_names_appear_in_no_schema_and_no_hint",
    plan_cache_shared_by_roles: "requests::a_cached_plan_serves_only_the_roles_it_was_made_for",
    why_is_sent_to_users: "why::only_an_admin_who_views_as_the_caller_gets_the_values",
    missing_rule_value_grants_access: "callers::a_missing_value_makes_the_whole_rule_false",
}
