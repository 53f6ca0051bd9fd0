//! API keys, and callers without a credential.

use super::fixture::*;
use std::time::Duration;
use vivarium_schema::auth::{Installed, Origin, ROTATION_GRACE, Scope, Token, TokenKind, ViewAs, cursor_key};
use vivarium_schema::bulk::Bulk;
use vivarium_schema::control::Keys;
use vivarium_schema::{Code, Session};
use vivarium_storage::Space;
use vivarium_storage::runtime::Runtime;

#[test]
fn the_token_format_is_stable_and_detects_any_changed_character() {
    assert!(Token::parse(&format!("vivk_{}1DZ5UC", "0".repeat(43))).is_some());
    let (secret, generated) = Token::generate(TokenKind::Session, &Runtime::seeded(1));
    let text = secret.expose();
    assert_eq!((Token::parse(text), text.len(), &text[..5]), (Some(generated), 54, "vivs_"));
    for at in 0..text.len() {
        for other in ["k", "7", "é", ""].into_iter().filter(|other| **other != text[at..=at]) {
            assert_eq!(Token::parse(&[&text[..at], other, &text[at + 1..]].concat()), None);
        }
        assert_eq!(Token::parse(&text[..at]), None);
    }
}

#[test]
fn the_first_key_closes_the_cluster_and_no_write_crosses_it() {
    run(async {
        let host = Host::open(NOTES).await;
        let local = Session::anonymous(Origin::Local);
        assert!(host.identify(&local).await.is_cluster_admin() && !host.databases.is_closed().unwrap());
        for (scope, role) in [(Scope::Database, "admin"), (Scope::Cluster, "monitor")] {
            assert_eq!(
                code(Keys::of(&host.main).create(&local, scope, new_key("a", role)).await),
                Code::PreconditionFailed
            );
        }
        let mut pending = pending_write(&host.main, &local).await;
        assert_eq!(cursor_key(&mut pending, host.main.id()).await.unwrap(), None);
        let issued = Keys::of(&host.main).create(&local, Scope::Cluster, new_key("root", "admin")).await.unwrap();
        assert!(issued.first && issued.info.expires_at.is_none() && host.databases.is_closed().unwrap());
        assert!(!commits(pending).await);
        assert!(host.identify(&local).await.principal.roles.is_empty());
        assert!(host.identify(&Session::development(Origin::Local)).await.is_admin());
        assert_eq!(
            code(Keys::of(&host.main).create(&local, Scope::Cluster, new_key("b", "admin")).await),
            Code::Forbidden
        );
        assert!(cursor_key(&mut begin(&host.main).await.0, host.main.id()).await.unwrap().is_some());
        for (key, value) in host.cells(Space::Meta, &[]) {
            assert!(!String::from_utf8_lossy(&[&key, &value[..]].concat()).contains(&issued.token.expose()[5..25]));
        }
    });
}

#[test]
fn a_foreign_page_is_public_once_the_schema_has_a_rule() {
    run(async {
        let host = Host::open(NOTES).await;
        let page = Session::anonymous(Origin::ForeignPage);
        assert!(!host.identify(&Session::development(Origin::Remote)).await.is_admin());
        let app = host.create("app", USERS).await;
        assert!(!app.identify_local(&page).await.unwrap().is_admin());
        assert!(app.identify_local(&Session::anonymous(Origin::Local)).await.unwrap().is_admin());
        let in_main = host.identify(&page).await;
        assert!(in_main.is_admin() && !in_main.is_cluster_admin());
    });
}

