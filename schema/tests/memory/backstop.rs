//! Memory that no loop has charged is claimed and reported, and ends its operation on a node that is short of memory.

use crate::peak::{peak_during, run_alone};
use crate::server::Server;
use serde_json::json;
use std::hint::black_box;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use vivarium_schema::interactive::{Interactive, Mode, Query};
use vivarium_schema::internals::TransactOptions;
use vivarium_schema::plan::Limits;
use vivarium_schema::{Code, Database, Input, Session, TransactionError};
use vivarium_storage::key::{self, Direction};
use vivarium_storage::runtime::{self, Instant};
use vivarium_storage::{Document, DocumentBuilder, FieldId, Value, meter};

const MIB: usize = 1 << 20;
const LIMIT_BYTES: usize = 4 * MIB;
const SCHEMA: &str = "type Note @collection { id: ID! text: String }";
const NOTES: usize = 20;

async fn open(node_memory_bytes_max: usize) -> Server {
    let limits = Limits { memory_bytes_max: LIMIT_BYTES, node_memory_bytes_max, ..Limits::default() };
    let server = Server::with(SCHEMA, limits).await;
    let notes = vec![json!({ "text": "short" }); NOTES];
    server.data("mutation($d: [NoteCreate!]!) { createNotes(data: $d) { __typename } }", json!({ "d": notes })).await;
    server
}

fn deadline() -> Instant {
    runtime::now() + Duration::from_secs(600)
}

/// Counts the notes, in a transaction that has used up its time slice, and so looks at its memory.
async fn count_notes(database: &Database) -> Result<usize, TransactionError> {
    let mut transaction = Interactive::begin(database, &Session::admin(), Mode::ReadOnly, deadline()).await?;
    runtime::sleep(Duration::from_millis(1)).await;
    let collection = transaction.catalog().collection_named("Note").unwrap().id;
    let mut scan = transaction.scan(&Query { collection, criteria: Vec::new(), order: Vec::new(), limit: None })?;
    let mut count = 0;
    loop {
        match transaction.next(&mut scan).await?.len() {
            0 => return Ok(count),
            found => count += found,
        }
    }
}

/// Counts the notes in an operation that holds so much without a charge. Also returns what the node's requests claim.
async fn count_holding(database: &Database, bytes: usize) -> Result<(usize, usize), TransactionError> {
    let operation = async {
        let uncharged = black_box(vec![0_u8; bytes]);
        let count = count_notes(database).await?;
        let claimed_bytes = database.shared_memory().requests;
        drop(uncharged);
        Ok((count, claimed_bytes))
    };
    database.untimed_claim().scope(Box::pin(operation)).await
}

#[test]
fn a_write_that_multiplies_values_keys_or_documents_ends_although_its_loop_counts_nothing() {
    const COPIES: usize = 100_000;
    fn copies<T>(copy: impl Fn() -> T) -> usize {
        black_box(Vec::from_iter((0..COPIES).map(|_| copy()))).len()
    }
    let loops: [fn(&Value, &[u8]) -> usize; 4] = [
        |value, _| copies(|| value.clone()),
        |_, document| copies(|| Document::trusted(document).field(FieldId(1)).to_value()),
        |value, _| {
            copies(|| {
                let mut key = Vec::new();
                key::encode_value(value, Direction::Ascending, &mut key);
                key
            })
        },
        |_, _| copies(|| document(Value::List(vec![Value::Null; 1_000]))),
    ];
    fn document(value: Value) -> Vec<u8> {
        let mut fields = DocumentBuilder::new();
        fields.set(FieldId(1), value);
        fields.finish(1, None).unwrap()
    }

    run_alone(async {
        let server = open(4 * LIMIT_BYTES).await;
        let value = &Value::String("x".repeat(4_000));
        let document = &document(value.clone());
        for multiply in loops {
            let options = TransactOptions::until(deadline());
            let written = server.database.transact(options, |_| {
                let value = value.clone();
                let document = document.clone();
                Box::pin(async move { Ok(multiply(&value, &document)) })
            });
            let (written, peak) = peak_during(written).await;
            assert_eq!(written.unwrap_err().into_failure().code, Code::QueryTooComplex);
            assert!(peak < 8 * LIMIT_BYTES, "{peak} bytes");
        }
    });
}

