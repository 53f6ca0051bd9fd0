//! Tests that plans take linear work, counted in rows and steps.

use std::sync::{Arc, atomic::Ordering::Relaxed};

use vivarium_sql_engine::{Execution, MEMORY_BYTES_MAX, Value, prepare};

use crate::memory::{Memory, Pushdown, query};

const ROWS: i64 = 1500;
/// The engine checks for cancellation once in this many steps.
const STEPS_PER_CHECK: u64 = 1024;

fn memory(pushdown: Pushdown) -> Arc<Memory> {
    memory_of(ROWS, pushdown)
}

/// `id` and `n_id` are indexed; `x` and `g` are not.
fn memory_of(rows: i64, pushdown: Pushdown) -> Arc<Memory> {
    let script = format!(
        "CREATE TABLE n (id int, x int, g int, n_id int);
        INSERT INTO n SELECT i, i, i % 3, (i + 1) / 2 FROM generate_series(1, {rows}) i;
        CREATE TABLE few (id int, name text, n_id int);
        INSERT INTO few SELECT i, i, 7 * i FROM generate_series(1, 40) i"
    );
    Memory::new(&script, pushdown)
}

/// Returns the first value of a query, the number of its scans, and the rows that they returned.
fn run(memory: &Arc<Memory>, sql: &str) -> (Value, usize, usize) {
    run_within(memory, sql, MEMORY_BYTES_MAX)
}

fn run_within(memory: &Arc<Memory>, sql: &str, bytes_max: usize) -> (Value, usize, usize) {
    let prepared = prepare(&query(sql).unwrap(), &[], &**memory).unwrap();
    let rows = Execution::with_memory(memory.clone(), Vec::new(), bytes_max).rows(&prepared.query);
    let value =
        rows.and_then(|mut rows| rows.next().unwrap()).unwrap_or_else(|error| panic!("{sql}: {error}")).remove(0);
    let scans = std::mem::take(&mut *memory.scans.lock().unwrap());
    (value, scans.len(), scans.iter().map(|scan| scan.2).sum())
}

#[test]
fn work_is_linear_even_if_the_source_uses_no_index() {
    let cases = [
        ("n a WHERE EXISTS (SELECT FROM n b WHERE b.x + 1 = a.x)", ROWS - 1),
        ("n a WHERE NOT EXISTS (SELECT FROM n b WHERE b.n_id = a.id AND b.x <> a.x)", ROWS / 2),
        ("n a WHERE EXISTS (SELECT FROM n b JOIN n c ON c.x = b.x + 1 WHERE b.x = a.x)", ROWS - 1),
        ("n a WHERE EXISTS (SELECT FROM n b WHERE b.x > a.x + 10 AND b.x < a.x + 12)", ROWS - 11),
        ("n a WHERE x > (SELECT avg(x) FROM n b WHERE b.g = a.g)", ROWS / 2),
        ("n a WHERE x IN (SELECT x FROM n b WHERE b.g = a.g)", ROWS),
        ("n a, LATERAL (SELECT max(id) FROM n b WHERE b.x = a.n_id) m WHERE max = n_id", ROWS),
        ("n a, n b WHERE (a.id = b.id AND a.x = 1) OR (a.id = b.id AND b.x = 2)", 2),
        ("n a JOIN n b ON b.id BETWEEN a.id AND a.id + 1", 2 * ROWS - 1),
        ("n a JOIN n b ON a.x BETWEEN b.x AND b.x + 1", 2 * ROWS - 1),
        ("n a JOIN n b ON a.x BETWEEN b.x AND b.x + 3 AND a.g = b.g", 2 * ROWS - 3),
        ("n a LEFT JOIN n b ON b.id = a.x OR b.x = a.id + 1", 2 * ROWS - 1),
        ("n a JOIN n b ON b.x = ANY (ARRAY[a.x, a.x + 1, a.id, NULL])", 2 * ROWS - 1),
        ("n a WHERE EXISTS (SELECT FROM n b JOIN n c USING (x) WHERE b.id + c.id = a.x)", ROWS / 2),
        ("n a JOIN n b ON (a.x, a.g) = (b.x, b.g)", ROWS),
        ("n a, n b, n c WHERE a.x < b.x + 1 AND a.x = c.x AND b.x = c.x + 1", ROWS - 1),
        ("n WHERE (id, x) IN (SELECT id, x FROM n)", ROWS),
        ("n WHERE (nullif(g, 0), x) IN (SELECT nullif(g, 1), x FROM n)", ROWS / 3),
        ("n WHERE (id, x) NOT IN (SELECT id, x + g FROM n)", 2 * ROWS / 3),
        ("(SELECT sum(x) OVER (ORDER BY id ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING) FROM n) w", ROWS),
        ("(SELECT min(x) OVER w, stddev(x) OVER w FROM n WINDOW w AS (ORDER BY id ROWS 500 PRECEDING)) w", ROWS),
        ("(WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT x FROM r JOIN n ON x - 1 = i) SELECT FROM r) s", ROWS),
    ];
    let memory = memory(Pushdown::Ignored);
    for (from, count) in cases {
        // A quadratic plan takes ten times as many steps, and is cancelled.
        memory.checks.store(100 * ROWS as u64 / STEPS_PER_CHECK, Relaxed);
        let (value, _, rows) = run(&memory, &format!("SELECT count(*) FROM {from}"));
        assert_eq!(value, count.into(), "{from}");
        assert!(rows <= 10 * ROWS as usize, "{from} read {rows} rows");
    }
}

