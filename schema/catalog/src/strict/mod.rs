//! `extend schema @strict`: what is legal, and almost never meant. It gets a warning, or a refusal in a strict schema.
//!
//! Invariant: a pitfall is found in a schema or a request alone, never in the data. The set is fixed, because a new one
//! would refuse what a strict schema has accepted.

mod repeated_records;

pub use repeated_records::repeated_records;

use crate::Catalog;
use std::fmt;

/// Something that does not do what it seems to do. Its text says what it does, and names the way out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Pitfall {
    /// A `sum`, `avg` or `join` over a path on which a record can repeat.
    RepeatedRecord {
        /// The type with the computed field.
        collection: String,
        /// The computed field.
        field: String,
        /// The relation that leads to a record again, as `Line.product`.
        relation: String,
    },
    /// An argument that protects a write, whose variable has no value.
    UnsetGuard {
        /// Without its `$`.
        variable: String,
        /// As `ifVersion`.
        argument: &'static str,
    },
    /// A condition whose variable has no value.
    UnsetCondition {
        /// Without its `$`.
        variable: String,
    },
    /// A list that has no size, and does not show whether it goes on.
    UnsizedList {
        /// Its response key.
        name: String,
        /// The default size.
        size: usize,
        /// What else the list can do than have a `first`, as the end of a sentence.
        alternatives: &'static str,
    },
}

impl Pitfall {
    /// Returns itself, as the warning of a schema that is not strict.
    ///
    /// # Errors
    /// The message with which a strict schema refuses it.
    pub fn warn_or_refuse(self, catalog: &Catalog) -> Result<Pitfall, String> {
        if catalog.is_strict { Err(format!("{self} The schema has @strict, which refuses this.")) } else { Ok(self) }
    }
}

impl fmt::Display for Pitfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Pitfall::RepeatedRecord { collection, field, relation } => write!(
                f,
                "{collection}.{field} takes a record only once, even if {relation} leads to it several times. To take \
                 it each time, read the value through a computed field beside {relation}. To take it once, declare \
                 the path as a computed relation."
            ),
            Pitfall::UnsetGuard { variable, argument } => write!(
                f,
                "${variable} has no value, so {argument} does not protect the write: give it a value, or declare it \
                 with @optional."
            ),
            Pitfall::UnsetCondition { variable } => write!(
                f,
                "${variable} has no value, so its condition is left out: give it a value, or declare it with @optional."
            ),
            Pitfall::UnsizedList { name, size, alternatives } => write!(
                f,
                "\"{name}\" has no size, so it ends after {size} items even if there are more: give it first{alternatives}."
            ),
        }
    }
}
