//! Pending sign-ups: their bounds, their mails and their cells. `properties::verified_sign_ups` has what they create.

use super::fixture::*;
use super::ways::*;
use serde_json::json;
use vivarium_schema::auth::{Mail, MailKind, SignedUp, StoredPassword};
use vivarium_schema::control::Users;
use vivarium_schema::database::Quotas;
use vivarium_schema::{Code, GlobalId, Session, TransactionError};
use vivarium_storage::Space;

const BOB: &str = "bob@example.com";
const PENDING: &str = r#"
    type User @collection @account(login: "email", verified: "verifiedAt")
      @access(to: [CREATE, READ], role: "user", where: { id: { eq: "$user.id" } }) {
      id: ID!
      email: Email! @unique
      name: String
      handle: String @unique
      verifiedAt: DateTime @access(to: [READ])
    }"#;

/// Signs up with a name that is also the password.
async fn sign_up(host: &Host, address: &str, name: &str) -> Option<Mail> {
    let data = json!({ "name": name }).to_string();
    match host.accounts().sign_up(address, &hash(name), Some(&data)).await.unwrap() {
        SignedUp::Pending(order) => host.issue(&order).await,
        SignedUp::SignedIn(_) => panic!("an unverified user has no session"),
    }
}

async fn is_valid(host: &Host, mail: &Mail) -> bool {
    host.accounts().password_of_mail(token(&mail.token)).await.is_ok()
}

async fn verify(host: &Host, mail: &Mail) -> Result<GlobalId, TransactionError> {
    let stored = host.accounts().password_of_mail(token(&mail.token)).await?.unwrap();
    host.accounts().verify_login_with_password(token(&mail.token), &stored).await
}

async fn names(host: &Host) -> Vec<String> {
    let answer = ask(&host.main, "{ users(orderBy: { email: ASC }) { nodes { name } } }").await;
    let users = answer["data"]["users"]["nodes"].as_array().unwrap();
    users.iter().map(|user| user["name"].as_str().unwrap().to_owned()).collect()
}

fn cell_count(host: &Host) -> usize {
    host.credential_kinds().into_iter().filter(|kind| (12..=15).contains(kind)).count()
}

#[test]
fn a_token_needs_the_password_of_its_own_sign_up_and_the_proof_ends_the_others() {
    run(async {
        let host = Host::open(PENDING).await;
        let strangers = sign_up(&host, ANN, "eve").await.unwrap();
        let own = sign_up(&host, "Ann@example.com", "ann").await.unwrap();
        assert_eq!((&*own.to, own.kind), (ANN, MailKind::Verify));
        assert!(names(&host).await.is_empty() && host.password(ANN).await.is_none());

        let stored = host.accounts().password_of_mail(token(&own.token)).await.unwrap().unwrap();
        assert_eq!(code(host.accounts().verify_login_as(&visitor(), token(&own.token)).await), Code::BadUserInput);
        let mixed = host.accounts().verify_login_with_password(token(&strangers.token), &stored).await;
        assert_eq!(code(mixed), Code::Unauthenticated);

        let user = verify(&host, &own).await.unwrap();
        host.accounts().sign_in(&StoredPassword { user, ..stored }).await.unwrap();
        assert_eq!(names(&host).await, ["ann"]);
        assert_eq!(cell_count(&host), 0);
        assert!(verify(&host, &own).await.unwrap_err().into_failure().message.contains("used it already, sign in"));
        assert_eq!(sign_up(&host, ANN, "eve").await.unwrap().kind, MailKind::Reset);
        assert_eq!(cell_count(&host), 0);
    });
}

