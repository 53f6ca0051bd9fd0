//! Reads by keys: of one or several columns, in joins, lists and subqueries.

use super::fixture::SqlServer;

/// `lines` has a primary key of three columns. `items` has the same rows, with a foreign key of two.
const SHOPS: &str = "
    CREATE TABLE sales (shop int, sale int, PRIMARY KEY (shop, sale));
    CREATE TABLE lines (shop int, sale int, n int, amount int, code char(4), PRIMARY KEY (shop, sale, n));
    CREATE INDEX ON lines (code, amount);
    CREATE TABLE items (shop int NOT NULL, sale int NOT NULL, n int, amount int, FOREIGN KEY (shop, sale) REFERENCES sales)";

fn rows(first: usize, last: usize) -> [String; 3] {
    let numbers = format!("FROM generate_series({first}, {last}) i");
    [
        format!("INSERT INTO sales SELECT i % 2, i / 6 {numbers} WHERE i % 6 < 2"),
        format!("INSERT INTO lines SELECT i % 2, i / 6, i / 2 % 3, i, nullif(i % 5, 4) {numbers}"),
        format!("INSERT INTO items SELECT i % 2, i / 6, i / 2 % 3, i {numbers}"),
    ]
}

/// The keys of `count` rows of `lines`, as in `VALUES`.
fn keys(count: usize) -> String {
    Vec::from_iter((0..count).map(|at| format!("({}, {}, {})", at % 2, 3 * at, at % 3))).join(", ")
}

#[test]
fn joins_lists_and_subqueries_read_only_the_rows_of_their_keys() {
    let server = SqlServer::with("", "[limits]\nrows_read_max = 450\nspeculative_rows_max = 0");
    let mut session = server.session(SHOPS);
    for statement in (0..1200).step_by(60).flat_map(|first| rows(first, first + 59)) {
        session.run(&statement);
    }
    let (two, twenty) = (keys(2), keys(20));
    let same = "l.shop = v.shop AND l.sale = v.sale AND l.n = v.n";
    let sale = "l.sale = v.sale AND l.shop = v.shop";
    // Each shop has 600 rows, so reading one would exceed the limit.
    for (list, count) in [(&two, 2), (&twenty, 20)] {
        let v = format!("(VALUES {list}) v (shop, sale, n)");
        for (query, rows) in [
            (format!("lines l JOIN {v} ON {same}"), count),
            (format!("{v} LEFT JOIN lines l ON {same} WHERE amount >= 0"), count),
            (format!("lines l JOIN {v} ON {sale}"), 3 * count),
            (format!("items l JOIN {v} ON {sale}"), 3 * count),
            (format!("lines l JOIN {v} ON l.sale = v.sale WHERE l.shop = 1"), 3 * count),
            (format!("{v} WHERE EXISTS (SELECT FROM lines l WHERE {same})"), count),
            (format!("{v} WHERE EXISTS (SELECT FROM lines l WHERE {sale} AND amount >= 0)"), count),
            (format!("{v} WHERE EXISTS (SELECT FROM lines l WHERE l.shop = 0 AND l.sale = v.sale)"), count),
            (format!("lines WHERE (shop, sale, n) IN ({list})"), count),
            (format!("lines WHERE (n, sale, shop) IN (SELECT n, sale, shop FROM {v})"), count),
        ] {
            assert_eq!(session.rows(&format!("SELECT count(*) FROM {query}")), rows.to_string(), "{query}");
        }
        let update = format!("UPDATE lines l SET amount = amount FROM {v} WHERE {same}");
        assert_eq!(session.run(&update), format!("UPDATE {count}"));
    }
    let plan = session.rows(&format!("EXPLAIN SELECT 1 FROM lines l JOIN (VALUES {two}) v (shop, sale, n) ON {same}"));
    assert!(plan.contains("Lookup on lines by shop, sale, n"), "{plan}");
    let delete = format!("DELETE FROM lines l USING (VALUES {twenty}) v (shop, sale, n) WHERE {same}");
    assert_eq!(session.run(&delete), "DELETE 20");
}

#[test]
fn a_subquery_for_the_first_rows_of_each_parent_reads_few_others() {
    let server = SqlServer::with("", "[limits]\nrows_read_max = 700\nspeculative_rows_max = 0");
    let mut session = server.session(
        "CREATE TABLE devices (id int PRIMARY KEY); INSERT INTO devices SELECT generate_series(0, 3);
        CREATE TABLE readings (device int REFERENCES devices, at int, PRIMARY KEY (device, at))",
    );
    for first in (0..1200).step_by(200) {
        session.run(&format!("INSERT INTO readings SELECT i % 4, i FROM generate_series({first}, {first} + 199) i"));
    }
    for (subquery, answer) in [
        ("(SELECT at FROM readings WHERE device = d.id ORDER BY at DESC LIMIT 1)", "1196 1197 1198 1199"),
        ("ARRAY(SELECT at FROM readings WHERE device = d.id ORDER BY at LIMIT 2)", "{0,4} {1,5} {2,6} {3,7}"),
        ("(SELECT max(at) FROM readings WHERE device = d.id)", "1196 1197 1198 1199"),
        ("(SELECT max(at) - min(at) FROM readings WHERE device = d.id)", "1196 1196 1196 1196"),
    ] {
        assert_eq!(session.rows(&format!("SELECT {subquery} FROM devices d ORDER BY id")), answer, "{subquery}");
    }
}

