//! Converts exported JSON lines to CSV in the form that `import` reads.

use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::io::{self, BufRead, BufReader, Read, Write};
use vivarium_import::read::{NULL, spreadsheet};
use vivarium_schema::bulk::natural_key;
use vivarium_schema::catalog::{ACCOUNT_MEMBERS, Collection, Field, FieldKind, Scalar};
use vivarium_schema::{Catalog, spelling};

/// The byte order mark.
const BOM: char = '\u{feff}';

/// Who a table is written for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// Every text is exact.
    Program,
    /// A text that would be evaluated is marked, and a byte order mark tells the encoding.
    Spreadsheet,
}

/// What was written.
#[derive(Clone, Copy, Default)]
pub struct Written {
    /// The number of records.
    pub records: u64,
    /// The number of cells that a spreadsheet would evaluate.
    pub formulas: u64,
}

/// The members of a line that are no fields: those of accounts, and what only SQL tells apart.
fn all_extra_members() -> impl Iterator<Item = &'static str> {
    ACCOUNT_MEMBERS.into_iter().chain([spelling::MEMBER])
}

/// Whether the lines of a collection can have [`extra_members`].
pub fn may_have_extra_members(catalog: &Catalog, collection: &Collection) -> bool {
    let may_have_spelling = |field: &Field| match field.kind {
        FieldKind::Scalar(scalar) => matches!(scalar, Scalar::Json | Scalar::Duration | Scalar::Float),
        FieldKind::Embedded(_) => !field.is_file(),
        _ => false,
    };
    catalog.has_users_in(collection) || collection.fields.iter().any(may_have_spelling)
}

/// The members that are no fields, and that any line has. They need a column before the first row is written.
///
/// # Errors
/// From reading.
pub fn extra_members(lines: impl Read) -> io::Result<Vec<&'static str>> {
    let mut used: BTreeSet<&str> = BTreeSet::new();
    for line in BufReader::new(lines).lines() {
        let record: Map<String, Value> = serde_json::from_str(&line?)?;
        used.extend(all_extra_members().filter(|name| record.contains_key(*name)));
    }
    Ok(all_extra_members().filter(|name| used.contains(name)).collect())
}

/// Writes each line as a row. `extra` are the [`extra_members`] of these lines.
///
/// # Errors
/// The outer error is from reading, the inner one from writing.
pub fn write(
    lines: impl Read,
    target: &mut impl Write,
    (catalog, collection): (&Catalog, &Collection),
    extra: &[&str],
    audience: Audience,
) -> io::Result<io::Result<Written>> {
    let mut table = Table { audience, titles: Vec::new(), row: String::new(), written: Written::default() };
    let mut columns: Option<Vec<(String, ColumnKind)>> = None;
    for line in BufReader::new(lines).lines() {
        let mut record: Map<String, Value> = serde_json::from_str(&line?)?;
        for name in all_extra_members() {
            let value = record.shift_remove(name);
            if extra.contains(&name) {
                record.insert(name.to_owned(), value.unwrap_or_default());
            } else if value.is_some() {
                return Err(io::Error::other(format!(
                    "a record got {name} meanwhile, for which the table has no column"
                )));
            }
        }
        let columns = columns.get_or_insert_with(|| {
            table.header(record.keys().map(|name| title(catalog, collection, name)).collect());
            record.keys().map(|name| (name.clone(), ColumnKind::of(catalog, collection, name))).collect()
        });
        // An import skips a row whose cells are all empty.
        let is_blank = record.values().all(Value::is_null);
        for (at, (name, kind)) in columns.iter().enumerate() {
            if at > 0 {
                table.row.push(',');
            }
            table.cell(
                ColumnKind { marks_null: kind.marks_null || (is_blank && at == 0), ..*kind },
                record.get(name).unwrap_or(&Value::Null),
            );
        }
        table.row.push_str("\r\n");
        table.written.records += 1;
        if let Err(error) = target.write_all(table.row.as_bytes()) {
            return Ok(Err(error));
        }
        table.row.clear();
    }
    if columns.is_none() {
        let stored = collection.fields.iter().filter(|field| field.is_stored() && field.computed.is_none());
        table.header(stored.map(|field| title(catalog, collection, &field.name)).collect());
    }
    Ok(target.write_all(table.row.as_bytes()).map(|()| table.written))
}

/// Whether a member is the key of one other record.
fn is_to_one(collection: &Collection, name: &str) -> bool {
    collection.field_named(name).is_some_and(|field| field.relation().is_some() && !field.is_to_many())
}

