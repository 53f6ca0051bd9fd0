//! Prints mutations.

use super::document::{Printer, RequestText};
use super::input::{key_literal, where_literal};
use crate::mutation::{Action, ConnectOrCreate, OnConflict, RelationWrite, UpdateOperators, Write, WriteInput};
use crate::query::{Key, List};
use crate::schema::{Object, SCHEMA};
use crate::value::{Id, Value};
use vivarium_oracle::filter::Where;
use vivarium_oracle::literal::Literal;

/// A mutation of several writes, as text.
pub fn print_mutation(writes: &[Write], style: u64) -> RequestText {
    let nothing = |_: &List, _: &Id| String::new();
    let mut printer = Printer::for_mutation(style, &nothing);
    let mut body = String::new();
    for (at, write) in writes.iter().enumerate() {
        printer.next_root_field();
        let object = SCHEMA.object(&write.collection);
        let (one, many) = object.root_fields();
        let (name, plural) = (&object.name, capitalize(many));
        let (field, arguments, several) = match &write.action {
            Action::CreateOne(id, change) => {
                let data = Literal::typed(format!("{name}Create!"), data(object, id.as_ref(), change));
                (format!("create{name}"), vec![("data", data)], false)
            }
            Action::Create(records, on_conflict) => {
                let records = records.iter().map(|(id, change)| data(object, id.as_ref(), change)).collect();
                let data = Literal::typed(format!("[{name}Create!]!"), Literal::List(records));
                let mut arguments = vec![("data", data)];
                arguments.extend(on_conflict.as_ref().map(|on_conflict| ("onConflict", on_conflict.literal(name))));
                (format!("create{plural}"), arguments, true)
            }
            Action::Upsert { key, id, create, update, edits } => {
                // With an id as the key, the created record takes that id.
                let id = id.as_ref().filter(|_| matches!(key, Key::Unique(_)));
                let by = Literal::typed(format!("{name}Key!"), key_literal(key));
                let mut arguments =
                    vec![("by", by), ("create", Literal::typed(format!("{name}Create!"), data(object, id, create)))];
                let update =
                    update.as_ref().map(|change| Literal::typed(format!("{name}Update"), data(object, None, change)));
                arguments.extend(update.map(|update| ("update", update)));
                arguments.extend(edits.arguments(name));
                (format!("upsert{name}"), arguments, false)
            }
            Action::Update(id, change, edits) => {
                let by = Literal::typed(format!("{name}Key!"), key_literal(&Key::Id(id.clone())));
                let data = Literal::typed(format!("{name}Update"), data(object, None, change));
                let mut arguments = vec![("by", by), ("data", data)];
                arguments.extend(edits.arguments(name));
                (format!("update{name}"), arguments, false)
            }
            Action::UpdateMany(filter, max_affected, change, edits) => {
                let data = Literal::typed(format!("{name}Update"), data(object, None, change));
                let mut arguments = bulk_arguments(name, filter, *max_affected);
                arguments.push(("data", data));
                arguments.extend(edits.arguments(name));
                (format!("update{plural}"), arguments, true)
            }
            Action::DeleteMany(filter, max_affected) => {
                (format!("delete{plural}"), bulk_arguments(name, filter, *max_affected), true)
            }
            Action::Delete(id) => {
                let by = Literal::typed(format!("{name}Key!"), key_literal(&Key::Id(id.clone())));
                (format!("delete{name}"), vec![("by", by)], false)
            }
        };
        let mut arguments = arguments;
        let condition = write.condition.as_ref().map(|condition| where_literal(object, condition));
        arguments.extend(condition.map(|condition| ("if", Literal::typed(format!("{name}Where"), condition))));
        let arguments: Vec<String> =
            arguments.iter().map(|(name, value)| format!("{name}: {}", printer.value(value))).collect();
        let deleted = match write.action {
            Action::Delete(_) => "deletedId ",
            Action::Upsert { .. } => "created ",
            _ => "",
        };
        let (records, count) =
            if several { (format!("records: {many}"), " affectedCount") } else { (format!("record: {one}"), "") };
        let shown = match write.action {
            Action::DeleteMany(..) => "deletedIds".to_owned(),
            _ if write.selections.is_empty() => String::new(),
            _ => format!("{records} {{ itsId: id\n{}  }}", printer.selections(&write.selections, 2)),
        };
        let query = match write.query.as_slice() {
            [] => String::new(),
            query => format!(" query {{\n{}  }}", printer.selections(query, 2)),
        };
        body.push_str(&format!("  w{at}: {field}({}) {{ {deleted}{shown}{count}{query} }}\n", arguments.join(", ")));
    }
    printer.finish("mutation", &body)
}

/// The arguments of a bulk write.
fn bulk_arguments(name: &str, filter: &Where, max_affected: usize) -> Vec<(&'static str, Literal)> {
    let filter = Literal::typed(format!("{name}Where!"), where_literal(SCHEMA.object(name), filter));
    vec![("where", filter), ("maxAffected", Literal::typed("Int!", Literal::number(max_affected)))]
}

