//! Compiles an input of a collection's Having type.

use super::operators::Operand;
use super::{Compiled, Compiler, DEPTH_MAX};
use crate::catalog::{Aggregation, Catalog, Collection, Field, Scalar, Statistic};
use crate::filter::Having;
use crate::{ApiError, Input, PathItem};

/// The records that are aggregated.
pub(super) struct Aggregated<'a> {
    pub(super) collection: &'a Collection,
    /// Asks for a statistic of a field, and returns the position of its aggregation.
    pub(super) require: &'a mut dyn FnMut(&Field, Statistic) -> Result<usize, ApiError>,
}

impl Having {
    /// Compiles the argument `having` of groups. `optional` is as in [`crate::filter::Filter::of_query`].
    /// `require` gets each statistic that is compared, and returns the position of its aggregation.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` with `inputPath`: a value compared with null, wrong values.
    pub fn of_query(
        catalog: &Catalog,
        collection: &Collection,
        input: &Input,
        optional: &[Vec<PathItem>],
        require: &mut dyn FnMut(&Field, Statistic) -> usize,
    ) -> Result<Option<Having>, ApiError> {
        let path = [PathItem::Name("having".to_owned())];
        let mut of = Aggregated { collection, require: &mut |field, statistic| Ok(require(field, statistic)) };
        Compiler::for_read(catalog, &path, optional).having(&mut of, input)
    }
}

impl Compiler<'_> {
    pub(super) fn having(&mut self, of: &mut Aggregated<'_>, input: &Input) -> Compiled<Option<Having>> {
        if self.depth == DEPTH_MAX {
            return Err(self.failure(format!("having is nested deeper than {DEPTH_MAX} levels.")));
        }
        self.depth += 1;
        let parts = self.each_field(input, |compiler, name, value| compiler.having_member(of, name, value));
        self.depth -= 1;
        Ok(all(parts?))
    }

    fn having_member(&mut self, of: &mut Aggregated<'_>, name: &str, value: &Input) -> Compiled<Option<Having>> {
        Ok(match name {
            "and" => self.each_element(value, |compiler, part| compiler.having(of, part))?.map(Having::All),
            "or" => self.each_element(value, |compiler, part| compiler.having(of, part))?.map(Having::Any),
            "not" => self.negating(true, |compiler| compiler.having(of, value))?.map(|it| Having::Not(Box::new(it))),
            "count" => self.test(&Operand::Scalar(Scalar::Int), value)?.map(Having::Count),
            _ => {
                let collection = of.collection;
                let field = collection.any_field_named(name).and_then(|field| Some((field, field.aggregation()?)));
                let Some(field) = field.filter(|(_, aggregation)| aggregation.is_number()) else {
                    return Err(self.failure(format!("There is no field \"{name}\" to compare groups by.")));
                };
                all(self.each_field(value, |compiler, name, value| compiler.statistic(of, field, name, value))?)
            }
        })
    }

    fn statistic(
        &mut self,
        of: &mut Aggregated<'_>,
        (field, aggregation): (&Field, Aggregation),
        name: &str,
        value: &Input,
    ) -> Compiled<Option<Having>> {
        let average = if aggregation == Aggregation::Float { Scalar::Float } else { Scalar::Decimal };
        let (part, scalar) = match name {
            "sum" => (Statistic::Sum, aggregation.sum()),
            "avg" => (Statistic::Average, Some(average)),
            "min" => (Statistic::Min, aggregation.extreme()),
            "max" => (Statistic::Max, aggregation.extreme()),
            _ => return Err(self.failure(format!("There is nothing called \"{name}\" to compare groups by."))),
        };
        let operand = Operand::Scalar(scalar.expect("a number has all of these"));
        let Some(test) = self.test(&operand, value)? else { return Ok(None) };
        Ok(Some(Having::Aggregation { aggregation: (of.require)(field, part)?, part, test }))
    }
}

/// The conjunction of the non-empty parts, if there are any.
fn all(parts: Vec<Option<Having>>) -> Option<Having> {
    let parts = Vec::from_iter(parts.into_iter().flatten());
    (!parts.is_empty()).then_some(Having::All(parts))
}
