//! Where: predicates over records, checked when compiled. The view evaluates those that follow relations.
//!
//! Logic is three-valued, as in SQL: a comparison with null is unknown, and only true matches.

mod case_fold;
mod columns;
mod combine;
mod comparison;
mod compile;
mod criterion;
mod derivation;
mod having;
mod json;
mod predicate;
mod reads;
mod route;
mod rule;
mod size;
mod sort_key;

use crate::catalog::{AccessOperation, Catalog, Check, Collection, Embedded};
use crate::{ApiError, Input, PathItem};
use compile::{Compiler, EmptyConditions};
use vivarium_storage::value::RecordRef;
use vivarium_storage::{CollectionId, Document, FieldId};

pub(crate) use case_fold::fold_char;
pub use comparison::Test;
pub use comparison::{Operator, TextOperator};
pub use criterion::Criterion;
pub use derivation::{Derivation, Fold, Measure, Source, Wants};
pub use having::{GroupValues, Having};
pub use json::{JSON_CONTAINER, JsonTest, walk};
pub use predicate::{CONDITION_STEPS, Quantifier};
pub use predicate::{Condition, ListTest, Predicate, Relation, RelationKind, Resolution, Scope, Truth, Unresolved};
pub(crate) use reads::Extent;
pub use reads::Read;
pub use route::{Hop, Leg, Reach, Route, Way};
pub(crate) use rule::{ANY_CLAIM, ANY_TEXT};
pub use sort_key::SortKey;

/// A compiled predicate over the records of one collection.
#[derive(Clone, Debug)]
pub struct Filter {
    /// The collection that it filters.
    pub collection: CollectionId,
    /// The predicate.
    pub root: Predicate,
    /// The relations that the predicate follows, as [`Predicate::Related`] numbers them.
    pub relations: Vec<Relation>,
    /// Only records on which the caller may do this match: for the filter of an update or a delete.
    pub requires: Option<AccessOperation>,
}

impl Filter {
    /// Compiles an input of the collection's Where type. `supplied` are the paths in it, from the argument down, whose
    /// values came from variables.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath` (below `path`): empty object, null operator, bad regex, wrong value; an empty
    /// operand that matches everything and came from a variable.
    pub fn compile(
        catalog: &Catalog,
        collection: &Collection,
        predicate: &Input,
        path: &[PathItem],
        supplied: &[Vec<PathItem>],
    ) -> Result<Filter, ApiError> {
        let mut compiler = Compiler::new(catalog, EmptyConditions::Refused, path).supplied(supplied);
        let filter = compiler.filter(collection, predicate)?;
        Ok(filter.expect("what says nothing was refused"))
    }

    /// As [`Filter::compile`], for a read: empty conditions are dropped. `None` if nothing remains.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath` (below `path`): a value compared with null, bad regex, wrong value.
    pub fn of_query(
        catalog: &Catalog,
        collection: &Collection,
        predicate: &Input,
        path: &[PathItem],
    ) -> Result<Option<Filter>, ApiError> {
        Compiler::new(catalog, EmptyConditions::Ignored, path).filter(collection, predicate)
    }

    /// Whether it aggregates related records, which costs less for each record the more there are in a batch.
    pub fn aggregates(&self) -> bool {
        self.relations.iter().any(|it| matches!(it.condition, Condition::Aggregate(..) | Condition::Value(..)))
    }

    /// Whether every visible record matches.
    pub fn is_trivial(&self) -> bool {
        self.requires.is_none() && matches!(&self.root, Predicate::All(parts) if parts.is_empty())
    }
}

/// A compiled `@check` of a collection or an embedded type: needs no transaction.
#[derive(Clone, Debug)]
pub struct CompiledCheck {
    predicate: Predicate,
    references: StoredReferences,
}

/// For each relation of a check: the field that stores the reference, and whether that has to be set.
#[derive(Clone, Debug)]
struct StoredReferences(Vec<(FieldId, bool)>);

impl CompiledCheck {
    /// Compiles a check of a collection.
    ///
    /// # Errors
    /// A message for an unknown field, an invalid value, or a test of a relation other than `isNull` of a stored
    /// reference.
    pub fn compile(catalog: &Catalog, collection: &Collection, check: &Check) -> Result<CompiledCheck, String> {
        let filter = Filter::compile(catalog, collection, &check.predicate, &[], &[]);
        let filter = filter.map_err(|failure| failure.message)?;
        CompiledCheck::of(filter.root, &filter.relations)
    }

    /// Compiles a check of an embedded type.
    ///
    /// # Errors
    /// As [`CompiledCheck::compile`].
    pub fn compile_embedded(catalog: &Catalog, embedded: &Embedded, check: &Check) -> Result<CompiledCheck, String> {
        let mut compiler = Compiler::new(catalog, EmptyConditions::Refused, &[]);
        let predicate = compiler.embedded(embedded, &check.predicate).map_err(|failure| failure.message)?;
        CompiledCheck::of(predicate.expect("what says nothing was refused"), &compiler.into_relations())
    }

    /// True when the document satisfies the check. A predicate over null is satisfied, as in SQL.
    pub fn holds(&self, document: Document<'_>) -> bool {
        self.predicate.truth(&Scope::bare(document), &self.references) != Truth::False
    }

    /// True when an embedded value satisfies the check.
    pub fn holds_in(&self, record: RecordRef<'_>) -> bool {
        self.predicate.truth(&Scope::Embedded(record), &self.references) != Truth::False
    }

    fn of(predicate: Predicate, relations: &[Relation]) -> Result<CompiledCheck, String> {
        if predicate.matches_words() {
            let reason = "A check cannot use matches: another language or release may stem its words otherwise.";
            return Err(reason.to_owned());
        }
        let stored = |relation: &Relation| match (&relation.kind, &relation.condition) {
            (RelationKind::Reference { field, .. }, Condition::Exists(is_set)) => Ok((*field, *is_set)),
            (RelationKind::Route(_), _) => Err(
                "A check sees one record only, and this is computed from others. A @trigger can refuse such a write.",
            ),
            (_, Condition::Exists(_)) => Err(
                "A check sees one record only, and the other side of this relation stores the reference: check it there.",
            ),
            _ => Err(
                "A check cannot follow relations: it sees one record only. It can test isNull of a reference that the \
                 record stores.",
            ),
        };
        let references = relations.iter().map(stored).collect::<Result<_, _>>()?;
        Ok(CompiledCheck { predicate, references: StoredReferences(references) })
    }
}

impl Resolution for StoredReferences {
    fn truth(&self, number: usize, scope: &Scope<'_>) -> Truth {
        let (field, is_set) = self.0[number];
        Truth::of(scope.field(field).is_null() != is_set)
    }
}
