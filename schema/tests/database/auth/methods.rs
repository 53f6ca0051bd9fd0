//! Mailed codes, providers, passkeys and a new address. `properties::sign_ins` draws them together.

use super::fixture::*;
use super::ways::*;
use vivarium_schema::auth::{FlowPurpose, MailKind, ProvedIdentity, SignedUp};
use vivarium_schema::control::Announcing;
use vivarium_schema::{Code, sdl};
use vivarium_storage::Space;

const BOB: &str = "bob@example.com";

#[test]
fn methods_that_let_nobody_in_or_prove_nothing_are_refused() {
    for (arguments, advice) in [
        (r#"login: "email", methods: []"#, "Nobody could sign up"),
        (r#"login: "email", methods: [PASSKEY]"#, "Nobody could sign up"),
        (r#"login: "email", methods: CODE"#, "add verified"),
        (r#"login: "email", methods: [PASSWORD, PROVIDER]"#, "add verified"),
        (r#"subject: "email", methods: [PASSWORD]"#, "add login"),
    ] {
        let text = format!("type User @collection @account({arguments}) {{ id: ID! email: String! @unique }}");
        let errors = format!("{:?}", sdl::declare(&text, None).err().unwrap());
        assert!(errors.contains(advice), "{arguments}: {errors}");
    }
}

#[test]
fn a_method_that_the_schema_lacks_lets_nobody_in() {
    run(async {
        let host = Host::open(ALL_METHODS).await;
        let (user, session) = host.enter(ANN).await;
        host.accounts().set_first_password(&session, &hash("own")).await.unwrap();
        host.add_passkey(&session, "key").await.unwrap();
        let (mail, flow) = (host.mail(ANN, MailKind::SignIn).await.unwrap(), host.provider_flow(&visitor()).await);
        let reset = host.mail(ANN, MailKind::Reset).await.unwrap();

        apply(&host.main, &ALL_METHODS.replace("PASSWORD, CODE, PROVIDER, PASSKEY", "PASSWORD")).await;
        assert_eq!(code(host.by_link(&mail).await), Code::NotFound);
        assert_eq!(code(host.by_passkey(user, passkey("key", 0)).await), Code::NotFound);
        let proved = identity("1", Some(BOB));
        assert_eq!(
            code(host.accounts().finish_provider(&visitor(), &flow.unwrap(), &proved, None).await),
            Code::NotFound
        );

        apply(&host.main, &ALL_METHODS.replace("PASSWORD, ", "")).await;
        host.travel_to(2 * MINUTE);
        assert!(host.mail(ANN, MailKind::Reset).await.is_none());
        assert_eq!(code(host.accounts().reset_password(token(&reset.token), &hash("x")).await), Code::NotFound);
        assert_eq!(code(host.accounts().password_of_login(ANN).await), Code::NotFound);
        assert_eq!(code(host.accounts().sign_up(BOB, &hash("x"), None).await), Code::NotFound);
        assert!(host.accepts(&session).await && host.by_passkey(user, passkey("key", 0)).await.is_ok());
    });
}

#[test]
fn a_code_signs_up_under_the_rules_and_survives_bad_data() {
    run(async {
        let host = Host::open(&ALL_METHODS.replace("name: String", "name: String!")).await;
        for address in ["ann", "a@b.c,d@e.f", "a@b.c d@e.f", "Ann <a@b.c>", "a@b.c\n", "a@b@c", "@b.c"] {
            assert_eq!(code(host.accounts().order_mail(address, MailKind::SignIn).await), Code::BadUserInput);
        }
        let mail = host.mail(" Ann@Example.com", MailKind::SignIn).await.unwrap();
        let digits = mail.code.as_ref().unwrap().expose();
        assert!(mail.to == ANN && digits.len() == 8 && digits.bytes().all(|byte| byte.is_ascii_digit()));
        assert!(host.mail(ANN, MailKind::SignIn).await.is_none(), "one mail a minute");
        let typed = hash(&format!("{} {}", &digits[..4], &digits[4..]));
        for data in ["{}", r#"{"name": "A", "email": "bob@example.com"}"#, r#"{"name": "A", "subject": "s"}"#] {
            assert_eq!(code(host.accounts().sign_in_by_code(ANN, &typed, Some(data)).await), Code::BadUserInput);
        }
        let entered = host.accounts().sign_in_by_code(ANN, &typed, Some(r#"{"name": "A"}"#)).await.unwrap();
        assert!(entered.is_created && host.accepts(&bearer(&entered.session.token)).await);
        let verified = ask(&host.main, "{ users(where: { verifiedAt: { isNull: false } }) { totalCount } }").await;
        assert_eq!(verified["data"]["users"]["totalCount"], 1);
        assert_eq!(code(host.by_link(&mail).await), Code::Unauthenticated);
    });
}

#[test]
fn a_mail_goes_only_to_an_address_that_the_login_can_hold() {
    run(async {
        for scalar in ["Email", "String"] {
            let host = Host::open(&ALL_METHODS.replace("Email", scalar)).await;
            let (_, session) = host.enter(ANN).await;
            for address in ["jürgen@example.com", "a@exämple.com", "a@b..c", "a@-b.c", "a@b_c.d"] {
                if scalar == "String" {
                    host.enter(address).await;
                    continue;
                }
                assert_eq!(code(host.accounts().order_mail(address, MailKind::SignIn).await), Code::BadUserInput);
                assert_eq!(code(host.accounts().request_address(&session, address).await), Code::BadUserInput);
            }
            host.enter("o'neil+{x}@xn--exmple-cua.com").await;
        }
    });
}

#[test]
fn after_ten_wrong_codes_in_a_day_only_links_work() {
    run(async {
        let host = Host::open(ALL_METHODS).await;
        for minutes in [0, 20] {
            host.travel_to(minutes * MINUTE);
            host.mail(ANN, MailKind::SignIn).await.unwrap();
            for _ in 0..5 {
                assert_eq!(code(host.accounts().sign_in_by_code(ANN, &hash("x"), None).await), Code::Unauthenticated);
            }
        }
        host.travel_to(40 * MINUTE);
        host.databases.clean_up().await.unwrap();
        let mail = host.mail(ANN, MailKind::SignIn).await.unwrap();
        assert_eq!(code(host.by_code(&mail).await), Code::Unauthenticated);
        host.by_link(&mail).await.unwrap();
        host.travel_to(DAY + MINUTE);
        host.by_code(&host.mail(ANN, MailKind::SignIn).await.unwrap()).await.unwrap();
    });
}

#[test]
fn without_verified_a_reset_removes_the_passkeys_of_a_stranger() {
    run(async {
        let host = Host::open(&USERS.replace(r#"subject: "subject""#, "methods: [PASSWORD, PASSKEY]")).await;
        let stranger = host.sign_up(ANN).await;
        host.add_passkey(&bearer(&stranger.token), "key").await.unwrap();
        let mail = host.mail(ANN, MailKind::Reset).await.unwrap();
        let owner = host.accounts().reset_password(token(&mail.token), &hash("owner")).await.unwrap();
        assert_eq!(code(host.by_passkey(stranger.user, passkey("key", 0)).await), Code::Unauthenticated);
        assert!(host.accepts(&bearer(&owner.token)).await);
        assert_eq!(host.password(ANN).await.as_deref(), Some("owner"));
    });
}

#[test]
fn the_first_proof_of_an_address_evicts_whoever_held_it() {
    run(async {
        let host = Host::open(ALL_METHODS).await;
        for way in ["code", "reset", "provider"] {
            let (address, subject) = (format!("{way}@example.com"), format!("stranger of {way}"));
            let (user, stranger) = host.enter(BOB).await;
            host.accounts().set_first_password(&stranger, &hash("stranger")).await.unwrap();
            host.link(&stranger, &identity(&subject, None)).await.unwrap();
            host.add_passkey(&stranger, "key").await.unwrap();
            host.rename(user, &address).await;
            assert_eq!(code(host.by_provider(&identity(&subject, None)).await), Code::Forbidden);
            assert_eq!(code(host.by_passkey(user, passkey("key", 0)).await), Code::Forbidden);
            let owner = match way {
                "code" => host.enter(&address).await.0,
                "reset" => {
                    let mail = host.mail(&address, MailKind::Reset).await.unwrap();
                    host.accounts().reset_password(token(&mail.token), &hash("owner")).await.unwrap().user
                }
                _ => host.by_provider(&identity("owner", Some(&address))).await.unwrap().session.user,
            };
            assert!(owner == user && !host.accepts(&stranger).await, "{way}");
            assert_ne!(host.password(&address).await.as_deref(), Some("stranger"), "{way}");
            assert_eq!(code(host.by_provider(&identity(&subject, None)).await), Code::Forbidden, "{way}");
            assert_eq!(code(host.by_passkey(user, passkey("key", 0)).await), Code::Unauthenticated, "{way}");
        }
    });
}

#[test]
fn a_code_after_a_verification_keeps_the_password() {
    run(async {
        let host = Host::open(ALL_METHODS).await;
        let SignedUp::Pending(order) = host.accounts().sign_up(ANN, &hash("own"), None).await.unwrap() else {
            panic!("no mail")
        };
        let mail = host.issue(&order).await.unwrap();
        let mailed = token(&mail.token);
        let stored = host.accounts().password_of_mail(mailed).await.unwrap().unwrap();
        host.accounts().verify_login_with_password(mailed, &stored).await.unwrap();
        host.enter(ANN).await;
        assert!(host.sign_in(ANN).await.is_ok(), "a second proof evicts nobody");
    });
}

#[test]
fn no_mail_bypasses_a_provider_or_an_issuer() {
    run(async {
        let host = Host::open(ALL_METHODS).await;
        let (_, session) = host.enter(ANN).await;
        let earlier = host.mail(ANN, MailKind::Reset).await.unwrap();
        host.link(&session, &identity("1", None)).await.unwrap();
        host.travel_to(2 * MINUTE);
        assert!(host.mail(ANN, MailKind::Reset).await.is_none());
        assert_eq!(
            code(host.accounts().reset_password(token(&earlier.token), &hash("x")).await),
            Code::Unauthenticated
        );

        let earlier = host.mail(BOB, MailKind::SignIn).await.unwrap();
        mutate(&host.main, &format!(r#"createUser(data: {{ email: "{BOB}", subject: "s" }})"#)).await;
        host.travel_to(4 * MINUTE);
        assert!(host.mail(BOB, MailKind::SignIn).await.is_none());
        assert_eq!(code(host.by_link(&earlier).await), Code::Forbidden);
        let proved = ProvedIdentity { links_by_address: true, ..identity("2", Some(BOB)) };
        assert_eq!(code(host.by_provider(&proved).await), Code::Forbidden);
    });
}

#[test]
fn a_providers_address_counts_only_as_it_is_spelled() {
    run(async {
        let host = Host::open(ALL_METHODS).await;
        let (kate, _) = host.enter("kate@example.com").await;
        let proved = |address| ProvedIdentity { links_by_address: true, ..identity("1", Some(address)) };
        assert_eq!(code(host.by_provider(&proved("\u{212a}ate@example.com")).await), Code::Forbidden);
        assert_eq!(host.by_provider(&proved("Kate@example.com")).await.unwrap().session.user, kate);
    });
}

#[test]
fn a_flow_lasts_ten_minutes_and_belongs_to_its_session_and_database() {
    run(async {
        let host = Host::open(ALL_METHODS).await;
        let mail = host.mail(ANN, MailKind::SignIn).await.unwrap();
        let first = host.by_link(&mail).await.unwrap().session.token;
        let (_, second) = host.enter(ANN).await;
        let (linking, plain) =
            (host.provider_flow(&bearer(&first)).await.unwrap(), host.provider_flow(&visitor()).await.unwrap());
        for other in [second, visitor()] {
            let finished = host.accounts().finish_provider(&other, &linking, &identity("1", Some(BOB)), None).await;
            assert_eq!(code(finished), Code::Unauthenticated);
        }
        let shop = host.create("shop", ALL_METHODS).await;
        let elsewhere = vivarium_schema::control::Accounts::of(&shop);
        elsewhere.start_flow(&visitor(), FlowPurpose::GetPasskey).await.unwrap();
        assert_eq!(code(elsewhere.open_flow(&visitor(), plain.text()).await), Code::Unauthenticated);

        host.travel_to(10 * MINUTE);
        assert_eq!(code(host.accounts().open_flow(&visitor(), plain.text()).await), Code::Unauthenticated);
        let refreshed = bearer(&host.accounts().refresh(&first).await.unwrap().token);
        assert_eq!(code(host.provider_flow(&refreshed).await), Code::Forbidden);
        assert_eq!(code(host.accounts().set_first_password(&refreshed, &hash("x")).await), Code::Forbidden);
    });
}

#[test]
fn links_are_bounded_and_the_last_way_in_stays() {
    run(async {
        let host = Host::open(&ALL_METHODS.replace("CODE, ", "")).await;
        let entered = host.by_provider(&identity("0", Some(ANN))).await.unwrap().session;
        let session = bearer(&entered.token);
        let first = host.accounts().methods(&session).await.unwrap().identities[0].id.to_string();
        assert_eq!(code(host.accounts().unlink(&session, &first).await), Code::PreconditionFailed);
        for number in 1..8 {
            host.link(&session, &identity(&number.to_string(), None)).await.unwrap();
            host.add_passkey(&session, &number.to_string()).await.unwrap();
        }
        host.add_passkey(&session, "8").await.unwrap();
        assert_eq!(code(host.link(&session, &identity("8", None)).await), Code::PreconditionFailed);
        assert_eq!(code(host.add_passkey(&session, "9").await), Code::PreconditionFailed);
        host.accounts().unlink(&session, &first).await.unwrap();
        assert_eq!(code(host.accounts().unlink(&session, &first).await), Code::NotFound);

        for (counter, is_accepted) in [(0, true), (0, true), (5, true), (5, false), (0, false), (6, true)] {
            assert_eq!(host.by_passkey(entered.user, passkey("1", counter)).await.is_ok(), is_accepted, "{counter}");
        }
    });
}

#[test]
fn a_new_address_needs_its_proof_and_ends_all_tokens() {
    run(async {
        let host = Host::open(ALL_METHODS).await;
        let ((user, own), (_, other), (_, bob)) = (host.enter(ANN).await, host.enter(ANN).await, host.enter(BOB).await);
        let request = async |address: &str| {
            let order = host.accounts().request_address(&own, address).await.unwrap();
            token(&host.issue(&order).await.unwrap().token)
        };
        let (taken, new, third) =
            (request(BOB).await, request("new@example.com").await, request("third@example.com").await);
        let pending = host.mail(ANN, MailKind::SignIn).await.unwrap();
        let read = async || {
            ask(&host.main, &format!(r#"{{ user(by: {{ id: "{user}" }}) {{ email verifiedAt changedAt }} }}"#)).await
        };
        let before = read().await["data"]["user"].take();
        assert_eq!(code(host.accounts().change_address(&own, taken).await), Code::UniqueViolation);
        assert_eq!(code(host.accounts().change_address(&bob, new).await), Code::Unauthenticated);

        host.travel_to(MINUTE);
        host.accounts().announcing(Announcing::NewAddresses).change_address(&own, new).await.unwrap();
        assert_eq!(host.queued_mails().await, [format!("EMAIL_CHANGED to {ANN}")]);
        let after = read().await["data"]["user"].take();
        assert!(after["email"] == "new@example.com" && after["verifiedAt"].is_string(), "{after}");
        assert_ne!(after["changedAt"], before["changedAt"]);
        assert!(host.accepts(&own).await && !host.accepts(&other).await);
        assert_eq!(code(host.accounts().change_address(&own, third).await), Code::Unauthenticated);
        assert_eq!(code(host.by_link(&pending).await), Code::Unauthenticated);
    });
}

#[test]
fn a_new_address_obeys_the_rules_of_the_record() {
    run(async {
        let host = Host::open(&ALL_METHODS.replace("READ, UPDATE", "READ")).await;
        let (_, session) = host.enter(ANN).await;
        assert_eq!(code(host.accounts().request_address(&session, BOB).await), Code::Forbidden);
        let checked = r#"} }, check: { email: { endsWith: "@example.com" } }) {"#;
        apply(&host.main, &ALL_METHODS.replace("} }) {", checked)).await;
        assert_eq!(code(host.accounts().request_address(&session, "ann@example.org").await), Code::Forbidden);
        host.accounts().request_address(&session, BOB).await.unwrap();
    });
}

#[test]
fn an_erasure_and_the_cleanup_leave_no_cell() {
    run(async {
        let host = Host::open(&ALL_METHODS.replace("Email! @unique", "Email! @encrypted @unique")).await;
        let ann = host.by_provider(&identity("ann", Some(ANN))).await.unwrap().session.user;
        let bob = host.by_provider(&identity("bob", Some(BOB))).await.unwrap().session.user;
        host.mail("new@example.com", MailKind::SignIn).await.unwrap();
        let count = |host: &Host, kind: u8| host.credential_kinds().into_iter().filter(|each| *each == kind).count();
        host.databases.clean_up().await.unwrap();
        assert_eq!([9, 10, 11].map(|kind| count(&host, kind)), [2, 1, 2]);
        assert!(
            host.cells(Space::Meta, &[0x0b])
                .iter()
                .all(|(_, value)| !String::from_utf8_lossy(value).contains("example"))
        );
        let copy = host.restored(None).await;
        assert_eq!([9, 10, 11].map(|kind| count(&copy, kind)), [2, 0, 0]);
        assert_eq!(copy.by_provider(&identity("ann", None)).await.unwrap().session.user, ann);

        mutate(&host.main, &format!(r#"eraseUsers(ids: ["{ann}"])"#)).await;
        assert_eq!(count(&host, 9), 1);
        mutate(&host.main, &format!(r#"deleteUser(by: {{ id: "{bob}" }})"#)).await;
        assert_eq!(code(host.by_provider(&identity("bob", None)).await), Code::Forbidden);
        host.travel_to(2 * DAY);
        host.databases.clean_up().await.unwrap();
        assert_eq!([3, 9, 10, 11].map(|kind| count(&host, kind)), [0; 4]);
    });
}
