//! Prints an operation as GraphQL. Every value is a variable, so that the plan cache is hit.

use super::aggregate::{self, Aggregate, Groups};
use super::filter::Datum;
use super::table::{Kind, Table};
use super::{Change, GATE, NewRow, OnConflict, Operation, Part, Query, RelationWrite, Walk};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::fmt::Write;

/// A document under construction, and its variables.
#[derive(Default)]
struct DocumentBuilder {
    head: String,
    body: String,
    variables: Map<String, Value>,
}

impl DocumentBuilder {
    /// Declares a variable and returns its `$name`.
    fn variable(&mut self, name: String, of: &str, value: Value) -> String {
        let _ = write!(self.head, "${name}: {of} ");
        self.variables.insert(name.clone(), value);
        format!("${name}")
    }
}

impl Operation {
    /// The GraphQL document.
    pub fn document(&self) -> String {
        let builder = self.builder();
        let kind = if self.writes() { "mutation" } else { "query" };
        let head = if builder.head.is_empty() { String::new() } else { format!("({})", builder.head.trim_end()) };
        format!("{kind}{head} {{ {}}}", builder.body)
    }

    /// The variables of the document.
    pub fn variables(&self) -> Value {
        Value::Object(self.builder().variables)
    }

    fn builder(&self) -> DocumentBuilder {
        let mut builder = DocumentBuilder::default();
        let mut open = self.reads_first();
        if open {
            let gate = builder.variable("gate".into(), "String!", json!(GATE));
            let _ = write!(
                builder.body,
                "gate: updateDoor(by: {{ name: {gate} }}) {{ commit {{ version }} query {{ __typename "
            );
        }
        for (position, part) in self.parts.iter().enumerate() {
            if part.writes() {
                builder.body += if std::mem::replace(&mut open, true) { "} } " } else { "" };
            }
            match part {
                Part::Create { of, rows } => create(&mut builder, position, *of, rows, None),
                Part::CreateOnConflict { of, rows, on_conflict } => {
                    create(&mut builder, position, *of, rows, Some(on_conflict))
                }
                Part::Upsert { of, by, row, fields } => upsert(&mut builder, position, (*of, by), row, fields),
                Part::Change(it) => change(&mut builder, position, it),
                Part::Delete { of, name } => delete(&mut builder, position, *of, name),
                Part::Get { of, by, value } => {
                    let kind = of.kind(by);
                    let value = builder.variable(format!("n{position}"), scalar(kind), value.json(kind));
                    let (one, _) = of.root_fields();
                    let _ =
                        write!(builder.body, "p{position}: {one}(by: {{ {by}: {value} }}) {{ {} }} ", of.selection());
                }
                Part::List(query) => list(&mut builder, position, query),
                Part::Aggregate(aggregate) => aggregates(&mut builder, position, aggregate),
                Part::Walk(walk) => page(&mut builder, position, walk),
            }
        }
        builder.body += if self.writes() { "} } " } else { "" };
        builder
    }
}

/// The type of a variable that a unique field is looked up by.
fn scalar(kind: Kind) -> &'static str {
    match kind {
        Kind::BigInt => "BigInt!",
        Kind::Int => "Int!",
        _ => "String!",
    }
}

fn create(
    builder: &mut DocumentBuilder,
    position: usize,
    of: Table,
    rows: &[NewRow],
    on_conflict: Option<&OnConflict>,
) {
    let data: Vec<Value> = rows.iter().map(|row| new(of, row)).collect();
    let data = builder.variable(format!("d{position}"), &format!("[{}Create!]!", of.type_name()), json!(data));
    let conflict = on_conflict.map(|on_conflict| {
        let action = if on_conflict.overwrites.is_some() { "UPDATE" } else { "IGNORE" };
        let mut conflict = json!({ "key": on_conflict.by.to_uppercase(), "action": action });
        if let Some(fields) = &on_conflict.overwrites {
            conflict["update"] = fields.iter().map(|field| field.to_uppercase()).collect();
        }
        if let Some(filter) = &on_conflict.filter {
            conflict["where"] = filter.json(of);
        }
        let conflict = builder.variable(format!("m{position}"), &format!("{}Conflict", of.type_name()), conflict);
        format!(", onConflict: {conflict}")
    });
    let conflict = conflict.unwrap_or_default();
    let (_, many) = of.root_fields();
    let _ = write!(
        builder.body,
        "p{position}: create{}(data: {data}{conflict}) {{ {many} {{ {} }} affectedCount commit {{ version }} query {{ __typename ",
        of.plural_type_name(),
        of.selection()
    );
}