impl UpdateOperators {
    fn arguments(&self, name: &str) -> Vec<(&'static str, Literal)> {
        let lists = |changes: &[(String, Vec<Value>)]| {
            let list = |(name, values): &(String, Vec<Value>)| {
                (name.clone(), Literal::List(values.iter().map(literal).collect()))
            };
            let lists = Literal::Object(changes.iter().map(list).collect());
            Literal::typed(format!("{name}ListChange"), lists)
        };
        let mut arguments = Vec::new();
        for (argument, operands) in [("increment", &self.increments), ("multiply", &self.factors)] {
            if !operands.is_empty() {
                let operands = operands.iter().map(|(name, by)| (name.clone(), Literal::number(by))).collect();
                arguments.push((argument, Literal::typed(format!("{name}Increment"), Literal::Object(operands))));
            }
        }
        if !self.pushes.is_empty() {
            arguments.push(("push", lists(&self.pushes)));
        }
        if !self.pulls.is_empty() {
            arguments.push(("pull", lists(&self.pulls)));
        }
        arguments
    }
}

fn capitalize(name: &str) -> String {
    name[..1].to_uppercase() + &name[1..]
}

/// A Create or Update input.
fn data(object: &Object, id: Option<&Id>, change: &WriteInput) -> Literal {
    let mut fields = Vec::new();
    if let Some(id) = id {
        fields.push(("id".to_owned(), Literal::text(id)));
    }
    let key = |id: &Id| key_literal(&Key::Id(id.clone()));
    let one = |to: Option<&Id>| match to {
        Some(id) => Literal::object([("connect", key(id))]),
        None => Literal::Null,
    };
    for (name, value) in &change.values {
        let literal = match value {
            Value::Reference(id) => one(Some(id)),
            value => literal(value),
        };
        fields.push((name.clone(), literal));
    }
    for (name, relate) in &change.relations {
        let target = object.field(name).target();
        let literal = match relate {
            RelationWrite::One(to) => one(to.as_ref()),
            RelationWrite::Create(id, change) => Literal::object([("create", data(target, Some(id), change))]),
            RelationWrite::UpdateOne(change) => Literal::object([("update", data(target, None, change))]),
            RelationWrite::DeleteOne => Literal::object([("delete", Literal::Bool(true))]),
            RelationWrite::ToMany(many) => {
                let keys = |ids: &[Id]| Literal::List(ids.iter().map(key).collect());
                let mut parts = Vec::new();
                parts.extend(many.set.as_ref().map(|ids| ("set".to_owned(), keys(ids))));
                parts.extend((!many.disconnect.is_empty()).then(|| ("disconnect".to_owned(), keys(&many.disconnect))));
                parts.push(("connect".to_owned(), keys(&many.connect)));
                let created = many.create.iter().map(|(id, change)| data(target, Some(id), change)).collect::<Vec<_>>();
                parts.extend((!created.is_empty()).then(|| ("create".to_owned(), Literal::List(created))));
                let upserts = Vec::from_iter(many.connect_or_create.iter().map(|each| each.literal(target)));
                parts.extend((!upserts.is_empty()).then(|| ("connectOrCreate".to_owned(), Literal::List(upserts))));
                let updated = |(id, change): &(Id, WriteInput)| {
                    Literal::object([("by", key(id)), ("data", data(target, None, change))])
                };
                let updated: Vec<Literal> = many.update.iter().map(updated).collect();
                parts.extend((!updated.is_empty()).then(|| ("update".to_owned(), Literal::List(updated))));
                parts.extend((!many.delete.is_empty()).then(|| ("delete".to_owned(), keys(&many.delete))));
                parts.extend(
                    many.delete_many.as_ref().map(|filter| ("deleteMany".to_owned(), where_literal(target, filter))),
                );
                Literal::Object(parts)
            }
        };
        fields.push((name.clone(), literal));
    }
    Literal::Object(fields)
}

fn literal(value: &Value) -> Literal {
    match value {
        Value::Null => Literal::Null,
        // The choice of form has no effect. It depends only on the value, so that a run is reproducible.
        Value::Scalar(scalar) => scalar.forms[scalar.json.to_string().len() % scalar.forms.len()].clone(),
        Value::List(items) => Literal::List(items.iter().map(literal).collect()),
        Value::Object(values) => {
            Literal::Object(values.iter().map(|(name, value)| (name.clone(), literal(value))).collect())
        }
        Value::Reference(id) => Literal::text(id),
    }
}

impl ConnectOrCreate {
    fn literal(&self, object: &Object) -> Literal {
        let mut parts =
            vec![("by", key_literal(&Key::Id(self.id.clone()))), ("create", data(object, None, &self.create))];
        parts.extend(self.update.as_ref().map(|update| ("update", data(object, None, update))));
        Literal::Object(parts.into_iter().map(|(name, part)| (name.to_owned(), part)).collect())
    }
}

impl OnConflict {
    fn literal(&self, name: &str) -> Literal {
        let key = self.key.as_ref().map_or_else(|| "id".to_owned(), |key| key.join("_"));
        let action = if self.update { "UPDATE" } else { "IGNORE" };
        let mut fields = vec![
            ("key".to_owned(), Literal::Enum(enum_case(&key))),
            ("action".to_owned(), Literal::Enum(action.into())),
        ];
        if let Some(names) = &self.fields {
            let names = names.iter().map(|name| Literal::Enum(enum_case(name))).collect();
            fields.push(("update".to_owned(), Literal::List(names)));
        }
        if let Some(filter) = &self.filter {
            fields.push(("where".to_owned(), where_literal(SCHEMA.object(name), filter)));
        }
        Literal::typed(format!("{name}Conflict"), Literal::Object(fields))
    }
}

fn enum_case(name: &str) -> String {
    let letter = |letter: char| match letter.is_ascii_uppercase() {
        true => format!("_{letter}"),
        false => letter.to_ascii_uppercase().to_string(),
    };
    name.chars().map(letter).collect()
}
