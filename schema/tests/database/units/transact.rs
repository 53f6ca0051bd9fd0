//! Retries, limits, idempotency keys and checks, on a single node.

use crate::fixtures::node::deadline;
use crate::fixtures::server::{request, run};
use serde_json::json;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, IdempotencyKey, Node, NodeOptions, Transaction};
use vivarium_schema::database::{ApplyOptions, Quotas};
use vivarium_schema::internals::{Committed, OnUnknownOutcome, RetryCause, TransactOptions, transact_internal};
use vivarium_schema::plan::Limits;
use vivarium_schema::{ApiError, Code, Database, Databases, Session, TransactionError};
use vivarium_storage::runtime::{self, Runtime};
use vivarium_storage::{Key, Space, StoreOptions, WalOptions};

const TIMEOUT: Duration = Duration::from_secs(30);

/// Runs a test on the main database of a new node.
pub fn with_database(test: impl AsyncFnOnce(&Databases, &Database)) {
    run(async {
        let dir = tempfile::tempdir().unwrap();
        let wal = WalOptions { segment_bytes: 1 << 20, ..WalOptions::default() };
        let store = StoreOptions { workers: 0, ..StoreOptions::default() };
        let options =
            NodeOptions { dir: dir.path().join("data"), store, wal, runtime: Runtime::seeded(7), cluster: None };
        let databases = Databases::new(Node::open(options).await.unwrap(), Limits::default());
        test(&databases, &databases.open_main().await.unwrap()).await;
    });
}

fn options() -> TransactOptions {
    TransactOptions::until(deadline())
}

fn counter() -> Key {
    Key::from(&[0, 0, 0, 9, b'c'][..])
}

async fn read(transaction: &mut Transaction) -> Result<u8, Error> {
    Ok(transaction.get_many(Space::KeyValue, &[counter()]).await?.pop().flatten().map_or(0, |cell| cell.value[0]))
}

async fn increment(transaction: &mut Transaction) -> Result<u8, TransactionError> {
    let next = read(transaction).await? + 1;
    transaction.put(Space::KeyValue, counter(), vec![next]);
    Ok(next)
}

async fn stored(database: &Database) -> u8 {
    read(&mut database.node().begin(Consistency::Strong, deadline()).await.unwrap()).await.unwrap()
}

/// How often a body runs that always fails with `error`.
async fn runs(database: &Database, options: TransactOptions, error: fn() -> Error) -> u32 {
    let count = AtomicU32::new(0);
    let result = transact_internal::<()>(database.node(), options, |_| {
        count.fetch_add(1, Ordering::Relaxed);
        Box::pin(std::future::ready(Err(error())))
    });
    assert_eq!(result.await.unwrap_err().to_string(), error().to_string());
    count.into_inner()
}

#[test]
fn a_conflict_runs_the_body_again_at_a_new_snapshot() {
    with_database(async |_, database| {
        let result = database.transact(options(), |attempt| {
            Box::pin(async move {
                let value = increment(&mut attempt.transaction).await?;
                if attempt.retry_cause.is_none() {
                    database.transact(options(), |rival| Box::pin(increment(&mut rival.transaction))).await?;
                }
                Ok((value, attempt.retry_cause))
            })
        });
        assert_eq!(result.await.unwrap(), (2, Some(RetryCause::Conflict)));
        assert_eq!(stored(database).await, 2);
        let counters = database.counters();
        assert_eq!([&counters.conflicts, &counters.retries].map(|count| count.load(Ordering::Relaxed)), [1, 1]);
    });
}

#[test]
fn a_failed_body_and_a_dry_run_write_nothing() {
    with_database(async |_, database| {
        let failed = database.transact::<()>(options(), |attempt| {
            Box::pin(async move {
                increment(&mut attempt.transaction).await?;
                Err(ApiError::new(Code::CheckViolation, "no").into())
            })
        });
        assert_eq!(failed.await.unwrap_err().into_failure().code, Code::CheckViolation);
        let dry = database.transact(options().dry_run(), |attempt| Box::pin(increment(&mut attempt.transaction)));
        assert_eq!(dry.await.unwrap(), 1);
        assert_eq!(stored(database).await, 0);
    });
}

#[test]
fn only_what_is_safe_is_retried_and_only_up_to_the_limit() {
    with_database(async |_, database| {
        let thrice = TransactOptions::attempts(3, TIMEOUT);
        assert_eq!(runs(database, thrice, || Error::Conflict).await, 3);
        assert_eq!(runs(database, thrice, || Error::Reopened).await, 3);
        assert_eq!(runs(database, thrice.nested(), || Error::Reopened).await, 1);
        assert_eq!(runs(database, thrice, || Error::DeadlineExceeded).await, 1);
        assert_eq!(runs(database, thrice, || Error::UnknownOutcome).await, 1);
        let idempotent = thrice.on_unknown_outcome(OnUnknownOutcome::Retry);
        assert_eq!(runs(database, idempotent, || Error::UnknownOutcome).await, 3);
        // Without a backoff there would be thousands.
        let briefly = TransactOptions::until(runtime::now() + Duration::from_millis(100));
        assert!(runs(database, briefly, || Error::Conflict).await < 50);
    });
}

#[test]
fn a_second_request_under_a_key_returns_the_first_outcome() {
    with_database(async |_, database| {
        let request = || {
            database.transact_request(options(), None, |attempt| {
                Box::pin(async move {
                    attempt.use_key(IdempotencyKey(b"once".to_vec()))?;
                    let value = increment(&mut attempt.transaction).await?;
                    attempt.store_answer(vec![value]);
                    Ok(())
                })
            })
        };
        let Ok(Committed::Now((), first)) = request().await else { panic!("the first request commits") };
        let Ok(Committed::Earlier(second)) = request().await else { panic!("the second is answered from the first") };
        assert_eq!((second.version, second.answer), (first.version, vec![1]));
        assert_eq!(stored(database).await, 1);
    });
}

#[test]
fn the_quota_holds_unless_a_transaction_is_exempt() {
    with_database(async |databases, database| {
        database.apply_schema("type Tag @collection { id: ID! name: String }", ApplyOptions::default()).await.unwrap();
        let create = request(r#"mutation { createTag(data: { name: "a" }) { tag { id } } }"#, json!({}));
        assert_eq!(database.execute(create.into(), &Session::admin()).await.errors, []);
        let full = |quotas| Quotas { bytes: Some(1), ..quotas };
        databases.set_quotas(&Session::admin(), "main", full).await.unwrap();
        assert!(database.measure().await.unwrap() >= 1);
        for options in [options(), options().dry_run()] {
            let refused = database.transact(options, |attempt| Box::pin(increment(&mut attempt.transaction)));
            assert_eq!(refused.await.unwrap_err().into_failure().code, Code::Forbidden);
        }
        database
            .transact(options().without_quota(), |attempt| Box::pin(increment(&mut attempt.transaction)))
            .await
            .unwrap();
        assert_eq!(stored(database).await, 1);
    });
}

/// Clippy reads only the nearest file.
#[test]
fn the_lint_settings_of_this_crate_include_those_of_the_workspace() {
    let read = |path| std::fs::read_to_string(std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap();
    let (own, workspace) = (read("clippy.toml"), read("../clippy.toml"));
    for line in workspace.lines().filter(|line| !line.starts_with('#')) {
        assert!(own.lines().any(|own| own == line), "schema/clippy.toml lacks: {line}");
    }
}
