//! Scans: what is pushed down finds the same rows as the engine alone, and uses the indexes.

use super::fixture::SqlServer;
use crate::app::{create_key, first_key};

const TABLES: &str = "
    CREATE TYPE colour AS ENUM ('red', 'green', 'blue');
    CREATE TABLE owners (id int PRIMARY KEY, name text UNIQUE);
    CREATE TABLE things (
        id int PRIMARY KEY, rank int, name text, price numeric(6, 2), made date, colour colour, owner_id int REFERENCES owners);
    CREATE INDEX ON things (rank);
    CREATE INDEX ON things (name, id);
    CREATE INDEX ON things (price);
    INSERT INTO owners SELECT n, nullif('o' || n, 'o3') FROM generate_series(1, 5) n;
    INSERT INTO things SELECT n, nullif(n * 7 % 11, 0), nullif(chr(97 + n % 3) || n % 5, 'a0'), nullif(n % 13, 4) / 4.0,
        date '2024-01-01' + n % 9, ('{red,green,blue}'::colour[])[n % 4], nullif(n % 6, 0) FROM generate_series(1, 330) n";

#[test]
fn pushed_filters_orders_and_limits_change_no_result() {
    let server = SqlServer::start();
    let mut session = server.session(TABLES);
    let filters = [
        "true",
        "rank = 3",
        "rank <> 3",
        "NOT (rank > 3 AND rank <= 8)",
        "rank IN (1, 2, 99) OR name IS NULL",
        "rank NOT IN (1, NULL)",
        "rank IS NULL",
        "rank < 2.5 AND id > 200",
        "name LIKE 'b%' AND rank % 2 = 0",
        "name LIKE '%1%' OR name LIKE 'c%4'",
        "name LIKE '%b_' AND name NOT LIKE '%2%'",
        "name ILIKE '%B%' AND name ILIKE '%3'",
        "name >= 'b1' AND name < 'c'",
        "price = 0.50 OR price > 2.749",
        "price < 1.00000000000000000000000000000001",
        "made BETWEEN '2024-01-03' AND 'infinity'",
        "colour > 'green' OR colour IN ('blue', 'red')",
        "colour <> 'red'",
        "colour <= 'green'",
        "owner_id = 2",
        "owner_id <> 2",
        "owner_id IS NULL OR owner_id > 4",
        "owner_id IS NOT NULL AND _id <> 'x'",
        "(rank > 3) IS FALSE AND _id > 'A' AND _id < 'B'",
    ];
    let orders = [
        "id DESC",
        "rank, id",
        "rank DESC, id DESC",
        "rank NULLS FIRST, id",
        "name, id",
        "colour, id",
        "owner_id DESC, id",
        "_id DESC",
    ];
    // The engine cannot push anything through a materialized query.
    let plain = "WITH things AS MATERIALIZED (SELECT *, _id FROM things LIMIT 1000)";
    for (at, filter) in filters.into_iter().enumerate() {
        for order in orders.into_iter().filter(|order| at == 0 || *order == orders[at % orders.len()]) {
            for limit in ["", "LIMIT 7 OFFSET 3", "LIMIT 320"] {
                let query = format!("SELECT id FROM things WHERE {filter} ORDER BY {order} {limit}");
                assert_eq!(session.rows(&query), session.rows(&format!("{plain} {query}")), "{query}");
            }
        }
    }
    for (filter, order) in [
        ("(rank, id) > (2, 100)", "rank, id"),
        ("(rank, id) >= (2, 101) AND id < 300", "rank DESC, id"),
        ("(rank, name, id) < (3, 'n2', 200)", "rank DESC, name DESC, id DESC"),
        // The store sorts, but leaves the filter to the engine, so it must not apply the limit.
        ("price > 1.00000000000000000000000000000001", "id DESC"),
        ("made > 'infinity' OR rank = 3", "id"),
    ] {
        for limit in ["", "LIMIT 5", "LIMIT 90"] {
            let query = format!("SELECT id FROM things WHERE {filter} ORDER BY {order} {limit}");
            assert_eq!(session.rows(&query), session.rows(&format!("{plain} {query}")), "{query}");
        }
    }
    for (order, first, last) in [("rank", "1 1", "NULL NULL"), ("rank DESC", "NULL NULL", "1 1")] {
        let ranks = session.rows(&format!("SELECT rank FROM things ORDER BY {order}"));
        assert!(ranks.starts_with(first) && ranks.ends_with(last) && ranks.split(' ').count() == 330, "{ranks}");
    }
    let keys = Vec::from_iter((300..2_400).map(|id| id.to_string())).join(",");
    assert_eq!(session.rows(&format!("SELECT count(*) FROM things WHERE id IN ({keys}, -1, 1)")), "32");
    let joined =
        "SELECT o.name, count(*) FROM things t JOIN owners o ON o.id = t.owner_id WHERE o.id < 4 GROUP BY 1 ORDER BY 1";
    assert_eq!(session.rows(joined), "o1|55 o2|55 NULL|55");

    for (query, path) in [
        ("SELECT * FROM things WHERE id = 5", "unique index"),
        ("SELECT * FROM things WHERE rank > 2 AND rank < 4", "[> 2 and < 4]"),
        ("SELECT * FROM things WHERE owner_id = 2", "[= selected]"),
        ("SELECT * FROM things ORDER BY rank LIMIT 3", "[= null]"),
        ("SELECT max(id), min(rank) FROM things", "reversed in order"),
    ] {
        let plan = session.rows(&format!("EXPLAIN {query}"));
        assert!(
            plan.contains(path) && !plan.contains("warning") && plan.contains("Sort") == plan.contains("Sort (skipped"),
            "{query}: {plan}"
        );
    }
}

