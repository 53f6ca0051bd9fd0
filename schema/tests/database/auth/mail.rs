//! Verification and password reset.

use super::fixture::*;
use super::ways::visitor;
use std::time::Duration;
use vivarium_schema::auth::{Mail, MailKind, Sending, SignedUp, Token};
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
        SignedUp::Pending(order) => host.issue(&order).await.unwrap(),
        SignedUp::SignedIn(_) => panic!("an unverified user has no session"),
    }
}

async fn reset_token(host: &Host, login: &str) -> Option<Token> {
    host.mail(login, MailKind::Reset).await.map(|mail| token(&mail.token))
}

#[test]
fn a_verification_token_works_once_and_for_nothing_else() {
    run(async {
        let host = Host::open(VERIFIED).await;
        let mail = sign_up(&host, "first").await;
        assert_eq!((&*mail.to, mail.kind), (ANN, MailKind::Verify));
        assert!(!host.accepts(&bearer(&mail.token)).await);
        assert_eq!(
            code(Accounts::of(&host.main).reset_password(token(&mail.token), &hash("x")).await),
            Code::Unauthenticated
        );
        host.databases.clean_up().await.unwrap();
        let stored = host.accounts().password_of_mail(token(&mail.token)).await.unwrap().unwrap();
        let verify = async || host.accounts().verify_login_with_password(token(&mail.token), &stored).await;
        verify().await.unwrap();
        assert_eq!(code(verify().await), Code::Unauthenticated);
        assert!(host.accepts(&host.sign_in(ANN).await.unwrap()).await);
    });
}

#[test]
fn no_mail_to_the_owner_of_an_address_confirms_a_strangers_password() {
    run(async {
        let host = Host::open(VERIFIED).await;
        let strangers = token(&sign_up(&host, "stranger").await.token);
        assert_eq!(reset_token(&host, ANN).await, None);
        let own = token(&sign_up(&host, "owner").await.token);
        assert_eq!(code(host.accounts().verify_login_as(&visitor(), strangers).await), Code::BadUserInput);

        let stored = host.accounts().password_of_mail(own).await.unwrap().unwrap();
        host.accounts().verify_login_with_password(own, &stored).await.unwrap();
        assert_eq!(code(host.accounts().password_of_mail(strangers).await), Code::Unauthenticated);
        assert_eq!(sign_up(&host, "stranger").await.kind, MailKind::Reset);
        assert_eq!(host.password(ANN).await.unwrap(), "owner");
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

#[test]
fn a_repeated_attempt_gets_a_token_despite_the_limits_and_the_last_five_stay_valid() {
    run(async {
        let host = Host::open(super::ways::ALL_METHODS).await;
        host.enter(ANN).await;
        let Ok(SignedUp::Pending(sign_up)) = host.accounts().sign_up("bob@example.com", &hash("x"), None).await else {
            panic!("the sign-up is not pending")
        };
        let order = async |kind| host.accounts().order_mail(ANN, kind).await.unwrap();
        for order in [order(MailKind::SignIn).await, order(MailKind::Reset).await, sign_up] {
            let mut mails = vec![host.issue(&order).await.unwrap()];
            assert!(host.issue(&order).await.is_none());
            for _ in 0..5 {
                mails.push(host.accounts().issue_mail(&order, Sending::Repeated).await.unwrap().unwrap());
            }

            let is_valid = async |mail: &Mail| match mail.kind {
                MailKind::SignIn => host.by_link(mail).await.is_ok(),
                MailKind::Reset => host.accounts().reset_password(token(&mail.token), &hash("new")).await.is_ok(),
                _ => host.accounts().password_of_mail(token(&mail.token)).await.is_ok(),
            };
            assert!(!is_valid(&mails[0]).await && is_valid(&mails[1]).await, "{order:?}");
        }
    });
}

#[test]
fn a_new_address_gets_no_token_once_the_session_that_asked_is_revoked() {
    run(async {
        let host = Host::open(super::ways::ALL_METHODS).await;
        let (_, session) = host.enter(ANN).await;
        let order = host.accounts().request_address(&session, "eve@example.com").await.unwrap();
        host.accounts().sign_out(&session).await.unwrap();
        assert!(host.issue(&order).await.is_none());
    });
}
