//! Conversions of stored data from one schema to the next.
//!
//! `sdl::declare` derives them; a schema change applies them to existing records and concurrent writes. An applied
//! catalog has none.

use super::{Catalog, Field, FieldKind, TypeId};
use serde::{Deserialize, Serialize};
use vivarium_storage::{CollectionId, FieldId, IndexId};

/// Data that changes its stored form. The new form has its own ID, so that both can coexist.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Conversion {
    /// A field's values.
    Values {
        /// The type that has both fields.
        owner: Owner,
        /// The old field.
        from: FieldId,
        /// The new field.
        to: FieldId,
    },
    /// References that a collection's records will store.
    References {
        /// The collection that holds them.
        holder: CollectionId,
        /// Its `ToOne` field.
        field: FieldId,
        /// The source pairs, with the holder as the near end.
        from: Vec<Pairs>,
    },
    /// Links.
    Links {
        /// The collection whose records `links` is keyed by.
        near: CollectionId,
        /// The collection at the other end.
        far: CollectionId,
        /// Entries keyed by the near end.
        links: IndexId,
        /// Entries keyed by the far end.
        inverse_links: IndexId,
        /// The source pairs.
        from: Vec<Pairs>,
    },
}

/// A type with fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Owner {
    /// Its records are documents.
    Collection(CollectionId),
    /// Its records are values.
    Embedded(TypeId),
}

/// Index entries that record which records were related: `[index][one][other]`, or `[index][one]` with the other as
/// value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pairs {
    /// An index over references, or one side of links.
    pub index: IndexId,
    /// The second form: the other end is the value.
    pub unique: bool,
    /// Set if the entries are keyed by the far end, because the near end stored the references in this field.
    pub held: Option<FieldId>,
}

/// The target of a running schema change, attached to the catalog being served.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PendingCatalog {
    /// The next catalog, with its conversions.
    pub target: Catalog,
    /// Values that do not fit become null.
    pub lossy: bool,
}

impl Catalog {
    /// The old field that `field` is converted from, if any.
    pub fn converted_from(&self, owner: Owner, field: FieldId) -> Option<FieldId> {
        self.conversions.iter().find_map(|conversion| match conversion {
            Conversion::Values { owner: at, from, to } if *at == owner && *to == field => Some(*from),
            _ => None,
        })
    }
}

impl Field {
    /// Whether it stores its values as `old` did, so that a conversion from `old` copies them.
    pub fn has_storage_of(&self, old: &Field) -> bool {
        let is_same_kind = match (old.kind, self.kind) {
            (FieldKind::Scalar(old), FieldKind::Scalar(new)) => old.widens_to(new),
            (FieldKind::Enum(old), FieldKind::Enum(new)) | (FieldKind::Embedded(old), FieldKind::Embedded(new)) => {
                old == new
            }
            _ => false,
        };
        is_same_kind && old.list.is_some() == self.list.is_some() && old.computed.is_none()
    }

    /// Whether a backfill has a value for the records that lack one.
    pub fn can_be_filled(&self) -> bool {
        self.default.is_some() && !self.defaults_to_caller() || self.updated_at
    }

    /// Whether the records that had no value in `old` get one.
    pub fn fills_nulls_of(&self, old: &Field) -> bool {
        self.required && !old.required && self.can_be_filled()
    }
}
