//! Where: predicates over records, checked when compiled, evaluated in batches.
//!
//! Truth has three values, as in SQL: what is compared with null is unknown, and only what is true matches.

mod case_fold;
mod combine;
mod comparison;
mod compile;
mod criterion;
mod json;
mod predicate;
mod relations;
mod rule;

use crate::catalog::{AccessOperation, Catalog, Check, Collection, Embedded};
use crate::view::{Record, View};
use crate::{Abort, Failure, Input, PathItem};
use compile::{Compiler, EmptyConditions};
use predicate::{Scope, Unresolved};
use vivarium_storage::value::RecordRef;
use vivarium_storage::{CollectionId, Document};

pub(crate) use comparison::Test;
pub use comparison::{Operator, TextOperator};
pub use criterion::Criterion;
pub(crate) use json::{JSON_CONTAINER, JsonTest, walk};
pub use predicate::Quantifier;
pub(crate) use predicate::{Condition, ListTest, Predicate, Relation, RelationKind, Truth};
pub(crate) use rule::{ANY_CLAIM, ANY_TEXT};

/// A compiled predicate over the records of one collection.
#[derive(Clone, Debug)]
pub struct Filter {
    pub(crate) collection: CollectionId,
    pub(crate) root: Predicate,
    /// The relations that the predicate follows, as [`Predicate::Related`] numbers them.
    pub(crate) relations: Vec<Relation>,
    /// Only records on which the caller may do this match: for the filter of an update or a delete.
    pub(crate) requires: Option<AccessOperation>,
}

impl Filter {
    /// Compiles an input of the collection's Where type. `supplied` are the places in it, from the argument down, whose values
    /// came in variables.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath` (below `path`): empty object, null operator, bad regex, wrong value; an empty operand
    /// that lets everything through and came in a variable.
    pub fn compile(
        catalog: &Catalog,
        collection: &Collection,
        predicate: &Input,
        path: &[PathItem],
        supplied: &[Vec<PathItem>],
    ) -> Result<Filter, Failure> {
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
    ) -> Result<Option<Filter>, Failure> {
        Compiler::new(catalog, EmptyConditions::Ignored, path).filter(collection, predicate)
    }

    /// Whether every visible record matches.
    pub(crate) fn is_trivial(&self) -> bool {
        self.requires.is_none() && matches!(&self.root, Predicate::All(parts) if parts.is_empty())
    }

    /// Which of the records match. Relations are followed in batches through the view.
    ///
    /// # Errors
    /// Those of the transaction.
    pub async fn matches(&self, view: &mut View<'_>, records: &[Record]) -> Result<Vec<bool>, Abort> {
        let mut matches = self.evaluate(view, records).await?;
        if let Some(operation) = self.requires.filter(|_| view.policy().is_some()) {
            let ids =
                records.iter().zip(&matches).filter(|(_, matches)| **matches).map(|(record, _)| record.id).collect();
            let permitted = view.permitted(self.collection, operation, ids).await?;
            matches = records.iter().map(|record| permitted.binary_search(&record.id).is_ok()).collect();
        }
        Ok(matches)
    }

    async fn evaluate(&self, view: &mut View<'_>, records: &[Record]) -> Result<Vec<bool>, Abort> {
        let first = |record: &Record| self.root.truth(&Scope::document(record), &Unresolved);
        let mut truths: Vec<Truth> = records.iter().map(first).collect();
        if self.relations.is_empty() {
            return Ok(truths.into_iter().map(|truth| truth == Truth::True).collect());
        }
        // What is decided without relations needs none of them read.
        let open: Vec<usize> = (0..records.len()).filter(|at| truths[*at] == Truth::Open).collect();
        if !open.is_empty() {
            let asked: Vec<&Record> = open.iter().map(|at| &records[*at]).collect();
            let resolved = relations::resolve(self, view, &asked).await?;
            for (at, record) in open.into_iter().zip(asked) {
                truths[at] = self.root.truth(&Scope::document(record), &resolved);
            }
        }
        Ok(truths.into_iter().map(|truth| truth == Truth::True).collect())
    }
}

/// A compiled `@check` of a collection or an embedded type: needs no transaction.
#[derive(Clone, Debug)]
pub struct CompiledCheck {
    predicate: Predicate,
}

impl CompiledCheck {
    /// Compiles a check of a collection.
    ///
    /// # Errors
    /// A sentence: relations cannot be followed in a check, unknown fields, wrong values.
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
        self.predicate.truth(&Scope::bare(document), &Unresolved) != Truth::False
    }

    /// True when an embedded value satisfies the check.
    pub fn holds_in(&self, record: RecordRef<'_>) -> bool {
        self.predicate.truth(&Scope::Embedded(record), &Unresolved) != Truth::False
    }

    fn of(predicate: Predicate, relations: &[Relation]) -> Result<CompiledCheck, String> {
        if relations.is_empty() {
            Ok(CompiledCheck { predicate })
        } else {
            Err("A check cannot follow relations: it sees one record only.".to_owned())
        }
    }
}
