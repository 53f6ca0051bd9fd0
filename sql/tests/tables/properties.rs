//! A session that keeps its work between DDL statements has the drafts, catalogs, tables and JSON of one that does not.

use super::declare;
use super::migrations::{COLUMNS, STATEMENTS};
use std::sync::Arc;
use vivarium_schema::catalog::{CatalogDelta, DeltaLink};
use vivarium_schema::{Catalog, sdl};
use vivarium_sql::ddl::{Draft, DraftCache};
use vivarium_sql::tables::Tables;
use vivarium_sql_engine::parse;
use vivarium_storage::Version;
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

const DRAWS: u64 = 40;
const TABLES: [&str; 6] = ["users", "user_groups", "posts", "tags", "s.posts", "notes"];
const FIRST: &str = "CREATE SCHEMA s; CREATE TYPE mood AS ENUM ('good');
    CREATE TABLE users (id serial PRIMARY KEY, x int UNIQUE, y int);
    CREATE TABLE posts (id int PRIMARY KEY REFERENCES users, x int, y int);
    CREATE TABLE tags (id int PRIMARY KEY, x int REFERENCES posts, y int);
    CREATE TABLE s.posts (id serial PRIMARY KEY, x int, y int)";
const MORE_STATEMENTS: [&str; 11] = [
    "ALTER TABLE $t DISABLE TRIGGER ALL",
    "ALTER TABLE $t ADD FOREIGN KEY (id) REFERENCES $u",
    "ALTER TABLE $t ADD CHECK ($a > 0)",
    "CREATE TYPE $a AS ENUM ('a')",
    "ALTER TYPE mood ADD VALUE '$a'",
    "ALTER TABLE $t ADD $a mood DEFAULT 'good'",
    "ALTER TABLE $t ALTER $a TYPE bigint",
    "CREATE SEQUENCE $t_$a_seq",
    "CREATE UNIQUE INDEX ON $t (($a + 1)) WHERE $b > 0",
    "COMMENT ON TABLE $t IS '$a'",
    "DROP SCHEMA s CASCADE",
];

/// What a session and its node have between two statements.
struct Session {
    cache: DraftCache,
    catalog: Arc<Catalog>,
    tables: Tables,
}

impl Session {
    fn new() -> Session {
        let catalog = Arc::new(declare(""));
        Session { cache: DraftCache::default(), tables: Tables::of(&catalog), catalog }
    }

    fn draft(&mut self) -> Draft {
        Draft::with(&self.catalog, &self.tables, &mut self.cache).expect("its text was declared")
    }

    /// Applies statements as one transaction.
    fn run(&mut self, text: &str) {
        let mut draft = self.draft();
        for statement in parse(text).expect(text) {
            draft.apply(&statement).expect(text);
        }
        for step in draft.steps() {
            let next = self.cache.compiler.declare(&step.sdl, Some(&self.catalog));
            self.serve(next.expect(text));
        }
    }

    fn serve(&mut self, mut next: Catalog) {
        next.conversions.clear();
        for at in 0..next.collections.len() {
            if next.collections[at].indexes.iter().any(|index| !index.ready) {
                next.collections[at].indexes.iter_mut().for_each(|index| index.ready = true);
            }
        }
        let link = DeltaLink::following(Version(1), b"{}");
        if let Some(delta) = CatalogDelta::between(link, &self.catalog, &next) {
            let stored = serde_json::to_vec(&delta).expect("it has a JSON form");
            let read: CatalogDelta = serde_json::from_slice(&stored).expect("it was just encoded");
            assert_eq!(DeltaLink::of(&stored), Some(link));
            assert_eq!(read.apply(Catalog::clone(&self.catalog)).as_ref(), Some(&next));
        }
        self.tables = self.tables.updated(&self.catalog, &next);
        self.catalog = Arc::new(next);
    }

    /// Applies the steps of a draft, and compares each result with that of doing all the work.
    fn check_steps(&mut self, draft: &Draft, history: &str) {
        for step in draft.steps() {
            let whole = sdl::declare(&step.sdl, Some(&self.catalog));
            assert_eq!(self.cache.compiler.declare(&step.sdl, Some(&self.catalog)), whole, "{history}");
            let Ok(next) = whole else { return };
            self.serve(next);
            assert_eq!(format!("{:?}", self.tables), format!("{:?}", Tables::of(&self.catalog)), "{history}");
            let encoded = self.cache.compiler.encoder().encode(&self.catalog);
            assert_eq!(encoded.json(), serde_json::to_vec(&*self.catalog).expect(history), "{history}");
            assert_eq!(serde_json::from_slice::<Catalog>(encoded.json()).expect(history), *self.catalog, "{history}");
        }
    }
}

#[test]
fn kept_work_changes_no_result() {
    let statements = [&STATEMENTS[..], &MORE_STATEMENTS[..]].concat();
    for seed in law_seeds(2, DRAWS) {
        let mut state = seed;
        let mut draw = |choices: &[&'static str]| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            choices[(state >> 33) as usize % choices.len()]
        };
        let mut session = Session::new();
        session.run(FIRST);
        let mut history = format!("seed {seed}");
        for _ in 0..DRAWS {
            let text = draw(&statements).replace("$t", draw(&TABLES)).replace("$u", draw(&TABLES));
            let text = text.replace("$a", draw(&COLUMNS)).replace("$b", draw(&COLUMNS));
            let draft = if seed % 2 == 0 { session.draft().linking() } else { session.draft() };
            let mut edited = draft.clone();
            if !parse(&text).is_ok_and(|parsed| edited.apply(&parsed[0]).is_ok()) {
                continue;
            }
            assert_eq!(draft.sdl(), session.catalog.sdl, "a copy has changed its original: {history}");
            history = format!("{history};\n{text}");
            session.check_steps(&edited, &history);
            let fresh = Draft::new(&session.catalog).unwrap();
            assert_eq!(format!("{:?}", session.draft()), format!("{fresh:?}"), "{history}");
        }
    }
}

