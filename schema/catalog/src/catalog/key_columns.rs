//! How the columns of a foreign key map to a relation. The SQL port, the import of a dump, the schema converters and
//! the file reader share these rules.
//!
//! One reference replaces the columns if [`KeyLayout::obstacle`] finds nothing. Otherwise they keep their fields, and
//! the foreign key is enforced by value.

use super::{Catalog, Field};

/// The columns of a new foreign key, and what their table already declares.
pub struct KeyLayout<'t> {
    /// In the order in which a reference would hold them.
    pub columns: &'t [String],
    /// Whether each of them is `NOT NULL`.
    pub required: Vec<bool>,
    /// Whether one of them has a default.
    pub has_default: bool,
    /// The columns of each reference of the table.
    pub references: Vec<&'t [String]>,
    /// The columns of each key and index of the table.
    pub indexes: Vec<&'t [String]>,
}

/// One column of a reference.
pub struct KeyColumn<'c> {
    /// The path of its value in the key that identifies the target, such as `tenant_code.tenant`. If a part of that key
    /// is a reference, the path continues with the key of that reference's target.
    pub path: Vec<String>,
    /// The field that stores the value.
    pub field: &'c Field,
}

impl KeyLayout<'_> {
    /// What prevents one reference from holding the columns, as a phrase that follows "a foreign key over".
    pub fn obstacle(&self) -> Option<&'static str> {
        let overlaps = |others: &[String]| others.iter().any(|column| self.columns.contains(column));
        let is_whole = |others: &[String]| others.windows(self.columns.len()).any(|window| window == self.columns);

        if self.references.iter().any(|other| overlaps(other)) {
            Some("a column of another foreign key")
        } else if self.indexes.iter().any(|index| overlaps(index) && !is_whole(index)) {
            Some("columns that a key or an index covers only partly")
        } else if self.columns.len() > 1 && self.has_default {
            Some("several columns of which one has a default")
        } else if self.required.contains(&true) && self.required.contains(&false) {
            Some("columns that are NOT NULL only in part")
        } else {
            None
        }
    }
}

/// Whether a foreign key shares a column with a narrower one of its table. Declare the narrower one first, so that it
/// becomes the reference.
pub fn yields_to_narrower<'t>(columns: &[String], mut all: impl Iterator<Item = &'t [String]>) -> bool {
    all.any(|other| other.len() < columns.len() && other.iter().any(|column| columns.contains(column)))
}

impl Field {
    /// The columns of a reference, in the order of its `@column(name:)`. Returns `None` if the field is no reference, or
    /// if one of its columns holds a record's id.
    pub fn key_columns<'c>(&'c self, catalog: &'c Catalog) -> Option<Vec<KeyColumn<'c>>> {
        let (target, _) = self.relation()?;
        let target = catalog.collection(target)?;
        let key = self.referenced_key(catalog);
        let key_name = target.key_field(catalog, target.unique_index(key)?);

        let mut columns = Vec::with_capacity(key.len());
        for id in key {
            let part = target.field(*id)?;
            let mut path = vec![key_name.clone()];
            path.extend((key.len() > 1).then(|| part.name.clone()));
            if part.relation().is_none() {
                columns.push(KeyColumn { path, field: part });
                continue;
            }

            // The schema's checks bound the recursion.
            for inner in part.key_columns(catalog)? {
                columns.push(KeyColumn { path: [path.clone(), inner.path].concat(), field: inner.field });
            }
        }
        Some(columns)
    }
}