/// `team.slug` for a relation, whose cells hold that value alone.
fn title(catalog: &Catalog, collection: &Collection, name: &str) -> String {
    let target =
        collection.field_named(name).filter(|_| is_to_one(collection, name)).and_then(|field| field.relation());
    match target.and_then(|(target, _)| catalog.collection(target)) {
        Some(target) => format!("{name}.{}", natural_key(catalog, target).map_or("id", |field| &field.name)),
        None => name.to_owned(),
    }
}

/// What the cells of a column hold.
#[derive(Clone, Copy, Default)]
struct ColumnKind {
    /// The key of one record.
    is_key: bool,
    /// An empty cell would not be read as null, as in a required field.
    marks_null: bool,
    /// JSON, in which strings keep their own quotes.
    is_json: bool,
    /// Numbers, whose minus sign begins no formula.
    is_number: bool,
}

impl ColumnKind {
    fn of(catalog: &Catalog, collection: &Collection, name: &str) -> ColumnKind {
        let Some(field) = collection.field_named(name) else { return ColumnKind::default() };
        let is_key = is_to_one(collection, name);
        let target = field.relation().filter(|_| is_key).and_then(|(target, _)| catalog.collection(target));
        let held = target.and_then(|target| natural_key(catalog, target)).unwrap_or(field);
        let scalar = if let (FieldKind::Scalar(scalar), None) = (held.kind, &held.list) { Some(scalar) } else { None };
        ColumnKind {
            is_key,
            marks_null: field.required,
            is_json: scalar == Some(Scalar::Json),
            is_number: matches!(scalar, Some(Scalar::Int | Scalar::BigInt | Scalar::Float | Scalar::Decimal)),
        }
    }
}

/// A table that is being written.
struct Table {
    audience: Audience,
    titles: Vec<String>,
    /// The text that is not written yet.
    row: String,
    written: Written,
}

impl Table {
    /// Titles are names of the schema, which need neither quotes nor a mark.
    fn header(&mut self, titles: Vec<String>) {
        self.row.extend((self.audience == Audience::Spreadsheet).then_some(BOM));
        self.row += &(titles.join(",") + "\r\n");
        self.titles = titles;
    }

