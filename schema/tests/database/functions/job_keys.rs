//! Jobs with a key, which replace and cancel each other.

use super::fixture::*;
use crate::auth::fixture::DAY;
use crate::encryption::keys;
use crate::fixtures::rng::Rng;
use std::collections::BTreeMap;
use vivarium_consensus::DiskSpace;
use vivarium_schema::database::{JobAction, JobInfo, JobSelection, JobSet, JobState};
use vivarium_storage::runtime::mutation_testing::law_seeds;
use vivarium_storage::{Key, MetaKind, Space};

const CARD: &str = "type Card @collection { id: ID! number: String @encrypted }";

async fn jobs(database: &Database, state: JobState) -> Vec<JobInfo> {
    database.jobs(&Session::admin(), state, 100).await.unwrap()
}

async fn arguments(database: &Database) -> Vec<String> {
    jobs(database, JobState::Waiting).await.into_iter().map(|job| job.detail).collect()
}

fn index(host: &Host) -> Vec<Key> {
    host.cells(Space::Meta, &[MetaKind::Job as u8, 0, 0, 0, 1, 3]).into_iter().map(|(key, _)| key).collect()
}

/// A call with drawn changes, and what waits if it commits.
fn draw_call(rng: &mut Rng, mut model: BTreeMap<String, String>) -> (String, BTreeMap<String, String>) {
    let mut code = String::new();
    for _ in 0..rng.between(1, 4) {
        let (key, label) = (rng.pick(&["a", "b", "ü"]).to_string(), rng.below(1 << 30).to_string());
        if rng.percent(30) {
            code += &format!("tx.cancel('{key}');");
            model.remove(&key);
        } else {
            let when = rng.pick(&["", "delay: 'PT5M'", "at: new Date(Date.now() + 9000)", "at: new Date(0)"]);
            code += &format!("tx.later('record', {label}, {{ key: '{key}', {when} }});");
            model.insert(key, label);
        }
        if rng.percent(20) {
            code += "await tx.admin('mutation { createNote(data: { name: \"n\", count: -1 }) { __typename } }').catch(() => {});";
        }
    }
    (code, model)
}

#[test]
fn only_the_last_job_of_a_key_runs() {
    for seed in law_seeds(2, 1) {
        run(async {
            let (host, rng) = (open().await, &mut Rng::new(seed));
            let (db, admin) = (&host.main, &Session::admin());
            let (mut model, mut is_sealed) = (BTreeMap::new(), false);
            db.pause_jobs(admin).await.unwrap();
            for step in 0..16 {
                let (code, changed) = draw_call(rng, model.clone());
                let first = Vec::from_iter(jobs(db, JobState::Waiting).await.into_iter().take(1));
                let ids = Vec::from_iter(first.iter().map(|job| job.id.clone()));
                match rng.below(10) {
                    0 => {
                        drop(assert_error(&call(db, &public(), &format!("{code} tx.fail('NO')")).await, "REJECTED", ""))
                    }
                    1 => assert_eq!(db.retry_jobs(admin, Some(&ids)).await.unwrap(), ids.len() as u64),
                    2 => {
                        db.drop_jobs(admin, Some(&ids)).await.unwrap();
                        model.retain(|key, _| first.iter().all(|job| job.key.as_ref() != Some(key)));
                    }
                    3 if is_sealed => assert!(db.rotate_encryption(admin).await.is_ok()),
                    3 | 4 => {
                        is_sealed = !is_sealed;
                        crate::auth::fixture::apply(db, &format!("{SCHEMA} {}", if is_sealed { CARD } else { "" }))
                            .await;
                    }
                    _ => {
                        result(db, &code).await;
                        model = changed;
                    }
                }
                let waiting = jobs(db, JobState::Waiting).await.into_iter().map(|job| (job.key.unwrap(), job.detail));
                let mut waiting = Vec::from_iter(waiting);
                waiting.sort();
                assert_eq!(waiting, Vec::from_iter(model.clone()), "seed {seed}, step {step}");
                assert_eq!(index(&host).len(), model.len(), "seed {seed}, step {step}");
            }
            host.travel_to(DAY / 24);
            db.resume_jobs(admin).await.unwrap();
            until("all have run", async || arguments(db).await.is_empty()).await;
            let (mut ran, mut last) = (logged(db).await, Vec::from_iter(model.into_values()));
            ran.sort();
            last.sort();
            assert_eq!((ran, index(&host).len()), (last, 0), "seed {seed}");
        });
    }
}

