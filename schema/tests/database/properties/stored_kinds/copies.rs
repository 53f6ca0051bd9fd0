//! What a restored copy holds, and under which keys it sends.

use super::{CARD, cells, kinds, schedule};
use crate::fixtures::rng::Rng;
use crate::functions::fixture::*;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use vivarium_schema::database::{Pause, Reply};
use vivarium_storage::key::{InBackup, InCopy, MetaOwner};
use vivarium_storage::runtime::mutation_testing::law_seeds;
use vivarium_storage::{MetaKind, runtime};

const SEED: &str = r#"type Seed @collection @trigger(run: "planted", on: CREATED) { id: ID! text: String }"#;
/// Each node of a tree is a job, a request with its `then`, or a record with its trigger. Chance adds further jobs.
const GROW: &str = r#"
export async function grow({ children }, tx) {
  for (const child of children) {
    if (Math.random() < 0.3) tx.later("echo");
    if (child.how === "later") tx.later("grow", child);
    else if (child.how === "trigger") await tx.admin("mutation ($text: String) { createSeed(data: { text: $text }) { __typename } }", { text: JSON.stringify(child) });
    else tx.send(child.how, { path: child.path, json: Math.random(), then: "answered", context: child });
  }
}
export const answered = ({ context }, tx) => grow(context, tx);
export async function planted(changes, tx) {
  for (const { after } of changes) await grow(JSON.parse(after.text), tx);
}"#;
const DEPTH: usize = 3;
/// The byte after the owner in the keys of sessions, mailed tokens and codes, and spent flows.
const TOKENS: [u8; 8] = [4, 5, 10, 11, 12, 13, 14, 15];

/// The children of a node. Adds the paths of all requests below it to `paths`.
fn children(rng: &mut Rng, depth: usize, paths: &mut Vec<String>) -> Json {
    let mut nodes = Vec::new();
    for _ in 0..rng.between(1, 2) {
        let how = *rng.pick(if depth == 1 { &["out", "slow"][..] } else { &["later", "trigger", "out", "slow"][..] });
        let path = format!("/{}", paths.len());
        paths.extend(matches!(how, "out" | "slow").then(|| path.clone()));
        let below = if depth == 1 { json!([]) } else { children(rng, depth - 1, paths) };
        nodes.push(json!({ "how": how, "path": path, "children": below }));
    }
    Json::Array(nodes)
}

/// Works off the queue, and returns the key of each path.
async fn sent(host: &Host, count: usize) -> BTreeMap<String, String> {
    host.travel_to(Duration::from_secs(5_400));
    assert!(host.main.resume_jobs(&Session::admin()).await.unwrap());
    let mut keys = BTreeMap::new();
    while keys.len() < count {
        let delivery = runtime::timeout(Duration::from_secs(30), host.main.next_delivery()).await.unwrap();
        keys.insert(delivery.request.path.clone(), delivery.id.clone());
        delivery.finish(Ok(Reply::new(200, "")));
    }
    keys
}

#[test]
fn a_copy_has_the_cells_of_the_table_and_sends_under_the_same_keys() {
    for seed in law_seeds(2, 1) {
        run(check(seed));
    }
}

