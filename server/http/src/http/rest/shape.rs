//! The caller's view of a catalog, shared by request translation and the OpenAPI document.
//!
//! A role's catalog still contains inaccessible fields. Code that walks it must filter them as `schema::api` does.

use vivarium_schema::Catalog;
use vivarium_schema::catalog::{Collection, Embedded, Field, FieldKind};

/// The shape of one value of a field.
#[derive(Clone, Copy)]
pub enum Shape<'a> {
    /// A scalar or an enum.
    Plain,
    Embedded(&'a Embedded),
    Record(&'a Collection),
}

/// The operations that a collection offers to the caller.
#[derive(Clone, Copy)]
pub struct Offers {
    pub get: bool,
    pub list: bool,
    pub create: bool,
    pub update: bool,
    pub delete: bool,
}

impl<'a> Shape<'a> {
    /// The shape of a field. A reference to a collection that is closed to the caller is plain: an id.
    pub fn of(catalog: &'a Catalog, field: &Field) -> Shape<'a> {
        match (field.kind, field.relation()) {
            (FieldKind::Embedded(id), _) => Shape::Embedded(catalog.embedded(id).expect("a catalog has its own types")),
            (_, Some((target, _))) => catalog.collection(target).map_or(Shape::Plain, Shape::Record),
            (_, None) => Shape::Plain,
        }
    }
}

impl Offers {
    pub fn of(collection: &Collection) -> Offers {
        let operations = collection.operations;
        Offers {
            get: operations.get,
            list: operations.list,
            create: operations.create,
            update: operations.update && collection.fields.iter().any(Field::is_updated),
            delete: operations.delete,
        }
    }

    /// Whether writes return records.
    pub fn reads(self) -> bool {
        self.get || self.list
    }

    pub fn any(self) -> bool {
        self.reads() || self.create || self.update || self.delete
    }
}

/// The fields of a collection, derived ones included. REST has no interfaces and unions.
pub fn served_fields(collection: &Collection) -> impl Iterator<Item = &Field> + Clone {
    collection.all_fields().filter(|field| field.abstract_type().is_none())
}

/// The relations that have a path below a record, each with the collection that it leads to.
pub fn listed_relations<'a>(
    catalog: &'a Catalog,
    collection: &'a Collection,
) -> impl Iterator<Item = (&'a Field, &'a Collection)> {
    let is_listed = |field: &&Field| collection.operations.get && field.is_to_many() && !field.hidden;
    served_fields(collection)
        .filter(is_listed)
        .filter_map(|field| Some((field, catalog.collection(field.relation()?.0)?)))
}

/// Whether the caller reads the field and the server may set it, so that `PUT` ignores it where it cannot be written.
pub fn is_server_set(field: &Field) -> bool {
    !field.hidden && (field.read_only || !field.is_written() || field.auto_increment.is_some())
}
