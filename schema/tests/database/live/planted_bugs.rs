//! Each of these bugs in subscriptions, buckets and the past makes a named test fail.
//! Those that depend on timing are left to the simulator.

use crate::fixtures::planted_bugs::killed_by;

killed_by! {
    in "";
    subscriber_keeps_initial_rights: "live::access::a_subscriber_loses_what_its_rights_no_longer_cover",
    past_read_ignores_history_rules: "history::access::the_past_needs_history_of_the_old_and_the_newest_version",
    live_result_shared_across_rights: "live::access::only_callers_with_equal_rights_share_a_result",
    watched_rights_outlive_credential: "live::access::the_watch_of_a_connection_lets_no_result_pass_after_its_credential_has_ended",
    watched_rights_ignore_writes: "live::access::the_watch_of_a_connection_lets_no_result_pass_after_its_credential_has_ended",
    feed_skips_commit_after_token: "live::streams::a_backlog_comes_in_bounded_messages_of_whole_commits",
    feed_repeats_commit_of_token: "live::streams::every_token_resumes_with_exactly_the_later_changes",
    feed_omits_record_leaving_filter: "live::streams::relations_are_read_at_the_version_of_each_state",
    feed_reads_old_state_at_commit: "live::streams::relations_are_read_at_the_version_of_each_state",
    empty_message_overshoots_token: "live::streams::a_backlog_comes_in_bounded_messages_of_whole_commits",
    feed_filters_relations_after_commit: "live::streams::relations_are_read_at_the_version_of_each_state",
    stream_reader_ignores_old_values: "live::readers::a_running_stream_reports_what_a_resumed_one_does",
    stream_key_follows_any_reference: "live::readers::a_running_stream_reports_what_a_resumed_one_does",
    expired_feed_token_accepted: "live::streams::tokens_beyond_what_is_kept_are_refused",
    compare_and_set_does_not_compare: "kv::operations::conditions_decide_a_write",
    prefix_scan_overruns_bucket: "kv::operations::a_scan_pages_in_byte_order_within_its_bucket",
    restored_record_not_indexed: "restore::records::a_deleted_record_returns_with_its_id_keys_and_links",
    past_query_uses_current_catalog: "history::as_of::a_query_gets_the_schema_and_the_answer_of_that_time",
}
