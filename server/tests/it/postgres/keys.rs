//! A property test: generated tables with simple, shared, composite and unique-column keys get the same links, and lose
//! the same rows in a delete, as in PostgreSQL. It covers the Prisma converter, the import of a dump and the SQL port.

use super::follower::Follower;
use super::prisma::import_as_csv;
use super::source::Postgres;
use super::target::Target;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_simtests::rng::Rng;
use vivarium_storage::runtime::mutation_testing::law_seeds;

const TABLES: usize = 7;
const ROWS: usize = 4;
/// The most references that a primary key leads through.
const KEY_DEPTH_MAX: usize = 2;
const NULL: &str = "NULL";

/// The tables of one database.
struct Tables(Vec<Table>);

#[derive(Default)]
struct Table {
    columns: Vec<Column>,
    primary_key: Vec<String>,
    /// The number of references that the primary key leads through.
    key_depth: usize,
    foreign_keys: Vec<ForeignKey>,
    /// A table either cascades or restricts. With both, PostgreSQL's result depends on the order of its triggers.
    cascades: bool,
}

#[derive(Clone)]
struct Column {
    name: String,
    is_text: bool,
    is_required: bool,
    /// An SQL literal for each row.
    values: Vec<String>,
}

struct ForeignKey {
    columns: Vec<String>,
    target: usize,
    references: Vec<String>,
    /// As Prisma and as SQL spell it.
    on_delete: (&'static str, &'static str),
    is_unique: bool,
    /// It shares columns with an earlier foreign key, so GraphQL has no field for it.
    overlaps: bool,
}

impl Tables {
    fn generate(rng: &mut Rng) -> Tables {
        let mut tables = Tables(Vec::new());
        for at in 0..TABLES {
            tables.0.push(Table::new(at, rng));
            tables.add_primary_key(at, rng);
        }

        for at in 0..TABLES {
            tables.add_overlapping_key(at, rng);
            tables.add_separate_key(at, rng);
            tables.add_separate_key(at, rng);
        }
        tables
    }

    /// The first five tables have one primary key of each kind.
    fn add_primary_key(&mut self, at: usize, rng: &mut Rng) {
        let kind = if at < 5 { [0, 1, 2, 3, 3][at] } else { rng.below(4) };
        let parents = Vec::from_iter((0..at).filter(|parent| self.0[*parent].key_depth < KEY_DEPTH_MAX));
        let own = match kind {
            0 => vec![Column::numbers("id", rng)],
            1 => vec![Column::of("a", ["1", "1", "2", "2"]), Column::of("b", ["'x'", "' x'", "'x'", "' x'"])],
            2 => {
                let parent = *rng.pick(&parents);
                self.add_parent(at, parent, &rotation(rng), rng);
                Vec::new()
            }
            _ => {
                // Two tables with the same parent can have a foreign key that overlaps their keys.
                let parent = if at == 4 { self.0[3].foreign_keys[0].target } else { *rng.pick(&parents) };
                self.add_parent(at, parent, &[0, 0, 1, 1].map(Some), rng);
                vec![Column::of("no", ["1", "2", "1", "2"])]
            }
        };

        let table = &mut self.0[at];
        table.columns.extend(own);
        table.primary_key = table.columns[2..].iter().map(|column| column.name.clone()).collect();
    }

    fn add_parent(&mut self, at: usize, parent: usize, rows: &[Option<usize>], rng: &mut Rng) {
        let references = self.0[parent].primary_key.clone();
        self.0[at].key_depth = self.0[parent].key_depth + 1;
        self.add_key(at, parent, references, rows, rng);
    }

    fn add_separate_key(&mut self, at: usize, rng: &mut Rng) {
        let target = rng.below(TABLES as u64) as usize;
        let references = match rng.below(4) {
            0 => vec!["code".to_owned()],
            1 => vec!["code".to_owned(), "label".to_owned()],
            _ => self.0[target].primary_key.clone(),
        };

        let mut rows = rotation(rng);
        if rng.chance(2, 3) {
            rows[1] = rows[0];
        }
        if target >= at || rng.chance(1, 2) {
            rows[ROWS - 1] = None;
        }
        self.add_key(at, target, references, &rows, rng);
    }

