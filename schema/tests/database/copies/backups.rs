//! A copy whose rows a client sends from a backup.

use super::*;
use crate::fixtures::unfinished_delete::unfinished_delete;
use std::time::Duration;
use vivarium_schema::auth::Scope;
use vivarium_schema::control::Accounts;
use vivarium_schema::database::Pause;
use vivarium_schema::{BackupDatabase, Code, UploadQuota, UploadState, UploadStep};
use vivarium_storage::Space;

/// A restored backup of a host, and its moment.
struct Backup {
    host: Host,
    version: Version,
}

impl Backup {
    async fn of(host: &Host) -> Backup {
        Backup { version: newest(&host.main), host: host.restored(None).await }
    }

    /// The reader of `main`, and the step that begins the copy `past`.
    async fn open(&self, quota: UploadQuota) -> (BackupDatabase, UploadStep) {
        let main = self.host.databases.list_local().unwrap().remove(0);
        let source = BackupDatabase::open(self.host.node(), &main).await.unwrap();
        let first = source.first_step("past", self.version, quota).await.unwrap();
        (source, first)
    }

    /// Begins the copy `past`, and returns its further steps.
    async fn begin(&self, host: &Host) -> Vec<UploadStep> {
        let (mut source, first) = self.open(UploadQuota::OfSource).await;
        let copy = send(host, &first).await.unwrap().copy;
        let mut steps = Vec::new();
        while !matches!(steps.last(), Some(UploadStep::Finish { .. })) {
            steps.push(source.next_step(copy).await.unwrap());
        }
        steps
    }

    /// Makes the copy `past`, and sends each step twice, as after a lost answer.
    async fn restore(&self, host: &Host) -> Database {
        for step in self.begin(host).await {
            assert!(host.databases.get("past").await.unwrap().is_none());
            send(host, &step).await.unwrap();
            send(host, &step).await.unwrap();
        }
        finish(&host.databases, "past").await
    }
}

async fn send(host: &Host, step: &UploadStep) -> Result<UploadState, TransactionError> {
    let received = serde_json::from_slice(&serde_json::to_vec(step).unwrap()).unwrap();
    host.databases.upload(&Session::admin(), &received, None).await
}

