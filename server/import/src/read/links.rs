//! A file whose rows are the links of a many-to-many relation, as other databases keep them in a table of their own.

use super::cell::normalize_name;
use serde_json::{Map, Value};
use vivarium_catalog::catalog::{Collection, Field, FieldKind, natural_key};
use vivarium_catalog::{Catalog, GlobalId};

/// One side of a many-to-many relation.
#[derive(Clone, Copy)]
pub struct LinkTable<'c> {
    /// The collection that has the field.
    pub collection: &'c Collection,
    /// The field.
    pub field: &'c Field,
    target: &'c Collection,
}

impl<'c> LinkTable<'c> {
    /// The relation that a name means: `Post.tags`, that of its `@table`, or else the only one that is called so after
    /// its types or its field, as in `PostTags`, `post_tag` and `_PostToTag`.
    pub fn named(catalog: &'c Catalog, name: &str) -> Option<LinkTable<'c>> {
        let all = LinkTable::all(catalog);
        let is_exact = |table: &&LinkTable<'c>| {
            let declared = table.field.column.as_ref().and_then(|column| column.link_table.as_deref());
            table.name() == name || declared == Some(name)
        };
        let wanted = normalize_name(name);
        let mut alike = all.iter().filter(|table| table.spellings().contains(&wanted));
        let found = all.iter().find(is_exact).or_else(|| {
            let first = alike.next()?;
            alike.all(|other| other.is_inverse_of(first)).then_some(first)
        })?;
        // The side that names the columns knows which end each of them is.
        let has_columns = |other: &&LinkTable<'c>| other.is_inverse_of(found) && !other.field.column_names().is_empty();
        Some(*all.iter().find(has_columns).unwrap_or(found))
    }

    /// `Post.tags`.
    pub fn name(&self) -> String {
        format!("{}.{}", self.collection.name, self.field.name)
    }

    /// The name and the collection of this end, and of the other.
    pub(super) fn ends(&self) -> [(&'c str, &'c Collection); 2] {
        let far = if self.target.id == self.collection.id { &self.field.name } else { &self.target.singular };
        [(&self.collection.singular, self.collection), (far, self.target)]
    }

    /// A row as a record of the collection: the key of this end, and the other end in the field.
    ///
    /// # Errors
    /// When the row lacks an end.
    pub fn record(&self, catalog: &Catalog, mut row: Map<String, Value>) -> Result<Map<String, Value>, String> {
        let [near, far] = self.ends().map(|(name, _)| {
            let is_empty =
                |end: &Value| end.is_null() || end.as_object().is_some_and(|key| key.values().all(Value::is_null));
            let end = row.shift_remove(name).filter(|end| !is_empty(end));
            end.ok_or_else(|| format!("A link has two ends, and this line does not specify {name}."))
        });
        let mut record = Map::new();
        match near? {
            Value::Object(key) => {
                for (name, value) in key {
                    match value {
                        Value::Object(parts) => record.extend(parts),
                        value => drop(record.insert(name, value)),
                    }
                }
            }
            bare => {
                let is_id = bare.as_str().and_then(GlobalId::parse).is_some();
                let key = natural_key(catalog, self.collection).filter(|_| !is_id);
                record.insert(key.map_or("id", |field| &field.name).to_owned(), bare);
            }
        }
        record.insert(self.field.name.clone(), Value::Array(vec![far?]));
        Ok(record)
    }

    /// Each side of each many-to-many relation.
    pub fn all(catalog: &'c Catalog) -> Vec<LinkTable<'c>> {
        let mut all = Vec::new();
        for collection in &catalog.collections {
            for field in &collection.fields {
                let FieldKind::ManyToMany { target, .. } = field.kind else { continue };
                all.extend(catalog.collection(target).map(|target| LinkTable { collection, field, target }));
            }
        }
        all
    }

    fn is_inverse_of(&self, other: &LinkTable<'_>) -> bool {
        self.field.relation() == Some((other.collection.id, Some(other.field.id)))
    }

    fn spellings(&self) -> Vec<String> {
        let (near, far) = (self.collection, self.target);
        let mut spellings = vec![format!("{}To{}", near.name, far.name)];
        for first in [&near.name, &near.plural] {
            spellings.extend([&self.field.name, &far.name, &far.plural].map(|second| format!("{first}{second}")));
        }
        spellings.iter().map(|spelling| normalize_name(spelling)).collect()
    }
}
