//! The audit log.

use super::fixture::*;
use vivarium_schema::Session;
use vivarium_schema::auth::Scope;
use vivarium_schema::control::{AuditLog, Keys};
use vivarium_storage::{Space, runtime};

#[test]
fn changes_are_logged_with_their_actor_and_refusals_are_not() {
    run(async {
        let host = Host::open(NOTES).await;
        let root = host.close().await;
        host.databases.create(&root, "shop", Default::default()).await.unwrap();
        assert!(Keys::of(&host.main).revoke(&root, Scope::Cluster, "root").await.is_err());
        let page =
            async |before, limit| AuditLog::of(&host.main).entries(&root, Scope::Cluster, before, limit).await.unwrap();
        let all = page(None, 10).await;
        let lines: Vec<_> =
            all.iter().map(|entry| format!("{} {} {}", entry.actor, entry.action, entry.detail)).collect();
        assert_eq!(lines, ["cluster-key:root database.create shop", "local key.create root (admin)"]);
        assert_eq!([page(None, 1).await, page(Some(2), 1).await, page(Some(1), 1).await].concat(), all);
        assert_eq!(AuditLog::of(&host.main).verify(&root, Scope::Cluster).await.unwrap().newest, Some(all[0].hash));
    });
}

#[test]
fn concurrent_entries_form_one_chain_that_shows_every_edit() {
    run(async {
        let host = Host::open(NOTES).await;
        let _writers = [(); 8].map(|()| {
            let main = host.main.clone();
            runtime::spawn("writer", async move {
                AuditLog::of(&main).record(&Session::admin(), Scope::Cluster, "test", "original").await.unwrap()
            })
        });
        let verify = async || AuditLog::of(&host.main).verify(&Session::admin(), Scope::Cluster).await.unwrap();
        until("all entries are written", || async { verify().await.entries == 8 }).await;
        assert_eq!(verify().await.broken_at, None);
        let cells = host.cells(Space::Meta, &[0x0c, 0, 0, 0, 0]);
        let edited = String::from_utf8_lossy(&cells[3].1).replace("original", "edited");
        for (sequence, value) in [(8, None), (5, None), (3, Some(edited)), (1, Some("?".to_owned()))] {
            let (mut transaction, key) = (begin(&host.main).await.0, cells[sequence].0.clone());
            match value {
                Some(value) => transaction.put(Space::Meta, key, value.into()),
                None => transaction.delete(Space::Meta, key),
            }
            assert!(commits(transaction).await);
            assert_eq!(verify().await.broken_at, Some(sequence as u64));
        }
    });
}
