//! Credentials and databases on three nodes.

use super::fixture::*;
use super::ways::{ALL_METHODS, passkey};
use crate::schema_change::cluster::Cluster;
use vivarium_consensus::{Consistency, FeatureLevel};
use vivarium_schema::auth::{FlowPurpose, MailKind, Passkey, Scope};
use vivarium_schema::control::{Accounts, Keys};
use vivarium_schema::database::ApplyOptions;
use vivarium_schema::{Code, Databases, Session};

#[test]
fn changes_hold_on_every_node_and_keys_work_without_a_leader() {
    run(async {
        let cluster = Cluster::of(3).await;
        let [one, two, three] =
            [1, 2, 3].map(|node| Databases::new(cluster.nodes[&node].node().clone(), Default::default()));
        let root = key(one.main(), Scope::Cluster, "root", "admin").await;
        two.create(&root, "shop", Default::default()).await.unwrap();
        let (here, there) = (one.get("shop").await.unwrap().unwrap(), three.get("shop").await.unwrap().unwrap());
        let ci = key(&here, Scope::Database, "ci", "ci").await;
        there.identify(&ci, Consistency::Stale).await.unwrap();
        Keys::of(&here).revoke(&root, Scope::Database, "ci").await.unwrap();
        assert!(!accepts(&there, &ci).await);
        for stopped in [one, two] {
            stopped.main().node().close().await.unwrap();
        }
        assert!(three.main().identify_local(&root).await.unwrap().is_cluster_monitor());
        assert_eq!(code(there.identify_local(&ci).await), Code::Unauthenticated);
    });
}

#[test]
fn keys_and_databases_wait_for_a_member_of_feature_level_1() {
    run(async {
        let mut cluster = Cluster::of(3).await;
        let (node, older) = stop_member_below(&mut cluster, FeatureLevel::ACCESS_CONTROL).await;
        assert!(node.outdated_members().await.unwrap().is_empty(), "the features of level 1 stay available");
        let (databases, admin) = (Databases::new(node, Default::default()), Session::admin());
        let refused = Keys::of(databases.main()).create(&admin, Scope::Cluster, new_key("root", "admin")).await;
        assert!(refused.err().unwrap().into_failure().message.ends_with(&format!("not known to run on node {older}.")));
        assert_eq!(code(databases.create(&admin, "shop", Default::default()).await), Code::PreconditionFailed);
    });
}

#[test]
fn a_forwarding_key_methods_and_a_new_address_wait_for_a_member_that_would_misread_them() {
    run(async {
        let mut cluster = Cluster::of(3).await;
        let (node, _) = stop_member_below(&mut cluster, FeatureLevel::EXACT_RESULTS).await;
        let databases = Databases::new(node, Default::default());
        let root = key(databases.main(), Scope::Cluster, "root", "admin").await;
        let refused = Keys::of(databases.main()).create(&root, Scope::Database, new_key("web", "@forward")).await;
        assert_eq!(code(refused), Code::PreconditionFailed);

        let (main, options) = (databases.main(), ApplyOptions { force: true, ..ApplyOptions::default() });
        let refused = format!("{:?}", main.apply_schema(ALL_METHODS, options).await.err().unwrap());
        assert!(refused.contains("would drop identities and passkeys"), "{refused}");
        apply(main, &ALL_METHODS.replace("PASSWORD, CODE, PROVIDER, PASSKEY", "PASSWORD")).await;
        mutate(main, &format!(r#"createUser(data: {{ email: "{ANN}" }})"#)).await;
        let accounts = Accounts::of(main);
        let mail = accounts.request_mail(ANN, MailKind::Reset).await.unwrap().unwrap();
        let session = bearer(&accounts.reset_password(token(&mail.token), &hash("own")).await.unwrap().token);
        assert_eq!(code(accounts.request_address(&session, "new@example.com").await), Code::PreconditionFailed);
    });
}

#[test]
fn only_the_name_of_a_passkey_waits_for_a_member_that_would_drop_it() {
    run(async {
        let mut cluster = Cluster::of(3).await;
        let (node, _) = stop_member_below(&mut cluster, FeatureLevel::FINER_ACCESS).await;
        let databases = Databases::new(node, Default::default());
        let main = databases.main();
        apply(main, ALL_METHODS).await;
        mutate(main, &format!(r#"createUser(data: {{ email: "{ANN}" }})"#)).await;
        let accounts = Accounts::of(main);
        let mail = accounts.request_mail(ANN, MailKind::Reset).await.unwrap().unwrap();
        let session = bearer(&accounts.reset_password(token(&mail.token), &hash("own")).await.unwrap().token);
        let (flow, _) = accounts.start_flow(&session, FlowPurpose::CreatePasskey).await.unwrap();
        let named = Passkey { name: Some("Phone".to_owned()), ..passkey("key", 0) };
        assert_eq!(code(accounts.add_passkey(&session, &flow, &named).await), Code::PreconditionFailed);
        accounts.add_passkey(&session, &flow, &passkey("key", 0)).await.unwrap();
    });
}