    /// Adds a foreign key with new columns, which refer to these rows of the target.
    fn add_key(&mut self, at: usize, target: usize, references: Vec<String>, rows: &[Option<usize>], rng: &mut Rng) {
        let number = self.0[at].foreign_keys.len();
        let is_required = !rows.contains(&None);
        let is_unique = BTreeSet::from_iter(rows).len() == ROWS;
        let is_shared_id = is_unique && references.len() == 1 && self.0[at].primary_key.is_empty();

        let mut columns = Vec::new();
        for name in &references {
            let key = self.0[target].column(name);
            let values = rows.iter().map(|row| row.map_or(NULL, |row| &key.values[row]).to_owned()).collect();
            let name = if is_shared_id { "id".to_owned() } else { format!("k{number}_{name}") };
            columns.push(Column { name, is_text: key.is_text, is_required, values });
        }

        let table = &mut self.0[at];
        let on_delete = if !is_required && rng.chance(1, 2) { ("SetNull", "SET NULL") } else { table.on_delete(rng) };
        let names = columns.iter().map(|column| column.name.clone()).collect();
        table.columns.extend(columns);
        table.foreign_keys.push(ForeignKey {
            columns: names,
            target,
            references,
            on_delete,
            is_unique,
            overlaps: false,
        });
    }

    /// Refers to a row with the same parent, as the tables of a multi-tenant application do.
    fn add_overlapping_key(&mut self, at: usize, rng: &mut Rng) {
        let parent = |table: &Table| table.primary_key.contains(&"no".to_owned()).then(|| table.foreign_keys[0].target);
        let Some(own) = parent(&self.0[at]) else { return };
        let siblings = Vec::from_iter((0..=at).filter(|other| parent(&self.0[*other]) == Some(own)));
        let target = *rng.pick(&siblings);
        let references = self.0[target].primary_key.clone();

        let table = &mut self.0[at];
        let last = if target == at || rng.chance(1, 2) { NULL } else { "1" };
        table.columns.push(Column::of("peer", ["2", "2", "2", last]));
        let columns = [table.foreign_keys[0].columns.clone(), vec!["peer".to_owned()]].concat();
        let on_delete = table.on_delete(rng);
        table.foreign_keys.push(ForeignKey {
            columns,
            target,
            references,
            on_delete,
            is_unique: false,
            overlaps: true,
        });
    }

    /// Every foreign key, with its table and its position there.
    fn foreign_keys(&self) -> impl Iterator<Item = (usize, usize, &ForeignKey)> {
        let tables = self.0.iter().enumerate();
        tables.flat_map(|(at, table)| table.foreign_keys.iter().enumerate().map(move |(number, key)| (at, number, key)))
    }

    fn sql(&self) -> String {
        let mut sql = "BEGIN;\n".to_owned();
        for (at, table) in self.0.iter().enumerate() {
            let mut elements = Vec::from_iter(table.columns.iter().map(Column::sql));
            elements.push(format!("PRIMARY KEY ({})", table.primary_key.join(", ")));
            elements.extend(table.unique_keys().iter().map(|key| format!("UNIQUE ({key})")));
            sql += &format!("CREATE TABLE table{at} ({});\n", elements.join(", "));
        }
        for (at, number, key) in self.foreign_keys() {
            sql += &format!(
                "ALTER TABLE table{at} ADD CONSTRAINT key{at}_{number} FOREIGN KEY ({}) REFERENCES table{} ({}) ON DELETE {};\n",
                key.columns.join(", "),
                key.target,
                key.references.join(", "),
                key.on_delete.1
            );
        }
        sql += "COMMIT;\n";

        // Optional references may lead to later rows.
        let mut updates = String::new();
        for (at, table) in self.0.iter().enumerate() {
            let (required, optional): (Vec<&Column>, Vec<&Column>) =
                table.columns.iter().partition(|it| it.is_required);
            let names = Vec::from_iter(required.iter().map(|column| column.name.as_str())).join(", ");
            for row in 0..ROWS {
                let values = Vec::from_iter(required.iter().map(|column| column.values[row].as_str())).join(", ");
                sql += &format!("INSERT INTO table{at} ({names}) VALUES ({values});\n");
                let set = Vec::from_iter(optional.iter().map(|it| format!("{} = {}", it.name, it.values[row])));
                if !set.is_empty() {
                    updates += &format!("UPDATE table{at} SET {} WHERE label = '{at}.{row}';\n", set.join(", "));
                }
            }
        }
        sql + &updates
    }

    fn prisma(&self) -> String {
        let mut models = Vec::from_iter(self.0.iter().map(|table| {
            let mut lines = Vec::from_iter(table.columns.iter().map(Column::prisma));
            lines.push(format!("@@id([{}])", table.primary_key.join(", ")));
            lines.extend(table.unique_keys().iter().map(|key| format!("@@unique([{key}])")));
            lines
        }));
        for (at, number, key) in self.foreign_keys() {
            let mark = if key.columns.iter().all(|name| self.0[at].column(name).is_required) { "" } else { "?" };
            models[at].push(format!(
                "up{number} Table{}{mark} @relation(\"{at}_{number}\", fields: [{}], references: [{}], onDelete: {})",
                key.target,
                key.columns.join(", "),
                key.references.join(", "),
                key.on_delete.0
            ));
            let count = if key.is_unique { "?" } else { "[]" };
            models[key.target].push(format!("down{at}_{number} Table{at}{count} @relation(\"{at}_{number}\")"));
        }

        let model = |(at, lines): (usize, &Vec<String>)| format!("model Table{at} {{\n {}\n}}\n", lines.join("\n "));
        models.iter().enumerate().map(model).collect()
    }

