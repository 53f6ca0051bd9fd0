//! Maps each table and column of the source to a collection and field, by SQL name.
//!
//! Invariant: every column that has values is mapped, or the mapping fails.

use super::column::Column;
use super::decoding::Datum;
use super::reference::Reference;
use super::source::{self, SourceSchema};
use super::tokens::Name;
use super::translate::quote;
use super::value::{convert, sql_texts};
use super::{excerpt, ids};
use crate::tables::{self, Start, Tables};
use serde_json::{Map, Value as Json};
use std::borrow::Cow;
use std::collections::BTreeMap;
use vivarium_schema::bulk::{Action, Step};
use vivarium_schema::catalog::{Collection, ColumnType, Field, FieldKind, snake_case};
use vivarium_schema::scalar::Representation;
use vivarium_schema::{Catalog, GlobalId, spelling};
use vivarium_sql_engine::{Numeric, TimeZone, Type};
use vivarium_storage::{CollectionId, DocumentId};

/// Where the rows of a source go.
pub struct Mapping {
    /// In the order in which they are written. Partitions are parts of their tables.
    pub tables: Vec<TableMapping>,
    places: BTreeMap<Name, usize>,
    zone: TimeZone,
    catalog: Catalog,
}

/// Where the rows of one table go.
pub struct TableMapping {
    /// Its name at the source.
    pub name: Name,
    /// Its index in [`SourceSchema::tables`].
    pub source: usize,
    /// The type name of its collection; for a link table, that of the first end.
    pub collection: String,
    /// That collection.
    pub collection_id: CollectionId,
    /// What its rows become.
    pub shape: Shape,
    /// Its `@autoIncrement` fields, each with the quoted name of the sequence that fills it at the source.
    pub sequences: Vec<(String, String)>,
    /// One for each cell of a row.
    pub(super) columns: Vec<ColumnMapping>,
    pub(super) generated: Vec<String>,
    /// The cells of the primary key.
    pub(super) key: Vec<usize>,
    /// For a link table, its two ends. The first has the field.
    pub(super) references: Vec<Reference>,
    /// The partitions that hold its rows.
    pub(super) partitions: Vec<Name>,
}

/// What a table's rows become.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// Records whose ids derive from the primary key.
    Keyed,
    /// Records whose ids derive from all their values and their position among duplicate rows.
    Keyless,
    /// Links of a many-to-many relation.
    Links,
}

pub(super) struct ColumnMapping {
    pub(super) name: String,
    /// Its type at the source.
    ty: Type,
    /// `None` for a column of a reference.
    field: Option<String>,
    conversion: Conversion,
}

enum Conversion {
    /// The field takes PostgreSQL's text.
    Text,
    /// `char(n)` is stored without the spaces at its end.
    Trimmed,
    Typed,
    /// The name of each label in the enum.
    Labels(BTreeMap<String, String>),
}

/// The inputs for building the tables of one mapping.
pub(super) struct Builder<'a> {
    pub(super) source: &'a SourceSchema,
    pub(super) catalog: &'a Catalog,
    enums: &'a [tables::Enum],
    /// The source's tables in write order, each with its destination table.
    pub(super) pairs: Vec<(usize, &'a tables::Table)>,
}

impl Mapping {
    /// Matches the source to a schema. Timestamps without a zone are in `zone`.
    ///
    /// # Errors
    /// A message that names what the schema lacks.
    pub fn new(source: &SourceSchema, catalog: &Catalog, zone: TimeZone) -> Result<Mapping, String> {
        let here = Tables::of(catalog);
        let pair = |(at, name): (usize, String)| Ok((at, here.table(&name).ok_or(format!("It has no table {name}."))?));
        let pairs = source.named().into_iter().map(pair).collect::<Result<_, String>>()?;
        let builder = Builder { source, catalog, enums: &here.enums, pairs };
        let tables =
            builder.pairs.iter().map(|(at, table)| builder.table(*at, table)).collect::<Result<Vec<_>, _>>()?;
        let place = |(at, table): (usize, &source::Table)| Some((table.name.clone(), builder.place(source.root(at))?));
        let places = source.tables.iter().enumerate().filter_map(place).collect();
        Ok(Mapping { tables, places, zone, catalog: catalog.clone() })
    }

    /// The destination schema.
    pub fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// Whether the schema has any of the source's tables.
    pub fn overlaps(source: &SourceSchema, catalog: &Catalog) -> bool {
        let here = Tables::of(catalog);
        source.named().iter().any(|(_, name)| here.table(name).is_some())
    }

