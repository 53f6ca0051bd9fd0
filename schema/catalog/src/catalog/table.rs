//! `@table`, `@column` and `@sql`, as the catalog stores them: how SQL and REST name what the schema declares.
//!
//! They change no stored record, so they need no feature level. An older member that rewrites the catalog drops them,
//! and [`crate::sdl::with_sql_names`] reads them from the SDL again.

use super::{Collection, Field, Index, Scalar};
use serde::{Deserialize, Serialize};
use vivarium_storage::FieldId;

/// `@table` on a collection.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableMapping {
    /// Overrides the default name, the plural in snake case.
    pub name: Option<String>,
    /// The fields of the primary key in place of `id`. Empty for a table without one.
    pub key: Option<Vec<FieldId>>,
}

/// `@column` on a field, and `@table` on one that links many to many.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ColumnMapping {
    /// Overrides the derived names: one for a value, one for each part of a reference's key, and for links this end's
    /// and the other's.
    pub names: Vec<String>,
    /// Overrides the scalar's default SQL type.
    pub column_type: Option<ColumnType>,
    /// An SQL expression for an `INSERT` that omits the column.
    pub default: Option<String>,
    /// The unique fields of the target whose values a reference shows, in place of its primary key.
    pub references: Vec<FieldId>,
    /// The name of the table of links.
    pub link_table: Option<String>,
}

/// An SQL type that shares its scalar with a more usual one. Catalogs contain the variant names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "named after the SQL types")]
pub enum ColumnType {
    SmallInt,
    Real,
    Timestamp,
    Time,
    Json,
}

impl ColumnType {
    /// Every type, with its name in `@column(type:)` and the scalar that holds its values.
    pub const ALL: [(ColumnType, &str, Scalar); 5] = [
        (ColumnType::SmallInt, "smallint", Scalar::Int),
        (ColumnType::Real, "real", Scalar::Float),
        (ColumnType::Timestamp, "timestamp", Scalar::DateTime),
        (ColumnType::Time, "time", Scalar::String),
        (ColumnType::Json, "json", Scalar::Json),
    ];
}

impl Collection {
    /// The fields of `@table(key:)`; `None` where `id` is the key.
    pub fn table_key(&self) -> Option<&[FieldId]> {
        self.table.as_ref()?.key.as_deref()
    }

    /// The declared unique index over exactly these fields, in any order.
    pub fn unique_index(&self, fields: &[FieldId]) -> Option<&Index> {
        let covers = |index: &Index, field: &FieldId| index.elements.iter().any(|element| element.path == [*field]);
        let declared = self.indexes.iter().filter(|index| index.unique && !index.relation);
        declared
            .filter(|index| index.elements.len() == fields.len())
            .find(|index| fields.iter().all(|field| covers(index, field)))
    }
}

impl Field {
    /// The names of `@column(name:)`.
    pub fn column_names(&self) -> &[String] {
        self.column.as_ref().map_or(&[], |column| &column.names)
    }
}
