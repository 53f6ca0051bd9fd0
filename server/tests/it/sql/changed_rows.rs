//! A block conflicts with the changed rows that meet its conditions, and commits beside all others. The law with drawn
//! schedules is in `sql/tests/clients`.

use super::fixture::SqlServer;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

const ORDERS: &str = "CREATE TABLE customers (id int PRIMARY KEY); INSERT INTO customers VALUES (1);
    CREATE TABLE orders (id serial PRIMARY KEY, kind int, city text, customer int REFERENCES customers);
    CREATE INDEX ON orders (kind); CREATE TABLE notes (x int)";
const RESET: &str = "DELETE FROM orders; INSERT INTO orders VALUES (-1, 1, 'Olso', 1), (-2, 1, 'Rome', 1)";
const MEND: &str = "UPDATE orders SET city = 'Oslo' WHERE city = 'Olso'";
const STRANGER: &str = "INSERT INTO orders (kind, city) VALUES (1, 'Lima')";

#[test]
fn a_commit_fails_only_if_a_changed_row_met_or_meets_a_condition() {
    let server = SqlServer::start();
    let mut other = server.session(ORDERS);
    let mut block = server.session("");
    for read in [
        MEND,
        "SELECT count(*) FROM orders WHERE city = 'Olso'",
        "SELECT sum(id * kind) FROM orders WHERE city LIKE 'Ol%'",
        "SELECT * FROM orders WHERE kind = 1 AND city = 'Olso'",
        "SAVEPOINT a; DELETE FROM orders WHERE city = 'Olso'; ROLLBACK TO a",
    ] {
        for (change, code) in [
            (STRANGER, ""),
            ("UPDATE orders SET city = 'Bern' WHERE id = -2", ""),
            ("DELETE FROM orders WHERE id = -2", ""),
            ("INSERT INTO orders (kind, city) VALUES (1, 'Olso')", "40001"),
            ("UPDATE orders SET city = 'Olso' WHERE id = -2", "40001"),
            ("DELETE FROM orders WHERE id = -1", "40001"),
        ] {
            // The block would make the writer of its own row wait.
            if read == MEND && change.ends_with("-1") {
                continue;
            }
            other.run(RESET);
            block.run(&format!("BEGIN; {read}; INSERT INTO notes VALUES (1)"));
            other.run(change);
            assert_eq!(block.query("COMMIT").code(), code, "{read} beside {change}");
        }
    }
}

#[test]
fn a_condition_may_test_the_id_in_a_reference() {
    let schema = "type Shop @collection { id: ID!  name: String! @unique }  type Note @collection { id: ID!  x: Int }
        type Sale @collection { id: ID!  city: String  shop: Shop @relation(onDelete: CASCADE)
                                origin: Shop @relation(onDelete: SET_NULL) }";
    let server = SqlServer::with(schema, "");
    let mut other = server.session("");
    let mut block = server.session("");
    let sell = |city| format!("INSERT INTO sales (city, shop_id) SELECT '{city}', id FROM shops WHERE name = 'a'");
    for (condition, change, code) in [
        ("shop_id = 'A'", sell("Lima"), ""),
        ("shop_id = 'A'", sell("Olso"), "40001"),
        ("shop_id = 'A'", "DELETE FROM shops WHERE name = 'a'".to_owned(), "40001"),
        ("shop_id IS NOT NULL", sell("Lima"), ""),
        ("shop_id IS NOT NULL", "UPDATE sales SET shop_id = NULL".to_owned(), "40001"),
        ("origin_id IS NULL", sell("Lima"), ""),
        ("origin_id IS NULL", sell("Olso"), "40001"),
        ("origin_id IS NULL", "DELETE FROM shops WHERE name = 'b'".to_owned(), "40001"),
    ] {
        other.run(&format!(
            "DELETE FROM sales; DELETE FROM shops; INSERT INTO shops (name) VALUES ('a'), ('b'); {}",
            sell("Olso")
        ));
        other.run("UPDATE sales SET origin_id = (SELECT id FROM shops WHERE name = 'b')");
        let condition = condition.replace("'A'", &format!("'{}'", other.rows("SELECT id FROM shops WHERE name = 'a'")));
        block.run(&format!("BEGIN; SELECT city FROM sales WHERE city = 'Olso' AND {condition}"));
        other.run(&change);
        assert_eq!(block.query("INSERT INTO notes (x) VALUES (1); COMMIT").code(), code, "{condition} beside {change}");
    }
}