    /// The links that GraphQL must show.
    fn visible_keys(&self) -> impl Iterator<Item = (usize, usize, &ForeignKey)> {
        self.foreign_keys().filter(|(_, _, key)| !key.overlaps)
    }

    /// Queries that return a line for each row and for each link.
    fn link_queries(&self) -> String {
        let mut queries = String::from_iter((0..TABLES).map(|at| format!("SELECT label FROM table{at};\n")));
        for (at, number, key) in self.visible_keys() {
            let equal = key.columns.iter().zip(&key.references).map(|(own, other)| format!("c.{own} = p.{other}"));
            queries += &format!(
                "SELECT c.label || ' up{number} ' || p.label FROM table{at} c JOIN table{} p ON {};\n",
                key.target,
                Vec::from_iter(equal).join(" AND ")
            );
        }
        queries
    }

    /// The same lines, from the relations of a converted schema.
    fn links(&self, target: &Target) -> BTreeSet<String> {
        let mut fields: BTreeMap<usize, String> = (0..TABLES).map(|at| (at, String::new())).collect();
        for (at, number, _) in self.visible_keys() {
            *fields.get_mut(&at).unwrap() += &format!(" up{number} {{ label }}");
        }
        let lists = fields.iter().map(|(at, fields)| format!("table{at}s(first: 9) {{ nodes {{ label{fields} }} }} "));
        let response = target.server.data(&format!("{{ {} }}", String::from_iter(lists)), json!({}));

        let mut lines = BTreeSet::new();
        for record in response.as_object().unwrap().values().flat_map(|list| list["nodes"].as_array().unwrap()) {
            let label = record["label"].as_str().unwrap();
            let related = record.as_object().unwrap().iter();
            lines.extend(related.filter_map(|(name, up)| Some(format!("{label} {name} {}", up["label"].as_str()?))));
            lines.insert(label.to_owned());
        }
        lines
    }
}

impl Table {
    /// The values of `code` are also those of `id`, so a lookup in the wrong key finds a wrong row.
    fn new(at: usize, rng: &mut Rng) -> Table {
        let label = Column::of("label", [0, 1, 2, 3].map(|row| format!("'{at}.{row}'")));
        Table { columns: vec![Column::numbers("code", rng), label], cascades: rng.chance(3, 4), ..Table::default() }
    }

    fn column(&self, name: &str) -> &Column {
        self.columns.iter().find(|column| column.name == name).unwrap()
    }

    fn on_delete(&self, rng: &mut Rng) -> (&'static str, &'static str) {
        if self.cascades {
            ("Cascade", "CASCADE")
        } else {
            *rng.pick(&[("Restrict", "RESTRICT"), ("NoAction", "NO ACTION")])
        }
    }

    /// The columns of each unique key besides the primary key.
    fn unique_keys(&self) -> Vec<String> {
        let references = self.foreign_keys.iter().filter(|key| key.is_unique && key.columns != self.primary_key);
        let own = ["code", "label", "code, label"].map(str::to_owned);
        own.into_iter().chain(references.map(|key| key.columns.join(", "))).collect()
    }
}

impl Column {
    fn of(name: &str, values: [impl ToString; ROWS]) -> Column {
        let values = Vec::from(values.map(|value| value.to_string()));
        let is_required = values.iter().all(|value| value != NULL);
        Column { name: name.to_owned(), is_text: values[0].starts_with('\''), is_required, values }
    }

    fn numbers(name: &str, rng: &mut Rng) -> Column {
        Column::of(name, rotation(rng).map(Option::unwrap))
    }

    fn sql(&self) -> String {
        let constraint = if self.is_required { " NOT NULL" } else { "" };
        format!("{} {}{constraint}", self.name, if self.is_text { "text" } else { "integer" })
    }

    fn prisma(&self) -> String {
        let mark = if self.is_required { "" } else { "?" };
        format!("{} {}{mark}", self.name, if self.is_text { "String" } else { "Int" })
    }
}

/// Each row once.
fn rotation(rng: &mut Rng) -> [Option<usize>; ROWS] {
    let first = rng.below(ROWS as u64) as usize;
    std::array::from_fn(|row| Some((first + row) % ROWS))
}