    /// The index in [`Mapping::tables`] of a table, or of a partition's table.
    pub fn find(&self, name: &Name) -> Option<usize> {
        self.places.get(name).copied()
    }

    /// The id of a row's record; in a table without a key, the id of the first of its duplicates.
    pub fn id(&self, at: usize, cells: &[Datum]) -> DocumentId {
        let table = &self.tables[at];
        if table.shape == Shape::Keyed {
            return self.key_id(table, table.key.iter().map(|cell| &cells[*cell]));
        }
        let texts = table.columns.iter().zip(cells).map(|(column, cell)| Some(self.stable(column.ty, cell.text()?)));
        ids::derive(&table.name.to_string(), texts.collect::<Vec<_>>().iter().map(Option::as_deref), None)
    }

    /// The fields of a row's record, without those of unchanged values.
    ///
    /// # Errors
    /// The column, and a message about its value.
    pub fn fields(&self, at: usize, cells: &[Datum]) -> Result<Map<String, Json>, (String, String)> {
        let table = &self.tables[at];
        let (mut fields, mut texts) = (Map::with_capacity(cells.len() + 1), Map::new());
        for (column, cell) in table.columns.iter().zip(cells).filter(|(_, cell)| **cell != Datum::Unchanged) {
            let Some(field) = &column.field else { continue };
            let value = cell.text().map_or(Ok(Json::Null), |text| column.value(text, &self.zone));
            fields.insert(field.clone(), value.map_err(|reason| (column.name.clone(), reason))?);
            if let (Conversion::Typed, Some(text)) = (&column.conversion, cell.text()) {
                texts.extend(sql_texts(field, text, column.ty, &self.zone));
            }
        }
        fields.extend((!texts.is_empty()).then(|| (spelling::MEMBER.to_owned(), Json::Object(texts))));
        for (number, reference) in table.references.iter().enumerate().filter(|(_, it)| !it.is_by_value) {
            let all = |datum: Datum| reference.cells.iter().all(|cell| cells[*cell] == datum);
            let value = match self.target_id(at, number, cells) {
                Some(id) => self.tables[reference.target].global_id(id).to_string().into(),
                None if self.is_looked_up(at, number, cells) => self.unique_key(table, reference, cells)?,
                None if all(Datum::Null) => Json::Null,
                None if all(Datum::Unchanged) => continue,
                None => {
                    let reason = "Only a part of the foreign key has values, which a relation cannot hold.";
                    return Err((table.columns[reference.cells[0]].name.clone(), reason.to_owned()));
                }
            };
            fields.insert(reference.field.clone(), value);
        }
        Ok(fields)
    }

    /// The records that a row of a link table connects; `None` if one is null.
    pub fn ends(&self, at: usize, cells: &[Datum]) -> Option<[DocumentId; 2]> {
        Some([self.target_id(at, 0, cells)?, self.target_id(at, 1, cells)?])
    }

    /// The step that links or unlinks two records.
    pub fn link(&self, at: usize, ends: [DocumentId; 2], linked: bool) -> Step {
        let table = &self.tables[at];
        let [id, other] = [0, 1].map(|end| self.tables[table.references[end].target].global_id(ends[end]).to_string());
        let field = table.references[0].field.clone();
        let action = if linked { Action::Link { id, field, other } } else { Action::Unlink { id, field, other } };
        table.step(action)
    }

    /// The record that a row's reference leads to, if it refers to a primary key and all its cells have values.
    pub(super) fn target_id(&self, at: usize, reference: usize, cells: &[Datum]) -> Option<DocumentId> {
        let reference = &self.tables[at].references[reference];
        let key = || reference.cells.iter().map(|cell| &cells[*cell]);
        let is_known = reference.key_paths.is_empty() && key().all(|cell| cell.text().is_some());
        is_known.then(|| self.key_id(&self.tables[reference.target], key()))
    }

    /// Whether a row's reference has values, which the server looks up in another key than the primary one.
    pub(super) fn is_looked_up(&self, at: usize, reference: usize, cells: &[Datum]) -> bool {
        let reference = &self.tables[at].references[reference];
        !reference.key_paths.is_empty() && reference.cells.iter().all(|cell| cells[*cell].text().is_some())
    }

