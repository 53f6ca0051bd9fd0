//! Lists the keys and indexes that a schema declares. The index that every reference has is not one of them.

use super::constraint::BTREE;
use super::deparse::{self, SqlText};
use super::names::{self, Scope, WantedName, quote};
use super::{Index, IndexElement, IndexKind, Start, Table};
use vivarium_schema::Catalog;
use vivarium_schema::catalog::{self, Collection, IndexMapping, KeyConstraint};
use vivarium_storage::FieldId;

/// Adds the indexes to tables whose names and columns are final.
pub(super) fn add(catalog: &Catalog, tables: &mut [Table], relations: &mut Scope) {
    let mut wanted = Vec::new();
    for table in tables.iter_mut() {
        let collection = catalog.collection(table.collection).expect("a table is made of a collection");
        table.indexes = listed(catalog, collection, table);
        for index in &table.indexes {
            let columns = index.columns.iter().map(|at| table.columns[*at].sql.name.as_str());
            let given = Some(&index.name).filter(|name| !name.is_empty());
            wanted
                .push(WantedName::new(given, || names::index(&table.name, columns, index.kind)).within(&table.schema));
        }
    }
    for (index, name) in tables.iter_mut().flat_map(|table| &mut table.indexes).zip(relations.assign(&wanted)) {
        names::split(&name).1.clone_into(&mut index.name);
    }
}

/// A table's indexes, with only the names that the SDL gives.
fn listed(catalog: &Catalog, collection: &Collection, table: &Table) -> Vec<Index> {
    let built_in = |columns| Index {
        kind: IndexKind::Primary,
        is_constraint: true,
        ..over(table, columns, &IndexMapping::default())
    };
    if table.links.is_some() {
        return vec![built_in((0..table.columns.len()).collect())];
    }
    let mut indexes = Vec::from_iter(collection.table_key().is_none().then(|| built_in(vec![0])));
    let mappings = mappings(collection);
    let primary = primary(collection, &mappings);
    for (at, mapping) in mappings.iter().enumerate() {
        let stored = mapping.index.and_then(|id| collection.index(id));
        let columns = match collection.table_key().filter(|_| primary == Some(at)) {
            Some(key) => key.iter().map(|field| columns_of(table, &[*field])).collect(),
            None => stored.and_then(|stored| stored_columns(table, stored)),
        };
        let index = match columns {
            _ if !mapping.expressions.is_empty() => over_expressions(catalog, table, mapping),
            columns => columns.map(|columns| over(table, columns.concat(), mapping)),
        };
        let Some(mut index) = index.and_then(|index| with_predicate(catalog, table, index, mapping)) else { continue };
        if primary == Some(at) {
            index.kind = IndexKind::Primary;
        }
        let given = stored.filter(|stored| stored.name != collection.key_field(catalog, stored));
        index.name = mapping.name.as_ref().or(given.map(|stored| &stored.name)).cloned().unwrap_or_default();
        indexes.push(index);
    }
    indexes.sort_by(|one, other| (one.kind, &one.columns).cmp(&(other.kind, &other.columns)));
    indexes
}

/// One for each directive, for the index of a `@ttl`, and for the key of a one-to-one relation.
fn mappings(collection: &Collection) -> Vec<IndexMapping> {
    let is_listed = |index: &&catalog::Index| {
        let is_rival = |other: &catalog::Index| other.unique && !other.relation && other.elements == index.elements;
        if index.relation {
            index.unique && !collection.indexes.iter().any(is_rival)
        } else {
            // No statement of SQL could declare a text index again.
            !index.is_text() && collection.index_mappings.iter().all(|mapping| mapping.index != Some(index.id))
        }
    };
    let plain =
        |index: &catalog::Index| IndexMapping { index: Some(index.id), unique: index.unique, ..Default::default() };
    collection.indexes.iter().filter(is_listed).map(plain).chain(collection.index_mappings.iter().cloned()).collect()
}

/// The position of the mapping that is the primary key: one that says so, or else the first that says nothing.
fn primary(collection: &Collection, mappings: &[IndexMapping]) -> Option<usize> {
    let key = collection.table_key().filter(|key| !key.is_empty())?;
    let is_over_key = |mapping: &IndexMapping| {
        let elements = mapping.index.and_then(|id| collection.index(id)).map_or(&[][..], |index| &index.elements);
        mapping.unique
            && elements.len() == key.len()
            && key.iter().all(|field| elements.iter().any(|element| element.path == [*field]))
    };
    let saying = |constraint| mappings.iter().position(|it| it.constraint == constraint && is_over_key(it));
    saying(Some(KeyConstraint::Primary)).or_else(|| saying(None)).or_else(|| mappings.iter().position(is_over_key))
}

fn columns_of(table: &Table, path: &[FieldId]) -> Option<Vec<usize>> {
    let start = Start::Field(path.to_vec());
    let found = table.columns.iter().enumerate().filter(|(_, column)| column.start == start);
    Some(Vec::from_iter(found.map(|(at, _)| at))).filter(|found| !found.is_empty())
}

/// The columns of each element; `None` unless they are all whole columns.
fn stored_columns(table: &Table, index: &catalog::Index) -> Option<Vec<Vec<usize>>> {
    index.elements.iter().map(|each| columns_of(table, &each.path).filter(|_| each.json.is_empty())).collect()
}

fn over(table: &Table, columns: Vec<usize>, mapping: &IndexMapping) -> Index {
    let element = |(position, at): (usize, &usize)| {
        let name = &table.columns[*at].sql.name;
        IndexElement::new(Some(name.clone()), SqlText::same(quote(name)), options(mapping, position))
    };
    Index {
        name: String::new(),
        id: mapping.index,
        elements: columns.iter().enumerate().map(element).collect(),
        columns,
        kind: if mapping.unique { IndexKind::Unique } else { IndexKind::Plain },
        is_constraint: mapping.unique && mapping.constraint != Some(KeyConstraint::None),
        deferral: mapping.deferral,
        method: mapping.method.clone().unwrap_or_else(|| BTREE.to_owned()),
        include: mapping.include.clone(),
        predicate: None,
        parameters: mapping.parameters.clone(),
    }
}

/// `None` if an expression does not fit the table.
fn over_expressions(catalog: &Catalog, table: &Table, mapping: &IndexMapping) -> Option<Index> {
    let mut index = over(table, Vec::new(), mapping);
    for (position, source) in mapping.expressions.iter().enumerate() {
        let shown = deparse::of_table(source, catalog, table)?;
        add_columns(&mut index, &shown.columns);
        let column = shown.is_column().then(|| table.columns[shown.columns[0]].sql.name.clone());
        index.elements.push(IndexElement::new(column, shown.as_element(), options(mapping, position)));
    }
    if mapping.unique {
        (index.kind, index.is_constraint) = (IndexKind::UniquePartial, false);
    }
    Some(index)
}

/// `None` if the predicate or `INCLUDE` does not fit the table.
fn with_predicate(catalog: &Catalog, table: &Table, mut index: Index, mapping: &IndexMapping) -> Option<Index> {
    if let Some(source) = &mapping.predicate {
        let shown = deparse::of_table(source, catalog, table)?;
        add_columns(&mut index, &shown.columns);
        index.predicate = Some(shown.text);
    }
    index.include.iter().all(|name| table.position(name).is_some()).then_some(index)
}

fn add_columns(index: &mut Index, columns: &[usize]) {
    for at in columns {
        if !index.columns.contains(at) {
            index.columns.push(*at);
        }
    }
}

fn options(mapping: &IndexMapping, position: usize) -> &str {
    mapping.options.get(position).map_or("", String::as_str)
}
