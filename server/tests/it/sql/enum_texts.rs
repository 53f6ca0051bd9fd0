//! An enum of the SDL keeps its order beside its own labels, and is plain text where a query treats it as text.

use super::client::statement;
use super::fixture::SqlServer;

const SCHEMA: &str = "enum Status { NEW PAID SHIPPED CANCELLED }  enum Stage { SHIPPED NEW }
    type Order @collection { id: ID!  status: Status! @index  stage: Stage }";

#[test]
fn an_enum_is_text_under_a_collation_and_beside_other_texts() {
    let server = SqlServer::with(SCHEMA, "");
    let mut session = server.session(
        "INSERT INTO orders (status, stage) VALUES ('NEW', 'SHIPPED'), ('PAID', NULL), ('SHIPPED', NULL), ('CANCELLED', NULL)",
    );
    for (query, rows) in [
        ("SELECT status FROM orders WHERE status >= 'PAID' ORDER BY status", "PAID SHIPPED CANCELLED"),
        ("SELECT status FROM orders WHERE status >= 'PAID' COLLATE \"C\" ORDER BY status", "PAID SHIPPED"),
        ("SELECT status FROM orders WHERE status COLLATE \"C\" < 'O' ORDER BY status", "NEW CANCELLED"),
        ("SELECT status FROM orders WHERE status BETWEEN 'P' COLLATE \"C\" AND 'Q' COLLATE \"C\"", "PAID"),
        ("SELECT status FROM orders ORDER BY status COLLATE \"C\"", "CANCELLED NEW PAID SHIPPED"),
        ("SELECT min(status), min(status COLLATE \"C\") FROM orders", "NEW|CANCELLED"),
        ("SELECT status < stage, stage > status FROM orders WHERE stage IS NOT NULL", "t|t"),
        ("SELECT string_agg(DISTINCT status, ',' ORDER BY status) FROM orders", "CANCELLED,NEW,PAID,SHIPPED"),
        ("SELECT string_agg(status::text, ',' ORDER BY status) FROM orders", "NEW,PAID,SHIPPED,CANCELLED"),
        ("SELECT array_agg(DISTINCT status ORDER BY status) FROM orders", "{NEW,PAID,SHIPPED,CANCELLED}"),
        ("SELECT DISTINCT coalesce(stage, 'none') FROM orders ORDER BY 1", "SHIPPED none"),
        ("SELECT status FROM orders UNION SELECT 'ALL' ORDER BY 1", "ALL CANCELLED NEW PAID SHIPPED"),
        ("SELECT status FROM orders WHERE coalesce(status, 'NEW') < 'PAID'", "NEW"),
        ("SELECT status FROM orders WHERE coalesce(status, 'NEW') COLLATE \"C\" < 'NEW'", "CANCELLED"),
        ("SELECT min(coalesce(stage, 'NEW')), max(coalesce(stage, NULL, 'NEW')) FROM orders", "SHIPPED|NEW"),
        (
            "SELECT min(coalesce(status, 'NEW' COLLATE \"C\")), min(coalesce(status, stage)) FROM orders",
            "CANCELLED|CANCELLED",
        ),
        (
            "SELECT status FROM orders ORDER BY CASE WHEN stage IS NULL THEN status ELSE 'NEW' END",
            "NEW PAID SHIPPED CANCELLED",
        ),
        ("SELECT min(coalesce(stage, CASE WHEN status = 'PAID' THEN 'NEW' ELSE 'SHIPPED' END)) FROM orders", "SHIPPED"),
        ("SELECT min(coalesce(stage, CASE status WHEN 'PAID' THEN 'NEW' END)) FROM orders", "SHIPPED"),
        ("SELECT min(coalesce(stage, CASE status WHEN 'PAID' THEN 'NEW' ELSE 'X' END)) FROM orders", "NEW"),
        (
            "SELECT 'SHIPPED' UNION SELECT 'NEW' UNION SELECT status FROM orders ORDER BY 1",
            "NEW PAID SHIPPED CANCELLED",
        ),
        ("SELECT 'X' UNION SELECT 'NEW' UNION SELECT status FROM orders ORDER BY 1", "CANCELLED NEW PAID SHIPPED X"),
        ("SELECT 'PAID' UNION SELECT status FROM orders ORDER BY 1", "NEW PAID SHIPPED CANCELLED"),
        ("SELECT min(coalesce(ARRAY[status], '{NEW}')) FROM orders", "{NEW}"),
        (
            "WITH RECURSIVE r AS (SELECT status FROM orders UNION SELECT status FROM r) SELECT * FROM r ORDER BY 1",
            "NEW PAID SHIPPED CANCELLED",
        ),
        (
            "WITH RECURSIVE r (s) AS (SELECT status FROM orders UNION SELECT s || '!' FROM r WHERE s = 'NEW')
             SELECT * FROM r ORDER BY 1",
            "CANCELLED NEW NEW! PAID SHIPPED",
        ),
    ] {
        assert_eq!(session.rows(query), rows, "{query}");
    }
    let earlier = statement("SELECT status FROM orders WHERE coalesce(status, $1) < $2", &[b"NEW", b"PAID"]);
    assert_eq!(session.extended(&[earlier]).rows(), "NEW");

    let plan = |condition| format!("EXPLAIN SELECT * FROM orders WHERE {condition}");
    assert_eq!(session.rows(&plan("status COLLATE \"C\" = 'NEW'")), session.rows(&plan("status = 'NEW'")));
    for (at, total) in
        ["coalesce(stage, 'all')", "CASE WHEN stage IS NULL THEN 'all' ELSE stage END"].iter().enumerate()
    {
        assert_eq!(session.run(&format!("CREATE TABLE totals{at} AS SELECT {total} AS a FROM orders")), "SELECT 4");
    }
    session.run("UPDATE orders SET stage = coalesce(stage, 'NEW')");
    session.fails("UPDATE orders SET status = CASE WHEN stage = 'NEW' THEN 'all' ELSE status END", "22P02");
}