#[test]
fn joins_read_by_index_and_know_the_size_of_each_table() {
    let server = SqlServer::with("", "[limits]\nrows_read_max = 900\nspeculative_rows_max = 0");
    let mut session = server.session(
        "CREATE TABLE small (id int PRIMARY KEY);
        CREATE TABLE large (id int PRIMARY KEY, x int, half int NOT NULL);
        CREATE INDEX ON large (x); CREATE INDEX ON large (half, id)",
    );
    session.run("INSERT INTO small SELECT generate_series(1, 150)");
    for first in (1..1500).step_by(300) {
        session.run(&format!("INSERT INTO large SELECT g, g, g / 1000 FROM generate_series({first}, {first} + 299) g"));
    }
    for (table, rows) in [("small", "rows~150 "), ("large", "rows~1500 ")] {
        let plan = session.rows(&format!("EXPLAIN SELECT * FROM {table}"));
        assert!(plan.contains(rows), "{plan}");
    }
    // A scan of `large` would exceed the limit.
    for (query, answer) in [
        ("SELECT count(x) FROM small LEFT JOIN large ON small.id = x", "150"),
        ("SELECT count(*) FROM small WHERE EXISTS (SELECT FROM large WHERE x = small.id + 1400)", "100"),
        ("SELECT count(*) FROM small JOIN large ON x BETWEEN small.id AND small.id + 1", "300"),
        ("SELECT count(*) FROM small LEFT JOIN large ON x = small.id OR large.id = small.id + 1", "300"),
        ("SELECT max(id) + min(x) FROM large", "1501"),
        ("SELECT id FROM large WHERE (half, id) > (0, 998) ORDER BY half, id LIMIT 2", "999 1000"),
    ] {
        assert_eq!(session.rows(query), answer, "{query}");
    }
    // The first key has too many rows for a sample of the keys to tell anything.
    session.rows("INSERT INTO large SELECT g, g, 1 FROM generate_series(1501, 1520) g");
    let keys = Vec::from_iter((1..=120).map(|key| key.to_string())).join(",");
    let plan = session.rows(&format!("EXPLAIN SELECT x FROM large WHERE half IN ({keys})"));
    assert!(plan.contains("[in 120 values], rows~120 "), "{plan}");
}