#[test]
fn a_form_gets_the_same_errors_for_a_free_and_a_taken_address() {
    run(async {
        let host = Host::open(PENDING).await;
        mutate(&host.main, &format!(r#"createUser(data: {{ email: "{ANN}", handle: "taken" }})"#)).await;
        for data in [r#"{"handle": "taken"}"#, r#"{"name": 1}"#, r#"{"verifiedAt": "2026-01-01T00:00:00Z"}"#] {
            let refusal = async |login| {
                host.accounts().sign_up(login, &hash("x"), Some(data)).await.err().unwrap().into_failure()
            };
            assert_eq!(refusal(ANN).await, refusal(BOB).await);
        }
        assert_eq!(cell_count(&host), 0);
    });
}

#[test]
fn a_trigger_that_stores_addresses_as_unique_values_reveals_no_user() {
    let users = PENDING.replace("@collection", r#"@collection @trigger(run: "setUp", on: [CREATED])"#);
    let schema = format!("{users} type Inbox @collection {{ id: ID! address: String! @unique }}");
    let module = r#"export async function setUp([{ after }], tx) {
        await tx.admin(`mutation ($to: String!) { createInbox(data: { address: $to }) { __typename } }`, { to: after.email });
    }"#;
    run(async {
        let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
        crate::functions::fixture::apply(&host.main, &schema, Some(module)).await.unwrap();
        verify(&host, &sign_up(&host, ANN, "ann").await.unwrap()).await.unwrap();
        assert_eq!(sign_up(&host, ANN, "eve").await.unwrap().kind, MailKind::Reset);
    });
}

#[test]
fn a_trigger_that_also_demands_an_invitation_answers_for_a_user_as_for_a_stranger() {
    let users = PENDING.replace("@collection", r#"@collection @trigger(run: "setUp", on: [CREATED])"#);
    let schema = format!("{users} type Inbox @collection {{ id: ID! address: String! @unique }}");
    let module = r#"export async function setUp([{ after }], tx) {
        if (!after.email.startsWith("ann@")) tx.fail("UNINVITED", "You are not invited.");
        await tx.admin(`mutation ($to: String!) { createInbox(data: { address: $to }) { __typename } }`, { to: after.email });
    }"#;
    run(async {
        let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
        crate::functions::fixture::apply(&host.main, &schema, Some(module)).await.unwrap();
        verify(&host, &sign_up(&host, ANN, "ann").await.unwrap()).await.unwrap();

        let refusal =
            async |login| host.accounts().sign_up(login, &hash("x"), None).await.err().unwrap().into_failure();
        assert_eq!(refusal(ANN).await, refusal(BOB).await);
    });
}

#[test]
fn a_rejection_that_quotes_the_records_of_an_address_waits_for_its_proof() {
    let users = PENDING.replace("@collection", r#"@collection @trigger(run: "check", on: [CREATED])"#);
    let invitations = r#"type Invitation @collection
      @access(to: [READ], role: "user", where: { email: { eq: "$user.email" } }) { id: ID! email: Email! team: String! }"#;
    let module = r#"export async function check([{ after }], tx) {
        const { invitations } = await tx.run("{ invitations { nodes { team } } }");
        if (after.name === "") tx.fail("NAME", "Give your name.");
        if (invitations.nodes.length > 0) tx.fail("FULL", `${invitations.nodes[0].team} is full.`);
    }"#;
    run(async {
        let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
        crate::functions::fixture::apply(&host.main, &format!("{users} {invitations}"), Some(module)).await.unwrap();
        mutate(&host.main, &format!(r#"createInvitation(data: {{ email: "{ANN}", team: "Secret" }})"#)).await;

        let nameless = host.accounts().sign_up(ANN, &hash("x"), Some(r#"{"name": ""}"#)).await;
        assert_eq!(nameless.err().unwrap().into_failure().message, "Give your name.");

        let mail = sign_up(&host, ANN, "ann").await.unwrap();
        assert_eq!(verify(&host, &mail).await.unwrap_err().into_failure().message, "Secret is full.");
    });
}

#[test]
fn another_unique_index_on_the_login_reveals_no_user() {
    let schema = PENDING
        .replace("@collection", r#"@collection @unique(fields: ["org", "email"])"#)
        .replace("name: String", r#"name: String org: String @default(value: "a")"#);
    run(async {
        let host = Host::open(&schema).await;
        mutate(&host.main, &format!(r#"createUser(data: {{ email: "{ANN}", handle: "taken" }})"#)).await;
        assert_eq!(sign_up(&host, ANN, "eve").await.unwrap().kind, MailKind::Reset);

        let data = r#"{"handle": "taken"}"#;
        let refusal =
            async |login| host.accounts().sign_up(login, &hash("x"), Some(data)).await.err().unwrap().into_failure();
        assert_eq!(refusal(ANN).await, refusal(BOB).await);
    });
}

#[test]
fn an_address_keeps_its_five_newest_sign_ups_and_gets_ten_mails_in_ten_minutes() {
    run(async {
        let host = Host::open(PENDING).await;
        let mut mails = Vec::new();
        for number in 0..11 {
            mails.extend(sign_up(&host, ANN, &format!("name {number}")).await);
        }
        assert_eq!(mails.len(), 10);
        for (number, mail) in mails.iter().enumerate() {
            assert_eq!(is_valid(&host, mail).await, number >= 6, "{number}");
        }
        assert!(host.mail(ANN, MailKind::Verify).await.is_none());

        host.travel_to(10 * MINUTE);
        let again = host.mail(ANN, MailKind::Verify).await.unwrap();
        assert!(host.mail(ANN, MailKind::Verify).await.is_none(), "one mail a minute");
        verify(&host, &again).await.unwrap();
        assert_eq!(names(&host).await, ["name 10"]);
    });
}

#[test]
fn a_full_store_drops_its_oldest_sign_up() {
    run(async {
        let host = Host::open(PENDING).await;
        // Whitespace counts towards the bound of 64 MiB, and makes no record too large.
        let data = format!("{{{}}}", " ".repeat(2 << 20));
        let mut mails = Vec::new();
        for number in 0..32 {
            let answer = host.accounts().sign_up(&format!("{number}@example.com"), &hash("x"), Some(&data)).await;
            let Ok(SignedUp::Pending(order)) = answer else { panic!("{number} is not pending") };
            mails.push(host.issue(&order).await.unwrap());
        }
        assert!(!is_valid(&host, &mails[0]).await);
        assert!(is_valid(&host, &mails[1]).await && is_valid(&host, &mails[31]).await);
        assert_eq!(cell_count(&host), 3 * 31 + 1);
    });
}

#[test]
fn sign_ups_are_sealed_expire_and_reach_no_backup() {
    run(async {
        let host = Host::open(&PENDING.replace("name: String", "name: String @encrypted")).await;
        let mail = sign_up(&host, ANN, "example").await.unwrap();
        assert_eq!(cell_count(&host), 4);
        for (key, value) in host.cells(Space::Meta, &[0x0b]) {
            assert!(!String::from_utf8_lossy(&[&key[..], &value[..]].concat()).contains("example"));
        }
        for only in [None, Some(host.main.id())] {
            assert_eq!(cell_count(&host.restored(only).await), 0);
        }

        let generation = host.main.rotate_encryption(&Session::admin()).await.unwrap();
        host.main.rewrite_encrypted(generation, String::new()).await.unwrap();
        host.travel_to(DAY - MINUTE);
        host.databases.clean_up().await.unwrap();
        assert!(is_valid(&host, &mail).await);
        host.travel_to(DAY);
        assert!(!is_valid(&host, &mail).await && host.mail(ANN, MailKind::Verify).await.is_none());
        host.databases.clean_up().await.unwrap();
        assert_eq!(cell_count(&host), 0);
    });
}

#[test]
fn a_new_index_of_logins_ends_the_sign_ups_that_no_proof_or_erasure_would_find() {
    run(async {
        let host = Host::open(&PENDING.replace("Email! @unique", "Email! @encrypted @unique")).await;
        let first = sign_up(&host, ANN, "first").await.unwrap();
        let generation = host.main.rotate_encryption(&Session::admin()).await.unwrap();
        assert!(is_valid(&host, &first).await);
        host.main.rewrite_encrypted(generation, String::new()).await.unwrap();

        let second = sign_up(&host, ANN, "second").await.unwrap();
        let other = sign_up(&host, BOB, "bob").await.unwrap();
        let user = verify(&host, &second).await.unwrap();
        mutate(&host.main, &format!(r#"eraseUsers(ids: ["{user}"])"#)).await;
        assert_eq!(code(verify(&host, &first).await), Code::Unauthenticated);

        host.databases.clean_up().await.unwrap();
        verify(&host, &other).await.unwrap();
        assert_eq!(names(&host).await, ["bob"]);
        assert_eq!(cell_count(&host), 0);
    });
}

#[test]
fn a_sign_up_does_not_open_a_later_account_and_is_erased_with_it() {
    run(async {
        let host = Host::open(PENDING).await;
        let mail = sign_up(&host, ANN, "ann").await.unwrap();
        let other = sign_up(&host, BOB, "bob").await.unwrap();
        mutate(&host.main, &format!(r#"createUser(data: {{ email: "{ANN}" }})"#)).await;
        assert_eq!(code(verify(&host, &mail).await), Code::UniqueViolation);

        let user = Users::of(&host.main).get(&Session::admin(), ANN).await.unwrap().id;
        mutate(&host.main, &format!(r#"eraseUsers(ids: ["{user}"])"#)).await;
        assert!(
            host.cells(Space::Meta, &[0x0b]).iter().all(|(_, value)| !String::from_utf8_lossy(value).contains(ANN))
        );
        assert!(!is_valid(&host, &mail).await && is_valid(&host, &other).await);
    });
}

#[test]
fn a_full_database_takes_neither_a_sign_up_nor_its_proof() {
    run(async {
        let host = Host::open(PENDING).await;
        mutate(&host.main, r#"createUser(data: { email: "first@example.com" })"#).await;
        let mail = sign_up(&host, ANN, "ann").await.unwrap();
        let quotas = Quotas { bytes: Some(1), ..Quotas::default() };
        host.databases.set_quotas(&Session::admin(), "main", |_| quotas).await.unwrap();
        host.main.measure().await.unwrap();
        assert_eq!(code(host.accounts().sign_up(BOB, &hash("x"), None).await), Code::Forbidden);
        assert_eq!(code(verify(&host, &mail).await), Code::Forbidden);
        assert!(is_valid(&host, &mail).await);
    });
}

#[test]
fn a_lost_mail_of_a_sign_up_is_replaced_at_once_and_counts_against_no_limit() {
    run(async {
        let host = Host::open(PENDING).await;
        let mut lost = sign_up(&host, ANN, "Ann").await.unwrap();
        // More than an address gets in ten minutes.
        for _ in 0..11 {
            assert!(host.mail(ANN, MailKind::Verify).await.is_none());
            host.accounts().note_lost_mail(&lost).await.unwrap();
            assert!(is_valid(&host, &lost).await);
            let next = host.mail(ANN, MailKind::Verify).await.unwrap();
            assert!(!is_valid(&host, &lost).await);
            lost = next;
        }
        verify(&host, &lost).await.unwrap();
    });
}

#[test]
fn a_pending_sign_up_follows_renames_and_drops_removed_fields() {
    let schema = |fields: &str, types: &str| {
        format!(
            r#"type User @collection @account(login: "email", verified: "verifiedAt")
              @access(to: [CREATE, READ], role: "user", where: {{ id: {{ eq: "$user.id" }} }}) {{
              id: ID! email: Email! @unique verifiedAt: DateTime @access(to: [READ]) {fields} }} {types}"#
        )
    };
    run(async {
        let types = "enum Plan { FREE PAID } type Home { town: String plan: Plan }";
        let host = Host::open(&schema("name: String motto: String plans: [Plan!] homes: [Home!]", types)).await;
        let homes = json!([{ "town": "Bonn", "plan": "PAID" }]);
        let data = json!({ "name": "Ann", "motto": "Hi", "plans": ["FREE", "PAID"], "homes": homes }).to_string();
        let Ok(SignedUp::Pending(order)) = host.accounts().sign_up(ANN, &hash("Ann"), Some(&data)).await else {
            panic!("the sign-up is not pending")
        };
        let mail = host.issue(&order).await.unwrap();

        let fields = r#"fullName: String @rename(from: "name") plans: [Plan!] homes: [Home!]"#;
        let types = r#"enum Plan { FREE PRO @rename(from: "PAID") } type Home { city: String @rename(from: "town") plan: Plan }"#;
        apply(&host.main, &schema(fields, types)).await;
        verify(&host, &mail).await.unwrap();

        let users = ask(&host.main, "{ users { nodes { fullName plans homes { city plan } } } }").await;
        let expected =
            json!([{ "fullName": "Ann", "plans": ["FREE", "PRO"], "homes": [{ "city": "Bonn", "plan": "PRO" }] }]);
        assert_eq!(users["data"]["users"]["nodes"], expected);
    });
}
