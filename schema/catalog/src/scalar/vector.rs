//! The scalar `Vector`: a list of numbers, each rounded to the nearest `f32`, or the base64 of such floats.

use super::found;
use crate::Input;
use crate::search::vector::{DIMENSIONS_MAX, components};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use vivarium_storage::Value;

pub(super) fn coerce_vector(input: &Input) -> Result<Value, String> {
    let refusal = || format!("A Vector is a list of numbers, or the base64 of 32-bit floats, not {}.", found(input));
    let bytes = match input {
        Input::List(items) => of_list(items)?,
        Input::String(text) => {
            let bytes = STANDARD.decode(text).ok().filter(|bytes| bytes.len().is_multiple_of(4)).ok_or_else(refusal)?;
            check_dimensions(components(&bytes).len())?;
            if let Some(at) = components(&bytes).position(|component| !component.is_finite()) {
                return Err(format!("A Vector has finite numbers, but element {at} of the base64 is none."));
            }
            bytes
        }
        _ => return Err(refusal()),
    };
    Ok(Value::Bytes(bytes))
}

fn check_dimensions(dimensions: usize) -> Result<(), String> {
    if !(1..=DIMENSIONS_MAX).contains(&dimensions) {
        return Err(format!("A Vector has 1 to {DIMENSIONS_MAX} dimensions, not {dimensions}."));
    }
    Ok(())
}

fn of_list(items: &[Input]) -> Result<Vec<u8>, String> {
    check_dimensions(items.len())?;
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
    Ok(bytes)
}

/// Each component has the fewest digits that read back as it.
pub(super) fn write(bytes: &[u8], out: &mut Vec<u8>) {
    serde_json::to_writer(out, &Vec::from_iter(components(bytes))).expect("a Vec takes every write");
}