    /// Null is an empty cell; the empty string is a quoted empty cell.
    fn cell(&mut self, kind: ColumnKind, value: &Value) {
        let mut text = match value {
            Value::Null if kind.marks_null => return self.row.push_str(NULL),
            Value::Null => return,
            Value::Object(key) if kind.is_key => {
                let kind = ColumnKind { is_key: false, ..kind };
                return key.values().next().into_iter().for_each(|value| self.cell(kind, value));
            }
            Value::String(text) if !kind.is_json => text.clone(),
            value => value.to_string(),
        };
        match self.audience {
            _ if kind.is_number => {}
            Audience::Program => self.written.formulas += u64::from(spreadsheet::is_formula(&text)),
            Audience::Spreadsheet if spreadsheet::needs_mark(&text) => text = spreadsheet::marked(&text),
            Audience::Spreadsheet => {}
        }
        // Unquoted, these could be taken for the beginning of another file.
        let is_like_header = text.starts_with(BOM) || self.titles.iter().any(|title| title.eq_ignore_ascii_case(&text));
        let is_special =
            text.is_empty() || text == NULL || text.contains([',', '"', '\n', '\r']) || text.trim() != text;
        let is_split = self.audience == Audience::Spreadsheet && text.contains([';', '\t']);
        if is_special || is_like_header || is_split {
            self.row.push('"');
            self.row.push_str(&text.replace('"', "\"\""));
            self.row.push('"');
        } else {
            self.row.push_str(&text);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::json;
    use std::io::Cursor;
    use vivarium_import::read::ReadOptions;
    use vivarium_import::read::Reading;

    #[test]
    fn records_become_rows_under_the_names_that_import_knows() {
        let catalog = vivarium_schema::sdl::declare(
            r#"type Person @collection { id: ID! name: String! note: String team: Team @relation(inverse: "people") tags: [String!] }
               type Team @collection { id: ID! slug: String! @unique people: [Person!]! @relation(inverse: "team") }"#,
            None,
        )
        .unwrap();
        let person = catalog.collection_named("Person").unwrap();
        let table = |lines: &str| {
            let mut out = Vec::new();
            write(lines.as_bytes(), &mut out, (&catalog, person), &[], Audience::Program).unwrap().unwrap();
            String::from_utf8(out).unwrap()
        };
        let lines = concat!(
            r#"{"name":"a, \"b\"","note":null,"team":null,"tags":["x"]}"#,
            "\n",
            r#"{"name":" c","note":"","team":{"slug":"red"},"tags":null}"#,
            "\n"
        );
        assert_eq!(
            table(lines),
            "name,note,team.slug,tags\r\n\"a, \"\"b\"\"\",,,\"[\"\"x\"\"]\"\r\n\" c\",\"\",red,\r\n"
        );
        assert_eq!(table(""), "name,note,team.slug,tags\r\n");
        assert_eq!(table(r#"{"note":null,"tags":null}"#), "note,tags\r\n\\N,\r\n");
    }

    fn notes(texts: &[&str], audience: Audience) -> (String, Written) {
        let catalog =
            vivarium_schema::sdl::declare("type Note @collection { id: ID! n: Int text: String }", None).unwrap();
        let note = catalog.collection_named("Note").unwrap();
        let lines = String::from_iter(texts.iter().map(|text| format!("{}\n", json!({ "n": 1, "text": text }))));
        let mut table = Vec::new();
        let written = write(lines.as_bytes(), &mut table, (&catalog, note), &[], audience).unwrap().unwrap();
        (String::from_utf8(table).unwrap(), written)
    }

    #[test]
    fn a_formula_behind_a_semicolon_a_tab_or_a_line_break_is_marked_or_counted() {
        let texts = ["a;=1+1;", "=a\t@b\r\n-c", "a;\"=1;'+2", "a;b", "a;'=1"];
        let rows = ["a;'=1+1;", "'=a\t'@b\r\n'-c", "a;'\"\"=1;''+2", "a;b", "a;''=1"];
        let expected = String::from_iter(rows.map(|row| format!("1,\"{row}\"\r\n")));
        assert_eq!(notes(&texts, Audience::Spreadsheet).0, format!("\u{feff}n,text\r\n{expected}"));
        let (exact, written) = notes(&texts, Audience::Program);
        assert!(exact.contains("1,a;=1+1;\r\n"), "{exact}");
        assert_eq!(written.formulas, 3);
    }

    fn free() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::from),
            any::<i32>().prop_map(Value::from),
            text()
        ];
        leaf.prop_recursive(2, 8, 3, |inner| {
            let members = prop::collection::btree_map("[a-z$@]{1,4}", inner.clone(), 0..3);
            let members = members.prop_map(|members| Value::Object(members.into_iter().collect()));
            prop_oneof![prop::collection::vec(inner, 0..3).prop_map(Value::Array), members]
        })
    }

    fn text() -> BoxedStrategy<Value> {
        "[a ,\"\n\r;é'=\t\u{feff}-]{0,5}|NULL|name|note|true|\\[\\]|2024".prop_map(Value::String).boxed()
    }

    proptest! {
        #[test]
        fn no_cell_is_a_formula_in_a_reader_that_splits_at_semicolons_or_tabs(text in "[a;\t\r\n\"'=+@-]{0,8}") {
            let (table, _) = notes(&[&text], Audience::Spreadsheet);
            for cell in table.split([';', '\t', '\r', '\n']) {
                prop_assert!(!cell.trim_start_matches('"').starts_with(['=', '+', '-', '@']), "{:?}", table);
            }
        }

        #[test]
        fn csv_and_json_exports_import_alike(
            rows in prop::collection::vec((text(), prop::option::of(text()), free(), prop::option::of(prop::collection::vec(text(), 0..3)), prop::option::of(text())), 1..6),
            audience in prop::sample::select(vec![Audience::Program, Audience::Spreadsheet]),
        ) {
            let catalog = vivarium_schema::sdl::declare(
                r#"type Person @collection { id: ID! name: String! @unique note: String @default(value: "x") free: JSON tags: [String!] boss: Person @relation }"#,
                None,
            )
            .unwrap();
            let person = catalog.collection_named("Person").unwrap();
            let line = |(name, note, free, tags, boss): &(Value, Option<Value>, Value, Option<Vec<Value>>, Option<Value>)| {
                let boss = boss.as_ref().map(|boss| json!({ "name": boss }));
                json!({ "name": name, "note": note, "free": free, "tags": tags, "boss": boss })
            };
            let lines: Vec<Value> = rows.iter().map(line).collect();
            let text: String = lines.iter().map(|line| format!("{line}\n")).collect();
            let mut table = Vec::new();
            write(text.as_bytes(), &mut table, (&catalog, person), &[], audience).unwrap().unwrap();
            let options = ReadOptions { spreadsheet: (audience == Audience::Spreadsheet).then_some(true), ..ReadOptions::default() };
            let open = || Ok(Box::new(Cursor::new(table.clone())) as Box<dyn Read + Send>);
            let mut rows = Reading::of(&open, "a.csv", (&catalog, person), &options).unwrap().rows(open().unwrap()).unwrap();
            for line in lines {
                prop_assert_eq!(Value::Object(rows.next().unwrap().unwrap().record), line);
            }
            prop_assert!(rows.next().is_none());
        }
    }
}
