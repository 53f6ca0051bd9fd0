//! A definition of an outline, which the copies of that outline share until one of them edits it.
//!
//! Invariant: what it keeps beside its item is true of that, since all mutable access discards it.

use super::outline::Item;
use crate::Input;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, OnceLock};

/// An [`Item`] that is cheap to copy, and to print again.
#[derive(Clone)]
pub struct SharedItem(Arc<Printed>);

#[derive(Clone, Default)]
struct Printed {
    item: Item,
    text: OnceLock<String>,
    sequences: OnceLock<Vec<String>>,
    has_constraint_comments: OnceLock<bool>,
}

impl SharedItem {
    /// Whether it has a `@sqlComment`.
    pub fn has_constraint_comments(&self) -> bool {
        *self.0.has_constraint_comments.get_or_init(|| self.directive("sqlComment").is_some())
    }

    /// Whether it or one of its members has a `@sequence` with this `name`.
    pub fn names_sequence(&self, name: &str) -> bool {
        let Printed { item, sequences, .. } = &*self.0;
        let given = |item: &Item| match item.argument("sequence", "name") {
            Some(Input::String(name)) => Some(name.clone()),
            _ => None,
        };
        let names = sequences.get_or_init(|| item.members.iter().chain([item]).filter_map(given).collect());
        names.iter().any(|each| each == name)
    }
}

impl From<Item> for SharedItem {
    fn from(item: Item) -> SharedItem {
        SharedItem(Arc::new(Printed { item, ..Printed::default() }))
    }
}

impl Deref for SharedItem {
    type Target = Item;

    fn deref(&self) -> &Item {
        &self.0.item
    }
}

impl DerefMut for SharedItem {
    fn deref_mut(&mut self) -> &mut Item {
        let own = Arc::make_mut(&mut self.0);
        own.text.take();
        own.sequences.take();
        own.has_constraint_comments.take();
        &mut own.item
    }
}

impl fmt::Display for SharedItem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.0.text.get_or_init(|| self.0.item.to_string()))
    }
}

impl fmt::Debug for SharedItem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0.item, out)
    }
}
