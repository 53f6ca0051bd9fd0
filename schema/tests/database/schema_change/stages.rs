//! DDL whose steps need a backfill after the first commit has applied some of them.

use crate::auth::fixture::{Host, ask, mutate};
use crate::fixtures::node::run;
use serde_json::json;
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use vivarium_schema::database::{ApplyOptions, Error, ProgressReport, resume};
use vivarium_storage::Space;

const BEFORE: &str = "type Old @collection { id: ID! n: Int } type Note @collection { id: ID! n: String }";
const BETWEEN: &str = "type Note @collection { id: ID! n: String } type Tag @collection { id: ID! n: Int }";
const AFTER: &str = "type Note @collection { id: ID! n: Int } type Tag @collection { id: ID! n: Int }";

fn steps() -> ApplyOptions {
    ApplyOptions { ddl_steps: Some(vec![AFTER.to_owned()]), ..ApplyOptions::default() }
}

#[test]
fn a_new_collection_takes_no_record_until_the_last_stage_has_ended() {
    run(async {
        let host = Host::open(BEFORE).await;
        mutate(&host.main, r#"createNote(data: { n: "1" })"#).await;
        let newest = || host.node().store().unwrap().position().version;
        let before = newest();
        {
            let mut call = pin!(host.main.apply_schema(BETWEEN, steps()));
            poll_fn(|context| if newest() == before { call.as_mut().poll(context).map(drop) } else { Poll::Ready(()) })
                .await;
        }
        let answer = ask(&host.main, "mutation { createTag(data: { n: 1 }) { __typename } }").await;
        // The node resumes the change by itself after some seconds.
        let has_ended = host.main.schema().await.unwrap().0 == AFTER;
        assert!(has_ended || answer.to_string().contains("Tag must stay empty"), "{answer}");
        resume(host.node(), host.main.id(), &ProgressReport::default()).await.unwrap();
        mutate(&host.main, "createTag(data: { n: 2 })").await;
        assert_eq!(ask(&host.main, "{ notes { nodes { n } } }").await["data"]["notes"]["nodes"], json!([{ "n": 1 }]));
    });
}

#[test]
fn a_later_stage_that_fails_says_what_is_applied_and_leaves_no_dropped_record() {
    run(async {
        let host = Host::open(BEFORE).await;
        mutate(&host.main, "createOld(data: { n: 1 })").await;
        mutate(&host.main, r#"createNote(data: { n: "none" })"#).await;
        let old_records = || host.cells(Space::Document, &[0, 0, 0, 1, 0, 0, 0, 1]).len();
        assert_eq!(old_records(), 1);
        let Err(Error::Refused(reason)) = host.main.apply_schema(BETWEEN, steps()).await else { panic!("it fits") };
        assert!(reason.contains("only its first statements were applied"), "{reason}");
        assert_eq!(host.main.schema().await.unwrap().0, BETWEEN);
        assert_eq!(old_records(), 0);
        mutate(&host.main, "createTag(data: { n: 1 })").await;
    });
}
