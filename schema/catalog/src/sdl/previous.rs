//! Finds a document's types and fields in the previous catalog, by name or by `@rename` source.

use super::directive::Directives;
use super::shape::{FieldAt, ObjectAt, Shapes};
use crate::catalog::{Catalog, Collection, Field, FieldKind};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, FieldId};

/// The previous catalog, if there is one.
#[derive(Clone, Copy)]
pub(super) struct PreviousCatalog<'p>(pub(super) Option<&'p Catalog>);

impl<'p> PreviousCatalog<'p> {
    /// The previous version of a collection.
    pub(super) fn collection(self, shapes: &Shapes<'_>, at: ObjectAt) -> Option<&'p Collection> {
        let previous = self.0.filter(|_| shapes.objects[at].collection.is_some())?;
        carried(shapes.objects[at].name, &shapes.objects[at].object.uses, |name| previous.collection_named(name))
    }

    /// The previous version of a relation field, if its target is unchanged.
    pub(super) fn relation(self, shapes: &Shapes<'_>, at: FieldAt) -> Option<(&'p Collection, &'p Field)> {
        let super::shape::Shape::Record(target) = shapes.field(at).kind else { return None };
        let owner = self.collection(shapes, at.0)?;
        let field = carried(shapes.field(at).name, shapes.field(at).uses, |name| owner.field_named(name))?;
        let (led_to, _) = field.relation()?;
        (self.collection(shapes, target)?.id == led_to).then_some((owner, field))
    }

    /// The IDs under which a field stored references, if it did. They order fields independently of declaration order.
    pub(super) fn reference(self, shapes: &Shapes<'_>, at: FieldAt) -> Option<(CollectionId, FieldId)> {
        let (owner, field) = self.relation(shapes, at)?;
        matches!(field.kind, FieldKind::ToOne { .. }).then_some((owner.id, field.id))
    }
}

/// Looks up the name that something was renamed from, or else its own. No text has both, so where the previous catalog
/// does, the directive is new, and the namesake is removed.
pub(super) fn carried<T>(name: &str, uses: &Directives<'_>, find: impl Fn(&str) -> Option<T>) -> Option<T> {
    let renamed = uses.renamed_from().and_then(&find);
    if mutant("rename-yields-to-a-namesake") { find(name).or(renamed) } else { renamed.or_else(|| find(name)) }
}
