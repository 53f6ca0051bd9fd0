//! Fields that hold positions: places and vectors.

use super::{Catalog, Field, FieldKind, Scalar};

impl Field {
    /// Whether it holds a position.
    pub fn is_spatial(&self) -> bool {
        matches!(self.kind, FieldKind::Scalar(scalar) if scalar.is_spatial())
    }

    /// Whether the caller may sort by its distance.
    pub fn has_distances(&self) -> bool {
        self.is_queryable() && (self.kind == FieldKind::Scalar(Scalar::GeoPoint) || self.vector.is_some())
    }

    /// The sort key for the distances among these fields: `distance`, with underscores while a field has that name.
    pub fn distance_key(fields: &[Field]) -> String {
        let mut name = "distance".to_owned();
        while fields.iter().any(|field| field.name == name) {
            name.push('_');
        }
        name
    }
}

impl Catalog {
    /// The fields of its collections and embedded types.
    pub(crate) fn all_fields(&self) -> impl Iterator<Item = &Field> {
        let embedded = self.embedded.iter().flat_map(|each| &each.fields);
        self.collections.iter().flat_map(|each| &each.fields).chain(embedded)
    }

    /// Whether the caller may sort some list by a distance.
    pub fn has_distances(&self) -> bool {
        self.all_fields().any(Field::has_distances)
    }
}