/// The input of a record that is created.
fn new(of: Table, row: &NewRow) -> Value {
    let mut input = fields(of, &row.fields, false);
    input.insert("name".into(), json!(row.name));
    Value::Object(input)
}

fn upsert(
    builder: &mut DocumentBuilder,
    position: usize,
    (of, by): (Table, &str),
    row: &NewRow,
    changed: &BTreeMap<String, Datum>,
) {
    let kind = of.kind(by);
    let value =
        if by == "name" { json!(row.name) } else { row.fields.get(by).map_or(Value::Null, |value| value.json(kind)) };
    let value = builder.variable(format!("n{position}"), scalar(kind), value);
    let create = builder.variable(format!("d{position}"), &format!("{}Create!", of.type_name()), new(of, row));
    let update = Value::Object(fields(of, changed, true));
    let update = builder.variable(format!("u{position}"), &format!("{}Update", of.type_name()), update);
    let (one, _) = of.root_fields();
    let _ = write!(
        builder.body,
        "p{position}: upsert{}(by: {{ {by}: {value} }}, create: {create}, update: {update}) \
         {{ created {one} {{ {} }} commit {{ version }} query {{ __typename ",
        of.type_name(),
        of.selection()
    );
}

fn change(builder: &mut DocumentBuilder, position: usize, change: &Change) {
    let of = change.of;
    let name = builder.variable(format!("n{position}"), "String!", json!(change.name));
    let mut arguments = format!("by: {{ name: {name} }}");
    let mut data = fields(of, &change.fields, true);
    for relation_write in &change.relation_writes {
        data.insert(
            relation_write.field.clone(),
            relation_input(super::filter::target(of, &relation_write.field), relation_write),
        );
    }
    if !data.is_empty() {
        let data = builder.variable(format!("d{position}"), &format!("{}Update", of.type_name()), Value::Object(data));
        let _ = write!(arguments, ", data: {data}");
    }
    if !change.adds.is_empty() {
        let adds =
            builder.variable(format!("a{position}"), &format!("{}Increment", of.type_name()), json!(change.adds));
        let _ = write!(arguments, ", increment: {adds}");
    }
    if let Some(condition) = &change.condition {
        let condition =
            builder.variable(format!("i{position}"), &format!("{}Where", of.type_name()), condition.json(of));
        let _ = write!(arguments, ", if: {condition}");
    }
    if let Some(version) = change.version {
        let version = builder.variable(format!("v{position}"), "CommitVersion", json!(format!("{version:016}")));
        let _ = write!(arguments, ", ifVersion: {version}");
    }
    let (one, _) = of.root_fields();
    let _ = write!(
        builder.body,
        "p{position}: update{}({arguments}) {{ {one} {{ {} }} commit {{ version }} query {{ __typename ",
        of.type_name(),
        of.selection()
    );
}

fn delete(builder: &mut DocumentBuilder, position: usize, of: Table, name: &str) {
    let name = builder.variable(format!("n{position}"), "String!", json!(name));
    let (one, _) = of.root_fields();
    let _ = write!(
        builder.body,
        "p{position}: delete{}(by: {{ name: {name} }}) {{ {one} {{ {} }} commit {{ version }} query {{ __typename ",
        of.type_name(),
        of.selection()
    );
}

