//! Whether a conversion changes what a value says, found by converting the value and comparing both as inputs.
//!
//! Invariant: it knows no pair of types. Two values differ unless they are equal, or one of a few equivalents.

use super::convert::{self, number, text, to_input};
use crate::catalog::{Catalog, Field, Scalar};
use crate::{Input, scalar, untrusted_json};
use vivarium_storage::value::Decimal;
use vivarium_storage::{Document, DocumentBuilder, FieldId, Value, ValueRef};

/// Whether a value of the old field is rounded, or loses a part, in the type of the new one. A value that cannot be
/// converted is not altered: it fails the change.
pub fn is_altered(old: (&Catalog, &Field), new: (&Catalog, &Field), value: ValueRef<'_>) -> bool {
    let (previous, old_field) = old;
    let (next, new_field) = new;
    if value.is_null() || convert::is_by_label(old_field, new_field) {
        return false;
    }
    match convert::value(old, new, value) {
        Err(_) => false,
        // An empty list has become null, which the default of a required field then replaces.
        Ok(Value::Null) => new_field.required && new_field.can_be_filled(),
        Ok(converted) => Encoded::of(converted).is_some_and(|encoded| {
            !is_same(&to_input(previous, old_field.kind, value), &to_input(next, new_field.kind, encoded.value()))
        }),
    }
}

/// The time that a value of the old field becomes in the new one; `None` if it becomes none.
pub fn converted_time(old: (&Catalog, &Field), new: (&Catalog, &Field), value: ValueRef<'_>) -> Option<i64> {
    if value.is_null() {
        return None;
    }
    match convert::value(old, new, value) {
        Ok(Value::DateTime(time)) => Some(time),
        _ => None,
    }
}

/// A value in a document of its own, from which a [`ValueRef`] can be read.
struct Encoded(Vec<u8>);

impl Encoded {
    const FIELD: FieldId = FieldId(1);

    /// `None` if it is too large for a document.
    fn of(value: Value) -> Option<Encoded> {
        let mut builder = DocumentBuilder::default();
        builder.set(Encoded::FIELD, value);
        builder.finish(0, None).ok().map(Encoded)
    }

    fn value(&self) -> ValueRef<'_> {
        Document::trusted(&self.0).field(Encoded::FIELD)
    }
}

fn is_same(before: &Input, after: &Input) -> bool {
    match (before, after) {
        (Input::Null, Input::Null) => true,
        (Input::List(before), Input::List(after)) => {
            before.len() == after.len() && before.iter().zip(after).all(|(before, after)| is_same(before, after))
        }
        (Input::List(before), after) => matches!(&before[..], [only] if is_same(only, after)),
        (before, Input::List(items)) => {
            matches!(&items[..], [only] if is_same(before, only)) || is_text_of_list(before, after)
        }
        (Input::Object(members), Input::Object(_)) => {
            let is_kept = |(name, member): &(String, Input)| is_same(member, after.field(name).unwrap_or(&Input::Null));
            members.iter().all(is_kept) || is_same_place(before, after)
        }
        _ => is_same_scalar(before, after),
    }
}

/// A vector can be converted from its text.
fn is_text_of_list(before: &Input, list: &Input) -> bool {
    let Input::String(json) = before else { return false };
    untrusted_json::from_str::<serde_json::Value>(json)
        .is_ok_and(|mut json| json.is_array() && is_same(&Input::from_json(&mut json), list))
}

/// A place has two notations.
fn is_same_place(before: &Input, after: &Input) -> bool {
    let place = |input| scalar::coerce(Scalar::GeoPoint, None, input).ok();
    place(before).is_some_and(|before| place(after) == Some(before))
}

fn is_same_scalar(before: &Input, after: &Input) -> bool {
    let Some((before_text, after_text)) = text(before).zip(text(after)) else { return false };
    if before_text == after_text {
        return true;
    }
    match (before, after) {
        (Input::String(_), Input::String(_)) => {
            instant_in_utc(&before_text).is_some_and(|instant| instant_in_utc(&after_text) == Some(instant))
        }
        // A text may gain zeros as a number, but it may lose none: "1.10" can be a version.
        (Input::String(_), _) => {
            after_text.starts_with(&before_text) && is_same_number(&Input::Number(before_text), after)
        }
        _ => is_same_number(before, after),
    }
}

fn is_same_number(before: &Input, after: &Input) -> bool {
    let exact = |input: &Input| match input {
        Input::Bool(value) => Some(Decimal::from(u8::from(*value))),
        input => number(input),
    };
    // Numbers beyond the range of a Decimal are stored as doubles.
    let double = |input: &Input| text(input)?.parse::<f64>().ok().map(f64::to_bits);
    match (exact(before), exact(after)) {
        (None, None) => double(before).is_some_and(|bits| double(after) == Some(bits)),
        (before, after) => before == after,
    }
}

/// The instant of a date, or of a time in UTC. Another offset is information that a `DateTime` does not keep.
fn instant_in_utc(written: &str) -> Option<Value> {
    let time = match written {
        _ if written.ends_with(['Z', 'z']) || written.ends_with("+00:00") => written.to_owned(),
        date => format!("{date}T00:00:00Z"),
    };
    scalar::coerce(Scalar::DateTime, None, &Input::String(time)).ok()
}