fn lines(text: &str) -> BTreeSet<String> {
    text.lines().map(str::to_owned).collect()
}

#[track_caller]
fn assert_same(here: &BTreeSet<String>, there: &BTreeSet<String>, target: &Target, context: &str) {
    assert!(here == there, "{context}: missing {:?}, extra {:?}\n{}", there - here, here - there, target.sdl());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn every_path_keeps_the_links_and_deletes_the_same_rows() {
    let postgres = Postgres::start("replica");
    for seed in law_seeds(1, 1) {
        let rng = &mut Rng::stream(seed, "keys");
        let tables = Tables::generate(rng);
        postgres.run(&format!("DROP SCHEMA public CASCADE; CREATE SCHEMA public; {}", tables.sql()));

        let names = Vec::from_iter((0..TABLES).map(|at| format!("table{at}")));
        let converted = import_as_csv(&postgres, &tables.prisma(), &names);
        let dumped = Target::start();
        dumped.import(0, &["--from", &postgres.url]);
        let declared = Target::start();
        declared.sql(&tables.sql());

        let constraints = "SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'f';";
        let everything = String::from_iter(names.iter().map(|name| format!("SELECT * FROM {name};"))) + constraints;
        let mut labels = Vec::from_iter((0..TABLES).flat_map(|at| (0..ROWS).map(move |row| (at, row))));
        for round in 0..5 {
            let context = |path: &str| format!("seed {seed}, round {round}, {path}");
            let links = lines(&postgres.run(&tables.link_queries()));
            assert_same(&tables.links(&converted), &links, &converted, &context("Prisma"));
            let rows = lines(&postgres.run(&everything));
            assert_same(&lines(&dumped.sql(&everything)), &rows, &dumped, &context("dump"));
            assert_same(&lines(&declared.sql(&everything)), &rows, &declared, &context("SQL port"));

            // A delete that a foreign key restricts changes nothing.
            let mut deletes = "\\set ON_ERROR_STOP off\n".to_owned();
            for _ in 0..=round {
                let (at, row) = labels.swap_remove(rng.below(labels.len() as u64) as usize);
                deletes += &format!("DELETE FROM table{at} WHERE label = '{at}.{row}';\n");
                let mutation =
                    format!("mutation {{ deleteTable{at}(by: {{ label: \"{at}.{row}\" }}) {{ deletedId }} }}");
                converted.server.ask(&mutation, json!({}));
            }
            postgres.run(&deletes);
            dumped.sql(&deletes);
            declared.sql(&deletes);
        }
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_follower_keeps_references_to_a_unique_column() {
    let postgres = Postgres::start("logical");
    let target = Target::start();
    postgres.run(
        "CREATE TABLE users (id int PRIMARY KEY, login text NOT NULL UNIQUE, boss text REFERENCES users (login) ON UPDATE CASCADE);
         CREATE TABLE notes (id int PRIMARY KEY, owner text NOT NULL REFERENCES users (login) DEFERRABLE INITIALLY DEFERRED);
         CREATE TABLE profiles (id int PRIMARY KEY, owner int NOT NULL UNIQUE REFERENCES users);
         INSERT INTO users VALUES (1, 'ann', 'bob'), (2, 'bob', NULL), (3, 'cy', 'cy');
         INSERT INTO notes VALUES (1, 'ann'), (2, 'bob'), (3, 'cy'); INSERT INTO profiles VALUES (1, 1), (2, 2);",
    );
    let follower = Follower::following(&postgres, &target, &[]);
    postgres.run(
        "BEGIN; UPDATE notes SET owner = 'ann' WHERE id = 2; UPDATE users SET login = 'rob' WHERE id = 2; COMMIT;
         BEGIN; INSERT INTO users VALUES (4, 'di', 'ed'), (5, 'ed', 'rob'); INSERT INTO notes VALUES (4, 'di'); COMMIT;
         UPDATE profiles SET id = 3 WHERE id = 1;",
    );
    follower.stop();
    let rows = "SELECT * FROM users ORDER BY id; SELECT * FROM notes ORDER BY id; SELECT * FROM profiles ORDER BY id;";
    assert_eq!(target.sql(rows), postgres.run(rows));

    // The note keeps its value, and therefore belongs to another user.
    postgres.run("BEGIN; UPDATE users SET login = 'x' WHERE id = 3; INSERT INTO users VALUES (6, 'cy', NULL); COMMIT;");
    Follower::start(&postgres, &target, &[]).end(4, "has changed a key");
    Follower::following(&postgres, &target, &["--restart"]).stop();
    assert_eq!(target.sql(rows), postgres.run(rows));
}
