//! Authentication, the audit log and the registry of databases.

mod audit;
mod backups;
mod caller;
mod cluster;
mod cost;
mod databases;
pub mod exports;
mod first_proof;
pub mod fixture;
mod jwt;
mod keys;
mod login_change;
mod logins;
mod mail;
mod methods;
mod pending;
mod sessions;
pub mod ways;

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "auth::";
        second_refresh_replaces_token: "sessions::all_refreshes_of_one_token_give_the_current_one",
        first_proof_keeps_password: "methods::the_first_proof_of_an_address_evicts_whoever_held_it",
        first_proof_keeps_identity: "methods::the_first_proof_of_an_address_evicts_whoever_held_it",
        first_proof_keeps_passkey: "methods::the_first_proof_of_an_address_evicts_whoever_held_it",
        first_proof_drops_what_admin_changed: "first_proof::a_sign_up_that_an_admin_has_handed_over_keeps_its_data",
        type_rule_opens_login: "login_change::no_write_of_a_user_changes_a_login_without_rules",
        cached_jwt_keeps_roles: "jwt::a_token_that_the_server_reads_differently_is_not_taken_from_the_cache",
        wrong_code_is_not_counted: "methods::after_ten_wrong_codes_in_a_day_only_links_work",
        new_mail_forgets_wrong_codes: "methods::after_ten_wrong_codes_in_a_day_only_links_work",
        token_outlives_change_of_address: "methods::a_new_address_needs_its_proof_and_ends_all_tokens",
        reset_bypasses_provider: "methods::no_mail_bypasses_a_provider_or_an_issuer",
        identity_outlives_erasure: "methods::an_erasure_and_the_cleanup_leave_no_cell",
        export_omits_block: "exports::no_mail_opens_in_a_copy_what_it_does_not_open_in_the_original",
        export_omits_identities: "exports::no_mail_opens_in_a_copy_what_it_does_not_open_in_the_original",
        live_result_shared_across_users: "caller::users_with_equal_rights_do_not_share_a_live_query_that_names_them",
    }
}
