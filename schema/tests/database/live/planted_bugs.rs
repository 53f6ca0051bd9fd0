//! Each of these bugs in subscriptions, buckets and the past makes a named test fail.
//! Those that depend on timing are left to the simulator.

use crate::fixtures::planted_bugs::killed_by;

killed_by! {
    in "";
    acc_29: "live::access::a_subscriber_loses_what_its_rights_no_longer_cover",
    acc_30: "history::access::the_past_needs_history_of_the_old_and_the_newest_version",
    watch_06: "live::access::only_callers_with_equal_rights_share_a_result",
    feed_01: "live::streams::a_backlog_comes_in_bounded_messages_of_whole_commits",
    feed_02: "live::streams::every_token_resumes_with_exactly_the_later_changes",
    feed_04: "live::streams::relations_are_read_at_the_version_of_each_state",
    feed_05: "live::streams::relations_are_read_at_the_version_of_each_state",
    feed_06: "live::streams::a_backlog_comes_in_bounded_messages_of_whole_commits",
    feed_07: "live::streams::relations_are_read_at_the_version_of_each_state",
    feed_08: "live::streams::tokens_beyond_what_is_kept_are_refused",
    kv_01: "kv::operations::conditions_decide_a_write",
    kv_02: "kv::operations::a_scan_pages_in_byte_order_within_its_bucket",
    past_05: "restore::records::a_deleted_record_returns_with_its_id_keys_and_links",
    past_03: "history::as_of::a_query_gets_the_schema_and_the_answer_of_that_time",
}
