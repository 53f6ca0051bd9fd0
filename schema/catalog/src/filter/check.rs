//! `@check`: a filter over one record, and over the keys that its references show.

use super::compile::{Compiler, EmptyConditions};
use super::{Condition, Filter, Predicate, Relation, RelationKind, Resolution, Scope, Truth, Unresolved};
use crate::catalog::{Catalog, Check, Collection, Embedded};
use vivarium_storage::value::RecordRef;
use vivarium_storage::{Cell, Document, FieldId};

/// A compiled `@check` of a collection or an embedded type: needs no transaction.
#[derive(Clone, Debug)]
pub struct CompiledCheck {
    predicate: Predicate,
    /// For each of its relations: the field that stores the reference, and what must hold of it.
    references: Vec<(FieldId, ReferenceTest)>,
}

#[derive(Clone, Debug)]
enum ReferenceTest {
    IsSet(bool),
    /// A test of the target's key.
    Key(Predicate),
}

/// The references of a check, and the records that some of them lead to.
struct References<'a> {
    tests: &'a [(FieldId, ReferenceTest)],
    targets: &'a [(FieldId, Cell)],
}

impl CompiledCheck {
    /// Compiles a check of a collection.
    ///
    /// # Errors
    /// A message for an unknown field, an invalid value, or a test of a relation other than `isNull` or the key of a
    /// stored reference.
    pub fn compile(catalog: &Catalog, collection: &Collection, check: &Check) -> Result<CompiledCheck, String> {
        let filter = Filter::compile(catalog, collection, &check.predicate, &[], &[]);
        let filter = filter.map_err(|failure| failure.message)?;
        let is_of_key = |field: FieldId, test: &Filter| {
            let key = collection.field(field).map_or(&[][..], |field| field.referenced_key(catalog));
            let is_stored = |id: &FieldId| {
                let part = catalog.collection(test.collection).and_then(|target| target.field(*id));
                part.is_some_and(|part| part.computed.is_none() && !part.encrypted)
            };
            compares_only(&test.root, &Vec::from_iter(key.iter().copied().filter(is_stored)))
        };
        CompiledCheck::of(filter.root, &filter.relations, &is_of_key)
    }

    /// Compiles a check of an embedded type.
    ///
    /// # Errors
    /// As [`CompiledCheck::compile`]. It cannot test a key.
    pub fn compile_embedded(catalog: &Catalog, embedded: &Embedded, check: &Check) -> Result<CompiledCheck, String> {
        let mut compiler = Compiler::new(catalog, EmptyConditions::Refused, &[]);
        let predicate = compiler.embedded(embedded, &check.predicate).map_err(|failure| failure.message)?;
        CompiledCheck::of(predicate.expect("what says nothing was refused"), &compiler.into_relations(), &|_, _| false)
    }

    /// True when the document satisfies the check, or some keys would. A predicate over null is satisfied, as in SQL.
    pub fn holds(&self, document: Document<'_>) -> bool {
        self.holds_with(document, &[])
    }

    /// As [`CompiledCheck::holds`], with the records that these of its references lead to.
    pub fn holds_with(&self, document: Document<'_>, targets: &[(FieldId, Cell)]) -> bool {
        self.predicate.truth(&Scope::bare(document), &References { tests: &self.references, targets }) != Truth::False
    }

    /// True when an embedded value satisfies the check.
    pub fn holds_in(&self, record: RecordRef<'_>) -> bool {
        let references = References { tests: &self.references, targets: &[] };
        self.predicate.truth(&Scope::Embedded(record), &references) != Truth::False
    }

    fn of(
        predicate: Predicate,
        relations: &[Relation],
        is_of_key: &dyn Fn(FieldId, &Filter) -> bool,
    ) -> Result<CompiledCheck, String> {
        if predicate.matches_words() {
            let reason = "A check cannot use matches: another language or release may stem its words otherwise.";
            return Err(reason.to_owned());
        }
        let stored = |relation: &Relation| match (&relation.kind, &relation.condition) {
            (RelationKind::Reference { field, .. }, Condition::Exists(is_set)) => {
                Ok((*field, ReferenceTest::IsSet(*is_set)))
            }
            (RelationKind::Reference { field, .. }, Condition::Matches(test)) if is_of_key(*field, test) => {
                Ok((*field, ReferenceTest::Key(test.root.clone())))
            }
            (RelationKind::Route(_), _) => Err(
                "A check sees one record only, and this is computed from others. A @trigger can reject such a write.",
            ),
            (_, Condition::Exists(_)) => Err(
                "A check sees one record only, and the other side of this relation stores the reference: check it there.",
            ),
            _ => Err(
                "A check cannot follow relations: it sees one record only. It can test isNull of a reference that the \
                 record stores, and the key that SQL shows for it.",
            ),
        };
        Ok(CompiledCheck { predicate, references: relations.iter().map(stored).collect::<Result<_, _>>()? })
    }
}

impl Resolution for References<'_> {
    fn truth(&self, number: usize, scope: &Scope<'_>) -> Truth {
        let (field, test) = &self.tests[number];
        let is_null = scope.field(*field).is_null();
        match test {
            ReferenceTest::IsSet(is_set) => Truth::of(is_null != *is_set),
            ReferenceTest::Key(test) if is_null => test.truth(&Scope::Absent, &Unresolved),
            ReferenceTest::Key(test) => match self.targets.iter().find(|(each, _)| each == field) {
                Some((_, target)) => test.truth(&Scope::bare(Document::trusted(&target.value)), &Unresolved),
                None => Truth::Unknown,
            },
        }
    }
}

/// Whether a predicate only compares the values of these fields.
fn compares_only(predicate: &Predicate, fields: &[FieldId]) -> bool {
    match predicate {
        Predicate::All(parts) | Predicate::Any(parts) => parts.iter().all(|part| compares_only(part, fields)),
        Predicate::Not(part) => compares_only(part, fields),
        Predicate::Value { field, .. } => fields.contains(field),
        _ => false,
    }
}
