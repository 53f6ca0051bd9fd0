//! The errors that the input of a write has whatever the records are. The writer's own coercer finds them.
//!
//! Invariant: nothing is read or written.

use super::Origin;
use super::checks;
use super::coerce::{Coercer, Draft};
use super::edit::{Changes, Edit};
use super::relation::{Action, Nested, One};
use super::upsert::Upsert;
use crate::catalog::{Catalog, Collection};
use crate::input_path::InputPath;
use crate::{ApiError, Input, PathItem};
use vivarium_storage::runtime::Runtime;
use vivarium_storage::{DatabaseId, FieldId};

/// Collects the errors of inputs, and of the writes that are nested in them.
pub(crate) struct InputErrors<'a> {
    coercer: Coercer<'a>,
    /// Each error has an `inputPath`.
    pub(crate) found: Vec<ApiError>,
}

impl<'a> InputErrors<'a> {
    /// For a caller without values of its own, so a field that defaults to one of those may be reported as missing.
    pub(crate) fn new(catalog: &'a Catalog, database: DatabaseId, runtime: &'a Runtime) -> InputErrors<'a> {
        let coercer = Coercer {
            is_for_function: false,
            catalog,
            database,
            now_micros: 0,
            runtime,
            origin: Origin::Application,
            caller: None,
            supplied: &[],
            depth: 0,
            may_delete: true,
        };
        InputErrors { coercer, found: Vec::new() }
    }

    /// Adds those of a new record, whose input is at `path`.
    pub(crate) fn create(&mut self, collection: &Collection, input: &Input, path: &[PathItem]) {
        match self.coercer.create(collection, input, &InputPath::Root(path), None) {
            Ok(draft) => self.draft(collection, &draft, path),
            Err(error) => self.found.extend(error.all()),
        }
    }

    /// Adds those of an update.
    pub(crate) fn update(&mut self, collection: &Collection, edit: &Edit<'_>) {
        match Changes::read(self.coercer, collection, edit) {
            Ok(Some(changes)) => self.draft(collection, &changes.draft, &[PathItem::Name(edit.argument.to_owned())]),
            Ok(None) => {}
            Err(error) => self.found.extend(error.all()),
        }
    }

    fn draft(&mut self, collection: &Collection, draft: &Draft, path: &[PathItem]) {
        let catalog = self.coercer.catalog;
        self.found.extend(draft.errors.iter().flat_map(|errors| errors.clone().all()));
        self.found.extend(checks::violated_by_values(catalog, collection, &draft.values, &InputPath::Root(path)));

        let target_of = |field: FieldId| {
            let relation = collection.field(field).and_then(|field| field.relation());
            relation.and_then(|(target, _)| catalog.collection(target)).expect("a relation leads to a collection")
        };
        for (field, nested) in &draft.creates {
            self.nested(target_of(*field), nested);
        }
        for (field, upsert) in &draft.upserts {
            self.upsert(target_of(*field), upsert);
        }
        for change in &draft.changes {
            self.action(target_of(change.field), &change.action);
        }
    }

    fn action(&mut self, target: &Collection, action: &Action) {
        match action {
            Action::One(One::Create(nested)) => self.nested(target, nested),
            Action::One(One::Upsert(upsert)) => self.upsert(target, upsert),
            Action::One(One::Update(changes)) => self.changes(target, changes),
            Action::One(One::To(_) | One::Nothing | One::Delete) => {}
            Action::Many(many) => {
                many.create.iter().for_each(|nested| self.nested(target, nested));
                many.upsert.iter().for_each(|upsert| self.upsert(target, upsert));
                many.update.iter().for_each(|(_, changes)| self.changes(target, changes));
            }
        }
    }

    fn upsert(&mut self, target: &Collection, upsert: &Upsert) {
        self.nested(target, &upsert.create);
        upsert.update.iter().for_each(|changes| self.changes(target, changes));
    }

    fn nested(&mut self, target: &Collection, nested: &Nested) {
        self.draft(target, &nested.draft, &nested.path);
    }

    fn changes(&mut self, target: &Collection, changes: &Changes) {
        self.draft(target, &changes.draft, changes.base());
    }
}
