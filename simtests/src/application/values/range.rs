//! The values of `@draw(min:, max:)`.

use crate::rng::Rng;
use vivarium_storage::Value;
use vivarium_storage::value::Decimal;

/// A value from `min` to `max`. Decimals have the scale of the finer bound.
pub(super) fn between(min: &Value, max: &Value, rng: &mut Rng) -> Value {
    let mut whole = |min: i128, max: i128| {
        let random = u128::from(rng.next()) << 64 | u128::from(rng.next());
        min + (random % (max.abs_diff(min) + 1)) as i128
    };
    match (min, max) {
        (Value::Int(min), Value::Int(max)) => Value::Int(whole((*min).into(), (*max).into()) as i64),
        (Value::Date(min), Value::Date(max)) => Value::Date(whole((*min).into(), (*max).into()) as i32),
        (Value::DateTime(min), Value::DateTime(max)) => Value::DateTime(whole((*min).into(), (*max).into()) as i64),
        (Value::Duration(min), Value::Duration(max)) => Value::Duration(whole((*min).into(), (*max).into()) as i64),
        (Value::Float(min), Value::Float(max)) => {
            let share = whole(0, 1024) as f64 / 1024.0;
            Value::Float((min * (1.0 - share) + max * share).clamp(*min, *max))
        }
        (Value::Decimal(min), Value::Decimal(max)) => {
            let (mut least, mut most) = (*min, *max);
            // A bound with many digits may not reach the other's scale.
            least.rescale(min.scale().max(max.scale()));
            most.rescale(least.scale());
            least.rescale(most.scale());
            let drawn = Decimal::from_i128_with_scale(whole(least.mantissa(), most.mantissa()), most.scale());
            Value::Decimal(drawn.clamp(*min, *max))
        }
        _ => unreachable!("the bounds of a range have one ordered type"),
    }
}
