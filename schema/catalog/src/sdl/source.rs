//! Refuses a `@rename` or a `@convert` whose source is in the previous catalog, and whose data it would leave behind.
//!
//! Without its source, neither has anything to do: both may stay in the text, which may also be a database's first.

use super::directive::Directives;
use super::ids::Ids;
use super::outline::Outline;
use super::report::Report;
use super::shape::{FieldAt, Shapes};
use crate::catalog::{Catalog, Conversion, Field, Owner};
use crate::reinstate::Object;

/// Checks all types and fields of `catalog`, which has no other errors.
pub(super) fn check(
    catalog: &Catalog,
    (shapes, ids): (&Shapes<'_>, &Ids),
    previous: &Catalog,
    report: &mut Report<'_>,
) {
    for each in shapes.enums {
        check_type(previous, (each.definition.name.as_str(), "an enum"), &each.uses, report);
    }
    for (at, shape) in shapes.objects.iter().enumerate() {
        let (owner, kind) = match shape.collection {
            Some(_) => (Owner::Collection(ids.collection(at)), "a collection"),
            None => (Owner::Embedded(ids.objects[at].id), "an embedded type"),
        };
        check_type(previous, (shape.name.as_str(), kind), &shape.object.uses, report);
        let Some((before, after)) = Object::of(previous, owner).zip(Object::of(catalog, owner)) else { continue };
        for (place, field) in after.fields.iter().enumerate() {
            let change = FieldChange { catalog, before, field };
            change.check_rename(shapes, (at, place), report);
            change.check_convert(previous, shapes, (at, place), report);
        }
    }
}

fn check_type(previous: &Catalog, (name, kind): (&str, &str), uses: &Directives<'_>, report: &mut Report<'_>) {
    let Some(from) = uses.renamed_from() else { return };
    let kinds = [
        (previous.collection_named(from).is_some(), "a collection"),
        (previous.embedded.iter().any(|each| each.name == from), "an embedded type"),
        (previous.enums.iter().any(|each| each.name == from), "an enum"),
    ];
    if let Some((_, was)) = kinds.into_iter().find(|(exists, was)| *exists && *was != kind) {
        let message = format!("{from} is {was}, and {name} is {kind}, which cannot keep its data: remove @rename.");
        report.add(uses.one("rename").and_then(|rename| rename.place("from")), "rename", message);
    }
}

/// A field of the next catalog, and its type in the previous one.
struct FieldChange<'c> {
    catalog: &'c Catalog,
    before: Object<'c>,
    field: &'c Field,
}

impl<'c> FieldChange<'c> {
    fn check_rename(&self, shapes: &Shapes<'_>, at: FieldAt, report: &mut Report<'_>) {
        let (uses, field) = (shapes.field(at).uses, self.field);
        let Some(old) = uses.renamed_from().and_then(|from| self.old_field(from)) else { return };
        let is_converted = self.catalog.converted_from(self.before.owner, field.id) == Some(old.id);
        if old.id == field.id || is_converted || self.converts_key() {
            return;
        }
        let target = |field: &Field| field.relation().map(|(target, _)| target);
        let is_rebuilt =
            target(old).is_some() && target(old) == target(field) || old.computed.is_some() && field.computed.is_some();
        let (coordinate, from, name) = (shapes.coordinate(at), &old.name, &field.name);
        let message = match self.old_field(name) {
            None if is_rebuilt => return,
            Some(_) if is_rebuilt => format!(
                "{coordinate} cannot replace the old {name} and change the form of {from} in one step: rename it \
                 first, and change it afterwards."
            ),
            _ => format!(
                "{coordinate} cannot keep the data of {from}: remove @rename. Between a key and a reference, use \
                 @convert."
            ),
        };
        report.add(uses.one("rename").and_then(|rename| rename.place("from")), "rename", message);
    }

    fn check_convert(&self, previous: &Catalog, shapes: &Shapes<'_>, at: FieldAt, report: &mut Report<'_>) {
        let Some(convert) = shapes.field(at).uses.one("convert") else { return };
        let names = convert.texts("from").unwrap_or_default();
        let mut sources = names.iter().filter_map(|(name, _)| self.old_field(name));
        if !sources.any(|old| old.id != self.field.id) || self.converts_key() || self.had_convert(previous) {
            return;
        }
        let message = format!(
            "{} cannot be converted: it must be a new field of a collection, and the same change must remove all the \
             fields that @convert names.",
            shapes.coordinate(at)
        );
        report.add(convert.place("from"), "convert", message);
    }

    fn old_field(&self, name: &str) -> Option<&'c Field> {
        self.before.fields.iter().find(|old| old.name == name)
    }

    fn converts_key(&self) -> bool {
        let Owner::Collection(holder) = self.before.owner else { return false };
        self.catalog.conversions.iter().filter_map(Conversion::of_keys).any(|keys| keys.fills(holder, self.field))
    }

    /// Whether the directive is left from an earlier change, after which its source was declared again.
    fn had_convert(&self, previous: &Catalog) -> bool {
        let Ok(outline) = Outline::parse(&previous.sdl) else { return false };
        let types = outline.definitions.iter().filter(|item| item.name == self.before.name);
        let names = [Some(self.field), self.before.field(self.field.id)].map(|field| field.map(|it| &it.name));
        let mut members = types.flat_map(|item| &item.members);
        members.any(|member| names.contains(&Some(&member.name)) && member.directive("convert").is_some())
    }
}
