//! Compiles the operators on positions.

use super::{Compiled, Compiler, Part};
use crate::catalog::{Field, FieldKind, Scalar};
use crate::filter::comparison::{Operator, Test};
use crate::filter::predicate::Predicate;
use crate::search::distance::Origin;
use crate::search::point::Point;
use crate::search::region::Region;
use crate::search::vector::Ball;
use crate::{Input, scalar};
use std::sync::Arc;
use vivarium_storage::Value;

impl Compiler<'_> {
    pub(super) fn spatial(&mut self, field: &Field, input: &Input) -> Part {
        let is_place = field.kind == FieldKind::Scalar(Scalar::GeoPoint);
        let operators = self.each_field(input, |compiler, name, value| match name {
            "isNull" => compiler.boolean(value).map(Operator::IsNull),
            "near" if field.vector.is_some() => compiler.ball(field, value),
            "near" if !is_place => Err(compiler.failure(format!("{} has no distances: it needs @vector.", field.name))),
            "near" | "within" if is_place && compiler.is_any_claim(value) => Ok(Operator::IsNull(false)),
            "near" => compiler.circle(value).map(Operator::Within),
            "within" if is_place => {
                scalar::shape(value).map(Operator::Within).map_err(|message| compiler.failure(message))
            }
            _ => Err(compiler.unknown_operator(name)),
        })?;
        let test = Test { operators, folded: false };
        Ok((!test.operators.is_empty()).then_some(Predicate::Value { field: field.id, test }))
    }

    fn ball(&mut self, field: &Field, input: &Input) -> Compiled<Operator> {
        let is_pair = matches!(input, Input::Object(members) if members.len() == 2);
        let (vector, distance) = match (input.field("vector"), input.field("distance")) {
            _ if self.is_any_claim(input) => return Ok(Operator::IsNull(false)),
            (Some(vector), Some(distance)) if is_pair => (vector, distance),
            _ => return Err(self.failure("near takes a vector and a distance.")),
        };
        let distance_max =
            self.within_name("distance", |compiler| match scalar::coerce(Scalar::Float, None, distance) {
                _ if compiler.is_any_claim(distance) => Ok(0.0),
                Ok(Value::Float(distance)) => Ok(distance),
                _ => Err(compiler.failure(format!("distance is a number, not {}.", scalar::found(distance)))),
            })?;
        self.within_name("vector", |compiler| match Origin::of(field, vector) {
            _ if compiler.is_any_claim(vector) => Ok(Operator::IsNull(false)),
            Ok(Origin::Vector(target)) => Ok(Operator::Near(Arc::new(Ball { target, distance_max }))),
            Ok(Origin::Place(_)) => unreachable!("the field has @vector"),
            Err(message) => Err(compiler.failure(message)),
        })
    }

    fn circle(&mut self, input: &Input) -> Compiled<Region> {
        let is_pair = matches!(input, Input::Object(members) if members.len() == 2);
        let (Some(point), Some(meters), true) = (input.field("point"), input.field("meters"), is_pair) else {
            return Err(self.failure("near takes a point and meters."));
        };
        let centre = self.within_name("point", |compiler| {
            let point = if compiler.is_any_claim(point) { Point::new(0.0, 0.0) } else { scalar::point(point) };
            point.map_err(|message| compiler.failure(message))
        })?;
        self.within_name("meters", |compiler| match scalar::coerce(Scalar::Float, None, meters) {
            _ if compiler.is_any_claim(meters) => Ok(Region::Circle(centre, 0.0)),
            Ok(Value::Float(meters)) if meters >= 0.0 => Ok(Region::Circle(centre, meters)),
            _ => Err(compiler.failure(format!("meters is a number from 0, not {}.", scalar::found(meters)))),
        })
    }
}
