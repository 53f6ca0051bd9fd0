//! Functions, triggers, jobs and hooks, against one schema whose functions run the code that a test gives them.

mod action_files;
mod actions;
mod calls;
pub mod fixture;
mod hooks;
mod job_keys;
mod jobs;
mod kept_engines;
pub mod limits;
mod requests;
mod schema_changes;
mod secrets;
mod sources;
mod time;
mod triggers;
mod waiting;

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "functions::";
        function_reads_not_recorded: "calls::concurrent_calls_are_serializable",
        engine_kept_for_next_call: "calls::no_global_outlives_a_call",
        caught_failure_keeps_writes: "calls::a_caught_failure_undoes_only_its_operation",
        function_result_read_as_admin: "calls::a_result_is_read_under_the_callers_rules",
        admin_error_reaches_client: "calls::a_client_sees_only_the_errors_that_are_meant_for_it",
        live_function_shared_across_users: "calls::a_live_function_follows_its_reads_for_each_user",
        random_is_the_engines: "calls::time_and_chance_come_from_the_runtime",
        triggers_miss_sql: "triggers::an_interactive_transaction_fires_them_but_its_migration_does_not",
        triggers_miss_cascades: "triggers::a_trigger_gets_the_net_change_once",
        trigger_before_is_current: "triggers::a_trigger_gets_the_net_change_once",
        request_leaves_before_commit: "jobs::a_request_leaves_after_its_commit_and_then_runs_once",
        delivery_deleted_before_answer: "jobs::a_request_is_repeated_until_it_is_answered",
        job_deleted_in_second_commit: "jobs::a_job_commits_with_the_deletion_of_its_row",
        restored_copy_sends: "jobs::a_restored_copy_waits_until_it_is_resumed",
        conflict_is_final: "requests::a_conflict_is_retried_after_an_unknown_outcome_but_not_for_ever",
        retry_after_is_ignored: "requests::retry_after_delays_the_next_attempt_by_up_to_a_day",
        attempts_are_not_limited: "requests::a_request_that_is_given_up_is_reported_once",
        give_up_is_not_told: "requests::a_request_that_is_given_up_is_reported_once",
        data_names_a_secret: "secrets::data_cannot_name_a_secret",
        secret_goes_to_any_destination: "secrets::a_secret_goes_only_where_the_configuration_allows",
        code_reads_any_secret: "secrets::a_sender_proves_itself_by_a_signature_a_token_or_a_check",
        repeated_key_runs_action_again: "actions::a_key_runs_its_action_once",
        action_sends_request_again: "actions::a_request_without_a_usable_answer_throws_and_is_not_repeated",
        action_reads_file_as_admin: "action_files::a_caller_who_may_not_read_a_file_gets_and_sends_nothing",
        hook_commits_unverified: "hooks::nothing_happens_before_a_signature_is_verified",
    }
}
