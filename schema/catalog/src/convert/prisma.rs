//! Prisma: a model is a collection, and a composite type is embedded. Its `datasource` may hold a password, and is
//! never quoted.

use super::Product;
use super::draft::{Draft, Field, Head, Index, Kind, Type, quoted};
use super::prisma_attribute::{Attribute, attributes};
use super::prisma_relation::{self, Side};
use super::tokens::{Statement, Token, written};
use crate::catalog::List;
use std::collections::BTreeMap;

/// Native types that hold what our scalar for Prisma's type holds.
const PLAIN_TYPES: [&str; 21] = [
    "Text",
    "Xml",
    "Bit",
    "VarBit",
    "Real",
    "Money",
    "TinyText",
    "MediumText",
    "LongText",
    "ObjectId",
    "Boolean",
    "Integer",
    "Int",
    "BigInt",
    "DoublePrecision",
    "Double",
    "Timestamp",
    "Timestamptz",
    "DateTime",
    "JsonB",
    "ByteA",
];

pub(super) fn draft<'a>(source: &'a str, statements: &[Statement]) -> Draft<'a> {
    let mut draft = Draft::new(Product::Prisma, source);
    let mut sides = BTreeMap::new();
    for statement in statements {
        let block = match &statement.tokens[..] {
            [keyword, name, body] => keyword.word().zip(name.word()).zip(body.inside('{')),
            _ => None,
        };
        let kind = match (statement.tokens[0].word(), block) {
            (Some("datasource" | "generator"), _) => continue,
            (Some("model"), Some(_)) => Some(Kind::Collection),
            (Some("type"), Some(_)) => Some(Kind::Embedded),
            (Some("enum"), Some(_)) => Some(Kind::Enum),
            _ => None,
        };
        let Some((kind, ((_, name), body))) = kind.zip(block).filter(|(_, ((_, name), _))| draft.find(name).is_none())
        else {
            draft.end.task("this was left out, because it is a view, is declared twice or declares no type.");
            draft.end.quote(written(source, &statement.tokens));
            continue;
        };
        let mut each = Type { head: head(name, statement), kind, ..Type::default() };
        let (of_block, lines): (Vec<_>, Vec<_>) = body.iter().partition(|line| line.tokens[0].is('@'));
        for line in lines {
            let side = member(source, &mut each, line);
            sides.extend(side.map(|side| ((draft.types.len(), each.fields.len() - 1), side)));
        }
        for line in of_block {
            line.comments.iter().for_each(|comment| each.head.notes.comment(comment.trim_start_matches('/')));
            let rest = attributes(source, &line.tokens).into_iter().filter(|it| !block_attribute(&mut each, it));
            Vec::from_iter(rest).iter().for_each(|attribute| attribute.leave_out(&mut each.head));
        }
        draft.types.push(each);
    }
    prisma_relation::apply(&mut draft, &sides);
    draft
}

/// Comments with three slashes are the description.
fn head(name: &str, statement: &Statement) -> Head {
    let mut head = Head::named(name);
    let mut description = Vec::new();
    for comment in &statement.comments {
        match comment.strip_prefix('/') {
            Some(line) => description.push(line.trim()),
            None => head.notes.comment(comment),
        }
    }
    Head { description: (!description.is_empty()).then(|| description.join("\n")), ..head }
}

