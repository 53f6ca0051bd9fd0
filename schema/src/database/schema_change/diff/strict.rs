//! Changes of `@strict`, and the warnings that every plan repeats.

use super::{Differ, Safety};
use crate::sdl::holder_warnings;
use crate::strict::repeated_records;

impl Differ<'_> {
    pub(super) fn strictness(&mut self) {
        match (self.previous.is_strict, self.next.is_strict) {
            // A first schema has no clients yet.
            (false, true) if self.previous.version == 0 => self.add("schema", Safety::Safe, "Adds @strict."),
            (false, true) => self.add(
                "schema",
                Safety::Breaking,
                "Adds @strict: clients and functions can no longer read a list without a size, or leave a variable of a \
                 condition or a guard without a value.",
            ),
            (true, false) => self.add("schema", Safety::Safe, "Removes @strict: what it refused gets a warning."),
            _ => {}
        }
    }

    /// Every plan has these warnings, because the field may be older than they are.
    pub(super) fn pitfalls(&mut self) {
        let next = self.next;
        for collection in &next.collections {
            for pitfall in collection.derived.iter().filter_map(|field| repeated_records(next, collection, field)) {
                self.add("schema", Safety::Safe, format!("Warning: {pitfall}"));
            }
        }
        for warning in holder_warnings(next) {
            self.add("schema", Safety::Safe, format!("Warning: {warning}"));
        }
    }
}
