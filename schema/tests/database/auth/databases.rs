//! Several databases in one cluster.

use super::fixture::*;
use vivarium_schema::auth::{Origin, Scope};
use vivarium_schema::control::{Accounts, AuditLog, Keys, Users};
use vivarium_schema::database::{Quotas, verify};
use vivarium_schema::{Code, Database, Session};
use vivarium_storage::Space;
use vivarium_storage::runtime::mutation_testing::assert_killed;

pub async fn notes(database: &Database) -> u64 {
    ask(database, "{ notes { totalCount } }").await["data"]["notes"]["totalCount"].as_u64().unwrap()
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bugs_are_detected() {
    assert_killed("key-opens-other-databases", "auth::databases::a_credential_is_unknown_in_other_databases");
    for bug in ["cached-credential-survives-revoke", "commit-ignores-revocation"] {
        assert_killed(bug, "auth::keys::a_revocation_stops_its_key_and_no_other");
    }
}

#[test]
fn a_credential_is_unknown_in_other_databases() {
    run(async {
        let host = Host::open(USERS).await;
        let shop = host.create("shop", USERS).await;
        let root = host.close().await;
        let owner = key(&host.main, Scope::Database, "owner", "admin").await;
        for session in [&owner, &bearer(&host.sign_up(ANN).await.token)] {
            assert!(host.accepts(session).await && !accepts(&shop, session).await);
        }
        assert!(accepts(&shop, &root).await && Accounts::of(&shop).password_of_login(ANN).await.unwrap().is_none());
        assert!(!shop.identify_local(&Session::anonymous(Origin::Local)).await.unwrap().is_admin());
        assert_eq!(Keys::of(&shop).list(&root, Scope::Database).await.unwrap(), []);
        assert_eq!(code(host.databases.list(&owner).await), Code::Forbidden);
        assert_eq!(code(host.databases.drop_database(&owner, "shop").await), Code::Forbidden);
        assert_eq!(
            code(Keys::of(&host.main).create(&owner, Scope::Cluster, new_key("a", "admin")).await),
            Code::Forbidden
        );
        assert_eq!(code(AuditLog::of(&host.main).entries(&owner, Scope::Cluster, None, 1).await), Code::Forbidden);
        assert_eq!(verify(host.node(), host.main.id()).await.unwrap().problems, [""; 0]);
    });
}

#[test]
fn bad_changes_of_the_registry_are_refused() {
    run(async {
        let (host, admin) = (Host::open(NOTES).await, Session::admin());
        for name in ["", "Shop", "1a", "a/b", &"a".repeat(64)] {
            assert_eq!(code(host.databases.create(&admin, name, Quotas::default()).await), Code::BadUserInput);
        }
        assert_eq!(code(host.databases.create(&admin, "main", Quotas::default()).await), Code::UniqueViolation);
        assert_eq!(code(host.databases.drop_database(&admin, "main").await), Code::BadUserInput);
        assert_eq!(code(host.databases.purge(&admin, "main").await), Code::NotFound);
        let zero = Quotas { cost: Some(0), ..Quotas::default() };
        assert_eq!(code(host.databases.set_quotas(&admin, "main", |_| zero).await), Code::BadUserInput);
    });
}

#[test]
fn a_dropped_database_serves_nothing_until_it_is_brought_back() {
    run(async {
        let (host, admin) = (Host::open(NOTES).await, Session::admin());
        let shop = host.create("shop", NOTES).await;
        mutate(&shop, "createNote(data: {})").await;
        let pending = pending_write(&shop, &admin).await;
        host.databases.drop_database(&admin, "shop").await.unwrap();
        assert!(!commits(pending).await && host.databases.get("shop").await.unwrap().is_none());
        assert_eq!(ask(&shop, "{ notes { totalCount } }").await["errors"][0]["extensions"]["code"], "NOT_FOUND");
        assert!(shop.apply_schema(&format!("{NOTES} {USERS}"), Default::default()).await.is_err());
        assert_eq!(notes(&host.create("shop", NOTES).await).await, 0);
        assert_eq!(code(host.databases.undrop(&admin, "shop").await), Code::UniqueViolation);
        host.databases.drop_database(&admin, "shop").await.unwrap();
        host.databases.purge(&admin, "shop").await.unwrap();
        host.travel_to(6 * DAY);
        host.databases.clean_up().await.unwrap();
        host.databases.undrop(&admin, "shop").await.unwrap();
        assert_eq!(notes(&host.databases.get("shop").await.unwrap().unwrap()).await, 1);
        assert_eq!(host.databases.list(&admin).await.unwrap().len(), 2);
    });
}

#[test]
fn a_purge_deletes_all_cells_of_its_database_and_no_others() {
    run(async {
        let (host, admin) = (Host::open(NOTES).await, Session::admin());
        host.close().await;
        mutate(&host.create("kept", NOTES).await, "createNote(data: {})").await;
        let keys = || {
            [Space::Meta, Space::Document, Space::Index].map(|space| {
                // Idempotency records and the cluster's audit log grow in any case.
                let keys = host.cells(space, &[]).into_iter().map(|(key, _)| key);
                keys.filter(|key| key[0] != 0x02 && !key.starts_with(&[0x0c, 0, 0, 0, 0])).collect::<Vec<_>>()
            })
        };
        let before = keys();
        let shop = host
            .create("shop", &format!("{USERS} type Note @collection {{ id: ID! n: Int! @autoIncrement @unique }}"))
            .await;
        mutate(&shop, &format!("createNotes(data: [{}])", "{} ".repeat(600))).await;
        key(&shop, Scope::Database, "ci", "ci").await;
        Accounts::of(&shop).sign_up(ANN, &hash("first"), None).await.unwrap();
        Users::of(&shop).block(&admin, ANN).await.unwrap();
        host.databases.drop_database(&admin, "shop").await.unwrap();
        host.travel_to(7 * DAY);
        host.databases.clean_up().await.unwrap();
        assert_eq!(keys(), before);
        assert_eq!(code(shop.identify_local(&admin).await), Code::NotFound);
        assert_eq!(code(host.databases.undrop(&admin, "shop").await), Code::NotFound);
        assert!(host.create("shop", NOTES).await.id() > shop.id());
    });
}

#[test]
fn a_full_database_refuses_growth_and_allows_deletes() {
    run(async {
        let host = Host::open(&format!("{NOTES} {USERS}")).await;
        mutate(&host.main, &format!(r#"createNote(data: {{ text: "{}" }})"#, "x".repeat(2_000))).await;
        let quotas = Quotas { bytes: Some(1_000), ..Quotas::default() };
        host.databases.set_quotas(&Session::admin(), "main", |_| quotas).await.unwrap();
        assert_eq!(host.main.quotas(), quotas);
        assert!((2_000..2_100).contains(&host.main.measure().await.unwrap()));
        let create = async || ask(&host.main, "mutation { createNote(data: {}) { __typename } }").await;
        assert_eq!(create().await["errors"][0]["extensions"]["quota"], "bytes");
        assert_eq!(code(Accounts::of(&host.main).sign_up(ANN, &hash("first"), None).await), Code::Forbidden);
        mutate(&host.main, r#"updateNotes(where: { text: { ne: "" } }, data: { text: "short" })"#).await;
        mutate(&host.main, r#"deleteNotes(where: { text: { eq: "short" } })"#).await;
        until("background work measures again", || async { create().await.get("errors").is_none() }).await;
    });
}
