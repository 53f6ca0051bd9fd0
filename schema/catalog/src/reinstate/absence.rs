//! Finds the relations that rules test for missing records. Data that comes back without those records gains readers.

use super::{Object, Selection, counterpart_of};
use crate::Input;
use crate::catalog::{AccessOperation, Catalog, Collection, Field, FieldKind, Owner};
use vivarium_storage::FieldId;

/// A relation for which the filter of a rule may hold because related records are absent.
pub struct AbsenceTest<'c> {
    /// The collection of the rule.
    pub ruled: &'c Collection,
    /// The field of the rule, if it is not the collection's own.
    pub ruled_field: Option<&'c Field>,
    /// Whether the rule allows reads.
    pub is_for_reads: bool,
    /// The way from the rule to the relation.
    pub place: Place<'c>,
    /// The relation.
    pub field: &'c Field,
    /// The collection of the related records.
    pub target: &'c Collection,
}

/// A part of a filter.
#[derive(Clone)]
pub struct Place<'c> {
    /// The collection whose records it filters.
    pub holder: &'c Collection,
    /// From such a record, through embedded values.
    pub path: Vec<FieldId>,
    /// How the filter has come to that collection.
    pub reach: Reach,
}

/// The part that the records of a collection have in a rule.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Reach {
    /// They are those of the rule.
    Own,
    /// They are related ones, and may give access.
    Granting,
    /// They are related ones, whose absence is tested too.
    Denying,
}

/// All such tests in the rules of a catalog.
pub fn absence_tests(catalog: &Catalog) -> Vec<AbsenceTest<'_>> {
    let mut tests = Vec::new();
    for ruled in &catalog.collections {
        let of_fields = ruled.fields.iter().flat_map(|field| field.rules.iter().map(move |rule| (Some(field), rule)));
        for (ruled_field, rule) in ruled.rules.iter().map(|rule| (None, rule)).chain(of_fields) {
            let Some(filter) = &rule.filter else { continue };
            let is_for_reads = rule.operations.contains(&AccessOperation::Read);
            let mut search = Search { catalog, found: Vec::new() };
            let start = Place { holder: ruled, path: Vec::new(), reach: Reach::Own };
            search.visit(&start, &ruled.fields, filter, Sense::Positive);
            for (place, field, target) in search.found {
                tests.push(AbsenceTest { ruled, ruled_field, is_for_reads, place, field, target });
            }
        }
    }
    tests
}

impl AbsenceTest<'_> {
    /// "Doc.bans".
    pub fn coordinate(&self, catalog: &Catalog) -> String {
        let Place { holder, path, .. } = &self.place;
        format!("{}.{}", holder.name, holder.path_names(catalog, path).join("."))
    }

    /// Whether its rule, of the earlier catalog, is declared again.
    pub fn is_declared_by(&self, selection: &Selection) -> bool {
        selection.dropped_collections.contains(&self.ruled.id)
            || self.ruled_field.is_some_and(|field| selection.declares((Owner::Collection(self.ruled.id), field.id)))
    }

    /// Whether the loss of records or values that has this name in `today` takes related records away.
    pub fn depends_on(&self, coordinate: &str, then: &Catalog, today: &Catalog) -> bool {
        let inverse = self.field.relation().and_then(|(_, inverse)| inverse);
        let sides = [(self.place.holder.id, self.place.path.first().copied()), (self.target.id, inverse)];
        let is_side = sides.into_iter().any(|(owner, field)| {
            let side = field.and_then(|field| counterpart_of(then, (Owner::Collection(owner), field), today));
            side.is_some_and(|(object, field)| coordinate.split('.').take(2).eq([object.name, field.name.as_str()]))
        });
        is_side || today.collection(self.target.id).is_some_and(|target| target.name == coordinate)
    }
}

/// Whether a filter stands under a negation.
#[derive(Clone, Copy, PartialEq)]
enum Sense {
    Positive,
    Negative,
}

struct Search<'c> {
    catalog: &'c Catalog,
    found: Vec<(Place<'c>, &'c Field, &'c Collection)>,
}

impl<'c> Search<'c> {
    fn visit(&mut self, place: &Place<'c>, fields: &'c [Field], filter: &Input, sense: Sense) {
        match filter {
            Input::List(parts) => parts.iter().for_each(|part| self.visit(place, fields, part, sense)),
            Input::Object(members) => {
                for (name, part) in members {
                    match fields.iter().find(|field| field.name == *name) {
                        Some(field) => self.visit_field(place, field, part, sense),
                        None => self.visit(place, fields, part, if name == "not" { Sense::Negative } else { sense }),
                    }
                }
            }
            _ => {}
        }
    }

    fn visit_field(&mut self, place: &Place<'c>, field: &'c Field, filter: &Input, sense: Sense) {
        let (catalog, sense) = (self.catalog, if is_negation(filter) { Sense::Negative } else { sense });
        let place = Place { path: [place.path.as_slice(), &[field.id]].concat(), ..*place };
        if let Some(target) = field.relation().and_then(|(target, _)| catalog.collection(target)) {
            let reach = if sense == Sense::Negative { Reach::Denying } else { Reach::Granting };
            if sense == Sense::Negative {
                self.found.push((place, field, target));
            }
            self.visit(&Place { holder: target, path: Vec::new(), reach }, &target.fields, filter, sense);
        } else if let FieldKind::Embedded(id) = field.kind
            && let Some(inner) = Object::of(catalog, Owner::Embedded(id))
        {
            self.visit(&place, inner.fields, filter, sense);
        }
    }
}

/// Whether the filter of a relation may hold for fewer related records.
fn is_negation(filter: &Input) -> bool {
    match filter {
        Input::List(parts) => parts.iter().any(is_negation),
        Input::Object(members) => members.iter().any(|(name, part)| match name.as_str() {
            "none" | "every" | "count" | "isNull" | "not" => true,
            "and" | "or" => is_negation(part),
            _ => false,
        }),
        _ => false,
    }
}