#[test]
fn lookups_by_several_columns_change_no_result() {
    let server = SqlServer::start();
    let mut session = server.session(SHOPS);
    session.run(&rows(0, 239).join(";"));
    // One sale has more rows than the first piece of its range.
    session.run("INSERT INTO lines SELECT 1, 3, i, -i, '1' FROM generate_series(3, 45) i");
    let odd = "(1, 3, 1), (NULL, 3, 1), (1, NULL, 0), (7, 7, 7), (1, 5000000000, 1), (1, 4, 2), (1, 5, 2)";
    let list = format!("{}, {odd}", keys(18));
    let v = format!("(VALUES {list}) v (shop, sale, n)");
    let mut queries = Vec::new();
    for table in ["lines", "items"] {
        for on in [
            "l.shop = v.shop AND l.sale = v.sale AND l.n = v.n",
            "v.sale = l.sale AND l.shop = v.shop",
            "l.shop = v.shop AND l.sale = v.sale AND l.amount % 3 = v.n AND l.amount > 20",
            "l.shop = 1 AND l.sale = v.sale AND l.n = v.n",
        ] {
            queries.push(format!("SELECT v.*, amount FROM {v} LEFT JOIN {table} l ON {on} ORDER BY 1, 2, 3, 4"));
            queries.push(format!("SELECT (SELECT sum(amount) FROM {table} l WHERE {on}) FROM {v} ORDER BY 1"));
        }
        queries.push(format!("SELECT amount FROM {table} WHERE (shop, sale, n) IN ({list}) ORDER BY 1 LIMIT 9"));
        queries
            .push(format!("SELECT amount FROM {table} WHERE (sale, shop) IN (SELECT sale, shop FROM {v}) ORDER BY 1"));
    }
    let codes = "(VALUES ('1', 6), ('2  ', 7), ('too long', 8), ('1', -4), (NULL, 4)) v (code, amount)";
    queries.push(format!("SELECT n FROM {codes} JOIN lines l ON l.code = v.code AND l.amount = v.amount ORDER BY 1"));
    // The engine cannot push anything through a materialized query.
    let plain = "WITH lines AS MATERIALIZED (SELECT * FROM lines LIMIT 1000), items AS MATERIALIZED (SELECT * FROM items LIMIT 1000)";
    session
        .run("BEGIN; DELETE FROM lines WHERE amount = 0; UPDATE lines SET sale = 7, n = 7, shop = 7 WHERE amount = 21");
    for query in queries {
        assert_eq!(session.rows(&query), session.rows(&format!("{plain} {query}")), "{query}");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn a_long_value_beside_a_list_of_keys_is_not_copied_for_each() {
    let server = SqlServer::with("", "");
    let mut session = server.session(
        "CREATE TABLE k (a int, b int, v text, PRIMARY KEY (a, b));
        INSERT INTO k SELECT g, g % 10, 'v' FROM generate_series(1, 1000) g",
    );
    let keys = "(a, b) IN (SELECT g, g % 10 FROM generate_series(1, 1000) g)";
    assert_eq!(session.rows(&format!("SELECT count(*) FROM k WHERE {keys} AND v <> repeat('x', 2000000)")), "1000");
    let peak_bytes = server.metric("vivarium_process_resident_memory_peak_bytes");
    assert!(peak_bytes < 1e9, "{peak_bytes}");
}

#[test]
fn a_sorted_page_with_few_matches_is_answered_wherever_a_plain_scan_is_within_the_limit() {
    let server = SqlServer::with("", "[limits]\nrows_read_max = 10000");
    let mut session =
        server.session("CREATE TABLE t (id int PRIMARY KEY, k int NOT NULL, x int); CREATE INDEX ON t (k)");
    for first in (0..7000).step_by(1000) {
        session.run(&format!("INSERT INTO t SELECT i, i, i FROM generate_series({first}, {first} + 999) i"));
    }
    assert_eq!(session.rows("SELECT id FROM t WHERE x % 7000 = 6999 ORDER BY k LIMIT 5"), "6999");
}

#[test]
fn trying_an_index_leaves_the_limit_to_the_reads_of_a_plain_scan() {
    let server = SqlServer::with("", "[limits]\nrows_read_max = 3100");
    let mut session = server.session(
        "CREATE TABLE t (id int PRIMARY KEY, k int NOT NULL, g int, x int); CREATE INDEX ON t (k); CREATE INDEX ON t (g)",
    );
    for first in [0, 500] {
        session.run(&format!("INSERT INTO t SELECT i, i, 0, i FROM generate_series({first}, {first} + 499) i"));
    }
    for (query, expected) in [
        ("SELECT id FROM t WHERE x % 1000 = 999 ORDER BY k LIMIT 5", "999"),
        ("SELECT total FROM (SELECT g, sum(x) AS total FROM t GROUP BY g) sums WHERE g = 0", "499500"),
    ] {
        session.run("BEGIN");
        for _ in 0..3 {
            assert_eq!(session.rows(query), expected, "{query}");
        }
        session.run("COMMIT");
    }
}
