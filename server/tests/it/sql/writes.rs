//! `INSERT`, `UPDATE`, `DELETE`, `TRUNCATE` and `COPY`.

use super::fixture::{ACCOUNTS, SqlServer};
use serde_json::json;

const BLOG: &str = "
    CREATE TABLE IF NOT EXISTS users (id INT(11) NOT NULL AUTO_INCREMENT, username VARCHAR(50) NOT NULL UNIQUE, PRIMARY KEY (id));
    CREATE TABLE IF NOT EXISTS posts (
        id INT(11) NOT NULL AUTO_INCREMENT, title TEXT NOT NULL, author_id INT(11) NOT NULL, PRIMARY KEY (id),
        FOREIGN KEY (author_id) REFERENCES users(id));
    COMMIT";

const SHOP: &str = r#"
enum Status { NEW PAID }
type Address { city: String! zip: String note: String @hidden }
type Product @collection {
  id: ID!
  sku: String! @unique
  status: Status! @default(value: NEW)
  address: Address
  sizes: [Int!]
  changedAt: DateTime! @updatedAt
  categories: [Category!]! @relation(inverse: "products")
  reviews: [Review!]! @relation(inverse: "product", onDelete: CASCADE)
}
type Category @collection { id: ID! slug: String! @unique products: [Product!]! @relation(inverse: "categories") }
type Review @collection { id: ID! stars: Int! product: Product! @relation(inverse: "reviews") }
"#;

#[test]
fn each_row_of_a_bulk_update_gets_its_own_values() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE items (n int PRIMARY KEY, kind int CHECK (kind < 100), parent int REFERENCES items ON UPDATE SET NULL);
         CREATE INDEX ON items (kind);
         INSERT INTO items SELECT n, 0 FROM generate_series(1, 150) n",
    );
    // Runs of equal changes, which do not end where the writer's chunks do.
    assert_eq!(session.run("UPDATE items SET kind = 1 + n / 50"), "UPDATE 150");
    assert_eq!(
        session.rows("SELECT kind, count(*) FROM items WHERE kind > 0 GROUP BY 1 ORDER BY 1"),
        "1|49 2|50 3|50 4|1"
    );
    let one_row = session.fails("UPDATE items SET kind = 100 WHERE n = 1", "23514");
    assert_eq!(session.fails("UPDATE items SET kind = 100", "23514"), one_row);

    // The change of the first row's key clears a reference in the second, whose own change keeps that.
    session.run("UPDATE items SET parent = 1 WHERE n = 2");
    assert_eq!(session.run("UPDATE items SET n = CASE n WHEN 1 THEN 0 ELSE n END, kind = 9 WHERE n < 3"), "UPDATE 2");
    assert_eq!(session.rows("SELECT n, parent IS NULL FROM items WHERE kind = 9 ORDER BY n"), "0|t 2|t");
}

#[test]
fn tables_with_numbered_and_foreign_keys_are_created_in_one_text_and_used() {
    let server = SqlServer::start();
    let mut session = server.session(BLOG);
    session.run(BLOG);
    assert_eq!(session.rows("INSERT INTO users (username) VALUES ('ann'), ('bob') RETURNING *"), "1|ann 2|bob");
    assert_eq!(session.run("INSERT INTO posts VALUES (DEFAULT, 'a', 2), (DEFAULT, 'b', 1)"), "INSERT 0 2");
    let posts = server.data("{ posts(orderBy: { title: ASC }) { nodes { author { username } } } }", json!({}));
    assert_eq!(posts["posts"]["nodes"][0], json!({ "author": { "username": "bob" } }));

    assert!(session.fails("INSERT INTO posts (title) VALUES ('c')", "23502").contains("\"author_id\""));
    assert!(session.fails("INSERT INTO users (username) VALUES ('ann')", "23505").contains("\"users_username_key\""));
    for (text, code) in [
        ("INSERT INTO posts (title, author_id) VALUES ('c', 9)", "23503"),
        ("UPDATE posts SET author_id = 9", "23503"),
        ("UPDATE posts SET title = NULL", "23502"),
        ("DELETE FROM users", "23503"),
        ("TRUNCATE users", "0A000"),
        ("INSERT INTO users (username) VALUES (repeat('x', 51))", "22001"),
        ("INSERT INTO users (id, username) VALUES ('one', 'x')", "22P02"),
        ("INSERT INTO users (nothing) VALUES (1)", "42703"),
        ("INSERT INTO users (username) VALUES ('x', 'y')", "42601"),
        ("GRANT SELECT ON users TO reports", "0A000"),
    ] {
        session.fails(text, code);
    }
    let swap = "UPDATE users SET username = CASE id WHEN 1 THEN 'bob' ELSE 'ann' END";
    assert_eq!(session.run(swap), "UPDATE 2");
    let joined = "UPDATE posts p SET title = u.username FROM users u WHERE u.id = p.author_id AND u.id = 1 RETURNING p.title, u.id";
    assert_eq!(session.rows(joined), "bob|1");
    assert_eq!(
        session.rows("DELETE FROM posts USING users WHERE author_id = users.id AND username = 'ann' RETURNING title"),
        "a"
    );
    assert_eq!(
        session.run("INSERT INTO posts (title, author_id) SELECT title || '!', author_id FROM posts"),
        "INSERT 0 1"
    );
    assert_eq!(session.rows("TRUNCATE users CASCADE; SELECT (SELECT count(*) FROM users), count(*) FROM posts"), "0|0");
}