/// The input object for some fields. In an update, a null reference becomes `disconnect`.
fn fields(of: Table, fields: &BTreeMap<String, Datum>, update: bool) -> Map<String, Value> {
    let key = |name: &String| json!({ "name": name });
    let one = |(field, value): (&String, &Datum)| {
        let kind = of.kind(field);
        let input = match (kind, value) {
            (Kind::One(..), Datum::Text(name)) => json!({ "connect": key(name) }),
            (Kind::One(..), _) if update => json!({ "disconnect": true }),
            (Kind::One(..), _) => Value::Null,
            (Kind::Links(_), Datum::Names(names)) => {
                json!({ "connect": names.iter().map(key).collect::<Vec<_>>() })
            }
            _ => value.json(kind),
        };
        (field.clone(), input)
    };
    fields.iter().map(one).filter(|(_, input)| update || !input.is_null()).collect()
}

fn relation_input(target: Table, relation_write: &RelationWrite) -> Value {
    let keys = |names: &[String]| names.iter().map(|name| json!({ "name": name })).collect::<Vec<_>>();
    let mut input = Map::new();
    if !relation_write.connects.is_empty() {
        input.insert("connect".into(), json!(keys(&relation_write.connects)));
    }
    if !relation_write.disconnects.is_empty() {
        input.insert("disconnect".into(), json!(keys(&relation_write.disconnects)));
    }
    if let Some(sets) = &relation_write.sets {
        input.insert("set".into(), json!(keys(sets)));
    }
    if !relation_write.creates.is_empty() {
        let rows = relation_write.creates.iter().map(|row| new(target, row)).collect();
        input.insert("create".into(), rows);
    }
    if !relation_write.updates.is_empty() {
        let update = |row: &NewRow| json!({ "by": { "name": row.name }, "data": fields(target, &row.fields, true) });
        input.insert("update".into(), relation_write.updates.iter().map(update).collect());
    }
    if !relation_write.deletes.is_empty() {
        input.insert("delete".into(), json!(keys(&relation_write.deletes)));
    }
    if let Some(filter) = &relation_write.deletes_all {
        input.insert("deleteMany".into(), filter.json(target));
    }
    Value::Object(input)
}

fn list(builder: &mut DocumentBuilder, position: usize, query: &Query) {
    let of = query.of;
    let mut arguments =
        window(builder, position, of, query.filter.as_ref().map(|filter| filter.json(of)), &query.order);
    let first = builder.variable(format!("f{position}"), "Int!", json!(query.first));
    let _ = write!(arguments, ", first: {first}");
    let mut selection = of.selection();
    if let Some(below) = &query.below {
        let target = super::filter::target(of, &below.field);
        let kind = format!("{}Where", target.type_name());
        let filter = builder.variable(format!("b{position}"), &kind, below.filter.json(target));
        let first = builder.variable(format!("e{position}"), "Int!", json!(below.first));
        let _ = write!(
            selection,
            " below: {}(where: {filter}, first: {first}, orderBy: [{{ name: ASC }}]) \
             {{ totalCount nodes {{ name }} pageInfo {{ hasNextPage }} {} }}",
            below.field,
            below.aggregates.as_ref().map_or_else(String::new, |fields| aggregate::selection(target, fields))
        );
    }
    let total = if query.counted { "totalCount " } else { "" };
    let (_, many) = of.root_fields();
    let _ = write!(
        builder.body,
        "p{position}: {many}({arguments}) {{ {total}nodes {{ {selection} }} pageInfo {{ hasNextPage hasPreviousPage }} }} "
    );
}

fn aggregates(builder: &mut DocumentBuilder, position: usize, aggregate: &Aggregate) {
    let of = aggregate.of;
    let (_, many) = of.root_fields();
    let mut arguments = String::new();
    if let Some(filter) = &aggregate.filter {
        let filter = builder.variable(format!("w{position}"), &format!("{}Where", of.type_name()), filter.json(of));
        arguments = format!("(where: {filter})");
    }
    let mut selection = aggregate::selection(of, &aggregate.fields);
    if let Some(groups) = &aggregate.groups {
        selection = format!("{selection} {}", grouped(builder, position, aggregate, groups));
    }
    let _ = write!(builder.body, "p{position}: {many}{arguments} {{ {selection} }} ");
}

