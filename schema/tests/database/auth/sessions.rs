//! Users with passwords, and their sessions.

use super::fixture::*;
use std::time::Duration;
use vivarium_schema::auth::Secret;
use vivarium_schema::control::{Accounts, Users};
use vivarium_schema::{Code, Session};

#[test]
fn logins_are_stored_in_lower_case() {
    run(async {
        let host = Host::open(USERS).await;
        let ann = host.sign_up(" Ann@Example.com").await;
        let identity = host.identify(&host.sign_in("ANN@example.com").await.unwrap()).await;
        assert!(identity.user == Some(ann.user) && identity.accounts && identity.principal.roles.iter().eq(["user"]));
        assert_eq!(code(Accounts::of(&host.main).sign_up(ANN, &hash("other"), None).await), Code::UniqueViolation);
        assert_eq!(host.password(ANN).await.unwrap(), "first");
        for login in ["", "ann", &"a".repeat(9_000)] {
            assert_eq!(code(Accounts::of(&host.main).sign_up(login, &hash("other"), None).await), Code::BadUserInput);
            assert_eq!(host.password(login).await, None);
        }
        apply(&host.main, NOTES).await;
        assert!(!host.accepts(&bearer(&ann.token)).await);
        assert_eq!(code(Accounts::of(&host.main).password_of_login(ANN).await), Code::NotFound);
    });
}

#[test]
fn a_sign_out_conflicts_with_no_other_users_write() {
    run(async {
        let host = Host::open(USERS).await;
        let (ann, bob) = (bearer(&host.sign_up(ANN).await.token), bearer(&host.sign_up("bob@example.com").await.token));
        let phone = host.sign_in(ANN).await.unwrap();
        let (crossing, unrelated) = (pending_write(&host.main, &ann).await, pending_write(&host.main, &bob).await);
        Accounts::of(&host.main).sign_out(&ann).await.unwrap();
        assert!(!commits(crossing).await && commits(unrelated).await);
        assert!(!host.accepts(&ann).await && host.accepts(&phone).await);
    });
}

#[test]
fn sessions_end_after_30_idle_days_and_90_in_all() {
    run(async {
        let host = Host::open(USERS).await;
        let idle = bearer(&host.sign_up(ANN).await.token);
        let token = host.session_token(ANN).await.unwrap();
        let mut active = bearer(&token);
        for days in [29, 58, 87] {
            host.travel_to(days * DAY);
            assert!(days == 29 || !host.accepts(&idle).await);
            assert!(host.accepts(&active).await, "day {days}");
            host.databases.clean_up().await.unwrap();
        }
        active = bearer(&Accounts::of(&host.main).refresh(&token).await.unwrap().token);
        host.travel_to(90 * DAY);
        assert!(!host.accepts(&active).await);
        // The second sweep finds the last uses of the tokens that the first removed.
        for _ in 0..2 {
            host.databases.clean_up().await.unwrap();
        }
        assert_eq!(host.credential_kinds(), [3], "only the account remains");
    });
}

#[test]
fn reusing_a_replaced_token_ends_its_session() {
    run(async {
        let host = Host::open(USERS).await;
        let mut token = host.sign_up(ANN).await.token;
        let (old, other) = (bearer(&token), host.sign_in(ANN).await.unwrap());
        for _ in 0..3 {
            token = Accounts::of(&host.main).refresh(&token).await.unwrap().token;
        }
        let new = bearer(&token);
        assert!(host.accepts(&old).await);
        host.travel_to(Duration::from_secs(31));
        host.databases.clean_up().await.unwrap();
        assert!(host.accepts(&new).await && !host.accepts(&old).await);
        host.databases.clean_up().await.unwrap();
        assert!(!host.accepts(&new).await && host.accepts(&other).await);
    });
}

#[test]
fn all_refreshes_of_one_token_give_the_current_one() {
    run(async {
        let host = Host::open(USERS).await;
        let old = host.sign_up(ANN).await.token;
        let refresh = async |token: &Secret| Accounts::of(&host.main).refresh(token).await.unwrap().token;
        let (first, second) = tokio::join!(refresh(&old), refresh(&old));
        assert!(first.expose() == second.expose() && first.expose() != old.expose());
        let third = refresh(&first).await;
        let cells = host.credential_kinds().iter().filter(|kind| **kind == 4).count();
        assert!(third.expose() != first.expose() && refresh(&old).await.expose() == third.expose());
        assert_eq!((cells, host.credential_kinds().iter().filter(|kind| **kind == 4).count()), (3, 3));
        host.travel_to(Duration::from_secs(31));
        assert!(host.accepts(&bearer(&third)).await);
        assert_eq!(code(Accounts::of(&host.main).refresh(&old).await), Code::Unauthenticated);
    });
}