/// The texts of these ids are in another order than their bytes, and a scan of any table would exceed the limit.
#[test]
fn pages_queues_and_logins_read_few_rows() {
    let schema = "type Event @collection { id: ID! number: Int! kind: Int @index isDone: Boolean }";
    let server = SqlServer::with(schema, "[limits]\nrows_read_max = 900\nspeculative_rows_max = 0");
    let mut session = server.session(
        "CREATE TABLE tokens (id uuid PRIMARY KEY, number int);
        CREATE TABLE jobs (id int PRIMARY KEY, done bool NOT NULL, state varchar(9), ended date);
        CREATE INDEX ON jobs (id) WHERE NOT done;
        CREATE INDEX ON jobs (id) WHERE state IN ('new', 'due') AND ended IS NULL;
        CREATE INDEX ON events (id) WHERE is_done IS FALSE;
        CREATE TABLE users (id int PRIMARY KEY, site int, mail varchar(40), code text, gone bool);
        CREATE UNIQUE INDEX ON users (lower(mail));
        CREATE UNIQUE INDEX ON users (upper(code || '!'), site) WHERE gone IS NULL",
    );
    let mut ids = Vec::new();
    for first in (1..1200).step_by(200) {
        let numbers = format!("FROM generate_series({first}, {first} + 199) n");
        let events = format!("INSERT INTO events (number, kind, is_done) SELECT n, n % 2, n % 400 > 0 {numbers}");
        let inserted = session.rows(&format!("{events} RETURNING id, number"));
        ids.extend(inserted.split(' ').map(|row| (row[..27].to_owned(), row[28..].parse::<u32>().unwrap())));
        session.run(&format!("INSERT INTO tokens SELECT md5(n::text)::uuid, n {numbers}"));
        session
            .run(&format!("INSERT INTO jobs SELECT n, n < 1199, CASE n WHEN 1100 THEN 'due' ELSE 'old' END {numbers}"));
        session.run(&format!("INSERT INTO users SELECT n, 1, 'Ü' || n, 'c' || n, nullif(n = 9, false) {numbers}"));
    }
    ids.sort();
    let sorted = |is_wanted: &dyn Fn(u32) -> bool| {
        Vec::from_iter(ids.iter().filter(|(_, number)| is_wanted(*number)).map(|(id, _)| id.as_str()))
    };
    for (condition, expected) in [
        ("true", sorted(&|_| true)),
        ("kind = 1", sorted(&|number| number % 2 == 1)),
        ("number > 100 AND number % 3 > 0", sorted(&|number| number > 100 && number % 3 > 0)),
        ("NOT is_done", sorted(&|number| number % 400 == 0)),
    ] {
        for (beyond, direction, start) in [(">", "ASC", ""), ("<", "DESC", "~")] {
            let mut walked = Vec::<String>::new();
            loop {
                let last = walked.last().map_or(start, String::as_str);
                let rows = format!("FROM events WHERE id {beyond} '{last}' AND {condition}");
                let page = session.rows(&format!("SELECT id {rows} ORDER BY id {direction} LIMIT 70"));
                if page.is_empty() {
                    break;
                }
                walked.extend(page.split(' ').map(str::to_owned));
            }
            if direction == "DESC" {
                walked.reverse();
            }
            assert_eq!(walked, expected, "{condition}, {direction}");
        }
    }
    let all = sorted(&|_| true);
    let from = all[500];
    let to = all[540];
    for (query, answer) in [
        ("SELECT min(id), max(id) FROM events".to_owned(), format!("{}|{}", all[0], all[1199])),
        (format!("SELECT id FROM events WHERE id >= '{from}' ORDER BY id LIMIT 1"), from.to_owned()),
        (format!("SELECT id FROM events WHERE id >= '{from} ' ORDER BY id LIMIT 1 OFFSET 1"), all[502].to_owned()),
        (format!("SELECT id FROM events WHERE id <= '{}' ORDER BY id DESC LIMIT 1", &to[..26]), all[539].to_owned()),
        (format!("SELECT id FROM events WHERE id BETWEEN '{from}' AND '{to}' ORDER BY id"), all[500..=540].join(" ")),
        (format!("SELECT id FROM events WHERE id > '{to}' AND id < '{from}'"), String::new()),
        (
            "SELECT e.id FROM events e JOIN jobs ON jobs.id = number ORDER BY e.id LIMIT 2".to_owned(),
            all[..2].join(" "),
        ),
    ] {
        assert_eq!(session.rows(&query), answer, "{query}");
    }
    let mend = format!("UPDATE events SET kind = 2 WHERE id > '{from}' AND id <= '{to}'");
    assert_eq!(session.run(&mend), "UPDATE 40");
    let least = "FROM (SELECT md5(n::text)::uuid AS id, n AS number FROM generate_series(1, 1200) n) AS tokens";
    for page in ["WHERE id > '80000000-0000-0000-0000-000000000000' ORDER BY id LIMIT 5", "ORDER BY id DESC LIMIT 5"] {
        let expected = session.rows(&format!("SELECT number {least} {page}"));
        assert_eq!(session.rows(&format!("SELECT number FROM tokens {page}")), expected);
    }
    for (query, answer) in [
        ("SELECT id FROM jobs WHERE NOT done ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED", "1199"),
        ("SELECT id FROM jobs WHERE done IS FALSE ORDER BY id", "1199 1200"),
        ("SELECT id FROM jobs WHERE state IN ('new', 'due') AND ended IS NULL ORDER BY id LIMIT 1", "1100"),
        ("SELECT id FROM users WHERE lower(mail) = lower('Ü1000')", "1000"),
        ("SELECT count(*) FROM users WHERE 'ü0' = lower(mail::text)", "0"),
        ("SELECT jobs.id FROM jobs JOIN users u USING (id) WHERE lower(u.mail) = 'ü7'", "7"),
        ("SELECT id FROM users WHERE site = 1 AND upper(code || '!') = 'C9!'", "9"),
        ("UPDATE users SET mail = 'New' WHERE lower(mail) = 'ü5'; SELECT id FROM users WHERE lower(mail) = 'new'", "5"),
    ] {
        assert_eq!(session.rows(query), answer, "{query}");
    }
    session.fails("SELECT id FROM users WHERE upper(mail) = 'Ü7'", "54000");
    // A text in the condition of an index may be longer than a key.
    session.run("CREATE TABLE mails (id int, body text); CREATE INDEX ON mails (id) WHERE body = 'new'");
    assert_eq!(session.run("INSERT INTO mails VALUES (1, repeat('x', 5000))"), "INSERT 0 1");
}