#[test]
fn defaults_embedded_values_links_and_cascades_are_those_of_the_schema() {
    let server = SqlServer::with(SHOP, "");
    let mut session = server.session("INSERT INTO categories (slug) VALUES ('x'), ('y')");
    let insert = "INSERT INTO products (sku, address_city, sizes) VALUES ('a', 'Ulm', '{1,2}'), ('b', NULL, NULL)";
    assert_eq!(
        session.rows(&format!("{insert} RETURNING status, sizes, changed_at = now()")),
        "NEW|{1,2}|t NEW|NULL|t"
    );
    session.run("UPDATE products SET address_zip = '89073', status = 'PAID' WHERE sku = 'a'");
    session.fails("UPDATE products SET address_zip = '1' WHERE sku = 'b'", "23502");
    session.fails("UPDATE products SET status = 'LOST'", "22P02");
    session.fails("UPDATE products SET changed_at = now()", "428C9");
    session.fails("SELECT address_note FROM products", "42703");

    let link = "INSERT INTO products_categories SELECT p.id, c.id FROM products p, categories c";
    assert_eq!(session.run(&format!("{link} WHERE sku = 'a'")), "INSERT 0 2");
    session.fails(link, "23505");
    let lock = "SELECT 1 FROM products_categories FOR UPDATE";
    assert_eq!(session.rows(lock), "1 1");
    assert_eq!(session.rows(&format!("BEGIN; {lock} NOWAIT; COMMIT")), "1 1");
    assert_eq!(session.run(&format!("{link} ON CONFLICT DO NOTHING")), "INSERT 0 2");
    let unlink = "DELETE FROM products_categories WHERE category_id = (SELECT id FROM categories WHERE slug = 'x')";
    assert_eq!(session.run(unlink), "DELETE 2");
    let read = r#"{ product(by: { sku: "a" }) { status address { city zip } categories { nodes { slug } } } }"#;
    let product = json!({ "status": "PAID", "address": { "city": "Ulm", "zip": "89073" }, "categories": { "nodes": [{ "slug": "y" }] } });
    assert_eq!(server.data(read, json!({}))["product"], product);
    session.run("UPDATE products SET address_zip = NULL, address_city = NULL");
    assert_eq!(server.data(read, json!({}))["product"]["address"], json!(null));

    session.run(
        "INSERT INTO reviews (stars, product_id) SELECT 5, id FROM products; DELETE FROM products WHERE sku = 'a'",
    );
    assert_eq!(session.rows("SELECT count(*) FROM reviews; SELECT count(*) FROM products_categories"), "1 1");
    session.fails("INSERT INTO reviews (stars, product_id) VALUES (1, 'no id')", "23503");
}