#[test]
fn a_scan_that_has_moved_depends_on_the_rows_that_it_would_have_passed() {
    let server = SqlServer::start();
    let mut other = server.session(&format!("{ORDERS}; {RESET}"));
    let mut block = server.session("BEGIN; SELECT * FROM orders WHERE kind = 1 AND city = 'Olso'");
    other.run(&format!("{STRANGER}; INSERT INTO notes VALUES (1)"));
    assert_eq!(block.run("UPDATE notes SET x = 2"), "UPDATE 1");
    other.run("UPDATE orders SET city = 'Olso' WHERE city = 'Lima'");
    block.fails("COMMIT", "40001");
}

#[test]
fn a_block_with_ddl_still_depends_on_its_earlier_scans() {
    let server = SqlServer::start();
    let mut other = server.session(&format!("{ORDERS}; {RESET}"));
    let mut block = server.session(&format!("BEGIN; {MEND}; CREATE TABLE more (x int)"));
    other.run("INSERT INTO orders (kind, city) VALUES (1, 'Olso')");
    block.fails("COMMIT", "40001");
}

#[test]
fn a_correction_commits_beside_writers_that_never_pause() {
    let server = SqlServer::start();
    let mut block = server.session(ORDERS);
    let has_ended = AtomicBool::new(false);
    let mut codes = Vec::new();
    std::thread::scope(|scope| {
        for mut writer in [server.session(""), server.session("")] {
            let has_ended = &has_ended;
            scope.spawn(move || {
                while !has_ended.load(Relaxed) {
                    writer.run(STRANGER);
                }
            });
        }
        for _ in 0..5 {
            codes.push(block.query("INSERT INTO orders (city) VALUES ('Olso')").code());
            codes.push(block.query(&format!("BEGIN; {MEND}")).code());
            codes.push(block.query("COMMIT").code());
        }
        has_ended.store(true, Relaxed);
    });
    assert_eq!(codes.concat(), "");
    assert_eq!(block.rows("SELECT count(*) FROM orders WHERE city = 'Oslo'"), "5");
}

#[test]
fn skip_locked_depends_on_absent_rows_only_at_serializable() {
    let server = SqlServer::start();
    let mut other = server.session(ORDERS);
    let mut block = server.session("");
    let take = "SELECT id FROM orders WHERE city = 'Olso' ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED";
    for (level, code) in [("READ COMMITTED", ""), ("REPEATABLE READ", ""), ("SERIALIZABLE", "40001")] {
        other.run("DELETE FROM orders");
        assert_eq!(block.rows(&format!("BEGIN ISOLATION LEVEL {level}; COMMIT AND CHAIN; {take}")), "");
        other.run(RESET);
        block.run("INSERT INTO notes VALUES (1)");
        assert_eq!(block.query("COMMIT").code(), code, "{level}");
    }

    // The row that it has skipped may change.
    other.run("INSERT INTO orders VALUES (0, 1, 'Olso')");
    assert_eq!(other.rows(&format!("BEGIN; {take}")), "-1");
    assert_eq!(block.rows(&format!("BEGIN ISOLATION LEVEL SERIALIZABLE; {take}")), "0");
    other.run("UPDATE orders SET kind = 2 WHERE id = -1; COMMIT");
    block.run("DELETE FROM orders WHERE id = 0; COMMIT");
}
