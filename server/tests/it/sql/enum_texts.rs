//! An enum of the SDL keeps its order in bare comparisons, and is plain text where a query treats it as text.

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
        ("WITH RECURSIVE r AS (SELECT status FROM orders UNION SELECT status FROM r) SELECT count(*) FROM r", "4"),
    ] {
        assert_eq!(session.rows(query), rows, "{query}");
    }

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
