//! Rotated, missing and lost master keys.

use super::*;
use crate::auth::fixture::{apply, run};
use crate::schema_change::cluster::Cluster;
use vivarium_schema::Session;
use vivarium_schema::database::ApplyOptions;

#[test]
fn after_rotations_the_newest_master_key_reads_records_history_and_backups() {
    run(async {
        let host = Host::open(CLINIC).await;
        admit(&host, 0..3).await;
        let (then, entries) = (as_of_now(&host), host.cells(Space::Index, &[0, 0, 0, 1, 0, 0, 0, 1]));
        for number in 2..4 {
            host.node().set_master_keys(keys(&[number, number - 1]));
            host.main.rotate_encryption(&Session::admin()).await.unwrap();
            host.node().set_master_keys(keys(&[number]));
            admit(&host, number + 1..number + 2).await;
        }
        assert_eq!(generations(&host), [0, 0, 0, 1, 2].map(Some));
        assert_readable(&host, "", 5).await;
        let generation = host.main.rotate_encryption(&Session::admin()).await.unwrap();
        assert_eq!(host.main.rewrite_encrypted(generation, String::new()).await.unwrap().backfilled, 5);
        assert_eq!(generations(&host), [Some(3); 5]);
        assert!(host.cells(Space::Index, &[0, 0, 0, 1]).iter().all(|(key, _)| key[8..] != entries[0].0[8..]));
        assert!(!has_ever_stored_canary(&host));
        let restored = host.restored(Some(host.main.id())).await;
        assert_eq!(restored.databases.missing_master_key().unwrap().unwrap().0, keys(&[3]).fingerprints()[0]);
        restored.node().set_master_keys(keys(&[3]));
        for host in [host, restored] {
            assert_readable(&host, "", 5).await;
            assert_readable(&host, &then, 3).await;
        }
    });
}

#[test]
fn without_the_key_only_encrypted_collections_fail_and_they_can_be_dropped() {
    run(async {
        let source = Host::open("type Ward @collection { id: ID! name: String! }").await;
        source.node().set_master_keys(keys(&[2]));
        apply(&source.main, CLINIC).await;
        admit(&source, 0..3).await;
        let (host, needed) = (source.restored(None).await, keys(&[2]).fingerprints()[0].to_string());
        for query in [
            r#"{ patient(by: { ssn: "canary-0" }) { id } }"#,
            r#"{ patients(where: { ssn: { eq: "canary-0" } }) { totalCount } }"#,
            "{ patients(where: { ward: { eq: 1 } }) { nodes { note } } }",
            r#"mutation { createPatient(data: { ssn: "canary-9" }) { __typename } }"#,
            "mutation { deletePatients(where: { ward: { eq: 1 } }) { __typename } }",
        ] {
            let error = ask(&host.main, query).await["errors"][0]["extensions"].take();
            assert_eq!((&error["code"], &error["fingerprint"]), (&json!("UNAVAILABLE"), &json!(needed)), "{query}");
        }
        assert!(host.main.rotate_encryption(&Session::admin()).await.is_err());
        let indexed = host
            .main
            .apply_schema(&CLINIC.replace("note: String", "note: String @index"), ApplyOptions::default())
            .await;
        assert!(indexed.unwrap_err().to_string().contains(&needed));
        mutate(&host.main, r#"createWard(data: { name: "east" })"#).await;
        let report = host.main.verify().await.unwrap();
        assert!(report.problems.is_empty() && report.skipped.concat().contains(&needed), "{report:?}");
        apply(&host.main, "type Ward @collection { id: ID! name: String! }").await;
        assert!(host.databases.missing_master_key().unwrap().is_none());
        apply(&host.main, CLINIC).await;
        admit(&host, 0..2).await;
        assert_readable(&host, "", 2).await;
        assert!(!has_ever_stored_canary(&host));
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_is_encrypted_while_a_member_lacks_the_key() {
    let cluster = Cluster::of(2).await;
    let apply = || cluster.nodes[&1].apply_schema(CLINIC, ApplyOptions::default());
    cluster.nodes[&2].node().set_master_keys(keys(&[2]));
    let refusal = apply().await.unwrap_err().to_string();
    assert!(refusal.contains(&format!("{}, but node 2 is missing it", keys(&[1]).fingerprints()[0])), "{refusal}");
    cluster.nodes[&2].node().set_master_keys(keys(&[2, 1]));
    assert_eq!(apply().await.unwrap().version, 1);
}

#[test]
fn the_commit_of_a_rotation_is_enough_for_its_rewrite_to_resume() {
    run(async {
        let host = Host::open(CLINIC).await;
        admit(&host, 0..3).await;
        let generation = host.main.rotate_encryption_with_rewrite(&Session::admin()).await.unwrap();
        vivarium_schema::database::resume(host.node(), host.main.id(), &Default::default()).await.unwrap();
        assert_eq!(generations(&host), [Some(generation.0); 3]);
        let status = host.main.encryption_status(&Session::admin()).await.unwrap();
        assert_eq!(status.oldest_generation, Some(generation));
        assert_readable(&host, "", 3).await;
        assert_eq!(host.main.rewrite_encrypted(generation, String::new()).await.unwrap().backfilled, 0);
    });
}
