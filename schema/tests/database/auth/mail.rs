//! Verification and password reset.

use super::fixture::*;
use std::time::Duration;
use vivarium_schema::auth::{Mail, MailKind, SignedUp, Token};
use vivarium_schema::control::{Accounts, Users};
use vivarium_schema::{Code, Session};

const VERIFIED: &str = r#"
    type User @collection @account(login: "email", verified: "verifiedAt")
      @access(to: [CREATE, READ], role: "user", where: { id: { eq: "$user.id" } }) {
      id: ID!
      email: Email! @unique
      name: String @unique
      verifiedAt: DateTime @access(to: [READ])
    }"#;

async fn sign_up(host: &Host, password: &str) -> Mail {
    match Accounts::of(&host.main).sign_up(ANN, &hash(password), None).await.unwrap() {
        SignedUp::Pending(mail) => mail.unwrap(),
        SignedUp::SignedIn(_) => panic!("an unverified user has no session"),
    }
}

async fn reset_token(host: &Host, login: &str) -> Option<Token> {
    Accounts::of(&host.main).request_mail(login, MailKind::Reset).await.unwrap().map(|mail| token(&mail.token))
}

#[test]
fn a_verification_token_works_once_and_for_nothing_else() {
    run(async {
        let host = Host::open(VERIFIED).await;
        let mail = sign_up(&host, "first").await;
        assert_eq!((&*mail.to, mail.kind), (ANN, MailKind::Verify));
        assert_eq!(code(host.sign_in(ANN).await), Code::Forbidden);
        assert!(!host.accepts(&bearer(&mail.token)).await);
        assert_eq!(
            code(Accounts::of(&host.main).reset_password(token(&mail.token), &hash("x")).await),
            Code::Unauthenticated
        );
        host.databases.clean_up().await.unwrap();
        Accounts::of(&host.main).verify_login(token(&mail.token)).await.unwrap();
        assert_eq!(code(Accounts::of(&host.main).verify_login(token(&mail.token)).await), Code::Unauthenticated);
        assert!(host.accepts(&host.sign_in(ANN).await.unwrap()).await);
    });
}

#[test]
fn an_owner_who_has_signed_up_second_cannot_confirm_the_first_password() {
    run(async {
        let host = Host::open(VERIFIED).await;
        sign_up(&host, "stranger").await;
        sign_up(&host, "owner").await;
        host.travel_to(DAY);
        let mail = Accounts::of(&host.main).request_mail(ANN, MailKind::Verify).await.unwrap().unwrap();
        assert_eq!(mail.kind, MailKind::Reset);
        assert_eq!(code(Accounts::of(&host.main).verify_login(token(&mail.token)).await), Code::Unauthenticated);
        Accounts::of(&host.main).reset_password(token(&mail.token), &hash("chosen")).await.unwrap();
        assert_eq!(host.password(ANN).await.unwrap(), "chosen");
    });
}

#[test]
fn the_owner_of_an_address_takes_over_an_earlier_sign_up() {
    run(async {
        let host = Host::open(VERIFIED).await;
        let (earlier, own) = (sign_up(&host, "stranger").await, sign_up(&host, "owner").await);
        assert_eq!(code(Accounts::of(&host.main).verify_login(token(&earlier.token)).await), Code::Unauthenticated);
        Accounts::of(&host.main).reset_password(token(&own.token), &hash("chosen")).await.unwrap();
        sign_up(&host, "stranger").await;
        assert_eq!(host.password(ANN).await.unwrap(), "chosen");
        assert!(host.sign_in(ANN).await.is_ok());
        assert_eq!(Users::of(&host.main).list(&Session::admin(), None, 10).await.unwrap().len(), 1);
    });
}

