//! `@table`, `@column` and `@sql`: reads them into a catalog that is otherwise complete.
//!
//! Invariant: no name is given twice, and every key that a reference shows ends at values, within [`KEY_DEPTH_MAX`] steps.

use super::column_type;
use super::directive::DirectiveUse;
use super::ids::Ids;
use super::report::Report;
use super::shape::{FieldAt, Shapes};
use super::sql_schema;
use crate::catalog::{Catalog, Collection, ColumnMapping, ConstraintComment, Field, FieldKind, TableMapping};
use crate::did_you_mean;
use apollo_compiler::parser::SourceSpan;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::{CollectionId, FieldId};

/// PostgreSQL truncates names to 63 bytes; longer ones are kept whole, up to this.
pub(super) const NAME_BYTES_MAX: usize = 255;
/// Maximum depth of keys that reference other keys: each step is a lookup for every row.
const KEY_DEPTH_MAX: usize = 4;
/// PostgreSQL's limit on the columns of an index.
const KEY_COLUMNS_MAX: usize = 32;

/// Adds the mappings to `catalog`.
pub(super) fn resolve(catalog: &mut Catalog, shapes: &Shapes<'_>, ids: &Ids, report: &mut Report<'_>) {
    catalog.sql_schemas = sql_schema::declared(shapes.sql_schemas, report);
    let mut tables = BTreeMap::new();
    let mut schemas = vec![None; shapes.objects.len()];
    for (at, shape) in shapes.objects.iter().enumerate() {
        let Some(each) = shape.object.uses.one("table") else { continue };
        if shape.collection.is_none() {
            let message = format!("{} is an embedded value, which has no table: add @collection.", shape.name);
            report.add(each.place(""), "table", message);
            continue;
        }
        let collection = catalog.collections.iter_mut().find(|each| each.id == ids.collection(at));
        let collection = collection.expect("the catalog has what was declared");
        schemas[at] = sql_schema::named(&catalog.sql_schemas, each, report);
        let scope = tables.entry(schemas[at].clone()).or_insert_with(|| Names::new("table"));
        let name = each.text("name").map(|name| scope.take(name, each.place("name"), report));
        let key = key(collection, each, "key", report);
        let has_disabled_keys = each.is_true("foreignKeysDisabled");
        collection.table =
            Some(TableMapping { name, schema: schemas[at].clone(), key, comments: Vec::new(), has_disabled_keys });
    }
    comments(catalog, shapes, ids, report);
    for each in shapes.sequences {
        let schema = sql_schema::named(&catalog.sql_schemas, *each, report);
        let scope = tables.entry(schema).or_insert_with(|| Names::new("table"));
        catalog.unowned_sequences.push(scope.take(each.text("name").unwrap_or_default(), each.place("name"), report));
    }
    let mut columns: Vec<Names> = shapes.objects.iter().map(|_| Names::new("column")).collect();
    for at in shapes.places() {
        let scope = tables.entry(schemas[at.0].clone()).or_insert_with(|| Names::new("table"));
        let mapping = column(catalog, (shapes, ids), at, (scope, &mut columns[at.0]), report);
        field_mut(catalog, shapes, ids, at).column = mapping.map(Box::new);
    }
    if report.count() == 0 {
        shapes.places().for_each(|at| check_columns(catalog, (shapes, ids), at, report));
    }
    enums(catalog, shapes, ids, report);
}

/// Adds each `@sqlComment` to its table.
fn comments(catalog: &mut Catalog, shapes: &Shapes<'_>, ids: &Ids, report: &mut Report<'_>) {
    for (at, shape) in shapes.objects.iter().enumerate() {
        let mut names = Names::new("constraint with a comment");
        for each in shape.object.uses.all("sqlComment") {
            let is_own =
                |collection: &&mut Collection| shape.collection.is_some() && collection.id == ids.collection(at);
            let Some(collection) = catalog.collections.iter_mut().find(is_own) else {
                let message = format!("{} is an embedded value, which has no table: remove @sqlComment.", shape.name);
                report.add(each.place(""), "table", message);
                continue;
            };
            let constraint = names.take(each.text("constraint").unwrap_or_default(), each.place("constraint"), report);
            let text = each.text("text").unwrap_or_default().to_owned();
            collection.table.get_or_insert_default().comments.push(ConstraintComment { constraint, text });
        }
    }
}