#[test]
fn an_index_spares_the_rows_that_a_query_does_not_need() {
    let cases = [
        ("SELECT max(id) - min(n_id) FROM n", ROWS - 1, 2, 2),
        ("SELECT id FROM n WHERE (n_id, id) > (700, 1399) ORDER BY n_id, id LIMIT 3", 1400, 1, 3),
        ("SELECT count(*) FROM few a JOIN n b ON b.id BETWEEN a.n_id AND a.n_id + 1", 80, 41, 120),
        // The subquery's searches are made for a batch of outer rows at once.
        ("SELECT count(*) FROM few a WHERE EXISTS (SELECT FROM n b WHERE b.n_id = a.n_id)", 40, 3, 120),
        // The joins begin at the small table with a condition, and the subquery runs after them.
        (
            "SELECT count(*) FROM n a, n b, few WHERE a.n_id = b.id AND b.id = few.n_id AND name = '3'
            AND EXISTS (SELECT FROM n c WHERE c.id = a.x)",
            2,
            5,
            6,
        ),
        // One row of `few` is expected, so its alternatives are looked up.
        ("SELECT count(*) FROM n JOIN few ON n.id = few.id + 1 OR n.n_id = few.n_id WHERE name = '12'", 3, 2, 4),
        // Each arm restricts `few`.
        (
            "SELECT count(*) FROM n, few
            WHERE (n.id = few.n_id AND name = '1' AND g = 1) OR (n.id = few.n_id AND name = '2' AND g = 0)",
            1,
            2,
            3,
        ),
    ];
    let memory = memory(Pushdown::Honoured);
    for (sql, value, scans, rows) in cases {
        assert_eq!(run(&memory, sql), (value.into(), scans, rows), "{sql}");
    }
}

#[test]
fn copies_and_hash_tables_that_do_not_fit_leave_the_index_in_use() {
    let memory = memory(Pushdown::Honoured);
    for from in [
        "n a JOIN n b ON b.id = a.x WHERE a.id <= 400",
        "n a WHERE id <= 400 AND EXISTS (SELECT FROM n b WHERE b.id BETWEEN a.x AND a.x + 1)",
    ] {
        assert_eq!(run_within(&memory, &format!("SELECT count(*) FROM {from}"), 100_000).0, 400.into(), "{from}");
    }
}

#[test]
fn a_subquery_keeps_using_its_index_while_that_is_cheaper_than_a_copy() {
    let memory = memory_of(20_000, Pushdown::Honoured);
    for (condition, count) in [
        ("EXISTS (SELECT FROM n b WHERE b.n_id = a.id AND b.g >= 0)", 2000),
        ("NOT EXISTS (SELECT FROM n b WHERE b.n_id = a.id AND b.x <> a.x)", 0),
        ("x < (SELECT sum(x) FROM n b WHERE b.n_id = a.id)", 2000),
    ] {
        // Each outer row has two matches.
        let (value, _, rows) = run(&memory, &format!("SELECT count(*) FROM n a WHERE id <= 2000 AND {condition}"));
        assert_eq!((value, rows), (count.into(), 3 * 2000), "{condition}");
    }
}