#[test]
fn uncharged_memory_is_claimed_and_beyond_twice_the_limit_reported() {
    run_alone(async {
        let server = open(1024 * MIB).await;
        for (bytes, overruns) in [(LIMIT_BYTES, 0), (3 * LIMIT_BYTES, 1)] {
            let (count, claimed_bytes) = count_holding(&server.database, bytes).await.unwrap();
            assert_eq!(count, NOTES);
            assert!((bytes..bytes + MIB).contains(&claimed_bytes), "{claimed_bytes} bytes are claimed for {bytes}");
            assert_eq!(server.database.request_memory().overruns(), overruns);
            assert_eq!(server.database.shared_memory().requests, 0);
        }
    });
}

#[test]
fn a_peak_between_two_checks_is_reported() {
    run_alone(async {
        let server = open(1024 * MIB).await;
        server.database.untimed_claim().scope(async { drop(black_box(vec![0_u8; 3 * LIMIT_BYTES])) }).await;
        assert_eq!(server.database.request_memory().overruns(), 1);
    });
}

#[test]
fn a_node_that_is_short_of_memory_ends_only_an_operation_beyond_twice_the_limit() {
    run_alone(async {
        let server = open(LIMIT_BYTES).await;
        assert_eq!(count_holding(&server.database, LIMIT_BYTES * 3 / 2).await.unwrap().0, NOTES);
        let failure = count_holding(&server.database, 3 * LIMIT_BYTES).await.unwrap_err().into_failure();
        assert_eq!(failure.code, Code::QueryTooComplex);
        assert!(failure.message.contains("limits.memory_bytes_max"), "{}", failure.message);
    });
}

#[test]
fn a_full_process_ends_operations_that_grow_and_those_of_visitors_first() {
    static FILL_PERCENT: AtomicU64 = AtomicU64::new(0);
    run_alone(async {
        meter::watch_process(|_| FILL_PERCENT.load(Relaxed));
        let server = open(1024 * MIB).await;
        let mut answered = Vec::new();
        for percent in [50, 85, 97] {
            FILL_PERCENT.store(percent, Relaxed);
            for (visitor_percent, bytes) in [(Some(25), 2 * MIB), (None, 2 * MIB), (Some(25), 0)] {
                let operation = async {
                    let _uncharged = black_box(vec![0_u8; bytes]);
                    count_notes(&server.database).await
                };
                let claim = server.database.untimed_claim().of_visitor(visitor_percent);
                answered.push(claim.scope(Box::pin(operation)).await.is_ok());
            }
        }
        FILL_PERCENT.store(0, Relaxed);
        assert_eq!(answered, [[true, true, true], [false, true, true], [false, false, true]].concat());
    });
}

#[test]
fn an_operation_is_not_ended_after_its_commit() {
    run_alone(async {
        let server = open(LIMIT_BYTES).await;
        let database = &server.database;
        let operation = async {
            let mut transaction = Interactive::begin(database, &Session::admin(), Mode::ReadWrite, deadline()).await?;
            let collection = transaction.catalog().collection_named("Note").unwrap().id;
            transaction.create(collection, &[Input::Object(Vec::new())]).await?;
            transaction.commit(None, deadline()).await?;
            let _uncharged = black_box(vec![0_u8; 3 * LIMIT_BYTES]);
            count_notes(database).await
        };
        assert_eq!(database.untimed_claim().scope(Box::pin(operation)).await.unwrap(), NOTES + 1);
    });
}

#[test]
fn what_a_read_leaves_in_the_caches_is_not_its_own() {
    const LONG_NOTES: usize = 3_000;
    run_alone(async {
        let server = Server::with_cache(SCHEMA, Limits::default(), 256 << 20).await;
        let create = format!(
            "mutation($t: String) {{ createNotes(data: [{}]) {{ __typename }} }}",
            "{ text: $t }".repeat(1_000)
        );
        for _ in 0..LONG_NOTES / 1_000 {
            server.data(&create, json!({ "t": "x".repeat(2_000) })).await;
        }
        let node = server.database.node();
        node.compact().await.unwrap();
        let limits = Limits { memory_bytes_max: 2 * MIB, ..Limits::default() };
        let database = Database::open(node.clone(), server.database.id(), limits).await.unwrap();

        let cached_bytes = || node.store().unwrap().cached_bytes();
        let before = cached_bytes();
        assert_eq!(count_holding(&database, 0).await.unwrap().0, LONG_NOTES);
        assert!(cached_bytes() > before + 5 * MIB, "the scan has filled no cache: {before}, then {}", cached_bytes());
        assert_eq!(database.request_memory().overruns(), 0);
    });
}
