//! What the first proof of an address keeps and drops. `laws::addresses` draws the ways together.

use super::fixture::*;
use super::ways::*;
use crate::fixtures::server::{json, request};
use serde_json::{Value, json};
use vivarium_schema::auth::{MailKind, NoticeKind, SignedUp};
use vivarium_schema::database::Quotas;
use vivarium_schema::{Code, GlobalId, Session};

const BOB: &str = "bob@example.com";
const TASKS: &str = "type Task @collection { id: ID! user: User! @relation(onDelete: CASCADE) }";

/// [`ALL_METHODS`] with these fields in place of `name`.
fn with_fields(fields: &str) -> String {
    ALL_METHODS.replace("name: String", fields)
}

/// A sign-up that nobody verifies.
async fn abandon(host: &Host, address: &str, data: Value) -> GlobalId {
    host.accounts().sign_up(address, &hash("stranger"), Some(&data.to_string())).await.unwrap();
    host.accounts().password_of_login(address).await.unwrap().unwrap().user
}

async fn read(host: &Host, user: GlobalId, fields: &str) -> Value {
    ask(&host.main, &format!(r#"{{ user(by: {{ id: "{user}" }}) {{ {fields} }} }}"#)).await["data"]["user"].take()
}

async fn assign_task(host: &Host, user: GlobalId) {
    mutate(&host.main, &format!(r#"createTask(data: {{ user: {{ connect: {{ id: "{user}" }} }} }})"#)).await;
}

#[test]
fn the_owners_data_replaces_a_strangers_and_what_a_function_wrote_stays() {
    run(async {
        let fields = r#"name: String @unique bio: String @default(value: "none") score: Int @access(to: [READ])"#;
        let schema =
            format!(r#"{} {TASKS} type Mutation {{ score: Int @function(role: "public") }}"#, with_fields(fields));
        let module = r#"export async function score(_, tx) {
            await tx.admin(`mutation { updateUser(by: { email: "ann@example.com" }, data: { score: 7 }) { __typename } }`);
            return 7;
        }"#;
        let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
        crate::functions::fixture::apply(&host.main, &schema, Some(module)).await.unwrap();
        let user = abandon(&host, ANN, json!({ "name": "Ann", "bio": "planted" })).await;
        assign_task(&host, user).await;
        assert_eq!(ask(&host.main, "mutation { score }").await["data"]["score"], 7);

        let mail = host.mail(ANN, MailKind::SignIn).await.unwrap();
        assert_eq!(
            code(host.accounts().sign_in_by_link(&mail.token, Some(r#"{"score":1}"#)).await),
            Code::BadUserInput
        );
        let entered = host.accounts().sign_in_by_link(&mail.token, Some(r#"{"name":"Ann"}"#)).await.unwrap();
        assert!(entered.is_created && entered.session.user == user);
        assert!(host.accepts(&bearer(&entered.session.token)).await);
        assert_eq!(read(&host, user, "name bio score").await, json!({ "name": "Ann", "bio": "none", "score": 7 }));
        assert_eq!(host.password(ANN).await, None);
        assert_eq!(ask(&host.main, "{ tasks { totalCount } }").await["data"]["tasks"]["totalCount"], 1);
    });
}

#[test]
fn a_sign_up_with_a_relation_gives_way_to_a_new_user_and_takes_no_record_along() {
    run(async {
        let fields = "boss: User @relation(onDelete: SET_NULL)";
        let schema = with_fields(fields).replace("@history", r#"@access(to: [READ], role: "user")"#);
        let host = Host::open(&format!("{schema} {TASKS}")).await;
        let (eve, _) = host.enter("eve@example.com").await;
        let data = json!({ "boss": { "connect": { "id": eve.to_string() } } });
        let alone = abandon(&host, ANN, data.clone()).await;
        let referenced = abandon(&host, BOB, data).await;
        assign_task(&host, referenced).await;

        for (address, earlier) in [(ANN, alone), (BOB, referenced)] {
            let (user, _) = host.enter(address).await;
            assert_ne!(user, earlier);
            assert_eq!(read(&host, user, "boss { id }").await, json!({ "boss": null }));
        }
        assert_eq!(read(&host, alone, "id").await, Value::Null);
        let login = read(&host, referenced, "email").await["email"].as_str().unwrap().to_owned();
        assert!(login.starts_with("unproved-") && login.ends_with("@example.com"), "{login}");
        assert_eq!(host.password(&login).await, None);
    });
}

#[test]
fn a_reset_keeps_a_required_value_unless_a_rule_names_its_field() {
    run(async {
        let schema = with_fields("name: String! delegate: String!");
        let rule = r#"@access(to: [READ], role: "user", where: { delegate: { eq: "$user.email" } })"#;
        let host = Host::open(&schema.replace("@history", rule)).await;
        let user = abandon(&host, ANN, json!({ "name": "Ann", "delegate": "eve@example.com" })).await;
        let mailed = token(&host.mail(ANN, MailKind::Reset).await.unwrap().token);
        assert_eq!(code(host.accounts().reset_password(mailed, &hash("own")).await), Code::BadUserInput);
        host.accounts().reset_password_with_data(mailed, &hash("own"), Some(r#"{"delegate":""}"#)).await.unwrap();
        assert_eq!(read(&host, user, "name delegate").await, json!({ "name": "Ann", "delegate": "" }));
        assert!(host.sign_in(ANN).await.is_ok());
    });
}

#[test]
fn a_required_value_is_kept_unless_a_rule_reads_that_very_field() {
    let notes = |condition: &str| {
        format!(
            r#"type Note @collection @access(to: [READ], role: "user", where: {condition}) {{
                id: ID! name: String owner: User! carer: String @computed(expr: "owner.name") }}"#
        )
    };
    run(async {
        for (condition, is_kept) in [
            (r#"{ name: { ne: "internal" } }"#, true),
            (r#"{ owner: { name: { eq: "$user.email" } } }"#, false),
            (r#"{ not: { owner: { lower: { ne: "$user.email" } } } }"#, false),
            (r#"{ carer: { eq: "$user.email" } }"#, false),
        ] {
            let users = with_fields(r#"name: String! lower: String @computed(expr: "lower(name)", stored: true)"#);
            let host = Host::open(&format!("{users} {}", notes(condition))).await;
            abandon(&host, ANN, json!({ "name": "eve@example.com" })).await;
            let mail = host.mail(ANN, MailKind::SignIn).await.unwrap();
            assert_eq!(host.by_link(&mail).await.is_ok(), is_kept, "{condition}");
        }
    });
}

#[test]
fn a_sign_up_that_an_admin_has_changed_is_replaced_and_never_deleted() {
    run(async {
        let schema = with_fields("name: String bio: String picture: File boss: User @relation(onDelete: SET_NULL)");
        let host = Host::open(&schema.replace("@history", r#"@access(to: [READ], role: "user")"#)).await;
        let (eve, _) = host.enter("eve@example.com").await;
        let plain = abandon(&host, ANN, json!({ "name": "Eve", "boss": null })).await;
        let related = abandon(&host, BOB, json!({ "boss": { "connect": { "id": eve.to_string() } } })).await;
        let picture = r#"{ name: "a.txt", type: "text/plain", base64: "aGk=" }"#;
        let update = format!(
            r#"updateUsers(where: {{ bio: {{ isNull: true }} }}, data: {{ bio: "checked", picture: {picture} }})"#
        );
        mutate(&host.main, &update).await;

        assert_eq!(host.enter(ANN).await.0, plain);
        assert_eq!(read(&host, plain, "name bio").await, json!({ "name": null, "bio": "checked" }));
        let lines = super::exports::export(&host, Default::default()).await;
        assert_eq!(lines.iter().find(|line| line["email"] == ANN).unwrap()["picture"]["base64"], "aGk=");
        assert_ne!(host.enter(BOB).await.0, related);
        assert_eq!(read(&host, related, "bio").await, json!({ "bio": "checked" }));
    });
}

#[test]
fn a_sign_up_that_an_admin_has_handed_over_keeps_its_data() {
    run(async {
        let host = Host::open(ALL_METHODS).await;
        let user = abandon(&host, ANN, json!({ "name": "Bob" })).await;
        host.rename(user, BOB).await;
        assert_eq!(host.enter(BOB).await.0, user);
        assert_eq!(read(&host, user, "name").await["name"], "Bob");
    });
}

#[test]
fn a_record_keeps_its_id_only_if_its_trigger_has_seen_the_owners_data() {
    run(async {
        let schema =
            with_fields("name: String bio: String").replace("@history", r#"@trigger(run: "seen", on: [CREATED])"#);
        let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
        crate::functions::fixture::apply(&host.main, &schema, Some("export function seen() {}")).await.unwrap();
        for (address, data, keeps_id) in
            [(ANN, r#"{ "bio": "b", "name": "a" }"#, true), (BOB, r#"{"name":"a"}"#, false)]
        {
            let user = abandon(&host, address, json!({ "name": "a", "bio": "b" })).await;
            let mail = host.mail(address, MailKind::SignIn).await.unwrap();
            let entered = host.accounts().sign_in_by_link(&mail.token, Some(data)).await.unwrap();
            assert_eq!(entered.session.user == user, keeps_id, "{data}");
        }
    });
}

#[test]
fn a_form_that_comes_again_with_its_password_keeps_the_mail_and_the_newest_data() {
    let schema = with_fields("name: String @unique boss: User @relation(onDelete: SET_NULL)");
    run(async {
        for has_relation in [false, true] {
            let host = Host::open(&schema.replace("@history", r#"@access(to: [READ], role: "user")"#)).await;
            host.enter(BOB).await;
            let boss = if has_relation { json!({ "connect": { "email": BOB } }) } else { Value::Null };
            let form = |name: &str| json!({ "name": name, "boss": boss });
            let mut mails = Vec::new();
            for data in [form("An"), form("An"), form("Ann"), json!({})] {
                let answer = host.accounts().sign_up(ANN, &hash("own"), Some(&data.to_string())).await.unwrap();
                let SignedUp::Pending(mail) = answer else { panic!("an unverified user has no session") };
                mails.extend(mail);
            }
            assert_eq!(mails.len(), 1, "one mail a minute");

            let mailed = token(&mails[0].token);
            let stored = host.accounts().password_of_mail(mailed).await.unwrap().unwrap();
            let user = host.accounts().verify_login_with_password(mailed, &stored).await.unwrap();
            let seen = read(&host, user, "name boss { id }").await;
            assert!(seen["name"] == "Ann" && seen["boss"].is_object() == has_relation, "{seen}");
        }
    });
}

#[test]
fn a_reset_to_the_password_of_a_sign_up_confirms_it() {
    run(async {
        let host = Host::open(&with_fields("name: String")).await;
        for (address, password, name) in [(ANN, "stranger", json!("typed")), (BOB, "other", Value::Null)] {
            let user = abandon(&host, address, json!({ "name": "typed" })).await;
            let mailed = token(&host.mail(address, MailKind::Reset).await.unwrap().token);
            host.accounts().reset_password(mailed, &hash(password)).await.unwrap();
            assert_eq!(read(&host, user, "name").await["name"], name);
        }
    });
}

#[test]
fn an_unproved_sign_up_creates_related_records_and_takes_none() {
    run(async {
        let tasks = r#"type Task @collection @access(to: [CREATE, READ, UPDATE], role: "user") {
            id: ID! number: Int! @unique user: User @relation(inverse: "tasks") }"#;
        let users = with_fields(r#"tasks: [Task!]! @relation(inverse: "user")"#);
        let host = Host::open(&format!("{users} {tasks}")).await;
        mutate(&host.main, "createTask(data: { number: 1 })").await;
        abandon(&host, ANN, json!({ "tasks": { "create": [{ "number": 2 }] } })).await;
        let connect = Some(r#"{ "tasks": { "connect": [{ "number": 1 }] } }"#);
        for address in [ANN, BOB] {
            assert_eq!(code(host.accounts().sign_up(address, &hash("x"), connect).await), Code::Forbidden);
        }

        let mail = host.mail(BOB, MailKind::SignIn).await.unwrap();
        let user = host.accounts().sign_in_by_link(&mail.token, connect).await.unwrap().session.user;
        assert_eq!(read(&host, user, "tasks { totalCount }").await["tasks"]["totalCount"], 1);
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
        abandon(&host, ANN, json!({})).await;
        abandon(&host, BOB, json!({})).await;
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
            let SignedUp::Pending(mail) = host.accounts().sign_up(login, &hash("x"), None).await.unwrap() else {
                panic!("an unverified user has no session")
            };
            assert_eq!(mail.is_some(), is_mailed, "{login}");
            assert_eq!(host.mail(login, MailKind::Reset).await.is_some(), is_mailed, "{login}");
            let user = host.accounts().password_of_login(login).await.unwrap().unwrap().user;
            let notice = host.accounts().notice(user, NoticeKind::PasskeyAdded).await.unwrap();
            assert_eq!(notice.is_some(), is_mailed, "{login}");
        }
    });
}
