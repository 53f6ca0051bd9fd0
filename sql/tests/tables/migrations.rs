//! Sequences of DDL in any order. A draft keeps an index of names beside the text; the two must never diverge.

use super::declare;
use vivarium_schema::sdl;
use vivarium_sql::ddl::Draft;
use vivarium_sql_engine::parse;

/// `$t` and `$u` stand for tables, `$a` and `$b` for columns.
pub(crate) const STATEMENTS: [&str; 26] = [
    "CREATE TABLE $t (id serial PRIMARY KEY, x int, y varchar(5) DEFAULT 'y')",
    "CREATE TABLE $t (x int, y int, PRIMARY KEY (x, y))",
    "CREATE TABLE $t (id int PRIMARY KEY REFERENCES $u, user_id int UNIQUE)",
    "CREATE TABLE $t (x int REFERENCES $u, y int REFERENCES $u ON DELETE CASCADE, PRIMARY KEY (x, y))",
    "DROP TABLE $t CASCADE",
    "DROP TABLE $t, $u",
    "ALTER TABLE $t RENAME TO $u",
    "ALTER TABLE $t ADD $a int DEFAULT 1",
    "ALTER TABLE $t ADD $a int REFERENCES $u",
    "ALTER TABLE $t DROP $a",
    "ALTER TABLE $t RENAME $a TO $b",
    "ALTER TABLE $t ALTER $a SET NOT NULL",
    "ALTER TABLE $t ALTER $a DROP NOT NULL",
    "ALTER TABLE $t ALTER $a TYPE smallint",
    "ALTER TABLE $t ALTER $a SET DEFAULT 2",
    "ALTER TABLE $t ADD PRIMARY KEY ($a)",
    "ALTER TABLE $t ADD UNIQUE ($a)",
    "ALTER TABLE $t ADD UNIQUE ($a, $b)",
    "ALTER TABLE $t ADD CHECK ($a > 0 OR $b IS NULL)",
    "ALTER TABLE $t ADD FOREIGN KEY ($a) REFERENCES $u",
    "ALTER TABLE $t ADD FOREIGN KEY ($a) REFERENCES $u ($b)",
    "ALTER TABLE $t ADD FOREIGN KEY (x, y) REFERENCES $u",
    "ALTER TABLE $t DROP CONSTRAINT $t_$a_fkey",
    "ALTER TABLE $t DROP CONSTRAINT IF EXISTS $t_$a_key, DROP CONSTRAINT $t_pkey CASCADE",
    "CREATE INDEX ON $t ($a)",
    "DROP INDEX $t_$a_idx",
];
const TABLES: [&str; 3] = ["users", "user_groups", "posts"];
pub(crate) const COLUMNS: [&str; 4] = ["id", "x", "y", "user_id"];

#[test]
fn whatever_a_draft_accepts_can_be_applied() {
    // `SEEDS=5000` runs more.
    let seeds = std::env::var_os("SEEDS").and_then(|text| text.to_str()?.parse().ok()).unwrap_or(60_u64);
    let mut accepted_in_all = 0;
    let mut by_value = 0;
    for seed in 0..seeds {
        let mut state = seed;
        let mut draw = |bound: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) as usize % bound
        };
        let (mut catalog, mut accepted) = (declare(""), Vec::new());
        for _ in 0..4 {
            let mut draft = Draft::new(&catalog).unwrap();
            // As for a dump, or as for a session.
            if seed % 2 == 0 {
                draft = draft.linking();
            } else {
                draft.set_database("main");
            }
            for _ in 0..20 {
                let text =
                    STATEMENTS[draw(STATEMENTS.len())].replace("$t", TABLES[draw(3)]).replace("$u", TABLES[draw(3)]);
                let text = text.replace("$a", COLUMNS[draw(4)]).replace("$b", COLUMNS[draw(4)]);
                if draft.apply(&parse(&text).unwrap()[0]).is_ok() {
                    accepted.push(text);
                }
            }
            let steps =
                draft.finish().unwrap_or_else(|error| panic!("seed {seed}: {error:?}\n{accepted:#?}\n{}", draft.sdl()));
            for step in steps {
                catalog = sdl::declare(&step.sdl, Some(&catalog))
                    .unwrap_or_else(|errors| panic!("seed {seed}: {errors:?}\n{accepted:#?}"));
                catalog.collections.iter_mut().flat_map(|each| &mut each.indexes).for_each(|index| index.ready = true);
            }
            accepted.push("COMMIT".to_owned());
            by_value += catalog.collections.iter().flat_map(|each| &each.fields).filter(|it| it.is_by_value()).count();
        }
        accepted_in_all += accepted.len() as u64;
    }
    assert!(accepted_in_all > 12 * seeds, "only {accepted_in_all} statements were accepted");
    assert!(by_value > 0, "no foreign key by value was drawn");
}

#[test]
fn what_the_sdl_cannot_say_is_refused_by_its_statement() {
    let mut draft = Draft::new(&declare("")).unwrap();
    let tables = "CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY REFERENCES a);
                  CREATE TABLE c (id int PRIMARY KEY REFERENCES b, code int UNIQUE)";
    for statement in parse(tables).unwrap() {
        draft.apply(&statement).unwrap();
    }
    for text in [
        "ALTER TABLE a ADD FOREIGN KEY (id) REFERENCES b",
        "ALTER TABLE a ADD FOREIGN KEY (id) REFERENCES c",
        "ALTER TABLE c ADD FOREIGN KEY (id) REFERENCES a",
        "ALTER TABLE c ALTER code TYPE jsonb",
    ] {
        assert_eq!(draft.apply(&parse(text).unwrap()[0]).unwrap_err().code.as_str(), "0A000", "{text}");
    }
    draft.finish().unwrap();
}

#[test]
fn an_index_over_a_foreign_key_is_listed_and_shares_its_entries() {
    let mut draft = Draft::new(&declare("")).unwrap();
    let text = "CREATE TABLE t (id int PRIMARY KEY, up int UNIQUE REFERENCES t);
                ALTER TABLE t DROP CONSTRAINT t_up_key; CREATE INDEX by_up ON t (up)";
    for statement in parse(text).unwrap() {
        draft.apply(&statement).unwrap();
    }
    let catalog = declare(&draft.sdl());
    let tables = vivarium_sql::tables::Tables::of(&catalog);
    assert_eq!(Vec::from_iter(tables.tables[0].indexes.iter().map(|index| &*index.name)), ["t_pkey", "by_up"]);
    assert_eq!(catalog.collections[0].indexes.len(), 2);
}
