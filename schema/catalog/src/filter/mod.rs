//! Where: predicates over records, checked when compiled. The view evaluates those that follow relations.
//!
//! Logic is three-valued, as in SQL: a comparison with null is unknown, and only true matches.

mod balls;
mod case_fold;
mod check;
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
mod route_order;
mod row_cost;
mod rule;
mod serial;
mod size;
mod sort_key;

use crate::catalog::{AccessOperation, Catalog, Collection};
use crate::{ApiError, Input, PathItem};
use compile::{Compiler, EmptyConditions};
use vivarium_storage::CollectionId;

pub(crate) use case_fold::fold_char;
pub use check::CompiledCheck;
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
pub use route_order::ListOrder;
pub use row_cost::RowCost;
pub(crate) use rule::{ANY_CLAIM, ANY_TEXT};
pub use serial::Serial;
pub use sort_key::{SortKey, parse_direction};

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

    /// As [`Filter::compile`], for the `where` of a computed relation. No variable can have emptied a condition there.
    pub(crate) fn of_computed(
        catalog: &Catalog,
        collection: &Collection,
        predicate: &Input,
    ) -> Result<Filter, ApiError> {
        let mut compiler = Compiler::new(catalog, EmptyConditions::Refused, &[]);
        compiler.tests_existence = true;
        Ok(compiler.filter(collection, predicate)?.expect("what says nothing was refused"))
    }

    /// As [`Filter::compile`], for a read. `optional` are the paths whose values come from `@optional` variables, and
    /// whose empty conditions are dropped. `None` if no condition remains.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath` (below `path`): any other empty condition, bad regex, wrong value.
    pub fn of_query(
        catalog: &Catalog,
        collection: &Collection,
        predicate: &Input,
        path: &[PathItem],
        optional: &[Vec<PathItem>],
    ) -> Result<Option<Filter>, ApiError> {
        Compiler::for_read(catalog, path, optional).filter(collection, predicate)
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
