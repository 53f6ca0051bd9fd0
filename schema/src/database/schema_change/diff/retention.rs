//! Changes of `@history` and `@ttl`. Those that make data disappear sooner are breaking.

use super::{Differ, Safety};
use crate::catalog::{Collection, Scalar};
use crate::scalar;
use vivarium_storage::ValueRef;

impl Differ<'_> {
    pub(super) fn history(&mut self, known: &Collection, collection: &Collection) {
        let retain = |each: &Collection| each.history.map(|history| history.retain_micros);
        let (safety, sentence) = match (retain(known), retain(collection)) {
            (before, after) if before == after => return,
            (_, None) => {
                (Safety::Breaking, "Removes @history, and deletes the old versions of its records.".to_owned())
            }
            (Some(before), Some(after)) if after < before => {
                (Safety::Breaking, format!("Shortens @history to {}, and deletes older versions.", duration(after)))
            }
            (_, Some(after)) => (Safety::Safe, format!("Keeps old versions for {} from now on.", duration(after))),
        };
        self.add(&collection.name, safety, sentence);
    }

    pub(super) fn ttl(&mut self, known: &Collection, collection: &Collection) {
        let expiry = |each: &Collection| each.ttl.as_ref().map(|ttl| (ttl.field, ttl.after_micros));
        let (safety, sentence) = match (expiry(known), expiry(collection)) {
            (before, after) if before == after => return,
            (_, None) => (Safety::Safe, "Removes @ttl: records no longer expire.".to_owned()),
            (before, Some((field, delay))) => {
                let field = collection.field(field).expect("a catalog resolves its own fields");
                let when =
                    if delay == 0 { "at".to_owned() } else { format!("{} after", duration(delay.unsigned_abs())) };
                let sentence = format!("Records expire {when} their {}.", field.name);
                let is_later = before.is_some_and(|(old_field, old_delay)| old_field == field.id && old_delay < delay);
                if is_later {
                    (Safety::Safe, sentence)
                } else {
                    (Safety::Breaking, sentence + " Records past that time are deleted immediately.")
                }
            }
        };
        self.add(&collection.name, safety, sentence);
    }
}

/// A duration in SDL syntax, quoted.
fn duration(micros: u64) -> String {
    let mut text = Vec::new();
    scalar::write_json(Scalar::Duration, ValueRef::Duration(i64::try_from(micros).unwrap_or(i64::MAX)), &mut text);
    String::from_utf8_lossy(&text).into_owned()
}