#[test]
fn a_write_changes_only_the_rows_and_the_columns_that_it_names() {
    let server = SqlServer::with(
        r#"type Limits { daily: Int @default(value: 3) }
           type Consent { channel: String marketing: Boolean @default(value: true) kind: Int! @default(value: 1)
             limits: Limits @default(value: {}) given: DateTime @readOnly @default(now: true) }
           type Employee @collection @table(key: "no")
             { id: ID! no: Int! @unique badge: Badge @relation(inverse: "holder", holdsReference: true) consent: Consent }
           type Badge @collection @table(key: "no") { id: ID! no: Int! @unique holder: Employee @relation(inverse: "badge") }"#,
        "",
    );
    let mut session = server.session(
        "INSERT INTO badges VALUES (7), (8); INSERT INTO employees (no, badge_id) VALUES (1, 7), (2, 8), (3, NULL)",
    );
    let insert = "INSERT INTO employees (no, badge_id) VALUES (4, 7)";
    for text in [insert, "UPDATE employees SET badge_id = 7 WHERE no = 3", "UPDATE employees SET badge_id = 8"] {
        assert!(session.fails(text, "23505").contains("employees_badge_id_key"), "{text}");
    }
    assert_eq!(session.run(&format!("{insert} ON CONFLICT DO NOTHING")), "INSERT 0 0");
    session.run("UPDATE employees SET badge_id = 15 - badge_id");
    assert_eq!(session.rows("SELECT badge_id FROM employees ORDER BY no"), "8 7 NULL");

    let shown = "RETURNING consent_marketing, consent_kind, consent_limits_daily, consent_given IS NULL";
    let update = "UPDATE employees SET consent_channel = 'mail'";
    session.fails(&format!("{update}, consent_kind = NULL"), "23502");
    for text in [
        format!("{update}, consent_marketing = NULL, consent_limits_daily = NULL, consent_given = NULL WHERE no = 1"),
        format!("{update} WHERE no = 2"),
        "INSERT INTO employees (no) VALUES (3) ON CONFLICT (no) DO UPDATE SET consent_kind = 1".to_owned(),
    ] {
        assert_eq!(session.rows(&format!("{text} {shown}")), "NULL|1|NULL|f", "{text}");
    }
}

#[test]
fn rows_of_one_statement_refer_to_each_other_and_to_compound_keys() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE staff (id int PRIMARY KEY, boss int REFERENCES staff);
         CREATE TABLE rooms (floor int, door int, PRIMARY KEY (floor, door));
         CREATE TABLE desks (token uuid DEFAULT gen_random_uuid(), floor int, door int, FOREIGN KEY (floor, door) REFERENCES rooms)",
    );
    assert_eq!(session.rows("INSERT INTO staff VALUES (1, 1), (2, 4), (3, 2), (4, NULL) RETURNING boss"), "1 4 2 NULL");
    session.fails("INSERT INTO staff VALUES (5, 6)", "23503");
    session.run("INSERT INTO rooms VALUES (1, 1), (1, 2), (2, 1); INSERT INTO desks (floor, door) VALUES (1, 2)");
    assert_eq!(session.rows("UPDATE desks SET door = 1 RETURNING floor, door, token IS NULL"), "1|1|f");
    session.fails("UPDATE desks SET floor = 3", "23503");
}

#[test]
fn a_violation_names_its_objects_in_fields_and_a_refusal_gives_advice() {
    let server = SqlServer::start();
    let mut session = server.session(BLOG);
    session.run("INSERT INTO users (username) VALUES ('ann')");
    for (statement, field, words) in [
        ("INSERT INTO posts (title) VALUES ('x')", b'c', "author_id"),
        ("INSERT INTO posts (title) VALUES ('x')", b't', "posts"),
        ("INSERT INTO posts (title, author_id) VALUES ('x', 9)", b'n', "posts_author_id_fkey"),
        ("INSERT INTO users (username) VALUES ('ann')", b'n', "users_username_key"),
        ("SELECT last_insert_id()", b'H', "RETURNING"),
        ("CREATE USER bob WITH PASSWORD 'x'", b'H', "API keys"),
        ("GRANT ALL PRIVILEGES ON t.* TO 'bob'@'localhost'", b'H', "@access"),
        ("CREATE TABLE p (id int) PARTITION BY HASH (id) PARTITIONS 4", b'H', "cluster"),
        ("ALTER TABLE posts ATTACH PARTITION a FOR VALUES FROM (1) TO (5)", b'H', "cluster"),
    ] {
        assert!(session.query(statement).report(b'E', field).contains(words), "{statement}");
    }
}

#[test]
fn on_conflict_skips_or_updates() {
    let server = SqlServer::start();
    let mut session =
        server.session("CREATE TABLE tags (name text PRIMARY KEY, code int UNIQUE, uses int NOT NULL DEFAULT 1)");
    assert_eq!(
        session.rows(
            "INSERT INTO tags VALUES ('a', 1), ('a', 2), ('b', 1), ('c', 3) ON CONFLICT DO NOTHING RETURNING name"
        ),
        "a c"
    );
    session.fails("INSERT INTO tags VALUES ('d', 1) ON CONFLICT (name) DO NOTHING", "23505");
    session.fails("INSERT INTO tags VALUES ('d', 1) ON CONFLICT (uses) DO NOTHING", "42P10");
    let upsert = "ON CONFLICT (name) DO UPDATE SET uses = t.uses + excluded.uses WHERE t.code < 3 RETURNING name, uses";
    assert_eq!(session.rows(&format!("INSERT INTO tags AS t (name) VALUES ('a'), ('c'), ('d') {upsert}")), "a|2 d|1");
    session.fails(&format!("INSERT INTO tags AS t (name) VALUES ('a'), ('a') {upsert}"), "21000");
    assert_eq!(session.rows("SELECT * FROM tags ORDER BY name"), "a|1|2 c|3|1 d|NULL|1");
}

