//! A statement that an index can serve reads a bounded number of rows, whatever the size of its tables, and answers as it
//! does over rows that no index has. The bound is `limits.rows_read_max`, which every range of these statements exceeds.

use crate::sql::client::Client;
use crate::sql::fixture::SqlServer;
use vivarium_simtests::rng::Rng;
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

const ROWS_READ_MAX: usize = 300;
/// The rows of one `INSERT`, which reads several for each.
const INSERTED: u64 = 40;
const TABLES: &str = "CREATE TABLE sites (id int PRIMARY KEY);
    CREATE TABLE lines (shop int, sale int, n int, site int NOT NULL REFERENCES sites, at int NOT NULL, state int NOT NULL,
        paid int, amount int NOT NULL, PRIMARY KEY (shop, sale, n));
    CREATE INDEX ON lines (site, at); CREATE INDEX ON lines (state, at); CREATE INDEX ON lines (paid);
    INSERT INTO sites VALUES (0), (1), (2), (3)";

/// The rows of `lines` with these numbers.
fn lines(first: u64, last: u64) -> String {
    format!(
        "SELECT i % 2 AS shop, i / 10 AS sale, i / 2 % 5 AS n, i % 4 AS site, i / 3 AS at, i % 3 AS state, \
         CASE WHEN i % 2 = 1 THEN i END AS paid, i * 7 % 100 AS amount FROM generate_series({first}, {last}) i"
    )
}

/// One query of each kind. Where ties come in any order, only the sort keys are selected.
fn queries(rng: &mut Rng, rows: u64) -> Vec<String> {
    let (shop, site, sale, n) = (rng.below(2), rng.below(3), rng.below(rows / 10), rng.below(5));
    let page = format!("LIMIT {} OFFSET {}", rng.between(1, 8), rng.below(3));
    let [way, other] = [(); 2].map(|()| *rng.pick(&["ASC", "DESC"]));
    let (extreme, beyond) = (rng.pick(&["min", "max"]), rng.pick(&["<", "<=", ">", ">="]));
    let keys = format!("(VALUES ({shop}, {sale}, {n}), (1, {}, 2), (2, 0, 0)) v (shop, sale, n)", sale / 2);
    let same = "l.shop = v.shop AND l.sale = v.sale AND l.n = v.n";
    let newest = format!("SELECT at FROM lines WHERE site = s.id ORDER BY at {way} LIMIT 1");
    let joined = format!("lines l {} JOIN sites s ON s.id = l.site", rng.pick(&["INNER", "LEFT"]));
    let paid = format!("paid IN ({}, 7)", 2 * sale + 1);
    vec![
        format!("SELECT paid, s.id FROM {joined} ORDER BY paid {way} NULLS LAST {page}"),
        format!("SELECT at FROM {joined} WHERE state = 1 AND s.id + n > 2 ORDER BY at {way} {page}"),
        format!("SELECT sale, amount FROM {joined} WHERE shop = {shop} ORDER BY sale {way}, amount {other} {page}"),
        format!("SELECT sale, s.id FROM {joined} WHERE shop = {shop} ORDER BY sale {way}, s.id {other} {page}"),
        format!("SELECT sale FROM lines WHERE shop = {shop} AND amount % 3 = 0 ORDER BY sale {way} {page}"),
        format!("SELECT * FROM (SELECT paid, sum(amount) FROM lines GROUP BY paid) t WHERE {paid} ORDER BY 1"),
        format!("SELECT * FROM (SELECT paid, count(*) OVER (PARTITION BY paid) FROM lines) t WHERE {paid} ORDER BY 1"),
        format!(
            "SELECT * FROM (SELECT DISTINCT ON (paid) paid, at FROM lines ORDER BY 1, 2) t WHERE {paid} ORDER BY 1"
        ),
        format!("SELECT sale FROM lines WHERE shop = {shop} ORDER BY sale {way} {page}"),
        format!("SELECT sale FROM lines WHERE shop = {shop} AND sale {beyond} {sale} ORDER BY sale {way} {page}"),
        format!("SELECT sale, amount FROM lines WHERE shop = {shop} ORDER BY sale {way}, amount {other} {page}"),
        format!("SELECT sale, n FROM lines WHERE shop = {shop} AND amount > 30 ORDER BY sale {way}, n {other} {page}"),
        format!("SELECT sale FROM lines WHERE shop IN (0, 1) ORDER BY sale {way} {page}"),
        format!("SELECT shop, sale FROM lines ORDER BY shop {way}, sale {way} {page}"),
        format!("SELECT state FROM lines ORDER BY state {way} {page}"),
        format!("SELECT at FROM lines WHERE site IN ({site}, 3) ORDER BY at {way} {page}"),
        format!("SELECT at FROM lines WHERE site = {site} OR state = 1 ORDER BY at {way} {page}"),
        format!("SELECT paid FROM lines ORDER BY paid {way} NULLS LAST {page}"),
        format!("SELECT {extreme}(sale) FROM lines WHERE shop = {shop}"),
        format!("SELECT min(sale), max(sale) FROM lines WHERE shop = {shop}"),
        format!("SELECT {extreme}(at) FROM lines WHERE site IN ({site}, 3)"),
        format!("SELECT {extreme}(state), {extreme}(paid) FROM lines"),
        format!("SELECT count(*) FROM lines WHERE shop = {shop} AND sale BETWEEN {sale} AND {sale} + 3"),
        format!("SELECT l.sale, l.amount FROM lines l JOIN {keys} ON {same} ORDER BY 1, 2"),
        format!("SELECT v.sale, l.amount FROM {keys} LEFT JOIN lines l ON {same} ORDER BY 1, 2"),
        format!("SELECT id, ({newest}) FROM sites s ORDER BY id"),
        format!("SELECT id, at FROM sites s, LATERAL ({newest}) newest ORDER BY id"),
        format!("SELECT id, (SELECT {extreme}(at) FROM lines WHERE site = s.id) FROM sites s ORDER BY id"),
    ]
}

