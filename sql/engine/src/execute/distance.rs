//! Recognises the expressions that rise or fall with a distance, such as `1 - (e <=> $1)`, as sort keys and in bounds.

use super::Env;
use crate::{
    Comparison, Demand, Distance, Filter, Nearest, Order, Surplus, Threshold, Value,
    function::is_distance,
    plan::{Expr, Op},
};

/// The most operations around a distance, and the largest constant in them. So none overflows or underflows.
const DEPTH_MAX: usize = 4;
const CONSTANT_MAX: f64 = 1e9;
/// Far more than the relative rounding error of those operations.
const SLACK: f64 = 1e-12;

/// The first key of a sort under a limit, on its way to a scan.
#[derive(Clone)]
pub(crate) enum FirstKey {
    /// Not yet known to be a distance.
    Column(Order, Demand),
    Distance(Nearest),
}

/// An expression whose value is `factor * distance + offset`, apart from rounding.
struct Linear {
    distance: Distance,
    factor: f64,
    offset: f64,
    /// The sum of the magnitudes that went into `offset`.
    magnitude: f64,
}

impl FirstKey {
    /// The same key in the columns of an input.
    pub(super) fn mapped(self, input: impl Fn(usize) -> Option<usize>) -> Option<FirstKey> {
        Some(match self {
            FirstKey::Column(key, demand) => FirstKey::Column(Order { column: input(key.column)?, ..key }, demand),
            FirstKey::Distance(mut nearest) => {
                nearest.distance.column = input(nearest.distance.column)?;
                FirstKey::Distance(nearest)
            }
        })
    }

    /// The key below a projection that computes it, if it orders the rows by ascending distance.
    pub(super) fn computed(&self, outputs: &[Expr], env: &Env) -> Option<FirstKey> {
        let FirstKey::Column(key, demand) = self else { return None };
        let linear = env.linear(outputs.get(key.column)?).filter(|it| (it.factor < 0.0) == key.descending)?;
        let (nulls_first, nans_first, demand) = (key.nulls_first, key.descending, demand.clone());
        Some(FirstKey::Distance(Nearest { distance: linear.distance, nulls_first, nans_first, demand }))
    }

    /// Notes that rows are dropped between the scan and the sort.
    pub(super) fn loosen(&mut self) {
        let (FirstKey::Column(_, demand) | FirstKey::Distance(Nearest { demand, .. })) = self;
        demand.surplus = Surplus::Unknown;
    }
}

impl Linear {
    fn scaled(self, by: f64) -> Option<Linear> {
        let (factor, offset, magnitude) = (self.factor * by, self.offset * by, self.magnitude * by.abs());
        (1.0 / CONSTANT_MAX..=CONSTANT_MAX).contains(&by.abs()).then_some(Linear { factor, offset, magnitude, ..self })
    }

    fn shifted(self, by: f64) -> Option<Linear> {
        let (offset, magnitude) = (self.offset + by, self.magnitude + by.abs());
        (by.abs() <= CONSTANT_MAX).then_some(Linear { offset, magnitude, ..self })
    }
}

impl Env {
    /// The filter for a condition that bounds the distance of vectors from above.
    pub(super) fn threshold(&self, condition: &Expr) -> Option<Filter> {
        let (Op::Compare(comparison), [left, right]) = (&condition.op, &condition.args[..]) else { return None };
        [left, right].iter().find(|side| matches!(side.op, Op::Call(_)))?;
        let (operand, comparison, bound) =
            if left.is_fixed() { (right, comparison.mirrored(), left) } else { (left, *comparison, right) };
        self.bounded(self.linear(operand)?, comparison, &self.fixed_value(bound)?)
    }

    /// The same for a filter on a column that a projection computes.
    pub(super) fn threshold_below(&self, filter: &Filter, outputs: &[Expr]) -> Option<Filter> {
        let Filter::Compare(column, comparison, bound) = filter else { return None };
        self.bounded(self.linear(outputs.get(*column)?)?, *comparison, bound)
    }

    /// Ignores an evaluation error: it is raised later, only if a row reaches the expression.
    pub(super) fn fixed_value(&self, expr: &Expr) -> Option<Value> {
        expr.is_fixed().then(|| self.evaluate(expr, &[]).ok()).flatten()
    }

    /// Splits a call that measures the distance of a column from a fixed position.
    pub(super) fn distance(&self, expr: &Expr) -> Option<Distance> {
        let (Op::Call(callee), [left, right]) = (&expr.op, &expr.args[..]) else { return None };
        let (column, origin) = if left.is_fixed() { (right, left) } else { (left, right) };
        // A cast to a length changes no vector.
        let column = if matches!(column.op, Op::Fit(ty, ..) if ty.is_vector()) { &column.args[0] } else { column };
        let column = column.as_slot().filter(|_| is_distance(&callee.name))?;
        let origin = self.fixed_value(origin).filter(|origin| !origin.is_null())?;
        Some(Distance { column, function: callee.name.clone(), origin })
    }

    fn bounded(&self, linear: Linear, comparison: Comparison, bound: &Value) -> Option<Filter> {
        let admits_nan = match comparison {
            Comparison::Less | Comparison::LessOrEqual => false,
            Comparison::Greater | Comparison::GreaterOrEqual => true,
            Comparison::Equal | Comparison::NotEqual => return None,
        };
        let (Value::Float(bound), Value::Vector(_)) = (bound, &linear.distance.origin) else { return None };
        let slack = SLACK * (bound.abs() + linear.magnitude) / linear.factor.abs();
        let distance_max = (bound - linear.offset) / linear.factor + slack;
        // No index serves the filter, so such a source would refuse it.
        let is_useful = (linear.factor < 0.0) == admits_nan && !self.context.source.refuses_scans();
        let threshold = Threshold { distance: linear.distance, distance_max, admits_nan };
        (is_useful && distance_max.is_finite()).then(|| Filter::Within(Box::new(threshold)))
    }

    fn linear(&self, expr: &Expr) -> Option<Linear> {
        self.linear_within(expr, DEPTH_MAX)
    }

    fn linear_within(&self, expr: &Expr, depth: usize) -> Option<Linear> {
        let Op::Call(callee) = &expr.op else { return None };
        if is_distance(&callee.name) {
            let mut linear = Linear { distance: self.distance(expr)?, factor: 1.0, offset: 0.0, magnitude: 0.0 };
            if callee.name == "inner_product" {
                (linear.distance.function, linear.factor) = ("<#>".to_owned(), -1.0);
            }
            return Some(linear);
        }
        let inner = |operand: &Expr| self.linear_within(operand, depth.checked_sub(1)?);
        let constant =
            |operand: &Expr| if let Value::Float(number) = self.fixed_value(operand)? { Some(number) } else { None };
        match (callee.name.as_str(), &expr.args[..]) {
            ("-", [operand]) => inner(operand)?.scaled(-1.0),
            ("+", [operand, other] | [other, operand]) if other.is_fixed() => inner(operand)?.shifted(constant(other)?),
            ("*", [operand, other] | [other, operand]) if other.is_fixed() => inner(operand)?.scaled(constant(other)?),
            ("-", [operand, other]) if other.is_fixed() => inner(operand)?.shifted(-constant(other)?),
            ("-", [other, operand]) => inner(operand)?.scaled(-1.0)?.shifted(constant(other)?),
            ("/", [operand, other]) => inner(operand)?.scaled(1.0 / constant(other)?),
            _ => None,
        }
    }
}