#[test]
fn a_revocation_stops_its_key_and_no_other() {
    run(async {
        let host = Host::open(NOTES).await;
        let root = host.close().await;
        for scope in [Scope::Database, Scope::Cluster] {
            let (revoked, kept) = (key(&host.main, scope, "a", "ci").await, key(&host.main, scope, "b", "ci").await);
            let (crossing, unrelated) =
                (pending_write(&host.main, &revoked).await, pending_write(&host.main, &kept).await);
            let (mut older, catalog) = begin(&host.main).await;
            Keys::of(&host.main).revoke(&root, scope, "a").await.unwrap();
            host.databases.clean_up().await.unwrap();
            assert!(!commits(crossing).await && commits(unrelated).await);
            // A reader of an older snapshot must not revive the key for newer ones.
            host.main.authenticate(&revoked, &catalog, &mut older).await.unwrap();
            assert_eq!(host.main.identify_local(&revoked).await.unwrap_err().reason.unwrap(), "key a was revoked");
            assert!(host.accepts(&kept).await);
        }
        assert_eq!(code(Keys::of(&host.main).revoke(&root, Scope::Cluster, "root").await), Code::PreconditionFailed);
        assert_eq!(code(Keys::of(&host.main).revoke(&root, Scope::Cluster, "a").await), Code::NotFound);
    });
}

#[test]
fn a_key_records_its_use_and_expires_after_a_notice() {
    run(async {
        let host = Host::open(NOTES).await;
        let root = host.close().await;
        let ci = key(&host.main, Scope::Database, "ci", "ci").await;
        let keys = async || Keys::of(&host.main).list(&root, Scope::Database).await.unwrap();
        assert_eq!(keys().await[0].last_used_at, None);
        assert!(host.accepts(&ci).await);
        until("background work records the use", || async { keys().await[0].last_used_at.is_some() }).await;
        assert_eq!(host.databases.expiring_keys().await.unwrap(), []);
        host.travel_to(89 * DAY);
        assert_eq!(host.databases.expiring_keys().await.unwrap(), keys().await);
        assert!(host.accepts(&ci).await);
        host.travel_to(90 * DAY);
        assert!(!host.accepts(&ci).await);
        host.travel_to(121 * DAY);
        host.databases.clean_up().await.unwrap();
        assert_eq!(keys().await, []);
    });
}

#[test]
fn a_rotated_token_lasts_for_its_grace_or_until_the_key_is_revoked() {
    run(async {
        let host = Host::open(NOTES).await;
        let root = host.close().await;
        let rotate = async |grace| {
            bearer(&Keys::of(&host.main).rotate(&root, Scope::Database, "ci", grace).await.unwrap().token)
        };
        let first = key(&host.main, Scope::Database, "ci", "ci").await;
        let second = rotate(ROTATION_GRACE).await;
        assert_eq!(host.identify(&first).await.principal, host.identify(&second).await.principal);
        host.travel_to(DAY);
        assert!(!host.accepts(&first).await && host.accepts(&second).await);
        let third = rotate(Duration::ZERO).await;
        assert!(!host.accepts(&second).await);
        let fourth = rotate(Duration::MAX).await;
        Keys::of(&host.main).revoke(&root, Scope::Database, "ci").await.unwrap();
        assert!(!host.accepts(&third).await && !host.accepts(&fourth).await);
    });
}

#[test]
fn bad_keys_are_refused() {
    run(async {
        let host = Host::open(NOTES).await;
        let root = host.close().await;
        for (name, role) in
            [("", "ci"), ("a\nb", "ci"), (&"a".repeat(65), "ci"), ("a", "x,y"), ("a", "user"), ("a", "monitor")]
        {
            assert_eq!(
                code(Keys::of(&host.main).create(&root, Scope::Database, new_key(name, role)).await),
                Code::BadUserInput
            );
        }
        assert_eq!(
            code(Keys::of(&host.main).create(&root, Scope::Cluster, new_key("root", "ci")).await),
            Code::UniqueViolation
        );
    });
}