#[test]
fn a_role_walks_and_looks_up_only_its_own_rows() {
    let schema = r#"type Note @collection @access(to: [READ], role: "reader", where: { isPublic: { eq: true } }) {
        id: ID! title: String isPublic: Boolean
    }"#;
    let server = SqlServer::with(schema, "");
    let mut admin = server.session(
        "CREATE UNIQUE INDEX ON notes (lower(title)); CREATE SEQUENCE numbers;
        INSERT INTO notes (title, is_public) SELECT 'N' || n, n % 3 = 0 FROM generate_series(1, 200) n",
    );
    let public = admin.rows("SELECT id FROM notes WHERE is_public ORDER BY id || '' LIMIT 50");
    let token = create_key(&server, "", Some(&first_key(&server)), r#"name: "reader", roles: ["reader"]"#);
    let mut reader = server.sign_in("reader", "main", &token).unwrap();
    assert_eq!(reader.rows("SELECT id FROM notes WHERE title <> '' ORDER BY id LIMIT 50"), public);
    assert_eq!(reader.rows("SELECT title FROM notes WHERE lower(title) = 'n3'"), "N3");
    assert_eq!(reader.rows("SELECT title FROM notes WHERE lower(title) = 'n4'"), "");
    reader.fails("SELECT nextval('numbers')", "42501");
    reader.fails("CREATE TABLE mine AS SELECT title FROM notes", "42501");
}

#[test]
fn the_limits_of_operations_hold() {
    let schema = "type Note @collection { id: ID! number: Int! @unique text: String }";
    let server = SqlServer::with(schema, "[limits]\nrefuse_scans = true\nrows_read_max = 150");
    let mut session = server.session("");
    for first in [1, 101] {
        session.run(&format!("INSERT INTO notes (number) SELECT generate_series({first}, {first} + 99)"));
    }
    assert_eq!(session.rows("SELECT number FROM notes WHERE number = 7"), "7");
    assert!(session.fails("SELECT * FROM notes WHERE text = 'a'", "54000").contains("index"));
    for query in ["SELECT count(*) FROM notes", "SELECT max(text) FROM notes"] {
        assert!(session.fails(query, "54000").contains("limits.rows_read_max"));
    }
}