    /// The key that the server looks up for such a reference.
    fn unique_key(
        &self,
        table: &TableMapping,
        reference: &Reference,
        cells: &[Datum],
    ) -> Result<Json, (String, String)> {
        let mut key = Json::Null;
        for (cell, path) in reference.cells.iter().zip(&reference.key_paths) {
            let column = &table.columns[*cell];
            let value = column.value(cells[*cell].text().unwrap_or_default(), &self.zone);
            let part = path.iter().fold(&mut key, |inner, name| &mut inner[name.as_str()]);
            *part = value.map_err(|reason| (column.name.clone(), reason))?;
        }
        Ok(key)
    }

    /// Keys that PostgreSQL considers equal produce the same id.
    fn key_id<'c>(&self, table: &TableMapping, key: impl Iterator<Item = &'c Datum>) -> DocumentId {
        let types = || table.key.iter().map(|cell| table.columns[*cell].ty);
        let canonical = |(ty, cell): (Type, &'c Datum)| match (ty, cell.text()?) {
            (Type::Bpchar, text) => Some(text.trim_end_matches(' ').into()),
            (Type::Numeric, text) => {
                Some(text.parse().map_or(text.into(), |n: Numeric| n.trimmed().to_string().into()))
            }
            (ty, text) => Some(self.stable(ty, text)),
        };
        let texts: Vec<Option<Cow<'_, str>>> = types().zip(key).map(canonical).collect();
        let is_integer = texts.len() == 1 && types().all(Type::is_integer);
        let number = texts.first().filter(|_| is_integer).and_then(|text| text.as_ref()?.parse().ok());
        ids::derive(&table.name.to_string(), texts.iter().map(Option::as_deref), number)
    }

    /// A text that does not depend on the settings of the session that wrote it.
    fn stable<'t>(&self, ty: Type, text: &'t str) -> Cow<'t, str> {
        let varies = matches!(ty.element().unwrap_or(ty), Type::TimestampTz | Type::Bytea);
        varies.then(|| convert(text, ty, &self.zone)).flatten().map_or(text.into(), |json| json.to_string().into())
    }
}

impl TableMapping {
    /// The id of one of its records.
    pub fn global_id(&self, document: DocumentId) -> GlobalId {
        GlobalId { collection: self.collection_id, document }
    }

    /// A step in its collection.
    pub fn step(&self, action: Action) -> Step {
        Step { collection: self.collection.clone(), action }
    }

    /// The fields of its references; for a link table, the first is that of the relation.
    pub fn reference_fields(&self) -> impl Iterator<Item = &String> {
        self.references.iter().filter(|reference| !reference.is_by_value).map(|reference| &reference.field)
    }

    /// Whether a field can be written only once the targets of its row are there: a reference, or a value of a foreign
    /// key by value.
    pub fn needs_targets(&self, field: &str) -> bool {
        let reads = |reference: &Reference| {
            let mut sources = reference.cells.iter().filter_map(|cell| self.columns[*cell].field.as_ref());
            reference.field == field || sources.any(|source| source == field)
        };
        self.references.iter().any(reads)
    }

    /// The fields that its rows fill.
    pub fn field_names(&self) -> impl Iterator<Item = &String> {
        self.columns.iter().filter_map(|column| column.field.as_ref()).chain(self.reference_fields())
    }
}

impl ColumnMapping {
    fn value(&self, text: &str, zone: &TimeZone) -> Result<Json, String> {
        let converted = || convert(text, self.ty, zone);
        let value = match &self.conversion {
            Conversion::Text => Some(text.into()),
            Conversion::Trimmed => {
                let trim = |json: &Json| json.as_str().map_or(Json::Null, |text| text.trim_end_matches(' ').into());
                converted()
                    .map(|json| json.as_array().map_or_else(|| trim(&json), |items| items.iter().map(trim).collect()))
            }
            Conversion::Typed => converted(),
            Conversion::Labels(names) => {
                let name = |json: &Json| {
                    json.as_str().map_or(Some(Json::Null), |label| Some(names.get(label)?.as_str().into()))
                };
                converted().and_then(|json| {
                    json.as_array().map_or_else(|| name(&json), |items| items.iter().map(name).collect())
                })
            }
        };
        value.ok_or_else(|| format!("Its field cannot hold \"{}\". A field of type String can.", excerpt(text)))
    }
}

