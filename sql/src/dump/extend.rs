//! Adds to a schema what the source has gained since it was imported: tables, columns and enum labels.
//!
//! Invariant: no declaration is changed or removed, and no field appears under rules that were written without it.

use super::column::Column;
use super::mapping::field;
use super::source::SourceSchema;
use super::translate::{Detail, Timestamps, Translator, quote, reason};
use crate::tables::names::literal;
use crate::tables::{self, SCHEMA, Tables};
use std::collections::BTreeSet;
use vivarium_schema::Catalog;

/// The extended SDL; `None` if there is nothing to add.
///
/// # Errors
/// A message, if something cannot be declared.
pub fn extend(source: &SourceSchema, catalog: &Catalog, timestamps: Timestamps) -> Result<Option<String>, String> {
    let (mut translator, here) = (Translator::new(source, catalog, timestamps)?, Tables::of(catalog));
    let before = translator.draft.sdl();
    let (mut tables, mut columns) = (Vec::new(), Vec::new());
    for (place, (_, name)) in translator.tables.clone().iter().enumerate() {
        let Some(table) = here.table(name) else {
            tables.push(place);
            continue;
        };
        let collection = catalog.collection(table.collection).expect("a table is of a collection");
        for column in translator.table(place).stored() {
            match table.position(&column.name) {
                Some(at) => translator.add_labels(column, &table.columns[at], &here)?,
                None if table.links.is_some() || !collection.rules.is_empty() => {}
                None => columns.extend(field(collection, table, &column.name).is_none().then_some((place, column))),
            }
        }
    }
    let added = tables.iter().flat_map(|place| translator.table(*place).stored());
    let added = added.chain(columns.iter().map(|(_, column)| *column));
    for name in BTreeSet::from_iter(added.filter_map(|column| column.enum_name.as_ref())) {
        if here.enum_named(SCHEMA, &translator.enums[name]).is_none() {
            translator.create_enum(name);
        }
    }
    translator.declare(tables.into_iter())?;
    translator.add_columns(&columns)?;
    let sdl = translator.draft.finish().map_err(reason)?.pop().map(|step| step.sdl);
    Ok(sdl.filter(|_| translator.draft.sdl() != before))
}

impl Translator<'_> {
    /// They are optional and have no default, because the collection has records.
    fn add_columns(&mut self, columns: &[(usize, &Column)]) -> Result<(), String> {
        for (place, column) in columns {
            let (table, ty) = (quote(&self.tables[*place].1), self.sql_type(column, Detail::All));
            self.apply(&format!("ALTER TABLE {table} ADD COLUMN {} {ty}", quote(&column.name)))?;
        }
        for place in BTreeSet::from_iter(columns.iter().map(|(place, _)| *place)) {
            let is_new = |name: &String| columns.iter().any(|(at, column)| *at == place && column.name == *name);
            for key in self.table(place).foreign_keys.iter().filter(|key| key.columns.iter().all(is_new)) {
                // A foreign key by value over new columns would need a second schema change.
                self.add_foreign_key(place, key, Translator::apply);
            }
        }
        Ok(())
    }

    fn add_labels(&mut self, column: &Column, own: &tables::Column, here: &Tables) -> Result<(), String> {
        let declared = here.enums.iter().find(|each| Some(each.id) == own.enum_type());
        let Some((name, declared)) = column.enum_name.as_ref().zip(declared) else { return Ok(()) };
        let labels = &self.source.enums[name];
        for (at, label) in labels.iter().enumerate().filter(|(_, label)| !declared.labels.contains(label)) {
            let next = labels[at..].iter().find(|label| declared.labels.contains(label));
            let before = next.map(|next| format!(" BEFORE {}", literal(next))).unwrap_or_default();
            self.apply(&format!(
                "ALTER TYPE {} ADD VALUE IF NOT EXISTS {}{before}",
                quote(&declared.name),
                literal(label)
            ))?;
        }
        Ok(())
    }
}