/// Adds a field or an enum value, and returns what its `@relation` says.
fn member(source: &str, each: &mut Type, line: &Statement) -> Option<Side> {
    let (declared, rest) =
        line.tokens.split_at(line.tokens.iter().position(|it| it.is('@')).unwrap_or(line.tokens.len()));
    let name = declared[0].word().filter(|name| each.find(name).is_none());
    let mut field = Field { head: head(name.unwrap_or_default(), line), ..Field::default() };
    let is_read = if each.kind == Kind::Enum { declared.len() == 1 } else { read_type(&mut field, &declared[1..]) };
    if name.is_none() || !is_read {
        each.head.notes.task("this line was left out, because it declares no new field or value.");
        each.head.notes.quote(written(source, &line.tokens));
        return None;
    }
    let (mut side, attributes) = (None, attributes(source, rest));
    // The native type decides what a default means, and `@updatedAt` replaces one.
    let (defaults, others): (Vec<_>, Vec<_>) = attributes.iter().partition(|it| it.name == "default");
    for attribute in others.into_iter().chain(defaults) {
        let is_carried = match (attribute.name.as_str(), attribute.text("name")) {
            ("relation", _) => side.replace(Side::of(attribute, &mut field.head)).is_none(),
            ("id" | "unique", _) => {
                each.primary_key.extend((attribute.name == "id").then(|| field.head.name.clone()));
                each.add_unique(&field.head.name);
                true
            }
            ("map", Some(label)) if each.kind == Kind::Enum => {
                field.head.carry(format!("@sql(name: {})", quoted(label)))
            }
            ("map", Some(column)) => field.column.replace(column.to_owned()).is_none(),
            ("updatedAt", _) => field.head.carry("@updatedAt".to_owned()),
            ("default", _) => default(source, &mut field, attribute),
            (name, _) => name.split_once('.').is_some_and(|(_, native)| native_type(&mut field, native, attribute)),
        };
        if !is_carried {
            attribute.leave_out(&mut field.head);
        }
    }
    // Only a field with an SQL type tells JSON's null from a missing value.
    if each.is_collection() && field.of == "JSON" {
        field.column_type.get_or_insert_with(|| "jsonb".to_owned());
    }
    if each.is_collection() && field.head.name == "id" {
        field.column.get_or_insert_with(|| "id".to_owned());
        (field.head.renamed, field.is_source_id) = (Some("prismaId".to_owned()), true);
    }
    each.fields.push(field);
    side
}

/// Reads `String`, `String?`, `String[]` or `Unsupported("...")`. False for anything else.
fn read_type(field: &mut Field, tokens: &[Token]) -> bool {
    let Some((name, mut marks)) = tokens.split_first().and_then(|(first, rest)| Some((first.word()?, rest))) else {
        return false;
    };
    field.of = if name == "Json" { "JSON" } else { name }.to_owned();
    if let Some([argument]) = marks.first().filter(|_| name == "Unsupported").and_then(|it| it.inside('(')) {
        unsupported(field, argument.tokens[0].text().unwrap_or_default());
        marks = &marks[1..];
    }
    match marks {
        [] => field.required = true,
        [mark] if mark.is('?') => {}
        [mark] if mark.inside('[').is_some() => {
            (field.required, field.list) = (true, Some(List { element_required: true }))
        }
        _ => return false,
    }
    true
}

/// The types of pgvector, PostGIS and text search, for which Prisma has no name.
fn unsupported(field: &mut Field, native: &str) {
    let lowercase = native.to_ascii_lowercase().replace(' ', "");
    let (name, arguments) = lowercase.trim_end_matches(')').split_once('(').unwrap_or((&lowercase, ""));
    let of = match name {
        "vector" | "halfvec" => {
            field.head.ours.extend(arguments.parse::<u32>().ok().map(|count| format!("@vector(dimensions: {count})")));
            "Vector"
        }
        "geography" | "geometry" if matches!(arguments, "point" | "point,4326") => "GeoPoint",
        "tsvector" => {
            field.is_left_out = true;
            let name = &field.head.name;
            field.head.notes.task(&format!("{name} was left out. Put @search on the fields whose words it held."));
            "String"
        }
        _ => {
            field.head.notes.task(&format!("{} is a String, because there is no type {native}.", field.head.name));
            "String"
        }
    };
    field.of = of.to_owned();
}

/// Carries `@db.NAME` over, and returns whether it could.
fn native_type(field: &mut Field, name: &str, attribute: &Attribute<'_>) -> bool {
    let numbers = Vec::from_iter(attribute.arguments.iter().filter_map(|(_, value)| value.first()?.number()));
    let mut retype = |of: &str, column_type: Option<&str>| {
        field.of = of.to_owned();
        field.column_type = column_type.map(str::to_owned);
        true
    };
    match (name, &numbers[..]) {
        ("Uuid" | "UniqueIdentifier", _) => retype("UUID", None),
        ("Date", _) => retype("Date", None),
        ("Time", [digits]) => retype("String", Some(&format!("time({digits})"))),
        ("Time", _) => retype("String", Some("time")),
        ("Timetz", _) => retype("String", None),
        ("Inet", _) => retype("String", Some("inet")),
        ("Oid", _) => retype("BigInt", None),
        ("Json", _) => retype("JSON", Some("json")),
        ("VarChar" | "NVarChar" | "Char" | "NChar", [length]) if field.list.is_none() => {
            field.head.carry(format!("@check(expr: {{ length: {{ lte: {length} }} }})"))
        }
        ("VarChar" | "NVarChar" | "Decimal", []) => true,
        ("Decimal", [digits, scale]) => field.head.carry(format!("@precision(digits: {digits}, scale: {scale})")),
        ("SmallInt", _) if field.list.is_none() => {
            field.head.carry("@check(expr: { gte: -32768, lte: 32767 })".to_owned())
        }
        _ => PLAIN_TYPES.contains(&name),
    }
}

