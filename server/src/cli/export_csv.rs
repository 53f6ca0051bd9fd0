//! Converts exported JSON lines to CSV in the form that `import` reads.

use serde_json::{Map, Value};
use std::io::{self, BufRead, BufReader, Read, Write};
use vivarium_import::read::NULL;
use vivarium_schema::Catalog;
use vivarium_schema::catalog::{Collection, Field, FieldKind, Scalar};
use vivarium_schema::database::bulk::natural_key;

/// Writes each line as a row, and returns how many there were.
///
/// # Errors
/// The outer error is from reading, the inner one from writing.
pub fn write(
    lines: impl Read,
    target: &mut impl Write,
    (catalog, collection): (&Catalog, &Collection),
) -> io::Result<io::Result<u64>> {
    let mut names: Option<Vec<String>> = None;
    let mut count = 0;
    for line in BufReader::new(lines).lines() {
        let record: Map<String, Value> = serde_json::from_str(&line?)?;
        let mut row = String::new();
        if names.is_none() {
            let titles = record.keys().map(|name| title(catalog, collection, name));
            row = titles.collect::<Vec<_>>().join(",") + "\r\n";
            names = Some(record.keys().cloned().collect());
        }
        for (at, name) in names.iter().flatten().enumerate() {
            if at > 0 {
                row.push(',');
            }
            cell(ColumnKind::of(collection, name), record.get(name).unwrap_or(&Value::Null), &mut row);
        }
        row.push_str("\r\n");
        count += 1;
        if let Err(error) = target.write_all(row.as_bytes()) {
            return Ok(Err(error));
        }
    }
    if names.is_none() {
        let stored = collection.fields.iter().filter(|field| field.is_stored() && field.computed.is_none());
        let titles: Vec<String> = stored.map(|field| title(catalog, collection, &field.name)).collect();
        return Ok(write!(target, "{}\r\n", titles.join(",")).map(|()| 0));
    }
    Ok(Ok(count))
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
#[derive(Clone, Copy, PartialEq, Eq)]
enum ColumnKind {
    /// The key of one record.
    Key,
    /// Values of a field with a default, which an empty cell would select.
    Defaulted,
    /// JSON, in which strings keep their own quotes.
    Json,
    /// Anything else.
    Value,
}

impl ColumnKind {
    fn of(collection: &Collection, name: &str) -> ColumnKind {
        let is_json = |field: &Field| field.list.is_none() && matches!(field.kind, FieldKind::Scalar(Scalar::Json));
        match collection.field_named(name) {
            _ if is_to_one(collection, name) => ColumnKind::Key,
            Some(field) if is_json(field) => ColumnKind::Json,
            Some(field) if field.default.is_some() => ColumnKind::Defaulted,
            _ => ColumnKind::Value,
        }
    }
}

/// Null is an empty cell; the empty string is a quoted empty cell.
fn cell(kind: ColumnKind, value: &Value, row: &mut String) {
    let text = match value {
        Value::Null if kind == ColumnKind::Defaulted => return row.push_str(NULL),
        Value::Null => return,
        Value::Object(key) if kind == ColumnKind::Key => {
            return key.values().next().into_iter().for_each(|value| cell(ColumnKind::Value, value, row));
        }
        Value::String(text) if kind != ColumnKind::Json => text.clone(),
        value => value.to_string(),
    };
    if text.is_empty() || text == NULL || text.contains([',', '"', '\n', '\r']) || text.trim() != text {
        row.push('"');
        row.push_str(&text.replace('"', "\"\""));
        row.push('"');
    } else {
        row.push_str(&text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::json;
    use std::io::Cursor;
    use vivarium_import::read::ReadOptions;
    use vivarium_import::read::Rows;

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
            write(lines.as_bytes(), &mut out, (&catalog, person)).unwrap().unwrap();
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
        "[a ,\"\n\r;é]{0,5}|NULL|true|\\[\\]|2024".prop_map(Value::String).boxed()
    }

    proptest! {
        #[test]
        fn csv_and_json_exports_import_alike(
            rows in prop::collection::vec((text(), prop::option::of(text()), free(), prop::option::of(prop::collection::vec(text(), 0..3)), prop::option::of(text())), 1..6),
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
            write(text.as_bytes(), &mut table, (&catalog, person)).unwrap().unwrap();
            let options = ReadOptions::default();
            let mut rows = Rows::begin(Box::new(Cursor::new(table)), "a.csv", (&catalog, person), &options).unwrap().unwrap();
            for mut line in lines {
                // Null is equivalent to absent, except for fields with a default.
                line.as_object_mut().unwrap().retain(|name, value| !value.is_null() || name == "note");
                prop_assert_eq!(Value::Object(rows.next().unwrap().unwrap().record), line);
            }
            prop_assert!(rows.next().is_none());
        }
    }
}