async fn check(seed: u64) {
    let (mut rng, mut paths) = (Rng::new(seed), Vec::new());
    let [queued, scheduled] = [(); 2].map(|()| json!({ "children": children(&mut rng, DEPTH, &mut paths) }));
    let schema = format!("{SEED} {} {}", if rng.percent(50) { CARD } else { "" }, schedule("tick"));
    let host = open_with(&schema, &format!("{GROW} export const tick = (_, tx) => grow({scheduled}, tx);")).await;
    host.main.pause_jobs(&Session::admin()).await.unwrap();
    host.sign_up("ann").await;
    result(&host.main, &format!("tx.later('grow', {queued})")).await;

    let only = rng.percent(50).then(|| host.main.id());
    let original = Vec::from_iter(kinds().map(|kind| (kind, cells(&host, kind))));
    let copy = host.restored(only).await;
    for (kind, mut expected) in original {
        let guards = kind.guards();
        let is_left_out = only.is_some() && kind.owner() == MetaOwner::Cluster && guards.backup != InBackup::Always;
        expected.retain(|(key, _)| guards.backup != InBackup::WithoutTokens || !TOKENS.contains(&key[5]));
        let found = cells(&copy, kind);
        match guards.copy {
            InCopy::Replaced => {}
            _ if is_left_out || guards.copy == InCopy::Deleted => assert_eq!(found, [], "seed {seed}: {kind:?}"),
            // The background work of both nodes goes on.
            _ if kind == MetaKind::Expiry || kind == MetaKind::Outcome => {
                assert!(
                    expected.iter().all(|(key, _)| found.iter().any(|cell| cell.0 == *key)),
                    "seed {seed}: {kind:?}"
                )
            }
            _ if kind == MetaKind::Credential && only.is_some() => {
                assert!(found.iter().all(|cell| expected.contains(cell)) && !found.is_empty(), "seed {seed}")
            }
            _ => assert_eq!(found, expected, "seed {seed}: {kind:?}"),
        }
    }
    start_jobs(&copy.main);
    assert_eq!(copy.main.job_status().await.unwrap().pause, Some(Pause::Restored));

    let keys = sent(&host, paths.len()).await;
    assert_eq!(BTreeSet::from_iter(keys.values()).len(), paths.len(), "seed {seed}: two requests share a key");
    assert_eq!(sent(&copy, paths.len()).await, keys, "seed {seed}");
}

#[test]
fn every_later_run_of_a_schedule_has_the_same_key_in_a_copy() {
    run(async {
        let schema = format!("{SEED} {}", schedule("tick"));
        let host = open_with(&schema, &format!("{GROW} export const tick = (_, tx) => tx.send('out');")).await;
        host.main.pause_jobs(&Session::admin()).await.unwrap();
        let copy = host.restored(None).await;
        start_jobs(&copy.main);
        let mut keys = Vec::new();
        for each in [&host, &copy] {
            each.main.resume_jobs(&Session::admin()).await.unwrap();
            for seconds in [5_400, 12_600] {
                each.travel_to(Duration::from_secs(seconds));
                let delivery = each.main.next_delivery().await;
                keys.push(delivery.id.clone());
                delivery.finish(Ok(Reply::new(200, "")));
                until("the request is done", async || each.main.job_status().await.unwrap().waiting == 1).await;
            }
        }
        assert_eq!(keys[..2], keys[2..]);
    });
}

#[test]
fn no_two_runs_databases_or_clusters_of_a_schedule_share_a_key() {
    run(async {
        let (schema, mut keys) = (schedule("tick"), BTreeSet::new());
        let module = "export const tick = (_, tx) => tx.send('out');";
        for seed in [1, 2] {
            let host = Host::in_folder(tempfile::tempdir().unwrap(), seed).await;
            let other = host.create("other", "type Log @collection { id: ID! }").await;
            for database in [&host.main, &other] {
                apply(database, &format!("type Log @collection {{ id: ID! }} {schema}"), Some(module)).await.unwrap();
            }
            let endpoints = vivarium_schema::database::Endpoints::new(["out"], []);
            host.main.start_jobs(["main", "other"].map(|name| (name.to_owned(), endpoints.clone())).into());
            for seconds in [5_400, 12_600] {
                host.travel_to(Duration::from_secs(seconds));
                for _ in 0..2 {
                    let delivery = host.main.next_delivery().await;
                    keys.insert(delivery.id.clone());
                    delivery.finish(Ok(Reply::new(200, "")));
                }
                for database in [&host.main, &other] {
                    until("the request is done", async || database.job_status().await.unwrap().waiting == 1).await;
                }
            }
        }
        assert_eq!(keys.len(), 8);
    });
}