/// Carries `@default` over, and returns whether it could.
fn default(source: &str, field: &mut Field, attribute: &Attribute<'_>) -> bool {
    let Some(value) = attribute.argument("value") else { return false };
    let function = match value {
        [name, arguments] if arguments.inside('(').is_some() => name.word(),
        _ => None,
    };
    let is_random_uuid =
        ["gen_random_uuid()", "uuid_generate_v4()"].iter().any(|it| written(source, value).contains(it));
    let directive = match (function, value) {
        (Some("now"), _) if field.head.ours.iter().any(|it| it == "@updatedAt") => return true,
        (Some("now"), _) => "@default(now: true)".to_owned(),
        (Some("autoincrement" | "sequence"), _) => "@autoIncrement".to_owned(),
        (Some("dbgenerated"), _) if is_random_uuid => "@default(uuid: true)".to_owned(),
        (Some("uuid"), _) if written(source, value) != "uuid(7)" => "@default(uuid: true)".to_owned(),
        (Some("uuid" | "cuid" | "nanoid" | "ulid" | "auto"), _) => {
            field.head.notes.say(&format!("A new record gets a random UUID here, and no {}.", written(source, value)));
            "@default(uuid: true)".to_owned()
        }
        (None, [json]) if field.of == "JSON" && json.text().is_some() => {
            format!("@default(json: {})", quoted(json.text().unwrap_or_default()))
        }
        (None, _) => return field.default_to_literal(value),
        _ => return false,
    };
    field.head.carry(directive)
}

/// Carries an attribute of a whole model or enum over, and returns whether it could.
fn block_attribute(each: &mut Type, attribute: &Attribute<'_>) -> bool {
    let fields = attribute.names("fields");
    let kind =
        attribute.arguments.iter().find(|(name, _)| *name == Some("type")).and_then(|(_, it)| it.first()?.word());
    let mut on_each = |directive: &str| {
        let places: Option<Vec<usize>> = fields.iter().map(|name| each.find(name)).collect();
        places.is_some_and(|places| places.into_iter().all(|at| each.fields[at].head.carry(directive.to_owned())))
    };
    match (attribute.name.as_str(), attribute.text("name")) {
        ("index", _) if attribute.written.contains("_trgm_ops") => on_each("@index(kind: TRIGRAM)"),
        ("fulltext", _) => on_each("@search"),
        ("map", Some(name)) if each.kind == Kind::Enum => each.head.carry(format!("@sql(name: {})", quoted(name))),
        ("map", Some(name)) => each.table.replace(name.to_owned()).is_none(),
        ("index", _) if kind == Some("Gist") => {
            let is_place = |name: &String| each.find(name).filter(|at| each.fields[*at].of == "GeoPoint");
            let place = if let [only] = &fields[..] { is_place(only) } else { None };
            place.is_some_and(|at| each.fields[at].head.carry("@index(kind: GEO)".to_owned()))
        }
        // A partial index would refuse other records here.
        ("id" | "unique" | "index", _) if !fields.is_empty() && attribute.named("where").is_none() => {
            if attribute.written.contains("sort:") && fields.len() > 1 {
                each.head.notes.say(&format!("The index over {} has no directions here.", fields.join(", ")));
            }
            if attribute.name == "id" {
                each.primary_key.clone_from(&fields);
            }
            each.indexes.push(Index { name: None, fields, unique: attribute.name != "index" });
            true
        }
        _ => false,
    }
}