#[test]
fn concurrent_calls_leave_one_job() {
    run(async {
        let host = open().await;
        let db = &host.main;
        let code = "await tx.admin('{ __typename }'); tx.later('record', 1, { key: 'k', delay: 'P1D' })";
        result(db, code).await;
        for _ in 0..3 {
            tokio::join!(result(db, code), result(db, code), result(db, code), result(db, code));
            assert_eq!(arguments(db).await, ["1"]);
        }
    });
}

#[test]
fn a_job_queues_its_own_key_and_keeps_it_when_it_fails() {
    run(async {
        let again = "export async function again(n, tx) {
            await log(tx, n); tx.later('again', n + 1, { key: 'k', delay: n < 2 ? 'PT0S' : 'P1D' }); }";
        let host = open_with("", again).await;
        let db = &host.main;
        result(db, "tx.later('again', 1, { key: 'k' })").await;
        assert_eq!(await_logged(db, 2).await, ["1", "2"]);
        assert_eq!(arguments(db).await, ["3"]);

        result(db, "tx.later('write', { code: `tx.cancel('k'); null.a` }, { key: 'k' })").await;
        until("it has failed", async || jobs(db, JobState::Waiting).await.iter().any(|job| job.attempts > 0)).await;
        let give_up = async || {
            result(db, "tx.later('write', { code: `tx.fail('NO')` }, { key: 'k' })").await;
            until("it is given up", async || arguments(db).await.is_empty()).await;
            assert_eq!(jobs(db, JobState::Failed).await.len(), 1);
        };
        give_up().await;
        give_up().await;
        result(db, "tx.cancel('k'); tx.cancel('other')").await;
        assert_eq!((jobs(db, JobState::Failed).await.len(), index(&host).len()), (0, 0));

        give_up().await;
        host.travel_to(15 * DAY);
        until("it is deleted with its key", async || {
            db.confirm_clock(&Session::admin()).await.unwrap();
            result(db, "tx.later('echo')").await;
            index(&host).is_empty()
        })
        .await;
    });
}

#[test]
fn a_job_is_cancelled_on_a_full_disk_and_in_a_copy() {
    run(async {
        let host = open().await;
        let db = &host.main;
        result(db, "tx.later('record', 1, { key: 'k', delay: 'P1D' })").await;
        let copy = host.restored(None).await;
        host.node().set_disk_space(DiskSpace::BelowReserve);
        assert_error(&call(db, &public(), "tx.later('record', 12345, { key: 'k' })").await, "DISK_FULL", "");
        for each in [&host, &copy] {
            assert_eq!(arguments(&each.main).await, ["1"]);
            result(&each.main, "tx.cancel('k')").await;
            assert_eq!((arguments(&each.main).await.len(), index(each).len()), (0, 0));
        }
    });
}

#[test]
fn a_key_cannot_be_read_or_guessed_without_the_master_key() {
    run(async {
        let (plain, host) = (open().await, open_with(CARD, "").await);
        let (db, admin) = (&host.main, &Session::admin());
        let code = "tx.later('record', 1, { key: 'ann@example.com', delay: 'P1D' })";
        result(&plain.main, code).await;
        result(db, code).await;
        assert_ne!(index(&host), index(&plain));
        let cells = host.cells(Space::Meta, &[MetaKind::Job as u8]);
        assert!(
            !cells
                .iter()
                .any(|(key, value)| String::from_utf8_lossy(&[&key[..], &value[..]].concat()).contains("ann@"))
        );

        host.node().set_master_keys(keys(&[2]));
        crate::auth::fixture::apply(db, SCHEMA).await;
        let refusal = call(db, admin, "tx.cancel('ann@example.com')").await;
        assert!(refusal["errors"][0]["message"].as_str().is_some_and(|it| it.contains("master key")), "{refusal}");
        let unreadable = JobSelection { set: JobSet::Unreadable, name: None };
        assert_eq!(db.change_jobs(admin, unreadable, JobAction::Drop).await.unwrap(), 1);
        result(db, code).await;
        assert_eq!(index(&host), index(&plain));
    });
}

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "functions::job_keys::";
        replaced_job_stays: "only_the_last_job_of_a_key_runs",
        job_key_is_not_blinded: "a_key_cannot_be_read_or_guessed_without_the_master_key",
    }
}
