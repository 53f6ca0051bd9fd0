//! The search of texts through SQL.

use super::client::statement;
use super::fixture::SqlServer;
use crate::app::{create_key, data, first_key, query};
use serde_json::json;

const SCHEMA: &str = r#"
type Post @collection @table(key: "no") @access(to: [READ], role: "guest", where: { open: { eq: true } }) {
  id: ID!
  no: Int! @unique
  open: Boolean! @default(value: true)
  title: String! @search(language: "en", weight: 3) @index(kind: TRIGRAM)
  body: String @search(language: "en")
  tags: [String!] @search
  draft: String @search @access(to: [READ], role: "guest", where: { no: { eq: 1 } })
}
type Game @collection { id: ID! name: String! @search score: Int! }
type Plain @collection { id: ID! text: String }
"#;

/// The posts from 10 on make indexes worth their cost.
const POSTS: &str = "
    INSERT INTO posts (no, open, title, body, tags, draft) VALUES
        (1, true, 'Shock waves', 'A study of the wave before a wing.', '{fast air}', 'kite'),
        (2, true, 'Café notes', 'Two studies of coffee, and one shock.', '{}', 'kite'),
        (3, false, 'Waves in DİYARBAKIR', NULL, '{air,water}', NULL);
    INSERT INTO posts (no, title) SELECT n, 'Filler ' || n FROM generate_series(10, 300) n";

fn numbers(condition: &str) -> String {
    format!("SELECT no FROM posts WHERE {condition} ORDER BY no + 0")
}

#[test]
fn conditions_on_texts_give_the_same_rows_with_and_without_their_index() {
    let server = SqlServer::with(SCHEMA, "");
    let mut session = server.session(POSTS);
    for (condition, expected, index) in [
        ("body @@ 'studying'", "1 2", "index body"),
        ("body @@ 'study -wings' OR title @@ '\"waves in\"'", "2 3", "index title"),
        ("title @@ 'CAFE'", "2", "index title"),
        ("tags @@ 'air water'", "3", "index tags"),
        ("title @@ '\" - ?'", "", "index title"),
        ("NOT body @@ 'wing'", "2", "scan of all"),
        ("title @@ NULL", "", "scan of all"),
        ("EXISTS (SELECT 1 WHERE posts.title @@ 'shocked')", "1", "scan of all"),
        ("title LIKE '%aves%'", "1 3", "index title"),
        ("title LIKE '%oc_ wav%s'", "1", "index title"),
        ("title ILIKE '%WAVES%'", "1 3", "index title"),
        ("title ILIKE '%in di%'", "3", "index title"),
        ("title ILIKE '%DİYAR%'", "3", "index title"),
    ] {
        assert_eq!(session.rows(&numbers(condition)), expected, "{condition}");
        assert_eq!(session.rows(&numbers(&format!("coalesce({condition}, false)"))), expected, "{condition}");
        let plan = session.rows(&format!("EXPLAIN {}", numbers(condition)));
        assert!(plan.contains(index), "{condition}\n{plan}");
    }
    assert_eq!(session.extended(&[statement(&numbers("body @@ $1"), &[b"coffee"])]).rows(), "2");
    assert_eq!(session.rows("DELETE FROM posts WHERE title @@ 'wave' AND NOT open RETURNING no"), "3");
    assert!(session.fails("SELECT FROM plains WHERE text @@ 'a'", "0A000").contains("@search"));
    let long = format!("'{} nothing'", "coffee ".repeat(600));
    let rows = format!("search('posts', {long})");
    for (selected, expected) in [("no", "2"), ("count(*)", "1")] {
        let cut = session.query(&format!("SELECT {selected} FROM {rows}"));
        assert!(cut.report(b'N', b'M').contains("only the beginning") && cut.rows() == expected);
    }
    session.fails(&format!("DELETE FROM posts WHERE no IN (SELECT no FROM {rows})"), "22P02");
    for start in ["SELECT no FROM posts", "SELECT count(*) FROM posts", "UPDATE posts SET open = false"] {
        assert!(session.fails(&format!("{start} WHERE body @@ {long}"), "22P02").contains("too long"));
    }
}

