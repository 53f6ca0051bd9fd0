//! What the plain way answers, a faster one never refuses: a statement whose tables fit once within
//! `limits.rows_read_max` is answered, whichever ways the engine tries first.
//!
//! A second statement of the transaction scans the table too, and so uses up the rest of the limit.

use crate::sql::fixture::SqlServer;
use vivarium_simtests::rng::Rng;
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

const ROWS: u64 = 600;
/// Enough for the rows of `sites`, which a join may look up once for each batch.
const SPARE_ROWS: u64 = 60;
const TABLES: &str = "CREATE TABLE sites (id int PRIMARY KEY, zone int NOT NULL);
    CREATE TABLE lines (site int NOT NULL, at int NOT NULL, state int NOT NULL, amount int NOT NULL);
    CREATE INDEX ON lines (at); CREATE INDEX ON lines (state);
    INSERT INTO sites VALUES (0, 0), (1, 0), (2, 1), (3, 1)";
const SCAN: &str = "SELECT amount FROM lines";

/// The rows of `lines` with these numbers. No two have the same `at` or `amount`.
fn lines(first: u64, last: u64) -> String {
    format!(
        "SELECT i % 4 AS site, i AS at, i % 2 AS state, i * 7 % {ROWS} AS amount FROM generate_series({first}, {last}) i"
    )
}

/// One query for each way that may give up, or read more than a scan.
fn queries(rng: &mut Rng) -> Vec<String> {
    let joined = "lines l JOIN sites s ON s.id = l.site";
    let few = rng.below(40);
    let late = rng.between(ROWS / 2, ROWS);
    let state = rng.below(2);
    vec![
        format!("SELECT zone, sum(amount) FROM {joined} AND zone <> amount - {few} GROUP BY 1 ORDER BY 1"),
        format!("SELECT zone, sum(amount * 2) FROM {joined} AND zone <> amount - {few} GROUP BY 1 ORDER BY 1"),
        "SELECT max(n) FROM (SELECT count(*) AS n FROM lines GROUP BY amount) t".to_owned(),
        format!("SELECT * FROM (SELECT state, sum(amount) FROM lines GROUP BY state) t WHERE state = {state}"),
        format!("SELECT at FROM {joined} WHERE zone + at > {late} ORDER BY at LIMIT 3"),
        format!("SELECT at FROM lines WHERE state = {state} ORDER BY at DESC LIMIT 3"),
    ]
}

#[test]
fn no_limit_on_rows_refuses_a_statement_whose_tables_fit() {
    for seed in law_seeds(1, 12) {
        let server = SqlServer::with("", &format!("[limits]\nrows_read_max = {}", 2 * ROWS + SPARE_ROWS));
        let mut session = server.session(TABLES);
        for first in (0..ROWS).step_by(100) {
            session.run(&format!("INSERT INTO lines {}", lines(first, first + 99)));
        }
        for query in queries(&mut Rng::stream(seed, "optional paths")) {
            let expected = session.rows(&format!("WITH lines AS MATERIALIZED ({}) {query}", lines(0, ROWS - 1)));
            session.run(&format!("BEGIN; {SCAN}"));
            assert_eq!(session.rows(&query), expected, "{query}");
            session.run("COMMIT; BEGIN");
            assert_eq!(session.rows(&query), expected, "{query}");
            session.run(&format!("{SCAN}; COMMIT"));
        }
    }
}

#[test]
#[ignore = "make mutants"]
fn planted_bug_of_attempts_is_found() {
    let law = "properties::optional_paths::no_limit_on_rows_refuses_a_statement_whose_tables_fit";
    assert_killed("attempt-is-not-refunded", law);
}