#[test]
fn tables_follow_from_those_of_any_other_catalog() {
    let text = r#"
        type A @collection @table(name: "a", key: "x") { id: ID! x: Int! @unique cs: [C!]! @relation(inverse: "as") }
        type B @collection @table(name: "b", key: "a") { id: ID! a: A! @unique }
        type C @collection @table(name: "c") { id: ID! b: B as: [A!]! @relation(inverse: "cs") }
        type D @collection @table(name: "d") { id: ID! n: Int! @autoIncrement mood: Mood @default(value: GOOD) }
        type E @collection { id: ID! x: Int b: B @hidden @readOnly @foreignKey(fields: "x") }
        enum Mood { GOOD }"#;
    let edits = [
        ("", ""),
        ("x: Int!", "x: BigInt!"),
        ("a: A! @unique", r#"a: A! @unique @column(name: "own")"#),
        (r#"name: "a""#, r#"name: "d_pkey""#),
        (r#"name: "b""#, r#"name: "d_n_seq""#),
        (r#"name: "d""#, r#"name: "a_cs""#),
        (r#"(inverse: "cs")"#, r#"(inverse: "cs") @table(name: "links")"#),
        (r#"(inverse: "a"#, r#"(onDelete: RESTRICT, inverse: "a"#),
        ("type A @collection", "type A @collection(operations: [GET])"),
        ("{ GOOD }", r#"{ GOOD } enum Other @sql(name: "mood") { A }"#),
    ];
    let catalogs = edits.map(|(old, new)| declare(&text.replace(old, new)));
    let tables = catalogs.each_ref().map(Tables::of);
    for at in 1..edits.len() {
        for (from, to) in [(0, at), (at, 0)] {
            let updated = tables[from].updated(&catalogs[from], &catalogs[to]);
            assert_eq!(format!("{updated:?}"), format!("{:?}", tables[to]), "from {from} to {to}");
        }
    }
}

#[test]
fn a_foreign_key_follows_a_column_whose_name_a_third_table_takes_or_frees() {
    let text = r#"
        type A @collection @table(key: ["code", "y"]) @unique(fields: ["code", "y"]) { id: ID! code: Int! y: Int! }
        type B @collection @table(key: "aCode") { id: ID! a: A aCode: Int! @unique }
        type C @collection @table(name: "c") { id: ID! b: B }"#;
    let catalogs = [declare(text), declare(&text.replace("code: Int!", r#"code: Int! @column(name: "x")"#))];
    for (from, to, name) in [(0, 1, "a_code"), (1, 0, "a_code_2")] {
        let updated = Tables::of(&catalogs[from]).updated(&catalogs[from], &catalogs[to]);
        assert_eq!(updated.table("c").unwrap().foreign_keys[0].target_columns, [name]);
    }
}

/// The definitions that three statements compile and the tables that they build, beside this many other tables.
fn work_beside(others: usize) -> (usize, usize) {
    let mut session = Session::new();
    session.run(FIRST);
    session.run(&Vec::from_iter((0..others).map(|at| format!("CREATE TABLE t{at} (x int)"))).join(";"));
    let before = session.cache.compiler.work().compiled_definitions;
    let mut built = 0;
    for text in ["CREATE INDEX ON tags (y)", "ALTER TABLE posts ADD z int", "CREATE TABLE u (x int REFERENCES tags)"] {
        let earlier = session.tables.clone();
        session.run(text);
        built +=
            session.tables.tables.iter().filter(|it| !earlier.tables.iter().any(|old| Arc::ptr_eq(old, it))).count();
    }
    (session.cache.compiler.work().compiled_definitions - before, built)
}

#[test]
fn a_statement_compiles_and_builds_nothing_of_unrelated_tables() {
    assert_eq!(work_beside(12), work_beside(1));
}

#[test]
fn the_first_statement_of_a_compiler_shares_the_unchanged_collections() {
    let mut session = Session::new();
    session.run("CREATE TABLE a (x int); CREATE TABLE b (x int)");
    let earlier = session.catalog.clone();
    session.cache = DraftCache::default();
    session.run("ALTER TABLE b ADD y int");
    let is_shared = |at: usize| std::ptr::eq(&earlier.collections[at], &session.catalog.collections[at]);
    assert_eq!([0, 1].map(is_shared), [true, false]);
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_killed() {
    assert_killed("changed-collection-keeps-its-json", "properties::kept_work_changes_no_result");
    assert_killed("draft-keeps-an-old-table", "properties::kept_work_changes_no_result");
    assert_killed("tables-keep-an-old-key", "properties::tables_follow_from_those_of_any_other_catalog");
    assert_killed("updated-tables-share-a-name", "properties::tables_follow_from_those_of_any_other_catalog");
}
