//! JWTs that the server has verified.

use super::fixture::*;
use super::ways::{ALL_METHODS, visitor};
use std::sync::Arc;
use vivarium_schema::auth::{Digest, Jwt, MailKind};
use vivarium_schema::control::{Accounts, Users};
use vivarium_schema::{Code, Session};

fn claims(host: &Host, subject: &str) -> Jwt {
    let runtime = host.node().runtime();
    Jwt {
        digest: Digest::of(&runtime.random().to_be_bytes()),
        subject: subject.to_owned(),
        roles: ["admin", "monitor", "@backup", "@forward", "editor"].map(str::to_owned).into(),
        claims: Arc::default(),
        issued_at: Some(runtime.now_micros()),
        expires_at: runtime.now_micros() + 3_600_000_000,
    }
}

fn issue(host: &Host, subject: &str) -> Session {
    Session::jwt(Arc::new(claims(host, subject)))
}

#[test]
fn a_jwt_grants_no_admin_role_follows_its_subject_and_expires() {
    run(async {
        let host = Host::open(USERS).await;
        let jwt = issue(&host, "s");
        let identity = host.identify(&jwt).await;
        assert!(identity.principal.roles.iter().eq(["editor", "user"]) && identity.user.is_none());
        mutate(&host.main, r#"createUser(data: { email: "a@b.c", subject: "s" })"#).await;
        assert!(host.identify(&jwt).await.user.is_some());
        mutate(&host.main, r#"updateUser(by: { subject: "s" }, data: { subject: "t" })"#).await;
        assert_eq!(host.identify(&jwt).await.user, None);
        host.travel_to(DAY / 24);
        assert!(!host.accepts(&jwt).await);
    });
}

#[test]
fn signing_out_a_subject_ends_its_earlier_tokens() {
    run(async {
        let host = Host::open(NOTES).await;
        let (jwt, other) = (issue(&host, "s"), issue(&host, "t"));
        let undated = Session::jwt(Arc::new(Jwt { issued_at: None, ..claims(&host, "s") }));
        let pending = pending_write(&host.main, &undated).await;
        Accounts::of(&host.main).sign_out(&jwt).await.unwrap();
        let this_second = host.node().runtime().now_micros() / 1_000_000 * 1_000_000;
        assert!(
            host.accepts(&Session::jwt(Arc::new(Jwt { issued_at: Some(this_second), ..claims(&host, "s") }))).await
        );
        host.databases.clean_up().await.unwrap();
        assert!(!commits(pending).await && !host.accepts(&jwt).await && !host.accepts(&undated).await);
        assert!(host.accepts(&other).await && host.accepts(&issue(&host, "s")).await);
        Users::of(&host.main).sign_out_subject(&Session::admin(), "t").await.unwrap();
        assert!(!host.accepts(&other).await);
    });
}

#[test]
fn a_blocked_user_is_refused_with_new_tokens_too() {
    run(async {
        let host = Host::open(USERS).await;
        mutate(&host.main, r#"createUser(data: { email: "a@b.c", subject: "s" })"#).await;
        Users::of(&host.main).block(&Session::admin(), "s").await.unwrap();
        host.databases.clean_up().await.unwrap();
        assert!(!host.accepts(&issue(&host, "s")).await);
        Users::of(&host.main).unblock(&Session::admin(), "s").await.unwrap();
        assert!(host.accepts(&issue(&host, "s")).await);
    });
}

#[test]
fn a_token_that_the_server_reads_differently_is_not_taken_from_the_cache() {
    run(async {
        let host = Host::open(USERS).await;
        let before = claims(&host, "s");
        assert!(host.identify(&Session::jwt(Arc::new(before.clone()))).await.principal.roles.contains("editor"));
        let after = Jwt { roles: [].into(), subject: "staff:s".to_owned(), ..before };
        let principal = host.identify(&Session::jwt(Arc::new(after))).await.principal;
        assert!(!principal.roles.contains("editor") && principal.name == "jwt:staff:s");
    });
}

#[test]
fn a_user_of_an_issuer_proves_their_address_with_their_own_jwt() {
    run(async {
        for methods in ["PASSWORD, CODE", "CODE"] {
            let host = Host::open(&ALL_METHODS.replace("PASSWORD, CODE, PROVIDER, PASSKEY", methods)).await;
            mutate(&host.main, &format!(r#"createUser(data: {{ email: "{ANN}", subject: "ann" }})"#)).await;
            let mailed = token(&host.mail(ANN, MailKind::Verify).await.unwrap().token);
            assert_eq!(code(host.accounts().verify_login_as(&visitor(), mailed).await), Code::BadUserInput);
            assert_eq!(
                code(host.accounts().verify_login_as(&issue(&host, "eve"), mailed).await),
                Code::Unauthenticated
            );

            let user = host.accounts().verify_login_as(&issue(&host, "ann"), mailed).await.unwrap();
            assert_eq!(host.identify(&issue(&host, "ann")).await.user, Some(user));
            assert!(host.accounts().is_verified(ANN).await.unwrap());
            assert!(host.mail(ANN, MailKind::SignIn).await.is_none());
        }
    });
}
