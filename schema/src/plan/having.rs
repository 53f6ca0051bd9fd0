//! The `having` argument, compiled to a [`Having`].

use crate::catalog::{Aggregation, Catalog, Collection, Scalar};
use crate::error::bad_input;
use crate::filter::Test;
use crate::query::RequiredStatistics;
use crate::query::aggregate::{FieldAggregate, add_field_aggregate};
use crate::query::having::{Having, Statistic};
use crate::{ApiError, Input, PathItem};

/// The maximum nesting depth.
const DEPTH_MAX: usize = 32;

/// Compiles an input of the collection's Having type, adding the statistics that it compares to `aggregations`. Empty
/// conditions are dropped, as in [`crate::filter::Filter::of_query`].
///
/// # Errors
/// `BAD_USER_INPUT` with `inputPath`: a value compared with null, wrong values.
pub(super) fn compile(
    catalog: &Catalog,
    collection: &Collection,
    input: &Input,
    aggregations: &mut Vec<FieldAggregate>,
) -> Result<Option<Having>, ApiError> {
    let path = vec![PathItem::Name("having".to_owned())];
    Compiler { catalog, collection, aggregations, path, depth: 0 }.object(input)
}

struct Compiler<'a> {
    catalog: &'a Catalog,
    collection: &'a Collection,
    aggregations: &'a mut Vec<FieldAggregate>,
    path: Vec<PathItem>,
    depth: usize,
}

impl Compiler<'_> {
    fn object(&mut self, input: &Input) -> Result<Option<Having>, ApiError> {
        if self.depth == DEPTH_MAX {
            return Err(self.failure(&format!("having is nested deeper than {DEPTH_MAX} levels.")));
        }
        self.depth += 1;
        let parts = self.each(input, |compiler, name, value| compiler.member(name, value))?;
        self.depth -= 1;
        Ok(all(parts))
    }

    fn member(&mut self, name: &str, value: &Input) -> Result<Option<Having>, ApiError> {
        match name {
            "and" => Ok(all(self.objects(value)?)),
            "or" => {
                let parts = self.objects(value)?;
                Ok(if parts.is_empty() { None } else { Some(Having::Any(parts)) })
            }
            "not" => Ok(self.object(value)?.map(|inner| Having::Not(Box::new(inner)))),
            "count" => Ok(self.test(Scalar::Int, value)?.map(Having::Count)),
            _ => {
                let plan = self.collection.field_named(name).and_then(FieldAggregate::of);
                let Some(plan) = plan.filter(|plan| plan.aggregation.is_number()) else {
                    return Err(self.failure(&format!("There is no field \"{name}\" to compare groups by.")));
                };
                Ok(all(self.each(value, |compiler, name, value| compiler.part(&plan, name, value))?))
            }
        }
    }

    fn part(&mut self, plan: &FieldAggregate, name: &str, value: &Input) -> Result<Option<Having>, ApiError> {
        let aggregation = plan.aggregation;
        let average = if aggregation == Aggregation::Float { Scalar::Float } else { Scalar::Decimal };
        let (part, scalar) = match name {
            "sum" => (Statistic::Sum, aggregation.sum()),
            "avg" => (Statistic::Average, Some(average)),
            "min" => (Statistic::Min, aggregation.extreme()),
            "max" => (Statistic::Max, aggregation.extreme()),
            _ => return Err(self.failure(&format!("There is nothing called \"{name}\" to compare groups by."))),
        };
        let Some(test) = self.test(scalar.expect("a number has all of these"), value)? else { return Ok(None) };
        let sum = matches!(part, Statistic::Sum | Statistic::Average);
        let wants = RequiredStatistics { sum, extremes: !sum, distinct: false };
        let aggregation = add_field_aggregate(self.aggregations, FieldAggregate { wants, ..plan.clone() });
        Ok(Some(Having::Aggregation { aggregation, part, test }))
    }

    fn objects(&mut self, input: &Input) -> Result<Vec<Having>, ApiError> {
        let one = std::slice::from_ref(input);
        let list = if let Input::List(list) = input { list.as_slice() } else { one };
        if list.is_empty() && self.path.last() == Some(&PathItem::Name("or".to_owned())) {
            return Err(self.failure("The list is empty: give at least one condition, or leave it out."));
        }
        let mut parts = Vec::with_capacity(list.len());
        for (at, element) in list.iter().enumerate().filter(|(_, element)| **element != Input::Null) {
            self.path.push(PathItem::Index(at));
            parts.extend(self.object(element)?);
            self.path.pop();
        }
        Ok(parts)
    }

    fn test(&self, scalar: Scalar, input: &Input) -> Result<Option<Test>, ApiError> {
        Test::of_query(self.catalog, scalar, input, &self.path)
    }

    /// Compiles the non-null fields of an object and drops empty conditions.
    fn each(
        &mut self,
        input: &Input,
        mut one: impl FnMut(&mut Self, &str, &Input) -> Result<Option<Having>, ApiError>,
    ) -> Result<Vec<Having>, ApiError> {
        let Input::Object(fields) = input else { return Err(self.failure("Expected an object.")) };
        let mut compiled = Vec::with_capacity(fields.len());
        for (name, value) in fields.iter().filter(|(_, value)| *value != Input::Null) {
            self.path.push(PathItem::Name(name.clone()));
            compiled.extend(one(self, name, value)?);
            self.path.pop();
        }
        Ok(compiled)
    }

    fn failure(&self, message: &str) -> ApiError {
        bad_input(message, &self.path)
    }
}

/// The conjunction of the parts, if there are any.
fn all(parts: Vec<Having>) -> Option<Having> {
    if parts.is_empty() { None } else { Some(Having::All(parts)) }
}
