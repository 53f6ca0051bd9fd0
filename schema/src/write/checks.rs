//! `@check` constraints: compiled once for each call, and evaluated for every written document.

use super::{Deferred, violation};
use crate::catalog::{Catalog, Check, Collection, Field, FieldKind, TypeId};
use crate::error::ApiErrorCollector;
use crate::filter::CompiledCheck;
use crate::input_path::InputPath;
use crate::view::Policy;
use crate::{ApiError, Code};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Cell, CollectionId, Document, DocumentBuilder, FieldId, Value, ValueRef};

/// The compiled checks of the types that a call has written.
pub(super) struct Checks {
    /// An error has the position of its check.
    has_positions: bool,
    /// The checks of whole embedded values are left out, because some of their members may be samples.
    is_for_literals: bool,
    collections: BTreeMap<CollectionId, Vec<CompiledCheck>>,
    embedded: BTreeMap<TypeId, Vec<CompiledCheck>>,
}

impl Checks {
    pub(super) fn new(deferred: &Deferred) -> Checks {
        Checks {
            has_positions: deferred.is_for_sql(),
            is_for_literals: false,
            collections: BTreeMap::new(),
            embedded: BTreeMap::new(),
        }
    }

    /// Collects the checks that a document violates: those of its collection and of its embedded values. A test of
    /// a key counts only if `targets` has the record for its reference.
    pub(super) fn evaluate(
        &mut self,
        (catalog, policy): (&Catalog, Option<&Policy>),
        collection: &Collection,
        (document, targets): (Document<'_>, &[(FieldId, Cell)]),
        path: &InputPath<'_>,
        broken: &mut ApiErrorCollector,
    ) -> Result<(), ApiError> {
        if !collection.checks.is_empty() {
            let compile = |check: &Check| CompiledCheck::compile(catalog, collection, check);
            if let Entry::Vacant(vacant) = self.collections.entry(collection.id) {
                vacant.insert(all(&collection.checks, compile)?);
            }
            let compiled = &self.collections[&collection.id];
            for (at, check) in
                collection.checks.iter().enumerate().filter(|(at, _)| !compiled[*at].holds_with(document, targets))
            {
                let placed = |failure: ApiError| if self.has_positions { failure.with("check", at) } else { failure };
                let is_closed = |field: &Field| {
                    policy.is_some_and(|policy| !policy.names(collection, field) || collection.checks_key_of(field))
                        && !mutant("violation-quotes-hidden-fields")
                };
                if collection
                    .fields
                    .iter()
                    .any(|field| is_closed(field) && violation::mentions(&check.predicate, &field.name))
                {
                    broken.take::<()>(Err(placed(path.blame(violation::check_over_hidden(check)))));
                    continue;
                }
                let held = |field: &Field| !document.field(field.id).is_null();
                broken.take::<()>(Err(placed(blamed((&collection.name, &collection.fields), check, held, path))));
            }
        }
        for field in &collection.fields {
            if let FieldKind::Embedded(id) = field.kind {
                self.evaluate_embedded(catalog, id, document.field(field.id), &path.name(&field.name), broken)?;
            }
        }
        Ok(())
    }

    /// Collects the checks that an embedded value, or a list of them, violates.
    fn evaluate_embedded(
        &mut self,
        catalog: &Catalog,
        id: TypeId,
        value: ValueRef<'_>,
        path: &InputPath<'_>,
        broken: &mut ApiErrorCollector,
    ) -> Result<(), ApiError> {
        let record = match value {
            ValueRef::Record(record) => record,
            ValueRef::List(items) => {
                return items
                    .iter()
                    .enumerate()
                    .try_for_each(|(at, item)| self.evaluate_embedded(catalog, id, item, &path.at(at), broken));
            }
            _ => return Ok(()),
        };
        let embedded = catalog.embedded(id).expect("a field's type is in the catalog");
        if !embedded.checks.is_empty() {
            if let Entry::Vacant(vacant) = self.embedded.entry(id) {
                let compile = |check: &Check| CompiledCheck::compile_embedded(catalog, embedded, check);
                vacant.insert(all(&embedded.checks, compile)?);
            }
            let compiled = &self.embedded[&id];
            for (check, _) in embedded.checks.iter().zip(compiled).filter(|(_, compiled)| !compiled.holds_in(record)) {
                if self.is_for_literals && check.field.is_none() {
                    continue;
                }
                let held = |field: &Field| !record.field(field.id).is_null();
                broken.take::<()>(Err(blamed((&embedded.name, &embedded.fields), check, held, path)));
            }
        }
        for field in &embedded.fields {
            if let FieldKind::Embedded(inner) = field.kind {
                self.evaluate_embedded(catalog, inner, record.field(field.id), &path.name(&field.name), broken)?;
            }
        }
        Ok(())
    }
}

/// The checks of single fields that these values violate, whatever else their record holds.
pub(super) fn violated_by_values(
    catalog: &Catalog,
    collection: &Collection,
    values: &[(FieldId, Value)],
    path: &InputPath<'_>,
) -> Vec<ApiError> {
    let mut violations = Vec::new();
    for check in &collection.checks {
        let Some(field) = check.field.and_then(|field| collection.field(field)) else { continue };
        let Some((_, value)) = values.iter().find(|(id, value)| *id == field.id && !value.is_null()) else { continue };
        let Ok(compiled) = CompiledCheck::compile(catalog, collection, check) else { continue };

        let mut alone = DocumentBuilder::new();
        alone.set(field.id, value.clone());
        let Ok(document) = alone.finish(catalog.version, None) else { continue };
        let is_plain = matches!(field.kind, FieldKind::Scalar(_) | FieldKind::Enum(_));
        if is_plain && !compiled.holds(Document::trusted(&document)) {
            violations.push(blamed((&collection.name, &collection.fields), check, |_| true, path));
        }
    }
    violations.extend(violated_by_members(catalog, collection, values, path));
    violations
}

/// As [`violated_by_values`], for the members of the embedded values among them.
fn violated_by_members(
    catalog: &Catalog,
    collection: &Collection,
    values: &[(FieldId, Value)],
    path: &InputPath<'_>,
) -> Vec<ApiError> {
    let mut checks =
        Checks { has_positions: false, is_for_literals: true, collections: BTreeMap::new(), embedded: BTreeMap::new() };
    let mut broken = ApiErrorCollector::default();
    for (id, value) in values {
        let Some(field) = collection.field(*id).filter(|field| !field.is_file() && !value.is_null()) else { continue };
        let FieldKind::Embedded(embedded) = field.kind else { continue };

        let mut alone = DocumentBuilder::new();
        alone.set(field.id, value.clone());
        let Ok(document) = alone.finish(catalog.version, None) else { continue };
        let stored = Document::trusted(&document).field(field.id);
        if checks.evaluate_embedded(catalog, embedded, stored, &path.name(&field.name), &mut broken).is_err() {
            return Vec::new();
        }
    }
    broken.end().err().map_or_else(Vec::new, ApiError::all)
}

fn all(
    checks: &[Check],
    compile: impl Fn(&Check) -> Result<CompiledCheck, String>,
) -> Result<Vec<CompiledCheck>, ApiError> {
    let broken = |reason| {
        let message = format!("A check of the catalog cannot be compiled: {reason}");
        ApiError::new(Code::InternalServerError, message)
    };
    checks.iter().map(|check| compile(check).map_err(broken)).collect()
}

/// Locates a check's error at its field, or at the first non-null field that it mentions: null violates no comparison.
fn blamed(
    (owner, fields): (&str, &[Field]),
    check: &Check,
    held: impl Fn(&Field) -> bool,
    path: &InputPath<'_>,
) -> ApiError {
    let is_meant = |field: &&Field| match check.field {
        Some(id) => field.id == id,
        None => violation::mentions(&check.predicate, &field.name),
    };
    let meant: Vec<&Field> = fields.iter().filter(is_meant).collect();
    let failure = violation::check(owner, &meant, check);
    match meant.iter().find(|field| held(field)).or(meant.first()) {
        Some(field) => path.name(&field.name).blame(failure),
        None => path.blame(failure),
    }
}
