//! Reports with expressions are computed from columns, and obey the guards of a scan.

use super::fixture::SqlServer;
use crate::app::{create_key, first_key};

const COLUMN_BYTES: &str = "vivarium_node_column_cache_bytes";

#[test]
fn a_report_reads_its_columns_once() {
    // Segments of 16 rows, of which the limit must allow 100. It ends a report that goes back to the rows.
    let server = SqlServer::with(
        "",
        "[storage]\ncache_bytes = 262144\n[limits]\nrows_read_max = 1600\nspeculative_rows_max = 0",
    );
    let mut session = server.session(
        "CREATE TABLE sales (amount int, price numeric(6,2), at timestamptz, status text);
         INSERT INTO sales SELECT n % 3, 1.25, '2024-03-30 22:00Z'::timestamptz + n * interval '1 minute', n % 2
         FROM generate_series(1, 900) n;
         SET TimeZone = 'Europe/Berlin'",
    );
    for (report, answer) in [
        ("SELECT sum(amount * price) FROM sales", "1125.00"),
        ("SELECT sum(6 / amount) FILTER (WHERE amount > 0) FROM sales", "2700"),
        (
            "SELECT sum(CASE WHEN amount = 0 THEN 0 ELSE 6 / amount END), sum(6 / nullif(amount, 0)) FROM sales",
            "2700|2700",
        ),
        ("SELECT count(*) FROM sales WHERE amount + 0 = 0 OR 6 / amount = 3", "600"),
        (
            "SELECT amount, sum(CASE WHEN amount = 1 THEN price ELSE 0 END) FROM sales GROUP BY 1 ORDER BY 1",
            "0|0 1|375.00 2|0",
        ),
        ("SELECT at::date, count(DISTINCT status) FROM sales GROUP BY 1 ORDER BY 1", "2024-03-30|2 2024-03-31|2"),
        ("SELECT DISTINCT extract(day FROM at) FROM sales ORDER BY 1", "30 31"),
        ("SELECT sum(twice) FROM (SELECT amount * 2 AS twice FROM sales) s", "1800"),
    ] {
        assert_eq!(session.rows(report), answer, "{report}");
    }
}

#[test]
fn each_kind_of_report_builds_columns_and_joins_the_read_set() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE sales (a int, b int, c int, d int, e int, f int); INSERT INTO sales VALUES (1, 2, 3, 4, 5, 6);
         CREATE TABLE shops (id int PRIMARY KEY); INSERT INTO shops VALUES (5)",
    );
    session.run("BEGIN");
    for (report, answer) in [
        ("SELECT sum(a * a) FROM sales", "1"),
        ("SELECT count(*) FILTER (WHERE b > 1) FROM sales", "1"),
        ("SELECT DISTINCT c FROM sales", "3"),
        ("SELECT count(DISTINCT d) FROM sales", "1"),
        ("SELECT id, sum(f * 2) FROM sales LEFT JOIN shops ON id = e GROUP BY 1", "5|12"),
    ] {
        let before = server.metric(COLUMN_BYTES);
        assert_eq!(session.rows(report), answer, "{report}");
        assert!(server.metric(COLUMN_BYTES) > before, "{report}");
    }
    server.session("UPDATE sales SET a = 2");
    session.run("INSERT INTO shops VALUES (6)");
    session.fails("COMMIT", "40001");
}

#[test]
fn columns_replace_an_index_that_finds_much_unless_its_order_shows() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE sales (day int, amount int, ratio float8); CREATE INDEX ON sales (day);
         INSERT INTO sales SELECT n % 100, 1, 0.5 FROM generate_series(1, 1100) n",
    );
    assert_eq!(session.rows("SELECT sum(amount * 2) FROM sales WHERE day = 3"), "22");
    assert_eq!(session.rows("SELECT sum(ratio * 2) FROM sales WHERE day >= 50"), "550");
    assert_eq!(server.metric(COLUMN_BYTES), 0.0);
    assert_eq!(session.rows("SELECT sum(amount * 2) FROM sales WHERE day >= 50"), "1100");
    assert!(server.metric(COLUMN_BYTES) > 0.0);
}

#[test]
fn a_report_sees_only_what_rules_show() {
    let schema = r#"
        type Team @collection @table(key: "code") @access(to: [READ], role: "clerk", where: { open: { eq: true } }) {
          id: ID!  code: String! @unique  open: Boolean! }
        type Sale @collection @access(to: [READ], role: "clerk", where: { amount: { gt: 0 } }) {
          id: ID!  amount: Int!  team: Team @relation
          margin: Int @access(to: [READ], role: "clerk", where: { amount: { gt: 2 } }) }"#;
    let server = SqlServer::with(schema, "");
    server.session(
        "INSERT INTO teams VALUES ('open', true), ('shut', false);
         INSERT INTO sales (amount, margin, team_id) VALUES (0, 1, 'open'), (2, 10, 'shut'), (3, 100, 'open')",
    );
    let admin = first_key(&server);
    let token = create_key(&server, "", Some(&admin), r#"name: "clerk", roles: ["clerk"]"#);
    let mut clerk = server.sign_in("clerk", "main", &token).unwrap();
    assert_eq!(clerk.rows("SELECT sum(6 / amount), count(DISTINCT amount) FROM sales"), "5|2");
    let bytes = server.get("/metrics", Some(&admin)).metric::<u64>(COLUMN_BYTES);
    assert!(bytes > Some(0));
    assert_eq!(clerk.rows("SELECT sum(margin + 0) FROM sales"), "100");
    assert_eq!(clerk.rows("SELECT DISTINCT team_id FROM sales ORDER BY 1"), "open NULL");
}