/// Copies the mappings of `declared`, which has the same IDs.
pub(super) fn copy(declared: &Catalog, catalog: &mut Catalog) {
    let copy_fields = |from: &[Field], to: &mut [Field]| {
        for field in to {
            // A field whose SQL type rounds its values was declared with a new ID.
            field.column = from.iter().find(|each| each.name == field.name).and_then(|each| each.column.clone());
        }
    };
    for collection in &mut catalog.collections {
        let Some(from) = declared.collection(collection.id) else { continue };
        collection.table.clone_from(&from.table);
        copy_fields(&from.fields, &mut collection.fields);
    }
    for embedded in &mut catalog.embedded {
        let Some(from) = declared.embedded(embedded.id) else { continue };
        copy_fields(&from.fields, &mut embedded.fields);
    }
    for each in &mut catalog.enums {
        let Some(from) = declared.enum_type(each.id) else { continue };
        each.sql_name.clone_from(&from.sql_name);
        for value in &mut each.values {
            value.sql_name = from.value(value.number).and_then(|value| value.sql_name.clone());
        }
    }
}

/// Whether a catalog has any mapping.
pub(super) fn is_used(catalog: &Catalog) -> bool {
    let of_collections = catalog.collections.iter().flat_map(|each| &each.fields);
    let mut fields = of_collections.chain(catalog.embedded.iter().flat_map(|each| &each.fields));
    catalog.collections.iter().any(|each| each.table.is_some())
        || fields.any(|field| field.column.is_some())
        || catalog.enums.iter().any(|each| each.sql_name.is_some() || each.values.iter().any(|v| v.sql_name.is_some()))
}

/// The names that were given in one scope.
struct Names {
    what: &'static str,
    taken: BTreeSet<String>,
}

impl Names {
    fn new(what: &'static str) -> Names {
        Names { what, taken: BTreeSet::new() }
    }

    fn take(&mut self, name: &str, place: Option<SourceSpan>, report: &mut Report<'_>) -> String {
        let what = self.what;
        if name.is_empty() && what != "label" || name.len() > NAME_BYTES_MAX || name.contains('\0') {
            let message = format!("The name of a {what} has 1 to {NAME_BYTES_MAX} bytes, and no NUL character.");
            report.add(place, "sql-name", message);
        } else if !self.taken.insert(name.to_owned()) {
            report.add(place, "sql-name", format!("Another {what} is called {name:?} already: choose another name."));
        }
        name.to_owned()
    }
}

/// The fields that `key` of `@table` or `references` of `@column` lists. They must be a unique key of `collection`.
fn key(
    collection: &Collection,
    each: DirectiveUse<'_>,
    argument: &str,
    report: &mut Report<'_>,
) -> Option<Vec<FieldId>> {
    let (names, owner) = (each.texts(argument)?, &collection.name);
    let is_primary = argument == "key";
    let rule = if is_primary { "table-key" } else { "column" };
    let mut fields = Vec::new();
    for (name, place) in &names {
        let message = match collection.field_named(name) {
            None if *name == "id" && is_primary => {
                format!("{owner}.id is the key unless another is named: remove \"key\".")
            }
            None => {
                let hint = did_you_mean(name, collection.fields.iter().map(|field| field.name.as_str()));
                format!("{owner} has no field \"{name}\" that could be a key.{hint}")
            }
            Some(field) if fields.contains(&field.id) => {
                format!("This key names \"{name}\" twice: remove one of them.")
            }
            Some(field) if field.hidden => {
                format!("{owner}.{name} is @hidden and has no column, so it cannot be a key.")
            }
            Some(field) if is_primary && !field.required => {
                format!("{owner}.{name} is part of the primary key, which is never null: add \"!\" to its type.")
            }
            Some(field) => {
                fields.push(field.id);
                continue;
            }
        };
        report.add(*place, rule, message);
        return None;
    }
    if !fields.is_empty() && collection.unique_index(&fields).is_none() {
        let advice = match names.as_slice() {
            [(name, _)] => format!("add @unique to {owner}.{name}"),
            _ => format!("add @unique(fields: {:?}) to {owner}", Vec::from_iter(names.iter().map(|(name, _)| name))),
        };
        report.add(each.place(argument), rule, format!("A key identifies one record: {advice}."));
        return None;
    }
    Some(fields)
}

fn field<'c>(catalog: &'c Catalog, shapes: &Shapes<'_>, ids: &Ids, (object, place): FieldAt) -> &'c Field {
    let fields = match shapes.objects[object].collection {
        Some(_) => catalog.collection(ids.collection(object)).map(|each| &each.fields),
        None => catalog.embedded(ids.objects[object].id).map(|each| &each.fields),
    };
    &fields.expect("the catalog has what was declared")[place]
}