#[tokio::test]
async fn a_backup_becomes_a_copy_of_its_moment_without_what_was_erased_since() {
    let host = blog().await;
    let expected = copy(&host, "expected", of("main")).await;
    let backup = Backup::of(&host).await;
    mutate(&host.main, "updatePosts(where: { rank: { gte: 0 } }, data: { rank: 9 })").await;
    let ann = data(&host.main, r#"{ author(by: { name: "ann" }) { id } }"#).await;
    for database in [&host.main, &expected] {
        mutate(database, &format!("eraseAuthors(ids: [{}])", ann["author"]["id"])).await;
    }

    let past = backup.restore(&host).await;
    assert_eq!(everything(&past).await, everything(&expected).await);
    assert_eq!(state(&host.databases, "past").await, CopyState::Whole(backup.version));
    assert_eq!(past.job_status().await.unwrap().pause, Some(Pause::ByAdmin));
    let copies = host.databases.copies_of(&Session::admin(), &host.main).await.unwrap();
    assert_eq!(Vec::from_iter(copies.iter().map(|info| info.name.as_str())), ["expected", "past"]);
    assert_eq!(host.cells(Space::Meta, &[9]), []);
}

#[tokio::test]
async fn the_main_of_another_cluster_is_not_taken_for_the_source() {
    let source = Host::without_tasks().await;
    apply(&source.main, &USERS.replace("Email! @unique", "Email! @unique @encrypted")).await;
    let ann = source.sign_up(ANN).await;
    let backup = Backup::of(&source).await;
    let host = Host::without_tasks().await;
    apply(&host.main, NOTES).await;
    let (_, first) = backup.open(UploadQuota::OfSource).await;
    let begun = send(&host, &first).await.unwrap();
    assert!(begun.lacks_source && begun.origin.is_closed && begun.origin.ancestors.is_empty());

    let past = backup.restore(&host).await;
    host.databases.open_copy(&Session::admin(), "past").await.unwrap();
    let password = Accounts::of(&past).password_of_login(ANN).await.unwrap().unwrap();
    assert!(accepts(&past, &bearer(&Accounts::of(&past).sign_in(&password).await.unwrap().token)).await);
    assert!(!accepts(&past, &bearer(&ann.token)).await);
    for space in [Space::Document, Space::Index, Space::Meta] {
        for (key, value) in host.cells(space, &[]) {
            let text = String::from_utf8_lossy(&[&key[..], &value].concat()).into_owned();
            assert!(!text.contains(ANN) && !text.contains(r#""password":"first""#), "{text}");
        }
    }
}

#[tokio::test]
async fn an_interrupted_restore_is_never_served_and_leaves_no_data() {
    let host = blog().await;
    let backup = Backup::of(&host).await;
    let cells = || [Space::Document, Space::Index, Space::KeyValue].map(|space| host.cells(space, &[]).len());
    let before = cells();
    let halfway = async || {
        let mut steps = backup.begin(&host).await;
        let last = steps.split_off(steps.len() - 2);
        for step in &steps {
            send(&host, step).await.unwrap();
        }
        assert_eq!(outcome(&host.databases, "past").await, CopyState::Unfinished);
        last
    };

    let replaced = halfway().await;
    let lacking_a_page = halfway().await;
    assert_eq!(code(send(&host, &replaced[0]).await), Code::PreconditionFailed);
    assert_eq!(code(send(&host, &lacking_a_page[1]).await), Code::BadUserInput);
    assert!(matches!(state(&host.databases, "past").await, CopyState::Failed(_)));

    let abandoned = halfway().await;
    host.databases.clean_up().await.unwrap();
    assert_eq!(state(&host.databases, "past").await, CopyState::Unfinished);
    host.travel_to(Duration::from_secs(3_700));
    host.databases.clean_up().await.unwrap();
    assert!(matches!(state(&host.databases, "past").await, CopyState::Failed(_)));
    assert_eq!(code(send(&host, &abandoned[0]).await), Code::PreconditionFailed);
    assert_eq!(cells(), before);
}

#[tokio::test]
async fn a_restore_needs_a_cluster_admin_a_free_name_a_quota_and_room() {
    let host = blog().await;
    let backup = Backup::of(&host).await;
    let (_, limited) = backup.open(UploadQuota::Given(Some(1_000))).await;
    assert_eq!(code(send(&host, &limited).await), Code::Forbidden);
    let (_, first) = backup.open(UploadQuota::OfSource).await;
    assert_eq!(code(host.databases.upload(&Session::admin(), &first, Some(1_000)).await), Code::DiskFull);

    host.close().await;
    let owner = key(&host.main, Scope::Database, "owner", "admin").await;
    assert_eq!(code(host.databases.upload(&owner, &first, None).await), Code::Forbidden);
    for step in backup.begin(&host).await {
        assert_eq!(code(host.databases.upload(&owner, &step, None).await), Code::Forbidden);
        send(&host, &step).await.unwrap();
    }
    assert_eq!(code(send(&host, &first).await), Code::UniqueViolation);
}

#[tokio::test]
async fn a_copy_lacks_a_large_cascade_that_was_being_removed() {
    let host = Host::without_tasks().await;
    unfinished_delete(&host).await;

    let past = Backup::of(&host).await.restore(&host).await;
    let counts = data(&past, "{ users { totalCount } notes { totalCount } }").await;
    assert_eq!(counts, serde_json::json!({ "users": { "totalCount": 1 }, "notes": { "totalCount": 1 } }));
}

#[tokio::test]
async fn a_copy_from_a_backup_deletes_no_expired_record_until_it_is_resumed() {
    let host = Host::open(
        r#"type Cart @collection @ttl(field: "at", after: "PT1H") { id: ID! at: DateTime! @default(now: true) }"#,
    )
    .await;
    mutate(&host.main, "createCart(data: {})").await;
    let past = Backup::of(&host).await.restore(&host).await;

    host.travel_to(Duration::from_secs(2 * 3_600));
    past.expire().await.unwrap();
    assert_eq!(data(&past, "{ carts { totalCount } }").await["carts"]["totalCount"], 0);
    assert_eq!(past.verify().await.unwrap().documents, 1);

    start(&host.databases, "trial", of("past")).await.unwrap();
    let trial = finish(&host.databases, "trial").await;
    trial.expire().await.unwrap();
    assert_eq!(trial.verify().await.unwrap().documents, 1, "a copy of that copy waits too");

    past.resume_jobs(&Session::admin()).await.unwrap();
    past.expire().await.unwrap();
    assert_eq!(past.verify().await.unwrap().documents, 0);
}