#[test]
fn a_refused_scan_rules_out_an_order_of_a_join_and_not_the_join() {
    let schema = "type Customer @collection { id: ID! number: Int! @unique country: String }
        type Purchase @collection { id: ID! day: Int! @index note: String customer: Customer! }";
    let server = SqlServer::with(schema, "[limits]\nrefuse_scans = true");
    let mut session = server.session(
        "INSERT INTO customers (number, country) SELECT n, CASE WHEN n > 10 THEN 'NZ' END FROM generate_series(1, 20) n;
         INSERT INTO purchases (day, note, customer_id) SELECT n, 'a', id FROM customers, generate_series(1, 20) n",
    );
    for tables in ["purchases p, customers c", "customers c, purchases p"] {
        let count = |filter: &str| format!("SELECT count(*) FROM {tables} WHERE c.id = p.customer_id AND {filter}");
        for (filter, rows) in [
            ("p.day >= 2 AND c.country = 'NZ'", "190"),
            ("p.day BETWEEN 2 AND 3 AND c.country LIKE 'N%'", "20"),
            ("c.country = 'NZ'", "200"),
            ("upper(p.note) = 'A' AND c.country IN ('NZ', 'AU')", "200"),
            ("c.number > 0 AND p.note = 'a'", "400"),
        ] {
            assert_eq!(session.rows(&count(filter)), rows, "{tables}: {filter}");
        }
        session.fails(&count("p.note = 'a' AND c.country = 'NZ'"), "54000");
    }
}

#[test]
fn an_expired_record_is_no_row() {
    let schema = r#"type Offer @collection @ttl(field: "until") { id: ID! name: String! until: DateTime }"#;
    let server = SqlServer::with(schema, "");
    let mut session =
        server.session("INSERT INTO offers (name, until) VALUES ('old', now() + '0.2 seconds'), ('new', NULL)");
    while session.rows("SELECT name FROM offers, pg_sleep(0.05)") != "new" {
        assert_eq!(session.rows("SELECT count(*) FROM offers WHERE until < now() - interval '1 minute'"), "0");
    }
}

#[test]
fn a_counted_unicode_class_works_in_checks_filters_and_sql() {
    let schema = r#"type Member @collection { id: ID! name: String @check(expr: { regex: "^\\w{3,64}$" }) }"#;
    let server = SqlServer::with(schema, "");
    let mut session = server.session("INSERT INTO members (name) VALUES ('Émile_名'), ('ann')");
    session.fails("INSERT INTO members (name) VALUES ('a€b')", "23514");
    assert_eq!(
        session.rows(r"SELECT substring(name, '^\w{2,64}_(\w{1,64})') FROM members WHERE name ~ '^\w{4,64}$'"),
        "名"
    );
    assert!(session.query("SELECT 'a' ~ '^.{0,50000}$'").report(b'E', b'H').contains("length()"));
    let query = "query($pattern: String) { members(where: { name: { regex: $pattern } }) { totalCount } }";
    let ask = |pattern: &str| server.ask(query, serde_json::json!({ "pattern": pattern }));
    assert_eq!(ask(r"^\w{4,255}$")["data"]["members"]["totalCount"], 1);
    assert!(ask("^a.{0,50000}$")["errors"][0]["message"].as_str().unwrap().contains("operator length"));
}

