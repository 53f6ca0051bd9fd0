//! Matches the foreign keys of a destination table with those of its source.
//!
//! A reference to a primary key is written as the id that derives from that key. Any other reference is written as its
//! values, which the server looks up.

use super::mapping::Builder;
use super::source;
use crate::tables::{self, Start};
use vivarium_schema::catalog::{Collection, Field};

pub(super) struct Reference {
    /// By value: a field that frees the row from its target while it is null, if there is one.
    pub(super) field: String,
    /// The index of its table in [`Mapping::tables`](super::Mapping::tables).
    pub(super) target: usize,
    /// The cell for each column of the target's key.
    pub(super) cells: Vec<usize>,
    /// The path of each cell in the key that the server looks up. It is empty for a reference to the primary key.
    pub(super) key_paths: Vec<Vec<String>>,
    /// Other fields hold its values. A plan has only to keep its order.
    pub(super) is_by_value: bool,
}

impl<'a> Builder<'a> {
    /// The source's foreign key that matches a destination key; `None` if the source has none of its columns.
    pub(super) fn reference(
        &self,
        table: &source::Table,
        here: &tables::Table,
        key: &tables::ForeignKey,
    ) -> Result<Option<Reference>, String> {
        if key.columns.iter().all(|column| table.cell(&here.columns[*column].sql.name).is_none()) {
            return Ok(None);
        }

        let field = match (&here.columns[key.columns[0]].start, here.links) {
            (Start::Field(path), _) => path.first().copied().filter(|_| path.len() == 1),
            (_, links) => links.map(|links| links.field),
        };
        let field = field.and_then(|field| self.catalog.collection(here.collection)?.field(field));
        field.and_then(|field| self.matched(table, here, key, field)).map(Some).ok_or_else(|| {
            let columns = here.column_list(&key.columns);
            format!(
                "Its {}({columns}) is a relation to {}, but the source has no such foreign key.",
                here.name, key.target_table
            )
        })
    }

    /// `None` if the source lacks the key, or if it is on a cycle and none of its fields can wait.
    pub(super) fn by_value(
        &self,
        at: usize,
        here: &tables::Table,
        name: &str,
        key: &tables::ForeignKey,
    ) -> Option<Reference> {
        let collection = self.catalog.collection(here.collection)?;
        let hidden = collection.field_named(name)?;
        let reference = self.matched(&self.source.tables[at], here, key, hidden)?;

        let waiting = collection.optional_sources(self.catalog, hidden).first().copied();
        let field = waiting.or((reference.target < self.place(at)?).then_some(hidden))?;
        Some(Reference { field: field.name.clone(), is_by_value: true, ..reference })
    }

    /// The field of the target that a cell of a reference is looked up in; `None` for a reference to the primary key.
    pub(super) fn key_field(
        &self,
        collection: &'a Collection,
        reference: &Reference,
        cell: usize,
    ) -> Option<&'a Field> {
        let position =
            reference.cells.iter().position(|own| *own == cell).filter(|at| *at < reference.key_paths.len())?;
        let columns = collection.field_named(&reference.field)?.key_columns(self.catalog)?;
        Some(columns.get(position)?.field)
    }

    /// The reference that fills `field`, if the source's table has a foreign key over the same columns.
    fn matched(
        &self,
        table: &source::Table,
        here: &tables::Table,
        key: &tables::ForeignKey,
        field: &Field,
    ) -> Option<Reference> {
        let name = |column: &usize| &here.columns[*column].sql.name;
        table.foreign_keys.iter().find_map(|own| {
            let target = self.source.target(own)?;
            let place = self.place(target).filter(|place| self.pairs[*place].1.name == key.target_table)?;
            if own.columns.len() != key.columns.len() || !key.columns.iter().all(|it| own.columns.contains(name(it))) {
                return None;
            }

            let column_for = |other: &String| own.columns.get(own.target_columns.iter().position(|it| it == other)?);
            let mut key_paths = Vec::new();
            let cells: Option<Vec<usize>> = if self.source.refers_to_primary_key(own) {
                self.source.tables[target].key.iter().map(|other| table.cell(column_for(other)?)).collect()
            } else {
                let mut pairs = key.columns.iter().zip(&key.target_columns);
                if here.links.is_some() || pairs.any(|(column, other)| column_for(other) != Some(name(column))) {
                    return None;
                }

                // The columns of a reference are in the order of its key.
                let mut columns = key.columns.clone();
                columns.sort_unstable();
                key_paths.extend(field.key_columns(self.catalog)?.into_iter().map(|column| column.path));
                columns.iter().map(|column| table.cell(name(column))).collect()
            };
            Some(Reference { field: field.name.clone(), target: place, cells: cells?, key_paths, is_by_value: false })
        })
    }
}
