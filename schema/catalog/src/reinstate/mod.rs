//! Relates an earlier catalog of a database to today's, so that its collections and fields can be brought back.
//!
//! Both catalogs have one lineage: an ID that both have means the same thing in both.

mod absence;
mod exposure;
mod selection;
mod transfer;

pub use absence::{AbsenceTest, Place, Reach, absence_tests};
pub use exposure::exposures;
pub use selection::Selection;
pub use transfer::{Merged, Transfer, merge};

use crate::catalog::{Catalog, Field, Owner};
use std::mem::discriminant;
use vivarium_storage::FieldId;

/// A field of the earlier catalog.
pub type FieldKey = (Owner, FieldId);

/// A type that has fields.
#[derive(Clone, Copy)]
pub struct Object<'c> {
    /// Its ID.
    pub owner: Owner,
    /// Its GraphQL name.
    pub name: &'c str,
    /// Its fields.
    pub fields: &'c [Field],
}

impl<'c> Object<'c> {
    /// The collections and embedded types of a catalog.
    pub fn all(catalog: &'c Catalog) -> Vec<Object<'c>> {
        let collections = catalog.collections.iter().map(|each| Owner::Collection(each.id));
        let embedded = catalog.embedded.iter().map(|each| Owner::Embedded(each.id));
        collections.chain(embedded).filter_map(|owner| Object::of(catalog, owner)).collect()
    }

    /// One of them.
    pub fn of(catalog: &'c Catalog, owner: Owner) -> Option<Object<'c>> {
        match owner {
            Owner::Collection(id) => {
                catalog.collection(id).map(|each| Object { owner, name: &each.name, fields: &each.fields })
            }
            Owner::Embedded(id) => {
                catalog.embedded(id).map(|each| Object { owner, name: &each.name, fields: &each.fields })
            }
        }
    }

    /// A field by number.
    pub fn field(self, id: FieldId) -> Option<&'c Field> {
        self.fields.iter().find(|field| field.id == id)
    }

    /// "Post.title".
    pub fn coordinate(self, field: &Field) -> String {
        format!("{}.{}", self.name, field.name)
    }

    /// The field of a later type that has the place of `old`: the same one, or a newer one with its name.
    pub fn successor<'t>(self, old: &Field, later: Object<'t>) -> Option<&'t Field> {
        let is_same_type = self.owner == later.owner;
        let is_namesake = |new: &&Field| new.name == old.name && !(is_same_type && self.field(new.id).is_some());
        later.field(old.id).filter(|_| is_same_type).or_else(|| later.fields.iter().find(is_namesake))
    }

    /// The [`Object::successor`], if it can take the values or the relation of `old`.
    pub fn counterpart<'t>(self, old: &Field, later: Object<'t>) -> Option<&'t Field> {
        self.successor(old, later).filter(|new| match (old.relation(), new.relation()) {
            (None, None) => true,
            (Some((then, _)), Some((today, _))) => then == today && discriminant(&old.kind) == discriminant(&new.kind),
            _ => false,
        })
    }
}

/// A field of a catalog that has it, with its type.
pub fn field_of(catalog: &Catalog, (owner, id): FieldKey) -> Option<(Object<'_>, &Field)> {
    let object = Object::of(catalog, owner)?;
    Some((object, object.field(id)?))
}

/// The [`Object::counterpart`] of an earlier field in a later catalog, with its type.
pub fn counterpart_of<'t>(then: &Catalog, key: FieldKey, later: &'t Catalog) -> Option<(Object<'t>, &'t Field)> {
    let ((object, old), new) = (field_of(then, key)?, Object::of(later, key.0)?);
    Some((new, object.counterpart(old, new)?))
}
