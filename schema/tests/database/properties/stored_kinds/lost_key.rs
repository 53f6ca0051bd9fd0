//! The recovery from a lost key, with any of the sealed kinds in the store.

use super::{CARD, cells, kinds, schedule};
use crate::auth::fixture::apply as force;
use crate::encryption::keys;
use crate::fixtures::rng::Rng;
use crate::functions::fixture::*;
use crate::live::fixture::age_history;
use std::time::Duration;
use vivarium_schema::TransactionError;
use vivarium_schema::database::{JobAction, JobKind, JobSelection, JobSet, JobState, Quotas};
use vivarium_schema::reinstate::{Choice, Restores};
use vivarium_storage::MetaKind;
use vivarium_storage::key::AfterLostKey;
use vivarium_storage::runtime::mutation_testing::law_seeds;

#[test]
fn nothing_that_was_sealed_stands_in_the_way_after_the_recovery() {
    for seed in law_seeds(2, 1) {
        run(check(seed));
    }
}

/// By its label: a stored response has a header before it.
fn is_sealed(value: &[u8]) -> bool {
    value.windows(12).any(|window| window == b"sealed value")
}

/// Adds a collection with one record to `schema`, drops it, and undrops it under a quota of so many bytes.
async fn undrop(host: &Host, schema: &str, name: &str, bytes: Option<u64>) -> Result<u64, TransactionError> {
    let (db, admin) = (&host.main, &Session::admin());
    let limit = async |bytes| host.databases.set_quotas(admin, "main", |quotas| Quotas { bytes, ..quotas }).await;
    force(db, &format!("{schema} type {name} @collection {{ id: ID! name: String }}")).await;
    create(db, name, "a", "").await;
    force(db, schema).await;
    limit(bytes).await.unwrap();
    db.measure().await.unwrap();
    let report = Restores::of(db).undrop(admin, &Choice { names: vec![name.into()], accept_access: true }, None).await;
    limit(None).await.unwrap();
    Ok(report?.records)
}

/// Stores sealed cells of each kind, and returns the number of jobs and requests.
async fn fill(host: &Host, schema: &str, rng: &mut Rng) -> u64 {
    let db = &host.main;
    let (failed, waiting) = (rng.below(3), rng.between(1, 3));
    result(db, &"tx.later('write', { code: `tx.fail('NO')` });".repeat(failed)).await;
    until("they are given up", async || db.job_status().await.unwrap().failed == failed as u64).await;
    db.pause_jobs(&Session::admin()).await.unwrap();
    for _ in 0..waiting {
        let code = rng.pick(&["tx.later('old')", "tx.later('old', 1, 'P9D')", "tx.send('out', { then: 'old' })"]);
        values(
            &ask(
                db,
                &public(),
                &format!(r#"mutation @idempotent(key: "{}") {{ {} }}"#, rng.next(), field("write", code)),
            )
            .await,
        );
    }
    host.sign_up("ann").await;
    let is_finished = rng.percent(50);
    assert_eq!(undrop(host, schema, "Tag", (!is_finished).then_some(1)).await.is_ok(), is_finished);
    (failed + waiting) as u64
}

async fn check(seed: u64) {
    let (mut rng, ticks) = (Rng::new(seed), schedule("record"));
    let host = open_with(&format!("{CARD} {ticks}"), "export function old() {}").await;
    let (db, admin) = (&host.main, &Session::admin());
    let jobs = fill(&host, &format!("{SCHEMA} {CARD} {ticks}"), &mut rng).await;
    let sealed = |kind| Vec::from_iter(cells(&host, kind).into_iter().filter(|(_, value)| is_sealed(value)));
    // The wrapped data keys have that label too.
    let lost = Vec::from_iter(kinds().filter(|kind| *kind != MetaKind::Keyring).map(|kind| (kind, sealed(kind))));
    for (kind, cells) in &lost {
        assert_eq!(cells.is_empty(), kind.guards().lost_key == AfterLostKey::Unaffected, "seed {seed}: {kind:?}");
    }

    host.node().set_master_keys(keys(&[2]));
    host.databases.clean_up().await.unwrap();
    let (users, notes) = (SCHEMA.find("type User").unwrap(), SCHEMA.find("type Note").unwrap());
    let mut schema = format!("{} {} {ticks}", &SCHEMA[..users], &SCHEMA[notes..]);
    force(db, &schema).await;
    if rng.percent(50) {
        schema += CARD;
        force(db, &schema).await;
    }
    let mut listed = db.jobs(admin, JobState::Waiting, 100).await.unwrap();
    listed.extend(db.jobs(admin, JobState::Failed, 100).await.unwrap());
    let count = |kind| listed.iter().filter(|job| job.kind == kind).count() as u64;
    assert_eq!((count(JobKind::Schedule), count(JobKind::Unreadable)), (1, jobs), "seed {seed}");
    db.resume_jobs(admin).await.unwrap();
    host.travel_to(Duration::from_secs(5_400));
    assert_eq!(await_logged(db, 1).await.len(), 1, "seed {seed}: the schedule runs");
    assert_eq!(undrop(&host, &schema, "Label", None).await.unwrap(), 1, "seed {seed}");

    let refusal = apply(db, &schema, Some(MODULE)).await.unwrap_err();
    assert!(format!("{refusal:?}").contains("unreadable job"), "seed {seed}: {refusal:?}");
    assert_eq!(db.retry_jobs(admin, None).await.unwrap(), 0);
    let unreadable = JobSelection { set: JobSet::Unreadable, name: None };
    assert_eq!(db.change_jobs(admin, unreadable, JobAction::Drop).await.unwrap(), jobs, "seed {seed}");
    force(db, &schema).await;
    apply(db, &schema, Some(MODULE)).await.unwrap();

    // Stored responses stay for their day.
    let is_left = |(kind, before): &(MetaKind, Vec<_>)| {
        *kind != MetaKind::Outcome && sealed(*kind).iter().any(|cell| before.contains(cell))
    };
    until("no cell of the lost key is left", async || {
        age_history(db).await;
        host.databases.clean_up().await.unwrap();
        !lost.iter().any(is_left)
    })
    .await;
}
