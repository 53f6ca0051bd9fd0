//! What the first proof of an address keeps and drops. `properties::addresses` draws the ways together.

use super::fixture::*;
use super::ways::*;
use crate::fixtures::server::{json, request};
use serde_json::{Value, json};
use vivarium_schema::auth::{MailKind, SignedUp};
use vivarium_schema::database::Quotas;
use vivarium_schema::{Code, GlobalId, Session};

const BOB: &str = "bob@example.com";
const TASKS: &str = "type Task @collection { id: ID! user: User! @relation(onDelete: CASCADE) }";

/// [`ALL_METHODS`] with these fields in place of `name`.
fn with_fields(fields: &str) -> String {
    ALL_METHODS.replace("name: String", fields)
}

async fn read(host: &Host, user: GlobalId, fields: &str) -> Value {
    ask(&host.main, &format!(r#"{{ user(by: {{ id: "{user}" }}) {{ {fields} }} }}"#)).await["data"]["user"].take()
}

async fn assign_task(host: &Host, user: GlobalId) {
    mutate(&host.main, &format!(r#"createTask(data: {{ user: {{ connect: {{ id: "{user}" }} }} }})"#)).await;
}

#[test]
fn the_token_and_the_password_of_an_early_record_verify_it_in_place() {
    run(async {
        let host = Host::open(&ALL_METHODS.replace("PASSWORD, CODE, PROVIDER, PASSKEY", "PASSWORD")).await;
        let user = host.early_sign_up(ANN, "own", r#"name: "Ann""#).await;
        let mailed = token(&host.mail(ANN, MailKind::Verify).await.unwrap().token);
        assert_eq!(code(host.sign_in(ANN).await), Code::Forbidden);
        assert_eq!(code(host.accounts().verify_login_as(&visitor(), mailed).await), Code::BadUserInput);

        // A stranger's sign-up does not invalidate the token.
        host.accounts().sign_up(ANN, &hash("stranger"), None).await.unwrap();
        let stored = host.accounts().password_of_mail(mailed).await.unwrap().unwrap();
        assert_eq!(host.accounts().verify_login_with_password(mailed, &stored).await.unwrap(), user);
        assert_eq!(read(&host, user, "name").await["name"], "Ann");
        assert!(host.password(ANN).await.unwrap() == "own" && host.sign_in(ANN).await.is_ok());
    });
}

#[test]
fn any_other_proof_takes_only_the_address_from_an_early_record() {
    run(async {
        let host = Host::open(&format!("{} {TASKS}", with_fields("name: String bio: String"))).await;
        let data = Some(r#"{"name":"Owner"}"#);
        for way in ["code", "reset", "sign-up"] {
            let address = format!("{way}@example.com");
            let early = host.early_sign_up(&address, "stranger", r#"name: "Eve" bio: "planted""#).await;
            if way == "code" {
                assign_task(&host, early).await;
            }

            let accounts = host.accounts();
            let owner = match way {
                "code" => {
                    let mail = host.mail(&address, MailKind::SignIn).await.unwrap();
                    accounts.sign_in_by_link(&mail.token, data).await.unwrap().session.user
                }
                "reset" => {
                    let mailed = token(&host.mail(&address, MailKind::Reset).await.unwrap().token);
                    accounts.reset_password_with_data(mailed, &hash("own"), data).await.unwrap().user
                }
                _ => {
                    let Ok(SignedUp::Pending(order)) = accounts.sign_up(&address, &hash("own"), data).await else {
                        panic!("the owner has got no mail")
                    };
                    let mail = host.issue(&order).await.unwrap();
                    let stored = accounts.password_of_mail(token(&mail.token)).await.unwrap().unwrap();
                    accounts.verify_login_with_password(token(&mail.token), &stored).await.unwrap()
                }
            };

            let expected = json!({ "email": address, "name": "Owner", "bio": null });
            assert_eq!(read(&host, owner, "email name bio").await, expected);
            let kept = read(&host, early, "email bio").await;
            let login = kept["email"].as_str().unwrap();
            assert!(kept["bio"] == "planted" && login.starts_with("unproved-"), "{way}: {kept}");
            assert_eq!(host.password(login).await, None, "{way}");
        }
        assert_eq!(ask(&host.main, "{ tasks { totalCount } }").await["data"]["tasks"]["totalCount"], 1);
    });
}

#[test]
fn a_sign_up_that_an_admin_has_handed_over_keeps_its_data() {
    run(async {
        let host = Host::open(ALL_METHODS).await;
        let user = host.early_sign_up(ANN, "stranger", r#"name: "Bob""#).await;
        host.rename(user, BOB).await;
        assert_eq!(host.enter(BOB).await.0, user);
        assert_eq!(read(&host, user, "name").await["name"], "Bob");
    });
}

#[test]
fn a_value_or_a_role_that_is_computed_from_an_unverified_login_is_missing() {
    run(async {
        let fields = r#"loud: String @computed(expr: "upper(email)") @access(to: [READ])
            role: String @computed(expr: "lower(email)") @access(to: [READ])"#;
        let users = with_fields(fields).replace(r#"subject: "subject""#, r#"role: "role""#);
        let memos = r#"type Memo @collection @access(to: [READ], role: "user", where: { to: { eq: "$user.loud" } }) {
            id: ID! to: String! }"#;
        let host = Host::open(&format!("{users} {memos}")).await;
        mutate(&host.main, r#"createMemo(data: { to: "ANN@EXAMPLE.COM" })"#).await;
        let (user, session) = host.enter(ANN).await;
        let rights = async || {
            let answer =
                json(&host.main.execute(request("{ memos { totalCount } }", json!({})).into(), &session).await);
            (answer["data"]["memos"]["totalCount"] == 1, host.main.roles_of(&session).await.unwrap().contains(ANN))
        };
        assert_eq!(rights().await, (true, true));
        mutate(&host.main, &format!(r#"updateUser(by: {{ id: "{user}" }}, data: {{ verifiedAt: null }})"#)).await;
        assert_eq!(rights().await, (false, false));
    });
}

#[test]
fn a_new_address_passes_what_the_rules_of_a_sign_up_say_about_the_login() {
    run(async {
        let rule = r#"@access(to: [CREATE], role: "user", check: { email: { endsWith: "@example.com" }, name: { isNull: true } })"#;
        let schema = ALL_METHODS.replace("CREATE, READ", "READ");
        let host = Host::open(&schema.replace("@history", rule)).await;
        let (user, session) = host.enter(ANN).await;
        // With a name, the record no longer passes the whole rule.
        for name in ["null", r#""Ann""#] {
            mutate(&host.main, &format!(r#"updateUser(by: {{ id: "{user}" }}, data: {{ name: {name} }})"#)).await;
            assert_eq!(code(host.accounts().request_address(&session, "ann@example.org").await), Code::Forbidden);
            host.accounts().request_address(&session, BOB).await.unwrap();
        }
        apply(&host.main, &schema).await;
        host.accounts().request_address(&session, "ann@example.org").await.unwrap();
        assert!(host.mail("new@example.com", MailKind::SignIn).await.is_none(), "sign-up is closed");
        assert!(host.mail(ANN, MailKind::SignIn).await.is_some());
    });
}

#[test]
fn a_provider_lets_in_a_verified_user_who_has_no_other_way() {
    run(async {
        let host = Host::open(&ALL_METHODS.replace("PASSWORD, CODE, ", "")).await;
        mutate(&host.main, &format!(r#"createUser(data: {{ email: "{ANN}", verifiedAt: "2020-01-01T00:00:00Z" }})"#))
            .await;
        assert!(!host.by_provider(&identity("first", Some(ANN))).await.unwrap().is_created);
        assert_eq!(code(host.by_provider(&identity("second", Some(ANN))).await), Code::UniqueViolation);
    });
}

#[test]
fn a_full_database_takes_a_first_proof_but_no_new_user() {
    run(async {
        let host = Host::open(ALL_METHODS).await;
        host.early_sign_up(ANN, "stranger", "").await;
        mutate(&host.main, &format!(r#"createUser(data: {{ email: "{BOB}" }})"#)).await;
        let quotas = Quotas { bytes: Some(1), ..Quotas::default() };
        host.databases.set_quotas(&Session::admin(), "main", |_| quotas).await.unwrap();
        host.main.measure().await.unwrap();
        host.enter(ANN).await;
        host.by_provider(&identity("bob", Some(BOB))).await.unwrap();
        let mail = host.mail("new@example.com", MailKind::SignIn).await.unwrap();
        assert_eq!(code(host.by_link(&mail).await), Code::Forbidden);
    });
}

#[test]
fn no_mail_goes_to_a_login_that_a_mailer_could_read_as_other_recipients() {
    run(async {
        let host = Host::open(&ALL_METHODS.replace("Email", "String")).await;
        for (login, is_mailed) in
            [("eve@a.io,boss@b.io", false), ("<eve@a.io>boss@b.io", false), ("eve boss", false), ("+15550100", true)]
        {
            let SignedUp::Pending(order) = host.accounts().sign_up(login, &hash("x"), None).await.unwrap() else {
                panic!("an unverified user has no session")
            };
            assert_eq!(order.is_deliverable(), is_mailed, "{login}");
            assert_eq!(host.issue(&order).await.is_some(), is_mailed, "{login}");

            mutate(&host.main, &format!(r#"createUser(data: {{ email: "{login}" }})"#)).await;
            assert_eq!(host.mail(login, MailKind::Reset).await.is_some(), is_mailed, "{login}");
        }
    });
}