#[test]
fn a_subquery_on_both_sides_of_a_join_is_searched_in_batches() {
    let sql =
        "SELECT count(*) FROM few a JOIN few b USING (id) WHERE EXISTS (SELECT FROM n WHERE n.id = a.id + b.n_id)";
    let (value, scans, rows) = run(&memory(Pushdown::Honoured), sql);
    assert_eq!((value, rows), (40.into(), 3 * 40));
    assert!(scans <= 5, "{scans} scans");
}

#[test]
fn one_scan_serves_many_outer_rows_if_the_relation_does_not_fit_in_memory() {
    let cases = [
        ("EXISTS (SELECT FROM n b WHERE b.x = a.x + 1)", ROWS - 1),
        ("NOT EXISTS (SELECT FROM n b WHERE b.x + 0 = nullif(a.x, 7) AND b.g = a.g AND b.id <> a.n_id)", 2),
        ("x = (SELECT max(x) FROM n b WHERE b.x / 2 = a.x / 2)", ROWS / 2 + 1),
        // The rows that a batch finds do not fit either.
        ("4 = (SELECT count(*) FROM n b WHERE b.x / 4 = a.x)", ROWS / 4 - 1),
        // Nor do those of the key 0 alone, which each batch has.
        ("1 = (SELECT count(*) FROM n b WHERE b.x * sign(b.g)::int = a.x * sign(a.x % 99)::int)", 2 * ROWS / 3),
        // An error belongs to a row that the subquery does not run for.
        ("CASE WHEN x <> 900 THEN EXISTS (SELECT FROM n b WHERE b.x = a.x + 0 / (a.x - 900)) END", ROWS - 1),
    ];
    let memory = memory(Pushdown::Ignored);
    for (condition, count) in cases {
        let (value, scans, _) = run_within(&memory, &format!("SELECT count(*) FROM n a WHERE {condition}"), 250_000);
        assert_eq!(value, count.into(), "{condition}");
        // A copy of the whole relation would make five scans, and single searches one for each outer row.
        assert!((6..=ROWS as usize / 20).contains(&scans), "{condition} made {scans} scans");
    }
}

#[test]
fn exists_copies_one_row_for_each_key_unless_another_condition_tells_them_apart() {
    let memory = memory(Pushdown::Ignored);
    let sql = |rest| format!("SELECT count(*) FROM n a WHERE EXISTS (SELECT 1 FROM n b WHERE b.x / 10 = a.x {rest})");
    // The outer scan, three single searches, and the copy, which could not hold all rows.
    assert_eq!(run_within(&memory, &sql("AND b.g > 0"), 100_000), (149.into(), 5, 5 * ROWS as usize));
    assert_eq!(run(&memory, &sql("AND b.g <> a.g")).0, 149.into());
    assert_eq!(run(&memory, &sql("AND b.g = 1 OFFSET 3")).0, 50.into());
}

#[test]
fn work_done_in_advance_raises_no_error_for_rows_that_are_not_reached() {
    let memory = memory(Pushdown::Honoured);
    for from in [
        "few a WHERE EXISTS (SELECT FROM n b WHERE b.x = a.id AND 1 / (b.x - 1000) = 0)",
        "few a JOIN few b ON a.id * b.id = a.id AND 50 / (2 - b.id) >= a.id",
        "n WHERE CASE WHEN x > 0 THEN x <= 40 ELSE 1 / 0 = 1 END",
    ] {
        assert_eq!(run(&memory, &format!("SELECT count(*) FROM {from}")).0, 40.into(), "{from}");
    }
}

#[test]
fn an_index_join_streams_matches_that_do_not_fit_in_memory() {
    let script = "CREATE TABLE n (id int, kind_id int); INSERT INTO n SELECT i, i % 2 FROM generate_series(1, 3000) i";
    let memory = Memory::new(script, Pushdown::Honoured);
    let sql = "SELECT count(*) FROM (VALUES (0), (1), (1), (2), (NULL)) v (kind) LEFT JOIN n ON kind_id = kind";
    assert_eq!(run_within(&memory, sql, 50_000).0, (3 * 1500 + 2).into());
}