fn grouped(builder: &mut DocumentBuilder, position: usize, aggregate: &Aggregate, groups: &Groups) -> String {
    let by: Vec<String> = groups.by.iter().map(|field| format!("{{ {field}: true }}")).collect();
    let key = |field: &String| match aggregate.of.kind(field) {
        Kind::One(..) => format!("{field} {{ name }}"),
        _ => field.clone(),
    };
    let keys: Vec<String> = groups.by.iter().map(key).collect();
    let least = builder.variable(format!("h{position}"), "Int", json!(groups.least));
    let first = builder.variable(format!("f{position}"), "Int!", json!(groups.first));
    let offset = builder.variable(format!("g{position}"), "Int", json!(groups.offset));
    let order = if groups.largest_first { ", orderBy: [{ count: DESC }]" } else { "" };
    format!(
        "groups(by: [{}], having: {{ count: {{ gte: {least} }} }}{order}, first: {first}, offset: {offset}) \
         {{ key {{ {} }} {} }}",
        by.join(", "),
        keys.join(" "),
        aggregate::selection(aggregate.of, &aggregate.fields)
    )
}

fn page(builder: &mut DocumentBuilder, position: usize, walk: &Walk) {
    let of = walk.of;
    let mut arguments = window(builder, position, of, walk.filter.as_ref().map(|filter| filter.json(of)), &walk.order);
    let (size_name, cursor_name) = if walk.is_backward() { ("last", "before") } else { ("first", "after") };
    let size = builder.variable(format!("f{position}"), "Int!", json!(walk.size));
    let _ = write!(arguments, ", {size_name}: {size}");
    if let Some(cursor) = &walk.cursor {
        let cursor = builder.variable(format!("c{position}"), "String!", json!(cursor));
        let _ = write!(arguments, ", {cursor_name}: {cursor}");
    }
    let total = if walk.counted { "totalCount " } else { "" };
    let (_, many) = of.root_fields();
    let _ = write!(
        builder.body,
        "p{position}: {many}({arguments}) {{ {total}nodes {{ {} }} \
         pageInfo {{ hasNextPage hasPreviousPage startCursor endCursor }} }} ",
        of.selection()
    );
}

/// The filter and the order of a list.
fn window(
    builder: &mut DocumentBuilder,
    position: usize,
    of: Table,
    filter: Option<Value>,
    order: &[super::filter::OrderKey],
) -> String {
    let keys: Vec<Value> = order.iter().map(super::filter::OrderKey::json).collect();
    let order = builder.variable(format!("o{position}"), &format!("[{}Order!]", of.type_name()), json!(keys));
    let mut arguments = format!("orderBy: {order}");
    if let Some(filter) = filter {
        let filter = builder.variable(format!("w{position}"), &format!("{}Where", of.type_name()), filter);
        let _ = write!(arguments, ", where: {filter}");
    }
    arguments
}

#[cfg(test)]
mod tests {
    use super::super::filter::{Filter, Operator, OrderKey};
    use super::*;

    #[test]
    fn reads_are_nested_in_the_payload_of_the_preceding_write() {
        let query = Query {
            of: Table::Gate,
            first: 3,
            counted: false,
            order: vec![OrderKey::up("name")],
            filter: Some(Filter::test("name", Operator::Eq(Datum::Text("a".into())))),
            below: None,
        };
        let delete = Part::Delete { of: Table::Gate, name: "a".into() };
        let operation = Operation::of(vec![Part::List(query), delete]);
        assert_eq!(
            operation.document(),
            "mutation($gate: String! $o0: [DoorOrder!] $w0: DoorWhere $f0: Int! $n1: String!) { \
             gate: updateDoor(by: { name: $gate }) { commit { version } query { __typename \
             p0: doors(orderBy: $o0, where: $w0, first: $f0) \
             { nodes { name } pageInfo { hasNextPage hasPreviousPage } } } } \
             p1: deleteDoor(by: { name: $n1 }) { door { name } commit { version } query { __typename } } }"
        );
        let variables = json!({ "gate": "gate", "o0": [{ "name": "ASC" }], "w0": { "name": { "eq": "a" } }, "f0": 3,
                                "n1": "a" });
        assert_eq!(operation.variables(), variables);
        let data = json!({ "gate": { "query": { "p0": 1 } }, "p1": 2 });
        assert_eq!(operation.answers(&data), Ok(vec![&json!(1), &json!(2)]));
    }
}
