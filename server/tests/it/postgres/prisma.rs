//! A law: for each type and each shape of relation that `schema convert` maps from Prisma, the rows that PostgreSQL writes
//! as CSV arrive equal, and a delete removes the same rows in both.
//!
//! The tables are declared as Prisma Migrate declares them, and are exported and imported as the manual says.

use super::source::Postgres;
use super::target::Target;
use crate::harness::succeed;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use vivarium_simtests::rng::Rng;
use vivarium_storage::runtime::mutation_testing::law_seeds;

/// The rows of each table.
const ROWS: u64 = 4;

/// A type of Prisma.
struct Type {
    name: &'static str,
    /// Its `@db` attribute.
    native: &'static str,
    column: &'static str,
    default: &'static str,
    /// Values as SQL takes them in quotes, each with the JSON that GraphQL must answer.
    values: &'static [(&'static str, &'static str)],
}

const fn plain(
    name: &'static str,
    column: &'static str,
    default: &'static str,
    values: &'static [(&'static str, &'static str)],
) -> Type {
    Type { name, native: "", column, default, values }
}

const TEXTS: &[(&str, &str)] =
    &[("", r#""""#), (" NULL", r#"" NULL""#), ("NULL", r#""NULL""#), ("a,\"b\"\n{é\\}", r#""a,\"b\"\n{é\\}""#)];
const INSTANTS: &[(&str, &str)] = &[
    ("2024-03-01 10:00:00.123", r#""2024-03-01T10:00:00.123000Z""#),
    ("1969-12-31 23:59:59", r#""1969-12-31T23:59:59Z""#),
];
const DOCUMENTS: &[(&str, &str)] = &[
    (r#"{"a": [1, null]}"#, r#"{"a":[1,null]}"#),
    (r#""NA""#, r#""NA""#),
    ("[]", "[]"),
    ("1.5", "1.5"),
    ("null", "null"),
];
const UUID: (&str, &str) = ("A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11", r#""a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11""#);

const TYPES: &[Type] = &[
    plain("String", "text", r#""x""#, TEXTS),
    Type { native: "@db.VarChar(20)", ..plain("String", "varchar(20)", r#""x""#, TEXTS) },
    Type { native: "@db.Char(3)", ..plain("String", "char(3)", r#""x""#, &[("abc", r#""abc""#), ("a", r#""a  ""#)]) },
    Type { native: "@db.Uuid", ..plain("String", "uuid", "uuid()", &[UUID]) },
    Type { native: "@db.Text", ..plain("String", "text", r#""x""#, TEXTS) },
    Type { native: "@db.Bit(3)", ..plain("String", "bit(3)", r#""101""#, &[("011", r#""011""#)]) },
    Type { native: "@db.VarBit", ..plain("String", "varbit", r#""1""#, &[("01", r#""01""#)]) },
    Type { native: "@db.Xml", ..plain("String", "xml", r#""<a/>""#, &[("<a>b c</a>", r#""<a>b c</a>""#)]) },
    Type { native: "@db.Inet", ..plain("String", "inet", r#""::1""#, &[("10.0.0.0/8", r#""10.0.0.0/8""#)]) },
    Type { native: "@db.Oid", ..plain("Int", "oid", "5", &[("4294967295", r#""4294967295""#)]) },
    Type { native: "@db.Real", ..plain("Float", "real", "0.5", &[("1.25", "1.25"), ("1e-05", "0.00001")]) },
    Type {
        native: "@db.Money",
        ..plain("Decimal", "money", "0.5", &[("1234.5", r#""1234.50""#), ("-2", r#""-2.00""#)])
    },
    Type { native: "@db.Time(3)", ..plain("DateTime", "time(3)", "now()", &[("09:30:00.25", r#""09:30:00.25""#)]) },
    Type { native: "@db.Time", ..plain("DateTime", "time", "now()", &[("09:30", r#""09:30:00""#)]) },
    Type { native: "@db.Timetz", ..plain("DateTime", "timetz", "now()", &[("09:30+02", r#""09:30:00+02""#)]) },
    plain("Boolean", "boolean", "true", &[("true", "true"), ("false", "false")]),
    plain("Int", "integer", "5", &[("0", "0"), ("-2147483648", "-2147483648")]),
    Type { native: "@db.SmallInt", ..plain("Int", "smallint", "5", &[("32767", "32767")]) },
    plain("BigInt", "bigint", "5", &[("9223372036854775807", r#""9223372036854775807""#)]),
    plain("Float", "double precision", "0.5", &[("1.234", "1.234"), ("-0.30000000000000004", "-0.30000000000000004")]),
    plain("Decimal", "decimal(65,30)", "0.5", &[("1.5", r#""1.5""#), ("-100", r#""-100""#), ("0", r#""0""#)]),
    Type { native: "@db.Decimal(8, 3)", ..plain("Decimal", "decimal(8,3)", "0.5", &[("1.25", r#""1.250""#)]) },
    plain("DateTime", "timestamp(3)", "now()", INSTANTS),
    Type { native: "@db.Timestamptz(6)", ..plain("DateTime", "timestamptz(6)", "now()", INSTANTS) },
    Type { native: "@db.Date", ..plain("DateTime", "date", "now()", &[("2024-02-29", r#""2024-02-29""#)]) },
    plain("Json", "jsonb", r#""{}""#, DOCUMENTS),
    Type { native: "@db.Json", ..plain("Json", "json", r#""{}""#, DOCUMENTS) },
    plain("Bytes", "bytea", r#""AA==""#, &[("hi", r#""aGk=""#), ("\\x00ff", r#""AP8=""#), ("", r#""""#)]),
    plain("Role", r#""Role""#, "GUEST", &[("GUEST", r#""GUEST""#), ("head chef", r#""CHEF""#)]),
];

/// A project of Prisma, and its database.
#[derive(Default)]
struct Project {
    schema: String,
    statements: String,
    tables: Vec<String>,
}

impl Project {
    /// Adds a table with a required column, an optional one and a list of each type. Returns the records that it must become.
    fn add_samples(&mut self, rng: &mut Rng) -> Vec<Map<String, Value>> {
        let mut fields = String::new();
        let mut columns = String::new();
        for (at, Type { name, native, column, default, .. }) in TYPES.iter().enumerate() {
            fields += &format!(" r{at} {name} {native}\n o{at} {name}? @default({default}) {native}\n");
            fields += &format!(" l{at} {name}[] {native}\n");
            columns += &format!(", r{at} {column} NOT NULL, o{at} {column}, l{at} {column}[]");
        }
        self.schema +=
            &format!("enum Role {{\n GUEST\n CHEF @map(\"head chef\")\n}}\nmodel Sample {{\n id Int @id\n{fields}}}\n");
        self.statements += r#"CREATE TYPE "Role" AS ENUM ('GUEST', 'head chef');"#;
        self.add_table("Sample", &format!("id integer PRIMARY KEY{columns}"));

        (1..=2 * ROWS).map(|id| self.add_sample(id, rng)).collect()
    }

    fn add_sample(&mut self, id: u64, rng: &mut Rng) -> Map<String, Value> {
        let mut cells = vec![id.to_string()];
        let mut record = Map::new();
        for (at, Type { column, values, .. }) in TYPES.iter().enumerate() {
            let draw = |rng: &mut Rng| {
                let (text, json) = rng.pick(values);
                (format!("'{text}'"), serde_json::from_str::<Value>(json).unwrap())
            };
            let required = draw(rng);
            let optional = if rng.chance(1, 2) { draw(rng) } else { ("NULL".to_owned(), Value::Null) };
            let (texts, items): (Vec<String>, Vec<Value>) = (0..rng.below(3)).map(|_| draw(rng)).unzip();
            // Prisma reads a NULL as an empty list.
            let is_null = items.is_empty() && rng.chance(1, 2);
            let array = if is_null { "NULL".to_owned() } else { format!("ARRAY[{}]::{column}[]", texts.join(", ")) };
            for (prefix, (cell, value)) in [("r", required), ("o", optional), ("l", (array, Value::Array(items)))] {
                cells.push(cell);
                record.insert(format!("{prefix}{at}"), value);
            }
        }
        self.insert("Sample", &cells.join(", "));
        record
    }

    fn add_table(&mut self, name: &str, columns: &str) {
        self.statements += &format!("CREATE TABLE \"{name}\" ({columns});\n");
        self.tables.push(name.to_owned());
    }

    fn insert(&mut self, table: &str, cells: &str) {
        self.statements += &format!("INSERT INTO \"{table}\" VALUES ({cells});\n");
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Shape {
    OneToOne,
    OneToMany,
    /// The foreign key is unique, and the other side is a list all the same.
    UniqueBesideList,
    ManyToMany,
}

/// A relation from the field `up` of a child to the field `down` of its parent. Both may be one model.
struct Relation {
    parent: String,
    child: String,
    shape: Shape,
    is_required: bool,
    /// Empty for Prisma's default.
    on_delete: &'static str,
}

impl Relation {
    fn all(rng: &mut Rng) -> Vec<Relation> {
        let mut kinds = vec![(Shape::ManyToMany, false, "")];
        for shape in [Shape::OneToOne, Shape::OneToMany, Shape::UniqueBesideList] {
            kinds.extend(["", "Cascade", "Restrict", "NoAction"].map(|action| (shape, true, action)));
            kinds.extend(["", "Cascade", "Restrict", "NoAction", "SetNull"].map(|action| (shape, false, action)));
        }
        let mut relations = Vec::new();
        for (number, (shape, is_required, on_delete)) in kinds.into_iter().enumerate() {
            let is_one_model = !is_required && shape != Shape::ManyToMany && rng.chance(1, 4);
            let child = format!("Child{number}");
            let parent = if is_one_model { child.clone() } else { format!("Parent{number}") };
            relations.push(Relation { parent, child, shape, is_required, on_delete });
        }
        relations
    }

    /// Its models, with either side first.
    fn schema(&self, rng: &mut Rng) -> String {
        let Relation { parent, child, on_delete, .. } = self;
        let mark = if self.is_required { "" } else { "?" };
        let unique = if self.shape == Shape::OneToMany { "" } else { "@unique" };
        let action = if on_delete.is_empty() { String::new() } else { format!(", onDelete: {on_delete}") };
        let up = match self.shape {
            Shape::ManyToMany => format!(" up {parent}[] @relation(\"{child}Links\")\n"),
            _ => format!(
                " upId Int{mark} {unique}\n up {parent}{mark} @relation(\"{child}Links\", fields: [upId], references: [id]{action})\n"
            ),
        };
        let count = if self.shape == Shape::OneToOne { "?" } else { "[]" };
        let down = format!(" down {child}{count} @relation(\"{child}Links\")\n");

        let mut sides = [(parent, down), (child, up)];
        if rng.chance(1, 2) {
            sides.reverse();
        }
        let model = |name: &str, fields: &str| format!("model {name} {{\n id Int @id\n{fields}}}\n");
        if parent == child {
            return model(child, &sides.map(|(_, fields)| fields).concat());
        }
        sides.map(|(name, fields)| model(name, &fields)).concat()
    }

    fn add_tables(&self, project: &mut Project, rng: &mut Rng) {
        let Relation { parent, child, .. } = self;
        let with_ids = |project: &mut Project, table: &str| {
            project.add_table(table, "id integer PRIMARY KEY");
            (1..=ROWS).for_each(|id| project.insert(table, &id.to_string()));
        };
        if parent != child {
            with_ids(project, parent);
        }
        if self.shape == Shape::ManyToMany {
            with_ids(project, child);
            let column = |name, table| format!("\"{name}\" integer NOT NULL REFERENCES \"{table}\" ON DELETE CASCADE");
            let links = format!("_{child}Links");
            project.add_table(&links, &format!("{}, {}", column("A", child), column("B", parent)));
            for id in 1..=ROWS {
                project.insert(&links, &format!("{id}, {}), ({id}, {ROWS}", rng.between(1, ROWS - 1)));
            }
            return;
        }

        let action = match self.on_delete {
            "Cascade" => "CASCADE",
            "NoAction" => "NO ACTION",
            "Restrict" => "RESTRICT",
            "" if self.is_required => "RESTRICT",
            _ => "SET NULL",
        };
        let key = format!("\"upId\" integer REFERENCES \"{parent}\" ON DELETE {action}");
        project.add_table(child, &format!("id integer PRIMARY KEY, {key}"));
        for id in 1..=ROWS {
            let target = self.draw_parent(id, rng).map_or_else(|| "NULL".to_owned(), |target| target.to_string());
            project.insert(child, &format!("{id}, {target}"));
        }
    }

    /// The first rows are always related, so that the first deletes meet the rule.
    fn draw_parent(&self, id: u64, rng: &mut Rng) -> Option<u64> {
        let own = if self.parent == self.child { id - 1 } else { id };
        match self.shape {
            _ if own == 0 => None,
            _ if own <= 2 => Some(own),
            _ if !self.is_required && rng.chance(1, 2) => None,
            Shape::OneToMany => Some(rng.between(1, own)),
            _ => Some(own),
        }
    }

    /// A line for each row and each related pair.
    fn query_of_rows(&self) -> String {
        let Relation { parent, child, .. } = self;
        let pairs = match self.shape {
            Shape::ManyToMany => format!("SELECT '{child} ' || \"A\" || ' to ' || \"B\" FROM \"_{child}Links\";"),
            _ => format!("SELECT '{child} ' || id || ' to ' || \"upId\" FROM \"{child}\" WHERE \"upId\" IS NOT NULL;"),
        };
        format!("SELECT '{parent} ' || id FROM \"{parent}\"; SELECT '{child} ' || id FROM \"{child}\"; {pairs}\n")
    }

    /// The same lines for the records.
    fn records(&self, target: &Target) -> BTreeSet<String> {
        let Relation { parent, child, .. } = self;
        let up =
            if self.shape == Shape::ManyToMany { "up(first: 9) { nodes { prismaId } }" } else { "up { prismaId }" };
        let list = |model: &str, more| format!("{}s(first: 9) {{ nodes {{ prismaId {more} }} }}", model.to_lowercase());
        let query = format!("{{ parents: {} children: {} }}", list(parent, ""), list(child, up));
        let answer = target.server.data(&query, json!({}));

        let mut lines = BTreeSet::new();
        for record in answer["parents"]["nodes"].as_array().unwrap() {
            lines.insert(format!("{parent} {}", record["prismaId"]));
        }
        for record in answer["children"]["nodes"].as_array().unwrap() {
            let line = format!("{child} {}", record["prismaId"]);
            let related = record["up"]["nodes"].as_array().map_or(std::slice::from_ref(&record["up"]), Vec::as_slice);
            lines.extend(related.iter().filter(|up| !up.is_null()).map(|up| format!("{line} to {}", up["prismaId"])));
            lines.insert(line);
        }
        lines
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn rows_arrive_equal_and_a_delete_removes_the_same_rows() {
    let postgres = Postgres::start("replica");
    for seed in law_seeds(1, 1) {
        let rng = &mut Rng::stream(seed, "prisma");
        let mut project = Project::default();
        let samples = project.add_samples(rng);
        let relations = Relation::all(rng);
        for relation in &relations {
            project.schema += &relation.schema(rng);
            relation.add_tables(&mut project, rng);
        }
        postgres.run(&format!("DROP SCHEMA public CASCADE; CREATE SCHEMA public; {}", project.statements));

        let target = import_as_csv(&postgres, &project.schema, &project.tables);
        assert_has_samples(&target, &samples, seed);
        for id in 0..=ROWS {
            let mut deletes = String::new();
            for relation in relations.iter().filter(|_| id > 0) {
                let is_parent = id == 2 || id > 2 && rng.chance(1, 2);
                deletes += &delete(&target, if is_parent { &relation.parent } else { &relation.child }, id);
            }
            let rows = postgres.run(&(deletes + &String::from_iter(relations.iter().map(Relation::query_of_rows))));
            let rows = BTreeSet::from_iter(rows.lines().map(str::to_owned));
            let records = BTreeSet::from_iter(relations.iter().flat_map(|relation| relation.records(&target)));
            let missing = &rows - &records;
            let extra = &records - &rows;
            assert!(rows == records, "seed {seed}, {id} deletes: lacks {missing:?}, has {extra:?}\n{}", target.sdl());
        }
    }
}

/// A server with the converted schema and the imported tables.
pub(super) fn import_as_csv(postgres: &Postgres, schema: &str, tables: &[String]) -> Target {
    let target = Target::start();
    target.apply(&succeed(&["schema", "convert", &target.folder.write("schema.prisma", schema)]));

    let mut copies = String::new();
    let mut files = Vec::new();
    for table in tables {
        let file = target.folder.text(&format!("{table}.csv"));
        copies += &format!("\\copy \"{table}\" to '{file}' (format csv, header)\n");
        files.push(file);
    }
    postgres.run(&copies);

    let mut arguments = vec!["--time-zone", "UTC"];
    arguments.extend(files.iter().map(String::as_str));
    target.import(0, &arguments);
    target
}

fn assert_has_samples(target: &Target, samples: &[Map<String, Value>], seed: u64) {
    let fields = Vec::from_iter(samples[0].keys().map(String::as_str)).join(" ");
    let query = format!("{{ samples(first: 99, orderBy: {{ prismaId: ASC }}) {{ nodes {{ {fields} }} }} }}");
    let answer = target.server.data(&query, json!({}));
    let records = answer["samples"]["nodes"].as_array().unwrap();
    assert_eq!(records.len(), samples.len());
    for (record, sample) in records.iter().zip(samples) {
        for (field, expected) in sample {
            assert_eq!(record[field], *expected, "seed {seed}, field {field}");
        }
    }
}

/// Deletes a record unless that is refused. Returns the statement that does the same in PostgreSQL.
fn delete(target: &Target, model: &str, id: u64) -> String {
    target.server.ask(&format!("mutation {{ delete{model}(by: {{ prismaId: {id} }}) {{ deletedId }} }}"), json!({}));
    format!(
        "DO $$ BEGIN DELETE FROM \"{model}\" WHERE id = {id}; EXCEPTION WHEN integrity_constraint_violation THEN END $$;\n"
    )
}

#[test]
#[cfg(debug_assertions)]
#[ignore = "make mutants"]
fn the_planted_bug_of_a_relation_on_the_wrong_side_is_found() {
    super::assert_killed(
        "converted-relation-is-held-by-its-first-side",
        "prisma::rows_arrive_equal_and_a_delete_removes_the_same_rows",
    );
}