pub(super) fn field_mut<'c>(
    catalog: &'c mut Catalog,
    shapes: &Shapes<'_>,
    ids: &Ids,
    (object, place): FieldAt,
) -> &'c mut Field {
    let id = ids.objects[object].id;
    let fields = match shapes.objects[object].collection {
        Some(_) => {
            let at = catalog.collections.binary_search_by_key(&id, |each| each.id.0).ok();
            at.map(|at| &mut catalog.collections[at].fields)
        }
        None => catalog.embedded.iter_mut().find(|each| each.id == id).map(|each| &mut each.fields),
    };
    &mut fields.expect("the catalog has what was declared")[place]
}

fn column(
    catalog: &Catalog,
    (shapes, ids): (&Shapes<'_>, &Ids),
    at: FieldAt,
    (tables, columns): (&mut Names, &mut Names),
    report: &mut Report<'_>,
) -> Option<ColumnMapping> {
    let (uses, field, coordinate) = (shapes.field(at).uses, field(catalog, shapes, ids, at), shapes.coordinate(at));
    let links = matches!(field.kind, FieldKind::ManyToMany { .. });
    let mut mapping = ColumnMapping::default();
    if let Some(each) = uses.one("table") {
        if !links || ["key", "schema", "foreignKeysDisabled"].iter().any(|argument| each.value(argument).is_some()) {
            let message = "On a field, @table specifies the table of a many-to-many relation, and takes only \"name\".";
            report.add(each.place(""), "table", message);
        }
        mapping.link_table = each.text("name").map(|name| tables.take(name, each.place("name"), report));
    }
    mapping.declared = ["default", "computed"].iter().find_map(|name| uses.one(name)?.text("sql")).map(str::to_owned);
    if let Some(each) = uses.one("sequence") {
        let name = each.text("name").map(|name| tables.take(name, each.place("name"), report));
        mapping.sequence = Some(column_type::sequence(field, &coordinate, name, each, report));
    }
    column_type::check_key(catalog, field, &coordinate, uses.one("default"), report);
    let is_used = uses.one("table").is_some() || mapping != ColumnMapping::default();
    let Some(each) = uses.one("column") else { return is_used.then_some(mapping) };
    if matches!(field.kind, FieldKind::OneToOne { .. } | FieldKind::OneToMany { .. }) {
        let message = format!("{coordinate} is the side of a relation that has no column: move @column to the other.");
        report.add(each.place(""), "column", message);
        return None;
    }
    let mut link_columns = Names::new("column");
    let scope = if links { &mut link_columns } else { columns };
    let names = each.texts("name").unwrap_or_default();
    mapping.names = names.into_iter().map(|(name, place)| scope.take(name, place, report)).collect();
    column_type::read(field, &coordinate, each, &mut mapping, report);
    mapping.default = each.text("default").map(str::to_owned);
    let is_filled = field.default.is_some() || field.auto_increment.is_some() || !field.is_written();
    let is_spread = links || matches!(field.kind, FieldKind::Embedded(_)) && field.list.is_none();
    if mapping.default.is_some() && (is_filled || is_spread) {
        let message = format!("{coordinate} is filled otherwise, or has several columns: remove \"default\".");
        report.add(each.place("default"), "column", message);
    }
    match field.kind {
        FieldKind::ToOne { target, .. } => {
            let target = catalog.collection(target).expect("a relation leads to a collection");
            mapping.references = key(target, each, "references", report).unwrap_or_default();
        }
        _ if each.value("references").is_some() => {
            let message = format!("{coordinate} is not a to-one reference: remove \"references\".");
            report.add(each.place("references"), "column", message);
        }
        _ => {}
    }
    Some(mapping)
}

/// Checks that a field has as many names as columns, and that only one side of a relation names its links.
fn check_columns(catalog: &Catalog, (shapes, ids): (&Shapes<'_>, &Ids), at: FieldAt, report: &mut Report<'_>) {
    let (field, coordinate, written) = (field(catalog, shapes, ids, at), shapes.coordinate(at), shapes.field(at));
    let count = match field.kind {
        FieldKind::ManyToMany { target, inverse, .. } => {
            let other = inverse.and_then(|inverse| catalog.collection(target)?.field(inverse));
            if field.column.is_some() && other.is_some_and(|other| other.column.is_some()) {
                let message = format!("{coordinate} and its other side are one table: name it on one side only.");
                report.add(written.name.location(), "column", message);
            }
            let ends = [ids.collection(at.0), target].map(|end| key_columns(catalog, end, &[], KEY_DEPTH_MAX));
            ends.into_iter().sum::<Option<usize>>()
        }
        _ => column_count(catalog, field, KEY_DEPTH_MAX),
    };
    let message = match count.filter(|count| *count <= KEY_COLUMNS_MAX) {
        None => format!(
            "The key that {coordinate} refers to leads through more than {KEY_DEPTH_MAX} references, or has more than \
             {KEY_COLUMNS_MAX} columns: give its collection a key of its own."
        ),
        Some(count) if ![0, count].contains(&field.column_names().len()) => match count {
            1 => format!("{coordinate} has one column: give @column one name."),
            _ => format!("{coordinate} has {count} columns: give @column a list of {count} names."),
        },
        Some(2..) if field.column.as_ref().is_some_and(|column| column.default.is_some()) => {
            format!("{coordinate} has several columns: remove \"default\".")
        }
        Some(_) => return,
    };
    report.add(written.name.location(), "column", message);
}

/// The numbers of columns of a collection's key and of each of its fields. They depend on other collections' keys.
pub(super) fn column_counts(catalog: &Catalog, collection: &Collection) -> impl Iterator<Item = Option<usize>> {
    let fields = collection.fields.iter().map(move |field| column_count(catalog, field, KEY_DEPTH_MAX));
    fields.chain([key_columns(catalog, collection.id, &[], KEY_DEPTH_MAX)])
}

/// The names that a collection takes among the tables of its schema.
pub(super) fn given_names(collection: &Collection) -> impl Iterator<Item = &String> {
    let columns = collection.fields.iter().filter_map(|field| field.column.as_deref());
    let sequences = columns.clone().filter_map(|column| column.sequence.as_ref()?.name.as_ref());
    let links = columns.filter_map(|column| column.link_table.as_ref());
    collection.table.iter().filter_map(|table| table.name.as_ref()).chain(links).chain(sequences)
}

/// `None` if the references go deeper than `depth`.
fn column_count(catalog: &Catalog, field: &Field, depth: usize) -> Option<usize> {
    let FieldKind::ToOne { target, .. } = field.kind else { return Some(1) };
    key_columns(catalog, target, field.column.as_ref().map_or(&[], |column| &column.references), depth)
}

fn key_columns(catalog: &Catalog, collection: CollectionId, references: &[FieldId], depth: usize) -> Option<usize> {
    let (collection, depth) = (catalog.collection(collection)?, depth.checked_sub(1)?);
    match if references.is_empty() { collection.table_key().unwrap_or_default() } else { references } {
        [] => Some(1),
        key => key.iter().map(|id| column_count(catalog, collection.field(*id)?, depth)).sum(),
    }
}

fn enums(catalog: &mut Catalog, shapes: &Shapes<'_>, ids: &Ids, report: &mut Report<'_>) {
    let mut types = BTreeMap::new();
    for (shape, numbers) in shapes.enums.iter().zip(&ids.enums) {
        let declared = catalog.enums.iter_mut().find(|each| each.id == numbers.id);
        let declared = declared.expect("the catalog has what was declared");
        let given = |uses: &super::directive::Directives<'_>, names: &mut Names, report: &mut Report<'_>| {
            let each = uses.one("sql")?;
            Some(names.take(each.text("name")?, each.place("name"), report))
        };
        declared.sql_schema =
            shape.uses.one("sql").and_then(|each| sql_schema::named(&catalog.sql_schemas, each, report));
        let scope = types.entry(declared.sql_schema.clone()).or_insert_with(|| Names::new("type"));
        declared.sql_name = given(&shape.uses, scope, report);
        let plain = declared.values.iter().zip(&shape.value_uses).filter(|(_, uses)| uses.one("sql").is_none());
        let mut labels = Names { what: "label", taken: plain.map(|(value, _)| value.name.clone()).collect() };
        for (value, uses) in declared.values.iter_mut().zip(&shape.value_uses) {
            value.sql_name = given(uses, &mut labels, report);
            if let Some(each) = uses.one("sql").filter(|each| each.value("schema").is_some()) {
                report.add(each.place("schema"), "sql-name", "A value has no schema: move \"schema\" to the enum.");
            }
        }
    }
}