#[test]
fn sign_up_errors_are_the_same_for_new_and_taken_addresses() {
    run(async {
        let host = Host::open(VERIFIED).await;
        sign_up(&host, "first").await;
        mutate(&host.main, r#"createUser(data: { email: "bob@example.com", name: "taken" })"#).await;
        for data in [r#"{"name": "taken"}"#, r#"{"name": 1}"#, r#"{"verifiedAt": "2026-01-01T00:00:00Z"}"#] {
            let refusal = async |login| {
                Accounts::of(&host.main).sign_up(login, &hash("x"), Some(data)).await.err().unwrap().into_failure()
            };
            assert_eq!(refusal(ANN).await, refusal("new@example.com").await);
        }
    });
}

#[test]
fn a_reset_ends_all_sessions_and_all_other_tokens() {
    run(async {
        let host = Host::open(USERS).await;
        let session = bearer(&host.sign_up(ANN).await.token);
        let mut tokens = Vec::new();
        for minute in 0..7 {
            host.travel_to(minute * Duration::from_secs(60));
            tokens.extend(reset_token(&host, ANN).await);
            assert_eq!(reset_token(&host, ANN).await, None, "one mail a minute");
        }
        assert_eq!(tokens.len(), 5);
        let new = Accounts::of(&host.main).reset_password(tokens[0], &hash("second")).await.unwrap();
        assert!(host.accepts(&bearer(&new.token)).await && !host.accepts(&session).await);
        for token in tokens {
            assert_eq!(
                code(Accounts::of(&host.main).reset_password(token, &hash("third")).await),
                Code::Unauthenticated
            );
        }
    });
}

#[test]
fn a_reset_token_lasts_an_hour_and_is_bound_to_its_address() {
    run(async {
        let host = Host::open(USERS).await;
        host.sign_up(ANN).await;
        let expired = reset_token(&host, ANN).await.unwrap();
        host.travel_to(DAY / 24);
        assert_eq!(code(Accounts::of(&host.main).reset_password(expired, &hash("x")).await), Code::Unauthenticated);
        let moved = reset_token(&host, ANN).await.unwrap();
        mutate(&host.main, &format!(r#"updateUser(by: {{ email: "{ANN}" }}, data: {{ email: "new@example.com" }})"#))
            .await;
        assert_eq!(code(Accounts::of(&host.main).reset_password(moved, &hash("x")).await), Code::Unauthenticated);
    });
}

#[test]
fn imported_users_get_a_first_password_by_mail_unless_they_have_an_issuer() {
    run(async {
        let host = Host::open(USERS).await;
        mutate(
            &host.main,
            r#"createUsers(data: [{ email: "A@b.c" }, { email: "sso@b.c", subject: "s" }, { email: "x@b.c" }])"#,
        )
        .await;
        Users::of(&host.main).block(&Session::admin(), "x@b.c").await.unwrap();
        for login in ["sso@b.c", "x@b.c", "unknown@b.c"] {
            assert_eq!(reset_token(&host, login).await, None);
        }
        Accounts::of(&host.main)
            .reset_password(reset_token(&host, "A@b.c").await.unwrap(), &hash("own"))
            .await
            .unwrap();
        assert_eq!(host.password("A@b.c").await.unwrap(), "own");
    });
}

#[test]
fn a_lost_mail_works_until_the_next_one_replaces_it_and_counts_against_no_limit() {
    run(async {
        let host = Host::open(super::ways::ALL_METHODS).await;
        host.enter(ANN).await;
        for kind in [MailKind::SignIn, MailKind::Reset] {
            let redeem = async |mail: &Mail| match kind {
                MailKind::SignIn => host.by_link(mail).await.is_ok(),
                _ => host.accounts().reset_password(token(&mail.token), &hash("new")).await.is_ok(),
            };
            // More than an address may have at once.
            let mut lost = Vec::new();
            for _ in 0..6 {
                let mail = host.mail(ANN, kind).await.unwrap();
                assert!(host.mail(ANN, kind).await.is_none());
                host.accounts().note_lost_mail(&mail).await.unwrap();
                lost.push(mail);
            }
            assert!(!redeem(&lost[4]).await && redeem(&lost[5]).await, "{kind:?}");
        }
    });
}