/// Writes that join on the whole key change exactly the joined rows.
fn check_writes(session: &mut Client) {
    let joined = "(VALUES (0, 7, 1), (1, 9, 2), (2, 0, 0)) v (shop, sale, n) \
        WHERE l.shop = v.shop AND l.sale = v.sale AND l.n = v.n RETURNING l.sale";
    for write in [format!("UPDATE lines l SET amount = 0 FROM {joined}"), format!("DELETE FROM lines l USING {joined}")]
    {
        let sales = session.rows(&write);
        assert!(["7 9", "9 7"].contains(&sales.as_str()), "{write}: {sales}");
    }
}

fn check(seed: u64, rows: u64, rounds: usize) {
    let server = SqlServer::with("", &format!("[limits]\nrows_read_max = {ROWS_READ_MAX}\nspeculative_rows_max = 0"));
    let (mut session, mut rng) = (server.session(TABLES), Rng::stream(seed, "bounded plans"));
    for first in (0..rows).step_by(INSERTED as usize) {
        session.run(&format!("INSERT INTO lines {}", lines(first, first + INSERTED - 1)));
    }
    for _ in 0..rounds {
        for query in queries(&mut rng, rows) {
            let expected = session.rows(&format!("WITH lines AS MATERIALIZED ({}) {query}", lines(0, rows - 1)));
            assert_eq!(session.rows(&query), expected, "{query}");
        }
    }
    check_writes(&mut session);
}

#[test]
fn a_statement_that_an_index_serves_reads_few_rows() {
    law_seeds(1, 40).for_each(|seed| check(seed, 1_280, 2));
}

#[test]
#[ignore = "make long"]
fn long_ten_times_the_rows_need_no_more_reads() {
    law_seeds(1, 100).for_each(|seed| check(seed, 12_800, 5));
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_of_plans_are_found() {
    for bug in ["sql-sorts-ties-by-id", "selected-streams-are-not-merged", "join-reads-only-its-limit"] {
        assert_killed(bug, "properties::bounded_plans::a_statement_that_an_index_serves_reads_few_rows");
    }
}
