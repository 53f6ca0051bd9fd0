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
    /// `@convert`.
    Keys(KeyConversion),
}

/// A reference that replaces the values of its target's key, or the reverse.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct KeyConversion {
    /// The collection that has the fields.
    pub holder: CollectionId,
    /// Its `ToOne` field.
    pub reference: FieldId,
    /// Its field for each of the key's [`super::key_values`]. Empty for a reference by value, which replaces none.
    pub values: Vec<FieldId>,
    /// The collection referred to.
    pub target: CollectionId,
    /// The fields of its key in the previous catalog; empty for the id.
    pub key: Vec<FieldId>,
    /// Which side is new.
    pub direction: KeyDirection,
}

/// What a [`KeyConversion`] makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyDirection {
    /// The reference.
    ToReference,
    /// The values.
    ToValues,
}

impl Conversion {
    /// It, if it converts keys.
    pub fn of_keys(&self) -> Option<&KeyConversion> {
        if let Conversion::Keys(conversion) = self { Some(conversion) } else { None }
    }

    /// Whether it gives values to a field of a collection that is no relation.
    pub fn fills(&self, collection: CollectionId, field: &Field) -> bool {
        match self {
            Conversion::Values { owner, to, .. } => *owner == Owner::Collection(collection) && *to == field.id,
            Conversion::Keys(keys) => keys.fills(collection, field),
            Conversion::References { .. } | Conversion::Links { .. } => false,
        }
    }

    /// Whether it carries the values of an old field over to a new one.
    pub fn reads(&self, owner: Owner, field: FieldId) -> bool {
        match self {
            Conversion::Values { owner: at, from, .. } => *at == owner && *from == field,
            Conversion::Keys(keys) => owner == Owner::Collection(keys.holder) && keys.old_fields().contains(&field),
            Conversion::References { .. } | Conversion::Links { .. } => false,
        }
    }
}

impl KeyConversion {
    /// The fields that it fills.
    pub fn new_fields(&self) -> &[FieldId] {
        match self.direction {
            KeyDirection::ToReference => std::slice::from_ref(&self.reference),
            KeyDirection::ToValues => &self.values,
        }
    }

    /// The fields that it replaces.
    pub fn old_fields(&self) -> &[FieldId] {
        match self.direction {
            KeyDirection::ToReference => &self.values,
            KeyDirection::ToValues => std::slice::from_ref(&self.reference),
        }
    }

    /// Whether it fills a field of a collection, or the other side of that field's relation.
    pub fn fills(&self, collection: CollectionId, field: &Field) -> bool {
        let (holder, id) = match field.kind {
            FieldKind::OneToOne { target, field, .. } | FieldKind::OneToMany { target, field, .. } => (target, field),
            _ => (collection, field.id),
        };
        holder == self.holder && self.new_fields().contains(&id)
    }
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
    /// The collections that must stay empty, because the change can no longer be rolled back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub closed: Vec<CollectionId>,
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
        !matches!(self.default, None | Some(super::Default::Caller(_) | super::Default::Sql))
            && self.relation().is_none()
            || self.updated_at
    }

    /// Whether the records that had no value in `old` get one.
    pub fn fills_nulls_of(&self, old: &Field) -> bool {
        self.required && !old.required && self.can_be_filled()
    }
}