#[test]
fn search_finds_the_words_of_embedded_values() {
    let server = SqlServer::with(
        "type Shop @collection { id: ID! seat: Address } type Tour @collection { id: ID! stops: [Address!] }
        type Address { city: String @search }",
        "",
    );
    let mut session = server.session("INSERT INTO shops (seat_city) VALUES ('Bonn'), ('Ulm')");
    assert_eq!(session.rows("SELECT seat_city FROM search('shops', 'bonn')"), "Bonn");
    assert_eq!(session.rows("SELECT seat_city FROM shops WHERE seat_city @@ 'ulm'"), "Ulm");
    session.run(r#"INSERT INTO tours (stops) VALUES ('[{"city": "Bonn"}, {"city": "Ulm"}]'), ('[]')"#);
    assert_eq!(session.rows("SELECT count(*) FROM search('tours', 'ulm')"), "1");
}

#[test]
fn only_search_finds_the_words_of_json() {
    let fields = r#"a: JSON @search b: JSON @search @column(type: "json") c: [JSON!] @search mail: Email @search"#;
    let server = SqlServer::with(&format!("type Pet @collection {{ id: ID! {fields} }}"), "");
    let mut session = server.session(r#"INSERT INTO pets (a, mail) VALUES ('{"kind": "fox"}', 'ada@example.com')"#);
    assert_eq!(session.rows("SELECT mail FROM search('pets', 'fox')"), "ada@example.com");
    assert_eq!(session.rows(r#"SELECT count(*) FROM pets WHERE a @@ '$.kind == "fox"' AND mail @@ 'ada'"#), "1");
    for (column, words) in [("a", "jsonpath"), ("b", "words of JSON"), ("c", "words of JSON")] {
        assert!(session.fails(&format!("SELECT FROM pets WHERE NOT {column} @@ 'fox'"), "0A000").contains(words));
    }
}

#[test]
fn search_has_the_order_and_the_scores_of_graphql() {
    let server = SqlServer::with(SCHEMA, "");
    let mut session = server.session(POSTS);
    for text in ["shok wave", "filler 17"] {
        let list =
            format!("{{ posts(search: {{ text: {text:?} }}, first: 1000) {{ edges {{ score node {{ no }} }} }} }}");
        let answer = data(&server.post_as_admin("/graphql", &query(&list)));
        let row = |edge: &serde_json::Value| format!("{}|{}", edge["node"]["no"], edge["score"].as_f64().unwrap());
        let expected = Vec::from_iter(answer["posts"]["edges"].as_array().unwrap().iter().map(row));
        let found = session.extended(&[statement("SELECT no, score FROM search('posts', $1)", &[text.as_bytes()])]);
        assert!(expected.len() >= 3 && found.rows() == expected.join(" "), "{}\n{expected:?}", found.rows());
    }
    let best = "SELECT no FROM search('public.\"posts\"', 'wave') WHERE open ORDER BY score DESC LIMIT 1";
    assert_eq!(session.rows(best), "1");
    assert!(session.rows(&format!("EXPLAIN {best}")).contains("Sort (skipped"));
    assert_eq!(session.rows("SELECT no FROM search('posts', 'wave') ORDER BY score LIMIT 1"), "3");
    let each = "SELECT word, count(*) FROM unnest('{air,cafe,NULL}'::text[]) word, search('posts', word)";
    assert_eq!(session.rows(&format!("{each} GROUP BY 1 ORDER BY 1")), "air|2 cafe|1");
    session.run("BEGIN; INSERT INTO games (name, score) VALUES ('Go', 7)");
    assert_eq!(session.rows("SELECT score, _score > 0 FROM search('games', 'go')"), "7|t");
    session.run("INSERT INTO games (name, score) SELECT name, 8 FROM search('games', 'go'); COMMIT");
    assert_eq!(session.rows("SELECT sum(score) FROM search('games', 'go')"), "15");
    session.fails("SELECT FROM search('posts' || '', 'a')", "42883");
    session.fails("SELECT FROM search('posts')", "42883");
    session.fails("SELECT FROM search('no such', 'a')", "42P01");
    session.fails("SELECT FROM search('plains', 'a')", "42809");
}

#[test]
fn what_a_role_may_not_read_changes_no_row_and_no_score() {
    let server = SqlServer::with(SCHEMA, "");
    server.session(POSTS);
    let admin = first_key(&server);
    let token = create_key(&server, "", Some(&admin), r#"name: "guest", roles: ["guest"]"#);
    let mut guest = server.sign_in("guest", "main", &token).unwrap();
    let ranked = "SELECT no, score FROM search('posts', 'wave kite water')";
    let before = guest.rows(ranked);
    assert!(before.starts_with("1|") && !before.contains(' '), "{before}");
    assert_eq!(guest.rows(&numbers("draft @@ 'kite' OR title @@ 'waves'")), "1");
    let hidden = "DELETE FROM posts WHERE NOT open; UPDATE posts SET draft = 'wave' WHERE no = 2";
    server.sign_in("admin", "main", &admin).unwrap().run(hidden);
    assert_eq!(guest.rows(ranked), before);
    guest.fails("SELECT FROM search('games', 'go')", "42P01");
}

#[test]
fn rest_sorts_by_score_and_takes_boosts() {
    let server = SqlServer::with("type Item @collection { id: ID! name: String! @search sold: Int! }", "");
    server.session("INSERT INTO items (name, sold) VALUES ('wave wave', 0), ('wave', 50), ('wave', 1)");
    let sold = |page: serde_json::Value| [0, 1, 2].map(|at| page["nodes"][at]["sold"].as_i64().unwrap_or(-1));
    assert_eq!(sold(server.get("/rest/items?search=wave&orderBy=-score,sold", None).json()), [0, 1, 50]);
    let post = |body: serde_json::Value| super::places::search(&server, "items", &body);
    let boost = json!([{ "field": "sold", "pivot": 50 }]);
    assert_eq!(sold(post(json!({ "search": { "text": "wave", "boost": boost } }))), [50, 0, 1]);
    let empty = json!({ "search": { "text": "", "allIfEmpty": true }, "orderBy": "-score,-sold" });
    assert_eq!(sold(post(empty)), [50, 1, 0]);
    assert_eq!(post(json!({ "search": { "text": "wave", "boost": [{ "field": "sold", "by": 1 }] } }))["status"], 400);
}
