//! Authentication, the audit log and the registry of databases.

mod audit;
mod backups;
mod caller;
mod cluster;
mod cost;
mod databases;
pub mod fixture;
mod jwt;
mod keys;
mod logins;
mod mail;
mod sessions;

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "auth::";
        second_refresh_replaces_token: "sessions::all_refreshes_of_one_token_give_the_current_one",
        live_result_shared_across_users: "caller::users_with_equal_rights_do_not_share_a_live_query_that_names_them",
    }
}
