//! The scalar `Vector`: a list of numbers, each rounded to the nearest `f32`.

use super::found;
use crate::Input;
use crate::search::vector::{DIMENSIONS_MAX, components};
use vivarium_storage::Value;

pub(super) fn coerce_vector(input: &Input) -> Result<Value, String> {
    let Input::List(items) = input else { return Err(format!("A Vector is a list of numbers, not {}.", found(input))) };
    if !(1..=DIMENSIONS_MAX).contains(&items.len()) {
        return Err(format!("A Vector has 1 to {DIMENSIONS_MAX} dimensions, not {}.", items.len()));
    }
    let mut bytes = Vec::with_capacity(items.len() * size_of::<f32>());
    for (at, item) in items.iter().enumerate() {
        let component = match item.source() {
            Input::Int(number) => Some(*number as f32),
            Input::Number(digits) => digits.parse::<f32>().ok().filter(|component| component.is_finite()),
            _ => None,
        };
        let refusal =
            || format!("A Vector has numbers of at most 3.4e38 in size, but element {at} is {}.", found(item));
        bytes.extend(component.ok_or_else(refusal)?.to_le_bytes());
    }
    Ok(Value::Bytes(bytes))
}

/// Each component has the fewest digits that read back as it.
pub(super) fn write(bytes: &[u8], out: &mut Vec<u8>) {
    serde_json::to_writer(out, &Vec::from_iter(components(bytes))).expect("a Vec takes every write");
}
