//! Catalog lookups by name, id and path.

use super::{
    AbstractType, Catalog, Check, Collection, Embedded, EnumType, Field, FieldKind, Index, IndexElement, TypeId,
};
use crate::Input;
use vivarium_storage::{CollectionId, FieldId, IndexId};

impl Catalog {
    /// A collection by its GraphQL type name.
    pub fn collection_named(&self, name: &str) -> Option<&Collection> {
        self.collections.iter().find(|collection| collection.name == name)
    }
    /// A collection by id.
    pub fn collection(&self, id: CollectionId) -> Option<&Collection> {
        self.collections.binary_search_by_key(&id, |collection| collection.id).ok().map(|at| &self.collections[at])
    }
    /// The members of an interface or union, ascending by id.
    pub fn members<'a>(&'a self, abstract_type: &'a AbstractType) -> impl Iterator<Item = &'a Collection> {
        abstract_type.members.iter().map(|id| self.collection(*id).expect("a catalog resolves its own families"))
    }
    /// An embedded type by id.
    pub fn embedded(&self, id: TypeId) -> Option<&Embedded> {
        self.embedded.binary_search_by_key(&id, |embedded| embedded.id).ok().map(|at| &self.embedded[at])
    }
    /// An enum by id.
    pub fn enum_type(&self, id: TypeId) -> Option<&EnumType> {
        self.enums.binary_search_by_key(&id, |enum_type| enum_type.id).ok().map(|at| &self.enums[at])
    }
}

impl Collection {
    /// A field by name.
    pub fn field_named(&self, name: &str) -> Option<&Field> {
        self.fields.iter().find(|field| field.name == name)
    }
    /// A field by number.
    pub fn field(&self, id: FieldId) -> Option<&Field> {
        self.fields.iter().find(|field| field.id == id)
    }
    /// An index by id.
    pub fn index(&self, id: IndexId) -> Option<&Index> {
        self.indexes.iter().find(|index| index.id == id)
    }
    /// The field that a path of an index ends at.
    pub fn field_at<'a>(&'a self, catalog: &'a Catalog, path: &[FieldId]) -> Option<&'a Field> {
        fields_along(self, catalog, path).last()
    }
    /// Whether a path ends at an encrypted value, or inside one.
    pub fn is_encrypted_at(&self, catalog: &Catalog, path: &[FieldId]) -> bool {
        fields_along(self, catalog, path).any(|field| field.encrypted)
    }
    /// Whether a check tests the field at a path: one of the collection, or of an embedded type on the way. A
    /// reference by value counts too: it cannot be left out while its values are there.
    pub fn is_checked_at(&self, catalog: &Catalog, path: &[FieldId]) -> bool {
        let names = self.path_names(catalog, path);
        let test = |checks: &[Check], depth: usize| checks.iter().any(|check| tests(&check.predicate, &names[depth..]));
        test(&self.checks, 0)
            || fields_along(self, catalog, path).enumerate().any(|(at, field)| match field.kind {
                FieldKind::Embedded(id) => catalog.embedded(id).is_some_and(|embedded| test(&embedded.checks, at + 1)),
                _ => field.is_by_value(),
            })
    }
    /// An index element in its declared form: `address.city`, `preferences.theme`.
    pub fn element_name(&self, catalog: &Catalog, element: &IndexElement) -> String {
        let names = self.path_names(catalog, &element.path);
        names.into_iter().chain(element.json.iter().map(String::as_str)).collect::<Vec<_>>().join(".")
    }
    /// The field names along an index path; shorter than the path if it does not resolve.
    pub fn path_names<'a>(&'a self, catalog: &'a Catalog, path: &[FieldId]) -> Vec<&'a str> {
        fields_along(self, catalog, path).map(|field| field.name.as_str()).collect()
    }
}

impl Embedded {
    /// A field by name.
    pub fn field_named(&self, name: &str) -> Option<&Field> {
        self.fields.iter().find(|field| field.name == name)
    }
    /// A field by number.
    pub fn field(&self, id: FieldId) -> Option<&Field> {
        self.fields.iter().find(|field| field.id == id)
    }
}

fn fields_along<'a>(
    collection: &'a Collection,
    catalog: &'a Catalog,
    path: &[FieldId],
) -> impl Iterator<Item = &'a Field> {
    let mut fields = Some(&collection.fields);
    path.iter().map_while(move |id| {
        let field = fields?.iter().find(|field| field.id == *id)?;
        fields = match field.kind {
            FieldKind::Embedded(embedded) => catalog.embedded(embedded).map(|embedded| &embedded.fields),
            _ => None,
        };
        Some(field)
    })
}

/// Whether a filter has a condition on the field at the end of these names.
fn tests(filter: &Input, names: &[&str]) -> bool {
    const CONNECTIVES: [&str; 6] = ["and", "or", "not", "some", "every", "none"];
    let Some((first, rest)) = names.split_first() else { return true };
    match filter {
        Input::List(parts) => parts.iter().any(|part| tests(part, names)),
        Input::Object(members) => members.iter().any(|(name, inner)| {
            name == first && tests(inner, rest) || CONNECTIVES.contains(&name.as_str()) && tests(inner, names)
        }),
        _ => false,
    }
}