#[test]
fn pushed_aggregates_change_no_result() {
    let server = SqlServer::start();
    let mut session = server.session(TABLES);
    session.rows(
        "CREATE TABLE wide (id int PRIMARY KEY, part int, big bigint, free numeric, zero float8, code char(3), flag bool);
         INSERT INTO wide SELECT n, n % 300, 9223372036854775807 - n, round(n % 3, n % 2 + 1), '-0', n % 2, n % 3 = 0
         FROM generate_series(1, 1300) n;
         INSERT INTO owners VALUES (9, 'none')",
    );
    let plain = "WITH things AS MATERIALIZED (SELECT *, _id FROM things), wide AS MATERIALIZED (SELECT * FROM wide)";
    let all = "count(*), count(1), count(t._id), count(rank), sum(rank), avg(rank), sum(price), avg(price), min(made), max(price)";
    let queries = [
        format!("SELECT {all} FROM things t"),
        format!("SELECT {all} FROM things t WHERE rank = 99"),
        format!("SELECT {all} FROM things t WHERE made > '2024-01-03' AND (owner_id = 2 OR colour < 'blue')"),
        format!("SELECT {all} FROM things t WHERE rank > 2 AND id % 2 = 0"),
        format!("SELECT colour, price, {all} FROM things t GROUP BY ROLLUP (colour, price) HAVING count(*) > 1"),
        format!("SELECT rank % 3, owner_id, {all} FROM things t GROUP BY 1, 2"),
        format!("SELECT id, rank, name, {all} FROM things t GROUP BY id, rank, name"),
        format!("SELECT o.name, {all} FROM things t JOIN owners o ON o.id = owner_id AND rank > o.id GROUP BY 1"),
        format!("SELECT o.name, {all} FROM things t LEFT JOIN owners o ON o.id > owner_id GROUP BY 1"),
        format!("SELECT o.name, {all} FROM owners o LEFT JOIN things t ON o.id = owner_id + 1 GROUP BY 1"),
        "SELECT name, (SELECT sum(rank) FROM things WHERE owner_id = o.id), 0 FROM owners o".to_owned(),
        "SELECT min(name), max(colour), count(owner_id), count(DISTINCT rank) FROM things".to_owned(),
        "SELECT part, count(*), max(big) FROM wide GROUP BY 1".to_owned(),
        "SELECT big, count(*), sum(part) FROM wide GROUP BY 1".to_owned(),
        "SELECT code, flag, count(free) FROM wide GROUP BY 1, 2".to_owned(),
        "SELECT code, sum(big), avg(big) FROM wide GROUP BY 1".to_owned(),
        "SELECT free::text, zero::text, count(*) FROM wide GROUP BY 1, 2".to_owned(),
        "SELECT zero, flag, count(*) FROM wide GROUP BY 1, 2".to_owned(),
        "SELECT flag, sum(free), max(zero) FROM wide GROUP BY 1".to_owned(),
    ];
    for change in [
        "SELECT 1",
        "BEGIN; UPDATE things SET rank = 5, price = 9 WHERE id < 9; DELETE FROM things WHERE id = 20",
        "COMMIT",
    ] {
        session.rows(change);
        for query in queries.iter().map(|query| format!("{query} ORDER BY 1, 2, 3")) {
            assert_eq!(session.rows(&query), session.rows(&format!("{plain} {query}")), "{query}");
        }
    }
    assert_eq!(session.rows("SELECT rank, sum(rank) FROM things WHERE id = 1 GROUP BY id"), "5|5");
}

#[test]
fn a_sum_from_columns_conflicts_with_a_write_to_its_table() {
    let server = SqlServer::start();
    let mut session = server.session(TABLES);
    session.rows("BEGIN; SELECT colour, sum(rank) FROM things GROUP BY 1; UPDATE owners SET name = 'x' WHERE id = 1");
    assert!(server.metric("vivarium_node_column_cache_bytes") > 330.0 * 16.0);
    server.session("UPDATE things SET rank = 50 WHERE id = 7");
    session.fails("COMMIT", "40001");
}

#[test]
fn a_scan_is_not_refused_for_the_size_of_its_batches() {
    let server = SqlServer::with("", "[limits]\nmemory_bytes_max = 3145728");
    let mut session =
        server.session("CREATE TABLE docs (n int PRIMARY KEY, team int, body text); CREATE INDEX ON docs (team)");
    for first in (0..330).step_by(30) {
        let numbers = format!("generate_series({first}, {first} + 29) n");
        session.run(&format!("INSERT INTO docs SELECT n, 1, repeat('x', 20000) FROM {numbers}"));
    }
    let all = Vec::from_iter((0..330).map(|n| n.to_string())).join(" ");
    assert_eq!(session.rows("SELECT n FROM docs ORDER BY n"), all);
    assert_eq!(session.rows("SELECT n FROM docs WHERE team = 1 AND n % 200 = 129 ORDER BY n + 0"), "129 329");
}
