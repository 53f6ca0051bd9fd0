//! Nothing that comes back becomes readable that was not, and no account inherits.

use super::*;
use crate::auth::fixture::{ANN, bearer};
use crate::auth::ways::{ALL_METHODS, identity, passkey};
use vivarium_schema::control::Users;
use vivarium_schema::reinstate::Restores;

/// Everyone reads the documents that they are not banned from.
const BANS: &str = r#"
type User @collection @account(login: "name") { id: ID! name: String! @unique team: String }
type Doc @collection @access(to: [READ], where: { banned: { none: { id: { eq: "$user.id" } } } }) {
  id: ID! name: String! @unique banned: [User!]!
}
"#;

#[tokio::test]
async fn what_comes_back_is_closed_until_all_of_it_is_there() {
    let host = Host::open(BANS).await;
    let db = &host.main;
    let (ann, bob) = (user(db, "ann", "red").await, user(db, "bob", "red").await);
    create(db, "Doc", "plan", r#"banned: { connect: [{ name: "bob" }] }"#).await;
    let mut backup = Backup::of(&host).await;
    let sees = async |session| ask(db, session, "{ docs { nodes { name } } }").await.to_string().contains("plan");

    // A collection that still exists cannot be closed, so its rule would hold for a moment.
    refused(backup.begin(db, choice(&["Doc"])).await, Code::PreconditionFailed, "related records are absent");
    apply(db, BANS.split("type Doc").next().unwrap()).await;
    let mut progress = backup.begin(db, choice(&["Doc"])).await.unwrap();
    while let Some(page) = backup.page(&progress).await {
        assert!(!sees(&bob).await && !sees(&ann).await);
        progress = send(db, &page).await.unwrap();
    }
    assert!(sees(&ann).await && !sees(&bob).await);
}

#[tokio::test]
async fn a_collection_stays_closed_without_the_references_that_its_rule_reads() {
    const EMBARGOES: &str = r#"
        type Embargo @collection { id: ID! name: String! @unique }
        extend type Embargo { doc: Doc @relation(inverse: "embargoes") }
        type Doc @collection @history
        extend type Doc @access(to: [READ], role: "public", where: { embargoes: { count: { eq: 0 } } })
        extend type Doc { id: ID! name: String! @unique embargoes: [Embargo!]! @relation(inverse: "doc") }"#;
    let Host { main: db, .. } = &Host::open(EMBARGOES).await;
    create(db, "Doc", "plan", r#"embargoes: { create: [{ name: "press" }] }"#).await;
    apply(db, &without(EMBARGOES, &["Doc"])).await;
    age_history(db).await;
    let report = undrop(db, &["Doc"]).await;
    assert_eq!(counts(&report), [1, 0, 0]);
    assert!(report.notes[1].starts_with("Doc, Embargo.doc stay closed"), "{report:?}");
    assert!(!ask(db, &role("public"), "{ docs { nodes { name } } }").await.to_string().contains("plan"));
}

/// Everyone reads the documents that have no ban and no lock.
const GUARDED: &str = r#"
type Lock @collection { id: ID! name: String! @unique }
type Ban @collection { id: ID! name: String! @unique }
extend type Ban { doc: Doc @relation(inverse: "bans", onDelete: CASCADE) }
type Doc @collection { id: ID! name: String! @unique bans: [Ban!]! @relation(inverse: "doc") }
extend type Doc { lock: Lock @relation(onDelete: SET_NULL) }
extend type Doc @access(to: [READ], role: "public", where: { bans: { count: { eq: 0 } }, lock: { isNull: true } })
"#;

async fn guarded() -> Host {
    let host = Host::open(GUARDED).await;
    create(&host.main, "Doc", "banned", r#"bans: { create: [{ name: "ban" }] }"#).await;
    create(&host.main, "Doc", "locked", r#"lock: { create: { name: "lock" } }"#).await;
    create(&host.main, "Doc", "open", "").await;
    host
}

async fn public_docs(db: &Database) -> String {
    values(&ask(db, &role("public"), "{ docs { nodes { name } } }").await)
}

#[tokio::test]
async fn a_record_does_not_return_without_what_its_rule_tests_for() {
    let host = guarded().await;
    let (db, mut backup) = (&host.main, Backup::of(&host).await);
    for (collection, name) in [("Doc", "banned"), ("Doc", "locked"), ("Doc", "open"), ("Lock", "lock")] {
        delete(db, collection, name).await;
    }
    refused(backup.begin(db, choice(&["Doc"])).await, Code::PreconditionFailed, "add --collection Ban");
    refused(backup.begin(db, choice(&["Doc", "Ban"])).await, Code::PreconditionFailed, "(Doc.bans), and those come");

    let begun = backup.begin(db, Choice { accept_access: true, ..choice(&["Doc", "Ban"]) }).await.unwrap();
    let report = backup.complete(db, begun).await;
    assert_eq!(losses(&report), ["1 Doc: the target of Doc.lock is gone"]);
    assert!(report.losses[0].detail.as_ref().unwrap().ends_with("add --collection Lock."));
    assert_eq!(public_docs(db).await, "open");
    let begun = backup.begin(db, Choice { accept_access: true, ..choice(&["Doc", "Lock"]) }).await.unwrap();
    assert_eq!(counts(&backup.complete(db, begun).await), [2, 0, 0]);
    assert_eq!(public_docs(db).await, "open");
}

#[tokio::test]
async fn a_collection_stays_closed_after_a_loss_that_its_rule_tests_for() {
    for (collection, name, relation) in [("Ban", "ban", "(Doc.bans)"), ("Lock", "lock", "(Doc.lock)")] {
        let host = guarded().await;
        let db = &host.main;
        apply(db, &without(GUARDED, &["Doc"])).await;
        delete(db, collection, name).await;
        let report = undrop(db, &["Doc"]).await;
        assert!(report.records == 3 && report.incomplete && report.notes[0].contains(relation), "{report:?}");
        let answer = ask(db, &role("public"), "{ docs { nodes { name } } }").await;
        assert_eq!(answer["errors"][0]["extensions"]["code"], "GRAPHQL_VALIDATION_FAILED", "{answer}");
    }
}

#[tokio::test]
async fn wider_access_must_be_accepted() {
    let (Host { main: db, .. }, admin) = (&Host::open(FILES).await, &Session::admin());
    for name in ["kept", "replaced"] {
        create(db, "File", name, r#"text: "secret""#).await;
    }
    let replaced = id(db, "file", "replaced").await;
    apply(db, &FILES.replace(" text: String", "").replace(r#"role: "reader""#, r#"role: "public""#)).await;
    delete(db, "File", "replaced").await;
    create(db, "File", "impostor", &format!("id: {replaced:?}")).await;

    refused(
        Restores::of(db).undrop(admin, &choice(&["File.text"]), None).await,
        Code::PreconditionFailed,
        "File is readable by public",
    );
    let report =
        Restores::of(db).undrop(admin, &Choice { accept_access: true, ..choice(&["File.text"]) }, None).await.unwrap();
    assert_eq!(losses(&report), ["1 File.text: a newer File has the id"]);
    let files = ask(db, &role("public"), "{ files(orderBy: { name: ASC }) { nodes { name text } } }").await;
    assert_eq!(values(&files), "impostor null kept secret");
}

#[tokio::test]
async fn users_come_back_signed_out_and_nobody_inherits() {
    const ACCOUNTS: &str = r#"
        type User @collection @account(login: "name") { id: ID! name: String! @unique }
        extend type User @access(to: [CREATE, READ], where: { id: { eq: "$user.id" } })
        type Note @collection { id: ID! name: String! @unique
          owner: User @relation(onDelete: CASCADE)
        }"#;
    let (host, admin) = (Host::open(ACCOUNTS).await, &Session::admin());
    let db = &host.main;
    let ann = bearer(&host.sign_up(ANN).await.token);
    for login in ["bob", "eve"] {
        host.sign_up(login).await;
    }
    Users::of(db).block(admin, "eve").await.unwrap();
    create(db, "Note", "diary", r#"owner: { connect: { name: "bob" } }"#).await;
    assert!(host.accepts(&ann).await);

    apply(db, &without(ACCOUNTS, &["User"])).await;
    host.databases.clean_up().await.unwrap();
    assert_eq!(counts(&undrop(db, &["User"]).await), [3, 1, 0]);
    assert!(!host.accepts(&ann).await);
    assert!(host.accepts(&host.sign_in(ANN).await.unwrap()).await);
    let is_blocked = async |login: &str| {
        let users = Users::of(db).list(admin, None, 10).await.unwrap();
        users.iter().find(|user| user.login.as_deref() == Some(login)).unwrap().blocked
    };
    assert!(is_blocked("eve").await);

    // Another person takes the login of a deleted user.
    let mut backup = Backup::of(&host).await;
    for login in [ANN, "bob", "eve"] {
        delete(db, "User", login).await;
    }
    host.sign_up("Bob").await;
    let report = backup.restore(db, &["User", "Note"]).await;
    assert_eq!(losses(&report), ["1 User: another record has its name", "1 Note: the target of Note.owner is gone"]);
    assert_eq!(host.password(ANN).await, None);
    assert!(is_blocked("eve").await && !is_blocked(ANN).await);
}

#[tokio::test]
async fn identities_and_passkeys_come_back_as_passwords_do() {
    let schema = format!("{ALL_METHODS} type Note @collection {{ id: ID! }}");
    let host = Host::open(&schema).await;
    let db = &host.main;
    let entered = host.by_provider(&identity("ann", Some(ANN))).await.unwrap().session;
    host.add_passkey(&bearer(&entered.token), "key").await.unwrap();
    let ways_in = async || {
        let by_passkey = host.by_passkey(entered.user, passkey("key", 0)).await;
        [host.by_provider(&identity("ann", None)).await.is_ok(), by_passkey.is_ok()]
    };

    apply(db, "type Note @collection { id: ID! }").await;
    host.databases.clean_up().await.unwrap();
    undrop(db, &["User"]).await;
    assert_eq!(ways_in().await, [true; 2]);

    let mut backup = Backup::of(&host).await;
    crate::auth::fixture::mutate(db, &format!(r#"deleteUser(by: {{ email: "{ANN}" }})"#)).await;
    assert_eq!(counts(&backup.restore(db, &["User"]).await)[0], 1);
    assert_eq!(ways_in().await, [false; 2]);
}