#[test]
fn an_admin_sets_a_password_which_ends_all_sessions() {
    run(async {
        let (host, admin) = (Host::open(USERS).await, Session::admin());
        let ann = host.sign_up(ANN).await;
        assert_eq!(
            code(Users::of(&host.main).set_password(&bearer(&ann.token), ANN, &hash("own")).await),
            Code::Forbidden
        );
        assert_eq!(
            code(Users::of(&host.main).set_password(&admin, "bob@example.com", &hash("new")).await),
            Code::NotFound
        );
        Users::of(&host.main).set_password(&admin, "ANN@example.com", &hash("new")).await.unwrap();
        assert!(!host.accepts(&bearer(&ann.token)).await && host.sign_in(ANN).await.is_ok());
        assert_eq!(host.password(ANN).await.unwrap(), "new");
    });
}

#[test]
fn the_33rd_session_ends_the_oldest() {
    run(async {
        let host = Host::open(USERS).await;
        let oldest = bearer(&host.sign_up(ANN).await.token);
        for _ in 0..32 {
            host.sign_in(ANN).await.unwrap();
        }
        assert!(!host.accepts(&oldest).await);
        assert_eq!(Users::of(&host.main).list(&Session::admin(), None, 10).await.unwrap()[0].sessions, 32);
    });
}

#[test]
fn a_password_change_ends_other_sessions_and_sign_ins_in_flight() {
    run(async {
        let host = Host::open(USERS).await;
        let own = bearer(&host.sign_up(ANN).await.token);
        let other = host.sign_in(ANN).await.unwrap();
        let old = Accounts::of(&host.main).password_of_session(&other).await.unwrap().unwrap();
        Accounts::of(&host.main).change_password(&own, &old, &hash("second")).await.unwrap();
        assert!(host.accepts(&own).await && !host.accepts(&other).await);
        assert_eq!(code(Accounts::of(&host.main).sign_in(&old).await), Code::Unauthenticated);
        assert_eq!(
            code(Accounts::of(&host.main).change_password(&own, &old, &hash("third")).await),
            Code::Unauthenticated
        );
        assert_eq!(host.password(ANN).await.unwrap(), "second");
    });
}

#[test]
fn credentials_follow_a_record_but_not_its_id() {
    run(async {
        let host = Host::open(USERS).await;
        let ann = host.sign_up(ANN).await;
        let (session, id) = (bearer(&ann.token), ann.user);
        mutate(&host.main, &format!(r#"updateUser(by: {{ id: "{id}" }}, data: {{ email: "New@example.com" }})"#)).await;
        apply(&host.main, &USERS.replace("name: String", "name: String age: Int! @default(value: 1)")).await;
        assert!(host.password(ANN).await.is_none() && host.password("New@example.com").await.is_some());
        let pending = pending_write(&host.main, &session).await;
        let replace = format!(
            r#"deleteUser(by: {{ id: "{id}" }}) {{ __typename }} createUser(data: {{ id: "{id}", email: "{ANN}" }})"#
        );
        mutate(&host.main, &replace).await;
        assert!(!commits(pending).await && !host.accepts(&session).await);
        assert_eq!(host.password(ANN).await, None);
        host.databases.clean_up().await.unwrap();
        assert!(!host.credential_kinds().contains(&3), "the password hash is deleted");
    });
}

#[test]
fn admins_list_block_and_sign_out_users() {
    run(async {
        let (host, admin) = (Host::open(USERS).await, Session::admin());
        let (ann, bob) = (bearer(&host.sign_up(ANN).await.token), host.sign_up("bob@example.com").await);
        assert_eq!(code(Users::of(&host.main).list(&ann, None, 1).await), Code::Forbidden);
        assert_eq!(code(Users::of(&host.main).block(&ann, "bob@example.com").await), Code::Forbidden);
        Users::of(&host.main).block(&admin, ANN).await.unwrap();
        assert!(!host.accepts(&ann).await);
        assert_eq!(code(host.sign_in(ANN).await), Code::Forbidden);
        let first = Users::of(&host.main).list(&admin, None, 1).await.unwrap().pop().unwrap();
        assert_eq!((first.login.as_deref(), first.blocked, first.sessions), (Some(ANN), true, 0));
        assert_eq!(Users::of(&host.main).list(&admin, Some(first.id), 5).await.unwrap()[0].id, bob.user);
        Users::of(&host.main).unblock(&admin, ANN).await.unwrap();
        let again = host.sign_in(ANN).await.unwrap();
        assert!(host.accepts(&again).await && !host.accepts(&ann).await);
        Users::of(&host.main).sign_out(&admin, ANN).await.unwrap();
        assert!(!host.accepts(&again).await);
    });
}