#[test]
fn a_key_that_a_row_of_an_upsert_refers_to_must_outlast_the_statement() {
    let server = SqlServer::start();
    let mut session = server.session(
        "CREATE TABLE staff (id int PRIMARY KEY, name text UNIQUE, boss int REFERENCES staff ON UPDATE CASCADE);
         INSERT INTO staff VALUES (1, 'ann', NULL), (2, 'bo', 1), (3, 'cy', NULL)",
    );
    let upsert = |rows: &str| {
        format!(
            "INSERT INTO staff VALUES {rows} ON CONFLICT (name) DO UPDATE SET id = excluded.id, boss = excluded.boss"
        )
    };

    session.fails(&upsert("(4, 'di', 1), (9, 'ann', NULL)"), "23503");
    session.fails(&upsert("(3, 'cy', 1), (9, 'ann', NULL)"), "23503");
    session.run(&upsert("(2, 'bo', 1), (4, 'di', 3), (9, 'ann', NULL)"));
    assert_eq!(session.rows("SELECT id, boss FROM staff ORDER BY id"), "2|9 3|NULL 4|3 9|NULL");
}

#[test]
fn statements_after_a_copy_run_in_its_transaction() {
    let server = SqlServer::start();
    let mut session = server.session("CREATE TABLE notes (n int PRIMARY KEY)");

    let both = session.copy("COPY notes FROM STDIN;\nINSERT INTO notes VALUES (2)", &["1\n"]);
    assert_eq!(both.texts(b'C'), ["COPY 1", "INSERT 0 1"]);

    let failing = session.copy("COPY notes FROM STDIN; INSERT INTO notes VALUES (2)", &["3\n"]);
    assert_eq!(failing.code(), "23505");
    assert_eq!(session.rows("SELECT sum(n) FROM notes"), "3");

    session.fails("CREATE TABLE other (n int);\nCOPY other FROM STDIN;\n1\n\\.\n", "42601");
}

#[test]
fn copy_reads_and_writes_text_and_csv_and_is_all_or_nothing() {
    let server = SqlServer::start();
    let mut session = server.session(&format!("CREATE TABLE notes (n int PRIMARY KEY, body text); {ACCOUNTS}"));
    assert_eq!(session.copy("COPY notes FROM STDIN", &["1\ta\\t", "b\n2\t\\N\n"]).texts(b'C'), ["COPY 2"]);
    assert_eq!(
        session
            .copy("COPY notes (body, n) FROM STDIN (FORMAT csv, HEADER)", &["body,n\n\"x,\"\"\ny\",3\n\"\",4"])
            .code(),
        ""
    );
    let out = session.query("COPY (SELECT * FROM notes ORDER BY n) TO STDOUT WITH CSV HEADER");
    assert_eq!(out.texts(b'd').concat(), "n,body\n1,a\tb\n2,\n3,\"x,\"\"\ny\"\n4,\"\"\n");
    assert_eq!(session.query("COPY accounts (id) TO STDOUT").kinds(), "HdddcCZ");

    let bad = session.copy("COPY notes FROM STDIN", &["5\tfine\nsix\tbad\n"]);
    assert_eq!((bad.code().as_str(), bad.report(b'E', b'D').as_str()), ("22P02", "COPY notes, line 2"));
    assert_eq!(session.copy("COPY notes FROM STDIN", &["5\tfine\n6\n"]).code(), "22P04");
    assert_eq!(session.copy("COPY notes FROM STDIN", &["5\tfine\n1\ttaken\n"]).code(), "23505");
    session.query("COPY notes FROM STDIN");
    session.send(b'd', &[b"5\tfine\n"]);
    session.send(b'f', &[b"changed my mind\0"]);
    assert_eq!(session.answer().code(), "57014");
    session.fails("COPY notes FROM 'notes.txt'", "0A000");
    assert_eq!(session.rows("SELECT count(*) FROM notes"), "4");
}