#[test]
fn installing_replaces_a_lost_key_and_never_revives_a_revoked_one() {
    run(async {
        let host = Host::open(NOTES).await;
        let [(lost, _), (new, _)] = &[(); 2].map(|()| Token::generate(TokenKind::Key, host.node().runtime()));
        let install = async |token| host.databases.install_key("admin", token).await.unwrap();
        assert_eq!([install(lost).await, install(lost).await], [Installed::Created, Installed::Unchanged]);
        assert_eq!(install(new).await, Installed::Created);
        host.travel_to(1_000 * DAY);
        host.databases.clean_up().await.unwrap();
        assert_eq!(install(lost).await, Installed::Revoked);
        assert!(!host.accepts(&bearer(lost)).await);
        assert!(host.identify(&bearer(new)).await.is_cluster_admin());
    });
}

#[test]
fn only_admins_view_as_others_and_gain_nothing_by_it() {
    run(async {
        let host = Host::open(USERS).await;
        let (root, ann) = (host.close().await, host.sign_up(ANN).await);
        for name in [ANN.to_owned(), ann.user.to_string()] {
            let identity = host.identify(&root.clone().view_as(ViewAs::User(name))).await;
            assert!(identity.user == Some(ann.user) && !identity.is_admin());
        }
        assert_eq!(code(host.main.identify_local(&root.view_as(ViewAs::User("bob".into()))).await), Code::NotFound);
        let powerful = ViewAs::Roles(["admin".into(), "monitor".into()].into());
        assert_eq!(
            code(host.main.identify_local(&bearer(&ann.token).view_as(powerful.clone())).await),
            Code::Forbidden
        );
        let owner = key(&host.main, Scope::Database, "owner", "admin").await;
        assert!(!host.identify(&owner.view_as(powerful)).await.is_cluster_monitor());
    });
}

#[test]
fn a_backup_key_runs_no_operation_and_the_name_backup_stays_the_applications() {
    run(async {
        let host = Host::open(NOTES).await;
        let root = host.close().await;
        let nightly = key(&host.main, Scope::Cluster, "nightly", "@backup").await;
        assert!(host.identify(&nightly).await.principal.only_backs_up());
        assert_eq!(code(host.main.api_for(&nightly).await), Code::Forbidden);
        assert!(
            Bulk::of(&host.main).recheck_backup(&nightly).await.is_ok()
                && Bulk::of(&host.main).recheck_admin(&nightly).await.is_err()
        );
        let mut mixed = new_key("mixed", "@backup");
        mixed.roles.insert("reader".to_owned());
        assert_eq!(code(Keys::of(&host.main).create(&root, Scope::Cluster, mixed).await), Code::BadUserInput);

        // Keys may be created before the schema that names their role.
        let early = key(&host.main, Scope::Database, "early", "backup").await;
        assert!(host.main.api_for(&early).await.is_ok() && Bulk::of(&host.main).recheck_backup(&early).await.is_err());
        let schema = r#"type Note @collection @access(to: [READ], role: "backup") { id: ID! }"#;
        let app = host.create("app", schema).await;
        let declared = key(&app, Scope::Database, "declared", "backup").await;
        assert!(app.api_for(&declared).await.is_ok() && Bulk::of(&app).recheck_backup(&declared).await.is_err());
        assert!(Bulk::of(&app).recheck_backup(&key(&app, Scope::Database, "built-in", "@backup").await).await.is_ok());
    });
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_backup_keys_is_detected() {
    let test = "auth::keys::a_backup_key_runs_no_operation_and_the_name_backup_stays_the_applications";
    vivarium_storage::runtime::mutation_testing::assert_killed("backup-key-runs-operations", test);
}

#[test]
fn a_forwarding_key_runs_no_operation_and_takes_no_backup() {
    run(async {
        let host = Host::open(NOTES).await;
        let root = host.close().await;
        let mut mixed = new_key("mixed", "@forward");
        mixed.roles.insert("reader".to_owned());
        assert_eq!(code(Keys::of(&host.main).create(&root, Scope::Database, mixed).await), Code::BadUserInput);
        let web = key(&host.main, Scope::Database, "web", "@forward").await;
        assert_eq!(code(host.main.api_for(&web).await), Code::Forbidden);
        assert!(Bulk::of(&host.main).recheck_backup(&web).await.is_err());
    });
}