impl Builder<'_> {
    fn table(&self, at: usize, here: &tables::Table) -> Result<TableMapping, String> {
        let (source, table) = (self.source, &self.source.tables[at]);
        let collection = self.catalog.collection(here.collection).expect("a table is of a collection");
        let references = here.foreign_keys.iter().filter_map(|key| self.reference(table, here, key).transpose());
        let mut references: Vec<Reference> = references.collect::<Result<_, _>>()?;
        let column = |(cell, column): (usize, &Column)| {
            let ty = column.ty.map_or(Type::Text, |(ty, _)| ty);
            let mut mapped = ColumnMapping { name: column.name.clone(), ty, field: None, conversion: Conversion::Text };
            if let Some(reference) = references.iter().find(|reference| reference.cells.contains(&cell)) {
                let stored = self.key_field(collection, reference, cell);
                mapped.conversion = stored.map_or(Conversion::Text, |field| self.conversion(field, ty));
            } else {
                let missing = || format!("Its table {} has no field for the column {}.", here.name, column.name);
                let field = field(collection, here, &column.name).ok_or_else(missing)?;
                (mapped.field, mapped.conversion) = (Some(field.name.clone()), self.conversion(field, ty));
            }
            Ok(mapped)
        };
        let columns = table.stored().enumerate().map(column).collect::<Result<_, String>>()?;
        let shape = match here.links {
            None if table.key.is_empty() => Shape::Keyless,
            None => Shape::Keyed,
            Some(_) if references.len() == 2 && source.is_links(at) => Shape::Links,
            Some(_) => {
                return Err(format!(
                    "Its table {} is a link table, but the source's table has other data too.",
                    here.name
                ));
            }
        };
        references.extend(here.keys_by_value.iter().filter_map(|(name, key)| self.by_value(at, here, name, key)));
        let is_leaf = |own: usize| source.tables.iter().all(|other| other.parent != Some(own));
        let partitions = (0..source.tables.len()).filter(|own| *own != at && source.root(*own) == at && is_leaf(*own));
        let sequence = |column: &Column| {
            let name =
                column.sequence.as_ref().filter(|name| source.sequences.get(*name).is_some_and(Option::is_some))?;
            let field = field(collection, here, &column.name).filter(|field| field.auto_increment.is_some())?;
            Some((field.name.clone(), format!("{}.{}", quote(&name.schema), quote(&name.name))))
        };
        let generated = table.columns.iter().filter(|column| column.is_generated);
        Ok(TableMapping {
            name: table.name.clone(),
            source: at,
            collection: collection.name.clone(),
            collection_id: collection.id,
            shape,
            sequences: table.stored().filter_map(sequence).collect(),
            columns,
            generated: generated.map(|column| column.name.clone()).collect(),
            key: table.key.iter().filter_map(|name| table.cell(name)).collect(),
            references,
            partitions: partitions.map(|own| source.tables[own].name.clone()).collect(),
        })
    }

    fn conversion(&self, field: &Field, ty: Type) -> Conversion {
        match field.kind {
            FieldKind::Enum(id) => {
                let values = self.catalog.enum_type(id).into_iter().flat_map(|declared| &declared.values);
                let labels =
                    self.enums.iter().filter(|each| each.id == id).flat_map(|each| each.labels.iter().cloned());
                Conversion::Labels(labels.zip(values.map(|value| value.name.clone())).collect())
            }
            _ if ty.element().unwrap_or(ty) == Type::Bpchar
                && matches!(field.column_type(), Some((ColumnType::Char, _))) =>
            {
                Conversion::Trimmed
            }
            FieldKind::Scalar(scalar) if field.list.is_none() && scalar.representation() == Representation::String => {
                Conversion::Text
            }
            _ => Conversion::Typed,
        }
    }

    pub(super) fn place(&self, table: usize) -> Option<usize> {
        self.pairs.iter().position(|(at, _)| *at == table)
    }
}

/// The field that stores a column's values. A `@hidden` field has no column, and is found by its derived name.
pub(super) fn field<'c>(collection: &'c Collection, here: &tables::Table, name: &str) -> Option<&'c Field> {
    let is_named = |field: &&Field| field.column_names().first().map_or(snake_case(&field.name), String::clone) == name;
    let found = match here.position(name).map(|at| &here.columns[at].start) {
        Some(Start::Field(path)) if path.len() == 1 => collection.field(path[0]),
        _ => collection.fields.iter().filter(|field| field.hidden).find(is_named),
    };
    found.filter(|field| field.relation().is_none() && field.computed.is_none())
}
