//! What a restore brings back.

use super::databases::notes;
use super::fixture::*;
use super::ways::{ALL_METHODS, identity, visitor};
use vivarium_schema::auth::{KeyInfo, MailKind, Scope};
use vivarium_schema::control::{Accounts, Keys, Users};
use vivarium_schema::{Code, Session};
use vivarium_storage::Space;

#[test]
fn a_restore_keeps_keys_and_passwords_and_ends_sessions() {
    run(async {
        let host = Host::open(USERS).await;
        let (root, ann) = (host.close().await, host.sign_up(ANN).await);
        let mail = host.mail(ANN, MailKind::Reset).await.unwrap();
        let copy = host.restored(None).await;
        assert!(!copy.accepts(&bearer(&ann.token)).await);
        assert_eq!(Users::of(&copy.main).list(&root, None, 1).await.unwrap()[0].sessions, 0);
        assert_eq!(
            code(Accounts::of(&copy.main).reset_password(token(&mail.token), &hash("x")).await),
            Code::Unauthenticated
        );
        assert!(copy.accepts(&copy.sign_in(ANN).await.unwrap()).await);
    });
}

#[test]
fn a_restore_ends_the_flows_that_were_finished_before_or_after_the_backup() {
    run(async {
        let host = Host::open(ALL_METHODS).await;
        let proved = identity("1", Some(ANN));
        let before = host.provider_flow(&visitor()).await.unwrap();
        host.accounts().finish_provider(&visitor(), &before, &proved, None).await.unwrap();
        for only in [None, Some(host.main.id())] {
            let after = host.provider_flow(&visitor()).await.unwrap();
            let copy = host.restored(only).await;
            host.accounts().finish_provider(&visitor(), &after, &proved, None).await.unwrap();
            for flow in [&before, &after] {
                assert_eq!(code(copy.accounts().open_flow(&visitor(), flow.text()).await), Code::Unauthenticated);
            }
            copy.by_provider(&proved).await.unwrap();
        }
    });
}

#[test]
fn a_backup_of_one_database_holds_nothing_of_the_others_and_stays_closed() {
    run(async {
        let host = Host::open(NOTES).await;
        host.close().await;
        let (shop, other) = (host.create("shop", NOTES).await, host.create("other", NOTES).await);
        for database in [&host.main, &shop, &other] {
            mutate(database, "createNote(data: {})").await;
            key(database, Scope::Database, "owner", "admin").await;
        }
        let copy = host.restored(Some(shop.id())).await;
        let metadata = copy.cells(Space::Meta, &[]);
        let keys: Vec<_> = metadata.iter().filter_map(|(key, value)| KeyInfo::from_cell(key, value)).collect();
        assert_eq!(keys, Keys::of(&shop).list(&Session::admin(), Scope::Database).await.unwrap());
        assert!(metadata.iter().all(|(_, value)| !String::from_utf8_lossy(value).contains("other")));
        assert!(copy.databases.is_closed().unwrap() && copy.cells(Space::Document, &[]).len() == 1);
        assert_eq!(notes(&copy.databases.get("shop").await.unwrap().unwrap()).await, 1);
        assert!(copy.create("next", NOTES).await.id() > shop.id());
    });
}
